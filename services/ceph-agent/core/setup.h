/* Plans the setup of Ceph on all nodes. After an interruption, the plan marks the steps that are done. */
#ifndef CEPH_CORE_SETUP_H
#define CEPH_CORE_SETUP_H

#include "core/state.h"
#include "core/storages.h"

#define CEPH_DEFAULT_POOL "ceph"

/*
 * Returns the plan. Each host in `state` must have its address, networks and disks. `silent` lists the nodes
 * that have not answered.
 */
Atoll__Ceph__V1__Plan *ceph_plan_setup(const struct ceph_state *state,
                                       const Atoll__Ceph__V1__PlanRequest *request,
                                       const struct ceph_storages *storages, const struct atl_list *silent);

/* Returns pg_num for the only pool of a cluster. */
uint32_t ceph_choose_pgs(size_t osd_count, uint32_t size);

#endif
