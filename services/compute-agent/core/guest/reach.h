/* Compares the published ports and the aliases of a guest with those of other guests. Pure. */
#ifndef COMPUTE_CORE_GUEST_REACH_H
#define COMPUTE_CORE_GUEST_REACH_H

#include "pure/access/acl.h"
#include "pure/formats/publish.h"

/* The ways by which others reach a guest. */
struct compute_reach {
    struct atl_published_list published;
    struct atl_list bridges;
    struct atl_list aliases; /* these two in lower case */
    const char *label;       /* the first part of its name, or "" */
};

/* config is the Config of the guest's kind, or NULL. */
struct compute_reach compute_reach_of_config(bool is_vm, const void *config, struct atl_arena *arena);
/* Reads the file of a guest, as atl_file_plain() returns it. Nobody reaches a template. */
struct compute_reach compute_reach_of_text(const char *plain, struct atl_arena *arena);

/* Lists the ports of the node that only `after` has. */
struct atl_published_list compute_reach_new_ports(const struct compute_reach *before,
                                                  const struct compute_reach *after, struct atl_arena *arena);
/* Refuses ports that overlap each other, or that a service of the node needs. Errors: ATL_E_INVALID. */
enum atl_code compute_reach_check_ports(const struct compute_reach *after,
                                        const struct atl_published_list *added,
                                        const struct atl_port_spans *listeners, struct atl_error *err);
/* True if the pool or one above it has the ports in its limits. Both texts may be NULL. */
bool compute_reach_pool_has(const char *pools_cfg, const char *pool, const struct atl_port_span *span);

/* Returns the first of the ports that the other guest has too, or NULL. */
const struct atl_published *compute_reach_shared_port(const struct atl_published_list *ports,
                                                      const struct compute_reach *other);
/*
 * Returns a name that the change would share with the other guest on a bridge, or NULL. Two guests may have
 * the same name, but an alias is unique.
 */
const char *compute_reach_shared_name(const struct compute_reach *before, const struct compute_reach *after,
                                      const struct compute_reach *other);

#endif
