/* Finds the two ends of a connection that a user asks about. */
#include <string.h>

#include "addresses/state.h"
#include "atoll/firewall/v1/firewall.msg.h"
#include "core/firewall/explain.h"
#include "core/firewall/receiver.h"
#include "firewall/state.h"
#include "pure/base/text.h"
#include "tree/cache_text.h"
#include "zones/state.h"

struct query {
    struct sdn_firewall *firewall;
    struct atl_request *request;
    struct atl_arena *arena;
    const char *field;   /* from or to */
    const char *address; /* that the user gave for this end, or NULL */
};

static enum atl_code require(const struct query *query, const char *folder, const char *name,
                             const char *privilege, struct atl_error *err)
{
    return atl_authorizer_require(query->firewall->sdn->authorizer, atl_request_principal(query->request),
                                  atl_arena_format(query->arena, "%s%s", folder, name),
                                  (const char *const[]){privilege, NULL}, err);
}

static void place_on_node(const struct query *query, const char *node, struct sdn_fw_end *end)
{
    end->node_name = node;
    end->input = sdn_fw_input_new(query->firewall, node, query->arena);
    end->node = sdn_fw_read(query->firewall->sdn, ATL_FW_NODE, node, query->arena);
    end->is_suspended = sdn_fw_is_suspended(query->firewall, node);
}

static enum atl_code find_guest(const struct query *query, const char *text, struct sdn_fw_end *end,
                                struct atl_error *err)
{
    struct sdn *sdn = query->firewall->sdn;
    const char *vmid = atl_arena_strndup(query->arena, text, strcspn(text, "/"));
    const char *nic = strchr(text, '/');
    const struct sdn_fw_guest guest = sdn_fw_guest_find(sdn, vmid, query->arena);
    ATL_TRY(require(query, "/vms/", vmid, "VM.Audit", err));
    if (guest.file == NULL)
        return atl_fail(err, ATL_E_INVALID, query->field,
                        ATL_CODED("guest-absent", "guest %s does not exist"), vmid);
    const struct sdn_ports ports = sdn_fw_guest_ports(&guest, query->arena);
    struct sdn_port *port = NULL;
    for (size_t i = 0; i < ports.count && port == NULL; i++)
        if (nic == NULL ||
            strcmp(nic, atl_arena_format(query->arena, "/net%" PRIu32, ports.ports[i].nic)) == 0)
            port = &ports.ports[i];
    if (port == NULL)
        return atl_fail(err, ATL_E_INVALID, query->field, "guest %s has no such interface on a bridge", vmid);
    end->differs_from_file = sdn_fw_port_follow(query->firewall, guest.node, port, query->arena);
    end->port = port;
    const struct sdn_fw_member member =
        sdn_fw_member_read(atl_tree_cache_plain(guest.file), (int)end->port->nic, query->arena);
    place_on_node(query, guest.node, end);
    end->label = atl_arena_format(query->arena, "guest %s", vmid);
    end->addresses = member.addresses ?: sdn_fw_assigned(sdn, end->port, query->arena);
    end->guest = sdn_fw_read(sdn, ATL_FW_GUEST, vmid, query->arena);
    if (sdn_config_vnet(end->input->zones, end->port->bridge) != NULL)
        end->vnet = sdn_fw_read(sdn, ATL_FW_VNET, end->port->bridge, query->arena);
    return ATL_OK;
}

static bool is_node(const struct query *query, const char *text)
{
    const char *const *node = sdn_node_names(query->firewall->sdn, query->arena);
    while (*node != NULL && strcmp(*node, text) != 0)
        node++;
    return *node != NULL;
}

/* Translates the words of pve-firewall simulate. The default for "outside" is reserved for examples. */
static const char *translate_end(const struct query *query, const char *text)
{
    if (strcmp(text, "host") == 0)
        return query->firewall->sdn->node;
    if (strcmp(text, "outside") == 0)
        return query->address ?: "203.0.113.1";
    const bool has_kind = atl_text_begins(text, "vm") || atl_text_begins(text, "ct");
    return has_kind && strspn(text + 2, "0123456789") > 0 ? text + 2 : text;
}

static enum atl_code find_end(const struct query *query, const char *text, struct sdn_fw_end *end,
                              struct atl_error *err)
{
    struct atl_ip_range range;
    text = is_node(query, text) ? text : translate_end(query, text);
    *end = (struct sdn_fw_end){.label = text, .addresses = text};
    if (strchr(text, '/') == NULL && atl_ip_range_from_text(text, &range))
        return ATL_OK;
    if (is_node(query, text)) {
        place_on_node(query, text, end);
        end->label = atl_arena_format(query->arena, "node %s", text);
        end->addresses = end->input->local_networks;
        return require(query, "/nodes/", text, "Sys.Audit", err);
    }
    if (strspn(text, "0123456789") == 0 || strspn(text, "0123456789") != strcspn(text, "/"))
        return atl_fail(err, ATL_E_INVALID, query->field,
                        ATL_CODED("unknown-endpoint", "'%s' is neither a guest, a node nor an address"),
                        text);
    return find_guest(query, text, end, err);
}

/* Replaces an address with its guest or node. It stays an address if the user may not see these. */
static void resolve_receiver(const struct query *query, const char *address, struct sdn_fw_end ends[2])
{
    struct sdn *sdn = query->firewall->sdn;
    struct sdn_fw_end found;
    const struct sdn_guest_nics nics = sdn_zones_nics(sdn, query->arena);
    const char *name = sdn_fw_find_receiver(&ends[0], address, sdn_addresses_reservations(sdn->addresses),
                                            &nics, query->arena);
    if (name == NULL || find_end(query, name, &found, NULL) != ATL_OK)
        return;
    ends[1] = found;
    ends[1].addresses = address;
}

/* The owner of a guest may see the rules of its groups, but not those of the cluster, nodes and vnets. */
static void hide_foreign_rules(const struct query *query, Atoll__Firewall__V1__Explanation *answer)
{
    if (require(query, "/", "", "Sys.Audit", NULL) == ATL_OK)
        return;
    for (size_t i = 0; i < answer->n_steps; i++) {
        Atoll__Firewall__V1__Step *step = answer->steps[i];
        if (step->file == NULL || step->group != NULL || atl_fw_scope_of(step->file) == ATL_FW_GUEST)
            continue;
        char *text = strstr(answer->message, step->reason);
        step->reason = atl_arena_format(query->arena, "rule %" PRIu32 " of %s", step->pos, step->file);
        if (text != NULL)
            answer->message = atl_arena_format(query->arena, "%.*s%s.", (int)(text - answer->message),
                                               answer->message, step->reason);
    }
}

enum atl_code sdn_fw_rpc_explain(struct sdn_firewall *firewall, struct atl_request *request,
                                 const struct sdn_fw_params *params, struct atl_error *err)
{
    const Atoll__Firewall__V1__ExplainRequest *question = params->question;
    struct query query = {.firewall = firewall,
                          .request = request,
                          .arena = atl_request_arena(request),
                          .field = "from",
                          .address = question->source};
    struct sdn_fw_end ends[2];
    ATL_TRY(find_end(&query, question->from, &ends[0], err));
    query.field = "to";
    query.address = question->dest;
    ATL_TRY(find_end(&query, question->to, &ends[1], err));
    if (ends[0].node_name == NULL && ends[1].node_name == NULL)
        return atl_fail(
            err, ATL_E_INVALID, "to",
            ATL_CODED("endpoint-required", "name a guest or a node as the sender or the receiver"));
    if (ends[0].guest != NULL && ends[1].node_name == NULL && question->dest == NULL)
        resolve_receiver(&query, question->to, ends);

    auto answer = pb_firewall_explanation();
    ATL_TRY(sdn_fw_explain(question, ends, &firewall->names, query.arena, &answer, err));
    hide_foreign_rules(&query, &answer);
    if (ends[1].node_name == NULL && strcmp(answer.verdict, "ACCEPT") == 0)
        pb_firewall_explanation_add_notes(
            &answer, query.arena, NULL,
            atl_arena_format(query.arena, "A firewall at %s may still refuse it.", answer.dest));
    for (size_t i = 0; i < answer.n_notes; i++)
        answer.message = atl_arena_format(query.arena, "%s %s", answer.message, answer.notes[i]);
    return atl_request_reply(request, &answer.base);
}
