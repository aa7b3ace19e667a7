/* Removes the volumes of a guest and the leftovers of an unfinished creation, for task workers. */

#include "atoll/storage/v1/volume.msg.h"
#include "core/guest/cleanup.h"
#include "guest/task.h"
#include "io/wait.h"
#include "task/undone.h"

/* Bypasses atl_task_call(), which fails in a stopped task. Waits up to 10 s for a restarting storage-agent.
 */
static enum atl_code free_volume(struct compute_guest_task *guest, const char *volid,
                                 const Atoll__Storage__V1__FreeReply **ret_reply, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_tries(100, 100 * ATL_MS);
    const struct atl_call_options options = {
        .node = guest->storage_node, .task = atl_task_upid(guest->task), .min_revision = guest->bin_revision};
    auto request = pb_storage_free_request();
    const ProtobufCMessage *output = NULL;
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_task_bus(guest->task, &bus, err));
    request.volid = atl_arena_strdup(guest->arena, volid);
    pb_storage_free_request_set_guest(&request, guest->vmid);
    enum atl_code code = ATL_OK;
    do {
        code = atl_bus_call_wait(bus, &atl_rpc_storage_v1_Volumes_Free, &request.base, &options, guest->arena,
                                 &output, err);
    } while (code == ATL_E_UNAVAILABLE && atl_wait_pause(&wait));
    if (code == ATL_OK)
        *ret_reply = (const void *)output;
    return code;
}

void compute_guest_log_freed(struct atl_task *task, const char *volid, const char *node,
                             const Atoll__Storage__V1__FreeReply *reply)
{
    ATL_FREE_AT_EXIT char *place = node != NULL ? atl_format(" on node '%s'", node) : NULL;
    if (reply->enters_bin)
        return;
    if (reply->kept != NULL)
        atl_task_warn(task, "%s", reply->kept);
    else if (reply->was_there)
        atl_task_log(task, "removed volume '%s'%s", volid, place ?: "");
    else
        atl_task_log(task, "volume '%s' does not exist%s", volid, place ?: "");
}

bool compute_guest_free_volumes(struct compute_guest_task *guest, const char *const *volumes, size_t count)
{
    bool all = true;
    for (size_t i = 0; i < count; i++) {
        struct atl_error error = {0};
        const Atoll__Storage__V1__FreeReply *reply = NULL;
        enum atl_code code = free_volume(guest, volumes[i], &reply, &error);
        if (reply != NULL)
            compute_guest_log_freed(guest->task, volumes[i], NULL, reply);
        else
            atl_task_warn_undone(guest->task, "volume '%s' could not be removed: %s", volumes[i], error.text);
        all = all && code == ATL_OK;
    }
    return all;
}

enum atl_code compute_guest_free_unreferenced(struct compute_guest_task *guest, bool *ret_complete,
                                              struct atl_error *err)
{
    auto request = pb_storage_list_of_guest_request();
    const ProtobufCMessage *output = NULL;
    request.vmid = guest->vmid;
    *ret_complete = true;
    ATL_TRY(atl_task_call(guest->task, &atl_rpc_storage_v1_Volumes_ListOfGuest, &request.base, 0,
                          guest->arena, &output, err));
    const Atoll__Storage__V1__ListOfGuestReply *reply = (const Atoll__Storage__V1__ListOfGuestReply *)output;
    for (size_t i = 0; i < reply->n_unread_storage; i++) {
        const char *storage = atl_arena_format(guest->arena, "%s:", reply->unread_storage[i]);
        if (compute_cleanup_keeps(guest->keep, guest->keep_count, storage))
            continue;
        atl_task_warn_undone(guest->task, "storage '%s' could not be searched", reply->unread_storage[i]);
        *ret_complete = false;
    }
    for (size_t i = 0; i < reply->n_volume; i++) {
        const char *volid = reply->volume[i]->volid;
        if (!compute_cleanup_keeps(guest->keep, guest->keep_count, volid) &&
            (atl_task_stopped(guest->task) || !compute_guest_free_volumes(guest, &volid, 1)))
            *ret_complete = false;
    }
    return ATL_OK;
}

enum atl_code compute_guest_check_reserved(const struct compute_guest_task *guest, const char *lock,
                                           struct atl_error *err)
{
    if (compute_guest_lock_is(lock, "create"))
        return ATL_OK;
    return atl_fail(err, ATL_E_CONFLICT, NULL, "%s %" PRIu32 " was changed while it was being created",
                    guest->kind->label, guest->vmid);
}

void compute_guest_undo_create(struct compute_guest_task *guest, const char *const *volumes, size_t count)
{
    struct atl_error error = {0};
    if (compute_guest_free_volumes(guest, volumes, count) &&
        compute_guest_delete_file(guest, &error) != ATL_OK)
        atl_task_warn(guest->task, "cannot remove the reserved file '%s': %s", guest->file.path, error.text);
}

enum atl_code compute_guest_remove_leftovers(struct compute_guest_task *guest, bool may_have_volumes,
                                             struct atl_error *err)
{
    const char *label = guest->kind->label;
    atl_task_log(guest->task, "the creation of %s %" PRIu32 " did not complete; removing its leftovers",
                 label, guest->vmid);
    bool complete = true;
    if (may_have_volumes)
        ATL_TRY(compute_guest_free_unreferenced(guest, &complete, err));
    if (!complete) /* a new guest with this id would find the volumes */
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "some volumes of %s %" PRIu32 " cannot be removed yet",
                        label, guest->vmid);
    return compute_guest_delete_file(guest, err);
}
