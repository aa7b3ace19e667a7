/* Stores the findings as warnings and announces their changes; answers `atoll doctor`. */
#include "atoll/cluster/v1/warnings.msg.h"
#include "atoll/node/v1/care.msg.h"
#include "atoll/node/v1/chores.atl.h"
#include "atoll/notification/v1/notification.msg.h"
#include "health/checks.h"
#include "io/fs.h"
#include "notify/notify.h"
#include "pure/warning_files.h"

enum { THOROUGH_PERIOD_S = 3300 };

static enum atl_code announce(struct node_agent *host, const Atoll__Cluster__V1__Warning *warning,
                              struct atl_error *err)
{
    Atoll__Notification__V1__Message message = pb_notification_message();
    message.id = atl_arena_format(host->arena, "%.400s %" PRId64 " %s", warning->id, warning->since,
                                  warning->ended ? "ended" : warning->severity);
    message.type = atl_arena_strdup(host->arena, "health");
    message.alert = warning->kind;
    message.severity = warning->ended ? atl_arena_strdup(host->arena, "notice") : warning->severity;
    message.title = atl_arena_format(host->arena, "%s%s", warning->ended ? "Resolved: " : "", warning->text);
    return node_notify(host, &message,
                       warning->ended
                           ? atl_arena_format(host->arena, "This warning has ended:\n%s\n", warning->text)
                           : atl_arena_format(host->arena, "%s\n%s\n", warning->text, warning->remedy),
                       err);
}

/* A change is stored before it is announced, so that two nodes cannot both announce it. */
static enum atl_code store(struct node_agent *host, const char *name, const struct node_findings *findings,
                           struct atl_error *err)
{
    struct atl_file file;
    ATL_TRY(node_tree_read(host, atl_arena_format(host->arena, ATL_WARNINGS_FOLDER "%s", name), &file, err));
    const Atoll__Cluster__V1__WarningList *stored =
        (const void *)atl_unpack(&atl_msg_cluster_v1_WarningList, file.bytes, file.size, host->arena);
    Atoll__Cluster__V1__WarningList *list =
        node_merge_warnings(stored ?: pb_cluster_warning_list_new(host->arena), findings);
    ATL_TRY(node_tree_write_message(host, &file, &list->base, err));
    size_t kept = 0;
    for (size_t i = 0; i < list->n_entry; i++) {
        if (list->entry[i]->unannounced)
            ATL_TRY(announce(host, list->entry[i], err));
        list->entry[i]->unannounced = false;
        if (!list->entry[i]->ended)
            list->entry[kept++] = list->entry[i];
    }
    list->n_entry = kept;
    return node_tree_write_message(host, &file, &list->base, err);
}

static enum atl_code update_warnings(struct node_agent *host, const void *input, struct atl_error *err)
{
    (void)input;
    ATL_CLOSE_AT_EXIT int lock = -1;
    ATL_TRY(node_lock(host, "warnings", ATL_MINUTE, &lock, err));
    const struct node_checks checks =
        node_run_checks(host, host->rpc->path != NULL || node_take_turn(host, "checked", THOROUGH_PERIOD_S));
    for (size_t i = 0; i < checks.unchecked.count; i++)
        node_warn(host, atl_arena_format(host->arena, "not checked: %s", checks.unchecked.items[i]));
    ATL_TRY(store(host, host->node, &checks.own, err));
    return checks.leads ? store(host, ATL_WARNINGS_OF_CLUSTER, &checks.cluster, err) : ATL_OK;
}

static enum atl_code examine(struct node_agent *host, const void *input, struct atl_error *err)
{
    (void)input;
    (void)err;
    const struct node_checks checks = node_run_checks(host, true);
    Atoll__Node__V1__DoctorReply *reply = pb_node_doctor_reply_new(host->arena);
    for (size_t i = 0; i < checks.own.count; i++)
        pb_node_doctor_reply_add_warnings(reply, host->arena, NULL, checks.own.items[i]);
    for (size_t i = 0; i < checks.cluster.count; i++)
        pb_node_doctor_reply_add_warnings(reply, host->arena, NULL, checks.cluster.items[i]);
    pb_node_doctor_reply_set_unchecked(reply, checks.unchecked.items, checks.unchecked.count);
    host->output = &reply->base;
    return ATL_OK;
}

const struct node_method node_warning_methods[] = {
    {.rpc = &atl_rpc_node_v1_NodeChecks_Check_ptr, .answer = update_warnings},
    {.rpc = &atl_rpc_node_v1_HostChores_UpdateWarnings_ptr, .answer = update_warnings},
    {.rpc = &atl_rpc_node_v1_Doctor_Check_ptr, .answer = examine},
    {0},
};
