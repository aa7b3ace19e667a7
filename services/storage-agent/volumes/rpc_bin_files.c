/* Restores the entries of the bin that have backups or a file, and moves a replaced file into the bin. */
#include "atoll/storage/v1/job.msg.h"
#include "bin_use.h"
#include "tools/source.h"
#include "volumes/bin.h"

/* Other users create their guests from the present file, so replacing it is a deletion. */
enum atl_code storage_task_displace_file(struct atl_task *task, const struct storage_bin_deletion *deletion,
                                         const struct storage_volume *volume, const char *uploader,
                                         struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    ATL_CLOSE_AT_EXIT int present = -1;
    const char *id = NULL;
    const enum atl_code code = deletion->driver->open(deletion->storage, volume, &present, err);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code;
    if (uploader != NULL && !storage_source_is_upload_of(present, uploader))
        return atl_fail(err, ATL_E_DENIED, "filename",
                        "'%s' exists and is not your upload; choose another name, because replacing it needs "
                        "Datastore.Allocate on /storage/%s",
                        volume->name, deletion->storage->id);

    const uint64_t bytes = storage_folder_copy_measure(present);
    const enum atl_bin_fate fate = storage_bin_judge_files(deletion, bytes);
    storage_close_fd(&present);
    if (fate != ATL_BIN_IS_KEPT) {
        atl_task_log(task, "the former '%s' is not kept: %s", volume->name, atl_bin_fate_to_text(fate));
        return ATL_OK;
    }
    ATL_TRY(storage_bin_keep_file(deletion, volume, bytes, &arena, &id, err));
    atl_task_log(task, "the former '%s' is in the bin as %s", volume->name, id);
    return ATL_OK;
}

static bool has_files(const Atoll__Bin__V1__Record *record)
{
    return atl_bin_state_of(record) == ATL_BIN_KEPT && record->n_volume > 0 && !atl_bin_is_guest(record) &&
           !atl_bin_is_volume(record);
}

enum atl_code storage_task_restore_files(struct atl_task *task, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    const Atoll__Storage__V1__RestoreFilesJob *job = NULL;
    struct atl_bus *bus = NULL;
    struct atl_bin_entry entry = {};
    struct storage_target target;
    struct storage_volume first;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__storage__v1__restore_files_job, &job, err));
    ATL_TRY(atl_task_bus(task, &bus, err));
    ATL_TRY(atl_bin_get_wait(bus, job->entry, &arena, &entry, err));
    const Atoll__Bin__V1__Record kept = *entry.record;
    if (!has_files(&kept))
        return atl_fail(err, ATL_E_CONFLICT, NULL, "entry '%s' has changed meanwhile", job->entry);
    ATL_TRY(storage_volume_parse(kept.volume[0]->volid, NULL, &first, err));
    ATL_TRY(storage_task_target(task, job->storage_cfg, first.storage, &arena, &target, err));
    ATL_TRY(target.driver->activate(target.storage, err));

    const struct storage_bin_deletion deletion = storage_task_deletion(task, &target, job->bin_days);
    if (job->replaces && first.content != STORAGE_BACKUP)
        ATL_TRY(
            storage_task_displace_file(task, &deletion, &first, job->may_delete ? NULL : job->uploader, err));
    ATL_TRY(storage_bin_release_files(&deletion, &entry, err));
    for (size_t i = 0; i < kept.n_volume; i++)
        atl_task_log(task, "'%s' is back", kept.volume[i]->volid);
    return ATL_OK;
}

/* A backup returns to its place, so it needs no right. The rights of its guest decide again who may use it.
 */
static enum atl_code check_restore(struct storage_job *job, const char *id)
{
    static const char *const to_upload[] = {"Datastore.AllocateTemplate", "Datastore.Allocate", NULL};
    const struct atl_bin_entry *entry = atl_bin_find(storage_bin_keeper_entries(job->agent->bin_keeper), id);
    struct atl_subject subject;
    ATL_TRY(atl_authorizer_subject(job->agent->authorizer, atl_request_principal(job->request), &subject,
                                   &job->err));
    if (entry == NULL || !has_files(entry->record) ||
        atl_bin_access_of(entry->record, &subject) != ATL_BIN_OWNED)
        return atl_fail(&job->err, ATL_E_ABSENT, "entry", "the bin has no entry '%s'", id);
    ATL_TRY(storage_job_storage(job, atl_bin_storage_of(entry->record->volume[0], &job->arena),
                                STORAGE_CONTENTS));
    return strcmp(entry->record->type, "backup") == 0
               ? ATL_OK
               : atl_subject_need(&subject, atl_arena_format(&job->arena, "/storage/%s", job->storage->id),
                                  to_upload, &job->err);
}

void storage_rpc_restore_files(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Bin__V1__RestoreRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job == NULL)
        return;
    job->code = check_restore(job, in->entry);
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }

    auto spec = pb_storage_restore_files_job();
    spec.storage_cfg = job->config.text;
    spec.entry = in->entry;
    pb_storage_restore_files_job_set_replaces(&spec, in->replace);
    pb_storage_restore_files_job_set_uploader(&spec, atl_request_principal(request)->user);
    pb_storage_restore_files_job_set_may_delete(&spec, storage_job_may_allocate(job, job->storage->id));
    pb_storage_restore_files_job_set_bin_days(&spec, atl_bin_days_from_cache(agent->tree_cache));
    storage_task_reply(agent, request, "binrestore", job->storage->id, &spec.base);
    storage_job_free(job);
}
