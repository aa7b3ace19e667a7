/* Reports whether a node, guest or vnet is protected, with the faults of its files and its counters. */
#include <string.h>

#include "atoll/firewall/v1/firewall.msg.h"
#include "core/firewall/explain.h"
#include "core/firewall/log_line.h"
#include "drivers/port_links.h"
#include "firewall/state.h"
#include "pure/base/map.h"
#include "zones/state.h"

struct report {
    struct sdn_firewall *firewall;
    struct atl_request *request;
    struct sdn_fw_request opened;
    struct atl_arena *arena;
    Atoll__Firewall__V1__Status status;
    size_t capacity;         /* of the counters */
    struct atl_map counters; /* by their ids */
    const char *chain_fault;
};

static void add_counter(const char *id, uint64_t packets, uint64_t bytes, void *user)
{
    struct report *report = user;
    Atoll__Firewall__V1__Counter *counter = atl_map_get(&report->counters, id);
    if (counter == NULL) {
        counter = pb_firewall_counter_new(report->arena);
        pb_firewall_counter_copy_id(counter, report->arena, id);
        pb_firewall_status_add_counters(&report->status, report->arena, &report->capacity, counter);
        atl_map_put(&report->counters, counter->id, counter, report->arena);
    }
    counter->packets += packets;
    counter->bytes += bytes;
}

/* Returns true if the kernel has the chain. */
static bool read_chain(struct report *report, const struct sdn_fw_chain *chain)
{
    ATL_BUF_AT_EXIT struct atl_buf listing = {0};
    const struct sdn_fw_object key = {
        .kind = SDN_FW_CHAIN, .table = chain->vmid != 0 ? SDN_FW_BRIDGE : SDN_FW_INET, .name = chain->name};
    const struct sdn_fw_object *loaded = sdn_fw_objects_find(&report->firewall->loaded, &key, 0);
    const char *command =
        atl_arena_format(report->arena, "list chain %s %s",
                         sdn_fw_table_name(key.table, loaded != NULL ? loaded->parts : 1), chain->name);
    report->chain_fault = report->chain_fault ?: chain->fault;
    if (sdn_nft_run(report->firewall->sdn->host, command, &listing, NULL) != ATL_OK || listing.length == 0)
        return false;
    sdn_fw_counters_read(listing.data, add_counter, report);
    return true;
}

static void add_warnings_as_faults(struct report *report, const struct atl_warnings *warnings)
{
    for (size_t i = 0; i < warnings->count; i++) {
        pb_firewall_status_add_faults(&report->status, report->arena, NULL, warnings->items[i].text);
        atl_request_explain(report->request, warnings->items[i].text, warnings->items[i].coding);
    }
}

static void add_faults(struct report *report, const struct atl_fw_file *file)
{
    struct atl_warnings warnings = {.arena = report->arena};
    sdn_fw_file_check(report->opened.context.input, file, &warnings);
    add_warnings_as_faults(report, &warnings);
}

static void add_advice(struct report *report, const char *interface, const char *advice)
{
    struct atl_warnings warnings = {.arena = report->arena, .file = interface};
    atl_warnings_add(&warnings, 0, NULL, "%s", advice);
    add_warnings_as_faults(report, &warnings);
}

static void set_state(struct report *report, const char *state, const char *sentence, const char *cause)
{
    pb_firewall_status_set_state(&report->status, state);
    report->status.message = cause != NULL ? atl_arena_format(report->arena, "%s: %s.", sentence, cause)
                                           : atl_arena_format(report->arena, "%s.", sentence);
}

static void describe_node(struct report *report, const struct atl_request *request)
{
    static const char *const audit[] = {"Sys.Audit", NULL};
    struct sdn_fw_context *context = &report->opened.context;
    for (enum sdn_fw_direction direction = 0; direction < SDN_FW_DIRECTIONS; direction++) {
        const struct sdn_fw_chain chain = sdn_fw_node_chain(context, report->opened.file, direction);
        (void)read_chain(report, &chain);
    }
    if (atl_authorizer_require(report->firewall->sdn->authorizer, atl_request_principal(request), "/", audit,
                               NULL) == ATL_OK)
        add_faults(report, context->input->cluster);
    for (const char *const *item = sdn_list_split(context->input->local_networks, report->arena);
         *item != NULL; item++)
        if (strchr(*item, '/') != NULL)
            pb_firewall_status_add_local_networks(&report->status, report->arena, NULL, *item);
    set_state(report, "protected", "The node is protected", NULL);
}

static void describe_vnet(struct report *report)
{
    const struct sdn_fw_chain chain =
        sdn_fw_vnet_chain(&report->opened.context, report->opened.file, report->opened.params->owner);
    if (read_chain(report, &chain))
        set_state(report, "protected", "The vnet is protected", NULL);
    else
        set_state(report, "off", "The vnet is not protected", "it is not applied on this node");
}

static bool would_lack_dhcp(const struct report *report, const struct sdn_fw_guest *guest,
                            struct sdn_port port)
{
    port.has_firewall = true;
    return sdn_fw_dhcp_advice(report->firewall->sdn, guest, report->opened.file, &port, report->arena) !=
           NULL;
}

/* Returns NULL for a port that the rules cover. */
static const char *name_open_port(const struct sdn_port *port, struct atl_arena *arena)
{
    if (port->has_firewall)
        return NULL;
    return atl_arena_format(arena, "net%" PRIu32 " %s", port->nic,
                            port->follows_guest ? "lacks firewall=1" : "has firewall=0");
}

/* A running guest has the settings of its plugged ports, which may differ from its configuration. */
static void describe_guest(struct report *report)
{
    struct sdn *sdn = report->firewall->sdn;
    const struct sdn_fw_guest guest = sdn_fw_guest_find(sdn, report->opened.params->owner, report->arena);
    const struct atl_fw_file *node = sdn_fw_read(sdn, ATL_FW_NODE, sdn->node, report->arena);
    const struct sdn_ports ports = sdn_fw_guest_ports(&guest, report->arena);
    const char *open = NULL;
    size_t filtered = 0;
    for (size_t i = 0; i < ports.count; i++) {
        const struct sdn_port *plugged = sdn->hooks.find_port(sdn->ports, ports.ports[i].name);
        struct sdn_port *port = &ports.ports[i];
        if (plugged != NULL)
            *port = *plugged;
        port->has_firewall = sdn_fw_covers_port(report->opened.file, port, sdn_stored_format(sdn));
        auto row = pb_firewall_interface_status_new(report->arena);
        row->name = atl_arena_format(report->arena, "net%" PRIu32, port->nic);
        row->firewall = port->has_firewall;
        for (enum sdn_fw_direction direction = SDN_FW_IN; direction <= SDN_FW_OUT && port->has_firewall;
             direction++) {
            const struct sdn_fw_chain chain =
                sdn_fw_port_chain(&report->opened.context, node, port, direction);
            row->filtered = read_chain(report, &chain);
        }
        pb_firewall_interface_status_set_lacks_dhcp(row, would_lack_dhcp(report, &guest, *port));
        pb_firewall_status_add_interfaces(&report->status, report->arena, NULL, row);
        const char *advice = sdn_fw_dhcp_advice(sdn, &guest, report->opened.file, port, report->arena);
        if (advice != NULL && report->status.enabled)
            add_advice(report, row->name, advice);
        filtered += port->has_firewall;
        open = open ?: name_open_port(port, report->arena);
    }
    if (filtered == 0)
        set_state(report, "off", "The guest is not protected", open ?: "it has no interface on a bridge");
    else
        set_state(report, open != NULL ? "partial" : "protected",
                  open != NULL ? "The guest is partly protected" : "The guest is protected", open);
}

enum atl_code sdn_fw_rpc_status(struct sdn_firewall *firewall, struct atl_request *request,
                                const struct sdn_fw_params *params, struct atl_error *err)
{
    static const char *const words[ATL_FW_SCOPES] = {"cluster", "node", "guest", "vnet"};
    struct report report = {.firewall = firewall,
                            .request = request,
                            .arena = atl_request_arena(request),
                            .status = pb_firewall_status()};
    ATL_TRY(sdn_fw_request_open(firewall, request, params, &report.opened, err));

    const struct atl_fw_file *cluster = report.opened.context.input->cluster;
    const struct atl_fw_file *file = report.opened.file;
    const char *why_open = firewall->is_suspended ? "the firewall is suspended on the node"
                                                  : sdn_fw_why_open(report.opened.context.input, file, NULL);
    report.status.cluster_enabled = atl_fw_is_on(cluster, "enable");
    pb_firewall_status_set_cluster_allows(
        &report.status, atl_fw_cluster_allows(cluster, file, sdn_stored_format(firewall->sdn)));
    report.status.enabled = atl_fw_is_on(file, "enable");
    pb_firewall_status_set_suspended(&report.status, firewall->is_suspended);
    add_faults(&report, file);
    if (file->scope == ATL_FW_GUEST)
        describe_guest(&report);
    else if (file->scope == ATL_FW_VNET)
        describe_vnet(&report);
    else
        describe_node(&report, request);

    if (why_open != NULL)
        set_state(&report, "off",
                  atl_arena_format(report.arena, "The %s is not protected", words[file->scope]), why_open);
    else if (firewall->error.code != ATL_OK)
        set_state(&report, "error", "The last change is not in force", firewall->error.text);
    else if (report.chain_fault != NULL)
        set_state(&report, "error", "The last good rules stay in force, or else new connections are dropped",
                  report.chain_fault);
    else if (firewall->kernel_error.code != ATL_OK)
        set_state(&report, "error", "The rules are in force, but a setting of the kernel failed",
                  firewall->kernel_error.text);
    return atl_request_reply(request, &report.status.base);
}
