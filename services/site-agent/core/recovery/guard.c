/* The decisions that protect the data of a plan's guests; see guard.h. */
#include "core/recovery/guard.h"

#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/base/text.h"

const Atoll__Storage__V1__ContentRow *site_guard_find_backup(
    const Atoll__Storage__V1__ListContentReply *backups, const Atoll__Recovery__V1__Member *member,
    uint32_t id_offset, int64_t before, struct atl_arena *arena)
{
    struct site_backup_choice choice = {member->vmid, member->type[0] != '\0' ? member->type : NULL, before,
                                        member, NULL};
    const Atoll__Storage__V1__ContentRow *own = site_plan_choose_backup(backups, choice);

    /* A return without a namespace leaves its last backup under the id that the guest had here. */
    choice.vmid += id_offset;
    choice.note = atl_arena_format(arena, SITE_RETURN_NOTE, member->vmid);
    const Atoll__Storage__V1__ContentRow *returned = site_plan_choose_backup(backups, choice);
    return returned != NULL && (own == NULL || returned->ctime > own->ctime) ? returned : own;
}

enum site_verdict site_guard_judge(const Atoll__Recovery__V1__Member *member,
                                   const struct site_occupant *occupant)
{
    if (!occupant->has_tag || strcmp(occupant->type, member->type) != 0)
        return SITE_IS_STRANGER;
    const enum atl_guest_match match = site_member_match(member, occupant->identity, occupant->is_here);
    if (match == ATL_GUEST_OTHER)
        return SITE_IS_OTHERS_COPY;
    /* The site was lost before this one had pulled the backups of a return. */
    if (occupant->comes_from_backup && member->copy_time > occupant->newest_backup)
        return occupant->before == 0 || member->copy_time < occupant->before ? SITE_IS_NEWER
                                                                             : SITE_IS_ONLY_COPY;
    if (occupant->has_unsaved_disk)
        return SITE_HAS_ONLY_DISK;
    /* A recovery must not wait for that consent. */
    if (occupant->has_snapshots && !occupant->comes_from_backup && !occupant->may_lose_snapshots)
        return SITE_HAS_SNAPSHOTS;
    return match == ATL_GUEST_SAME ? SITE_IS_COPY : SITE_MAY_BE_COPY;
}

unsigned int site_guard_limit_steps(unsigned int steps, enum site_verdict verdict)
{
    if (verdict == SITE_IS_NEWER)
        return steps & ~(SITE_STEP(SITE_RESTORE) | SITE_STEP(SITE_LIVE_RESTORE));
    return verdict == SITE_IS_COPY || verdict == SITE_MAY_BE_COPY ? steps : 0;
}

bool site_guard_has_id(const Atoll__Recovery__V1__Member *member, const char *identity, bool is_here)
{
    return site_member_match(member, identity, is_here) != ATL_GUEST_OTHER;
}

/* A locked guest cannot be backed up, so someone may have started it before the lock. */
bool site_guard_may_switch(struct site_leaver leaver)
{
    return leaver.is_stopped && leaver.is_locked && leaver.last_start < leaver.last_backup;
}

void site_guard_note_stop(Atoll__Recovery__V1__Member *member, bool runs, bool has_ha)
{
    if (member->is_unsettled)
        return;
    pb_recovery_member_set_has_ha(member, has_ha);
    pb_recovery_member_set_runs(member, runs);
    pb_recovery_member_set_is_unsettled(member, true);
}

void site_guard_note_rescue(Atoll__Recovery__V1__Member *member, bool has_ended)
{
    pb_recovery_member_set_needs_fence(member, !has_ended);
    if (has_ended)
        member->needs_rescue = false;
}

void site_guard_finish(Atoll__Recovery__V1__Member *member)
{
    member->is_unsettled = false;
    member->restoring = NULL;
}

/* An intruder may have stopped it, and a site that shuts down stops all its guests. */
bool site_guard_stays_stopped(const Atoll__Recovery__V1__Member *member, int64_t before)
{
    return member->was_stopped && !member->onboot && !member->has_ha && before == 0 && !member->is_unsettled;
}

void site_guard_switch(Atoll__Recovery__V1__Member *member, struct site_switch change)
{
    if (change.verb == SITE_RECOVER)
        pb_recovery_member_set_runs(member, !site_guard_stays_stopped(member, change.before));
    pb_recovery_member_set_was_stopped(member, !member->runs);
    pb_recovery_member_set_is_here(member, change.verb != SITE_RETURN);
    pb_recovery_member_set_is_unsettled(member, true);
    pb_recovery_member_set_needs_rescue(member, member->is_here);
    pb_recovery_member_set_needs_fence(member, change.verb == SITE_RECOVER);
    pb_recovery_member_set_restoring(member, change.live_backup);
    pb_recovery_member_set_copy_time(member, change.verb == SITE_RETURN ? change.backup_time : 0);
    member->has_until = false;
}

bool site_guard_is_member(const Atoll__Recovery__V1__Member *member,
                          const Atoll__Cluster__V1__ResourcesRow *row, bool is_here)
{
    return row != NULL && atl_text_is(row->type, member->type) &&
           site_guard_has_id(member, row->identity, is_here);
}

const char *site_guard_watch(const Atoll__Recovery__V1__Member *member, struct site_pair pair)
{
    const bool has_old = pair.is_site_known && site_guard_is_member(member, pair.there, false);
    /* The guest here with the id of one that never came is any guest, unless the identities agree. */
    const bool has_own =
        site_guard_is_member(member, pair.here, true) &&
        (member->is_here || site_member_match(member, pair.here->identity, true) == ATL_GUEST_SAME);
    if (has_old && has_own && !pair.is_busy && atl_text_is(pair.there->status, "running") &&
        atl_text_is(pair.here->status, "running"))
        return "twice";
    if (!member->is_here)
        return NULL;
    if (pair.is_busy)
        return "moving";
    if (member->needs_fence)
        return "unfenced";
    if (!pair.is_site_known || (has_old && atl_text_is(pair.there->status, "unknown")))
        return "unknown";
    if (!has_old)
        return "gone";
    return pair.there->lock != NULL && pair.there->lock[0] != '\0' ? "locked" : "unlocked";
}
