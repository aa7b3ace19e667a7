/* Task "clustercreate", and the code that all cluster tasks share. */
#include "cluster/task.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "changes/changes.h"
#include "cluster/address.h"
#include "cluster/daemons.h"
#include "cluster/task_internal.h"
#include "identity/rpc_realms.h"
#include "io/wait.h"
#include "member/member.h"
#include "task/undone.h"
#include "tree/drivers/seal.h"

constexpr atl_ns ETCD_TIMEOUT = 30 * ATL_SECOND;
constexpr atl_ns RESTART_TIMEOUT = 90 * ATL_SECOND;
constexpr atl_ns QUORUM_TIMEOUT = 30 * ATL_SECOND;
constexpr int PAUSE_MS = 100;

/* --- addresses --- */

enum atl_code config_cluster_task_address(struct config_cluster_task *cluster_task, const char *peer,
                                          struct atl_error *err)
{
    if (cluster_task->spec->n_link > 0) {
        (void)atl_copy(cluster_task->address, sizeof cluster_task->address, cluster_task->spec->link[0]);
        return ATL_OK;
    }
    return config_address_towards(peer ?: cluster_task->spec->node, cluster_task->address)
               ? ATL_OK
               : atl_fail(err, ATL_E_INVALID, "link0",
                          "found no address at which other nodes can reach this node; give one as link0");
}

/* --- files --- */

enum atl_code config_cluster_task_write(struct config_cluster_task *cluster_task,
                                        const struct config_cluster_task_texts *texts, struct atl_error *err)
{
    struct atl_buf yml ATL_BUF_AT_EXIT = {0};
    struct atl_buf conf ATL_BUF_AT_EXIT = {0};
    const struct config_etcd_local etcd = {
        .dir = config_node_files_path(&cluster_task->node_files, "etcd", &cluster_task->arena),
        .node = cluster_task->spec->node,
        .address = cluster_task->address,
        .cluster = texts->corosync->cluster,
        .members = texts->members};
    const struct config_corosync_local corosync = {
        .dir = config_node_files_path(&cluster_task->node_files, "corosync", &cluster_task->arena),
        .user = cluster_task->spec->user};
    config_etcd_yml_write(&etcd, &yml);
    config_corosync_write(texts->corosync, &corosync, &conf);
    if (!texts->no_etcd)
        ATL_TRY(config_node_files_write(&cluster_task->node_files, CONFIG_ETCD_YML, &yml, err));
    ATL_TRY(config_node_files_write(&cluster_task->node_files, "corosync/authkey", texts->authkey, err));
    return config_node_files_write(&cluster_task->node_files, "corosync/corosync.conf", &conf, err);
}

enum atl_code config_cluster_task_set_state(struct config_cluster_task *cluster_task,
                                            enum config_cluster_state state,
                                            const struct config_corosync *corosync, struct atl_error *err)
{
    struct config_cluster_conf conf = {.state = state};
    struct atl_buf endpoints ATL_BUF_AT_EXIT = {0};
    config_cluster_endpoints(corosync, cluster_task->spec->node, &endpoints);
    if (!atl_copy(conf.cluster, sizeof conf.cluster, corosync->cluster) ||
        !atl_copy(conf.address, sizeof conf.address, cluster_task->address) ||
        !atl_copy(conf.endpoints, sizeof conf.endpoints, endpoints.data))
        return atl_fail(err, ATL_E_LIMIT, NULL, "names and addresses of the cluster are too long");
    return config_node_files_set_conf(&cluster_task->node_files, &conf, err);
}

/* --- waiting --- */

static bool is_stopped(void *user)
{
    return atl_task_stopped(user);
}

enum config_etcd_state config_cluster_task_wait_etcd(struct config_cluster_task *cluster_task, atl_ns timeout)
{
    struct atl_buf endpoint ATL_BUF_AT_EXIT = {0};
    struct atl_loop *loop = atl_task_loop(cluster_task->task);
    struct atl_grpc *channel = NULL;
    config_endpoint_write(cluster_task->address, CONFIG_ETCD_CLIENT_PORT, &endpoint);
    if (config_local_etcd_channel(&cluster_task->node_files, endpoint.data, loop, &channel, NULL) != ATL_OK)
        return CONFIG_ETCD_SILENT;
    enum config_etcd_state state = config_local_etcd_wait(
        channel, &(const struct config_local_etcd_wait){
                     .loop = loop, .timeout = timeout, .stopped = is_stopped, .user = cluster_task->task});
    atl_grpc_free(&channel);
    return state;
}

/* Returns the pid of config-store if it is ready, otherwise 0. */
static pid_t ready_pid(const struct config_cluster_task *cluster_task)
{
    char *path ATL_FREE_AT_EXIT = atl_format("%s/config-store.ready", cluster_task->spec->run_dir);
    pid_t pid = config_read_pid(path);
    return pid > 0 && kill(pid, 0) == 0 ? pid : 0;
}

enum atl_code config_cluster_task_reset(struct config_cluster_task *cluster_task, struct atl_error *err)
{
    atl_task_log(cluster_task->task, "restarting config-store");
    pid_t old = ready_pid(cluster_task);
    if (old > 0 && kill(old, SIGTERM) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot signal config-store to restart");
    struct atl_wait wait = atl_wait_begin(RESTART_TIMEOUT, PAUSE_MS * ATL_MS);
    do {
        pid_t now = ready_pid(cluster_task);
        if (now != 0 && now != old)
            return ATL_OK;
    } while (atl_wait_pause(&wait));
    return atl_fail(err, ATL_E_DEADLINE, NULL, "config-store is not ready after its restart; see its log");
}

enum atl_code config_cluster_task_restart(struct config_cluster_task *cluster_task, struct atl_error *err)
{
    struct config_cluster_conf conf = {.state = CONFIG_ALONE};
    struct atl_buf why ATL_BUF_AT_EXIT = {0};
    ATL_TRY(config_cluster_task_reset(cluster_task, err));
    ATL_TRY(config_node_files_conf(&cluster_task->node_files, &conf, err));
    if (conf.state == CONFIG_MEMBER)
        return ATL_OK;
    if (config_node_files_read(&cluster_task->node_files, "cluster.why", &why, NULL) != ATL_OK ||
        why.length == 0)
        return atl_fail(err, ATL_E_STATE, NULL, "config-store restarted in state '%s'",
                        config_cluster_state_to_text(conf.state));
    return atl_fail(err, ATL_E_STATE, NULL, "%s", why.data);
}

struct quorum_wait {
    struct atl_task *task;
    struct atl_members *members;
};

static bool is_quorate_or_stopped(void *user)
{
    const struct quorum_wait *wait = user;
    return atl_members_now(wait->members)->quorate || atl_task_stopped(wait->task);
}

void config_cluster_task_wait_quorum(struct config_cluster_task *cluster_task)
{
    struct atl_loop *loop = atl_task_loop(cluster_task->task);
    const struct atl_members_options options = {
        .loop = loop, .node = cluster_task->spec->node, .corosync = true};
    struct atl_members *members = atl_members_open(&options, NULL, NULL);
    struct quorum_wait wait = {.task = cluster_task->task, .members = members};
    atl_task_progress(cluster_task->task, 0.9, "waiting for a quorum");
    (void)atl_loop_wait_for(loop, is_quorate_or_stopped, &wait, QUORUM_TIMEOUT);
    if (!atl_members_now(members)->quorate)
        atl_task_warn_undone(cluster_task->task, "corosync has no quorum yet; see its log");
    atl_members_close(&members);
}

/* --- create --- */

static enum atl_code create_files(struct config_cluster_task *cluster_task, struct config_corosync *conf,
                                  struct atl_error *err)
{
    struct atl_buf csr ATL_BUF_AT_EXIT = {0};
    struct atl_buf cert ATL_BUF_AT_EXIT = {0};
    struct atl_buf authkey ATL_BUF_AT_EXIT = {0};
    const struct config_pki_subject subject = {
        .node = cluster_task->spec->node, .address = cluster_task->address, .cluster = conf->cluster};
    char *name ATL_FREE_AT_EXIT = atl_format("Atoll cluster %s", conf->cluster);
    ATL_TRY(config_pki_create_ca(&cluster_task->node_files, &config_pki_current, name, err));
    ATL_TRY(config_seal_create_key(
        config_node_files_path(&cluster_task->node_files, CONFIG_SEAL_FILE, &cluster_task->arena), err));
    ATL_TRY(config_pki_create_key(&cluster_task->node_files, &csr, err));
    ATL_TRY(config_pki_sign(&cluster_task->node_files, &config_pki_current, csr.data, &subject, &cert, err));
    ATL_TRY(config_node_files_write(&cluster_task->node_files, "etcd/node.pem", &cert, err));
    ATL_TRY(config_secrets_authkey(&authkey, err));
    return config_cluster_task_write(
        cluster_task, &(const struct config_cluster_task_texts){.corosync = conf, .authkey = &authkey}, err);
}

static enum atl_code start_daemons(struct config_cluster_task *cluster_task, struct atl_error *err)
{
    ATL_TRY(config_daemon_set(&cluster_task->node_files, "etcd", CONFIG_DAEMON_UP, err));
    ATL_TRY(config_daemon_set(&cluster_task->node_files, "corosync", CONFIG_DAEMON_UP, err));
    atl_task_progress(cluster_task->task, 0.4, "starting etcd");
    if (config_cluster_task_wait_etcd(cluster_task, ETCD_TIMEOUT) != CONFIG_ETCD_SERVING)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "etcd did not start; see its log");
    return ATL_OK;
}

static enum atl_code create_steps(struct config_cluster_task *cluster_task, struct atl_error *err)
{
    const Atoll__Cluster__V1__ClusterWork *spec = cluster_task->spec;
    struct config_corosync conf = {.cluster = spec->cluster, .token_coefficient = spec->token_coefficient};
    struct config_corosync_node node = {
        .name = spec->node,
        .id = spec->nodeid,
        .votes = spec->has_votes ? spec->votes : UINT32_MAX,
        .links = {cluster_task->address, spec->n_link > 1 ? spec->link[1] : NULL}};
    ATL_TRY(config_corosync_add(&conf, &node, err));
    atl_task_progress(cluster_task->task, 0.1, "creating keys and certificates");
    atl_task_log(cluster_task->task, "cluster '%s', node '%s' at %s", spec->cluster, spec->node,
                 cluster_task->address);
    enum atl_code code = create_files(cluster_task, &conf, err);
    config_crash_at(&cluster_task->node_files, "create-files");
    if (code == ATL_OK)
        code = start_daemons(cluster_task, err);
    config_crash_at(&cluster_task->node_files, "create-places");
    if (code == ATL_OK)
        code = config_cluster_task_set_state(cluster_task, CONFIG_MOVING, &conf, err);
    if (code != ATL_OK)
        return code;
    config_crash_at(&cluster_task->node_files, "create-decided");
    atl_task_progress(cluster_task->task, 0.7, "moving the tree to etcd");
    return config_cluster_task_restart(cluster_task, err);
}

static enum atl_code require_non_member(const struct config_cluster_task *cluster_task, struct atl_error *err)
{
    struct config_cluster_conf conf;
    ATL_TRY(config_node_files_conf(&cluster_task->node_files, &conf, err));
    if (conf.state == CONFIG_MEMBER)
        return atl_fail(err, ATL_E_STATE, NULL, "this node is already in cluster '%s'", conf.cluster);
    return ATL_OK;
}

static enum atl_code create_cluster(struct config_cluster_task *cluster_task, struct atl_error *err)
{
    ATL_TRY(require_non_member(cluster_task, err));
    ATL_TRY(config_cluster_task_address(cluster_task, NULL, err));
    ATL_TRY(config_node_files_leave(&cluster_task->node_files, "", err)); /* clean up earlier attempts */
    config_crash_at(&cluster_task->node_files, "create-wiped");
    enum atl_code code = create_steps(cluster_task, err);
    struct config_cluster_conf conf;
    if (code == ATL_OK) {
        config_cluster_task_wait_quorum(cluster_task);
        atl_task_log(cluster_task->task, "created the cluster");
        return ATL_OK;
    }
    bool decided = config_node_files_conf(&cluster_task->node_files, &conf, NULL) == ATL_OK &&
                   conf.state != CONFIG_ALONE;
    struct atl_error other = {0};
    if (!decided && config_node_files_leave(&cluster_task->node_files, NULL, &other) != ATL_OK)
        atl_task_warn(cluster_task->task, "%s", other.text);
    return code;
}

/* --- task table --- */

static enum atl_code read_spec(struct config_cluster_task *cluster_task, struct atl_error *err)
{
    ATL_TRY(ATL_TASK_SPEC(cluster_task->task, atoll__cluster__v1__cluster_work, &cluster_task->spec, err));
    cluster_task->node_files = (struct config_node_files){.dir = cluster_task->spec->state_dir,
                                                          .supervisor = cluster_task->spec->supervisor,
                                                          .node = cluster_task->spec->node,
                                                          .is_in_task = true,
                                                          .crash_file = cluster_task->spec->crash_file,
                                                          .life_s = cluster_task->spec->has_certificate_life
                                                                        ? cluster_task->spec->certificate_life
                                                                        : CONFIG_CERTIFICATE_LIFE};
    return ATL_OK;
}

static enum atl_code run_task(struct atl_task *task,
                              enum atl_code (*fn)(struct config_cluster_task *, struct atl_error *),
                              struct atl_error *err)
{
    struct config_cluster_task cluster_task = {.task = task};
    enum atl_code code = read_spec(&cluster_task, err);
    if (code == ATL_OK)
        code = fn(&cluster_task, err);
    atl_arena_done(&cluster_task.arena);
    return code;
}

static enum atl_code join_cluster(struct config_cluster_task *cluster_task, struct atl_error *err)
{
    ATL_TRY(require_non_member(cluster_task, err));
    return config_cluster_task_join(cluster_task, err);
}

static enum atl_code task_create(struct atl_task *task, struct atl_error *err)
{
    return run_task(task, create_cluster, err);
}

static enum atl_code task_join(struct atl_task *task, struct atl_error *err)
{
    return run_task(task, join_cluster, err);
}

static enum atl_code task_backup(struct atl_task *task, struct atl_error *err)
{
    return run_task(task, config_cluster_task_backup, err);
}

static enum atl_code task_restore(struct atl_task *task, struct atl_error *err)
{
    return run_task(task, config_cluster_task_restore, err);
}

const struct atl_task_type config_cluster_tasks[] = {
    {"clustercreate", task_create},       {"clusterjoin", task_join},
    {"clusterbackup", task_backup},       {"clusterrestore", task_restore},
    {CONFIG_SYNC_TASK, config_task_sync}, {CONFIG_UNDO_TASK, config_task_undo}};
const size_t config_cluster_task_count = ATL_COUNT(config_cluster_tasks);
