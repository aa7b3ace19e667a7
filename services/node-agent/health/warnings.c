/* Stores the findings as warnings and announces their changes; answers `atoll doctor`. */
#include "atoll/cluster/v1/warnings.msg.h"
#include "atoll/node/v1/care.msg.h"
#include "atoll/node/v1/periodic.atl.h"
#include "atoll/notification/v1/notification.msg.h"
#include "health/checks.h"
#include "io/fs.h"
#include "notify/notify.h"
#include "pure/config/warning_files.h"

constexpr int THOROUGH_PERIOD_S = 3300;

static enum atl_code announce(struct atl_oneshot *call, const Atoll__Cluster__V1__Warning *warning,
                              struct atl_error *err)
{
    auto message = pb_notification_message();
    message.id = atl_arena_format(call->arena, "%.400s %" PRId64 " %s", warning->id, warning->since,
                                  warning->ended ? "ended" : warning->severity);
    message.type = atl_arena_strdup(call->arena, "health");
    message.alert = warning->kind;
    message.severity = warning->ended ? atl_arena_strdup(call->arena, "notice") : warning->severity;
    message.title = atl_arena_format(call->arena, "%s%s", warning->ended ? "Resolved: " : "", warning->text);
    return node_notify(call, &message,
                       warning->ended
                           ? atl_arena_format(call->arena, "This warning has ended:\n%s\n", warning->text)
                           : atl_arena_format(call->arena, "%s\n%s\n", warning->text, warning->remedy),
                       err);
}

/*
 * Stores the warnings, and announces their changes. It stores them first, so that two nodes cannot both
 * announce a change.
 */
static enum atl_code store(struct atl_oneshot *call, const char *name, const struct node_findings *findings,
                           struct atl_error *err)
{
    struct atl_file file;
    ATL_TRY(
        atl_oneshot_read(call, atl_arena_format(call->arena, ATL_WARNINGS_FOLDER "%s", name), &file, err));

    const Atoll__Cluster__V1__WarningList *stored =
        (const void *)atl_unpack(&atl_msg_cluster_v1_WarningList, file.bytes, file.size, call->arena);
    Atoll__Cluster__V1__WarningList *list =
        node_merge_warnings(stored ?: pb_cluster_warning_list_new(call->arena), findings);
    ATL_TRY(atl_oneshot_write_message(call, &file, &list->base, err));

    size_t kept = 0;
    for (size_t i = 0; i < list->n_entry; i++) {
        if (list->entry[i]->unannounced)
            ATL_TRY(announce(call, list->entry[i], err));
        list->entry[i]->unannounced = false;
        if (!list->entry[i]->ended)
            list->entry[kept++] = list->entry[i];
    }
    list->n_entry = kept;
    return atl_oneshot_write_message(call, &file, &list->base, err);
}

static enum atl_code update_warnings(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *,
                                     struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    ATL_TRY(node_lock(call, "warnings", ATL_MINUTE, &lock, err));
    const struct node_checks checks =
        node_run_checks(call, call->rpc->path != NULL || node_take_turn(call, "checked", THOROUGH_PERIOD_S));
    for (size_t i = 0; i < checks.unchecked.count; i++)
        atl_oneshot_warn(call, atl_arena_format(call->arena, "not checked: %s", checks.unchecked.items[i]));
    ATL_TRY(store(call, call->node, &checks.own, err));
    return checks.leads ? store(call, ATL_WARNINGS_OF_CLUSTER, &checks.cluster, err) : ATL_OK;
}

static enum atl_code examine(struct atl_oneshot *call, const Atoll__Node__V1__DoctorRequest *,
                             struct atl_error *)
{
    const struct node_checks checks = node_run_checks(call, true);
    auto reply = pb_node_doctor_reply_new(call->arena);
    for (size_t i = 0; i < checks.own.count; i++)
        pb_node_doctor_reply_add_warnings(reply, call->arena, NULL, checks.own.items[i]);
    for (size_t i = 0; i < checks.cluster.count; i++)
        pb_node_doctor_reply_add_warnings(reply, call->arena, NULL, checks.cluster.items[i]);
    pb_node_doctor_reply_set_unchecked(reply, checks.unchecked.items, checks.unchecked.count);
    call->output = &reply->base;
    return ATL_OK;
}

ATL_ONESHOT(node_v1_NodeChecks_Check) = {.answer = update_warnings};
ATL_ONESHOT(node_v1_HostChores_UpdateWarnings) = {.answer = update_warnings};
ATL_ONESHOT(node_v1_Doctor_Check) = {.answer = examine};
