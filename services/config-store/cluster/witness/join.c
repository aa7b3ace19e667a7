/* `atoll-witness join`: obtains the witness's files and saves them in DIR/next, where `serve` finds them. */
#include <errno.h>
#include <json-c/json.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/crash.h"
#include "cluster/local_etcd.h"
#include "cluster/secrets/pki.h"
#include "cluster/witness/witness.h"
#include "io/wait.h"
#include "rest/peer.h"

constexpr atl_ns BUSY_LIMIT = 120 * ATL_SECOND;
constexpr atl_ns TAKEN_LIMIT = 15 * ATL_SECOND;
constexpr atl_ns VOTE_LIMIT = 60 * ATL_SECOND;
constexpr int PAUSE_MS = 200;

struct join_op {
    struct config_node_files current; /* DIR */
    struct config_node_files next;    /* DIR/next */
    const struct config_witness_options *options;
    struct config_join_token token;
    struct config_witness_conf conf;
};

static enum atl_code create_folders(const struct join_op *join_op, struct atl_error *err)
{
    const struct config_node_files *current = &join_op->current;
    if (mkdir(current->dir, 0700) != 0 && errno != EEXIST)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create '%s': %s", current->dir, strerror(errno));
    /* first, so that `serve` ignores the folder */
    config_node_files_remove(&join_op->next, CONFIG_WITNESS_CONF);
    ATL_TRY(config_node_files_empty(current, "next", err)); /* clean up earlier attempts */
    return config_node_files_empty(&join_op->next, "etcd", err);
}

/* --- requests --- */

static enum atl_code request_admission(const struct join_op *join_op, const char *csr,
                                       struct json_object **ret_data, struct atl_error *err)
{
    struct atl_peer *peer = atl_peer_new(join_op->token.endpoint, join_op->token.fingerprint);
    struct atl_wait wait = atl_wait_begin(BUSY_LIMIT, PAUSE_MS * ATL_MS);
    enum atl_code code = ATL_OK;
    for (;;) {
        atl_peer_param(peer, "secret", join_op->token.secret);
        atl_peer_param(peer, "csr", csr);
        code = atl_peer_post(peer, "/cluster/config/admit-witness", ret_data, err);
        const char *busy = code == ATL_OK ? atl_peer_text(*ret_data, "busy") : NULL;
        if (busy == NULL)
            break;
        if (!atl_wait_pause(&wait))
            code = atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s", busy);
        json_object_put(*ret_data);
        *ret_data = NULL;
        if (code != ATL_OK)
            break;
    }
    atl_peer_free(&peer);
    return code;
}

/* --- saving the answer --- */

static enum atl_code write_text(const struct join_op *join_op, struct json_object *data, const char *key,
                                const char *file, struct atl_error *err)
{
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    const char *value = atl_peer_text(data, key);
    if (value == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the answer has no '%s': does Atoll run there?", key);
    atl_buf_text(&text, value);
    return config_node_files_write(&join_op->next, file, &text, err);
}

static enum atl_code parse_conf(struct join_op *join_op, struct json_object *data, struct atl_error *err)
{
    struct config_witness_conf *conf = &join_op->conf;
    const char *cluster = atl_peer_text(data, "cluster");
    const char *address = atl_peer_text(data, "address");
    struct json_object *generation = NULL;
    if (cluster == NULL || address == NULL || !json_object_object_get_ex(data, "generation", &generation) ||
        !atl_copy(conf->cluster, sizeof conf->cluster, cluster) ||
        !atl_copy(conf->address, sizeof conf->address, address))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the answer is not from a cluster node: does Atoll run there?");
    conf->generation = json_object_get_uint64(generation);
    conf->phase = CONFIG_ROTATION_DROP;
    (void)snprintf(conf->gateways, sizeof conf->gateways, "%s/%s", join_op->token.endpoint,
                   join_op->token.fingerprint);
    (void)snprintf(conf->token_id, sizeof conf->token_id, "%.*s", CONFIG_JOIN_ID, join_op->token.secret);
    return ATL_OK;
}

static enum atl_code write_yml(const struct join_op *join_op, struct json_object *data, struct atl_error *err)
{
    struct atl_buf yml ATL_BUF_AT_EXIT = {0};
    char *dir ATL_FREE_AT_EXIT = atl_format("%s/etcd", join_op->options->state_dir);
    const struct config_etcd_local etcd = {.dir = dir,
                                           .node = CONFIG_WITNESS,
                                           .address = join_op->conf.address,
                                           .cluster = join_op->conf.cluster,
                                           .members = atl_peer_text(data, "members")};
    if (etcd.members == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the answer has no members: does Atoll run there?");
    config_etcd_yml_write(&etcd, &yml);
    return config_node_files_write(&join_op->next, CONFIG_ETCD_YML, &yml, err);
}

static enum atl_code save_files(struct join_op *join_op, struct json_object *data, struct atl_error *err)
{
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    ATL_TRY(parse_conf(join_op, data, err));
    ATL_TRY(write_text(join_op, data, "ca", "etcd/ca.pem", err));
    ATL_TRY(write_text(join_op, data, "certificate", "etcd/node.pem", err));
    ATL_TRY(write_yml(join_op, data, err));
    config_crash_at(&join_op->current, "enter-files");
    config_witness_conf_write(&join_op->conf, &text);
    enum atl_code code = config_node_files_write(&join_op->next, CONFIG_WITNESS_CONF, &text, err);
    config_crash_at(&join_op->current, "enter-complete");
    return code;
}

static enum atl_code obtain_cluster_files(struct join_op *join_op, struct atl_error *err)
{
    struct atl_buf csr ATL_BUF_AT_EXIT = {0};
    struct json_object *data = NULL;
    enum atl_code code = create_folders(join_op, err);
    if (code == ATL_OK)
        code = config_pki_create_key(&join_op->next, &csr, err);
    config_crash_at(&join_op->current, "enter-asks");
    if (code == ATL_OK)
        code = request_admission(join_op, csr.data, &data, err);
    config_crash_at(&join_op->current, "enter-answered");
    if (code == ATL_OK)
        code = save_files(join_op, data, err);
    json_object_put(data);
    return code;
}

/* --- waiting --- */

static bool has_conf(const struct config_node_files *next)
{
    char *path ATL_FREE_AT_EXIT = atl_format("%s/" CONFIG_WITNESS_CONF, next->dir);
    return access(path, F_OK) == 0;
}

static bool is_removed(void *user)
{
    const struct join_op *join_op = user;
    return !has_conf(&join_op->current);
}

static enum atl_code fail_removed(struct atl_error *err)
{
    return atl_fail(err, ATL_E_ABSENT, NULL,
                    "the cluster removed this witness again: create a new join token");
}

/* Errors: ATL_E_ABSENT the cluster removed the witness again, and `serve` has stopped it. */
static enum atl_code wait_for_vote(struct join_op *join_op, struct atl_error *err)
{
    struct atl_buf endpoint ATL_BUF_AT_EXIT = {0};
    struct atl_grpc *channel = NULL;
    struct atl_wait wait = atl_wait_begin(TAKEN_LIMIT, PAUSE_MS * ATL_MS);
    while (has_conf(&join_op->next))
        if (!atl_wait_pause(&wait))
            return atl_fail(
                err, ATL_E_DEADLINE, NULL,
                "admitted, but 'atoll-witness serve' is not running on '%s': start it within a minute",
                join_op->current.dir);
    if (is_removed(join_op))
        return fail_removed(err);
    struct atl_loop *loop = atl_loop_new();
    config_endpoint_write(join_op->conf.address, CONFIG_ETCD_CLIENT_PORT, &endpoint);
    enum config_etcd_state state = CONFIG_ETCD_SILENT;
    enum atl_code code = config_local_etcd_channel(&join_op->current, endpoint.data, loop, &channel, err);
    if (code == ATL_OK)
        state = config_local_etcd_wait(
            channel, &(const struct config_local_etcd_wait){
                         .loop = loop, .timeout = VOTE_LIMIT, .stopped = is_removed, .user = join_op});
    atl_grpc_free(&channel);
    atl_loop_free(loop);
    if (state != CONFIG_ETCD_SERVING && is_removed(join_op))
        return fail_removed(err);
    if (code == ATL_OK && state != CONFIG_ETCD_SERVING)
        code = atl_fail(err, ATL_E_DEADLINE, NULL,
                        "etcd is not a voting member after a minute: see the log of 'atoll-witness serve', "
                        "and create a new join token");
    return code;
}

/*
 * Returns true if an earlier attempt with this token has saved all files, whether or not `serve` has
 * installed them.
 */
static bool can_resume(struct join_op *join_op)
{
    const struct config_node_files *const folders[] = {
        &join_op->next, &join_op->current}; /* in this order: `serve` copies before it deletes */
    for (size_t i = 0; i < ATL_COUNT(folders); i++) {
        struct atl_buf text ATL_BUF_AT_EXIT = {0};
        if (config_node_files_read(folders[i], CONFIG_WITNESS_CONF, &text, NULL) == ATL_OK &&
            text.data != NULL && config_witness_conf_read(text.data, &join_op->conf, NULL) == ATL_OK &&
            join_op->conf.token_id[0] != '\0' &&
            strncmp(join_op->conf.token_id, join_op->token.secret, CONFIG_JOIN_ID) == 0)
            return true;
    }
    return false;
}

static enum atl_code start_join(struct join_op *join_op, struct atl_error *err)
{
    ATL_TRY(obtain_cluster_files(join_op, err));
    return wait_for_vote(join_op, err);
}

enum atl_code config_witness_join(const struct config_witness_options *options, const char *token_text,
                                  struct atl_error *err)
{
    char *dir ATL_FREE_AT_EXIT = atl_format("%s/next", options->state_dir);
    struct join_op join_op = {.current = {.dir = options->state_dir, .crash_file = options->crash_file},
                              .next = {.dir = dir},
                              .options = options};
    enum atl_code code = config_join_token_read(token_text, &join_op.token, err);
    bool earlier = code == ATL_OK && can_resume(&join_op);
    if (earlier)
        code = wait_for_vote(&join_op, err);
    if (earlier ? code == ATL_E_ABSENT : code == ATL_OK)
        code = start_join(&join_op, err);
    if (code == ATL_OK)
        (void)printf("this machine is the witness of cluster '%s'\n", join_op.conf.cluster);
    return code;
}
