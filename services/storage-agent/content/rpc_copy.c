/* POST /nodes/{node}/storage/{storage}/content/{volume}: checks the request, and starts the copy. */
#include <string.h>

#include "atoll/storage/v1/job.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "content/volume_tasks.h"

static bool is_disk(const struct storage_volume *volume)
{
    return volume->content == STORAGE_IMAGES || volume->content == STORAGE_ROOTDIR;
}

enum atl_code storage_check_new_disk(const struct storage_definition *storage,
                                     const struct storage_volume *volume, const char *field,
                                     struct atl_error *err)
{
    if (!is_disk(volume) || volume->vmid == 0 || volume->base || volume->parent[0] != '\0')
        return atl_fail(err, ATL_E_INVALID, field, "give the new volume a name like vm-100-disk-0, not '%s'",
                        volume->name);
    const bool fits_container = volume->format == STORAGE_RAW || volume->format == STORAGE_SUBVOL;
    if ((volume->format != STORAGE_SUBVOL && storage_supports_content(storage, STORAGE_IMAGES)) ||
        (fits_container && storage_supports_content(storage, STORAGE_ROOTDIR)))
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, field,
                    ATL_CODED("storage-content", "storage '%s' does not support content type '%s'"),
                    storage->id, storage_content_to_text(volume->content));
}

static enum atl_code require_privilege(struct storage_job *job, const char *storage, const char *privilege)
{
    return atl_authorizer_require(job->agent->authorizer, atl_request_principal(job->request),
                                  atl_arena_format(&job->arena, "/storage/%s", storage),
                                  (const char *const[]){privilege, NULL}, &job->err);
}

/* A copy gives a guest the data of another one. That needs the same privilege as attaching the volume. */
static enum atl_code check_privileges(struct storage_job *job, const struct storage_volume *target)
{
    if (!is_disk(&job->volume))
        return require_privilege(job, target->storage, "Datastore.AllocateTemplate");
    ATL_TRY(require_privilege(job, target->storage, "Datastore.AllocateSpace"));
    ATL_TRY(storage_job_may_see(job, target, &job->err));
    if (job->volume.vmid != target->vmid)
        ATL_TRY(require_privilege(job, job->volume.storage, "Datastore.Allocate"));
    return ATL_OK;
}

static enum atl_code check_target(struct storage_job *job, const struct storage_definition *storage,
                                  const struct storage_volume *target, bool is_remote)
{
    const struct storage_volume *source = &job->volume;
    if (is_disk(source) && is_remote && (source->format != target->format || source->format == STORAGE_VMDK))
        return atl_fail(&job->err, ATL_E_INVALID, "target",
                        "a copy to another node keeps its format, which must not be vmdk");
    if (is_disk(source))
        return storage_check_new_disk(storage, target, "target", &job->err);
    if (source->content == STORAGE_BACKUP || source->content == STORAGE_SNIPPETS)
        return atl_fail(&job->err, ATL_E_INVALID, "volume", "cannot copy a volume of content type '%s'",
                        storage_content_to_text(source->content));
    if (is_remote)
        return atl_fail(&job->err, ATL_E_INVALID, "target_node",
                        "only the disks of guests can be copied to another node");
    if (source->content != target->content || source->format != target->format)
        return atl_fail(&job->err, ATL_E_INVALID, "target",
                        "the copy needs the content type and the extension of '%s'", source->name);
    return storage_check_usable(storage, job->agent->node, target->content, "target", &job->err);
}

static enum atl_code plan_copy(struct storage_job *job, Atoll__Storage__V1__CopyVolumeJob *spec)
{
    const Atoll__Storage__V1__CopyContentRequest *in = (const void *)job->input;
    const char *node = in->target_node ?: job->agent->node;
    const struct storage_definition *storage = NULL;
    struct storage_volume target;
    spec->target = in->target[strcspn(in->target, ":/")] == ':'
                       ? in->target
                       : atl_arena_format(&job->arena, "%s:%s", job->volume.storage, in->target);
    ATL_TRY(storage_volume_parse(spec->target, "target", &target, &job->err));
    ATL_TRY(check_privileges(job, &target));
    ATL_TRY(storage_config_require(&job->config, target.storage, &storage, &job->err));
    ATL_TRY(storage_check_usable(storage, node, STORAGE_CONTENTS, "target", &job->err));
    if (strcmp(node, job->agent->node) != 0 &&
        !(storage->shared && storage_is_on_node(storage, job->agent->node)))
        spec->target_node = in->target_node;
    return check_target(job, storage, &target, spec->target_node != NULL);
}

void storage_rpc_copy_volume(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Storage__V1__CopyContentRequest *in)
{
    auto spec = pb_storage_copy_volume_job();
    struct storage_job *job = storage_job_new(agent, request, &in->base, in->node);
    if (job == NULL)
        return;
    if (storage_job_volume(job, in->storage, in->volume, "volume") == ATL_OK)
        job->code = plan_copy(job, &spec);
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    spec.storage_cfg = job->config.text;
    pb_storage_copy_volume_job_set_volid(&spec, storage_volume_to_text(&job->volume, &job->arena));
    const struct storage_use *use =
        is_disk(&job->volume) && !job->volume.base ? storage_job_find_use(job, true) : NULL;
    if (use != NULL)
        atl_request_warn(
            request,
            ATL_CODED("copy-while-stopped",
                      "'%s' is %s of guest %u; the copy is consistent only while that guest is stopped"),
            spec.volid, use->key, use->guest->vmid);
    storage_task_reply(job->agent, request, "volcopy", job->volume.storage, &spec.base);
    storage_job_free(job);
}
