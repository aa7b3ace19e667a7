/* Moves a guest between two sites: by the remote migration, or from Proxmox VE by the import. */
#include "atoll/site/v1/site.msg.h"
#include "core/proposal.h"
#include "core/settings.h"
#include "io/random.h"
#include "io/wait.h"
#include "pure/pack.h"
#include "pure/storage_map.h"
#include "pure/text.h"
#include "worker/api.h"
#include "worker/move_tunnel.h"

#define TOKEN_PATH " /access/users/{userid}/token/{tokenid}"

enum { TOKEN_LIFE_S = 7 * 24 * 3600, CHECK_TOKEN_LIFE_S = 600, CHECK_TIMEOUT_S = 40 };

struct end {
    struct site_api api;
    json_object *link;   /* GET /sites/NAME; NULL for this cluster */
    json_object *status; /* GET /cluster/status */
    const char *gateway; /* the node that answers */
};

struct move {
    struct site_scratch scratch;
    const Atoll__Site__V1__MoveRequest *in;
    struct end from, to;
    struct site_guest guest;
    bool is_import;
    struct site_tunnel_move tunnel; /* its guest is NULL unless the move takes this way */
    Atoll__Site__V1__MoveProposal *proposal;
    struct site_address address; /* the other end connects to it */
    const char *fingerprint;
    bool is_reached; /* no problem with the address is known */
    struct atl_param token_user, token_name;
};

static void move_done(struct move *move)
{
    site_scratch_done(&move->scratch);
}

static void add_problem(struct move *move, const char *text)
{
    pb_site_move_proposal_add_problems(move->proposal, &move->scratch.arena, NULL,
                                       atl_arena_strdup(&move->scratch.arena, text));
}

static enum atl_code open_end(struct atl_oneshot *call, struct move *move, const char *site, struct end *end,
                              struct atl_error *err)
{
    const struct site_api here = site_api_of(call, &move->scratch, NULL);
    end->api = site_api_of(call, &move->scratch, site);
    ATL_TRY(site_api_require_admin(&end->api, err));
    ATL_TRY(site_api_call(&end->api, "GET /cluster/status", NULL, &end->status, err));
    end->gateway = atl_json_text(atl_json_find(end->status, "local", "1"), "name");
    return end->api.site != NULL
               ? site_api_call(&here, "GET /sites/{site}", SITE_PARAMS({"site", site}), &end->link, err)
               : ATL_OK;
}

static enum atl_code propose_id(struct move *move, struct atl_error *err)
{
    json_object *guests = NULL;
    json_object *next = NULL;
    const uint32_t wanted = move->in->has_target_vmid ? move->in->target_vmid : move->in->vmid;
    pb_site_move_proposal_set_target_vmid(move->proposal, wanted);
    if (move->is_import && wanted != move->in->vmid)
        add_problem(move, "a guest from Proxmox VE keeps its id");
    ATL_TRY(site_api_index_guests(&move->to.api, &guests, err));
    if (site_guest_find(&move->to.api, guests, wanted).node == NULL)
        return ATL_OK;

    if (move->in->has_target_vmid || move->is_import) {
        add_problem(
            move, atl_arena_format(&move->scratch.arena, "the target already has a guest %" PRIu32, wanted));
        return ATL_OK;
    }
    ATL_TRY(site_api_call(&move->to.api, "GET /cluster/nextid", NULL, &next, err));
    move->proposal->target_vmid = (uint32_t)json_object_get_int(next);
    return ATL_OK;
}

/* Asks the node that will connect. A site of an older version lacks the method, and finds out in the move. */
static void check_address(struct move *move)
{
    const struct end *caller = move->is_import ? &move->to : &move->from;
    const char *node = move->is_import ? caller->gateway : move->guest.node;
    struct atl_arena *arena = &move->scratch.arena;
    struct atl_error error = {0};
    json_object *result = NULL;
    const enum atl_code code =
        site_api_call(&caller->api, "GET /nodes/{node}/query-site-address",
                      SITE_PARAMS({"node", node}, {"address", move->address.authority},
                                  {"fingerprint", move->fingerprint[0] != '\0' ? move->fingerprint : NULL}),
                      &result, &error);
    if (code != ATL_OK && code != ATL_E_UNIMPLEMENTED)
        add_problem(move, atl_arena_format(arena, "node %s cannot test the address: %s", node, error.text));
    else if (code == ATL_OK && !json_object_get_boolean(atl_json_get(result, "reached")))
        add_problem(
            move,
            atl_arena_format(
                arena, "node %s cannot reach the other site at %s: %s; the option 'address' sets another one",
                node, move->address.authority, atl_json_text(result, "error")));
}

/* The link's own address is known to work from outside, so it beats the one that the node reports. */
static enum atl_code propose_address(struct move *move, const struct end *end, const char *node,
                                     struct atl_error *err)
{
    json_object *nodes = NULL;
    ATL_TRY(site_api_call(&end->api, "GET /nodes", NULL, &nodes, err));
    const bool uses_link = end->link != NULL && strcmp(node, end->gateway) == 0;
    const char *known =
        uses_link ? atl_json_text(end->link, "address")
                  : atl_json_text(atl_json_find(end->status, "id",
                                                atl_arena_format(&move->scratch.arena, "node/%s", node)),
                                  "ip");
    const char *address = move->in->address ?: known;
    move->fingerprint = uses_link && strcmp(address, known) == 0
                            ? atl_json_text(end->link, "fingerprint")
                            : atl_json_text(atl_json_find(nodes, "node", node), "ssl_fingerprint");
    pb_site_move_proposal_set_address(move->proposal, address);

    struct atl_error error = {0};
    const size_t problem_count = move->proposal->n_problems;
    if (site_address_read(address, "address", &move->scratch.arena, &move->address, &error) != ATL_OK)
        add_problem(move,
                    address[0] != '\0' ? error.text : "the address of the target node is not known; give it");
    else
        check_address(move);
    move->is_reached = move->proposal->n_problems == problem_count;
    return ATL_OK;
}

static void check_source(struct move *move, bool is_running)
{
    struct atl_error error = {0};
    const char *running = strcmp(move->guest.type, "lxc") == 0 ? "restart" : "live";
    pb_site_move_proposal_set_method(move->proposal, is_running ? running : "offline");
    if (!move->is_import) {
        if (site_guest_call(&move->guest, "GET /remote_migrate",
                            SITE_PARAMS({"delete", move->in->delete_ ? "1" : NULL}), NULL, &error) != ATL_OK)
            add_problem(move, error.text);
        return;
    }

    pb_site_move_proposal_set_method(move->proposal, "import");
    if (move->in->delete_ || move->in->has_bwlimit)
        add_problem(move, "an import has no bandwidth limit, and leaves the guest at its source");
    const char **storages = atl_storage_map_targets(move->proposal->target_storage, &move->scratch.arena);
    for (size_t i = 0; storages[i] != NULL; i++)
        if (strcmp(storages[i], storages[0]) != 0)
            add_problem(move, "an import puts all disks on one storage");
}

static enum atl_code open_ends(struct atl_oneshot *call, struct move *move, struct atl_error *err)
{
    ATL_TRY(open_end(call, move, move->in->from, &move->from, err));
    ATL_TRY(open_end(call, move, move->in->to, &move->to, err));
    if (atl_text_is(move->from.api.site, move->to.api.site))
        return atl_fail(err, ATL_E_INVALID, "to", "name another site than the one that has the guest");
    if (strcmp(atl_json_text(move->to.link, "type"), "pve") == 0)
        return atl_fail(err, ATL_E_INVALID, "to", "a guest can move only to a site that runs Atoll");
    move->is_import = strcmp(atl_json_text(move->from.link, "type"), "pve") == 0;
    if (move->in->via != NULL && !move->is_import)
        return atl_fail(err, ATL_E_INVALID, "via", "only a move from Proxmox VE has this choice");
    return ATL_OK;
}

static enum atl_code prepare_move(struct atl_oneshot *call, struct move *move, struct atl_error *err)
{
    json_object *guests = NULL;
    json_object *settings = NULL;
    json_object *status = NULL;
    struct site_hosts hosts = {0};
    ATL_TRY(open_ends(call, move, err));
    ATL_TRY(site_api_index_guests(&move->from.api, &guests, err));
    move->guest = site_guest_find(&move->from.api, guests, move->in->vmid);
    ATL_TRY(site_guest_call(&move->guest, "GET /config", SITE_PARAMS({"current", "1"}), &settings, err));
    ATL_TRY(site_guest_call(&move->guest, "GET /status/current", NULL, &status, err));
    ATL_TRY(site_api_list_hosts(&move->to.api, &hosts, err));

    const struct site_devices devices = site_devices_read(move->guest.type, settings, &move->scratch.arena);
    move->proposal = site_propose(move->in, move->guest.type, &devices, &hosts, &move->scratch.arena);
    const bool is_running = strcmp(atl_json_text(status, "status"), "stopped") != 0;
    const struct site_tunnel_move tunnel = {move->in, move->proposal, &move->guest, &move->to.api};
    if (move->is_import && site_tunnel_choose(&tunnel, move->to.gateway, &devices, &hosts, is_running)) {
        move->is_import = false;
        move->tunnel = tunnel;
    } else {
        check_source(move, is_running);
    }
    ATL_TRY(propose_id(move, err));
    if (move->is_import)
        return propose_address(move, &move->from, move->from.gateway, err);
    return move->proposal->target_node != NULL
               ? propose_address(move, &move->to, move->proposal->target_node, err)
               : ATL_OK;
}

static enum atl_code start_migration(struct move *move, const char *token, json_object **ret_task,
                                     struct atl_error *err)
{
    const Atoll__Site__V1__MoveProposal *proposal = move->proposal;
    const char *endpoint =
        atl_arena_format(&move->scratch.arena, "host=%s,port=%u,apitoken=PVEAPIToken=%s,fingerprint=%s",
                         move->address.host, move->address.port, token, move->fingerprint);
    return site_guest_call(
        &move->guest, "POST /remote_migrate",
        SITE_PARAMS(
            {"target-endpoint", endpoint},
            {"target-vmid", site_number(&move->scratch, proposal->target_vmid)},
            {"target-storage", proposal->target_storage}, {"target-bridge", proposal->target_bridge ?: "1"},
            {strcmp(move->guest.type, "lxc") == 0 ? "restart" : "online", "1"},
            {"delete", move->in->delete_ ? "1" : NULL},
            {"bwlimit", move->in->has_bwlimit ? site_number(&move->scratch, move->in->bwlimit) : NULL}),
        ret_task, err);
}

static enum atl_code start_import(struct move *move, const char *token, bool is_dry_run,
                                  json_object **ret_task, struct atl_error *err)
{
    struct atl_arena *arena = &move->scratch.arena;
    const Atoll__Site__V1__MoveProposal *proposal = move->proposal;
    return site_api_call(
        &move->to.api, "POST /cluster/import/pve",
        SITE_PARAMS({"source", move->address.authority}, {"token", token}, {"fingerprint", move->fingerprint},
                    {"guests", site_number(&move->scratch, move->guest.vmid)},
                    {"skip", "storages,accounts,sdn,ha,jobs,settings"},
                    {"node-map", atl_arena_format(arena, "%s:%s", move->guest.node, proposal->target_node)},
                    {"storage", atl_storage_map_targets(proposal->target_storage, arena)[0]},
                    {"bridge-map", proposal->target_bridge}, {"dry-run", is_dry_run ? "1" : NULL}),
        ret_task, err);
}

static const struct end *called_end(const struct move *move)
{
    return move->is_import ? &move->from : &move->to;
}

/* One end connects to the other with a token of its own, so that the token of a link never leaves this
 * cluster. */
static enum atl_code create_token(struct move *move, int64_t life_s, const char **ret_token,
                                  struct atl_error *err)
{
    struct atl_arena *arena = &move->scratch.arena;
    const struct end *called = called_end(move);
    const char *owner = called->link != NULL ? atl_json_text(called->link, "tokenid") : called->api.person;
    char random[ATL_UUID_SIZE];
    json_object *data = NULL;
    move->token_user = (struct atl_param){"userid", atl_arena_strndup(arena, owner, strcspn(owner, "!"))};
    move->token_name =
        (struct atl_param){"tokenid", atl_arena_format(arena, "move-%.8s", atl_random_uuid(random))};
    if (site_api_call(&called->api, "POST" TOKEN_PATH,
                      SITE_PARAMS(move->token_user, move->token_name, {"privsep", "0"},
                                  {"expire", site_number(&move->scratch, atl_clock_wall_seconds() + life_s)}),
                      &data, err) != ATL_OK)
        return atl_fail_from(err, err, "cannot create a token for the move: %s", err->text);
    *ret_token = atl_arena_format(arena, "%s!%s=%s", move->token_user.value, move->token_name.value,
                                  atl_json_text(data, "value"));
    return ATL_OK;
}

static enum atl_code delete_token(const struct move *move)
{
    return site_api_call(&called_end(move)->api, "DELETE" TOKEN_PATH,
                         SITE_PARAMS(move->token_user, move->token_name), NULL, NULL);
}

static enum atl_code read_report(const struct move *move, json_object *task, json_object **ret_entries,
                                 struct atl_error *err)
{
    json_object *report = NULL;
    ATL_TRY(site_api_call(&move->to.api, "GET /cluster/import/pve/report",
                          SITE_PARAMS({"upid", json_object_get_string(task)}), &report, err));
    *ret_entries = atl_json_get(report, "entries");
    return ATL_OK;
}

/* --- the check --- */

static enum atl_code run_dry_import(struct move *move, const char *token, json_object **ret_entries,
                                    struct atl_error *err)
{
    json_object *task = NULL;
    struct site_progress progress = {0};
    struct atl_wait wait = atl_wait_begin(CHECK_TIMEOUT_S * ATL_SECOND, SITE_POLL_PERIOD);
    ATL_TRY(start_import(move, token, true, &task, err));
    while (!progress.has_ended) {
        if (!atl_wait_pause(&wait))
            return atl_fail(err, ATL_E_DEADLINE, NULL, "it has not ended within %d s", CHECK_TIMEOUT_S);
        ATL_TRY(site_task_poll(&move->to.api, json_object_get_string(task) ?: "", &progress, err));
    }
    return read_report(move, task, ret_entries, err);
}

/* The move itself needs no dry run, because the import makes the same plan before it changes anything. */
static void check_import(struct move *move)
{
    struct atl_arena *arena = &move->scratch.arena;
    struct atl_error error = {0};
    const char *token = NULL;
    json_object *entries = NULL;
    if (create_token(move, CHECK_TOKEN_LIFE_S, &token, &error) != ATL_OK) {
        add_problem(move, error.text);
        return;
    }
    if (run_dry_import(move, token, &entries, &error) != ATL_OK)
        add_problem(move, atl_arena_format(arena, "the dry run of the import has failed: %s", error.text));
    (void)delete_token(move); /* it expires soon */
    for (size_t i = 0; i < atl_json_length(entries); i++) {
        const char *level = atl_json_text(atl_json_at(entries, i), "level");
        const char *text = atl_json_text(atl_json_at(entries, i), "text");
        if (strcmp(level, "error") == 0)
            add_problem(move, text);
        else if (strcmp(level, "warning") == 0)
            pb_site_move_proposal_add_warnings(move->proposal, arena, NULL, text);
    }
}

static enum atl_code propose_move(struct atl_oneshot *call, const Atoll__Site__V1__MoveRequest *in,
                                  struct atl_error *err)
{
    ATL_CLEANUP(move_done) struct move move = {.in = in};
    ATL_TRY(prepare_move(call, &move, err));
    if (move.is_import && move.is_reached && move.proposal->target_node != NULL)
        check_import(&move);
    call->output = atl_repack(&move.proposal->base, &atl_msg_site_v1_MoveProposal, call->arena);
    return ATL_OK;
}

/* --- the move --- */

/* The plan has the warnings, and among its changes the way back. */
static void log_plan(struct atl_task *task, const struct move *move, json_object *import)
{
    json_object *entries = NULL;
    struct atl_error error = {0};
    if (read_report(move, import, &entries, &error) != ATL_OK)
        atl_task_log(task, "cannot read the report of the import; see the log of its task: %s", error.text);
    for (size_t i = 0; i < atl_json_length(entries); i++) {
        const char *level = atl_json_text(atl_json_at(entries, i), "level");
        if (strcmp(level, "warning") == 0 || strcmp(level, "change") == 0)
            atl_task_log(task, "%s", atl_json_text(atl_json_at(entries, i), "text"));
    }
}

static enum atl_code transfer_guest(struct atl_task *task, struct move *move, struct atl_error *err)
{
    const struct site_api *caller = move->is_import ? &move->to.api : &move->from.api;
    const char *token = NULL;
    json_object *data = NULL;
    ATL_TRY(create_token(move, TOKEN_LIFE_S, &token, err));
    enum atl_code code = move->is_import ? start_import(move, token, false, &data, err)
                                         : start_migration(move, token, &data, err);
    if (code == ATL_OK) {
        atl_task_log(task, "site '%s' runs the task %s", caller->site ?: SITE_LOCAL,
                     json_object_get_string(data) ?: "");
        code = site_task_wait(caller, data, err);
    }
    if (code == ATL_OK && move->is_import)
        log_plan(task, move, data);
    if (code != ATL_OK && move->in->address == NULL)
        atl_task_log(task, "the move used the proposed address %s; the option 'address' sets another one",
                     move->address.authority);

    /* Without a result, the move may still run, and need the token. */
    if (code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE || delete_token(move) != ATL_OK)
        atl_task_warn(task, "the token %s!%s stays until it expires in a week", move->token_user.value,
                      move->token_name.value);
    return code;
}

static enum atl_code move_guest(struct atl_oneshot *call, const Atoll__Site__V1__MoveRequest *in,
                                struct atl_error *err)
{
    ATL_CLEANUP(move_done) struct move move = {.in = in};
    ATL_TRY(prepare_move(call, &move, err));
    const Atoll__Site__V1__MoveProposal *proposal = move.proposal;
    if (proposal->n_problems > 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%s", proposal->problems[0]);
    call->task_id = atl_arena_format(call->arena, "%s-%" PRIu32, in->from ?: SITE_LOCAL, in->vmid);
    if (call->task == NULL)
        return ATL_OK;

    atl_task_log(call->task,
                 "guest %" PRIu32 " becomes %" PRIu32 " on node %s of site '%s'; storages %s; networks %s",
                 in->vmid, proposal->target_vmid, proposal->target_node, in->to ?: SITE_LOCAL,
                 proposal->target_storage, proposal->target_bridge ?: "none");
    if (move.tunnel.guest != NULL)
        return site_tunnel_transfer(
            &move.tunnel, move.to.link != NULL ? atl_json_text(move.to.link, "tokenid") : move.to.api.person,
            &move.address, move.fingerprint, err);
    return transfer_guest(call->task, &move, err);
}

ATL_ONESHOT(site_v1_Sites_ProposeMove) = {.answer = propose_move};
ATL_ONESHOT(site_v1_Sites_Move) = {.answer = move_guest, .work = move_guest};
