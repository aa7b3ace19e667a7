/* Methods that list, configure, move and stop resources. */
#include <stdlib.h>
#include <string.h>

#include "atoll/ha/v1/ha.msg.h"
#include "atoll/ha/v1/local.msg.h"
#include "atoll/ha/v1/state.msg.h"
#include "core/effects.h"
#include "crm.h"
#include "ha/paths.h"
#include "ha/shown.h"
#include "tree/txn.h"

static void fail_request(struct atl_request *request, const struct atl_error *err)
{
    atl_request_fail(request, err, NULL);
}

/* --- reading --- */

enum atl_code crm_rpc_resources(struct crm *crm, struct atl_request *request,
                                const Atoll__Ha__V1__ListResourcesRequest *params, struct atl_error *err)
{
    crm_warn(request, crm);
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_objects config;
    ATL_TRY(crm_read(crm, CRM_RESOURCES, arena, &config, err));
    size_t count = 0;
    Atoll__Ha__V1__Resource **all = crm_resources(&config, &count);
    auto reply = pb_ha_list_resources_reply();
    reply.entry = atl_arena_array(arena, Atoll__Ha__V1__ResourceRow *, count + 1);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Ha__V1__Resource *one = all[i];
        if (params->type != NULL && strcmp(params->type, one->type) != 0)
            continue;
        auto row = pb_ha_resource_row_new(arena);
        *row = (Atoll__Ha__V1__ResourceRow){
            .base = row->base,
            .sid = one->sid,
            .type = one->type,
            .state = one->state ?: atl_arena_strdup(atl_request_arena(request), "started"),
            .group = one->group,
            .has_max_restart = one->has_max_restart,
            .max_restart = one->max_restart,
            .has_max_relocate = one->has_max_relocate,
            .max_relocate = one->max_relocate,
            .has_failback = one->has_failback,
            .failback = one->failback,
            .has_auto_rebalance = one->has_auto_rebalance,
            .auto_rebalance = one->auto_rebalance,
            .comment = one->comment,
            .digest = config.digest,
        };
        reply.entry[reply.n_entry++] = row;
    }
    return atl_request_reply(request, &reply.base);
}

/* The resource that a request names, and its file. */
static enum atl_code find_resource(struct crm *crm, struct atl_request *request, const char *given,
                                   struct atl_objects *ret_config, Atoll__Ha__V1__Resource **ret_resource,
                                   struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const char *sid = NULL;
    ATL_TRY(crm_sid(crm, given, arena, &sid, err));
    ATL_TRY(crm_read(crm, CRM_RESOURCES, arena, ret_config, err));
    *ret_resource = crm_resource(ret_config, sid);
    if (*ret_resource == NULL)
        return atl_fail(err, ATL_E_ABSENT, "sid", ATL_CODED("no-such-resource", "no such resource '%s'"),
                        sid);
    return ATL_OK;
}

enum atl_code crm_rpc_resource(struct crm *crm, struct atl_request *request,
                               const Atoll__Ha__V1__ResourceRequest *params, struct atl_error *err)
{
    crm_warn(request, crm);
    struct atl_objects config;
    Atoll__Ha__V1__Resource *one = NULL;
    ATL_TRY(find_resource(crm, request, params->sid, &config, &one, err));
    auto reply = pb_ha_resource_reply();
    reply.sid = one->sid;
    reply.type = one->type;
    reply.state = one->state ?: atl_arena_strdup(atl_request_arena(request), "started");
    reply.group = one->group;
    reply.has_max_restart = one->has_max_restart;
    reply.max_restart = one->max_restart;
    reply.has_max_relocate = one->has_max_relocate;
    reply.max_relocate = one->max_relocate;
    reply.has_failback = one->has_failback;
    reply.failback = one->failback;
    reply.has_auto_rebalance = one->has_auto_rebalance;
    reply.auto_rebalance = one->auto_rebalance;
    reply.comment = one->comment;
    reply.digest = config.digest;
    return atl_request_reply(request, &reply.base);
}

/* --- changing --- */

static enum atl_code need_group(const struct crm *crm, const char *group, struct atl_arena *arena,
                                struct atl_error *err)
{
    struct atl_objects groups;
    if (group == NULL)
        return ATL_OK;
    ATL_TRY(crm_read(crm, CRM_GROUPS, arena, &groups, err));
    if (atl_objects_get(&groups, group) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "group", ATL_CODED("no-such-group", "no such group '%s'"), group);
    return ATL_OK;
}

/* A node without a watchdog cannot fence itself, so it starts no resources. A single node needs none. */
static char *find_watchdog_fault(const struct crm *crm, const char *node, struct atl_arena *arena)
{
    const Atoll__Ha__V1__LrmReport *report = (const void *)crm_state(
        crm, &atl_msg_ha_v1_LrmReport, atl_arena_format(arena, ATL_HA_LRM "%s", node), arena);
    return report != NULL && (crm->members.count > 1 || report->watchdog_stuck) ? report->watchdog : NULL;
}

static enum atl_code need_watchdog(const struct crm *crm, const char *node, struct atl_arena *arena,
                                   struct atl_error *err)
{
    const char *fault = find_watchdog_fault(crm, node, arena);
    if (fault == NULL)
        return ATL_OK;
    return atl_fail(
        err, ATL_E_STATE, "sid",
        ATL_CODED(
            "no-watchdog",
            "node '%s' has no watchdog, which high availability needs to start guests: %s. Without a "
            "hardware watchdog, run modprobe softdog and add softdog to /etc/modules-load.d/watchdog.conf"),
        node, fault);
}

static enum atl_code need_third_vote(const struct crm *crm, struct atl_error *err)
{
    if (!crm->members.has_two_votes)
        return ATL_OK;
    return atl_fail(
        err, ATL_E_STATE, "sid",
        ATL_CODED("ha-two-votes",
                  "high availability needs a third vote, because a cluster with two votes loses its "
                  "quorum with either node; add a witness (atoll cluster witness create ADDRESS) or a "
                  "third node"));
}

/* With local disks, another node could take over the configuration but not the data. */
static char *find_local_storages(const struct crm *crm, const char *sid, const char *node,
                                 struct atl_arena *arena)
{
    auto guest = pb_ha_guest_view();
    guest.node = atl_arena_strdup(arena, node);
    const struct crm_storages storages = crm_read_storages(crm, false, arena);
    crm_disks(crm, &storages, sid, arena, &guest);
    return guest.n_disk_node > 1 ? NULL : guest.disks_on;
}

static enum atl_code need_shared_disks(const struct crm *crm, const char *sid, const char *node,
                                       struct atl_arena *arena, struct atl_error *err)
{
    const char *storages = find_local_storages(crm, sid, node, arena);
    if (storages == NULL)
        return ATL_OK;
    return atl_fail(
        err, ATL_E_STATE, "local-disks",
        ATL_CODED(
            "ha-local-disks",
            "%s has disks on %s, which other nodes cannot access: if '%s' fails, the guest stays down until "
            "it returns. Move them to a shared storage, replicate them, or accept that with local-disks=1"),
        sid, storages, node);
}

enum atl_code crm_rpc_check_resource(struct crm *crm, struct atl_request *request,
                                     const Atoll__Ha__V1__ResourceRequest *params, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_ha_check_resource_reply();
    const char *sid = NULL;
    const char *node = NULL;
    ATL_TRY(crm_sid(crm, params->sid, arena, &sid, err));
    if (crm_guest(crm, (uint32_t)strtoul(sid + 3, NULL, 10), arena, &node) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "sid", "there is no guest %s", sid + 3);
    reply.watchdog = find_watchdog_fault(crm, node, arena);
    reply.has_needs_witness = reply.needs_witness = crm->members.has_two_votes;
    if (crm->members.count > 1)
        reply.local_storages = find_local_storages(crm, sid, node, arena);
    return atl_request_reply(request, &reply.base);
}

/* Checks that the guest can become a resource, and names its section. */
static enum atl_code prepare_addition(struct atl_change *change, struct atl_arena *arena,
                                      struct atl_error *err)
{
    const Atoll__Ha__V1__AddResourceRequest *params = (const void *)change->input;
    struct crm *crm = change->user;
    const char *sid = NULL;
    const char *node = NULL;
    ATL_TRY(crm_sid(crm, params->sid, arena, &sid, err));
    ATL_TRY(need_group(crm, params->group, arena, err));

    const char *type = atl_arena_strndup(arena, sid, 2);
    if (params->type != NULL && strcmp(params->type, type) != 0)
        return atl_fail(err, ATL_E_INVALID, "type", "resource '%s' is not of type '%s'", sid, params->type);
    if (crm_guest(crm, (uint32_t)strtoul(sid + 3, NULL, 10), arena, &node) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "sid", "there is no guest %s", sid + 3);
    ATL_TRY(need_third_vote(crm, err));
    ATL_TRY(need_watchdog(crm, node, arena, err));
    if (crm->members.count > 1 && !params->local_disks)
        ATL_TRY(need_shared_disks(crm, sid, node, arena, err));

    change->id = sid;
    change->type = type;
    return ATL_OK;
}

/* A user who starts a guest that waits for a retry has probably fixed the cause, so retry at once. */
static enum atl_code start_again(const struct crm *crm, struct atl_request *request, const char *sid,
                                 const char *state, struct atl_txn *txn, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const Atoll__Ha__V1__ResourceRecord *record = (const void *)crm_state(
        crm, &atl_msg_ha_v1_ResourceRecord, atl_arena_format(arena, ATL_HA_RESOURCE_RECORD "%s", sid), arena);
    bool starts = state != NULL && (strcmp(state, "started") == 0 || strcmp(state, "enabled") == 0);
    if (!starts || record == NULL || !record->has_next_try)
        return ATL_OK;
    auto ha_request = pb_ha_request();
    ha_request.kind = atl_arena_strdup(arena, "start");
    ha_request.sid = atl_arena_strdup(arena, sid);
    return crm_queue_request(request, txn, &ha_request, err);
}

static enum atl_code prepare_resource(const struct atl_objects *config, struct atl_change *change,
                                      struct atl_txn *, struct atl_error *err)
{
    if (change->verb == ATL_POST)
        return prepare_addition(change, config->arena, err);
    if (change->verb == ATL_DELETE) {
        const Atoll__Ha__V1__RemoveResourceRequest *removal = (const void *)change->input;
        return crm_sid(change->user, removal->sid, config->arena, &change->id, err);
    }

    const Atoll__Ha__V1__SetResourceRequest *update = (const void *)change->input;
    struct atl_section *section = NULL;
    ATL_TRY(crm_sid(change->user, update->sid, config->arena, &change->id, err));
    ATL_TRY(atl_objects_require(config, change->id, &section, err));
    return need_group(change->user, update->group, config->arena, err);
}

/* Retries a resource that is started again, and takes a removed one out of the rules. */
static enum atl_code follow_resource(const struct atl_objects *config, struct atl_change *change,
                                     struct atl_txn *txn, struct atl_error *err)
{
    const struct crm *crm = change->user;
    if (change->verb == ATL_POST)
        return ATL_OK;
    if (change->verb == ATL_PUT)
        return start_again(crm, change->request, change->id,
                           ((const Atoll__Ha__V1__Resource *)change->given)->state, txn, err);

    const Atoll__Ha__V1__RemoveResourceRequest *removal = (const void *)change->input;
    struct atl_objects rules;
    ATL_TRY(crm_read(crm, CRM_RULES, config->arena, &rules, err));
    if ((!removal->has_purge || removal->purge) && crm_rules_forget(&rules, change->id))
        atl_collection_store(crm->tree_cache, &rules, NULL, txn);
    return ATL_OK;
}

void crm_rpc_change_resource(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct atl_collection_server server = {
        .collection = &crm_files[CRM_RESOURCES], .before = prepare_resource, .after = follow_resource};
    crm_answer(user, server, request, input);
}

/* --- requests for the manager --- */

static const char *describe_node_state(const char *state)
{
    static const char *const texts[][2] = {
        {"unknown", "offline"},
        {"maintenance", "in maintenance"},
        {"fence", "being fenced"},
        {"gone", "no longer in the cluster"},
    };
    for (size_t i = 0; i < ATL_COUNT(texts); i++)
        if (strcmp(state, texts[i][0]) == 0)
            return texts[i][1];
    return state;
}

/* Fails unless the manager considers the node online. */
static enum atl_code need_online(const struct crm *crm, const char *node, struct atl_arena *arena,
                                 struct atl_error *err)
{
    const Atoll__Ha__V1__NodeRecord *record = (const void *)crm_state(
        crm, &atl_msg_ha_v1_NodeRecord, atl_arena_format(arena, ATL_HA_NODE "%s", node), arena);
    if (record == NULL || strcmp(record->state, "online") != 0)
        return atl_fail(err, ATL_E_STATE, "node", "node '%s' is %s", node,
                        record != NULL ? describe_node_state(record->state) : "not known to the manager yet");
    return ATL_OK;
}

static enum atl_code request_move(struct atl_request *request, const ProtobufCMessage *input,
                                  struct atl_txn *txn, void *user, struct atl_errors *, struct atl_error *err)
{
    const Atoll__Ha__V1__MoveRequest *params = (const void *)input;
    struct crm *crm = user;
    struct atl_objects config;
    Atoll__Ha__V1__Resource *one = NULL;
    ATL_TRY(find_resource(crm, request, params->sid, &config, &one, err));
    ATL_TRY(crm_need_node(crm, params->node, err));
    ATL_TRY(need_online(crm, params->node, atl_request_arena(request), err));
    auto ha_request = pb_ha_request();
    bool migrate = strcmp(atl_request_rpc(request)->name, "atoll.ha.v1.Ha.Migrate") == 0;
    ha_request.kind = atl_arena_strdup(atl_request_arena(request), migrate ? "migrate" : "relocate");
    ha_request.sid = one->sid;
    ha_request.node = params->node;
    return crm_queue_request(request, txn, &ha_request, err);
}

static const char *node_of_resource(const char *sid, void *user)
{
    const char *colon = strchr(sid, ':');
    const struct crm_location *location =
        colon == NULL ? NULL : crm_locations_find(user, (uint32_t)strtoul(colon + 1, NULL, 10));
    return location != NULL ? location->node : NULL;
}

static void handle_move(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Ha__V1__MoveRequest *params = (const void *)input;
    struct crm *crm = user;
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_objects config;
    struct atl_objects rules;
    Atoll__Ha__V1__Resource *one = NULL;
    struct atl_error err = {0};
    auto reply = pb_ha_move_reply_new(arena);
    enum atl_code code = find_resource(crm, request, params->sid, &config, &one, &err);
    if (code == ATL_OK)
        code = crm_read(crm, CRM_RULES, arena, &rules, &err);
    if (code != ATL_OK) {
        fail_request(request, &err);
        return;
    }
    reply->sid = one->sid;
    reply->requested_node = params->node;
    struct crm_locations locations = crm_locations_read(crm, arena);
    size_t count = 0;
    Atoll__Ha__V1__Rule **all = crm_rules(&rules, &count);
    crm_effects(all, count, node_of_resource, &locations, arena, reply);
    if (reply->n_blocking_resources > 0) { /* no move: the reply lists the blocking resources */
        (void)atl_request_reply(request, &reply->base);
        return;
    }
    atl_edit_begin(
        crm->edits,
        &(const struct atl_edit){
            .request = request, .input = input, .output = &reply->base, .make = request_move, .user = crm});
}

enum atl_code crm_rpc_effects(struct crm *crm, struct atl_request *request,
                              const Atoll__Ha__V1__EffectsRequest *params, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_objects rules;
    ATL_TRY(crm_read(crm, CRM_RULES, arena, &rules, err));
    struct crm_locations locations = crm_locations_read(crm, arena);
    size_t count = 0;
    Atoll__Ha__V1__Rule **all = crm_rules(&rules, &count);
    auto reply = pb_ha_effects_reply();
    reply.move = atl_arena_array(arena, Atoll__Ha__V1__MoveReply *, params->n_target + 1);
    for (size_t i = 0; i < params->n_target; i++) {
        auto one = pb_ha_move_reply_new(arena);
        one->sid = params->sid;
        one->requested_node = params->target[i];
        crm_effects(all, count, node_of_resource, &locations, arena, one);
        reply.move[reply.n_move++] = one;
    }
    return atl_request_reply(request, &reply.base);
}

void crm_rpc_migrate(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__MoveRequest *in)
{
    handle_move(request, &in->base, crm);
}

void crm_rpc_relocate(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__MoveRequest *in)
{
    handle_move(request, &in->base, crm);
}

/* Sets the requested state to stopped. The manager gets the timeout from the separate stop request. */
static enum atl_code set_state_stopped(struct crm *crm, struct atl_arena *arena, struct atl_objects *config,
                                       const Atoll__Ha__V1__Resource *one, struct atl_txn *txn,
                                       struct atl_error *err)
{
    auto set = pb_ha_set_resource_request();
    bool runs =
        one->state == NULL || strcmp(one->state, "started") == 0 || strcmp(one->state, "enabled") == 0;
    set.sid = one->sid;
    set.state = atl_arena_strdup(arena, "stopped");
    if (!runs)
        return ATL_OK;

    struct atl_change change = {
        .verb = ATL_PUT, .table = &atl_msg_ha_v1_SetResourceRequest, .input = &set.base};
    ATL_TRY(atl_objects_change(config, &change, err));
    atl_collection_store(crm->tree_cache, config, &change, txn);
    return ATL_OK;
}

static enum atl_code request_stop(struct atl_request *request, const ProtobufCMessage *input,
                                  struct atl_txn *txn, void *user, struct atl_errors *, struct atl_error *err)
{
    const Atoll__Ha__V1__StopRequest *params = (const void *)input;
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_objects config;
    Atoll__Ha__V1__Resource *one = NULL;
    ATL_TRY(find_resource(user, request, params->sid, &config, &one, err));
    ATL_TRY(set_state_stopped(user, arena, &config, one, txn, err));
    auto ha_request = pb_ha_request();
    ha_request.kind = atl_arena_strdup(arena, "stop");
    ha_request.sid = one->sid;
    pb_ha_request_set_timeout_s(&ha_request, params->timeout);
    ha_request.has_spare = ha_request.spare = params->has_force && !params->force;
    return crm_queue_request(request, txn, &ha_request, err);
}

void crm_rpc_stop(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__StopRequest *in)
{
    crm_edit(crm, request, &in->base, request_stop);
}

/* --- why --- */

static void add_input(Atoll__Ha__V1__WhyReply *reply, char *text)
{
    reply->input[reply->n_input++] = text;
}

static void add_inputs(struct crm *crm, const Atoll__Ha__V1__Resource *one,
                       const Atoll__Ha__V1__ResourceRecord *record, struct atl_arena *arena,
                       Atoll__Ha__V1__WhyReply *reply)
{
    struct atl_objects rules;
    struct atl_error err = {0};
    constexpr int FIXED = 4;
    enum atl_code code = crm_read(crm, CRM_RULES, arena, &rules, &err);
    size_t count = 0;
    Atoll__Ha__V1__Rule **rule = code == ATL_OK ? crm_rules(&rules, &count) : NULL;
    reply->input = atl_arena_array(arena, char *, count + FIXED);
    add_input(reply, atl_arena_format(arena, "requested state: %s", one->state ?: "started"));
    if (one->group != NULL)
        add_input(reply, atl_arena_format(arena, "group: %s", one->group));
    if (record != NULL && (record->failed_starts > 0 || record->relocations > 0))
        add_input(reply, atl_arena_format(arena, "since the guest last ran: %u failed starts, %u relocations",
                                          record->failed_starts, record->relocations));
    if (record != NULL && record->failback_node != NULL)
        add_input(reply, atl_arena_format(arena, "failback node: %s", record->failback_node));
    for (size_t i = 0; rule != NULL && i < count; i++)
        if (crm_list_has(rule[i]->resources, one->sid) && !rule[i]->disable)
            add_input(reply, atl_arena_format(arena, "rule %s: %s %s", rule[i]->rule, rule[i]->type,
                                              rule[i]->nodes ?: rule[i]->affinity ?: ""));
}

enum atl_code crm_rpc_why(struct crm *crm, struct atl_request *request,
                          const Atoll__Ha__V1__ResourceRequest *params, struct atl_error *err)
{
    crm_warn(request, crm);
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_objects config;
    Atoll__Ha__V1__Resource *one = NULL;
    ATL_TRY(find_resource(crm, request, params->sid, &config, &one, err));
    auto reply = pb_ha_why_reply();
    const Atoll__Ha__V1__ResourceRecord *record =
        (const void *)crm_state(crm, &atl_msg_ha_v1_ResourceRecord,
                                atl_arena_format(arena, ATL_HA_RESOURCE_RECORD "%s", one->sid), arena);
    reply.sid = one->sid;
    reply.decision = atl_arena_strdup(arena, "the manager has made no decision about this resource yet");
    if (record != NULL) {
        reply.state = atl_arena_strdup(arena, atl_ha_shown_state(record));
        reply.node = record->node;
        reply.decision = record->why ?: record->state;
        const char *failover = crm_describe_failover(crm, one->sid, arena);
        if (failover != NULL)
            reply.decision = atl_arena_format(arena, "%s; the guest %s", reply.decision, failover);
        reply.alternative = record->alternative;
        reply.n_alternative = record->n_alternative;
    }
    add_inputs(crm, one, record, arena, &reply);
    return atl_request_reply(request, &reply.base);
}
