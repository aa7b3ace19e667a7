/* The verbs that configure and query FRR; see routing.h. */
#include "apply/routing.h"

#include <errno.h>
#include <net/if.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "atoll/sdn/v1/root.msg.h"
#include "core/zones/frr.h"
#include "io/fs.h"
#include "io/process.h"
#include "tool/unit.h"

#define CONFIG_PATH   "/etc/frr/frr.conf"
#define DAEMONS_PATH  "/etc/frr/daemons"
#define INIT_SCRIPT   "/usr/lib/frr/frrinit.sh"
#define RELOAD_SCRIPT "/usr/lib/frr/frr-reload.py"
constexpr atl_ns CONTROL_TIMEOUT = 100 * ATL_SECOND;
constexpr atl_ns QUERY_TIMEOUT = 8 * ATL_SECOND;
constexpr int FILE_MAX = 4 << 20;
constexpr int CAPTURE = 16384;
constexpr int ANSWER_MAX = 6 << 20;

/* A missing file counts as empty. */
static enum atl_code read_text(struct sdn_call *call, const char *path, const char **ret_text,
                               struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf content = {0};
    enum atl_code code = access(path, F_OK) == 0 ? atl_fs_read(path, FILE_MAX, NULL, &content, err) : ATL_OK;
    *ret_text = atl_arena_strdup(call->arena, content.data ?: "");
    return code;
}

static enum atl_code write_text(const char *path, const char *text, struct atl_error *err)
{
    const struct passwd *user = getpwnam("frr");
    ATL_TRY(
        atl_fs_replace(path, text, strlen(text), &(const struct atl_fs_replace_options){.mode = 0640}, err));
    if (user != NULL && lchown(path, user->pw_uid, user->pw_gid) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot give %s to the user frr: %s", path, strerror(errno));
    return ATL_OK;
}

/* vtysh prints the line that it rejects to either stream. */
static enum atl_code run(const char *const *argv, const char *what, struct atl_error *err)
{
    const struct atl_process_options options = {
        .argv = argv, .capture = CAPTURE, .timeout = CONTROL_TIMEOUT, .merges_errors = true};
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    struct atl_error cause = {0};
    if (atl_process_run(&options, &output, NULL, &cause) == ATL_OK)
        return ATL_OK;
    while (output.length > 0 && output.data[output.length - 1] == '\n')
        output.data[--output.length] = '\0';
    const char *last = output.length > 0 ? strrchr(output.data, '\n') : NULL;
    return atl_fail(err, ATL_E_STATE, NULL, "%s: %s", what,
                    output.length == 0 ? cause.text : (last != NULL ? last + 1 : output.data));
}

static bool is_running(void)
{
    return run((const char *const[]){INIT_SCRIPT, "status", NULL}, "", NULL) == ATL_OK;
}

/* The daemons that are enabled but do not run yet get the file from watchfrr; the others get the difference.
 */
static enum atl_code start_daemons(bool has_new_daemons, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (!has_new_daemons && is_running())
        return run((const char *const[]){RELOAD_SCRIPT, "--reload", "--stdout", "--log-level", "error",
                                         CONFIG_PATH, NULL},
                   "FRR did not take the configuration", err);
    if (atl_unit_has_systemd())
        return run(ATL_UNIT_CONTROL(&arena, ATL_UNIT_RELOAD_OR_RESTART, "frr.service").argv,
                   "cannot start FRR", err);
    const bool has_watchdog =
        run((const char *const[]){"vtysh", "-d", "watchfrr", "-c", "show watchfrr", NULL}, "", NULL) ==
        ATL_OK;
    return run((const char *const[]){INIT_SCRIPT, has_watchdog ? "reload" : "start", NULL},
               "cannot start FRR", err);
}

static enum atl_code check_text(struct sdn_call *call, const char *text, struct atl_error *err)
{
    const char *path = atl_arena_format(call->arena, "%s/frr.conf.new", call->state_folder);
    enum atl_code code = atl_fs_replace(path, text, strlen(text), NULL, err);
    if (code == ATL_OK)
        code = run((const char *const[]){"vtysh", "--dryrun", "--inputfile", path, NULL},
                   "FRR rejects a line; check /etc/frr/frr.conf.local", err);
    (void)unlink(path);
    return code;
}

static bool has_link(const char *name)
{
    return if_nametoindex(name) != 0;
}

/* Fails if FRR does not route on a link that exists. */
static enum atl_code check_running(struct sdn_call *call, const char *text, struct atl_error *err)
{
    const struct atl_process_options options = {
        .argv = (const char *const[]){"vtysh", "-c", "show running-config", NULL},
        .capture = ANSWER_MAX,
        .timeout = QUERY_TIMEOUT};
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    struct atl_error cause = {0};
    if (sdn_frr_find_unrouted_link(text, "", has_link, call->arena) == NULL)
        return ATL_OK;
    if (atl_process_run(&options, &output, NULL, &cause) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL, "FRR does not answer: %s", cause.text);
    const char *link = sdn_frr_find_unrouted_link(text, output.data ?: "", has_link, call->arena);
    return link == NULL ? ATL_OK : atl_fail(err, ATL_E_STATE, NULL, "FRR does not route on %s yet", link);
}

/* The note tells a later call that the daemons may not have the file yet. */
static enum atl_code install_text(struct sdn_call *call, const char *old, const char *text, bool is_needed,
                                  struct atl_error *err)
{
    const char *note = atl_arena_format(call->arena, "%s/frr.unfinished", call->run_folder);
    const char *daemons = NULL;
    ATL_TRY(read_text(call, DAEMONS_PATH, &daemons, err));
    const char *enabled = sdn_frr_daemons(daemons, text, call->arena);
    const bool has_new_daemons = strcmp(enabled, daemons) != 0;
    const bool was_running = is_needed && !has_new_daemons && is_running();
    if (!has_new_daemons && strcmp(old, text) == 0 && access(note, F_OK) != 0 &&
        (!is_needed || (was_running && check_running(call, text, NULL) == ATL_OK)))
        return ATL_OK;
    ATL_TRY(check_text(call, text, err));
    ATL_TRY(atl_fs_replace(note, "", 0, NULL, err));
    ATL_TRY(write_text(CONFIG_PATH, text, err));
    if (has_new_daemons)
        ATL_TRY(write_text(DAEMONS_PATH, enabled, err));
    ATL_TRY(start_daemons(has_new_daemons, err));
    (void)unlink(note);
    /* Daemons that have just started may still be reading the file. */
    return was_running ? check_running(call, text, err) : ATL_OK;
}

enum atl_code sdn_verb_routing(struct sdn_call *call, const ProtobufCMessage *input, struct atl_error *err)
{
    const Atoll__Sdn__V1__Routing *routing = (const void *)input;
    const bool is_needed = sdn_routing_is_needed(routing);
    const char *old = NULL;
    const char *local = NULL;
    const char *text = NULL;
    ATL_TRY(read_text(call, CONFIG_PATH, &old, err));
    if (!is_needed && (strstr(old, SDN_FRR_MARK) == NULL || access(INIT_SCRIPT, X_OK) != 0))
        return ATL_OK;
    if (access(INIT_SCRIPT, X_OK) != 0 || access(RELOAD_SCRIPT, X_OK) != 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "controllers and fabrics need FRR; run apt install frr frr-pythontools");
    if (!sdn_frr_may_replace(old))
        return atl_fail(err, ATL_E_STATE, NULL,
                        CONFIG_PATH " has a configuration of its own; move that to " CONFIG_PATH ".local");
    ATL_TRY(sdn_frr_text(routing, call->arena, &text, err));
    ATL_TRY(read_text(call, CONFIG_PATH ".local", &local, err));
    return install_text(call, old, atl_arena_format(call->arena, "%s%s", text, local), is_needed, err);
}

static enum atl_code ask(struct sdn_call *call, const char *command, Atoll__Sdn__V1__RoutingAnswer *answer,
                         struct atl_error *err)
{
    const struct atl_process_options options = {.argv = (const char *const[]){"vtysh", "-c", command, NULL},
                                                .capture = ANSWER_MAX,
                                                .timeout = QUERY_TIMEOUT};
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    struct atl_error cause = {0};
    if (atl_process_run(&options, &output, NULL, &cause) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL, "FRR does not answer: %s", cause.text);
    if (output.length >= ANSWER_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the list is too long; run vtysh -c '%s' on the node",
                        command);
    pb_sdn_routing_answer_add_json(answer, call->arena, NULL,
                                   atl_arena_strdup(call->arena, output.data ?: ""));
    return ATL_OK;
}

enum atl_code sdn_verb_routing_query(struct sdn_call *call, const ProtobufCMessage *input,
                                     struct atl_error *err)
{
    const Atoll__Sdn__V1__RoutingQuery *query = (const void *)input;
    const char *subject = query->subject;
    auto answer = pb_sdn_routing_answer_new(call->arena);
    call->result = &answer->base;
    if (strcmp(subject, "vnet-hosts") == 0)
        return ask(call,
                   atl_arena_format(call->arena, "show evpn arp-cache vni %" PRIu32 " json", query->vni),
                   answer, err);
    if (strcmp(subject, "ospf-neighbors") == 0)
        return ask(call, "show ip ospf neighbor json", answer, err);
    if (strcmp(subject, "ospf-routes") == 0)
        return ask(call, "show ip route ospf json", answer, err);
    if (strcmp(subject, "openfabric-neighbors") == 0)
        return ask(call, "show openfabric neighbor detail json", answer, err);
    const bool is_zone = strcmp(subject, "zone-routes") == 0;
    if (is_zone && query->zone == NULL)
        return atl_fail(err, ATL_E_INVALID, "zone", "the query needs a zone");
    const char *scope = is_zone ? atl_arena_format(call->arena, "vrf vrf_%s", query->zone) : "openfabric";
    ATL_TRY(ask(call, atl_arena_format(call->arena, "show ip route %s json", scope), answer, err));
    return ask(call, atl_arena_format(call->arena, "show ipv6 route %s json", scope), answer, err);
}
