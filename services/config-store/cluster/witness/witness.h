/*
 * atoll-witness: a third machine that votes for a two-node cluster. It runs etcd and corosync-qnetd and holds
 * no shared secret. `join` obtains its files from a node and saves them in DIR/next. `serve` installs them,
 * runs both programs, and polls the nodes for new certificates every two seconds.
 */
#ifndef CONFIG_CLUSTER_WITNESS_WITNESS_H
#define CONFIG_CLUSTER_WITNESS_WITNESS_H

#include "cluster/node_files.h"
#include "core/cluster/witness_conf.h"

#define CONFIG_WITNESS_CONF "witness.conf" /* written last: marks the folder as complete */

struct config_witness_options {
    const char *state_dir;
    const char *crash_file; /* see cluster/crash.h; NULL outside tests */
    const char *launcher;   /* builds a certificate database and executes corosync-qnetd */
};

/*
 * Joins with a token from AddWitness, and waits until the etcd that `serve` starts has a vote. A second call
 * with the same token resumes the first.
 * Errors: ATL_E_INVALID the token; ATL_E_UNAVAILABLE, ATL_E_STATE from the node; ATL_E_DEADLINE; ATL_E_IO.
 */
enum atl_code config_witness_join(const struct config_witness_options *options, const char *token_text,
                                  struct atl_error *err);
/* Runs until SIGTERM or SIGINT. Errors: ATL_E_IO the state folder. */
enum atl_code config_witness_serve(const struct config_witness_options *options, struct atl_error *err);

#endif
