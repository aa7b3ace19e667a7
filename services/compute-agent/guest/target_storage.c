/* Checks the target storage of a clone or a move; see target_storage.h. */
#include "guest/target_storage.h"

#include "atoll/storage/v1/volume.msg.h"

static enum atl_code judge_storage(const struct compute_target_storage *target,
                                   const Atoll__Storage__V1__CheckReply *check, struct atl_error *err)
{
    if (!check->exists)
        return atl_fail(err, ATL_E_ABSENT, "storage",
                        ATL_CODED("no-such-storage", "storage '%s' does not exist"), target->storage);
    if (check->has_takes_content && !check->takes_content)
        return atl_fail(err, ATL_E_INVALID, "storage", "storage '%s' does not support content type '%s'",
                        target->storage, target->content);
    return ATL_OK;
}

static void on_checked(const struct atl_reply *reply, void *user)
{
    const struct compute_target_storage *target = user;
    struct atl_error error = {0};
    if (reply->code == ATL_OK && judge_storage(target, (const void *)reply->output, &error) != ATL_OK)
        atl_request_fail(target->request, &error, NULL);
    else
        target->then(target->user);
}

void compute_check_target_storage(const struct compute_target_storage *target)
{
    if (target->storage == NULL) {
        target->then(target->user);
        return;
    }
    struct compute_target_storage *kept =
        atl_arena_copy(atl_request_arena(target->request), target, sizeof *target);
    auto request = pb_storage_check_request();
    pb_storage_check_request_set_storage(&request, target->storage);
    pb_storage_check_request_set_content(&request, target->content);
    (void)atl_bus_call(target->compute->bus, &atl_rpc_storage_v1_Volumes_Check, &request.base,
                       &(const struct atl_call_options){.deadline = 2 * ATL_SECOND}, on_checked, kept);
}
