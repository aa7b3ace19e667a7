/* Sends the notifications of sync jobs and verifications. */
#include <string.h>

#include "pure/base/text.h"
#include "service/notify.h"
#include "store/stores.h"

struct job_report {
    const char *event; /* names it for the queue */
    const char *type;  /* of the task */
    const char *id;    /* of the task: STORE, or STORE+JOB */
    const char *upid;  /* may be NULL */
    const char *status;
    enum atl_outcome outcome;
};

static const char *describe_outcome(enum atl_outcome outcome)
{
    if (outcome == ATL_OUTCOME_OK)
        return "successful";
    return outcome == ATL_OUTCOME_WARNINGS ? "incomplete" : "failed";
}

static void send_report(const struct backup_stores *stores, const struct job_report *report)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const bool is_sync = strcmp(report->type, BACKUP_TASK_SYNC) == 0;
    if (!is_sync && strcmp(report->type, BACKUP_TASK_VERIFY) != 0)
        return;
    const char *node = stores->agent->node;
    const char *store = atl_arena_strndup(&arena, report->id, strcspn(report->id, "+"));
    const char *job = atl_text_after(report->id + strlen(store), "+");
    const char *name = is_sync ? atl_arena_format(&arena, "Sync job %s", job ?: "") : "Verification";
    const struct atl_notification notification = {
        .id = report->event,
        .type = is_sync ? "sync" : "verify",
        .is_error = report->outcome != ATL_OUTCOME_OK,
        .title = atl_arena_format(&arena, "%s of backup store %s (%s): %s", name, store, node,
                                  describe_outcome(report->outcome)),
        .body = atl_arena_format(&arena, "Store: %s\nNode: %s\nResult: %s\nTask: %s\n", store, node,
                                 report->status, report->upid ?: "none"),
        .job = job ?: store};
    atl_notification_send(stores->agent->bus, &notification);
}

/* The verification of each new snapshot has no record, and its success is not worth a message. */
static bool is_recorded(const struct backup_stores *stores, const char *upid)
{
    for (size_t i = 0; i < stores->file->n_stores; i++)
        if (atl_text_is(stores->file->stores[i]->verify_upid, upid))
            return true;
    for (size_t i = 0; i < stores->file->n_syncs; i++)
        if (atl_text_is(stores->file->syncs[i]->last_upid, upid))
            return true;
    return false;
}

void backup_report_task(void *self, const struct atl_task_info *info)
{
    const struct backup_stores *stores = self;
    if (info->outcome == ATL_OUTCOME_NONE ||
        (info->outcome == ATL_OUTCOME_OK && !is_recorded(stores, info->upid)))
        return;
    send_report(stores, &(const struct job_report){.event = info->upid,
                                                   .type = info->parts.type,
                                                   .id = info->parts.id,
                                                   .upid = info->upid,
                                                   .status = info->exit,
                                                   .outcome = info->outcome});
}

void backup_report_failed_start(const struct backup_stores *stores, const char *type, const char *id,
                                const char *reason)
{
    ATL_FREE_AT_EXIT char *event = atl_format("%s %s %" PRId64, type, id, atl_clock_wall_seconds());
    send_report(stores,
                &(const struct job_report){
                    .event = event, .type = type, .id = id, .status = reason, .outcome = ATL_OUTCOME_FAILED});
}
