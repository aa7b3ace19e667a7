/* Keeps nftables at the state that the files describe; see firewall.h. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "apply/client.h"
#include "core/firewall/barrier.h"
#include "core/firewall/explain.h"
#include "drivers/port_links.h"
#include "firewall/state.h"
#include "io/fs.h"
#include "io/log.h"
#include "io/process.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/formats/stored_format.h"

constexpr atl_ns REPAIR_PERIOD = 1500 * ATL_MS;
/* By then the interfaces file names the move, or the change has failed. No repair runs during a change. */
constexpr atl_ns MOVE_WAIT = 2 * ATL_MINUTE;
/* libnftables needs about 10 ms for so many bytes of commands. */
constexpr int LOOP_BYTES_MAX = 24 << 10;
constexpr int NAMES_MAX = 1 << 20;
constexpr int SAVED_MAX = 64 << 20;

/* --- compiling --- */

void sdn_fw_outdate(struct sdn_firewall *firewall)
{
    firewall->input = NULL;
    firewall->is_outdated = true;
}

/* Without the switch of the cluster, the tables exist only while they filter a vnet or a port. */
static bool is_on(const struct sdn_firewall *firewall)
{
    const struct sdn_fw_port *port = firewall->ports;
    while (port != NULL && port->objects.count == 0)
        port = port->next;
    return !firewall->is_suspended &&
           (atl_fw_is_on(firewall->input->cluster, "enable") || firewall->filters_vnet || port != NULL);
}

bool sdn_fw_has_gateway(const struct sdn_config *zones, const Atoll__Sdn__V1__Vnet *vnet)
{
    const struct sdn_range subnets = sdn_config_subnets(zones, vnet->zone);
    for (size_t i = 0; i < subnets.count && sdn_zone_holds_gateways(sdn_config_zone(zones, vnet->zone));
         i++) {
        const Atoll__Sdn__V1__Subnet *subnet = (const void *)subnets.items[i]->message;
        if (subnet->settings->gateway != NULL && strcmp(subnet->vnet, vnet->id) == 0)
            return true;
    }
    return false;
}

static void compile_shared(struct sdn_firewall *firewall)
{
    struct sdn *sdn = firewall->sdn;
    struct atl_arena *arena = &firewall->arena;
    atl_arena_done(arena);
    firewall->input = sdn_fw_input_new(firewall, sdn->node, arena);
    firewall->node = sdn_fw_read(sdn, ATL_FW_NODE, sdn->node, arena);
    firewall->objects = (struct sdn_fw_objects){0};
    firewall->members_hash = 0;
    firewall->filters_vnet = false;
    for (struct sdn_fw_port *port = firewall->ports; port != NULL; port = port->next)
        port->is_compiled = false;
    struct sdn_fw_context context = {.input = firewall->input, .arena = arena};
    firewall->barrier = sdn_fw_barrier_text(&context, firewall->node);
    if (firewall->is_suspended)
        return;
    const struct sdn_config *zones = firewall->input->zones;
    if (sdn_fw_why_open(firewall->input, firewall->node, NULL) == NULL)
        sdn_fw_objects_add_node(&firewall->objects, &context, firewall->node);
    sdn_fw_objects_add_peers(&firewall->objects, &context);
    for (size_t i = 0; i < zones->files[SDN_VNETS].count; i++) {
        const Atoll__Sdn__V1__Vnet *vnet = sdn_config_at(zones, SDN_VNETS, i);
        const struct atl_fw_file *file = sdn_fw_read(sdn, ATL_FW_VNET, vnet->id, arena);
        if (!sdn_zone_has_node(sdn_config_zone(zones, vnet->zone), sdn->node))
            continue;
        if (sdn_fw_why_open(firewall->input, file, NULL) == NULL) {
            sdn_fw_objects_add_vnet(&firewall->objects, &context, file, vnet->id);
            firewall->filters_vnet = true;
        }
        if (!sdn_fw_has_gateway(zones, vnet))
            sdn_fw_objects_add_zone(&firewall->objects, vnet->id, arena);
    }
}

static void compile_port(struct sdn_firewall *firewall, struct sdn_fw_port *port)
{
    atl_arena_done(&port->arena);
    port->objects = (struct sdn_fw_objects){0};
    port->fault = NULL;
    port->is_compiled = true;
    if (firewall->is_suspended)
        return;
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    struct sdn_fw_objects objects = {0};
    struct sdn_fw_context context = {
        .input = firewall->input,
        .arena = &scratch,
        .guest = sdn_fw_read(firewall->sdn, ATL_FW_GUEST,
                             atl_arena_format(&scratch, "%" PRIu32, port->port.vmid), &scratch)};
    const bool filters = sdn_fw_why_open(firewall->input, context.guest, &port->port) == NULL;
    if (port->port.follows_guest && port->port.has_firewall != filters) {
        port->port.has_firewall = filters;
        sdn_reconcile_soon(firewall->sdn); /* on Open vSwitch, the port needs other links now */
    }
    if (!filters)
        return;
    const char *fault = sdn_fw_objects_add_port(&objects, &context, firewall->node, &port->port);
    port->fault = atl_arena_copy_text(&port->arena, fault);
    port->objects = sdn_fw_objects_copy(&objects, &port->arena);
}

static struct sdn_fw_objects collect_objects(struct sdn_firewall *firewall, bool with_ports,
                                             struct atl_arena *arena)
{
    struct sdn_fw_objects all = {0};
    if (firewall->input == NULL)
        compile_shared(firewall);
    for (size_t i = 0; i < firewall->objects.count; i++)
        sdn_fw_objects_add(&all, &firewall->objects.items[i], arena);
    for (struct sdn_fw_port *port = firewall->ports; port != NULL && with_ports; port = port->next) {
        if (!port->is_compiled)
            compile_port(firewall, port);
        for (size_t i = 0; i < port->objects.count; i++)
            sdn_fw_objects_add(&all, &port->objects.items[i], arena);
    }
    if (firewall->input->has_members && firewall->members_hash == 0)
        firewall->members_hash = sdn_fw_members_hash(firewall);
    return all;
}

void sdn_fw_ruleset_write(struct sdn_firewall *firewall, struct atl_buf *commands)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_fw_objects wanted = collect_objects(firewall, true, &arena);
    if (is_on(firewall))
        (void)sdn_fw_objects_plan(&wanted, NULL, commands, &arena);
    else
        atl_buf_text(commands, sdn_fw_removal);
}

/* --- loading --- */

static char *path_of(const struct sdn *sdn, const char *name, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%s", sdn->state_folder, name);
}

/* The next boot loads this file before the tree is known. Guests cannot run until then. */
static void save_rules(struct sdn_firewall *firewall)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    uint64_t hash = ATL_FNV64_INIT;
    for (size_t i = 0; i < firewall->objects.count; i++)
        hash = atl_fnv64_text(hash + firewall->objects.items[i].hash, firewall->objects.items[i].name);
    if (hash == firewall->saved_hash)
        return;
    struct sdn_fw_objects wanted = collect_objects(firewall, false, &arena);
    (void)sdn_fw_objects_plan(&wanted, NULL, &commands, &arena);
    if (atl_fs_replace(path_of(firewall->sdn, SDN_FW_SAVED_FILE, &arena), commands.data, commands.length,
                       &(const struct atl_fs_replace_options){.sync = true},
                       &firewall->kernel_error) == ATL_OK)
        firewall->saved_hash = hash;
}

static char *inventory_path(const struct sdn *sdn)
{
    return atl_format("%s/" SDN_FW_INVENTORY_FILE, sdn->record.folder);
}

/* Without the file, a restarted agent replaces the tables, and places the chains in other parts. */
static void save_inventory(const struct sdn_firewall *firewall)
{
    ATL_FREE_AT_EXIT char *path = inventory_path(firewall->sdn);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    sdn_fw_inventory_write(&firewall->loaded, &text);
    (void)atl_fs_replace(path, text.data, text.length, NULL, NULL);
}

static void forget_inventory(const struct sdn *sdn)
{
    ATL_FREE_AT_EXIT char *path = inventory_path(sdn);
    (void)unlink(path); /* it is usually missing */
}

static enum atl_code remove_tables(struct sdn *sdn, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    forget_inventory(sdn);
    atl_buf_text(&commands, sdn_fw_removal);
    sdn_fw_helpers_write(NULL, &commands);
    return sdn_nft_run(sdn->host, commands.data, NULL, err);
}

static enum atl_code turn_off(struct sdn_firewall *firewall, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (!firewall->is_removed)
        ATL_TRY(remove_tables(firewall->sdn, err));
    if (firewall->is_removed)
        return ATL_OK;
    (void)unlink(path_of(firewall->sdn, SDN_FW_SAVED_FILE, &arena)); /* it may be missing */
    firewall->is_removed = true;
    firewall->is_loaded = false;
    firewall->saved_hash = firewall->helpers_hash = 0;
    firewall->kernel_error = (struct atl_error){0};
    sdn_fw_log_close(&firewall->log);
    return ATL_OK;
}

bool sdn_firewall_is_loading(const struct sdn_firewall *firewall)
{
    return firewall->load.process != NULL;
}

/* After a difference that failed, the next load replaces the tables. */
static void note_failure(struct sdn_firewall *firewall, const struct atl_error *error)
{
    const bool retries = !firewall->load.replaces;
    firewall->must_replace |= retries;
    if (firewall->error.code == ATL_OK)
        atl_log(ATL_WARNING, "firewall-failed", "%s: %s",
                retries ? "replacing the tables" : "the former rules stay in force", error->text);
    firewall->is_outdated |= retries;
    firewall->repair_due = atl_clock_monotonic() + REPAIR_PERIOD;
    if (!retries)
        firewall->error = *error;
}

static void end_load(struct sdn_firewall *firewall, const struct atl_error *error)
{
    struct sdn_fw_load *load = &firewall->load;
    load->process = NULL;
    if (error->code != ATL_OK) {
        atl_arena_done(&load->arena);
        note_failure(firewall, error);
        return;
    }
    atl_arena_done(&firewall->loaded_arena);
    firewall->loaded_arena = load->arena;
    load->arena = (struct atl_arena){0};
    firewall->loaded = load->objects;
    firewall->is_loaded = true;
    firewall->is_removed = firewall->must_replace = false;
    firewall->error = *error;
    if (load->keeps_old || sdn_fw_objects_parts(&firewall->loaded) != 1)
        save_inventory(firewall);
    if (firewall->input != NULL) /* otherwise another load follows */
        save_rules(firewall);
    if (load->replaces)
        atl_log(ATL_INFO, "firewall-loaded", "loaded the nftables tables 'atoll_firewall' with %zu objects",
                firewall->loaded.count);
}

static void on_loader_end(const struct atl_process_end *end, void *user)
{
    struct sdn_firewall *firewall = user;
    struct atl_error error = {0};
    if (end->signal != 0) { /* its transaction may have succeeded */
        firewall->is_loaded = firewall->is_removed = false;
        (void)atl_fail(&error, ATL_E_IO, NULL, "nft ended with signal %d", end->signal);
    } else if (end->exit_status != 0) {
        (void)atl_fail(&error, ATL_E_IO, NULL, "nftables rejected a change: %.*s",
                       (int)strcspn(end->errors, "\n"), end->errors);
    }
    end_load(firewall, &error);
    if (firewall->load.follows_load) { /* a stream of changes must not hold up requests and starts */
        sdn_fw_waiters_resume_due(firewall);
        firewall->sdn->hooks.resume_ports(firewall->sdn->ports);
    }
    sdn_firewall_update(firewall);
    firewall->load.follows_load = sdn_firewall_is_loading(firewall);
    sdn_fw_waiters_resume(firewall);
}

/* A faulty configuration of the zones leaves their links in place, so it leaves the barrier too. */
static void keep_barrier(struct sdn_firewall *firewall)
{
    struct atl_error err = {0};
    if (firewall->input == NULL || sdn_zones_running(firewall->sdn)->fault != NULL)
        return;
    const bool has_failed = sdn_nft_table_keep(firewall->sdn->host, &firewall->loaded_barrier,
                                               sdn_fw_barrier_removal, firewall->barrier, &err) != ATL_OK;
    if (has_failed && !firewall->has_barrier_failed)
        atl_log(ATL_WARNING, "firewall-failed", "cannot load the barrier between the zones: %s", err.text);
    firewall->has_barrier_failed = has_failed;
}

static void begin_load(struct sdn_firewall *firewall, size_t loop_bytes_max)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    struct sdn_fw_load *load = &firewall->load;
    struct atl_error error = {0};
    const bool is_new = firewall->input == NULL;
    struct sdn_fw_objects wanted = collect_objects(firewall, true, &arena);
    if (is_new)
        keep_barrier(firewall);
    *load =
        (struct sdn_fw_load){.replaces = !firewall->is_loaded || firewall->must_replace || !is_on(firewall)};
    if (!is_on(firewall)) {
        if (turn_off(firewall, &error) != ATL_OK)
            note_failure(firewall, &error);
        firewall->error = error;
        return;
    }
    if (is_new)
        sdn_fw_kernel_prepare(firewall);
    for (size_t i = 0; i < wanted.count; i++)
        load->keeps_old |= wanted.items[i].keeps_old;
    load->objects =
        sdn_fw_objects_plan(&wanted, load->replaces ? NULL : &firewall->loaded, &commands, &load->arena);
    forget_inventory(firewall->sdn);
    if (commands.length > loop_bytes_max)
        (void)sdn_nft_start(firewall->sdn->loop, &commands, on_loader_end, firewall, &load->process, &error);
    else if (commands.length > 0)
        (void)sdn_nft_run(firewall->sdn->host, commands.data, NULL, &error);
    if (load->process == NULL)
        end_load(firewall, &error);
}

/* The short way for a change of a guest's rules. Returns false if a load must follow. */
static bool load_guest_rules(struct sdn_firewall *firewall)
{
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    struct sdn_fw_objects changed = {0};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    size_t bytes = 0;
    if (firewall->is_outdated || !firewall->is_loaded || firewall->error.code != ATL_OK ||
        !sdn_nft_takes_chain_rules(firewall->sdn->host))
        return false;
    for (struct sdn_fw_port *port = firewall->ports; port != NULL; port = port->next) {
        if (port->is_compiled)
            continue;
        compile_port(firewall, port);
        if (port->objects.count == 0)
            return false;
        for (size_t i = 0; i < port->objects.count; i++) {
            const struct sdn_fw_object *object = &port->objects.items[i];
            bytes += object->kind == SDN_FW_CHAIN ? strlen(object->content) : 0;
            sdn_fw_objects_add(&changed, object, &arena);
        }
    }
    if (bytes > LOOP_BYTES_MAX || !sdn_fw_objects_plan_rules(&changed, &firewall->loaded, &commands))
        return false;
    firewall->must_replace =
        commands.length > 0 && sdn_nft_run(firewall->sdn->host, commands.data, NULL, NULL) != ATL_OK;
    return !firewall->must_replace;
}

/* An incomplete cache would look like the wish to turn the firewall off. */
static void update_rules(struct sdn_firewall *firewall, size_t loop_bytes_max)
{
    const bool is_ready = atl_tree_cache_ready(firewall->sdn->tree_cache);
    if (sdn_firewall_is_loading(firewall))
        return;
    if (firewall->may_have_new_members && firewall->input != NULL && firewall->input->has_members &&
        sdn_fw_members_hash(firewall) != firewall->members_hash)
        sdn_fw_outdate(firewall);
    firewall->may_have_new_members = false;
    if (firewall->is_suspended && !is_ready)
        (void)turn_off(firewall, &firewall->error);
    if (firewall->has_changed_ports)
        firewall->is_outdated = !is_ready || !load_guest_rules(firewall);
    firewall->has_changed_ports = false;
    while (is_ready && firewall->is_outdated && !sdn_firewall_is_loading(firewall)) {
        firewall->is_outdated = false;
        begin_load(firewall, loop_bytes_max);
    }
}

void sdn_firewall_update(struct sdn_firewall *firewall)
{
    update_rules(firewall, LOOP_BYTES_MAX);
}

static void follow_deletions(struct sdn_firewall *firewall)
{
    if (!atl_tree_cache_ready(firewall->sdn->tree_cache) ||
        (firewall->has_swept_log && !firewall->has_new_rules))
        return;
    if (!firewall->has_swept_log)
        sdn_fw_log_sweep(firewall->sdn);
    firewall->has_swept_log = true;
    sdn_fw_log_note_revision(firewall->sdn);
}

void sdn_firewall_follow_leases(struct sdn_firewall *firewall)
{
    firewall->may_have_new_members = true;
    sdn_firewall_update(firewall);
}

bool sdn_firewall_follow_tree(struct sdn_firewall *firewall)
{
    const bool only_rules = firewall->has_new_rules && !firewall->may_have_new_members;
    follow_deletions(firewall);
    firewall->has_new_rules = false;
    if (firewall->has_lost_holdings)
        sdn_fw_forget_connections(firewall);
    sdn_firewall_update(firewall);
    return only_rules;
}

static bool has_rules(const struct sdn *sdn, const char *command)
{
    ATL_BUF_AT_EXIT struct atl_buf listing = {0};
    return sdn_nft_run(sdn->host, command, &listing, NULL) == ATL_OK && listing.length > 0 &&
           strstr(listing.data, " vmap @") != NULL;
}

/* libnftables 1.0.6 cannot list chains of two tables in one call. */
static bool has_tables(const struct sdn *sdn, uint32_t parts)
{
    for (parts &= ~1U; parts != 0; parts &= parts - 1) {
        ATL_FREE_AT_EXIT char *command =
            atl_format("list chain %s guests", sdn_fw_table_name(SDN_FW_BRIDGE, parts));
        if (!has_rules(sdn, command))
            return false;
    }
    return has_rules(sdn, "list chain inet atoll_firewall routed") &&
           has_rules(sdn, "list chain bridge atoll_firewall to_guest");
}

void sdn_firewall_repair(struct sdn_firewall *firewall)
{
    const struct sdn *sdn = firewall->sdn;
    const bool is_due = !sdn_firewall_is_loading(firewall) &&
                        atl_loop_now(sdn->loop) >= firewall->repair_due && firewall->input != NULL &&
                        (atl_tree_cache_get(sdn->tree_cache, ATL_FW_CLUSTER_PATH) != NULL || is_on(firewall));
    if (is_due) {
        const uint32_t generation = sdn_nft_generation(sdn->host);
        firewall->repair_due = atl_loop_now(sdn->loop) + REPAIR_PERIOD;
        if (firewall->is_loaded && generation != firewall->generation &&
            !has_tables(sdn, sdn_fw_objects_parts(&firewall->loaded))) {
            firewall->is_loaded = false;
            firewall->helpers_hash = 0;
        }
        firewall->generation = generation;
        firewall->is_outdated |= firewall->error.code != ATL_OK || (is_on(firewall) && !firewall->is_loaded);
        if (is_on(firewall))
            sdn_fw_kernel_prepare(firewall);
        sdn_fw_publish(firewall);
        if (atl_loop_now(sdn->loop) >= firewall->move_until)
            firewall->move[0] = '\0';
        if (sdn_fw_facts_has_changed(firewall))
            sdn_fw_outdate(firewall);
    }
    sdn_firewall_update(firewall);
    keep_barrier(firewall);
    sdn_fw_forget_connections(firewall);
}

enum atl_code sdn_firewall_expect_bridge(struct sdn_firewall *firewall,
                                         const Atoll__Network__V1__UplinkPlan *plan, struct atl_error *err)
{
    if (firewall->is_removed)
        return ATL_OK;
    if (sdn_firewall_is_loading(firewall))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the node is loading its firewall rules; try again");
    (void)snprintf(firewall->move, sizeof firewall->move, "moved=%s=%s", plan->uplink, plan->bridge);
    firewall->move_until = atl_loop_now(firewall->sdn->loop) + MOVE_WAIT;
    sdn_fw_outdate(firewall);
    update_rules(firewall, SIZE_MAX);
    return firewall->error.code == ATL_OK
               ? ATL_OK
               : atl_fail(err, ATL_E_IO, NULL, "cannot load the firewall rules: %s", firewall->error.text);
}

/* --- ports --- */

struct sdn_fw_port *sdn_fw_port_find(const struct sdn_firewall *firewall, const char *name)
{
    struct sdn_fw_port *port = firewall->ports;
    while (port != NULL && strcmp(port->port.name, name) != 0)
        port = port->next;
    return port;
}

void sdn_firewall_drop_port(struct sdn_firewall *firewall, const char *name)
{
    struct sdn_fw_port **link = &firewall->ports;
    while (*link != NULL && strcmp((*link)->port.name, name) != 0)
        link = &(*link)->next;
    struct sdn_fw_port *port = *link;
    if (port == NULL)
        return;
    *link = port->next;
    firewall->is_outdated = true;
    atl_arena_done(&port->arena);
    atl_arena_done(&port->texts);
    free(port);
}

void sdn_firewall_note_port(struct sdn_firewall *firewall, const struct sdn_port *settings)
{
    sdn_firewall_drop_port(firewall, settings->name);
    if (!settings->has_firewall && !settings->follows_guest)
        return;
    struct sdn_fw_port *port = atl_new0(struct sdn_fw_port);
    port->port = sdn_port_copy(settings, &port->texts);
    port->next = firewall->ports;
    firewall->ports = port;
    firewall->is_outdated = true;
}

void sdn_firewall_resolve(struct sdn_firewall *firewall, struct sdn_port *port)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct sdn *sdn = firewall->sdn;
    if (!port->follows_guest || !atl_tree_cache_ready(sdn->tree_cache))
        return;
    const struct atl_fw_file *rules =
        sdn_fw_read(sdn, ATL_FW_GUEST, atl_arena_format(&arena, "%" PRIu32, port->vmid), &arena);
    port->has_firewall = atl_fw_is_on(rules, "enable") &&
                         sdn_fw_why_open(sdn_fw_input_borrow(firewall, &arena), rules, port) == NULL;
}

enum atl_code sdn_firewall_put_port(struct sdn_firewall *firewall, const struct sdn_port *port,
                                    struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct sdn_fw_port *known = sdn_fw_port_find(firewall, port->name);
    struct sdn_port former = sdn_port_copy(known != NULL ? &known->port : port, &arena);
    if (known == NULL)
        former.has_firewall = former.follows_guest = false;
    if ((port->has_firewall || port->follows_guest) && !atl_tree_cache_ready(firewall->sdn->tree_cache) &&
        access(path_of(firewall->sdn, SDN_FW_SAVED_FILE, &arena), F_OK) == 0)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                        "the firewall rules are not known while config-store is down");
    atl_assert(!sdn_firewall_is_loading(firewall));
    sdn_fw_forget_connections(firewall);
    sdn_firewall_note_port(firewall, port);
    update_rules(firewall, SIZE_MAX);
    if (firewall->error.code == ATL_OK || !port->has_firewall)
        return ATL_OK;
    sdn_firewall_note_port(firewall, &former);
    return atl_fail(err, ATL_E_IO, NULL, "cannot load the firewall rules: %s", firewall->error.text);
}

/* --- start and stop --- */

static bool is_facts_of_peer(const struct sdn_firewall *firewall, const char *path)
{
    const char *node = atl_text_after(path, SDN_FW_NODES_FOLDER);
    return node != NULL && strcmp(node, firewall->sdn->node) != 0;
}

static void on_file_change(const char *path, const struct atl_file *file, void *user)
{
    struct sdn_firewall *firewall = user;
    const enum atl_fw_scope scope = atl_fw_scope_of(path);
    const unsigned long vmid = scope == ATL_FW_GUEST ? strtoul(strrchr(path, '/') + 1, NULL, 10) : 0;
    if (vmid != 0 && file == NULL)
        sdn_fw_log_end_guest(firewall->sdn, vmid);
    for (struct sdn_fw_port *port = firewall->ports; port != NULL && vmid != 0; port = port->next) {
        port->is_compiled &= port->port.vmid != vmid;
        firewall->has_changed_ports |= !port->is_compiled;
    }
    if ((scope != ATL_FW_GUEST && scope != ATL_FW_SCOPES) || atl_text_begins(path, "sdn/running/") ||
        strcmp(path, "sdn/.version") == 0 || strcmp(path, "corosync.conf") == 0 ||
        strcmp(path, ATL_STORED_FORMAT_FILE) == 0 || is_facts_of_peer(firewall, path))
        sdn_fw_outdate(firewall);
    firewall->may_have_new_members |= scope == ATL_FW_SCOPES;
    firewall->has_new_rules |= scope != ATL_FW_SCOPES;
    const bool has_holdings =
        sdn_guest_path_vmid(path) != 0 || atl_text_after(path, SDN_ADDRESSES_FOLDER) != NULL;
    firewall->has_new_holdings |= has_holdings;
    firewall->has_lost_holdings |= has_holdings && file == NULL;
}

static const char *read_names(const char *path, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    return atl_fs_read(path, NAMES_MAX, NULL, &text, NULL) == ATL_OK ? atl_arena_strdup(arena, text.data)
                                                                     : "";
}

static void load_saved_rules(const struct sdn *sdn)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    struct atl_error err = {0};
    if (atl_fs_read(path_of(sdn, SDN_FW_SAVED_FILE, &arena), SAVED_MAX, NULL, &commands, NULL) == ATL_OK &&
        !has_tables(sdn, 1) && sdn_nft_run(sdn->host, commands.data, NULL, &err) != ATL_OK)
        atl_log(ATL_WARNING, "firewall-failed", "cannot load the saved rules: %s", err.text);
}

static void adopt_tables(struct sdn_firewall *firewall)
{
    ATL_FREE_AT_EXIT char *path = inventory_path(firewall->sdn);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    firewall->is_loaded = atl_fs_read(path, SAVED_MAX, NULL, &text, NULL) == ATL_OK && text.length > 0 &&
                          sdn_fw_inventory_read(text.data, &firewall->loaded_arena, &firewall->loaded) &&
                          has_tables(firewall->sdn, sdn_fw_objects_parts(&firewall->loaded));
}

struct sdn_firewall *sdn_firewall_open(struct sdn *sdn)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_firewall *firewall = atl_new0(struct sdn_firewall);
    firewall->sdn = sdn;
    firewall->names = (struct sdn_fw_names){.protocols = read_names("/etc/protocols", &firewall->name_arena),
                                            .services = read_names("/etc/services", &firewall->name_arena)};
    firewall->is_suspended = access(path_of(sdn, SDN_FW_SUSPENDED_FILE, &arena), F_OK) == 0;
    firewall->is_outdated = firewall->has_new_holdings = true;
    adopt_tables(firewall);
    sdn_fw_recall_holdings(firewall);
    if (!firewall->is_suspended)
        load_saved_rules(sdn);
    atl_tree_cache_on_change(sdn->tree_cache, "", on_file_change, firewall);
    sdn_fw_serve(firewall);
    sdn_fw_serve_connections(firewall);
    sdn_fw_serve_files(firewall);
    return firewall;
}

void sdn_firewall_close(struct sdn_firewall **pointer)
{
    struct sdn_firewall *firewall = ATL_STEAL(*pointer);
    if (firewall == NULL)
        return;
    while (firewall->ports != NULL)
        sdn_firewall_drop_port(firewall, firewall->ports->port.name);
    sdn_fw_waiters_refuse(firewall);
    atl_process_free(firewall->load.process);
    atl_arena_done(&firewall->load.arena);
    sdn_apply_cancel(firewall->modules);
    sdn_fw_log_close(&firewall->log);
    atl_arena_done(&firewall->name_arena);
    atl_arena_done(&firewall->holdings_arena);
    atl_arena_done(&firewall->arena);
    atl_arena_done(&firewall->loaded_arena);
    free(firewall->plugged);
    free(firewall);
}

enum atl_code sdn_firewall_tear_down(struct sdn *sdn, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *holdings = atl_format("%s/" SDN_FW_HOLDINGS_FILE, sdn->record.folder);
    (void)unlink(holdings); /* it may be missing */
    ATL_TRY(sdn_nft_run(sdn->host, sdn_fw_barrier_removal, NULL, err));
    return remove_tables(sdn, err);
}
