/* Cluster state at run time: membership, the local copy of corosync.conf, and tasks. */
#include "cluster/cluster.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/access/v1/realms.atl.h"
#include "atoll/cluster/v1/work.atl.h"
#include "atoll/import/v1/pve.atl.h"
#include "atoll/store/v1/directory.msg.h"
#include "bus/directory.h"
#include "changes/changes.h"
#include "cluster/daemons.h"
#include "cluster/format.h"
#include "cluster/internal.h"
#include "cluster/local_etcd.h"
#include "cluster/task.h"
#include "core/tree/ops.h"
#include "identity/rpc_realms.h"
#include "io/log.h"
#include "pure/formats/stored_format.h"
#include "view/view.h"
#include "workers.atl.h"

constexpr atl_ns TICK = ATL_SECOND;
constexpr atl_ns RELOAD_TIMEOUT = 10 * ATL_SECOND;
constexpr atl_ns MEMBERS_WITHIN = ATL_SECOND;

/* --- corosync.conf --- */

enum atl_code config_cluster_conf(const struct config_cluster *cluster, struct atl_arena *arena,
                                  struct config_corosync *ret_conf, struct atl_error *err)
{
    const struct config_file *file =
        config_tree_get(config_store_ahead(cluster->config->store), CONFIG_COROSYNC_CONF);
    if (cluster->members == NULL || file == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "this node is not in a cluster");
    return config_corosync_read((const char *)file->bytes, file->size, arena, ret_conf, err);
}

struct config_op config_cluster_conf_op(const struct config_corosync *conf, struct atl_arena *arena)
{
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    config_corosync_write(conf, &(const struct config_corosync_local){.dir = NULL}, &text);
    return (struct config_op){.kind = CONFIG_PUT,
                              .path = CONFIG_COROSYNC_CONF,
                              .bytes = atl_arena_copy(arena, text.data, text.length),
                              .size = text.length};
}

struct config_compare config_cluster_unchanged(const struct config_cluster *cluster, const char *path)
{
    return config_tree_unchanged(config_store_ahead(cluster->config->store), path);
}

static void on_reloaded(const struct atl_process_end *end, void *user)
{
    struct config_cluster *cluster = user;
    struct atl_error error = {0};
    cluster->reload = NULL;
    if (end->exit_status != 0) {
        atl_log(ATL_WARNING, "corosync-not-reloaded", "corosync rejected its new configuration: %.200s%.200s",
                end->output, end->errors);
        if (config_daemon_set(&cluster->node_files, "corosync", CONFIG_DAEMON_RESTART, &error) != ATL_OK)
            atl_log(ATL_ERROR, "corosync-not-restarted", "%s", error.text);
    }
    if (cluster->reload_again)
        config_cluster_reload(cluster);
}

void config_cluster_reload(struct config_cluster *cluster)
{
    static const char *const argv[] = {"corosync-cfgtool", "-R", NULL};
    struct atl_error error = {0};
    cluster->reload_again = cluster->reload != NULL;
    if (cluster->reload_again)
        return;
    const struct atl_process_options options = {.argv = argv, .capture = 4096, .timeout = RELOAD_TIMEOUT};
    if (atl_process_start(cluster->config->loop, &options, on_reloaded, cluster, &cluster->reload, &error) !=
        ATL_OK)
        atl_log(ATL_WARNING, "corosync-not-reloaded", "%s", error.text);
}

/* Updates the etcd endpoints of the open channels and saves them for the next start. */
static void save_endpoints(struct config_cluster *cluster, const struct config_corosync *conf)
{
    struct atl_buf endpoints ATL_BUF_AT_EXIT = {0};
    struct config_cluster_conf updated = cluster->conf;
    struct atl_error error = {0};
    config_cluster_endpoints(conf, cluster->node_files.node, &endpoints);
    if (endpoints.length == 0 || !atl_copy(updated.endpoints, sizeof updated.endpoints, endpoints.data) ||
        strcmp(updated.endpoints, cluster->conf.endpoints) == 0)
        return;
    if (config_node_files_set_conf(&cluster->node_files, &updated, &error) != ATL_OK) {
        atl_log(ATL_WARNING, "cluster-conf-not-written", "%s", error.text);
        return;
    }
    cluster->conf = updated;
    if (config_local_etcd_set_members(cluster->channel, updated.endpoints, &error) != ATL_OK ||
        config_store_set_members(cluster->config->store, updated.endpoints, &error) != ATL_OK)
        atl_log(ATL_WARNING, "members-not-taken", "%s", error.text);
}

/* corosync-qdevice runs while there is a witness. */
static void set_qdevice(struct config_cluster *cluster, bool has_witness)
{
    enum config_daemon_action action = has_witness ? CONFIG_DAEMON_UP : CONFIG_DAEMON_OFF;
    struct atl_error error = {0};
    if (cluster->qdevice == action)
        return;
    if (config_daemon_set(&cluster->node_files, "qdevice", action, &error) != ATL_OK)
        atl_log(ATL_ERROR, "qdevice-not-set", "%s", error.text);
    else
        cluster->qdevice = action;
}

/* Writes the local corosync.conf from the tree, and reloads corosync if the file has changed. */
static void update_local_conf(struct config_cluster *cluster, const struct config_file *file)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    struct atl_buf old ATL_BUF_AT_EXIT = {0};
    struct atl_error error = {0};
    struct config_corosync conf;
    if (config_corosync_read((const char *)file->bytes, file->size, &arena, &conf, &error) != ATL_OK) {
        atl_log(ATL_ERROR, "corosync-conf-unread", "%s", error.text);
        return;
    }
    if (config_corosync_find(&conf, cluster->node_files.node) == NULL) {
        config_cluster_leave(cluster, "the others took this node out of cluster");
        return;
    }
    save_endpoints(cluster, &conf);
    set_qdevice(cluster, conf.qdevice_host != NULL);
    config_corosync_write(
        &conf,
        &(const struct config_corosync_local){
            .dir = config_node_files_path(&cluster->node_files, "corosync", &arena), .user = cluster->user},
        &text);
    bool same =
        config_node_files_read(&cluster->node_files, "corosync/corosync.conf", &old, NULL) == ATL_OK &&
        old.length == text.length && memcmp(old.data, text.data, text.length) == 0;
    if (same)
        return;
    if (config_node_files_write(&cluster->node_files, "corosync/corosync.conf", &text, &error) != ATL_OK) {
        atl_log(ATL_ERROR, "corosync-conf-not-written", "%s", error.text);
        return;
    }
    atl_log(ATL_NOTICE, "corosync-conf", "version %" PRIu64 " with %zu nodes", conf.version, conf.count);
    config_cluster_reload(cluster);
}

/* A node that starts from its disk copy learns only later that the cluster has moved on to a newer format. */
static void stop_on_newer_format(const struct config_cluster *cluster, const struct config_file *file)
{
    const uint32_t format = atl_stored_format_read(file->bytes, file->size);
    if (format <= ATL_STORED_FORMAT)
        return;
    atl_log(ATL_ERROR, "format-unknown",
            "the cluster has the stored format %" PRIu32 "; install its release of Atoll", format);
    atl_loop_stop(cluster->config->loop);
}

static void on_change(const char *path, const struct config_file *file, void *user)
{
    if (strcmp(path, ATL_STORED_FORMAT_FILE) == 0 && file != NULL)
        stop_on_newer_format(user, file);
    if (strcmp(path, CONFIG_COROSYNC_CONF) == 0 && file != NULL)
        update_local_conf(user, file);
}

/* The first node of a cluster copies its local corosync.conf into the tree. */
static void on_first_conf(const struct config_store_result *result, void *)
{
    if (result->code != ATL_OK && result->code != ATL_E_CONFLICT)
        atl_log(ATL_WARNING, "corosync-conf-not-stored", "%s", result->error.text);
}

static void store_first_conf(struct config_cluster *cluster)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    struct config_corosync conf;
    struct atl_error error = {0};
    enum atl_code code =
        config_node_files_read(&cluster->node_files, "corosync/corosync.conf", &text, &error);
    if (code == ATL_OK)
        code = config_corosync_read(text.data, text.length, &arena, &conf, &error);
    if (code != ATL_OK) {
        atl_log(ATL_ERROR, "corosync-conf-unread", "%s", error.text);
        return;
    }
    const struct config_op op = config_cluster_conf_op(&conf, &arena);
    const struct config_compare compare = {.kind = CONFIG_ABSENT, .path = CONFIG_COROSYNC_CONF};
    config_store_txn(
        cluster->config->store,
        &(const struct config_txn){.compares = &compare, .compare_count = 1, .ops = &op, .op_count = 1}, NULL,
        on_first_conf, NULL);
}

/* --- membership --- */

static void on_members(const struct atl_membership *now, void *user)
{
    struct config_cluster *cluster = user;
    config_store_set_quorum(cluster->config->store, now->quorate);
    for (size_t i = 0; i < now->count; i++)
        if (!now->members[i].self)
            config_view_member(cluster->config->view, now->members[i].name, now->members[i].online);
    atl_log(now->quorate ? ATL_NOTICE : ATL_WARNING, "members", "%s, %u of %u votes, %u needed",
            now->quorate ? "quorate" : "no quorum", now->total_votes, now->expected_votes, now->needed_votes);
}

const struct atl_membership *config_cluster_membership(const struct config_cluster *cluster)
{
    return cluster->members != NULL ? atl_members_now(cluster->members) : NULL;
}

/* --- start and stop --- */

/* A joining node that had to start standalone restarts as soon as its etcd is a voting member. */
static void on_vote(const struct atl_etcd_answer *answer, void *user)
{
    struct config_cluster *cluster = user;
    cluster->call = NULL;
    if (answer->code != ATL_OK)
        return;
    atl_log(ATL_NOTICE, "join-goes-on", "etcd is a voting member now; restarting as a cluster member");
    atl_loop_stop(cluster->config->loop);
}

static void poll_etcd_vote(void *user)
{
    struct config_cluster *cluster = user;
    Etcd__RangeRequest range = ETCD__RANGE_REQUEST__INIT;
    static uint8_t key[] = "/atoll/root";
    range.key = (ProtobufCBinaryData){.data = key, .len = sizeof key - 1};
    if (cluster->call == NULL)
        cluster->call =
            atl_etcd_call(cluster->channel, ATL_ETCD_RANGE, &range.base, ATL_SECOND, on_vote, cluster);
}

static void on_record(const struct config_store_result *result, void *)
{
    if (result->code != ATL_OK)
        atl_log(ATL_WARNING, "record-not-stored", "cannot store the directory record of this node: %s",
                result->error.text);
}

/* Stores this node's directory record, which gives all nodes its address. Each service adds its key later. */
static void store_record(struct config_cluster *cluster)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    auto record = pb_store_directory_node();
    record.address = cluster->conf.address;
    const char *path = atl_arena_format(&arena, ATL_DIRECTORY_PREFIX "%s", cluster->node_files.node);
    const struct config_op op = config_put_message(&arena, path, &record.base);
    const struct config_compare compare = {.kind = CONFIG_ABSENT, .path = path};
    config_store_txn(
        cluster->config->store,
        &(const struct config_txn){.compares = &compare, .compare_count = 1, .ops = &op, .op_count = 1}, NULL,
        on_record, NULL);
}

/* Drives the periodic work of a member, and stores its files if they are missing from the tree. */
static void on_tick(void *user)
{
    struct config_cluster *cluster = user;
    const struct config_tree *tree = config_store_ahead(cluster->config->store);
    char record[CONFIG_PATH_MAX];
    bool writable = false;
    (void)config_store_age(cluster->config->store, &writable);
    config_rotate_tick(cluster->rotate, writable);
    if (!writable)
        return;
    (void)snprintf(record, sizeof record, ATL_DIRECTORY_PREFIX "%s", cluster->node_files.node);
    if (config_tree_get(tree, CONFIG_COROSYNC_CONF) == NULL)
        store_first_conf(cluster);
    else if (config_tree_get(tree, record) == NULL)
        store_record(cluster);
    else
        config_joining_tick(cluster);
    config_voter_tick(cluster->voter);
    config_witness_tick(cluster);
    config_format_tick(cluster->format);
}

static bool is_connected(void *members)
{
    return atl_members_now(members)->connected;
}

static void open_member(struct config_cluster *cluster)
{
    struct config_service *config = cluster->config;
    const struct atl_members_options options = {
        .loop = config->loop, .node = config->program->node, .corosync = true};
    cluster->members = atl_members_open(&options, on_members, cluster);
    const struct config_file *file = config_tree_get(config_store_tree(config->store), CONFIG_COROSYNC_CONF);
    if (file != NULL)
        update_local_conf(cluster, file);
    cluster->rotate = config_rotate_new(cluster);
    cluster->voter = config_voter_new(cluster);
    cluster->format = config_format_new(cluster);
    config_store_on_commit(config->store, on_change, NULL, cluster);
    cluster->tick = atl_loop_timer(config->loop, 0, TICK, on_tick, cluster);
    /* Avoid reporting the membership and the quorum as unknown right after the start. */
    (void)atl_loop_wait_for(config->loop, is_connected, cluster->members, MEMBERS_WITHIN);
}

/* A worker that was killed after writing cluster.conf could not restart config-store, so restart here. */
static void on_task(const struct atl_task_info *info, void *user)
{
    struct config_cluster *cluster = user;
    struct config_cluster_conf conf;
    config_report_task(cluster->report, info);
    if (info->state != ATL_TASK_STOPPED || cluster->conf.state != CONFIG_ALONE ||
        config_node_files_conf(&cluster->node_files, &conf, NULL) != ATL_OK || conf.state == CONFIG_ALONE)
        return;
    atl_log(ATL_NOTICE, "goes-on", "task '%s' was interrupted; restarting to complete it", info->parts.type);
    atl_loop_stop(cluster->config->loop);
}

static const char *find_program(const char *type, void *user)
{
    const struct config_cluster *cluster = user;
    return config_task_program(cluster->config, type);
}

static enum atl_code open_tasks(struct config_cluster *cluster, const char *dir, struct atl_error *err)
{
    const struct atl_program *program = cluster->config->program;
    static const struct atl_message *const secret_specs[] = {
        &atl_msg_cluster_v1_ClusterWork, &atl_msg_access_v1_SyncWork, &atl_msg_import_v1_Work, NULL};
    static const char *const sync_types[] = {CONFIG_SYNC_TASK, NULL};
    static const char *const undo_types[] = {CONFIG_UNDO_TASK, NULL};
    const struct atl_task_lane lanes[] = {{.types = sync_types, .running_max = 4},
                                          {.types = undo_types, .running_max = 8},
                                          {.types = config_import_task_types, .running_max = 1}};
    const struct atl_tasks_options options = {.loop = cluster->config->loop,
                                              .service = "config-store",
                                              .node = program->node,
                                              .run_dir = program->run_dir,
                                              .state_dir = dir ?: program->state_dir,
                                              .running_max = 1,
                                              .lanes = lanes,
                                              .lane_count = ATL_COUNT(lanes),
                                              .secret_specs = secret_specs,
                                              .on_change = on_task,
                                              .program = find_program,
                                              .workers = atl_workers_of_config_store,
                                              .launcher = cluster->config->worker_launcher,
                                              .user = cluster};
    return atl_tasks_open(&options, &cluster->tasks, err);
}

struct atl_tasks *config_cluster_task_runner(const struct config_cluster *cluster)
{
    return cluster->tasks;
}

static void read_user(struct config_cluster *cluster)
{
    char text[1024];
    struct passwd self;
    struct passwd *found = NULL;
    bool known = getpwuid_r(geteuid(), &self, text, sizeof text, &found) == 0 && found != NULL;
    (void)atl_copy(cluster->user, sizeof cluster->user, known ? self.pw_name : "root");
}

enum atl_code config_cluster_open(struct config_service *config, const struct config_cluster_options *options,
                                  struct config_cluster **ret_cluster, struct atl_error *err)
{
    struct config_cluster *cluster = atl_new0(struct config_cluster);
    cluster->config = config;
    cluster->node_files = options->start->node_files;
    cluster->conf = options->start->conf;
    cluster->qdevice = CONFIG_DAEMON_DOWN;
    *ret_cluster = cluster;
    read_user(cluster);
    cluster->report = config_report_new(config);
    ATL_TRY(open_tasks(cluster, options->tasks_dir, err));
    if (cluster->conf.state == CONFIG_ALONE)
        return ATL_OK;
    ATL_TRY(config_local_etcd_channel(&cluster->node_files, cluster->conf.endpoints, config->loop,
                                      &cluster->channel, err));
    if (options->start->waiting)
        cluster->tick = atl_loop_timer(config->loop, TICK, TICK, poll_etcd_vote, cluster);
    else
        open_member(cluster);
    return cluster->has_left ? atl_fail(err, ATL_E_STATE, NULL, "this node was removed from the cluster")
                             : ATL_OK;
}

void config_cluster_close(struct config_cluster **pointer)
{
    struct config_cluster *cluster = *pointer;
    *pointer = NULL;
    if (cluster == NULL)
        return;
    atl_timer_free(cluster->tick);
    atl_timer_free(cluster->leave_timer);
    if (cluster->call != NULL)
        atl_etcd_cancel(cluster->call);
    if (cluster->witness_call != NULL)
        atl_etcd_cancel(cluster->witness_call);
    config_rotate_free(&cluster->rotate);
    config_voter_free(&cluster->voter);
    config_format_free(&cluster->format);
    atl_process_free(cluster->reload);
    atl_process_free(cluster->expected);
    if (cluster->members != NULL)
        atl_members_close(&cluster->members);
    atl_grpc_free(&cluster->channel);
    if (cluster->tasks != NULL)
        atl_tasks_close(&cluster->tasks);
    config_report_free(&cluster->report);
    atl_arena_done(&cluster->arena);
    atl_arena_done(&cluster->witness_arena);
    free(cluster);
}
