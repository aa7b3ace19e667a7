/*
 * Rotates the shared secrets as core/cluster/rotation.h decides, and renews certificates before they expire.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/work.msg.h"
#include "cluster/daemons.h"
#include "cluster/internal.h"
#include "cluster/local_etcd.h"
#include "identity/identity.h"
#include "io/log.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"

constexpr atl_ns SOON = 200 * ATL_MS; /* between steps of a rotation */
constexpr atl_ns UPKEEP_EVERY = 5 * ATL_SECOND;
constexpr atl_ns LOST_AFTER = 5 * ATL_SECOND; /* read-only for this long: check for a missed rotation */
constexpr atl_ns PROBE_LIMIT = ATL_SECOND;
constexpr atl_ns MEMBER_LIMIT = 30 * ATL_SECOND;
/* The witness loses its vote for some seconds while certificates change, and it applies each phase last. */
constexpr atl_ns WITNESS_SILENCE = 15 * ATL_SECOND;
constexpr atl_ns SYSTEMD_RESTART_TIME = 5 * ATL_SECOND; /* with systemd, the new pid is not known */
constexpr int RESEAL_FILES = 50;
constexpr int RESEAL_BYTES = 256 << 10;

enum purpose { TO_ROTATE, TO_CATCH_UP, TO_RENEW };

struct config_rotate {
    struct config_cluster *cluster;
    struct config_secrets_call secrets_call;
    enum purpose purpose;
    struct atl_timer *soon;
    bool is_storing; /* a transaction is pending */
    enum config_rotation_phase reported_phase;
    /* restart of the local etcd; the phase is reported afterwards */
    bool is_restarting;
    struct config_rotation restart_phase; /* the phase that needs the restart */
    pid_t old_pid;
    atl_ns restarted_at;
    struct config_rotation done; /* completed on this node, reported or not */
    struct atl_grpc *own;
    struct atl_etcd_call *probe;
    /* files below priv/ up to this one are encrypted with the new key */
    char last_resealed[CONFIG_PATH_MAX + 1];
    struct config_rotation next_rotation;
    char by[CONFIG_PATH_MAX];
    char last_error[ATL_TEXT_MAX]; /* logged only when it changes */
    /* periodic checks */
    atl_ns upkeep_at;
    atl_ns lost_since; /* 0: the tree is writable */
    size_t turn;       /* round-robin index of the node to call */
    atl_ns witness_seen_at;
};

static void on_secrets(enum atl_code code, const struct atl_error *error,
                       const struct config_secrets *secrets, void *user);
static void run_next_step(struct config_rotate *rotate);

static void on_soon(void *user)
{
    struct config_rotate *rotate = user;
    bool writable = false;
    rotate->soon = NULL;
    (void)config_store_age(rotate->cluster->config->store, &writable);
    config_rotate_tick(rotate, writable);
}

static void schedule_step(struct config_rotate *rotate)
{
    if (rotate->soon == NULL)
        rotate->soon = atl_loop_timer(rotate->cluster->config->loop, SOON, 0, on_soon, rotate);
}

struct config_rotate *config_rotate_new(struct config_cluster *cluster)
{
    struct config_rotate *rotate = atl_new0(struct config_rotate);
    rotate->cluster = cluster;
    rotate->witness_seen_at = atl_loop_now(cluster->config->loop);
    rotate->secrets_call = (struct config_secrets_call){.fn = on_secrets, .user = rotate};
    return rotate;
}

void config_rotate_free(struct config_rotate **pointer)
{
    struct config_rotate *rotate = *pointer;
    *pointer = NULL;
    if (rotate == NULL)
        return;
    atl_timer_free(rotate->soon);
    if (rotate->secrets_call.call != NULL)
        atl_call_cancel(rotate->secrets_call.call);
    if (rotate->probe != NULL)
        atl_etcd_cancel(rotate->probe);
    atl_grpc_free(&rotate->own);
    free(rotate);
}

/* --- state in the tree --- */

void config_rotation_read(const struct config_cluster *cluster, struct atl_arena *arena,
                          struct config_rotation *ret_rotation)
{
    const struct config_file *file =
        config_tree_get(config_store_ahead(cluster->config->store), CONFIG_ROTATION);
    const Atoll__Cluster__V1__Rotation *record =
        file != NULL ? (const void *)atl_unpack(&atl_msg_cluster_v1_Rotation, file->bytes, file->size, arena)
                     : NULL;
    *ret_rotation = (struct config_rotation){.by = ""};
    if (record != NULL && record->phase < CONFIG_ROTATION_PHASES)
        *ret_rotation = (struct config_rotation){.generation = record->generation,
                                                 .phase = (enum config_rotation_phase)record->phase,
                                                 .by = record->by};
}

const char *config_cluster_secrets(const struct config_cluster *cluster)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct config_rotation now;
    config_rotation_read(cluster, &arena, &now);
    return config_rotation_phase_to_text(now.phase);
}

static struct config_op rotation_op(const struct config_rotation *rotation, struct atl_arena *arena)
{
    auto record = pb_cluster_rotation();
    record.generation = rotation->generation;
    record.phase = rotation->phase;
    record.by = atl_arena_strdup(arena, rotation->by);
    return config_put_message(arena, CONFIG_ROTATION, &record.base);
}

struct config_op config_rotation_begin_op(const struct config_cluster *cluster, struct atl_arena *arena)
{
    struct config_rotation now;
    config_rotation_read(cluster, arena, &now);
    const struct config_rotation next = {
        .generation = now.generation + 1, .phase = CONFIG_ROTATION_SPREAD, .by = cluster->node_files.node};
    return rotation_op(&next, arena);
}

static void read_node(const struct config_cluster *cluster, struct atl_arena *arena,
                      struct config_rotation_node *node)
{
    const char *path = atl_arena_format(arena, CONFIG_ROTATED_FOLDER "%s", node->name);
    const struct config_file *file = config_tree_get(config_store_ahead(cluster->config->store), path);
    const Atoll__Cluster__V1__Rotated *record =
        file != NULL ? (const void *)atl_unpack(&atl_msg_cluster_v1_Rotated, file->bytes, file->size, arena)
                     : NULL;
    const struct atl_member *member = atl_members_find(config_cluster_membership(cluster), node->name);
    node->online = strcmp(node->name, cluster->node_files.node) == 0 || (member != NULL && member->online);
    if (record == NULL || record->phase >= CONFIG_ROTATION_PHASES)
        return;
    node->generation = record->generation;
    node->phase = (enum config_rotation_phase)record->phase;
}

/* The witness counts as the last node of the list. */
static void read_witness(const struct config_cluster *cluster, struct atl_arena *arena,
                         struct config_rotation_node *node)
{
    read_node(cluster, arena, node);
    node->witness = true;
    node->online = atl_loop_now(cluster->config->loop) - cluster->rotate->witness_seen_at < WITNESS_SILENCE;
}

bool config_rotation_view_read(const struct config_cluster *cluster, struct atl_arena *arena,
                               struct config_rotation_view *view)
{
    struct config_corosync *conf = atl_arena_new(arena, struct config_corosync);
    if (config_cluster_conf(cluster, arena, conf, NULL) != ATL_OK)
        return false;
    struct config_rotation_node *nodes = atl_arena_array(arena, struct config_rotation_node, conf->count + 1);
    for (size_t i = 0; i < conf->count; i++) {
        nodes[i] = (struct config_rotation_node){.name = conf->nodes[i].name};
        read_node(cluster, arena, &nodes[i]);
    }
    *view =
        (struct config_rotation_view){.nodes = nodes, .count = conf->count, .self = cluster->node_files.node};
    if (conf->qdevice_host != NULL) {
        nodes[view->count] = (struct config_rotation_node){.name = CONFIG_WITNESS};
        read_witness(cluster, arena, &nodes[view->count++]);
    }
    config_rotation_read(cluster, arena, &view->rotation);
    view->generation = config_secrets_generation(&cluster->node_files);
    view->prepared = config_secrets_prepared(&cluster->node_files, view->rotation.generation);
    return true;
}

/* --- changes of the tree --- */

static void log_delay(struct config_rotate *rotate, const char *what, const struct atl_error *error)
{
    if (strcmp(rotate->last_error, error->text) == 0)
        return; /* already logged */
    (void)atl_copy(rotate->last_error, sizeof rotate->last_error, error->text);
    atl_log(ATL_WARNING, "rotation-delayed", "%s: %s; trying again", what, error->text);
}

static void on_stored(const struct config_store_result *result, void *user)
{
    struct config_rotate *rotate = user;
    rotate->is_storing = false;
    if (result->code != ATL_OK && result->code != ATL_E_CONFLICT)
        log_delay(rotate, "cannot store the progress of the rotation", &result->error);
    schedule_step(rotate);
}

static void submit_txn(struct config_rotate *rotate, struct config_txn *txn, config_store_done_fn *fn)
{
    rotate->is_storing = true;
    config_store_txn(rotate->cluster->config->store, txn, NULL, fn, rotate);
}

static void on_phase_reported(const struct config_store_result *result, void *user)
{
    struct config_rotate *rotate = user;
    if (result->code == ATL_OK)
        atl_log(ATL_NOTICE, "secrets", "the shared secrets are being changed: this node completed phase '%s'",
                config_rotation_phase_to_text(rotate->reported_phase));
    on_stored(result, user);
}

static void report_phase(struct config_rotate *rotate, const struct config_rotation *done,
                         struct atl_arena *arena)
{
    auto record = pb_cluster_rotated();
    record.generation = done->generation;
    rotate->reported_phase = done->phase;
    record.phase = done->phase;
    const char *path = atl_arena_format(arena, CONFIG_ROTATED_FOLDER "%s", rotate->cluster->node_files.node);
    struct config_op op = config_put_message(arena, path, &record.base);
    submit_txn(rotate, &(struct config_txn){.ops = &op, .op_count = 1}, on_phase_reported);
}

static void set_rotation(struct config_rotate *rotate, const struct config_op *more, size_t count,
                         const struct config_op *op, struct atl_arena *arena)
{
    struct config_op *ops = atl_arena_array(arena, struct config_op, count + 1);
    struct config_compare compare = config_cluster_unchanged(rotate->cluster, CONFIG_ROTATION);
    for (size_t i = 0; i < count; i++)
        ops[i] = more[i];
    ops[count] = *op;
    submit_txn(
        rotate,
        &(struct config_txn){.compares = &compare, .compare_count = 1, .ops = ops, .op_count = count + 1},
        on_stored);
}

/* --- re-encrypting priv/, and new ticket keys --- */

static void reseal_files(struct config_rotate *rotate);

static void on_resealed(const struct config_store_result *result, void *user)
{
    struct config_rotate *rotate = user;
    rotate->is_storing = false;
    if (result->code == ATL_OK) {
        reseal_files(rotate);
        return;
    }
    rotate->last_resealed[0] = '\0'; /* start over */
    log_delay(rotate, "cannot encrypt priv/ with the new key", &result->error);
    schedule_step(rotate);
}

/* Builds operations that rewrite the next files unchanged. The backend encrypts them with the new key. */
static size_t next_files(struct config_rotate *rotate, struct config_op ops[RESEAL_FILES])
{
    const struct config_tree *tree = config_store_ahead(rotate->cluster->config->store);
    const char *from = rotate->last_resealed[0] != '\0' ? rotate->last_resealed : "priv/";
    size_t count = 0;
    size_t bytes = 0;
    for (size_t i = config_tree_seek(tree, from); i < tree->count && count < RESEAL_FILES; i++) {
        const struct config_file *file = tree->files[i];
        if (!atl_text_begins(file->path, "priv/") || (count > 0 && bytes + file->size > RESEAL_BYTES))
            break;
        if (strcmp(file->path, rotate->last_resealed) == 0)
            continue;
        ops[count++] = (struct config_op){
            .kind = CONFIG_PUT, .path = file->path, .bytes = file->bytes, .size = file->size};
        bytes += file->size;
    }
    return count;
}

static void reseal_files(struct config_rotate *rotate)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct config_op ops[RESEAL_FILES];
    size_t count = next_files(rotate, ops);
    if (count > 0) {
        (void)atl_copy(rotate->last_resealed, sizeof rotate->last_resealed, ops[count - 1].path);
        submit_txn(rotate, &(struct config_txn){.ops = ops, .op_count = count}, on_resealed);
        return;
    }
    struct atl_error error = {0};
    rotate->last_resealed[0] = '\0';
    config_crash_at(&rotate->cluster->node_files, "rotate-resealed");
    if (config_identity_new_keys(&arena, ops, &count, &error) != ATL_OK) {
        log_delay(rotate, "cannot create new ticket keys", &error);
        schedule_step(rotate);
        return;
    }
    struct config_op op = rotation_op(&rotate->next_rotation, &arena);
    set_rotation(rotate, ops, count, &op, &arena);
}

static void advance_phase(struct config_rotate *rotate, const struct config_rotation *now,
                          enum config_rotation_phase phase, struct atl_arena *arena)
{
    (void)atl_copy(rotate->by, sizeof rotate->by, now->by);
    rotate->next_rotation =
        (struct config_rotation){.generation = now->generation, .phase = phase, .by = rotate->by};
    if (phase == CONFIG_ROTATION_DROP) {
        reseal_files(rotate);
        return;
    }
    struct config_op op = rotation_op(&rotate->next_rotation, arena);
    set_rotation(rotate, NULL, 0, &op, arena);
}

/* --- steps on this node --- */

static void on_probed(const struct atl_etcd_answer *answer, void *user)
{
    struct config_rotate *rotate = user;
    rotate->probe = NULL;
    if (answer->code != ATL_OK)
        return;
    rotate->is_restarting = false;
    rotate->done = rotate->restart_phase;
    atl_grpc_free(&rotate->own);
}

/* Checks whether the local etcd serves again after its restart. */
static void probe_etcd(struct config_rotate *rotate)
{
    struct config_cluster *cluster = rotate->cluster;
    pid_t pid = config_daemon_pid(&cluster->node_files, "etcd");
    atl_ns since = atl_loop_now(cluster->config->loop) - rotate->restarted_at;
    bool old = cluster->node_files.supervisor != NULL ? pid == 0 || pid == rotate->old_pid
                                                      : since < SYSTEMD_RESTART_TIME;
    if (since > MEMBER_LIMIT) {
        atl_log(ATL_WARNING, "rotation-delayed",
                "this node's etcd does not answer after its restart; see its log");
        rotate->is_restarting = false; /* the phase is applied again */
        if (rotate->probe != NULL)
            atl_etcd_cancel(rotate->probe);
        rotate->probe = NULL;
        atl_grpc_free(&rotate->own);
        return;
    }
    if (old || rotate->probe != NULL)
        return;
    struct atl_buf endpoint ATL_BUF_AT_EXIT = {0};
    config_endpoint_write(cluster->conf.address, CONFIG_ETCD_CLIENT_PORT, &endpoint);
    if (rotate->own == NULL && config_local_etcd_channel(&cluster->node_files, endpoint.data,
                                                         cluster->config->loop, &rotate->own, NULL) != ATL_OK)
        return;
    Etcd__RangeRequest range = ETCD__RANGE_REQUEST__INIT;
    static uint8_t key[] = "/atoll/root";
    range.key = (ProtobufCBinaryData){.data = key, .len = sizeof key - 1};
    rotate->probe = atl_etcd_call(rotate->own, ATL_ETCD_RANGE, &range.base, PROBE_LIMIT, on_probed, rotate);
}

static enum atl_code restart_etcd(struct config_rotate *rotate, const struct config_rotation *done,
                                  struct atl_error *err)
{
    const struct config_node_files *node_files = &rotate->cluster->node_files;
    if (!config_node_files_votes(node_files)) {
        rotate->done = (struct config_rotation){.generation = done->generation, .phase = done->phase};
        return ATL_OK;
    }
    rotate->old_pid = config_daemon_pid(node_files, "etcd");
    ATL_TRY(config_daemon_set(node_files, "etcd", CONFIG_DAEMON_RESTART, err));
    rotate->is_restarting = true;
    rotate->restarted_at = atl_loop_now(rotate->cluster->config->loop);
    rotate->restart_phase = (struct config_rotation){.generation = done->generation, .phase = done->phase};
    return ATL_OK;
}

static enum atl_code reload_seal_key(const struct config_cluster *cluster, struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    return config_store_rekey(cluster->config->store,
                              config_node_files_path(&cluster->node_files, CONFIG_SEAL_FILE, &arena), err);
}

/* corosync-qdevice reads its certificates only when it starts. */
static enum atl_code restart_qdevice(const struct config_cluster *cluster, struct atl_error *err)
{
    return cluster->qdevice == CONFIG_DAEMON_UP
               ? config_daemon_set(&cluster->node_files, "qdevice", CONFIG_DAEMON_RESTART, err)
               : ATL_OK;
}

static const char *const crash_points[CONFIG_ROTATION_PHASES] = {[CONFIG_ROTATION_SPREAD] = "rotate-spread",
                                                                 [CONFIG_ROTATION_USE] = "rotate-used",
                                                                 [CONFIG_ROTATION_DROP] = "rotate-dropped"};

static void apply_phase(struct config_rotate *rotate, const struct config_rotation *now,
                        const struct config_rotation_act *action, struct atl_arena *arena)
{
    struct config_cluster *cluster = rotate->cluster;
    struct atl_error error = {0};
    if (rotate->done.generation == now->generation && rotate->done.phase == now->phase) {
        report_phase(rotate, now, arena);
        return;
    }
    bool applied = action->kind == CONFIG_ROTATE_REPORT;
    bool needs_restart = action->needs_restart || (applied && now->phase != CONFIG_ROTATION_USE);
    enum atl_code code = applied ? ATL_OK : config_secrets_apply(&cluster->node_files, now->phase, &error);
    config_crash_at(&cluster->node_files, crash_points[now->phase]);
    if (code == ATL_OK)
        code = reload_seal_key(cluster, &error);
    if (code == ATL_OK && now->phase == CONFIG_ROTATION_DROP)
        config_cluster_reload(cluster);
    if (code == ATL_OK && now->phase != CONFIG_ROTATION_SPREAD)
        code = restart_qdevice(cluster, &error);
    if (code == ATL_OK && needs_restart)
        code = restart_etcd(rotate, now, &error);
    if (code != ATL_OK)
        log_delay(rotate, "cannot change the secrets on this node", &error);
    else if (!needs_restart)
        report_phase(rotate, now, arena);
}

static void create_next_secrets(struct config_rotate *rotate, const struct config_rotation *now)
{
    const struct config_cluster *cluster = rotate->cluster;
    struct atl_error error = {0};
    const struct config_secrets_options options = {.generation = now->generation,
                                                   .cluster = cluster->conf.cluster,
                                                   .subject = {.node = cluster->node_files.node,
                                                               .address = cluster->conf.address,
                                                               .cluster = cluster->conf.cluster}};
    if (config_secrets_create(&cluster->node_files, &options, &error) != ATL_OK)
        log_delay(rotate, "cannot create new secrets", &error);
    config_crash_at(&cluster->node_files, "rotate-made");
}

static void request_secrets(struct config_rotate *rotate, const struct config_secrets_query *query,
                            enum purpose purpose)
{
    struct atl_error error = {0};
    rotate->purpose = purpose;
    if (config_request_secrets(&rotate->secrets_call, rotate->cluster, query, &error) != ATL_OK)
        log_delay(rotate, "cannot request secrets from another node", &error);
}

/* Returns another node that holds the CA key, round-robin, or NULL. */
static const char *next_key_holder(struct config_rotate *rotate, struct atl_arena *arena)
{
    struct config_corosync *conf = atl_arena_new(arena, struct config_corosync);
    if (config_cluster_conf(rotate->cluster, arena, conf, NULL) != ATL_OK)
        return NULL;
    for (size_t i = 0; i < CONFIG_CA_KEY_HOLDERS && i < conf->count; i++) {
        const struct config_corosync_node *node = &conf->nodes[rotate->turn++ % conf->count];
        if (config_holds_ca_key(conf, node->name) &&
            strcmp(node->name, rotate->cluster->node_files.node) != 0)
            return node->name;
    }
    return NULL;
}

static void catch_up(struct config_rotate *rotate, struct atl_arena *arena)
{
    const char *node = next_key_holder(rotate, arena);
    if (node != NULL)
        request_secrets(rotate, &(const struct config_secrets_query){.node = node, .newer = true},
                        TO_CATCH_UP);
}

/* Installs a generation that the cluster created while this node was offline. */
static enum atl_code install_missed_secrets(struct config_rotate *rotate,
                                            const struct config_secrets *secrets, struct atl_error *err)
{
    struct config_cluster *cluster = rotate->cluster;
    if (secrets->ca.length == 0 || secrets->certificate.length == 0 ||
        secrets->generation <= config_secrets_generation(&cluster->node_files))
        return ATL_OK;
    atl_log(ATL_NOTICE, "secrets",
            "generation %" PRIu64 " of the shared secrets was created while this node was offline",
            secrets->generation);
    ATL_TRY(config_secrets_save_next(&cluster->node_files, secrets, err));
    ATL_TRY(config_secrets_apply(&cluster->node_files, CONFIG_ROTATION_DROP, err));
    ATL_TRY(reload_seal_key(cluster, err));
    if (config_node_files_votes(&cluster->node_files))
        ATL_TRY(config_daemon_set(&cluster->node_files, "etcd", CONFIG_DAEMON_RESTART, err));
    ATL_TRY(config_daemon_set(&cluster->node_files, "corosync", CONFIG_DAEMON_RESTART, err));
    return restart_qdevice(cluster, err);
}

static enum atl_code install_certificate(struct config_rotate *rotate, const struct atl_buf *certificate,
                                         struct atl_error *err)
{
    ATL_TRY(config_node_files_write(&rotate->cluster->node_files, "etcd/node.pem", certificate, err));
    atl_log(ATL_NOTICE, "certificate-renewed", "renewed the certificate of this node's etcd");
    return ATL_OK;
}

static enum atl_code install_renewed(struct config_rotate *rotate, const struct config_secrets *secrets,
                                     struct atl_error *err)
{
    const struct config_node_files *node_files = &rotate->cluster->node_files;
    if (secrets->generation != config_secrets_generation(node_files))
        return ATL_OK; /* a rotation has started, which issues a new certificate anyway */
    if (secrets->ca_key.length > 0)
        ATL_TRY(config_node_files_write(node_files, config_pki_current.key, &secrets->ca_key, err));
    return secrets->certificate.length > 0 ? install_certificate(rotate, &secrets->certificate, err) : ATL_OK;
}

static void on_secrets(enum atl_code code, const struct atl_error *error,
                       const struct config_secrets *secrets, void *user)
{
    struct config_rotate *rotate = user;
    struct atl_error own = {0};
    if (code == ATL_OK && rotate->purpose == TO_ROTATE)
        code = config_secrets_save_next(&rotate->cluster->node_files, secrets, &own);
    else if (code == ATL_OK && rotate->purpose == TO_CATCH_UP)
        code = install_missed_secrets(rotate, secrets, &own);
    else if (code == ATL_OK)
        code = install_renewed(rotate, secrets, &own);
    if (code != ATL_OK && rotate->purpose != TO_CATCH_UP)
        log_delay(rotate, "cannot fetch secrets from another node", own.text[0] != '\0' ? &own : error);
    if (rotate->purpose == TO_ROTATE)
        schedule_step(rotate);
}

/* --- between rotations --- */

static void renew_certificate(struct config_rotate *rotate, bool has_key, struct atl_arena *arena)
{
    const struct config_cluster *cluster = rotate->cluster;
    struct atl_buf csr ATL_BUF_AT_EXIT = {0};
    struct atl_buf certificate ATL_BUF_AT_EXIT = {0};
    struct atl_error error = {0};
    if (!has_key) {
        const char *node = next_key_holder(rotate, arena);
        if (node != NULL)
            request_secrets(rotate, &(const struct config_secrets_query){.node = node}, TO_RENEW);
        return;
    }
    enum atl_code code = config_pki_request(&cluster->node_files, &csr, &error);
    if (code == ATL_OK)
        code = config_pki_sign(&cluster->node_files, &config_pki_current, csr.data,
                               &(const struct config_pki_subject){.node = cluster->node_files.node,
                                                                  .address = cluster->conf.address,
                                                                  .cluster = cluster->conf.cluster},
                               &certificate, &error);
    if (code == ATL_OK)
        code = install_certificate(rotate, &certificate, &error);
    if (code != ATL_OK)
        log_delay(rotate, "cannot renew this node's certificate", &error);
}

static bool has_authority(const struct config_cluster *cluster)
{
    struct config_secrets ours CONFIG_SECRETS_AT_EXIT = {.generation = 0};
    return config_secrets_read(&cluster->node_files, false, &ours, NULL) == ATL_OK && ours.ca_key.length > 0;
}

static void check_renewals(struct config_rotate *rotate, const struct config_rotation_view *view,
                           struct atl_arena *arena)
{
    const struct config_cluster *cluster = rotate->cluster;
    struct config_corosync *conf = atl_arena_new(arena, struct config_corosync);
    atl_ns now = atl_loop_now(cluster->config->loop);
    if (now < rotate->upkeep_at || config_cluster_conf(cluster, arena, conf, NULL) != ATL_OK)
        return;
    rotate->upkeep_at = now + UPKEEP_EVERY;
    int64_t wall = atl_clock_wall_seconds();
    bool has_key = has_authority(cluster);
    bool wants_key = !has_key && config_holds_ca_key(conf, cluster->node_files.node);
    if (wants_key || config_pki_due(&cluster->node_files, "etcd/node.pem", wall)) {
        renew_certificate(rotate, has_key, arena);
    } else if (view->nodes[0].online && strcmp(view->nodes[0].name, view->self) == 0 &&
               config_pki_due(&cluster->node_files, config_pki_current.cert, wall)) {
        struct config_op op = config_rotation_begin_op(cluster, arena);
        set_rotation(rotate, NULL, 0, &op, arena);
    }
}

static void run_action(struct config_rotate *rotate, const struct config_rotation_view *view,
                       const struct config_rotation_act *next, struct atl_arena *arena)
{
    const struct config_rotation *now = &view->rotation;
    switch (next->kind) {
    case CONFIG_ROTATE_NOTHING:
        if (now->phase == CONFIG_ROTATION_DONE)
            check_renewals(rotate, view, arena);
        break;
    case CONFIG_ROTATE_CREATE:
        create_next_secrets(rotate, now);
        break;
    case CONFIG_ROTATE_FETCH:
        request_secrets(
            rotate, &(const struct config_secrets_query){.node = next->node, .generation = now->generation},
            TO_ROTATE);
        break;
    case CONFIG_ROTATE_APPLY:
    case CONFIG_ROTATE_REPORT:
        apply_phase(rotate, now, next, arena);
        break;
    case CONFIG_ROTATE_ADVANCE:
        advance_phase(rotate, now, next->phase, arena);
        break;
    case CONFIG_ROTATE_TAKE_OVER: {
        struct config_op op = config_rotation_begin_op(rotate->cluster, arena);
        set_rotation(rotate, NULL, 0, &op, arena);
        break;
    }
    case CONFIG_ROTATE_CATCH_UP:
        catch_up(rotate, arena);
        break;
    }
}

static void run_next_step(struct config_rotate *rotate)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct config_rotation_view view;
    if (!config_rotation_view_read(rotate->cluster, &arena, &view))
        return;
    struct config_rotation_act next = config_rotation_next(&view);
    run_action(rotate, &view, &next, &arena);
    if (view.rotation.phase != CONFIG_ROTATION_DONE)
        schedule_step(rotate);
}

/* The tree is read-only or unreachable. The cause may be that the other nodes have newer secrets. */
static void recover_while_read_only(struct config_rotate *rotate)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    atl_ns now = atl_loop_now(rotate->cluster->config->loop);
    if (rotate->lost_since == 0)
        rotate->lost_since = now;
    if (now - rotate->lost_since < LOST_AFTER)
        return;
    rotate->lost_since = now;
    if (config_pki_due(&rotate->cluster->node_files, "etcd/node.pem", atl_clock_wall_seconds()))
        renew_certificate(rotate, has_authority(rotate->cluster),
                          &arena); /* expired while all nodes were off */
    else
        catch_up(rotate, &arena);
}

void config_rotation_saw_witness(struct config_cluster *cluster)
{
    cluster->rotate->witness_seen_at = atl_loop_now(cluster->config->loop);
}

void config_rotate_tick(struct config_rotate *rotate, bool writable)
{
    if (config_cluster_membership(rotate->cluster)->qdevice_votes > 0)
        config_rotation_saw_witness(rotate->cluster);
    if (rotate->is_restarting) {
        probe_etcd(rotate);
        schedule_step(rotate);
        return;
    }
    if (rotate->is_storing || rotate->secrets_call.call != NULL)
        return;
    if (!writable) {
        recover_while_read_only(rotate);
        return;
    }
    rotate->lost_since = 0;
    run_next_step(rotate);
}
