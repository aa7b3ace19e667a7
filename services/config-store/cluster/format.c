/* Saves the tree, runs the missing migrations, and raises the number of the format. */
#include "cluster/format.h"

#include <stdlib.h>

#include "atoll/cluster/v1/work.atl.h"
#include "atoll/cluster/v1/work.msg.h"
#include "cluster/internal.h"
#include "cluster/tree_file.h"
#include "core/cluster/backup.h"
#include "core/migrations/migrations.h"
#include "io/log.h"
#include "io/random.h"
#include "pure/access/leader.h"
#include "pure/base/text.h"
#include "pure/formats/stored_format.h"

constexpr atl_ns CALL_DEADLINE = 30 * ATL_SECOND;
constexpr int RETRY_TICKS = 2;
constexpr int FAILURE_TICKS = 60;

/*
 * Saves the whole tree, so that `atoll-snapshot rollback` can put it in the place of tree.db. Its epoch is
 * new, because its revisions would otherwise occur twice. An interrupted migration keeps its first copy.
 */
static enum atl_code save_tree(struct config_service *config, const struct config_node_files *node_files,
                               uint32_t format, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *name = atl_format(CONFIG_BACKUP_FOLDER "before-format-%" PRIu32, format);
    struct config_tree copy = *config_store_tree(config->store);
    if (config_migration_has_begun(&copy))
        return ATL_OK;
    copy.epoch++;
    ATL_TRY(config_tree_file_write(node_files, name, &copy, err));
    atl_log(ATL_NOTICE, "tree-saved", "saved the configuration as '%s' before its migration", name);
    return ATL_OK;
}

/* Another node may write one of the files meanwhile. The transaction then fails, and is planned again. */
static void submit_ops(struct config_service *config, const char *step, const struct config_ops *ops,
                       config_store_done_fn *fn, void *user)
{
    struct config_txn txn = config_ops_txn(ops, 0);
    struct config_compare *compares = atl_arena_array(ops->arena, struct config_compare, txn.op_count);
    for (size_t i = 0; i < txn.op_count; i++)
        compares[i] = config_tree_unchanged(config_store_tree(config->store), txn.ops[i].path);
    txn.compares = compares;
    txn.compare_count = txn.op_count;
    atl_log(ATL_NOTICE, "migration", "%s: changing %zu files", step, txn.op_count);
    config_store_txn(config->store, &txn, NULL, fn, user);
}

/* Submits the next transaction of the migrations. Returns false if the tree needs none. */
static bool submit_step(struct config_service *config, config_store_done_fn *fn, void *user)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_ops ops = {.arena = &arena};
    const char *step = config_migration_plan(config_store_tree(config->store), ATL_STORED_FORMAT, &ops);
    if (step != NULL)
        submit_ops(config, step, &ops, fn, user);
    return step != NULL;
}

/* --- the start --- */

static void on_stored_at_start(const struct config_store_result *result, void *user)
{
    *(struct config_store_result *)user = *result;
}

/* Two stores that share a new backend may both try, and then the first one counts. */
static enum atl_code mark_new_tree(struct config_service *config, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_ops ops = {.arena = &arena};
    struct config_store_result result = {.code = ATL_E_UNAVAILABLE};
    uint64_t origin[2];
    atl_random_bytes_or_abort(origin, sizeof origin);
    config_format_put(&ops, ATL_STORED_FORMAT);
    config_ops_put_text(&ops, CONFIG_ORIGIN_FILE,
                        atl_arena_format(&arena, "%016" PRIx64 "%016" PRIx64 "\n", origin[0], origin[1]));
    const struct config_txn txn = config_ops_txn(&ops, 0);
    config_store_txn(config->store, &txn, NULL, on_stored_at_start, &result);
    config_store_wait_idle(config->store);
    if (result.code == ATL_OK || result.code == ATL_E_CONFLICT)
        return ATL_OK;
    return atl_fail_as(err, result.code, NULL, result.error.text, result.error.coding);
}

static enum atl_code migrate_alone(struct config_service *config, const struct config_node_files *node_files,
                                   struct atl_error *err)
{
    struct config_store_result result = {.code = ATL_OK};
    ATL_TRY(save_tree(config, node_files, ATL_STORED_FORMAT, err));
    for (size_t step = 0; step < CONFIG_MIGRATION_STEPS_MAX; step++) {
        if (!submit_step(config, on_stored_at_start, &result))
            return ATL_OK;
        config_store_wait_idle(config->store);
        if (result.code != ATL_OK)
            return atl_fail(err, result.code, NULL, "cannot migrate the configuration: %s",
                            result.error.text);
        config_crash_at(node_files, "migration-step");
    }
    return atl_fail(err, ATL_E_STATE, NULL, "the migration of the configuration does not end");
}

enum atl_code config_format_start(struct config_service *config, const struct config_cluster_start *start,
                                  struct atl_error *err)
{
    const struct config_tree *tree = config_store_tree(config->store);
    ATL_TRY(config_format_check(tree, ATL_STORED_FORMAT, "the configuration", err));
    if (start->conf.state != CONFIG_ALONE || config_format_of(tree) == ATL_STORED_FORMAT)
        return ATL_OK;
    return tree->count == 0 ? mark_new_tree(config, err) : migrate_alone(config, &start->node_files, err);
}

/* --- a cluster --- */

enum phase { PHASE_IDLE, PHASE_ASKING, PHASE_SAVING, PHASE_MIGRATING };

struct config_format {
    struct config_cluster *cluster;
    enum phase phase;
    unsigned int pause_ticks; /* until the next attempt */
    size_t next_node;         /* index in the membership */
    uint64_t membership;      /* version of corosync.conf when the attempt began */
    size_t steps;
    struct atl_call *call;
    struct atl_timer *next_step;
};

struct config_format *config_format_new(struct config_cluster *cluster)
{
    struct config_format *format = atl_new0(struct config_format);
    format->cluster = cluster;
    return format;
}

void config_format_free(struct config_format **pointer)
{
    struct config_format *format = ATL_STEAL(*pointer);
    if (format == NULL)
        return;
    if (format->call != NULL)
        atl_call_cancel(format->call);
    atl_timer_free(format->next_step);
    free(format);
}

static void pause_attempts(struct config_format *format, unsigned int ticks)
{
    format->phase = PHASE_IDLE;
    format->pause_ticks = ticks;
}

static void run_step(void *user);

static void on_step_stored(const struct config_store_result *result, void *user)
{
    struct config_format *format = user;
    if (result->code != ATL_OK && result->code != ATL_E_CONFLICT) {
        atl_log(ATL_ERROR, "migration-failed", "cannot migrate the configuration: %s", result->error.text);
        pause_attempts(format, FAILURE_TICKS);
        return;
    }
    config_crash_at(&format->cluster->node_files, "migration-step");
    format->next_step = atl_loop_timer(format->cluster->config->loop, 0, 0, run_step, format);
}

static void run_step(void *user)
{
    struct config_format *format = user;
    format->next_step = NULL;
    if (++format->steps > CONFIG_MIGRATION_STEPS_MAX) {
        atl_log(ATL_ERROR, "migration-failed", "the migration of the configuration does not end");
        pause_attempts(format, FAILURE_TICKS);
    } else if (!submit_step(format->cluster->config, on_step_stored, format)) {
        pause_attempts(format, 0);
    }
}

static void ask_next_node(struct config_format *format);

static void on_node_answered(const struct atl_reply *reply, void *user)
{
    struct config_format *format = user;
    format->call = NULL;
    if (reply->code == ATL_OK) {
        ask_next_node(format);
    } else if (format->phase == PHASE_ASKING) {
        pause_attempts(format, RETRY_TICKS);
    } else {
        atl_log(ATL_ERROR, "migration-failed", "a node cannot save the configuration: %s", reply->error.text);
        pause_attempts(format, FAILURE_TICKS);
    }
}

static void begin_migration(struct config_format *format)
{
    struct config_cluster *cluster = format->cluster;
    struct atl_error error = {0};
    if (save_tree(cluster->config, &cluster->node_files, ATL_STORED_FORMAT, &error) != ATL_OK) {
        atl_log(ATL_ERROR, "migration-failed", "cannot save the configuration: %s", error.text);
        pause_attempts(format, FAILURE_TICKS);
        return;
    }
    format->phase = PHASE_MIGRATING;
    format->steps = 0;
    run_step(format);
}

/*
 * Asks the other nodes in turn: first whether they know the format, and then to save the tree. A stored
 * record of their releases would not do, because a node can return to an earlier system.
 */
static void ask_next_node(struct config_format *format)
{
    const struct atl_membership *now = config_cluster_membership(format->cluster);
    if (now->config_version != format->membership) {
        pause_attempts(format, RETRY_TICKS);
        return;
    }
    for (;; format->next_node++) {
        if (format->next_node >= now->count && format->phase == PHASE_SAVING) {
            begin_migration(format);
            return;
        }
        if (format->next_node >= now->count) {
            format->phase = PHASE_SAVING;
            format->next_node = 0;
        }
        if (!now->members[format->next_node].self)
            break;
    }
    auto request = pb_cluster_prepare_format_request();
    request.format = ATL_STORED_FORMAT;
    pb_cluster_prepare_format_request_set_save(&request, format->phase == PHASE_SAVING);
    const struct atl_call_options options = {.deadline = CALL_DEADLINE,
                                             .node = now->members[format->next_node++].name};
    format->call = atl_bus_call(format->cluster->config->bus, &atl_rpc_cluster_v1_Peers_PrepareFormat,
                                &request.base, &options, on_node_answered, format);
}

/* Returns whether all nodes are online, and this node leads them. */
static bool leads_whole_cluster(const struct config_cluster *cluster)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_membership *now = config_cluster_membership(cluster);
    struct atl_list online = {0};
    for (size_t i = 0; i < now->count; i++)
        if (now->members[i].self || now->members[i].online)
            atl_list_add(&online, now->members[i].name, &arena);
    return now->count > 0 && online.count == now->count && atl_node_leads(cluster->node_files.node, &online);
}

static void on_encodings_stored(const struct config_store_result *result, void *user)
{
    pause_attempts(user, result->code == ATL_OK ? 0 : RETRY_TICKS);
}

/* Converts files to UTF-8 without waiting for the other nodes, because this node cannot read them otherwise.
 */
static bool convert_encodings(struct config_format *format)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_ops ops = {.arena = &arena};
    config_migrate_encodings(config_store_tree(format->cluster->config->store), &ops);
    if (ops.count == 0)
        return false;
    format->phase = PHASE_MIGRATING;
    submit_ops(format->cluster->config, "encodings of files", &ops, on_encodings_stored, format);
    return true;
}

void config_format_tick(struct config_format *format)
{
    const struct config_cluster *cluster = format->cluster;
    if (format->phase != PHASE_IDLE ||
        config_format_of(config_store_ahead(cluster->config->store)) >= ATL_STORED_FORMAT)
        return;
    if (format->pause_ticks > 0) {
        format->pause_ticks--;
        return;
    }
    if (convert_encodings(format) || !leads_whole_cluster(cluster))
        return;
    format->phase = PHASE_ASKING;
    format->next_node = 0;
    format->membership = config_cluster_membership(cluster)->config_version;
    ask_next_node(format);
}

enum atl_code config_handle_prepare_format(struct config_service *config, struct atl_request *request,
                                           const Atoll__Cluster__V1__PrepareFormatRequest *params,
                                           struct atl_error *err)
{
    if (params->format > ATL_STORED_FORMAT)
        return atl_fail(err, ATL_E_STATE, NULL, "node '%s' does not know the stored format %" PRIu32,
                        config->program->node, params->format);
    if (params->save && config_format_of(config_store_tree(config->store)) < params->format)
        ATL_TRY(save_tree(config, &config->cluster->node_files, params->format, err));
    config_reply_nothing(request);
    return ATL_OK;
}
