/*
 * Finds the nodes that can access a guest's disks, from its configuration and storage.cfg. The manager must
 * not move the configuration to any other node. Pure.
 */
#ifndef CRM_CORE_DISKS_H
#define CRM_CORE_DISKS_H

#include "atoll/ha/v1/state.pb-c.h"
#include "atoll/replication/v1/replication.pb-c.h"
#include "pure/access/acl.h"
#include "pure/base/arena.h"
#include "pure/storage/replica_record.h"

struct crm_storage {
    const char *name;
    const char *nodes;     /* list, or NULL: all */
    bool shared;           /* its nodes see the same volumes */
    const char *active_on; /* list of the nodes that report it as active; NULL: none does */
    bool has_failed;       /* a node reports it as inactive */
};
struct crm_storages {
    struct crm_storage *storage;
    size_t count;
    const Atoll__Replication__V1__Record *replicas; /* of the guest in question, or NULL */
    struct atl_list stale;                          /* the nodes on which that guest's replica is too old */
};

/* text is the content of storage.cfg, or NULL. The result is allocated in the arena. */
struct crm_storages crm_storages_read(const char *text, struct atl_arena *arena);
/* Adds a node's report about a storage. */
void crm_storages_report(struct crm_storages *storages, const char *name, const char *node, bool is_active,
                         struct atl_arena *arena);

/*
 * Adds the target of a replication job to storages->stale if a start there would lose too much. `seen` is the
 * last time at which the guest's node was alive, so a replica does not age while that node is down.
 */
void crm_storages_judge_replica(struct crm_storages *storages, const Atoll__Replication__V1__JobState *job,
                                int64_t seen, struct atl_arena *arena);

/*
 * Fills in guest->disks_on, disks_cause and disk_node; guest->node must be set. config is the guest's
 * configuration, and nodes lists all nodes of the cluster.
 */
void crm_disks_index(const struct crm_storages *storages, const char *config, const char *const *nodes,
                     size_t node_count, struct atl_arena *arena, Atoll__Ha__V1__GuestView *guest);

#endif
