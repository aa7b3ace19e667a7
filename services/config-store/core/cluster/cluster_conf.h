/*
 * Text formats of a cluster: cluster.conf (the membership state of this node), etcd.yml and the join token.
 * Pure.
 */
#ifndef CONFIG_CORE_CLUSTER_CLUSTER_CONF_H
#define CONFIG_CORE_CLUSTER_CLUSTER_CONF_H

#include "core/cluster/corosync_conf.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"

constexpr int CONFIG_ETCD_CLIENT_PORT = 2379;
constexpr int CONFIG_ETCD_PEER_PORT = 2380;
constexpr int CONFIG_ETCD_HEARTBEAT_MS = 50;
constexpr int CONFIG_ETCD_ELECTION_MS = 500;
constexpr int CONFIG_GATEWAY_PORT = 8006;
constexpr int CONFIG_ADDRESS_SIZE = 64;
constexpr int CONFIG_FINGERPRINT_SIZE = 96; /* 32 bytes as AA:BB:..., and the NUL */
constexpr int CONFIG_JOIN_ID = 8;           /* digits of the token id, its file name in the tree */
constexpr int CONFIG_JOIN_SECRET_SIZE = 48; /* "ID.SECRET" and the NUL */

/* The membership state of this node. Without cluster.conf, it is standalone. */
enum config_cluster_state {
    CONFIG_ALONE,
    CONFIG_MOVING,  /* the next start moves the tree from SQLite to etcd */
    CONFIG_JOINING, /* the next start imports the node's files from SQLite */
    CONFIG_MEMBER,
    CONFIG_CLUSTER_STATES,
};
const char *config_cluster_state_to_text(enum config_cluster_state state);

struct config_cluster_conf {
    enum config_cluster_state state;
    char cluster[64];
    char address[CONFIG_ADDRESS_SIZE]; /* this host's */
    char endpoints[1024];              /* etcd members, comma-separated, the local one first */
};
/* Errors: ATL_E_INVALID. */
enum atl_code config_cluster_conf_read(const char *text, struct config_cluster_conf *ret_conf,
                                       struct atl_error *err);
void config_cluster_conf_write(const struct config_cluster_conf *conf, struct atl_buf *out);

/* Lists the etcd endpoints of all voting nodes: `node` first, the witness last. */
void config_cluster_endpoints(const struct config_corosync *corosync, const char *node, struct atl_buf *out);
/* Writes "ADDRESS:PORT", with brackets around an IPv6 address. */
void config_endpoint_write(const char *address, unsigned int port, struct atl_buf *out);
/* Accepts IPv4 and IPv6 addresses other than loopback. */
bool config_address_valid(const char *address);

struct config_etcd_local {
    const char *dir; /* holds etcd's data, certificate and key, and the CA certificate */
    const char *node;
    const char *address;
    const char *cluster;
    const char *members; /* "n1=https://10.0.0.1:2380,..."; NULL: a new one-member cluster */
};
void config_etcd_yml_write(const struct config_etcd_local *local, struct atl_buf *out);
void config_etcd_peer_url(const char *address, struct atl_buf *out);

/* "ADDRESS:PORT/FINGERPRINT/ID.SECRET" */
struct config_join_token {
    char endpoint[CONFIG_ADDRESS_SIZE + 8];
    char fingerprint[CONFIG_FINGERPRINT_SIZE];
    char secret[CONFIG_JOIN_SECRET_SIZE];
};
/* Errors: ATL_E_INVALID "token". */
enum atl_code config_join_token_read(const char *text, struct config_join_token *ret_token,
                                     struct atl_error *err);
void config_join_token_write(const struct config_join_token *token, struct atl_buf *out);

#endif
