/*
 * Parses, changes and writes corosync.conf: nodes, links and votes. Pure; all texts live in the arena.
 *
 * The tree holds the master copy, from which each node writes its local file. Atoll owns the file: a change
 * drops all settings that struct config_corosync does not have.
 */
#ifndef CONFIG_CORE_CLUSTER_COROSYNC_CONF_H
#define CONFIG_CORE_CLUSTER_COROSYNC_CONF_H

#include "pure/base/arena.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"

constexpr int CONFIG_LINKS_MAX = 2;
constexpr int CONFIG_NODES_MAX = 64;
constexpr int CONFIG_VOTERS_MAX = 7; /* only the first nodes vote, in corosync and in etcd */
constexpr int CONFIG_TOKEN_MS = 1000;
constexpr int CONFIG_TOKEN_COEFFICIENT_MS = 125;
constexpr int CONFIG_QDEVICE_TIMEOUT_MS =
    2000; /* heartbeat; the witness is lost after 0.8 x 1.5 times this */
/* wait for its vote in a membership change; must exceed the above */
constexpr int CONFIG_QDEVICE_SYNC_TIMEOUT_MS = 6000;
/* The name of the witness in etcd, in certificates and in `.state/`. It is not a valid node name. */
#define CONFIG_WITNESS "_witness"

struct config_corosync_node {
    const char *name;
    uint32_t id;
    uint32_t votes;
    const char *links[CONFIG_LINKS_MAX]; /* addresses; NULL for an unused link */
};

struct config_corosync {
    const char *cluster;
    uint64_t version;                                    /* config_version: grows with each change */
    uint32_t token_coefficient;                          /* ms for each node past the second */
    struct config_corosync_node nodes[CONFIG_NODES_MAX]; /* sorted by id */
    size_t count;
    const char *qdevice_host; /* NULL: no witness */
};

/* Errors: ATL_E_INVALID, with the line. */
enum atl_code config_corosync_read(const char *text, size_t size, struct atl_arena *arena,
                                   struct config_corosync *ret_conf, struct atl_error *err);

/* Settings that only a node's local copy has. user: the unprivileged account that may query corosync. */
struct config_corosync_local {
    const char *dir; /* holds authkey and state; NULL: write the copy for the tree */
    const char *user;
};
void config_corosync_write(const struct config_corosync *conf, const struct config_corosync_local *local,
                           struct atl_buf *out);

struct config_corosync_node *config_corosync_find(struct config_corosync *conf, const char *name);

/*
 * Adds a node. Id 0 selects the lowest free id. With votes UINT32_MAX, the node gets one vote if there are
 * fewer than CONFIG_VOTERS_MAX voters, otherwise none.
 * Errors: ATL_E_EXISTS name, id or address in use; ATL_E_INVALID its links differ from the other nodes';
 * ATL_E_LIMIT.
 */
enum atl_code config_corosync_add(struct config_corosync *conf, const struct config_corosync_node *node,
                                  struct atl_error *err);
/*
 * Removes a node. Its vote, if any, passes to the first node without one.
 * Errors: ATL_E_ABSENT; ATL_E_STATE it is the last node.
 */
enum atl_code config_corosync_remove(struct config_corosync *conf, const char *name, struct atl_error *err);

/*
 * Returns whether a witness is useful: an even number of nodes have one vote each, so that the witness makes
 * the total odd, and etcd may have one more voter.
 */
bool config_corosync_fits_witness(const struct config_corosync *conf);
/* Sets the address of the witness (borrowed). NULL removes the witness. */
void config_corosync_set_witness(struct config_corosync *conf, const char *address);

#endif
