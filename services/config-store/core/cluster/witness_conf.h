/* witness.conf: the settings that a witness has received from the cluster. Pure. */
#ifndef CONFIG_CORE_CLUSTER_WITNESS_CONF_H
#define CONFIG_CORE_CLUSTER_WITNESS_CONF_H

#include "core/cluster/cluster_conf.h"
#include "core/cluster/rotation.h"

constexpr int CONFIG_GATEWAYS_SIZE = 2048;

struct config_witness_conf {
    char cluster[64];
    char address[CONFIG_ADDRESS_SIZE]; /* this host's */
    /* rotation state of the installed certificates */
    uint64_t generation;
    enum config_rotation_phase phase;
    char gateways[CONFIG_GATEWAYS_SIZE]; /* comma-separated ADDRESS:PORT/FINGERPRINT */
    char token_id[CONFIG_JOIN_ID + 1];   /* id of its join token, not secret; "": unknown */
};
/* Errors: ATL_E_INVALID. */
enum atl_code config_witness_conf_read(const char *text, struct config_witness_conf *ret_conf,
                                       struct atl_error *err);
void config_witness_conf_write(const struct config_witness_conf *conf, struct atl_buf *out);

/* Returns gateway i, modulo their number. Errors: ATL_E_INVALID the entry is missing or malformed. */
struct config_gateway {
    char endpoint[CONFIG_ADDRESS_SIZE + 8];
    char fingerprint[CONFIG_FINGERPRINT_SIZE];
};
enum atl_code config_witness_gateway(const struct config_witness_conf *conf, size_t i,
                                     struct config_gateway *ret_gateway, struct atl_error *err);

#endif
