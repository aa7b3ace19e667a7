/* The functions that the steps of all kinds share; see kind.h. */
#include "client/kind.h"

constexpr int CONFLICTS_MAX = 20;

static enum atl_code read_own_record(const struct fleet_job *job, struct fleet_member *member,
                                     struct atl_error *err)
{
    const enum atl_code code = fleet_reread_member(job->call, job->settings->fleet, member, err);
    if (code == ATL_E_ABSENT ||
        (code == ATL_OK && (member->record->turn != job->turn || !member->record->is_busy)))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "%s has left the fleet, or has another job",
                        member->record->name);
    return code;
}

enum atl_code fleet_job_check(const struct fleet_job *job, struct atl_error *err)
{
    FLEET_SCOPE(job->call);
    struct fleet_member member = job->member;
    if (atl_task_stopped(job->call->task))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    ATL_TRY(read_own_record(job, &member, err));
    if (member.record->phase != job->member.record->phase)
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the fleet no longer needs %s", member.record->name);
    return ATL_OK;
}

enum atl_code fleet_job_change(struct fleet_job *job,
                               bool (*change)(Atoll__Fleet__V1__Record *record, const void *user),
                               const void *user, struct atl_error *err)
{
    struct fleet_member *member = &job->member;
    enum atl_code code = ATL_E_CONFLICT;
    for (int i = 0; i < CONFLICTS_MAX && code == ATL_E_CONFLICT; i++) {
        ATL_TRY(read_own_record(job, member, err));
        if (change != NULL && !change(member->record, user))
            return ATL_OK;
        ATL_TXN_AT_EXIT struct atl_txn txn;
        atl_txn_init(&txn);
        txn.patient = true;
        fleet_txn_put(&txn, fleet_member_path(&txn.arena, job->settings->fleet, member->record->number),
                      member->revision, change != NULL ? &member->record->base : NULL);
        code = atl_oneshot_commit(job->call, &txn, err);
    }
    return code;
}

static bool copy_own_fields(Atoll__Fleet__V1__Record *record, const void *user)
{
    const Atoll__Fleet__V1__Record *own = user;
    record->requested = own->requested;
    record->creation = own->creation;
    record->kind_data = own->kind_data;
    return true;
}

enum atl_code fleet_job_save(struct fleet_job *job, struct atl_error *err)
{
    return fleet_job_change(job, copy_own_fields, job->member.record, err);
}
