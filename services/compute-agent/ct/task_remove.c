/* The task that destroys a container. */
#include "atoll/storage/v1/volume.msg.h"
#include "core/ct/slots.h"
#include "core/ct/volume.h"
#include "ct/journal.h"
#include "guest/ha.h"
#include "guest/preview.h"
#include "guest/purge.h"
#include "guest/task_bin.h"
#include "guest/task_volumes.h"
#include "task/undone.h"

static enum atl_code free_volume(struct compute_ct_task *worker, const char *volume, struct atl_error *err)
{
    if (compute_ct_volume_kind(volume) != COMPUTE_CT_VOLUME_EXISTING ||
        !compute_ct_volume_owned(volume, worker->vmid))
        return ATL_OK; /* a host folder, or a volume of another guest */
    auto request = pb_storage_free_request();
    const ProtobufCMessage *output = NULL;
    request.volid = atl_arena_strdup(&worker->arena, volume);
    pb_storage_free_request_set_guest(&request, worker->vmid);
    enum atl_code code = atl_task_call(worker->task, &atl_rpc_storage_v1_Volumes_Free, &request.base, 0,
                                       &worker->arena, &output, err);
    if (code == ATL_OK)
        compute_guest_log_freed(worker->task, volume, NULL, (const void *)output);
    return code;
}

/* A failed removal is only a warning; the container is still destroyed. */
static void free_or_warn(struct compute_ct_task *worker, const char *volume)
{
    struct atl_error error = {0};
    if (free_volume(worker, volume, &error) != ATL_OK)
        atl_task_warn_undone(worker->task, "Could not remove disk '%s': %s", volume, error.text);
}

static void free_unreferenced(struct compute_ct_task *worker)
{
    struct atl_error error = {0};
    bool complete = true;
    if (compute_guest_free_unreferenced(&worker->guest, &complete, &error) != ATL_OK)
        atl_task_warn_undone(worker->task, "the storages cannot be searched: %s", error.text);
}

/* Removes the leftovers of a create task that was killed. */
static enum atl_code clean_up(struct compute_ct_task *worker, struct atl_error *err)
{
    enum atl_code code = compute_ct_read_config(worker, err);
    if (code == ATL_E_ABSENT)
        return ATL_OK;
    if (code != ATL_OK || !compute_guest_lock_is(compute_ct_doc_lock(&worker->doc), "create"))
        return code;
    if (worker->doc.now->journal != NULL) /* a live restore */
        return compute_ct_journal_run(worker, err);
    worker->driver->clean(&worker->host, worker->vmid);
    if (!worker->spec->unbegun) /* a clone's copy outlives its worker */
        ATL_TRY(compute_guest_stop_volume_jobs(&worker->guest, err));
    return compute_guest_remove_leftovers(&worker->guest, !worker->spec->unbegun, err);
}

/* A storage that is gone does not keep the template. */
static enum atl_code check_no_clones(struct compute_ct_task *worker, struct atl_error *err)
{
    size_t count = 0;
    char *const *volumes = compute_ct_doc_volumes(&worker->doc, &count);
    for (size_t i = 0; i < count; i++) {
        struct atl_error cause = {0};
        if (compute_ct_volume_owned(volumes[i], worker->vmid) &&
            compute_guest_check_no_clones(&worker->guest, volumes[i], &cause) == ATL_E_EXISTS)
            return atl_fail_as(err, ATL_E_STATE, NULL, cause.text, cause.coding);
    }
    return ATL_OK;
}

/* Learns all refusals before the container is stopped. */
static enum atl_code check_removal(struct compute_ct_task *worker, bool *ret_runs, struct atl_error *err)
{
    ATL_TRY(compute_ct_read_config(worker, err));
    ATL_TRY(compute_guest_check_fleets(worker->task, worker->vmid, err));
    const Atoll__Lxc__V1__Config *config = worker->doc.now->config;
    const char *lock = compute_ct_doc_lock(&worker->doc);
    bool is_retry = compute_guest_lock_is(lock, "destroyed");
    if (!is_retry && worker->doc.now->state->unfinished_restore == NULL)
        ATL_TRY(compute_guest_check_unlocked(&compute_ct_kind, lock, err));
    if (config->has_protection && config->protection)
        return atl_fail_for(
            err, ATL_REASON_GUEST_IS_PROTECTED, NULL,
            ATL_CODED("ct-protected", "can't remove CT %" PRIu32 " - protection mode enabled"), worker->vmid);
    *ret_runs = compute_ct_task_is_running(worker, worker->vmid);
    if (!*ret_runs)
        return config->template_ && !is_retry ? check_no_clones(worker, err) : ATL_OK;
    if (!worker->spec->force)
        return atl_fail_for(
            err, ATL_REASON_CT_RUNS, NULL,
            ATL_CODED("ct-destroy-running", "unable to destroy CT %" PRIu32 " - container is running"),
            worker->vmid);
    return ATL_OK;
}

static struct compute_bin_deletion plan_ct_deletion(const struct compute_ct_task *worker)
{
    const Atoll__Lxc__V1__DeleteRequest *request = worker->spec->remove;
    struct compute_bin_deletion deletion = {.name = worker->doc.now->config->hostname,
                                            .lock = compute_ct_doc_lock(&worker->doc),
                                            .is_for_good = request == NULL || request->for_good,
                                            .takes_unreferenced =
                                                request != NULL && request->destroy_unreferenced_disks,
                                            .purges = worker->spec->purge_jobs};
    deletion.volumes = (const char *const *)compute_ct_doc_volumes(&worker->doc, &deletion.volume_count);
    return deletion;
}

static enum atl_code delete_into_bin(struct compute_ct_task *worker, bool *ret_is_kept, struct atl_error *err)
{
    const struct compute_bin_deletion deletion = plan_ct_deletion(worker);
    const enum atl_code code = compute_bin_delete(&worker->guest, &deletion, ret_is_kept, err);
    if (*ret_is_kept)
        worker->driver->clean(&worker->host, worker->vmid);
    return code;
}

enum atl_code compute_ct_task_destroy(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_init(&worker, task, err));
    if (worker.spec->abandoned)
        return clean_up(&worker, err);
    bool runs = false;
    ATL_TRY(check_removal(&worker, &runs, err));
    if (runs)
        ATL_TRY(compute_ct_stop_guest(&worker, worker.doc.now->config->hookscript, err));
    bool is_kept = false;
    ATL_TRY(delete_into_bin(&worker, &is_kept, err));
    if (is_kept) {
        compute_ct_remove_lock(&worker.host, worker.vmid);
        return ATL_OK;
    }
    if (worker.spec->remove != NULL && worker.spec->remove->purge)
        ATL_TRY(compute_ha_remove(task, &compute_ct_kind, worker.vmid, err));
    /* This lock prevents a start, but allows another attempt to destroy the container. */
    compute_ct_doc_set_lock(&worker.doc, "destroyed");
    ATL_TRY(compute_ct_write_config(&worker, err));
    atl_task_log(task, "destroying CT %" PRIu32, worker.vmid);
    size_t count = 0;
    char *const *volumes = compute_ct_doc_volumes(&worker.doc, &count);
    for (size_t i = 0; i < count; i++)
        free_or_warn(&worker, volumes[i]);
    const Atoll__Lxc__V1__DeleteRequest *request = worker.spec->remove;
    if (request != NULL && request->has_destroy_unreferenced_disks && request->destroy_unreferenced_disks)
        free_unreferenced(&worker);
    worker.driver->clean(&worker.host, worker.vmid);
    const char *former = compute_bin_describe_former(&worker.guest, worker.spec->purge_jobs);
    compute_guest_leave_jobs(task, worker.vmid, worker.spec->purge_jobs);
    ATL_TRY(compute_guest_retire(&worker.guest, worker.spec->purge_jobs, former, err));
    compute_ct_remove_lock(&worker.host, worker.vmid);
    return ATL_OK;
}

enum atl_code compute_ct_preview_destroy(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    struct compute_preview_loss loss = {0};
    ATL_TRY(compute_ct_task_init(&worker, task, err));
    ATL_TRY(check_removal(&worker, &loss.runs, err));
    loss.deletion = plan_ct_deletion(&worker);
    loss.snapshots = compute_ct_snapshots(&worker.doc);
    ATL_TRY(compute_preview_add_loss(&worker.guest, &loss, err));
    if (worker.spec->remove->purge)
        compute_preview_add_change(&worker.guest, "leaves-ha");
    return compute_guest_preview_jobs(task, worker.vmid, worker.spec->purge_jobs, err);
}

enum atl_code compute_ct_preview_config(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_init(&worker, task, err));
    ATL_TRY(compute_ct_read_config(&worker, err));
    const struct compute_preview_loss loss = {
        .deletion = {.volumes = (const char *const *)worker.spec->dropped,
                     .volume_count = worker.spec->n_dropped},
        .runs = compute_ct_task_is_running(&worker, worker.vmid)};
    return compute_preview_add_drop(&worker.guest, &loss, err);
}
