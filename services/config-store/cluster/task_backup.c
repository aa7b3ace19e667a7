/*
 * Tasks "clusterbackup" and "clusterrestore": save the tree in a local file and load it again. They also work
 * on a standalone node.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/store/v1/store.msg.h"
#include "cluster/task.h"
#include "cluster/task_internal.h"
#include "cluster/tree_file.h"
#include "core/cluster/backup.h"
#include "io/random.h"
#include "tree/drivers/backend_options.h"
#include "tree/drivers/etcd_move.h"

constexpr atl_ns PAGE_DEADLINE = 10 * ATL_SECOND;
constexpr atl_ns MOVE_TIMEOUT = 5 * ATL_MINUTE;
constexpr int TRIES_MAX = 5;

/* --- reading the current tree --- */

static enum atl_code load_page(struct config_tree *tree, const Atoll__Store__V1__ListReply *page,
                               struct atl_error *err)
{
    for (size_t i = 0; i < page->n_file; i++) {
        const Atoll__Store__V1__File *file = page->file[i];
        const void *bytes = file->content.data != NULL ? (const void *)file->content.data : "";
        ATL_TRY(config_tree_load(tree, file->path, bytes, file->content.len, file->revision->number, err));
    }
    return ATL_OK;
}

/* Sets *ret_whole to false if the tree changed between two pages. */
static enum atl_code list_once(struct config_cluster_task *cluster_task, struct config_tree *tree,
                               bool *ret_whole, struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    auto list = pb_store_list_request();
    *ret_whole = true;
    for (bool more = true, first = true; more; first = false) {
        const ProtobufCMessage *answer = NULL;
        ATL_TRY(atl_task_call(cluster_task->task, &atl_rpc_store_v1_Store_List, &list.base, PAGE_DEADLINE,
                              &arena, &answer, err));
        const Atoll__Store__V1__ListReply *page = (const void *)answer;
        if (first)
            config_tree_init(tree, page->revision->epoch);
        *ret_whole = *ret_whole && (first || tree->number == page->revision->number) &&
                     tree->epoch == page->revision->epoch;
        tree->number = page->revision->number;
        ATL_TRY(load_page(tree, page, err));
        more = page->has_more && page->more && page->n_file > 0;
        if (more)
            list.after = page->file[page->n_file - 1]->path;
    }
    return ATL_OK;
}

static enum atl_code list_tree(struct config_cluster_task *cluster_task, struct config_tree *tree,
                               struct atl_error *err)
{
    bool whole = false;
    for (int tries = 0; tries < TRIES_MAX && !whole; tries++) {
        config_tree_done(tree);
        ATL_TRY(list_once(cluster_task, tree, &whole, err));
    }
    return whole ? ATL_OK : atl_fail(err, ATL_E_CONFLICT, NULL, "the tree changed during every attempt");
}

/* --- backup --- */

enum atl_code config_cluster_task_backup(struct config_cluster_task *cluster_task, struct atl_error *err)
{
    struct config_tree tree = {.epoch = 0};
    const char *name = cluster_task->spec->file;
    enum atl_code code = list_tree(cluster_task, &tree, err);
    if (code == ATL_OK)
        code = config_tree_file_back_up(&cluster_task->node_files, name, &tree, err);
    if (code == ATL_OK)
        atl_task_log(cluster_task->task,
                     "saved the configuration in '%s/" CONFIG_BACKUP_FOLDER
                     "%s' (0600, not encrypted: protect it like a password)",
                     cluster_task->node_files.dir, name);
    config_tree_done(&tree);
    return code;
}

/* --- restore --- */

struct restore_op {
    struct config_cluster_task *cluster_task;
    struct config_tree saved;
    struct config_tree now;
    struct config_tree merged;
    struct config_restore restore;
    const char *former; /* name of the backup of the replaced tree */
};

static enum atl_code write_merged_tree(struct restore_op *restore_op, struct atl_error *err)
{
    config_tree_done(&restore_op->merged);
    ATL_TRY(list_tree(restore_op->cluster_task, &restore_op->now, err));
    ATL_TRY(config_backup_merge(&restore_op->restore, &restore_op->merged, err));
    return config_tree_file_write(&restore_op->cluster_task->node_files, CONFIG_RESTORE_FILE ".new",
                                  &restore_op->merged, err);
}

/* Cancels the move right before the switch if a file outside the backup has changed since it was read. */
static bool on_step(enum config_move_step step, void *user)
{
    struct restore_op *restore_op = user;
    struct config_tree again = {.epoch = 0};
    if (step != CONFIG_MOVE_VERIFIED)
        return true;
    bool same = list_tree(restore_op->cluster_task, &again, NULL) == ATL_OK &&
                config_backup_rest_same(&restore_op->now, &again);
    config_tree_done(&again);
    return same;
}

static enum atl_code move_once(struct restore_op *restore_op, const struct config_cluster_conf *conf,
                               struct atl_error *err)
{
    struct config_cluster_task *cluster_task = restore_op->cluster_task;
    struct config_backend_chosen chosen;
    void *sqlite = NULL;
    uint64_t epoch = 0;
    const struct config_backend_choice choice = {
        .kind = "etcd",
        .endpoints = conf->endpoints,
        .ca_file = config_node_files_path(&cluster_task->node_files, "etcd/ca.pem", &cluster_task->arena),
        .cert_file = config_node_files_path(&cluster_task->node_files, "etcd/node.pem", &cluster_task->arena),
        .key_file = config_node_files_path(&cluster_task->node_files, "etcd/node.key", &cluster_task->arena),
        .seal_key =
            config_node_files_path(&cluster_task->node_files, CONFIG_SEAL_FILE, &cluster_task->arena)};
    ATL_TRY(write_merged_tree(restore_op, err));
    ATL_TRY(config_backend_choose(&choice, atl_task_loop(cluster_task->task), &chosen, err));
    ATL_TRY(config_backend_sqlite.open(
        &(const struct config_backend_options){.state_dir = cluster_task->node_files.dir,
                                               .name = CONFIG_RESTORE_FILE ".new"},
        &sqlite, err));
    const struct config_move_options move = {.to = &chosen.options,
                                             .driver = &config_backend_sqlite,
                                             .backend = sqlite,
                                             .replace = true,
                                             .timeout = MOVE_TIMEOUT,
                                             .step = on_step,
                                             .user = restore_op};
    enum atl_code code = config_etcd_move(&move, &epoch, err);
    config_backend_sqlite.close(sqlite);
    return code;
}

/* Loads the tree into etcd next to the current one, verifies it, and switches by writing one key. */
static enum atl_code restore_cluster(struct restore_op *restore_op, const struct config_cluster_conf *conf,
                                     struct atl_error *err)
{
    enum atl_code code = ATL_E_CANCELLED;
    for (int tries = 0; tries < TRIES_MAX && code == ATL_E_CANCELLED; tries++)
        code = move_once(restore_op, conf, err);
    config_tree_file_remove(&restore_op->cluster_task->node_files, CONFIG_RESTORE_FILE ".new");
    return code == ATL_E_CANCELLED
               ? atl_fail(err, ATL_E_CONFLICT, NULL, "the tree changed during every attempt")
               : code;
}

/* On a standalone node, config-store replaces tree.db with the file when it restarts. */
static enum atl_code restore_alone(struct restore_op *restore_op, struct atl_error *err)
{
    struct config_cluster_task *cluster_task = restore_op->cluster_task;
    if (access(config_node_files_path(&cluster_task->node_files, CONFIG_RESTORE_WAITS_LINK,
                                      &cluster_task->arena),
               F_OK) == 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "a rollback of the system waits for the next boot; restart the node first");
    ATL_TRY(write_merged_tree(restore_op, err));
    ATL_TRY(config_node_files_rename(&cluster_task->node_files, CONFIG_RESTORE_FILE ".new",
                                     CONFIG_RESTORE_FILE, err));
    return config_cluster_task_reset(cluster_task, err);
}

static void report_restore(const struct restore_op *restore_op)
{
    struct atl_task *task = restore_op->cluster_task->task;
    struct atl_arena *arena = restore_op->restore.arena;
    const struct config_revoked *revoked = &restore_op->restore.revoked;
    atl_task_log(task, "restored the tree from '%s'", restore_op->cluster_task->spec->file);
    atl_task_log(task, "saved the replaced configuration as the backup '%s'", restore_op->former);
    if (revoked->users.count > 0)
        atl_task_log(task,
                     "these users are disabled, because they were deleted or disabled after the backup: %s",
                     atl_list_to_text(&revoked->users, arena));
    if (revoked->tokens.count > 0)
        atl_task_log(task, "these API tokens stay deleted: %s", atl_list_to_text(&revoked->tokens, arena));
}

enum atl_code config_cluster_task_restore(struct config_cluster_task *cluster_task, struct atl_error *err)
{
    struct restore_op restore_op = {
        .cluster_task = cluster_task,
        .restore = {.saved = &restore_op.saved,
                    .now = &restore_op.now,
                    .revives_accounts = cluster_task->spec->revive_accounts,
                    .fill_random = atl_random_bytes_or_abort,
                    .arena = &cluster_task->arena},
        .former = config_tree_file_name("before-restore", &cluster_task->node_files, &cluster_task->arena)};
    struct config_cluster_conf conf;
    char *name ATL_FREE_AT_EXIT = atl_format(CONFIG_BACKUP_FOLDER "%s", cluster_task->spec->file);
    enum atl_code code = config_node_files_conf(&cluster_task->node_files, &conf, err);
    if (code == ATL_OK)
        code = config_tree_file_read(&cluster_task->node_files, name, &restore_op.saved, err);
    if (code == ATL_OK)
        atl_task_progress(cluster_task->task, 0.2, "%zu files", restore_op.saved.count);
    if (code == ATL_OK)
        code = list_tree(cluster_task, &restore_op.now, err);
    if (code == ATL_OK)
        code = config_tree_file_back_up(&cluster_task->node_files, restore_op.former, &restore_op.now, err);
    if (code == ATL_OK)
        code = conf.state == CONFIG_MEMBER ? restore_cluster(&restore_op, &conf, err)
                                           : restore_alone(&restore_op, err);
    if (code == ATL_OK)
        report_restore(&restore_op);
    config_tree_done(&restore_op.merged);
    config_tree_done(&restore_op.now);
    config_tree_done(&restore_op.saved);
    return code;
}
