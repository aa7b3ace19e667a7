/* What the changes of a node's disks mean for its storages and guests. */
#ifndef STORAGE_CORE_DISKS_H
#define STORAGE_CORE_DISKS_H

#include "atoll/disk/v1/disk.msg.h"
#include "atoll/disk/v1/job.msg.h"
#include "core/uses.h"
#include "pure/access/acl.h"
#include "pure/codec/preview.h"

/* A folder, volume group or pool, by the type of its storage. */
struct storage_place {
    const char *type; /* "dir", "lvm", "lvmthin" or "zfspool" */
    const char *name;
    const char *group; /* of a thin pool */
    const char *node;
};

/* Adds the devices of the node's guests and the volume groups of its storages to the job. */
void storage_disks_protect(const struct storage_uses *uses, const char *node,
                           const struct storage_place *removed, Atoll__Disk__V1__Job *job);
/* Returns whether the storage lies there, on the place's node. */
bool storage_place_holds(const struct storage_place *place, const struct storage_definition *storage,
                         struct atl_arena *arena);
/* Errors: ATL_E_STATE a guest has a volume there, or an imported storage lies there. */
enum atl_code storage_place_check_unused(const struct storage_place *place, const struct storage_uses *uses,
                                         struct atl_error *err);

/* Plans the request that gives the place a storage. Errors: ATL_E_EXISTS another storage has its name. */
enum atl_code storage_place_plan_add(const struct storage_place *place, const struct storage_config *config,
                                     struct atl_arena *arena, Atoll__Disk__V1__Work *work,
                                     struct atl_error *err);
/* Plans the request that takes its storage from the node, if it has one. `nodes` are those of the cluster. */
void storage_place_plan_removal(const struct storage_place *place, const struct storage_config *config,
                                struct atl_list nodes, struct atl_arena *arena, Atoll__Disk__V1__Work *work);

/* Returns the members as a JSON array, in which each has its `children`. */
char *storage_pool_tree(const Atoll__Disk__V1__PoolStatus *pool, struct atl_arena *arena);

/* Tells a preview what a wipe or a removal does. `work` has the disks that the worker's check has named. */
void storage_disks_describe(const Atoll__Disk__V1__Work *work, struct atl_preview *preview);

#endif
