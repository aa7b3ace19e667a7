/*
 * Decides how this node's etcd becomes a cluster member after the node has joined. This happens when it
 * inherits the vote of a removed node (core/cluster/corosync_conf.h), or when its member was lost. Pure.
 */
#ifndef CONFIG_CORE_CLUSTER_VOTER_H
#define CONFIG_CORE_CLUSTER_VOTER_H

#include "pure/base/base.h"

struct config_voter_view {
    bool votes;                  /* corosync.conf gives this node a vote */
    bool has_files;              /* this node has an etcd configuration */
    bool has_member_list;        /* the next two fields are valid */
    bool is_listed;              /* etcd's member list has our peer address */
    unsigned int unlisted_count; /* consecutive lists without it */
};

enum config_voter_act {
    CONFIG_VOTER_NOTHING,
    CONFIG_VOTER_LIST,   /* fetch etcd's member list */
    CONFIG_VOTER_ADD,    /* add this node as a learner and start etcd */
    CONFIG_VOTER_REMOVE, /* remove a member whose files were never written */
    CONFIG_VOTER_WIPE,   /* delete the data of an etcd that is no longer a member */
};

constexpr int CONFIG_VOTER_SURE = 3; /* unlisted_count at which the data is wiped */

enum config_voter_act config_voter_next(const struct config_voter_view *view);

#endif
