/* An applied change is on trial until it is confirmed or rolled back. This decides which. */
#ifndef SDN_CORE_HOST_TRIAL_H
#define SDN_CORE_HOST_TRIAL_H

#include "pure/base/arena.h"

/* The way to the caller. */
struct sdn_route {
    const char *source;  /* NULL: there is no route */
    const char *gateway; /* NULL: the target is in the same network */
    const char *device;
};

/* Reads the first line of `ip route get` or `ip route show`. Missing parts are NULL. */
struct sdn_route sdn_route_read(const char *text, struct atl_arena *arena);

/* The device may differ: the address can have moved to a bridge. */
bool sdn_route_is_same(const struct sdn_route *before, const struct sdn_route *after);

constexpr int SDN_CLUSTER_LINKS_MAX = 512;

/* corosync's connected links to the other nodes. */
struct sdn_cluster_links {
    size_t count;
    struct sdn_cluster_link {
        unsigned int node;
        unsigned int link;
        unsigned long long pongs;
    } items[SDN_CLUSTER_LINKS_MAX];
};

/* Reads the output of `corosync-cmapctl -m stats`. */
void sdn_cluster_links_read(const char *text, struct sdn_cluster_links *ret_links);

/*
 * Returns a link of `before` that has not answered between `applied` and `now`, or NULL. corosync notices a
 * loss only after seconds, so "connected" alone proves nothing.
 */
const struct sdn_cluster_link *sdn_cluster_links_find_silent(const struct sdn_cluster_links *before,
                                                             const struct sdn_cluster_links *applied,
                                                             const struct sdn_cluster_links *now);

struct sdn_trial_view {
    const char *order;         /* from an administrator: "confirm", "rollback" or "" */
    const char *cluster_fault; /* NULL: all links are back */
    const char *route_fault;   /* NULL: the caller's address, route and gateway work as before */
    bool has_new_connection;
    bool is_overdue;
};

enum sdn_verdict { SDN_TRIAL_WAIT, SDN_TRIAL_CONFIRM, SDN_TRIAL_ROLL_BACK };

enum sdn_verdict sdn_trial_judge(const struct sdn_trial_view *view, const char **ret_reason);

#endif
