/* Reads the limits and networks of datacenter.cfg, and finds the options that have no effect. */
#ifndef ATL_PURE_CLUSTER_OPTIONS_H
#define ATL_PURE_CLUSTER_OPTIONS_H

#include "atoll/cluster/v1/options.pb-c.h"
#include "pure/codec/codec.h"
#include "pure/formats/warnings.h"

enum atl_transfer {
    ATL_TRANSFER_CLONE,
    ATL_TRANSFER_MOVE,
    ATL_TRANSFER_RESTORE,
    ATL_TRANSFER_MIGRATION,
};

/* `text` is the text of datacenter.cfg, or NULL. Returns 0 for no limit. */
uint64_t atl_cluster_limit_kib_s(const char *text, enum atl_transfer transfer);

/* Returns the days for which the bin keeps a deleted guest: 3 without the option. `text` may be NULL. */
uint32_t atl_cluster_bin_days(const char *text);

/* Both return a network in CIDR notation, in the arena, or NULL. That of migrations is the default of the
 * other. */
char *atl_cluster_migration_network(const char *text, struct atl_arena *arena);
char *atl_cluster_replication_network(const char *text, struct atl_arena *arena);

/*
 * Checks what the schema cannot check.
 * Errors: ATL_E_INVALID; ATL_E_UNIMPLEMENTED. In both cases, `errors` names the options.
 */
enum atl_code atl_cluster_options_check(const Atoll__Cluster__V1__Datacenter *options,
                                        struct atl_errors *errors);

/* Warns about each value of a file that the API would refuse. */
void atl_cluster_options_warn_refused(const Atoll__Cluster__V1__Datacenter *options,
                                      struct atl_warnings *warnings);

/* Warns about each value that the API accepts, but that changes nothing in Atoll. */
void atl_cluster_options_warn_unused(const Atoll__Cluster__V1__Datacenter *options,
                                     struct atl_warnings *warnings);

#endif
