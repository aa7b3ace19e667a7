/*
 * Cluster membership and quorum.
 *
 * There are two implementations: corosync (votequorum for votes and quorum, cmap for the configured nodes),
 * and a standalone machine, which is always quorate. corosync's libraries block without a timeout, so they
 * run in a separate thread and the loop gets copies. If corosync is down or has not answered for two seconds,
 * the state is unknown and counts as not quorate.
 *
 * Call all functions from the loop's thread. Times are CLOCK_MONOTONIC.
 */
#ifndef ATL_MEMBER_MEMBER_H
#define ATL_MEMBER_MEMBER_H

#include "io/loop.h"
#include "pure/base/error.h"

constexpr int ATL_MEMBERS_MAX = 128;
constexpr int ATL_MEMBER_LINKS = 2;

struct atl_member {
    uint32_t id;
    char name[64];
    char links[ATL_MEMBER_LINKS][64]; /* addresses; "" where there is no such link */
    uint32_t votes;
    bool online; /* counted by corosync now */
    bool self;
};

struct atl_membership {
    bool connected; /* corosync answers */
    bool quorate;
    atl_ns changed_at; /* when corosync reported the last change, or was found to be down */
    atl_ns quorate_at; /* when `quorate` last changed */
    uint64_t ring;     /* grows with each membership of corosync; 0: not known */
    uint64_t config_version;
    char cluster_name[64]; /* "" on a standalone machine */
    uint32_t expected_votes;
    uint32_t total_votes;
    uint32_t needed_votes;
    uint32_t qdevice_votes; /* 0: none, or it does not vote now */
    bool has_qdevice;
    struct atl_member members[ATL_MEMBERS_MAX]; /* configured nodes, by id */
    size_t count;
};

struct atl_members;
/* Called after each change. The new state is borrowed during the call. */
typedef void atl_members_fn(const struct atl_membership *now, void *user);

struct atl_members_options {
    struct atl_loop *loop;
    const char *node; /* this node's name, used on a standalone machine */
    bool corosync;    /* false: standalone */
};

/* Never fails: while corosync is not running, the state is "not connected". fn may be NULL. */
struct atl_members *atl_members_open(const struct atl_members_options *options, atl_members_fn *fn,
                                     void *user);
void atl_members_close(struct atl_members **members);

/* Returns the current state, valid until the next round of the loop. */
const struct atl_membership *atl_members_now(const struct atl_members *members);
/* By name; NULL: not configured. */
const struct atl_member *atl_members_find(const struct atl_membership *now, const char *name);

#endif
