/* The functions for the node's settings, services and packages that other folders use. */
#ifndef NODE_SYSTEM_SYSTEM_H
#define NODE_SYSTEM_SYSTEM_H

#include "atoll/node/v1/apt.pb-c.h"
#include "program/host.h"
#include "tool/unit.h"

/* Reads nodes/NODE/config. */
enum atl_code node_read_config(struct atl_oneshot *call, const char *node,
                               Atoll__Node__V1__NodeConfig **ret_config, struct atl_error *err);

/*
 * Starts, stops or restarts a unit through systemd or runit, and waits for the result. unit: without
 * ".service".
 */
enum atl_code node_control_unit(struct atl_oneshot *call, const char *unit, enum atl_unit_action action,
                                struct atl_error *err);
/* Lists the services. Their state is "unknown" on a node without a supervisor that Atoll knows. */
Atoll__Node__V1__ServiceList *node_list_services(struct atl_oneshot *call);

/* Reads APT's lists. The `infos` warn about entries that can damage the node. */
Atoll__Node__V1__Repositories *node_list_repositories(struct atl_oneshot *call);

/*
 * Tells whether this program comes from the package, and no source of APT offers that package. It runs
 * apt-cache, which may take a second.
 */
enum atl_code node_lacks_own_source(struct atl_oneshot *call, bool *ret_lacks, struct atl_error *err);

/* These two need a task, and log the output of APT. */
enum atl_code node_refresh_packages(struct atl_oneshot *call, bool is_quiet, struct atl_error *err);
enum atl_code node_install_updates(struct atl_oneshot *call, struct atl_error *err);
enum atl_code node_list_updates(struct atl_oneshot *call, Atoll__Node__V1__PackageList **ret_list,
                                struct atl_error *err);
enum atl_code node_list_versions(struct atl_oneshot *call, Atoll__Node__V1__PackageList **ret_list,
                                 struct atl_error *err);

#endif
