/* The decisions about Kubernetes clusters. Results live in the arena, and times are wall clock seconds. */
#ifndef FLEET_CORE_KUBERNETES_H
#define FLEET_CORE_KUBERNETES_H

#include "atoll/kubernetes/v1/kubernetes.atl.h"
#include "atoll/qemu/v1/qemu.pb-c.h"
#include "pure/codec/codec.h"
#include "pure/formats/ip.h"

/* --- health.c --- */

/* A member that has joined its cluster. */
struct fleet_kube_node {
    const char *name;
    int64_t joined; /* tells it from an earlier node of that name */
    bool is_control;
    bool is_watched; /* its VM runs, and no operation explains a silence */
};

struct fleet_kube_census {
    const struct fleet_kube_node *nodes;
    size_t count;
    int64_t now;
};

/*
 * Reads the output of the step `status`, which a guest controls. An empty one means that nobody answered.
 * The result has one entry for each node of the census, in the same order.
 */
Atoll__Kubernetes__V1__Health *fleet_kube_read_health(const char *report,
                                                      const struct fleet_kube_census *census,
                                                      const Atoll__Kubernetes__V1__Health *before,
                                                      struct atl_arena *arena);
/* True if the healthy members of etcd are a majority without this node. */
bool fleet_kube_has_quorum_without(const Atoll__Kubernetes__V1__Health *health, const char *name);
/* Returns the next node to replace, or NULL. health comes from this census. With 0 minutes, none is dead. */
const char *fleet_kube_find_dead(const Atoll__Kubernetes__V1__Health *health,
                                 const struct fleet_kube_census *census, uint32_t minutes);

/* --- choices.c --- */

/*
 * Returns one release for each minor version, newest first. An own one replaces the built-in one, and takes
 * the missing addresses from it or from the newest. Both lists are changed. today: as 2027-01-31.
 */
Atoll__Kubernetes__V1__VersionList *fleet_kube_merge_versions(
    const Atoll__Kubernetes__V1__VersionList *built_in, const Atoll__Kubernetes__V1__VersionList *own,
    const char *today, struct atl_arena *arena);
/* Returns the offered release with the same minor version, or NULL. */
const Atoll__Kubernetes__V1__Version *fleet_kube_find_release(
    const Atoll__Kubernetes__V1__VersionList *offered, const char *version);
/* Errors: ATL_E_INVALID `to` is not newer, or skips a minor version. */
enum atl_code fleet_kube_check_upgrade(const char *from, const char *to, struct atl_error *err);
/* Returns the newest offered version to which an upgrade is possible, or NULL. */
const char *fleet_kube_next_version(const Atoll__Kubernetes__V1__VersionList *offered, const char *version);
/* Errors: ATL_E_INVALID two of the three networks overlap. */
enum atl_code fleet_kube_check_ranges(const Atoll__Kubernetes__V1__Cluster *cluster, const char *subnet,
                                      struct atl_error *err);
/* The last byte of an API's address is its id in VRRP, so it must differ between the clusters of a network.
 */
bool fleet_kube_addresses_clash(const char *one, const char *other);

/* --- script.c --- */

/* Adds the assignment of a shell variable. The shell interprets no byte of the value. */
void fleet_kube_add_variable(struct atl_buf *script, const char *name, const char *value);
/* Returns the end of a guest's output as one line of printable ASCII, with at most `limit` bytes. */
const char *fleet_kube_last_lines(const char *output, size_t limit, struct atl_arena *arena);
/* Takes only the keys from a guest's kubeconfig, because such a file can run commands. NULL: one is missing.
 */
char *fleet_kube_write_kubeconfig(const Atoll__Kubernetes__V1__Cluster *cluster, const char *output,
                                  struct atl_arena *arena);
/* Returns the SCSI drives of a VM's configuration whose volumes belong to another id, with commas; or NULL.
 * config may be NULL.
 */
const char *fleet_kube_foreign_drives(const Atoll__Qemu__V1__Config *config, uint32_t vmid,
                                      struct atl_arena *arena);

#endif
