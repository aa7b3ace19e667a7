/* Moves a guest between two sites: by the remote migration, or from Proxmox VE by the import. */
#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/import/v1/pve.msg.h"
#include "atoll/recovery/v1/recovery.msg.h"
#include "atoll/site/v1/site.msg.h"
#include "core/proposal.h"
#include "core/settings.h"
#include "io/wait.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "pure/storage/storage_map.h"
#include "worker/api.h"
#include "worker/move_tunnel.h"

constexpr int TOKEN_LIFE_S = 7 * 24 * 3600;
constexpr int CHECK_TOKEN_LIFE_S = 600;
constexpr int CHECK_TIMEOUT_S = 40;

struct end {
    struct site_api api;
    const Atoll__Site__V1__SiteRow *link; /* NULL for this cluster */
    const Atoll__Cluster__V1__GetStatusReply *status;
    const char *gateway; /* the node that answers */
};

struct move {
    struct atl_arena scratch;
    const Atoll__Site__V1__MoveRequest *in;
    struct end from, to;
    struct site_guest guest;
    bool is_import;
    struct site_tunnel_move tunnel; /* its guest is NULL unless the move takes this way */
    Atoll__Site__V1__MoveProposal *proposal;
    struct site_address address; /* the other end connects to it */
    const char *fingerprint;
    bool is_reached; /* no problem with the address is known */
    struct site_token token;
};

static void move_done(struct move *move)
{
    atl_arena_done(&move->scratch);
}

static void add_problem(struct move *move, const char *text)
{
    pb_site_move_proposal_add_problems(move->proposal, &move->scratch, NULL,
                                       atl_arena_strdup(&move->scratch, text));
}

static enum atl_code open_end(struct atl_oneshot *call, struct move *move, const char *site, struct end *end,
                              struct atl_error *err)
{
    end->api = site_api_of(call, &move->scratch, site);
    ATL_TRY(site_api_require_admin(&end->api, err));
    ATL_TRY(ATL_CALL(site_client(&end->api), cluster_v1_Cluster_GetStatus,
                     pb_cluster_get_status_request_new(&move->scratch), &end->status, err));
    end->gateway = "";
    for (size_t i = 0; i < end->status->n_entry; i++)
        if (end->status->entry[i]->local)
            end->gateway = end->status->entry[i]->name ?: "";
    return end->api.site != NULL ? site_api_read_link(&end->api, &end->link, err) : ATL_OK;
}

static bool runs_proxmox(const struct end *end)
{
    return end->link != NULL && atl_text_is(end->link->type, "pve");
}

/* Returns the user or token that acts at this end. */
static const char *find_actor(const struct end *end)
{
    return end->link != NULL ? end->link->tokenid ?: "" : end->api.person;
}

static enum atl_code propose_id(struct move *move, struct atl_error *err)
{
    struct atl_map guests = {0};
    const Atoll__Cluster__V1__GetNextIdReply *next = NULL;
    const uint32_t wanted = move->in->has_target_vmid ? move->in->target_vmid : move->in->vmid;
    pb_site_move_proposal_set_target_vmid(move->proposal, wanted);
    if (move->is_import && wanted != move->in->vmid)
        add_problem(move, "a guest from Proxmox VE keeps its id");
    ATL_TRY(site_api_index_guests(&move->to.api, &guests, err));
    if (site_guest_find(&move->to.api, &guests, wanted).node == NULL)
        return ATL_OK;

    if (move->in->has_target_vmid || move->is_import) {
        add_problem(move,
                    atl_arena_format(&move->scratch, "the target already has a guest %" PRIu32, wanted));
        return ATL_OK;
    }
    ATL_TRY(ATL_CALL(site_client(&move->to.api), cluster_v1_Cluster_GetNextId,
                     pb_cluster_get_next_id_request_new(&move->scratch), &next, err));
    move->proposal->target_vmid = next->vmid;
    return ATL_OK;
}

/* Asks the node that will connect. Proxmox VE lacks the method, and finds out in the move. */
static void check_address(struct move *move)
{
    const struct end *caller = move->is_import ? &move->to : &move->from;
    const char *node = move->is_import ? caller->gateway : move->guest.node;
    struct atl_arena *arena = &move->scratch;
    struct atl_error error = {0};
    auto request = pb_recovery_reach_request();
    const Atoll__Recovery__V1__ReachReply *result = NULL;
    pb_recovery_reach_request_set_node(&request, node);
    pb_recovery_reach_request_set_address(&request, move->address.authority);
    pb_recovery_reach_request_set_fingerprint(&request,
                                              move->fingerprint[0] != '\0' ? move->fingerprint : NULL);
    const enum atl_code code =
        ATL_CALL(site_client(&caller->api), recovery_v1_Stage_Reach, &request, &result, &error);
    if (code != ATL_OK && code != ATL_E_UNIMPLEMENTED)
        add_problem(move, atl_arena_format(arena, "node %s cannot test the address: %s", node, error.text));
    else if (code == ATL_OK && !result->reached)
        add_problem(
            move,
            atl_arena_format(
                arena, "node %s cannot reach the other site at %s: %s; the option 'address' sets another one",
                node, move->address.authority, result->error ?: ""));
}

/* The link's own address is known to work from outside, so it beats the one that the node reports. */
static enum atl_code propose_address(struct move *move, const struct end *end, const char *node,
                                     struct atl_error *err)
{
    const Atoll__Cluster__V1__ListNodesReply *nodes = NULL;
    ATL_TRY(site_api_list_nodes(&end->api, &nodes, err));
    const char *id = atl_arena_format(&move->scratch, "node/%s", node);
    const Atoll__Cluster__V1__StatusRow *member = SITE_FIND_ROW(end->status, id, id);
    const Atoll__Cluster__V1__NodesRow *row = SITE_FIND_ROW(nodes, node, node);
    const char *known = member != NULL ? member->ip ?: "" : "";
    move->fingerprint = row != NULL ? row->ssl_fingerprint ?: "" : "";
    if (end->link != NULL && strcmp(node, end->gateway) == 0) {
        known = end->link->address ?: "";
        if (move->in->address == NULL || strcmp(move->in->address, known) == 0)
            move->fingerprint = end->link->fingerprint ?: "";
    }
    const char *address = move->in->address ?: known;
    pb_site_move_proposal_set_address(move->proposal, address);

    struct atl_error error = {0};
    const size_t problem_count = move->proposal->n_problems;
    if (site_address_read(address, "address", &move->scratch, &move->address, &error) != ATL_OK)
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
        if (atl_guest_check_remote(SITE_GUEST(&move->guest), move->in->delete_, &error) != ATL_OK)
            add_problem(move, error.text);
        return;
    }

    pb_site_move_proposal_set_method(move->proposal, "import");
    if (move->in->delete_ || move->in->has_bwlimit)
        add_problem(move, "an import has no bandwidth limit, and leaves the guest at its source");
    const char **storages = atl_storage_map_targets(move->proposal->target_storage, &move->scratch);
    for (size_t i = 0; storages[i] != NULL; i++)
        if (strcmp(storages[i], storages[0]) != 0)
            add_problem(move, "an import puts all disks on one storage");
}

static void add_warning(struct move *move, const char *text)
{
    pb_site_move_proposal_add_warnings(move->proposal, &move->scratch, NULL, text);
}

/* A guest that runs would be down at both sites. A stopped one may move, and be corrected there. */
static void check_start(struct move *move, const struct site_guest_settings *settings,
                        const struct site_devices *devices, bool is_running)
{
    struct atl_arena *arena = &move->scratch;
    const struct site_guest arrival = {&move->to.api, move->guest.type, move->proposal->target_node,
                                       move->proposal->target_vmid, NULL};
    const Atoll__Start__V1__Verdict *verdict = NULL;
    struct atl_error error = {0};
    if (settings->vm != NULL ? settings->vm->template_ : settings->ct->template_)
        return;
    const enum atl_code code = site_guest_check_start(&arrival, site_guest_settings_to_file(settings, arena),
                                                      devices, &verdict, &error);
    if (code != ATL_OK) { /* Proxmox VE lacks the method */
        (is_running && code != ATL_E_UNIMPLEMENTED ? add_problem : add_warning)(
            move, atl_arena_format(arena, "node %s cannot check the start: %s", arrival.node, error.text));
        return;
    }
    for (size_t i = 0; i < verdict->n_faults; i++)
        (is_running ? add_problem : add_warning)(
            move,
            atl_arena_format(arena, "it could not start on node %s: %s", arrival.node, verdict->faults[i]));
}

static enum atl_code open_ends(struct atl_oneshot *call, struct move *move, struct atl_error *err)
{
    ATL_TRY(open_end(call, move, move->in->from, &move->from, err));
    ATL_TRY(open_end(call, move, move->in->to, &move->to, err));
    if (atl_text_is(move->from.api.site, move->to.api.site))
        return atl_fail(err, ATL_E_INVALID, "to", "name another site than the one that has the guest");
    if (runs_proxmox(&move->to))
        return atl_fail(err, ATL_E_INVALID, "to", "a guest can move only to a site that runs Atoll");
    move->is_import = runs_proxmox(&move->from);
    if (move->in->via != NULL && !move->is_import)
        return atl_fail(err, ATL_E_INVALID, "via", "only a move from Proxmox VE has this choice");
    return ATL_OK;
}

static enum atl_code prepare_move(struct atl_oneshot *call, struct move *move, struct atl_error *err)
{
    struct atl_map guests = {0};
    struct site_guest_settings settings;
    bool is_running = false;
    struct site_hosts hosts = {0};
    ATL_TRY(open_ends(call, move, err));
    ATL_TRY(site_api_index_guests(&move->from.api, &guests, err));
    move->guest = site_guest_find(&move->from.api, &guests, move->in->vmid);
    ATL_TRY(site_guest_read_settings(&move->guest, true, &settings, err));
    ATL_TRY(site_guest_runs(&move->guest, &is_running, err));
    ATL_TRY(site_api_list_hosts(&move->to.api, &hosts, err));

    const struct site_devices devices = site_devices_read(move->guest.type, &settings.all, &move->scratch);
    move->proposal = site_propose(move->in, move->guest.type, &devices, &hosts, &move->scratch);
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
    if (move->proposal->target_node == NULL)
        return ATL_OK;
    if (move->proposal->n_problems == 0)
        check_start(move, &settings, &devices, is_running);
    return propose_address(move, &move->to, move->proposal->target_node, err);
}

static enum atl_code start_migration(struct move *move, const char *token, const char **ret_upid,
                                     struct atl_error *err)
{
    const struct site_tunnel_move parts = {move->in, move->proposal, &move->guest, &move->to.api};
    return site_move_start_migration(&parts, (struct site_endpoint){&move->address, move->fingerprint, token},
                                     true, ret_upid, err);
}

static enum atl_code start_import(struct move *move, const char *token, bool is_dry_run,
                                  const char **ret_upid, struct atl_error *err)
{
    static const char *const skipped[] = {"storages", "accounts", "sdn", "ha", "jobs", "settings"};
    struct atl_arena *arena = &move->scratch;
    const Atoll__Site__V1__MoveProposal *proposal = move->proposal;
    auto request = pb_import_import_request();
    pb_import_import_request_set_source(&request, move->address.authority);
    pb_import_import_request_set_token(&request, token);
    pb_import_import_request_set_fingerprint(&request, move->fingerprint);
    pb_import_import_request_set_guests(&request, site_format_id(arena, move->guest.vmid));
    for (size_t i = 0; i < ATL_COUNT(skipped); i++)
        pb_import_import_request_add_skip(&request, arena, NULL, skipped[i]);
    request.node_map = atl_arena_format(arena, "%s:%s", move->guest.node, proposal->target_node);
    pb_import_import_request_set_storage(&request,
                                         atl_storage_map_targets(proposal->target_storage, arena)[0]);
    request.bridge_map = proposal->target_bridge;
    request.has_dry_run = request.dry_run = is_dry_run;
    return atl_client_start_task(site_client(&move->to.api), ATL_REQUEST(import_v1_Pve_Import, &request),
                                 ret_upid, err);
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
    const struct end *called = called_end(move);
    move->token = site_token_for_move(find_actor(called), life_s, &move->scratch);
    if (site_token_create(&called->api, &move->token, ret_token, err) != ATL_OK)
        return atl_fail_from(err, err, "cannot create a token for the move: %s", err->text);
    return ATL_OK;
}

static enum atl_code delete_token(const struct move *move)
{
    return site_token_delete(&called_end(move)->api, &move->token);
}

static enum atl_code read_report(const struct move *move, const char *upid,
                                 const Atoll__Import__V1__Report **ret_report, struct atl_error *err)
{
    auto request = pb_import_report_request();
    pb_import_report_request_set_upid(&request, upid);
    return ATL_CALL(site_client(&move->to.api), import_v1_Pve_GetReport, &request, ret_report, err);
}

/* --- the check --- */

static enum atl_code run_dry_import(struct move *move, const char *token,
                                    const Atoll__Import__V1__Report **ret_report, struct atl_error *err)
{
    const char *upid = NULL;
    struct site_progress progress = {0};
    struct atl_wait wait = atl_wait_begin(CHECK_TIMEOUT_S * ATL_SECOND, SITE_POLL_PERIOD);
    ATL_TRY(start_import(move, token, true, &upid, err));
    while (!progress.has_ended) {
        if (!atl_wait_pause(&wait))
            return atl_fail(err, ATL_E_DEADLINE, NULL, "it has not ended within %d s", CHECK_TIMEOUT_S);
        ATL_TRY(site_task_poll(&move->to.api, upid ?: "", &progress, err));
    }
    return read_report(move, upid, ret_report, err);
}

/* The move itself needs no dry run, because the import makes the same plan before it changes anything. */
static void check_import(struct move *move)
{
    struct atl_arena *arena = &move->scratch;
    struct atl_error error = {0};
    const char *token = NULL;
    const Atoll__Import__V1__Report *report = NULL;
    if (create_token(move, CHECK_TOKEN_LIFE_S, &token, &error) != ATL_OK) {
        add_problem(move, error.text);
        return;
    }
    if (run_dry_import(move, token, &report, &error) != ATL_OK)
        add_problem(move, atl_arena_format(arena, "the dry run of the import has failed: %s", error.text));
    (void)delete_token(move); /* it expires soon */
    for (size_t i = 0; report != NULL && i < report->n_entries; i++) {
        const char *level = report->entries[i]->level ?: "";
        const char *text = report->entries[i]->text ?: "";
        if (strcmp(level, "error") == 0)
            add_problem(move, text);
        else if (strcmp(level, "warning") == 0)
            add_warning(move, text);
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
static void log_plan(struct atl_task *task, const struct move *move, const char *upid)
{
    const Atoll__Import__V1__Report *report = NULL;
    struct atl_error error = {0};
    if (read_report(move, upid, &report, &error) != ATL_OK)
        atl_task_log(task, "cannot read the report of the import; see the log of its task: %s", error.text);
    for (size_t i = 0; report != NULL && i < report->n_entries; i++) {
        const char *level = report->entries[i]->level ?: "";
        if (strcmp(level, "warning") == 0 || strcmp(level, "change") == 0)
            atl_task_log(task, "%s", report->entries[i]->text ?: "");
    }
}

/* A move that only warns may have left its guest stopped. */
static void pass_warnings_on(struct atl_task *task, const struct site_api *api, const char *upid)
{
    const Atoll__Task__V1__GetStatusReply *status = NULL;
    if (atl_client_read_task(site_client(api), upid, &status, NULL) == ATL_OK &&
        atl_outcome_from_text(status->exitstatus ?: "") == ATL_OUTCOME_WARNINGS)
        atl_task_warn(
            task,
            "the task %s at site '%s' has ended with warnings; read its log, and check that the guest runs",
            upid, api->site ?: SITE_LOCAL);
}

static enum atl_code transfer_guest(struct atl_task *task, struct move *move, struct atl_error *err)
{
    const struct site_api *caller = move->is_import ? &move->to.api : &move->from.api;
    const char *token = NULL;
    const char *upid = NULL;
    ATL_TRY(create_token(move, TOKEN_LIFE_S, &token, err));
    enum atl_code code = move->is_import ? start_import(move, token, false, &upid, err)
                                         : start_migration(move, token, &upid, err);
    if (code == ATL_OK) {
        atl_task_log(task, "site '%s' runs the task %s", caller->site ?: SITE_LOCAL, upid ?: "");
        code = site_api_wait_task(caller, upid, err);
    }
    if (code == ATL_OK && move->is_import)
        log_plan(task, move, upid);
    if (code == ATL_OK && !move->is_import)
        pass_warnings_on(task, caller, upid);
    if (upid != NULL && !move->is_import && (code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE))
        atl_task_log(task,
                     "if the target has no guest %" PRIu32
                     " when the source is back, unlock and start guest %" PRIu32 " there",
                     move->proposal->target_vmid, move->guest.vmid);
    if (code != ATL_OK && move->in->address == NULL)
        atl_task_log(task, "the move used the proposed address %s; the option 'address' sets another one",
                     move->address.authority);

    /* Without a result, the move may still run, and need the token. */
    if (code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE || delete_token(move) != ATL_OK)
        atl_task_warn(task, "the token %s!%s stays until it expires in a week", move->token.user,
                      move->token.name);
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
    for (size_t i = 0; i < proposal->n_warnings; i++)
        atl_task_warn(call->task, "%s", proposal->warnings[i]);
    if (move.tunnel.guest != NULL)
        return site_tunnel_transfer(&move.tunnel, find_actor(&move.to), &move.address, move.fingerprint, err);
    return transfer_guest(call->task, &move, err);
}

ATL_ONESHOT(site_v1_Sites_ProposeMove) = {.answer = propose_move};
ATL_ONESHOT(site_v1_Sites_Move) = {.answer = move_guest, .work = move_guest};
