/*
 * This node's files of the secrets that all nodes share: corosync's key, the keys of priv/, the CA and the
 * certificates that it signed. The next generation waits in DIR/next; core/cluster/rotation.h decides when it
 * is activated.
 */
#ifndef CONFIG_CLUSTER_SECRETS_SECRETS_H
#define CONFIG_CLUSTER_SECRETS_SECRETS_H

#include "cluster/secrets/pki.h"
#include "core/cluster/rotation.h"

constexpr int CONFIG_AUTHKEY_BYTES = 256;
constexpr int CONFIG_AUTHKEY_MAX = 1024;

struct config_secrets {
    uint64_t generation;
    struct atl_buf ca;          /* PEM; several certificates during a rotation */
    struct atl_buf certificate; /* PEM; for the receiving node */
    struct atl_buf authkey;
    struct atl_buf priv_key; /* one or more keys; the first encrypts */
    struct atl_buf ca_key;   /* PEM; empty if the node does not hold the CA key */
};
/* Wipes and frees the buffers. */
void config_secrets_done(struct config_secrets *secrets);
#define CONFIG_SECRETS_AT_EXIT ATL_CLEANUP(config_secrets_done)

/* Generates a key for corosync. Errors: ATL_E_INTERNAL. */
enum atl_code config_secrets_authkey(struct atl_buf *ret_key, struct atl_error *err);

/* Get and set the last generation whose rotation this node has completed. Errors: ATL_E_IO. */
uint64_t config_secrets_generation(const struct config_node_files *node_files);
enum atl_code config_secrets_set_generation(const struct config_node_files *node_files, uint64_t generation,
                                            struct atl_error *err);
/* Returns whether DIR/next holds this generation completely. */
bool config_secrets_prepared(const struct config_node_files *node_files, uint64_t generation);

struct config_secrets_options {
    uint64_t generation;
    const char *cluster;
    struct config_pki_subject subject; /* this node */
};
/* Creates a new generation in DIR/next. Errors: ATL_E_IO, ATL_E_INTERNAL. */
enum atl_code config_secrets_create(const struct config_node_files *node_files,
                                    const struct config_secrets_options *options, struct atl_error *err);
/* Saves secrets from another node in DIR/next. Errors: ATL_E_IO. */
enum atl_code config_secrets_save_next(const struct config_node_files *node_files,
                                       const struct config_secrets *secrets, struct atl_error *err);
/* Reads the current or the next secrets, without the node's certificate. Errors: ATL_E_IO, ATL_E_ABSENT. */
enum atl_code config_secrets_read(const struct config_node_files *node_files, bool next,
                                  struct config_secrets *ret_secrets, struct atl_error *err);
/*
 * Applies this phase and all earlier phases, using DIR/next. An interrupted call may be repeated. etcd must
 * restart after SPREAD and DROP; corosync must reload its key after USE and DROP.
 * Errors: ATL_E_IO, ATL_E_ABSENT.
 */
enum atl_code config_secrets_apply(const struct config_node_files *node_files,
                                   enum config_rotation_phase phase, struct atl_error *err);

#endif
