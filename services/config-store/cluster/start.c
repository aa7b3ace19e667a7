/* Start of config-store: completes a pending creation, join or restore, and selects the backend. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "changes/changes.h"
#include "cluster/cluster.h"
#include "cluster/crash.h"
#include "cluster/daemons.h"
#include "cluster/local_etcd.h"
#include "cluster/tree_file.h"
#include "core/cluster/joining.h"
#include "io/log.h"
#include "pure/base/foreign.h"
#include "pure/base/text.h"
#include "tree/drivers/etcd_move.h"
#include "tree/retry.h"

constexpr atl_ns MOVE_TIMEOUT = 60 * ATL_SECOND;
constexpr atl_ns VOTE_TIMEOUT = 20 * ATL_SECOND;
constexpr atl_ns CONFIGURED_TIMEOUT = 30 * ATL_SECOND;
constexpr int LEAVE_TRIES_MAX = 20;

void config_cluster_start_done(struct config_cluster_start *start)
{
    atl_arena_done(&start->arena);
}

static void select_etcd(struct config_cluster_start *start, struct config_backend_choice *choice)
{
    struct atl_buf preferred ATL_BUF_AT_EXIT = {0};
    config_endpoint_write(start->conf.address, CONFIG_ETCD_CLIENT_PORT, &preferred);
    choice->kind = "etcd";
    choice->endpoints = start->conf.endpoints;
    choice->preferred = atl_arena_strdup(&start->arena, preferred.data);
    choice->ca_file = config_node_files_path(&start->node_files, "etcd/ca.pem", &start->arena);
    choice->cert_file = config_node_files_path(&start->node_files, "etcd/node.pem", &start->arena);
    choice->seal_key = config_node_files_path(&start->node_files, CONFIG_SEAL_FILE, &start->arena);
    choice->key_file = config_node_files_path(&start->node_files, "etcd/node.key", &start->arena);
}

/* Moves the standalone tree into a subfolder. */
static void archive_tree(const struct config_node_files *node_files, const char *folder)
{
    static const char *const names[] = {"tree.db", "tree.db-wal", "tree.db-shm"};
    char *to ATL_FREE_AT_EXIT = atl_format("%s/%s", node_files->dir, folder);
    (void)mkdir(to, 0700); /* if this fails, rename() reports it */
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        char *old ATL_FREE_AT_EXIT = atl_format("%s/%s", node_files->dir, names[i]);
        char *new ATL_FREE_AT_EXIT = atl_format("%s/%s", to, names[i]);
        if (i == 0 && access(old, F_OK) == 0) /* an older archive's log must not end up next to this tree */
            config_tree_file_remove(&(const struct config_node_files){.dir = to}, names[0]);
        if (rename(old, new) != 0 && i == 0)
            atl_log(ATL_WARNING, "tree-not-put-aside", "cannot move '%s' to '%s'", old, to);
    }
}

/* Completes a restore on a standalone node. The restore file is always complete if it exists. */
static void install_restored_tree(const struct config_node_files *node_files)
{
    char *from ATL_FREE_AT_EXIT = atl_format("%s/%s", node_files->dir, CONFIG_RESTORE_FILE);
    char *to ATL_FREE_AT_EXIT = atl_format("%s/tree.db", node_files->dir);
    char *waits ATL_FREE_AT_EXIT = atl_format("%s/" CONFIG_RESTORE_WAITS_LINK, node_files->dir);
    if (access(from, F_OK) != 0 || access(waits, F_OK) == 0)
        return;
    archive_tree(node_files, "before-restore");
    if (access(to, F_OK) == 0 || rename(from, to) != 0) { /* never overwrite the old tree */
        atl_log(ATL_ERROR, "tree-not-restored", "cannot move '%s' to '%s'", from, to);
        if (access(to, F_OK) == 0) /* a later start must not restore it by surprise */
            config_tree_file_remove(node_files, CONFIG_RESTORE_FILE);
        return;
    }
    atl_log(ATL_NOTICE, "tree-restored", "restored the tree; the previous tree is in before-restore/");
}

static enum atl_code start_daemons(const struct config_node_files *node_files, struct atl_error *err)
{
    if (config_node_files_votes(node_files))
        ATL_TRY(config_daemon_set(node_files, "etcd", CONFIG_DAEMON_UP, err));
    return config_daemon_set(node_files, "corosync", CONFIG_DAEMON_UP, err);
}

/* --- create --- */

static bool on_step(enum config_move_step step, void *user)
{
    static const char *const crash_points[CONFIG_MOVE_STEPS] = {
        [CONFIG_MOVE_CLEANED] = "move-cleaned",   [CONFIG_MOVE_LOADING] = "move-loading",
        [CONFIG_MOVE_LOADED] = "move-loaded",     [CONFIG_MOVE_VERIFIED] = "move-verified",
        [CONFIG_MOVE_SWITCHED] = "move-switched",
    };
    config_crash_at(user, crash_points[step]);
    return true;
}

static enum atl_code move_tree(struct config_cluster_start *start, struct atl_loop *loop,
                               const struct config_backend_choice *choice, struct atl_error *err)
{
    struct config_backend_chosen chosen;
    void *sqlite = NULL;
    uint64_t epoch = 0;
    ATL_TRY(config_backend_choose(choice, loop, &chosen, err));
    ATL_TRY(config_backend_sqlite.open(
        &(const struct config_backend_options){.state_dir = start->node_files.dir}, &sqlite, err));
    const struct config_move_options move = {.to = &chosen.options,
                                             .driver = &config_backend_sqlite,
                                             .backend = sqlite,
                                             .timeout = MOVE_TIMEOUT,
                                             .step = on_step,
                                             .user = &start->node_files};
    enum atl_code code = config_etcd_move(&move, &epoch, err);
    config_backend_sqlite.close(sqlite);
    return code;
}

static enum atl_code finish_create(struct config_cluster_start *start, struct atl_loop *loop,
                                   struct config_backend_choice *choice, struct atl_error *err)
{
    struct atl_error why = {0};
    const struct config_backend_choice alone = *choice;
    config_crash_at(&start->node_files, "move-started");
    select_etcd(start, choice);
    enum atl_code code = start_daemons(&start->node_files, &why);
    if (code == ATL_OK)
        code = move_tree(start, loop, choice, &why);
    if (code != ATL_OK) {
        atl_log(ATL_ERROR, "cluster-not-created", "cannot move the tree to etcd: %s", why.text);
        *choice = alone;
        start->conf.state = CONFIG_ALONE;
        return config_node_files_leave(&start->node_files, why.text, err);
    }
    start->conf.state = CONFIG_MEMBER;
    code = config_node_files_set_conf(&start->node_files, &start->conf, err);
    config_crash_at(&start->node_files, "move-member");
    if (code == ATL_OK)
        archive_tree(&start->node_files, "before-cluster");
    return code;
}

/* --- join --- */

static enum atl_code begin_join(struct config_cluster_start *start, struct atl_loop *loop,
                                struct config_backend_choice *choice, struct atl_error *err)
{
    struct atl_grpc *channel = NULL;
    ATL_TRY(start_daemons(&start->node_files, err));
    ATL_TRY(config_local_etcd_channel(&start->node_files, start->conf.endpoints, loop, &channel, err));
    enum config_etcd_state state = config_local_etcd_wait(
        channel, &(const struct config_local_etcd_wait){.loop = loop, .timeout = VOTE_TIMEOUT});
    atl_grpc_free(&channel);
    start->waiting = state != CONFIG_ETCD_SERVING;
    if (start->waiting)
        atl_log(ATL_WARNING, "join-waits", "etcd is not a voting member yet; running standalone until it is");
    else
        select_etcd(start, choice);
    return ATL_OK;
}

enum atl_code config_cluster_begin(struct config_cluster_start *start, struct atl_loop *loop,
                                   struct config_backend_choice *choice, struct atl_error *err)
{
    ATL_TRY(config_node_files_conf(&start->node_files, &start->conf, err));
    if (start->conf.state == CONFIG_ALONE)
        install_restored_tree(&start->node_files);
    if (start->conf.state == CONFIG_ALONE)
        return ATL_OK;
    if (start->conf.state == CONFIG_MOVING)
        return finish_create(start, loop, choice, err);
    if (start->conf.state == CONFIG_JOINING)
        return begin_join(start, loop, choice, err);
    select_etcd(start, choice);
    return start_daemons(&start->node_files, err);
}

/* --- importing the files of a joining node --- */

struct import_op {
    struct config_service *config;
    struct config_tree old; /* the node's standalone tree */
    char prefix[CONFIG_PATH_MAX];
    char folder[64]; /* archive for the files that are not imported */
    const struct config_node_files *node_files;
};

static void load_revision(void *user, uint64_t epoch, uint64_t number)
{
    struct import_op *import_op = user;
    config_tree_init(&import_op->old, epoch);
    import_op->old.number = number;
}

static enum atl_code load_file(void *user, const struct config_backend_change *file, struct atl_error *err)
{
    struct import_op *import_op = user;
    return config_tree_load(&import_op->old, file->path, file->bytes, file->size, file->number, err);
}

static void load_request(void *, const struct config_backend_request *request)
{
    (void)request; /* requests to the standalone node are never retried */
}

static enum atl_code read_standalone_tree(struct import_op *import_op, struct atl_error *err)
{
    void *sqlite = NULL;
    const struct config_backend_sink sink = {
        .user = import_op, .revision = load_revision, .file = load_file, .request = load_request};
    ATL_TRY(config_backend_sqlite.open(
        &(const struct config_backend_options){.state_dir = import_op->node_files->dir}, &sqlite, err));
    enum atl_code code = config_backend_sqlite.load(sqlite, &sink, err);
    config_backend_sqlite.close(sqlite);
    return code;
}

static bool is_node_file(const struct import_op *import_op, const struct config_file *file)
{
    return atl_text_begins(file->path, import_op->prefix);
}

/* Saves a cluster-wide file for the administrator; the cluster's version replaces most of them. */
static enum atl_code archive_file(const struct import_op *import_op, const struct config_file *file,
                                  struct atl_error *err)
{
    char name[CONFIG_PATH_MAX + 80];
    struct atl_buf content ATL_BUF_AT_EXIT = {0};
    (void)snprintf(name, sizeof name, "%s/%s", import_op->folder, file->path);
    for (char *c = name + strlen(import_op->folder) + 1; *c != '\0'; c++)
        if (*c == '/')
            *c = '_'; /* a flat folder is easier to browse */
    atl_buf_add(&content, file->bytes, file->size);
    atl_log(ATL_NOTICE, "kept-aside", "saved this node's '%s' as %s", file->path, name);
    return config_node_files_write(import_op->node_files, name, &content, err);
}

static void on_stored(const struct config_store_result *result, void *user)
{
    *(struct config_store_result *)user = *result;
}

static enum atl_code commit_and_wait(struct config_service *config, const struct config_txn *txn,
                                     struct atl_error *err)
{
    struct config_store_result result = {.code = ATL_E_UNAVAILABLE};
    config_store_txn(config->store, txn, NULL, on_stored, &result);
    config_store_wait_idle(config->store);
    return result.code == ATL_OK
               ? ATL_OK
               : atl_fail_as(err, result.code, NULL, result.error.text, result.error.coding);
}

/* Plans the import on the present tree of the cluster, and stores it. */
static enum atl_code import_files(const struct import_op *import_op, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_service *config = import_op->config;
    struct config_ops ops = {.arena = &arena};
    const struct config_tree *tree = config_store_tree(config->store);
    ATL_TRY(config_joining_plan(&import_op->old, tree, config->program->node, &ops, err));
    /* A later transaction must not overwrite what another node has changed since the plan. */
    struct config_compare *compares = atl_arena_array(&arena, struct config_compare, ops.count + 1);
    for (size_t i = 0; i < ops.count; i++)
        compares[i] = config_tree_unchanged(tree, ops.items[i].path);
    for (size_t at = 0; at < ops.count;) {
        struct config_txn txn = config_ops_txn(&ops, at);
        txn.compares = &compares[at];
        txn.compare_count = txn.op_count;
        ATL_TRY(commit_and_wait(config, &txn, err));
        at += txn.op_count;
    }
    return ATL_OK;
}

/* The node that promotes our etcd adds this node to corosync.conf right afterwards. */
static bool is_configured(void *user)
{
    struct config_service *config = user;
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct config_corosync conf;
    const struct config_file *file = config_tree_get(config_store_tree(config->store), CONFIG_COROSYNC_CONF);
    return file != NULL &&
           config_corosync_read((const char *)file->bytes, file->size, &arena, &conf, NULL) == ATL_OK &&
           config_corosync_find(&conf, config->program->node) != NULL;
}

static enum atl_code wait_until_configured(struct config_service *config, struct atl_error *err)
{
    if (!atl_loop_wait_for(config->loop, is_configured, config, CONFIGURED_TIMEOUT))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                        "the cluster has not added this node to corosync.conf yet");
    return ATL_OK;
}

static enum atl_code import_standalone_tree(struct import_op *import_op, struct atl_error *err)
{
    ATL_TRY(wait_until_configured(import_op->config, err));
    ATL_TRY(read_standalone_tree(import_op, err));
    ATL_TRY(config_node_files_empty(import_op->node_files, import_op->folder, err));
    for (size_t i = 0; i < import_op->old.count; i++) {
        const struct config_file *file = import_op->old.files[i];
        if (!is_node_file(import_op, file) && !atl_text_begins(file->path, ".state/"))
            ATL_TRY(archive_file(import_op, file, err));
    }
    enum atl_code code = ATL_E_CONFLICT;
    for (int tries = 0; tries < CONFIG_TRIES_MAX && code == ATL_E_CONFLICT; tries++)
        code = import_files(import_op, err);
    return code;
}

/* --- undoing a failed join --- */

struct leave_op {
    struct atl_grpc *channel;
    bool done;
    bool is_too_early; /* etcd changes no members for some seconds after one has connected */
    uint64_t member;
};

static void on_leave_answer(const struct atl_etcd_answer *answer, void *user)
{
    struct leave_op *leave_op = user;
    leave_op->done = true;
    leave_op->is_too_early =
        answer->code != ATL_OK && atl_foreign_says(answer->error.text, ATL_ETCD_IS_UNHEALTHY);
    if (answer->code == ATL_OK && answer->message->descriptor == &etcd__status_response__descriptor)
        leave_op->member = ((const Etcd__StatusResponse *)answer->message)->header->member_id;
}

static void leave_call(struct config_service *config, struct leave_op *leave_op, enum atl_etcd_method method,
                       const ProtobufCMessage *request)
{
    leave_op->done = false;
    (void)atl_etcd_call(leave_op->channel, method, request, 5 * ATL_SECOND, on_leave_answer, leave_op);
    (void)atl_loop_wait(config->loop, &leave_op->done, ATL_NO_TIMEOUT);
}

/* Removes this node from corosync.conf and from etcd, so that the others do not wait for its vote. */
static void remove_self(struct config_service *config, const struct config_cluster_start *start)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    struct config_corosync conf;
    struct leave_op leave_op = {.member = 0};
    const struct config_file *file = config_tree_get(config_store_tree(config->store), CONFIG_COROSYNC_CONF);
    if (file != NULL &&
        config_corosync_read((const char *)file->bytes, file->size, &arena, &conf, NULL) == ATL_OK &&
        config_corosync_remove(&conf, config->program->node, NULL) == ATL_OK) {
        config_corosync_write(&conf, &(const struct config_corosync_local){.dir = NULL}, &text);
        const struct config_op op = {.kind = CONFIG_PUT,
                                     .path = CONFIG_COROSYNC_CONF,
                                     .bytes = (const uint8_t *)text.data,
                                     .size = text.length};
        struct atl_error error = {0};
        if (commit_and_wait(config, &(const struct config_txn){.ops = &op, .op_count = 1}, &error) != ATL_OK)
            atl_log(ATL_ERROR, "leave-failed", "cannot remove this node from corosync.conf: %s", error.text);
    }
    struct atl_buf endpoint ATL_BUF_AT_EXIT = {0};
    config_endpoint_write(start->conf.address, CONFIG_ETCD_CLIENT_PORT, &endpoint);
    if (config_local_etcd_channel(&start->node_files, endpoint.data, config->loop, &leave_op.channel, NULL) !=
        ATL_OK)
        return;
    Etcd__StatusRequest status = ETCD__STATUS_REQUEST__INIT;
    leave_call(config, &leave_op, ATL_ETCD_STATUS, &status.base);
    Etcd__MemberRemoveRequest remove = ETCD__MEMBER_REMOVE_REQUEST__INIT;
    remove.id = leave_op.member;
    for (int tries = 0; leave_op.member != 0 && tries < LEAVE_TRIES_MAX; tries++) {
        bool is_over = false;
        leave_call(config, &leave_op, ATL_ETCD_MEMBER_REMOVE, &remove.base);
        if (!leave_op.is_too_early)
            break;
        (void)atl_loop_wait(config->loop, &is_over, ATL_SECOND);
    }
    atl_grpc_free(&leave_op.channel);
}

/* Checks, before this node writes anything, whether it was removed while it was offline. */
static enum atl_code check_removed(struct config_service *config, const struct config_cluster_start *start,
                                   struct atl_error *err)
{
    static const char why[] = "this node was removed from the cluster";
    if (config_tree_get(config_store_tree(config->store), CONFIG_COROSYNC_CONF) == NULL ||
        is_configured(config))
        return ATL_OK;
    ATL_TRY(config_node_files_leave(&start->node_files, why, err));
    return atl_fail(err, ATL_E_STATE, NULL, "%s; it is standalone now", why);
}

/* The standalone record of changes has the same ids as the cluster's, which this node fetches instead. */
static void archive_changes(const struct config_node_files *node_files, const char *folder)
{
    static const char *const names[] = {CONFIG_CHANGES_FILE "-wal", CONFIG_CHANGES_FILE};
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        char *old ATL_FREE_AT_EXIT = atl_format("%s/%s", node_files->dir, names[i]);
        char *new ATL_FREE_AT_EXIT = atl_format("%s/%s/%s", node_files->dir, folder, names[i]);
        if (rename(old, new) != 0)
            (void)unlink(old); /* it is usually missing then */
    }
}

enum atl_code config_cluster_finish(struct config_service *config, struct config_cluster_start *start,
                                    struct atl_error *err)
{
    if (start->conf.state == CONFIG_MEMBER)
        return check_removed(config, start, err);
    if (start->conf.state != CONFIG_JOINING || start->waiting)
        return ATL_OK;
    struct import_op import_op = {
        .config = config, .folder = "before-join", .node_files = &start->node_files};
    struct atl_error why = {0};
    (void)snprintf(import_op.prefix, sizeof import_op.prefix, "nodes/%s/", config->program->node);
    config_crash_at(&start->node_files, "bring-started");
    enum atl_code code = import_standalone_tree(&import_op, &why);
    config_crash_at(&start->node_files, "bring-stored");
    config_tree_done(&import_op.old);
    if (code == ATL_E_UNAVAILABLE) /* no quorum now: the next start tries again */
        return atl_fail_as(err, code, NULL, why.text, why.coding);
    if (code != ATL_OK) {
        remove_self(config, start);
        enum atl_code leave_code = config_node_files_leave(&start->node_files, why.text, err);
        return leave_code != ATL_OK ? leave_code : atl_fail(err, code, NULL, "join failed: %s", why.text);
    }
    archive_changes(&start->node_files, import_op.folder);
    start->conf.state = CONFIG_MEMBER;
    code = config_node_files_set_conf(&start->node_files, &start->conf, err);
    config_crash_at(&start->node_files, "bring-member");
    if (code == ATL_OK)
        archive_tree(&start->node_files, import_op.folder);
    return code;
}
