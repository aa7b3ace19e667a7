/* Applies a Compose file with ordinary calls in the caller's name (decision 0065). The functions block. */
#ifndef FLEET_COMPOSE_APPLY_H
#define FLEET_COMPOSE_APPLY_H

#include "atoll/compose/v1/compose.atl.h"
#include "client/inventory.h"
#include "core/compose/changes.h"

ATL_ONESHOT_DECLARE(compose_v1_Projects);

/* Set `call` and project.request before fleet_apply_prepare(). */
struct fleet_apply {
    struct atl_oneshot *call;
    struct fleet_project project;
    struct fleet_changes changes;
    struct fleet_inventory inventory;
    const struct atl_client *client; /* as the caller */
    const char *pool;
    bool has_pool;
    bool is_tenant;       /* the pool lies in the caller's only one, in which the caller may make no pools */
    const char *node;     /* of new containers */
    const char *bridge;   /* NULL: the default of a launch */
    uint32_t vlan;        /* 0: none */
    const char *new_cidr; /* of that bridge, if it is a private network that is yet to be made */
};

/* prepare.c. Reads the file and the cluster, and plans the changes. It changes nothing. */
enum atl_code fleet_apply_prepare(struct fleet_apply *apply, struct atl_error *err);
/* Returns the request that deletes the container of a service which has left the file. */
Atoll__Lxc__V1__DeleteRequest *fleet_apply_removal(const struct fleet_apply *apply,
                                                   const struct fleet_container *container);

/* task_apply.c */
enum atl_code fleet_apply_run(struct fleet_apply *apply, struct atl_error *err);

#endif
