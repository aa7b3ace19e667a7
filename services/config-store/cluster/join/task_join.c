/* Task "clusterjoin". */
#include <json-c/json.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/daemons.h"
#include "cluster/task_internal.h"
#include "pure/formats/stored_format.h"
#include "rest/peer.h"
#include "task/wait.h"
#include "tree/drivers/seal.h"

constexpr atl_ns ADMISSION_TIMEOUT = 60 * ATL_SECOND;
constexpr atl_ns PROMOTE_TIMEOUT = 120 * ATL_SECOND; /* much longer than the deadline of the admitting node */
constexpr atl_ns RESUME_TIMEOUT = 10 * ATL_SECOND;   /* a removed etcd member exits within this time */
constexpr int SECRET_MAX = 1024;
constexpr int RETRY_PAUSE_MS = 500;

/* --- requests --- */

static void add_params(struct config_cluster_task *cluster_task, struct atl_peer *peer, const char *csr)
{
    const Atoll__Cluster__V1__ClusterWork *spec = cluster_task->spec;
    atl_peer_param(peer, "apiversion", "1");
    atl_peer_param(peer, "format", atl_arena_format(&cluster_task->arena, "%d", ATL_STORED_FORMAT));
    atl_peer_param(peer, "csr", csr);
    atl_peer_param(peer, "link0", cluster_task->address);
    if (spec->n_link > 1)
        atl_peer_param(peer, "link1", spec->link[1]);
    if (spec->has_nodeid)
        atl_peer_param(peer, "nodeid", atl_arena_format(&cluster_task->arena, "%u", spec->nodeid));
    if (spec->has_votes)
        atl_peer_param(peer, "votes", atl_arena_format(&cluster_task->arena, "%u", spec->votes));
    if (spec->vmids != NULL)
        atl_peer_param(peer, "vmids", spec->vmids);
    if (spec->secret != NULL)
        atl_peer_param(peer, "secret", spec->secret);
}

/* Only one node joins at a time, so retry while the cluster is busy. */
static enum atl_code request_admission(struct config_cluster_task *cluster_task, struct atl_peer *peer,
                                       const char *csr, struct json_object **ret_data, struct atl_error *err)
{
    const char *path =
        atl_arena_format(&cluster_task->arena, "/cluster/config/%s/%s",
                         cluster_task->spec->secret != NULL ? "admit" : "nodes", cluster_task->spec->node);
    struct atl_wait wait = atl_task_wait(cluster_task->task, ADMISSION_TIMEOUT, RETRY_PAUSE_MS * ATL_MS);
    bool is_logged = false;
    for (;;) {
        add_params(cluster_task, peer, csr);
        struct json_object *data = NULL;
        enum atl_code code = atl_peer_post(peer, path, &data, err);
        const char *busy = code == ATL_OK ? atl_peer_text(data, "busy") : NULL;
        if (code == ATL_OK && busy == NULL) {
            *ret_data = data;
            return ATL_OK;
        }
        if (code == ATL_E_STATE && atl_peer_refused(peer, "format"))
            return atl_fail(err, ATL_E_STATE, NULL,
                            "the cluster runs an earlier release of Atoll than this node; install "
                            "release " ATL_STORED_FORMAT_RELEASE " on all its nodes first");
        if (busy != NULL)
            code =
                atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s answered: %s", cluster_task->spec->endpoint, busy);
        json_object_put(data);
        if (code != ATL_E_UNAVAILABLE || !atl_wait_pause(&wait))
            return code;
        if (!is_logged)
            atl_task_log(cluster_task->task, "%s; trying again", err->text);
        is_logged = true;
    }
}

/* --- saving the answer --- */

static enum atl_code decode_secret(struct json_object *data, const char *name, struct atl_buf *secret,
                                   struct atl_error *err)
{
    const char *text = atl_peer_text(data, name);
    size_t length = text != NULL ? strlen(text) : 0;
    int size = -1;
    if (length >= 4 && length <= SECRET_MAX && length % 4 == 0)
        size = EVP_DecodeBlock((unsigned char *)atl_buf_reserve(secret, length), (const unsigned char *)text,
                               (int)length);
    if (size < 0)
        return atl_fail(err, ATL_E_STATE, NULL, "the answer has no '%s': does Atoll run there?", name);
    size_t padding = (size_t)(text[length - 1] == '=') + (size_t)(text[length - 2] == '=');
    secret->length = (size_t)size - padding;
    return ATL_OK;
}

static enum atl_code save_priv_key(struct config_cluster_task *cluster_task, struct json_object *data,
                                   struct atl_error *err)
{
    struct atl_buf key ATL_BUF_AT_EXIT = {0};
    enum atl_code code = decode_secret(data, "priv_key", &key, err);
    if (code == ATL_OK && key.length != CONFIG_SEAL_KEY_SIZE)
        code = atl_fail(err, ATL_E_STATE, NULL, "the key for priv/ in the answer has the wrong size");
    if (code == ATL_OK)
        code = config_seal_save_key(
            config_node_files_path(&cluster_task->node_files, CONFIG_SEAL_FILE, &cluster_task->arena),
            (const uint8_t *)key.data, err);
    if (key.data != NULL)
        explicit_bzero(key.data, key.capacity);
    return code;
}

static enum atl_code write_text(struct config_cluster_task *cluster_task, struct json_object *data,
                                const char *key, const char *file, struct atl_error *err)
{
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    const char *value = atl_peer_text(data, key);
    if (value == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the answer has no '%s': does Atoll run there?", key);
    atl_buf_text(&text, value);
    return config_node_files_write(&cluster_task->node_files, file, &text, err);
}

static enum atl_code save_generation(struct config_cluster_task *cluster_task, struct json_object *data,
                                     struct atl_error *err)
{
    struct json_object *generation = NULL;
    if (!json_object_object_get_ex(data, "generation", &generation))
        return atl_fail(err, ATL_E_STATE, NULL, "the answer has no 'generation': does Atoll run there?");
    return config_secrets_set_generation(&cluster_task->node_files, json_object_get_uint64(generation), err);
}

static enum atl_code save_files(struct config_cluster_task *cluster_task, struct json_object *data,
                                struct config_corosync *conf, struct atl_error *err)
{
    struct atl_buf authkey ATL_BUF_AT_EXIT = {0};
    const char *text = atl_peer_text(data, "corosync_conf");
    const char *members = atl_peer_text(data, "members");
    if (text == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the answer has no corosync.conf: does Atoll run there?");
    ATL_TRY(config_corosync_read(text, strlen(text), &cluster_task->arena, conf, err));
    ATL_TRY(decode_secret(data, "corosync_authkey", &authkey, err));
    ATL_TRY(save_priv_key(cluster_task, data, err));
    ATL_TRY(save_generation(cluster_task, data, err));
    ATL_TRY(write_text(cluster_task, data, "ca", "etcd/ca.pem", err));
    ATL_TRY(write_text(cluster_task, data, "certificate", "etcd/node.pem", err));
    return config_cluster_task_write(
        cluster_task,
        &(const struct config_cluster_task_texts){
            .corosync = conf, .authkey = &authkey, .members = members, .no_etcd = members == NULL},
        err);
}

static enum atl_code obtain_cluster_files(struct config_cluster_task *cluster_task,
                                          struct config_corosync *conf, struct atl_error *err)
{
    const Atoll__Cluster__V1__ClusterWork *spec = cluster_task->spec;
    struct atl_buf csr ATL_BUF_AT_EXIT = {0};
    struct json_object *data = NULL;
    ATL_TRY(config_pki_create_key(&cluster_task->node_files, &csr, err));
    struct atl_peer *peer = atl_peer_new(spec->endpoint, spec->fingerprint);
    enum atl_code code = ATL_OK;
    if (spec->secret == NULL)
        code = atl_peer_login(peer, spec->username, spec->password, err);
    if (code == ATL_OK)
        code = request_admission(cluster_task, peer, csr.data, &data, err);
    config_crash_at(&cluster_task->node_files, "join-answered");
    if (code == ATL_OK)
        code = save_files(cluster_task, data, conf, err);
    json_object_put(data);
    atl_peer_free(&peer);
    return code;
}

/* --- the steps --- */

/* From here on the cluster may depend on this node's vote, so its data is never wiped while etcd runs. */
static enum atl_code wait_for_vote(struct config_cluster_task *cluster_task, struct atl_error *err)
{
    atl_task_progress(cluster_task->task, 0.5, "waiting for etcd to catch up");
    enum config_etcd_state state = config_cluster_task_wait_etcd(cluster_task, PROMOTE_TIMEOUT);
    if (state == CONFIG_ETCD_SERVING)
        return ATL_OK;
    if (state == CONFIG_ETCD_WAITING)
        return atl_fail(err, ATL_E_DEADLINE, NULL,
                        "etcd is not a voting member yet. The join continues when the other nodes are "
                        "reachable; a new join starts over");
    return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                    "etcd is not running, so the cluster removed this node again; see the log of etcd");
}

static enum atl_code join_steps(struct config_cluster_task *cluster_task, struct atl_error *err)
{
    struct config_corosync conf = {.count = 0};
    atl_task_progress(cluster_task->task, 0.1, "contacting %s", cluster_task->spec->endpoint);
    ATL_TRY(obtain_cluster_files(cluster_task, &conf, err));
    atl_task_log(cluster_task->task, "admitted to cluster '%s' as %s", conf.cluster, cluster_task->address);
    config_crash_at(&cluster_task->node_files, "join-files");
    enum atl_code code = config_cluster_task_set_state(cluster_task, CONFIG_JOINING, &conf, err);
    config_crash_at(&cluster_task->node_files, "join-decided");
    bool votes = config_node_files_votes(&cluster_task->node_files);
    if (code == ATL_OK && votes)
        code = config_daemon_set(&cluster_task->node_files, "etcd", CONFIG_DAEMON_UP, err);
    config_crash_at(&cluster_task->node_files, "join-etcd");
    if (code == ATL_OK) /* start corosync early: once etcd has a vote, the other nodes wait for it */
        code = config_daemon_set(&cluster_task->node_files, "corosync", CONFIG_DAEMON_UP, err);
    if (code == ATL_OK && votes)
        code = wait_for_vote(cluster_task, err);
    if (code != ATL_OK)
        return code;
    config_crash_at(&cluster_task->node_files, "join-vote");
    atl_task_progress(cluster_task->task, 0.8, "adding this node's configuration to the tree");
    return config_cluster_task_restart(cluster_task, err);
}

/*
 * Resumes a join that was interrupted after admission. The cluster may depend on this node's etcd, so its
 * data stays unless the member was removed. Returns false if the join must start over; otherwise *ret_code is
 * the result.
 */
static bool resume_join(struct config_cluster_task *cluster_task, enum atl_code *ret_code,
                        struct atl_error *err)
{
    struct config_cluster_conf conf;
    if (config_node_files_conf(&cluster_task->node_files, &conf, NULL) != ATL_OK ||
        conf.state != CONFIG_JOINING)
        return false;
    bool votes = config_node_files_votes(&cluster_task->node_files);
    (void)atl_copy(cluster_task->address, sizeof cluster_task->address, conf.address);
    atl_task_log(cluster_task->task, "resuming an interrupted join");
    enum atl_code code =
        votes ? config_daemon_set(&cluster_task->node_files, "etcd", CONFIG_DAEMON_UP, err) : ATL_OK;
    if (code == ATL_OK)
        code = config_daemon_set(&cluster_task->node_files, "corosync", CONFIG_DAEMON_UP, err);
    if (code == ATL_OK && votes &&
        config_cluster_task_wait_etcd(cluster_task, RESUME_TIMEOUT) == CONFIG_ETCD_SILENT)
        return false; /* the cluster removed the member */
    if (code == ATL_OK && votes)
        code = wait_for_vote(cluster_task, err);
    *ret_code = code == ATL_OK ? config_cluster_task_restart(cluster_task, err) : code;
    return true;
}

static enum atl_code start_join(struct config_cluster_task *cluster_task, struct atl_error *err)
{
    enum atl_code code = config_cluster_task_address(cluster_task, cluster_task->spec->endpoint, err);
    if (code == ATL_OK)
        code = config_node_files_leave(&cluster_task->node_files, "", err); /* clean up earlier attempts */
    config_crash_at(&cluster_task->node_files, "join-wiped");
    return code == ATL_OK ? join_steps(cluster_task, err) : code;
}

enum atl_code config_cluster_task_join(struct config_cluster_task *cluster_task, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    if (!resume_join(cluster_task, &code, err))
        code = start_join(cluster_task, err);
    if (code == ATL_OK) {
        config_cluster_task_wait_quorum(cluster_task);
        atl_task_log(cluster_task->task, "this node is in the cluster");
        return ATL_OK;
    }
    struct atl_error other = {0};
    struct config_cluster_conf conf;
    bool decided = config_node_files_conf(&cluster_task->node_files, &conf, NULL) == ATL_OK &&
                   conf.state != CONFIG_ALONE;
    if ((!decided || code == ATL_E_UNAVAILABLE) &&
        config_node_files_leave(&cluster_task->node_files, NULL, &other) != ATL_OK)
        atl_task_warn(cluster_task->task, "%s", other.text);
    return code;
}
