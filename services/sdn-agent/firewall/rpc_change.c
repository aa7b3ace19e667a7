/* Changes a file in one transaction with the files that refer to it, unless that locks the caller out. */
#include <stdlib.h>
#include <string.h>

#include "atoll/task/v1/common.msg.h"
#include "core/firewall/explain.h"
#include "core/firewall/facts.h"
#include "firewall/state.h"
#include "io/random.h"
#include "pure/base/text.h"
#include "tree/collection.h"

constexpr int FILE_MIB = 1;
constexpr int CLUSTER_FILE_MIB = 4;
constexpr int USERS_NAMED = 10;
constexpr int API_PORT = 8006;
constexpr int CLIENT_PORT = 49152;

/* It lives in the arena of its request. */
struct change_op {
    struct sdn_firewall *firewall;
    struct atl_request *request;
    const struct sdn_fw_params *params;
};

static enum atl_code put_file(const struct sdn *sdn, const struct atl_fw_file *file, struct atl_txn *txn,
                              struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_fw_file_write(file, &text);
    const size_t mib = file->scope == ATL_FW_CLUSTER ? CLUSTER_FILE_MIB : FILE_MIB;
    if (text.length > mib << 20 ||
        atl_fw_file_read(file->path, text.data, text.length, &txn->arena)->is_unreadable)
        return atl_fail(err, ATL_E_LIMIT, NULL,
                        "%s would have more than %zu MiB, 2,000 sections, or 5,000 rules or aliases in one",
                        file->path, mib);
    (void)atl_txn_depend(txn, sdn->tree_cache, file->path);
    atl_txn_put(txn, file->path, text.data, text.length);
    return ATL_OK;
}

struct user_walk {
    const struct sdn *sdn;
    const struct sdn_fw_request *opened;
    const struct sdn_fw_renaming *renaming;
    struct atl_txn *txn;
    struct atl_buf users;
    size_t count;
    struct atl_error error;
};

static void follow_renaming(struct user_walk *walk, struct atl_fw_file *file)
{
    const uint32_t line = sdn_fw_rename_users(file, walk->renaming, walk->opened->context.arena);
    if (line == 0)
        return;
    if (walk->count++ < USERS_NAMED)
        atl_buf_printf(&walk->users, "%s%s:%" PRIu32, walk->count > 1 ? ", " : "", file->path, line);
    if (walk->renaming->new_name != NULL && file != walk->opened->file && walk->error.code == ATL_OK)
        (void)put_file(walk->sdn, file, walk->txn, &walk->error);
}

static void visit_file(const char *path, const struct atl_file *file, void *user)
{
    struct user_walk *walk = user;
    if (atl_fw_scope_of(path) != ATL_FW_SCOPES && strcmp(path, walk->opened->file->path) != 0)
        follow_renaming(walk, atl_fw_file_read(path, file->bytes, file->size, walk->opened->context.arena));
}

static enum atl_code update_users(const struct change_op *op, const struct sdn_fw_request *opened,
                                  const struct sdn_fw_renaming *renaming, struct atl_txn *txn,
                                  struct atl_error *err)
{
    const struct sdn *sdn = op->firewall->sdn;
    struct user_walk walk = {.sdn = sdn, .opened = opened, .renaming = renaming, .txn = txn};
    follow_renaming(&walk, opened->file);
    if (renaming->scope == ATL_FW_CLUSTER)
        atl_tree_cache_each(sdn->tree_cache, "", visit_file, &walk);
    if (walk.count > 0 && renaming->may_be_in_use)
        atl_request_warn(op->request, "the rules that name '%s' are faulty until the set exists again: %s%s",
                         renaming->old_name, walk.users.data, walk.count > USERS_NAMED ? " and more" : "");
    else if (walk.count > 0 && renaming->new_name == NULL)
        (void)atl_fail(&walk.error, ATL_E_STATE, NULL, ATL_CODED("name-in-use", "'%s' is in use by %s%s"),
                       renaming->old_name, walk.users.data, walk.count > USERS_NAMED ? " and more" : "");
    else if (walk.count >= ATL_TXN_OPERATIONS - 1)
        (void)atl_fail(&walk.error, ATL_E_LIMIT, NULL, "%zu files use '%s'; a renaming can change at most %d",
                       walk.count, renaming->old_name, ATL_TXN_OPERATIONS - 2);
    atl_buf_done(&walk.users);
    return walk.error.code == ATL_OK
               ? ATL_OK
               : atl_fail_as(err, walk.error.code, NULL, walk.error.text, walk.error.coding);
}

/* Returns why a new connection to the API would be refused, or NULL. */
static const char *find_refusal(struct sdn_fw_input *input, const struct atl_fw_file *node,
                                const struct sdn_fw_packet *packet)
{
    struct sdn_fw_context context = {.input = input, .arena = input->arena};
    if (sdn_fw_why_open(input, node, NULL) != NULL)
        return NULL;
    const struct sdn_fw_chain chain = sdn_fw_node_chain(&context, node, SDN_FW_IN);
    const struct sdn_fw_line *line = sdn_fw_chain_decide(&chain, packet);
    return line->verdict != SDN_FW_ACCEPT ? sdn_fw_origin_to_text(&line->origin, input->arena) : NULL;
}

static void allow_client(struct atl_fw_file *file, const char *client, struct atl_arena *arena)
{
    struct atl_fw_section *rules = atl_fw_section_add(file, ATL_FW_RULES, NULL, arena);
    uint32_t random = 0;
    atl_random_bytes_or_abort(&random, sizeof random);
    const struct atl_fw_entry entry = {.name = atl_fw_new_id(rules, random, arena),
                                       .rule = atl_arena_array(arena, const char *, ATL_FW_KEYS),
                                       .comment = "Web page and API"};
    entry.rule[ATL_FW_TYPE] = "in";
    entry.rule[ATL_FW_ACTION] = "ACCEPT";
    entry.rule[ATL_FW_SOURCE] = client;
    entry.rule[ATL_FW_PROTO] = "tcp";
    entry.rule[ATL_FW_DPORT] = atl_arena_format(arena, "%d", API_PORT);
    (void)atl_fw_entry_insert(rules, 0, &entry, arena);
}

/* A change of another node's file is checked as if the caller used that node's first address. */
static enum atl_code check_lockout(struct sdn_firewall *firewall, const struct sdn_fw_request *opened,
                                   struct atl_error *err)
{
    const struct sdn *sdn = firewall->sdn;
    struct atl_arena *arena = opened->context.arena;
    const Atoll__Firewall__V1__Guard *guard = opened->params->guard;
    if (guard == NULL ||
        (guard->force && opened->params->subject != SDN_FW_OF_SET)) /* there it is about the entries */
        return ATL_OK;

    const char *client = sdn_fw_trim(opened, guard->client_address);
    const char *server = sdn_fw_trim(opened, guard->server_address);
    struct atl_ip_range source;
    struct atl_ip_range dest;
    if (client == NULL || server == NULL || strcmp(client, server) == 0 || atl_text_begins(client, "127."))
        return ATL_OK;
    const struct sdn_fw_input *input = opened->context.input;
    const struct atl_cidr first = atl_cidr_of(sdn_list_split(input->local_networks, arena)[0]);
    const char *link = sdn_fw_facts_link(input->facts, server, arena);
    if (link == NULL && strcmp(input->node, sdn->node) == 0)
        link = sdn_fw_link_of(sdn, server, arena); /* a vnet */
    if (link == NULL) {
        server = first.text;
        link = sdn_fw_facts_link(input->facts, server, arena);
    }
    if (!atl_ip_range_from_text(client, &source) || !atl_ip_range_from_text(server, &dest))
        return ATL_OK;
    const struct sdn_fw_packet packet = {.iface = link,
                                         .source = source.first,
                                         .dest = dest.first,
                                         .family = source.family,
                                         .protocol = SDN_FW_TCP,
                                         .sport = CLIENT_PORT,
                                         .dport = API_PORT};
    const struct atl_fw_file *node = sdn_fw_read(sdn, ATL_FW_NODE, input->node, arena);
    struct sdn_fw_input after = *input;
    after.sets = NULL; /* they were resolved before the change */
    const struct atl_fw_file *next = opened->file->scope == ATL_FW_NODE ? opened->file : node;
    const char *refusal = find_refusal(&after, next, &packet);
    if (refusal == NULL ||
        find_refusal(sdn_fw_input_new(firewall, input->node, arena), node, &packet) != NULL)
        return ATL_OK;
    if (guard->allow_client) {
        allow_client(opened->file, client, arena);
        refusal = find_refusal(&after, next, &packet); /* a rule of the node, or the blacklist, comes first */
    }
    if (refusal == NULL)
        return ATL_OK;
    return atl_fail_for(
        err, ATL_REASON_LOCKS_OUT, NULL,
        ATL_CODED("locks-out",
                  "the change would cut %s off from node %s: %s. Allow that address first, or give force=1"),
        client, input->node, refusal);
}

/* The rule is valid, because guests come and go. But the name may be mistyped. */
static void warn_of_empty_set(struct atl_request *request, struct sdn_fw_request *opened, enum atl_fw_key key)
{
    const char *text = sdn_fw_trim(opened, sdn_fw_given_part(opened->params, key));
    if (text != NULL && text[0] == '+' && sdn_fw_set_lacks_guests(opened->context.input, text + 1))
        atl_request_warn(
            request,
            ATL_CODED("rule-matches-nothing",
                      "%s: no guest belongs to %s, so the rule matches nothing yet; check the name"),
            atl_fw_keys[key], text);
}

/* A rule may keep a set that another user has put there. */
static enum atl_code check_named_sets(const struct change_op *op, const struct sdn_fw_request *opened,
                                      struct atl_error *err)
{
    struct atl_fw_section *section = NULL;
    size_t at = 0;
    if (opened->params->subject != SDN_FW_OF_RULE)
        return ATL_OK;
    const bool exists = atl_request_rpc(op->request)->verb == ATL_PUT &&
                        sdn_fw_request_section(opened, &section, NULL) == ATL_OK &&
                        sdn_fw_request_entry(opened, section, &at, NULL) == ATL_OK;
    for (enum atl_fw_key key = ATL_FW_SOURCE; key <= ATL_FW_DEST; key++) {
        const char *text = sdn_fw_trim(opened, sdn_fw_given_part(opened->params, key));
        const char *old = exists ? section->entries[at].rule[key] : NULL;
        if (text == NULL || text[0] != '+' || (old != NULL && strcmp(old, text) == 0))
            continue;
        const char *lack = sdn_fw_set_lack(op->firewall->sdn, op->request, text + 1);
        if (lack != NULL)
            return atl_fail(err, ATL_E_DENIED, atl_fw_keys[key], "the set %s needs %s", text, lack);
    }
    return ATL_OK;
}

static enum atl_code make_change(struct atl_request *request, const ProtobufCMessage *, struct atl_txn *txn,
                                 void *user, struct atl_errors *, struct atl_error *err)
{
    const struct change_op *op = user;
    struct sdn_firewall *firewall = op->firewall;
    struct sdn_fw_request opened;
    struct sdn_fw_renaming renaming = {0};
    uint32_t random = 0;
    atl_random_bytes_or_abort(&random, sizeof random);
    ATL_TRY(sdn_fw_request_open(firewall, request, op->params, &opened, err));
    ATL_TRY(check_named_sets(op, &opened, err));

    ATL_TRY(sdn_fw_edit(&opened, atl_request_rpc(request)->verb, random, &renaming, err));
    if (renaming.old_name != NULL)
        ATL_TRY(update_users(op, &opened, &renaming, txn, err));

    /* An empty set has matched nobody, and a chain that loses it keeps its last good rules. */
    if (!renaming.may_be_in_use &&
        (opened.file->scope == ATL_FW_CLUSTER || opened.file->scope == ATL_FW_NODE))
        ATL_TRY(check_lockout(firewall, &opened, err));
    warn_of_empty_set(request, &opened, ATL_FW_SOURCE);
    warn_of_empty_set(request, &opened, ATL_FW_DEST);

    if (opened.file->scope != ATL_FW_CLUSTER)
        (void)atl_txn_depend(txn, firewall->sdn->tree_cache, ATL_FW_CLUSTER_PATH);
    if (opened.file->scope == ATL_FW_GUEST)
        atl_txn_exists(txn, sdn_fw_guest_find(firewall->sdn, op->params->owner, &txn->arena).file->path);
    return put_file(firewall->sdn, opened.file, txn, err);
}

/* Answers, with a warning for each port whose faulty rule also holds back the changes of other rules. */
static enum atl_code answer_change(struct sdn_firewall *firewall, struct atl_request *request,
                                   const struct sdn_fw_params *params, struct atl_error *)
{
    const unsigned long vmid = params->scope == ATL_FW_GUEST ? strtoul(params->owner, NULL, 10) : 0;
    for (const struct sdn_fw_port *port = firewall->ports; port != NULL; port = port->next)
        if (port->port.vmid == vmid && port->fault != NULL)
            atl_request_warn(request, "net%" PRIu32 ": the change may not be in force, because of %s",
                             port->port.nic, port->fault);
    struct sdn_fw_request opened;
    if (params->subject == SDN_FW_OF_OPTIONS &&
        sdn_fw_request_open(firewall, request, params, &opened, NULL) == ATL_OK)
        sdn_fw_warn_of_options(request, &opened);
    return atl_request_reply(request, &pb_task_nothing_new(atl_request_arena(request))->base);
}

static void on_stored(const struct atl_error *error, const struct atl_errors *errors, void *user)
{
    const struct change_op *op = user;
    if (error != NULL)
        atl_request_fail(op->request, error, errors);
    else
        sdn_fw_after_load(op->firewall, op->request, op->params, answer_change);
}

enum atl_code sdn_fw_rpc_change(struct sdn_firewall *firewall, struct atl_request *request,
                                const struct sdn_fw_params *params, struct atl_error *)
{
    if (params->subject == SDN_FW_OF_RULE && atl_request_rpc(request)->verb == ATL_POST &&
        (params->rule == NULL || !params->rule->has_enable) &&
        !sdn_fw_new_rule_is_on(params, sdn_stored_format(firewall->sdn)))
        atl_request_warn(
            request, ATL_CODED("rule-disabled", "the new rule is disabled, because the call lacks enable=1"));

    struct change_op *op = atl_arena_new(atl_request_arena(request), struct change_op);
    *op = (struct change_op){.firewall = firewall, .request = request, .params = params};
    atl_edit_begin(
        firewall->sdn->edits,
        &(const struct atl_edit){.request = request, .make = make_change, .finish = on_stored, .user = op});
    return ATL_OK;
}
