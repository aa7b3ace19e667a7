/* The interface between the loop and the thread that talks to corosync. */
#ifndef ATL_MEMBER_MEMBER_INTERNAL_H
#define ATL_MEMBER_MEMBER_INTERNAL_H

#include "member/member.h"

/*
 * The thread's latest result, copied under a lock. heard_at is the time of corosync's last answer, or 0 if it
 * is not connected.
 */
struct atl_member_report {
    struct atl_membership state;
    atl_ns heard_at;
    uint64_t number; /* sequence number of the report */
};

struct member_thread;
/* wake_fd: an eventfd that is written after each new report. */
struct member_thread *atl_member_thread_start(int wake_fd);
/* Stops and joins the thread. A thread that is blocked in corosync is detached and keeps its memory. */
void atl_member_thread_stop(struct member_thread *thread);
void atl_member_thread_read(struct member_thread *thread, struct atl_member_report *ret_report);

/* Compares everything except the timestamps. */
bool atl_member_same(const struct atl_membership *one, const struct atl_membership *other);

/*
 * Applies a report to *now. Pure. After ATL_MEMBER_STALE without an answer, the state is not connected and
 * not quorate. Returns true if *now changed; changed_at and quorate_at are then updated.
 */
constexpr atl_ns ATL_MEMBER_STALE = 2 * ATL_SECOND;
bool atl_member_apply(const struct atl_member_report *report, atl_ns clock, struct atl_membership *now);

#endif
