/*
 * Creates a container as a copy of another. The source gets no lock in its file, so that any number of clones
 * can read it at once. A shared local lock keeps a stopped source from starting. A snapshot or a template
 * does not change, so the task only checks afterwards that it still exists.
 */
#include <string.h>

#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "compute.h"
#include "core/ct/setup.h"
#include "core/ct/slots.h"
#include "core/ct/volume.h"
#include "core/guest/twins.h"
#include "ct/task.h"
#include "guest/crash.h"
#include "io/random.h"
#include "operation/clone.h"

struct clone_op {
    struct compute_clone clone;
    struct compute_ct_task *worker;
    const Atoll__Lxc__V1__CloneRequest *request;
    struct compute_ct_task source;
    struct compute_ct_doc checked; /* the source as the agent has checked it */
    const char **created;
    size_t created_count;
};

/* Describes the data that the clone copies: its volumes, and the time of the snapshot. */
static const char *describe_data(const struct compute_ct_doc *doc, const char *snapname)
{
    const Atoll__Lxc__V1__File *file = snapname != NULL ? compute_ct_doc_section(doc, snapname) : doc->now;
    const char *text = atl_arena_format(doc->arena, "%" PRId64, file->state->snaptime);
    for (const struct compute_ct_slot *slot = compute_ct_slots_mounted(file->config, doc->arena);
         slot->name != NULL; slot++)
        text = atl_arena_format(doc->arena, "%s %s", text, *slot->volume);
    return text;
}

static enum atl_code check_source(struct clone_op *op, struct atl_error *err)
{
    struct compute_ct_doc unused;
    const char *snapname = op->request->snapname;
    ATL_TRY(compute_ct_read_config(&op->source, err));
    ATL_TRY(compute_ct_clone_doc(&op->source.doc, op->request,
                                 compute_ct_task_is_running(op->worker, op->source.vmid), &unused, err));
    if (strcmp(describe_data(&op->source.doc, snapname), describe_data(&op->checked, snapname)) != 0)
        return atl_fail(err, ATL_E_CONFLICT, NULL, "the volumes of CT %" PRIu32 " changed during the clone",
                        op->source.vmid);
    return ATL_OK;
}

/* A container cannot mount the qcow2 image that a linked clone of a file would be. */
static enum atl_code link_volume(struct clone_op *op, char *volume, const char **ret_clone,
                                 struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    if (op->request->full || op->request->storage != NULL || op->request->snapname != NULL ||
        !op->checked.now->config->template_)
        return ATL_OK;
    ATL_TRY(compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Path, volume, &info, err));
    if (!info->linkable || !info->grows_outside || info->holds_subvolumes)
        return ATL_OK;
    ATL_TRY(compute_guest_link_volume(&worker->guest, volume, worker->vmid, ret_clone, err));
    atl_task_log(worker->task, "created the linked clone '%s'", *ret_clone);
    return ATL_OK;
}

static enum atl_code add_volume(struct compute_clone *clone, const struct compute_clone_volume *volume,
                                Atoll__Storage__V1__CopyVolumeRequest *request, struct atl_error *err)
{
    struct clone_op *op = (struct clone_op *)clone;
    struct compute_ct_task *worker = op->worker;
    const char *copy = NULL;
    pb_storage_copy_volume_request_set_purpose(request, "rootdir");
    pb_storage_copy_volume_request_set_prefers_folder(
        request, !compute_ct_volume_needs_image(&worker->doc, volume->volid));
    ATL_TRY(link_volume(op, volume->volid, &copy, err));
    if (copy == NULL)
        ATL_TRY(compute_guest_copy_volume(&worker->guest, request, &copy, err));
    op->created[op->created_count++] = copy;
    compute_ct_use_copy(worker, volume->volid, copy);
    compute_crash_at_step(worker->task, "ct-clone-copied");
    return ATL_OK;
}

/* Gives the clone its own machine id, host name and network files. */
static enum atl_code set_up_guest(struct compute_ct_task *worker, struct atl_error *err)
{
    const Atoll__Lxc__V1__Config *config = worker->doc.now->config;
    const struct atl_line *raw = NULL;
    size_t raw_count = compute_ct_doc_raw(&worker->doc, &raw);
    struct compute_ct_host_info host_info;
    struct compute_ct_plan plan = {0};
    Atoll__Lxc__V1__Mount *root = NULL;
    compute_ct_task_host_info(worker, config, &host_info);
    ATL_TRY(compute_ct_compile(config, raw, raw_count, &host_info, &worker->arena, &plan, err));
    auto spec = pb_lxc_unpack_spec();
    const char *resolv = compute_read_optional_file("/etc/resolv.conf", &worker->arena);
    spec.setup = compute_ct_setup_build(config, worker->vmid, resolv, &worker->arena);
    pb_lxc_setup_set_first(spec.setup, true);
    pb_lxc_setup_set_is_clone(spec.setup, true);
    if (plan.mounts[0].ro || compute_ct_setup_is_empty(spec.setup, &worker->arena))
        return ATL_OK;
    ATL_TRY(compute_ct_task_mount(worker, &plan.mounts[0], &root, err));
    ATL_BUF_AT_EXIT struct atl_buf report = {0};
    pb_lxc_unpack_spec_set_archive(&spec, "");
    spec.mount = &root;
    spec.n_mount = 1;
    spec.map = compute_ct_map_build(config, raw, raw_count, &host_info, &worker->arena);
    enum atl_code code = worker->driver->unpack(&worker->host, worker->vmid, &spec, &report, err);
    worker->driver->clean(&worker->host, worker->vmid);
    return code;
}

static enum atl_code plan_clone(struct clone_op *op, struct atl_error *err)
{
    struct compute_ct_task *worker = op->worker;
    uint8_t random[COMPUTE_CT_RANDOM];
    if (!atl_random_bytes(random, sizeof random))
        return atl_fail(err, ATL_E_IO, NULL, "the kernel gave no random bytes");
    ATL_TRY(compute_ct_doc_read((const char *)worker->spec->source.data, worker->spec->source.len,
                                &worker->arena, &op->checked, err));
    ATL_TRY(compute_ct_clone_doc(&op->checked, op->request, false, &worker->doc, err));
    compute_ct_fill_macs(worker->doc.now->config, NULL, random, worker->spec->mac_prefix, &worker->arena);
    const struct compute_nics nics = compute_nics_of_ct(
        op->checked.now->config->template_ ? NULL : worker->doc.now->config, &worker->arena);
    char **warnings = compute_nics_disconnect_clone(nics, op->source.vmid, &worker->arena);
    for (char **text = warnings; *text != NULL; text++)
        atl_task_warn(worker->task, "%s", *text);
    if (warnings[0] != NULL && worker->doc.now->config->onboot) {
        worker->doc.now->config->has_onboot = worker->doc.now->config->onboot = false;
        atl_task_warn(worker->task, COMPUTE_COPY_STAYS_OFF);
    }
    if (op->request->snapname == NULL && !op->checked.now->config->template_)
        ATL_TRY(compute_ct_lock_shared(&worker->host, op->source.vmid, &op->source.lock_fd, err));
    return check_source(op, err);
}

static enum atl_code hold_source(struct compute_clone *clone, struct atl_error *err)
{
    struct clone_op *op = (struct clone_op *)clone;
    struct compute_ct_task *worker = op->worker;
    ATL_TRY(plan_clone(op, err));
    atl_task_log(worker->task, "creating CT %" PRIu32 " as a clone of CT %" PRIu32, worker->vmid,
                 op->source.vmid);
    compute_crash_at_step(worker->task, "ct-clone-checked");
    op->created = atl_arena_array(&worker->arena, const char *, worker->doc.now->config->n_mp + 1);
    return ATL_OK;
}

static struct compute_clone_volume *list_volumes(struct compute_clone *clone)
{
    struct compute_ct_task *worker = ((struct clone_op *)clone)->worker;
    const Atoll__Lxc__V1__Config *config = worker->doc.now->config;
    struct compute_clone_volume *volumes =
        atl_arena_array(&worker->arena, struct compute_clone_volume, config->n_mp + 2);
    size_t count = 0;
    for (const struct compute_ct_slot *slot = compute_ct_slots_mounted(config, &worker->arena);
         slot->name != NULL; slot++)
        if (!slot->repeated)
            volumes[count++] = (struct compute_clone_volume){.name = slot->name, .volid = *slot->volume};
    volumes[count] = (struct compute_clone_volume){0};
    return volumes;
}

static enum atl_code complete_clone(struct compute_clone *clone, struct atl_buf *text, struct atl_error *err)
{
    struct clone_op *op = (struct clone_op *)clone;
    ATL_TRY(check_source(op, err));
    ATL_TRY(set_up_guest(op->worker, err));
    compute_crash_at_step(op->worker->task, "ct-clone-set-up");
    compute_ct_doc_write(&op->worker->doc, text);
    return ATL_OK;
}

enum atl_code compute_ct_clone(struct compute_ct_task *worker, struct atl_error *err)
{
    static const struct compute_clone_hooks hooks = {.hold_source = hold_source,
                                                     .volumes = list_volumes,
                                                     .add_volume = add_volume,
                                                     .complete = complete_clone};
    const Atoll__Lxc__V1__CloneRequest *request = worker->spec->clone;
    const bool is_remote = request->target != NULL && strcmp(request->target, worker->spec->node) != 0;
    struct clone_op op = {.clone = {.hooks = &hooks,
                                    .guest = &worker->guest,
                                    .target = is_remote ? request->target : NULL,
                                    .snapname = request->snapname,
                                    .storage = request->storage,
                                    .limit_kib_s = compute_ct_bandwidth_limit(request->bwlimit)},
                          .worker = worker,
                          .request = request};
    compute_ct_task_init_other(worker, request->vmid, &op.source);
    const enum atl_code code = compute_clone_run(&op.clone, err);
    compute_ct_task_done(&op.source);
    /* Without an answer of the storage-agent a copy may still appear. The agent's clean-up then finds it. */
    if (code != ATL_OK && !op.clone.may_exist && code != ATL_E_UNAVAILABLE && code != ATL_E_DEADLINE)
        compute_guest_undo_create(&worker->guest, op.created, op.created_count);
    return code;
}
