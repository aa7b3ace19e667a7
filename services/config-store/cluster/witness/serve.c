/* `atoll-witness serve`: runs etcd and corosync-qnetd and keeps their certificates current. */
#include <errno.h>
#include <json-c/json.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/crash.h"
#include "cluster/local_etcd.h"
#include "cluster/secrets/pki.h"
#include "cluster/witness/witness.h"
#include "io/log.h"
#include "io/process.h"
#include "rest/peer.h"

constexpr atl_ns TICK = 500 * ATL_MS;
constexpr atl_ns SYNC_EVERY = 2 * ATL_SECOND;
constexpr atl_ns RESTART_DELAY = ATL_SECOND; /* after a program has exited unexpectedly */
constexpr atl_ns END_LIMIT = 10 * ATL_SECOND;
constexpr atl_ns BACK_LIMIT = 20 * ATL_SECOND;
constexpr int ANSWER_SECONDS = 5;
constexpr int ARGS_MAX = 8;

struct program {
    struct serve_op *serve_op;
    const char *name;
    const char *argv[ARGS_MAX];
    struct atl_process *process; /* NULL: not running */
    atl_ns begin_at;
};

struct serve_op {
    const struct config_witness_options *options;
    struct config_node_files node_files;
    struct atl_loop *loop;
    bool has_conf;
    struct config_witness_conf conf;
    char *etcd_yml;
    char *etcd_dir;
    char *qnetd_dir;
    struct program etcd;
    struct program qnetd;
    atl_ns sync_at;
    size_t turn; /* round-robin index of the gateway to poll */
    char last_error[ATL_TEXT_MAX];
    /* new certificates are installed, but etcd does not serve with them yet */
    bool is_restarting;
    uint64_t generation;
    enum config_rotation_phase phase;
    atl_ns changed_at;
};

/* Logs a failure unless it is the same as the previous one. */
static void log_failure(struct serve_op *serve_op, const char *what, const char *why)
{
    if (strcmp(serve_op->last_error, why) == 0)
        return;
    (void)atl_copy(serve_op->last_error, sizeof serve_op->last_error, why);
    atl_log(ATL_WARNING, "witness", "%s: %s; trying again", what, why);
}

/* --- the two programs --- */

static void on_end(const struct atl_process_end *end, void *user)
{
    struct program *program = user;
    program->process = NULL;
    atl_log(ATL_NOTICE, "witness-program", "%s ended, %s %d", program->name,
            end->signal != 0 ? "signal" : "exit code", end->signal != 0 ? end->signal : end->exit_status);
}

static void ensure_running(struct program *program)
{
    struct atl_error error = {0};
    atl_ns now = atl_clock_monotonic();
    if (program->process != NULL || now < program->begin_at)
        return;
    const struct atl_process_options options = {.argv = program->argv};
    program->begin_at = now + RESTART_DELAY;
    if (atl_process_start(program->serve_op->loop, &options, on_end, program, &program->process, &error) !=
        ATL_OK)
        log_failure(program->serve_op, program->name, error.text);
}

static bool has_exited(void *user)
{
    const struct program *program = user;
    return program->process == NULL;
}

static void stop_program(struct program *program)
{
    if (program->process != NULL)
        atl_process_signal(program->process, SIGTERM);
    (void)atl_loop_wait_for(program->serve_op->loop, has_exited, program, END_LIMIT);
    atl_process_free(program->process);
    program->process = NULL;
    program->begin_at = 0;
}

/* --- installing the files of `join` --- */

static enum atl_code copy_file(const struct config_node_files *from, const struct config_node_files *to,
                               const char *name, struct atl_error *err)
{
    struct atl_buf content ATL_BUF_AT_EXIT = {0};
    enum atl_code code = config_node_files_read(from, name, &content, err);
    if (code == ATL_OK)
        code = config_node_files_write(to, name, &content, err);
    if (content.data != NULL)
        explicit_bzero(content.data, content.capacity);
    return code;
}

/* Can be repeated after a crash: DIR/next is emptied last, starting with the file that marks it complete. */
static enum atl_code install_next(struct serve_op *serve_op, const struct config_node_files *next,
                                  struct atl_error *err)
{
    static const char *const files[] = {"etcd/node.key", "etcd/node.pem", "etcd/ca.pem", CONFIG_ETCD_YML,
                                        CONFIG_WITNESS_CONF};
    stop_program(&serve_op->etcd);
    stop_program(&serve_op->qnetd);
    serve_op->has_conf = false;
    serve_op->is_restarting = false;
    enum atl_code code = config_node_files_empty(&serve_op->node_files, "etcd", err);
    config_crash_at(&serve_op->node_files, "take-emptied");
    for (size_t i = 0; i < ATL_COUNT(files) && code == ATL_OK; i++)
        code = copy_file(next, &serve_op->node_files, files[i], err);
    if (code != ATL_OK)
        return code;
    config_crash_at(&serve_op->node_files, "take-copied");
    config_node_files_remove(next, CONFIG_WITNESS_CONF);
    config_crash_at(&serve_op->node_files, "take-decided");
    code = config_node_files_empty(&serve_op->node_files, "next", err);
    config_crash_at(&serve_op->node_files, "take-done");
    return code;
}

/* Empties DIR/next after a crash in the last step above, unless a new `join` is filling it. */
static enum atl_code clear_installed(const struct serve_op *serve_op, struct atl_error *err)
{
    struct atl_buf ours ATL_BUF_AT_EXIT = {0};
    struct atl_buf leftover ATL_BUF_AT_EXIT = {0};
    char *conf ATL_FREE_AT_EXIT = atl_format("%s/next/" CONFIG_WITNESS_CONF, serve_op->node_files.dir);
    bool is_installed =
        access(conf, F_OK) != 0 &&
        config_node_files_read(&serve_op->node_files, "etcd/node.key", &ours, NULL) == ATL_OK &&
        config_node_files_read(&serve_op->node_files, "next/etcd/node.key", &leftover, NULL) == ATL_OK &&
        ours.length == leftover.length && memcmp(ours.data, leftover.data, ours.length) == 0;
    if (ours.data != NULL)
        explicit_bzero(ours.data, ours.capacity);
    if (leftover.data != NULL)
        explicit_bzero(leftover.data, leftover.capacity);
    return is_installed ? config_node_files_empty(&serve_op->node_files, "next", err) : ATL_OK;
}

static enum atl_code install_next_if_ready(struct serve_op *serve_op, struct atl_error *err)
{
    char *dir ATL_FREE_AT_EXIT = atl_format("%s/next", serve_op->node_files.dir);
    char *conf ATL_FREE_AT_EXIT = atl_format("%s/%s", dir, CONFIG_WITNESS_CONF);
    const struct config_node_files next = {.dir = dir};
    return access(conf, F_OK) == 0 ? install_next(serve_op, &next, err) : ATL_OK;
}

static enum atl_code load_config(struct serve_op *serve_op, struct atl_error *err)
{
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    struct atl_error why = {0};
    enum atl_code code = config_node_files_read(&serve_op->node_files, CONFIG_WITNESS_CONF, &text, &why);
    if (code == ATL_E_ABSENT)
        return ATL_OK; /* not admitted yet */
    if (code == ATL_OK)
        code = config_witness_conf_read(text.data ?: "", &serve_op->conf, &why);
    if (code != ATL_OK)
        return atl_fail_as(err, code, NULL, why.text, why.coding);
    serve_op->has_conf = true;
    atl_log(ATL_NOTICE, "witness", "witness of cluster '%s', at %s", serve_op->conf.cluster,
            serve_op->conf.address);
    return ATL_OK;
}

static enum atl_code save_config(struct serve_op *serve_op, struct atl_error *err)
{
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    config_witness_conf_write(&serve_op->conf, &text);
    return config_node_files_write(&serve_op->node_files, CONFIG_WITNESS_CONF, &text, err);
}

static enum atl_code wipe_data(const struct serve_op *serve_op, struct atl_error *err)
{
    ATL_TRY(config_node_files_empty(&serve_op->node_files, "etcd", err));
    return config_node_files_empty(&serve_op->node_files, "qnetd", err);
}

/* --- certificates --- */

static enum atl_code leave_cluster(struct serve_op *serve_op, struct atl_error *err)
{
    atl_log(ATL_NOTICE, "witness", "the cluster removed this witness");
    stop_program(&serve_op->etcd);
    stop_program(&serve_op->qnetd);
    config_node_files_remove(&serve_op->node_files, CONFIG_WITNESS_CONF);
    config_crash_at(&serve_op->node_files, "quit-decided");
    serve_op->has_conf = false;
    serve_op->is_restarting = false;
    return wipe_data(serve_op, err);
}

static enum atl_code write_text(struct serve_op *serve_op, const char *file, const char *content,
                                struct atl_error *err)
{
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    atl_buf_text(&text, content);
    return config_node_files_write(&serve_op->node_files, file, &text, err);
}

static enum atl_code install_certificates(struct serve_op *serve_op, struct json_object *data,
                                          struct atl_error *err)
{
    const char *ca = atl_peer_text(data, "ca");
    const char *certificate = atl_peer_text(data, "certificate");
    struct json_object *generation = NULL;
    struct json_object *phase = NULL;
    if (ca == NULL || certificate == NULL || !json_object_object_get_ex(data, "generation", &generation) ||
        !json_object_object_get_ex(data, "phase", &phase))
        return ATL_OK; /* no new certificates */
    int number = json_object_get_int(phase);
    if (number <= CONFIG_ROTATION_DONE || number >= CONFIG_ROTATION_PHASES)
        return atl_fail(err, ATL_E_STATE, NULL, "the answer has an invalid phase");
    enum atl_code code = write_text(serve_op, "etcd/ca.pem", ca, err);
    config_crash_at(&serve_op->node_files, "renew-ca");
    if (code == ATL_OK)
        code = write_text(serve_op, "etcd/node.pem", certificate, err);
    if (code != ATL_OK)
        return code;
    config_crash_at(&serve_op->node_files, "renew-certificate");
    stop_program(&serve_op->etcd);
    stop_program(&serve_op->qnetd);
    serve_op->is_restarting = true;
    serve_op->generation = json_object_get_uint64(generation);
    serve_op->phase = (enum config_rotation_phase)number;
    serve_op->changed_at = atl_clock_monotonic();
    return ATL_OK;
}

static enum atl_code update_gateways(struct serve_op *serve_op, struct json_object *data,
                                     struct atl_error *err)
{
    struct json_object *list = NULL;
    struct config_witness_conf next = serve_op->conf;
    struct config_gateway gateway;
    size_t length = 0;
    if (!json_object_object_get_ex(data, "gateway", &list) || !json_object_is_type(list, json_type_array))
        return ATL_OK;
    for (size_t i = 0; i < json_object_array_length(list); i++) {
        const char *text = json_object_get_string(json_object_array_get_idx(list, i));
        if (text == NULL || length + strlen(text) + 2 > sizeof next.gateways)
            continue;
        length += (size_t)snprintf(next.gateways + length, sizeof next.gateways - length, "%s%s",
                                   length > 0 ? "," : "", text);
    }
    if (length == 0 || strcmp(next.gateways, serve_op->conf.gateways) == 0 ||
        strpbrk(next.gateways, " \n") != NULL || config_witness_gateway(&next, 0, &gateway, err) != ATL_OK)
        return ATL_OK;
    serve_op->conf = next;
    return save_config(serve_op, err);
}

/* --- polling the nodes --- */

static void add_number(struct atl_peer *peer, const char *name, uint64_t number)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%" PRIu64, number);
    atl_peer_param(peer, name, text);
}

static enum atl_code request_sync(struct serve_op *serve_op, struct json_object **ret_data,
                                  struct atl_error *err)
{
    struct config_gateway gateway;
    struct atl_buf csr ATL_BUF_AT_EXIT = {0};
    ATL_TRY(config_witness_gateway(&serve_op->conf, serve_op->turn++, &gateway, err));
    ATL_TRY(config_pki_request(&serve_op->node_files, &csr, err));
    struct atl_peer *peer = atl_peer_new(gateway.endpoint, gateway.fingerprint);
    atl_peer_limit(peer, ANSWER_SECONDS);
    atl_peer_param(peer, "csr", csr.data);
    add_number(peer, "generation", serve_op->conf.generation);
    add_number(peer, "phase", serve_op->conf.phase);
    if (config_pki_due(&serve_op->node_files, "etcd/node.pem", atl_clock_wall_seconds()))
        atl_peer_param(peer, "renew", "1");
    enum atl_code code = atl_peer_post(peer, "/cluster/config/sync-witness", ret_data, err);
    atl_peer_free(&peer);
    return code;
}

static enum atl_code sync_with_nodes(struct serve_op *serve_op, struct atl_error *err)
{
    struct json_object *data = NULL;
    struct json_object *gone = NULL;
    ATL_TRY(request_sync(serve_op, &data, err));
    enum atl_code code = ATL_OK;
    if (json_object_object_get_ex(data, "gone", &gone) && json_object_get_boolean(gone)) {
        code = leave_cluster(serve_op, err);
    } else {
        code = update_gateways(serve_op, data, err);
        if (code == ATL_OK)
            code = install_certificates(serve_op, data, err);
    }
    json_object_put(data);
    return code;
}

/* The phase is complete when etcd serves with the new certificates. Only then may another member restart. */
static enum atl_code poll_etcd(struct serve_op *serve_op, struct atl_error *err)
{
    struct atl_buf endpoint ATL_BUF_AT_EXIT = {0};
    struct atl_grpc *channel = NULL;
    config_endpoint_write(serve_op->conf.address, CONFIG_ETCD_CLIENT_PORT, &endpoint);
    ATL_TRY(config_local_etcd_channel(&serve_op->node_files, endpoint.data, serve_op->loop, &channel, err));
    bool serves = config_local_etcd_state(channel, serve_op->loop) == CONFIG_ETCD_SERVING;
    atl_grpc_free(&channel);
    if (!serves) {
        if (atl_clock_monotonic() - serve_op->changed_at > BACK_LIMIT)
            serve_op->is_restarting = false; /* the next poll fetches the certificates again */
        return ATL_OK;
    }
    serve_op->is_restarting = false;
    serve_op->conf.generation = serve_op->generation;
    serve_op->conf.phase = serve_op->phase;
    serve_op->sync_at = 0;
    atl_log(ATL_NOTICE, "witness", "certificates of generation %" PRIu64 ": completed phase '%s'",
            serve_op->generation, config_rotation_phase_to_text(serve_op->phase));
    return save_config(serve_op, err);
}

/* --- the rounds --- */

static enum atl_code run_round(struct serve_op *serve_op, struct atl_error *err)
{
    ATL_TRY(install_next_if_ready(serve_op, err));
    if (!serve_op->has_conf)
        ATL_TRY(load_config(serve_op, err));
    if (!serve_op->has_conf)
        return ATL_OK;
    ensure_running(&serve_op->etcd);
    ensure_running(&serve_op->qnetd);
    if (serve_op->is_restarting)
        return poll_etcd(serve_op, err);
    if (atl_clock_monotonic() < serve_op->sync_at)
        return ATL_OK;
    serve_op->sync_at = atl_clock_monotonic() + SYNC_EVERY;
    return sync_with_nodes(serve_op, err);
}

static volatile sig_atomic_t ended;

static void on_signal(int)
{
    ended = 1;
}

/* A round may block on a node's answer: no step is urgent, and both programs run independently. */
static void run_until_signal(struct serve_op *serve_op)
{
    while (ended == 0) {
        struct atl_error error = {0};
        if (run_round(serve_op, &error) != ATL_OK)
            log_failure(serve_op, "cannot synchronise with the cluster", error.text);
        atl_ns until = atl_clock_monotonic() + TICK;
        while (ended == 0 && atl_clock_monotonic() < until)
            atl_loop_step(serve_op->loop, until - atl_clock_monotonic());
    }
}

static void set_programs(struct serve_op *serve_op)
{
    const char *const end_with_us[] = {"setpriv", "--pdeathsig", "KILL"};
    serve_op->etcd = (struct program){.serve_op = serve_op, .name = "etcd"};
    serve_op->qnetd = (struct program){.serve_op = serve_op, .name = "corosync-qnetd"};
    for (size_t i = 0; i < ATL_COUNT(end_with_us); i++)
        serve_op->etcd.argv[i] = serve_op->qnetd.argv[i] = end_with_us[i];
    const char *const etcd[] = {"etcd", "--config-file", serve_op->etcd_yml};
    const char *const qnetd[] = {serve_op->options->launcher, "qnetd", serve_op->etcd_dir,
                                 serve_op->qnetd_dir};
    memcpy(serve_op->etcd.argv + ATL_COUNT(end_with_us), etcd, sizeof etcd);
    memcpy(serve_op->qnetd.argv + ATL_COUNT(end_with_us), qnetd, sizeof qnetd);
}

static enum atl_code create_folders(const struct serve_op *serve_op, struct atl_error *err)
{
    const char *const folders[] = {serve_op->node_files.dir, serve_op->etcd_dir, serve_op->qnetd_dir};
    char *conf ATL_FREE_AT_EXIT = atl_format("%s/" CONFIG_WITNESS_CONF, serve_op->node_files.dir);
    for (size_t i = 0; i < ATL_COUNT(folders); i++)
        if (mkdir(folders[i], 0700) != 0 && errno != EEXIST)
            return atl_fail(err, ATL_E_IO, NULL, "cannot create '%s': %s", folders[i], strerror(errno));
    if (access(conf, F_OK) != 0 && errno == ENOENT)
        return wipe_data(serve_op, err); /* complete an interrupted removal */
    return clear_installed(serve_op, err);
}

enum atl_code config_witness_serve(const struct config_witness_options *options, struct atl_error *err)
{
    char *etcd_dir ATL_FREE_AT_EXIT = atl_format("%s/etcd", options->state_dir);
    char *qnetd_dir ATL_FREE_AT_EXIT = atl_format("%s/qnetd", options->state_dir);
    char *yml ATL_FREE_AT_EXIT = atl_format("%s/etcd.yml", etcd_dir);
    struct serve_op serve_op = {.options = options,
                                .node_files = {.dir = options->state_dir, .crash_file = options->crash_file},
                                .etcd_yml = yml,
                                .etcd_dir = etcd_dir,
                                .qnetd_dir = qnetd_dir};
    ATL_TRY(create_folders(&serve_op, err));
    const struct sigaction action = {.sa_handler = on_signal};
    (void)sigaction(SIGTERM, &action, NULL); /* cannot fail for a valid signal */
    (void)sigaction(SIGINT, &action, NULL);
    (void)signal(SIGPIPE, SIG_IGN);
    serve_op.loop = atl_loop_new();
    set_programs(&serve_op);
    run_until_signal(&serve_op);
    stop_program(&serve_op.qnetd);
    stop_program(&serve_op.etcd);
    atl_loop_free(serve_op.loop);
    return ATL_OK;
}
