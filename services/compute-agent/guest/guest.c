/* A guest as the agent's methods see it: its cached configuration file and its tasks. */
#include "guest/guest.h"

#include <string.h>

#include "atoll/storage/v1/volume.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "io/log.h"
#include "tree/txn.h"
#include "tree/txn_author.h"

const struct atl_file *compute_guest_require_file(const struct compute_agent *compute,
                                                  const struct compute_guest_kind *kind, uint32_t vmid,
                                                  struct atl_error *err)
{
    char path[COMPUTE_GUEST_PATH_MAX];
    compute_guest_path(kind, compute->options.node, vmid, path);
    const struct atl_file *file = atl_tree_cache_get(compute->tree_cache, path);
    if (file == NULL)
        (void)compute_guest_fail_absent(path, err);
    return file;
}

const struct atl_file *compute_guest_file(const struct compute_agent *compute,
                                          const struct compute_guest_kind *kind, uint32_t vmid)
{
    return compute_guest_require_file(compute, kind, vmid, NULL);
}

const struct atl_task_info *compute_guest_active_tasks(const struct compute_agent *compute, uint32_t vmid,
                                                       struct atl_arena *arena, size_t *ret_count)
{
    const struct atl_upid_filter filter = {.id = atl_arena_format(arena, "%" PRIu32, vmid), .active = true};
    struct atl_task_info *tasks = NULL;
    size_t total = 0;
    size_t count = 0;
    atl_task_list(compute->reader, &filter, arena, &tasks, &count, &total);
    *ret_count = 0;
    for (size_t i = 0; i < count; i++)
        if (compute_task_is_own(tasks[i].parts.type) && !compute_task_is_console(tasks[i].parts.type))
            tasks[(*ret_count)++] = tasks[i];
    return tasks;
}

bool compute_guest_has_active_task(const struct compute_agent *compute, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    size_t count = 0;
    (void)compute_guest_active_tasks(compute, vmid, &arena, &count);
    return count > 0;
}

enum atl_code compute_guest_check_lock_stale(const struct compute_agent *compute,
                                             const struct compute_guest_kind *kind, uint32_t vmid,
                                             struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    size_t count = 0;
    const struct atl_task_info *tasks = compute_guest_active_tasks(compute, vmid, &arena, &count);
    if (count == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL,
                    ATL_CODED("unlock-busy", "cannot unlock %s %" PRIu32 " while task %s is running"),
                    kind->label, vmid, tasks[0].upid);
}

static void on_released(const struct atl_reply *reply, void *)
{
    if (reply->code != ATL_OK)
        atl_log(ATL_INFO, "volume-left", "cannot release a volume: %s", reply->error.text);
}

bool compute_guest_may_overwrite(const struct compute_agent *compute, struct atl_request *request,
                                 uint32_t vmid)
{
    const char *path = atl_arena_format(atl_request_arena(request), "/vms/%" PRIu32, vmid);
    if (atl_authorizer_require_destroy(compute->authorizer, atl_request_principal(request), path, "in-place",
                                       NULL) == ATL_OK)
        return true;
    atl_request_warn(request,
                     "in-place needs Data.Destroy on %s, so the restore uses new volumes, and the old ones "
                     "go into the bin",
                     path);
    return false;
}

bool compute_guest_skips_bin(const struct atl_request *request, bool is_for_good)
{
    return is_for_good || atl_request_principal(request)->user == NULL;
}

void compute_guest_release_volume(const struct compute_agent *compute, const char *volid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto request = pb_storage_path_request();
    pb_storage_path_request_copy_volid(&request, &arena, volid);
    (void)atl_bus_call(compute->bus, &atl_rpc_storage_v1_Volumes_Release, &request.base,
                       &(const struct atl_call_options){0}, on_released, NULL);
}

static void on_written(const struct atl_txn_result *result, void *user)
{
    const Atoll__Task__V1__Nothing nothing = pb_task_nothing();
    if (result->code == ATL_OK)
        (void)atl_request_reply(user, &nothing.base);
    else
        atl_request_fail(user, &result->error, NULL);
}

void compute_guest_write_and_reply(const struct compute_agent *compute, struct atl_request *request,
                                   const struct atl_file *file, const struct atl_buf *text)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_compare(&txn, file->path, file->revision);
    atl_txn_put(&txn, file->path, text->data, text->length);
    atl_txn_send_as(compute->bus, atl_txn_author_of(request), &txn, atl_request_remaining(request),
                    on_written, request);
}
