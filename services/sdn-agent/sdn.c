/* Reads the network state, plans and runs the steps; see sdn.h. */
#include "sdn.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/zones/address.h"
#include "io/lock.h"
#include "io/log.h"
#include "lease_release.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/formats/stored_format.h"
#include "tree/cache_text.h"

constexpr atl_ns RECONCILE_PERIOD = 2 * ATL_SECOND;
constexpr atl_ns RECONCILE_PAUSE_MAX = 200 * ATL_MS;
constexpr atl_ns RECONCILE_DELAY = 20 * ATL_MS;

/* --- reading the state --- */

uint32_t sdn_stored_format(const struct sdn *sdn)
{
    const struct atl_file *file = atl_tree_cache_get(sdn->tree_cache, ATL_STORED_FORMAT_FILE);
    return atl_stored_format_read(file != NULL ? file->bytes : NULL, file != NULL ? file->size : 0);
}

/* Logs the warnings only when they change. */
static void log_problems(struct sdn *sdn, const struct sdn_bridge_configs *bridge_configs)
{
    uint64_t hash = ATL_FNV64_INIT;
    for (size_t i = 0; i < bridge_configs->warnings.count; i++)
        hash = atl_fnv64_text(hash, bridge_configs->warnings.items[i].text);
    if (hash == sdn->last_warnings_hash)
        return;
    sdn->last_warnings_hash = hash;
    for (size_t i = 0; i < bridge_configs->warnings.count; i++)
        atl_log(ATL_WARNING, "interfaces-problem", "%s", bridge_configs->warnings.items[i].text);
}

static void log_failure(struct sdn *sdn, const char *what, const struct atl_error *err)
{
    uint64_t hash = atl_fnv64_text(atl_fnv64_text(ATL_FNV64_INIT, what), err->text);
    if (hash != sdn->last_failure_hash)
        atl_log(ATL_WARNING, "network-step-failed", "%s failed, retrying every 2 s: %s", what, err->text);
    sdn->last_failure_hash = hash;
}

struct guest_walk {
    struct atl_arena *arena;
    struct sdn_ports *ports;
};

static void read_guest(const char *path, const struct atl_file *file, void *user)
{
    struct guest_walk *walk = user;
    const char *slash = strrchr(path, '/');
    unsigned int vmid = 0;
    int used = 0;
    if (file == NULL || slash == NULL || sscanf(slash, "/%9u.conf%n", &vmid, &used) != 1 || used == 0 ||
        slash[used] != '\0')
        return;
    bool container = slash - path > 4 && atl_text_begins(slash - 4, "/lxc");
    const char *text = atl_tree_cache_plain(file);
    sdn_ports_read(text, strlen(text), vmid, container, walk->arena, walk->ports);
}

static void read_ports(const struct sdn *sdn, struct atl_arena *arena, struct sdn_ports *ports)
{
    struct guest_walk walk = {.arena = arena, .ports = ports};
    if (sdn->tree_cache == NULL || !atl_tree_cache_ready(sdn->tree_cache))
        return;
    atl_tree_cache_each(sdn->tree_cache, atl_arena_format(arena, "nodes/%s/", sdn->node), read_guest, &walk);
}

static enum atl_code read_state(struct sdn *sdn, bool wants_nat, struct atl_arena *arena,
                                struct sdn_state *state, struct atl_error *err)
{
    ATL_TRY(sdn->driver->observe(sdn->host, arena, state, err));
    if (wants_nat)
        ATL_TRY(sdn->driver->get_forwarding(sdn->host, &state->forwarding, err));
    state->own_bridges = sdn_record_own_bridges(&sdn->record, &state->links, arena);
    state->dhcp = sdn_dhcp_states(sdn->dhcp, arena, &state->dhcp_count);
    if (!wants_nat && sdn->record.nat_text == NULL)
        return ATL_OK;
    char *listing = sdn->driver->list_nat(sdn->host);
    state->nat_present = listing != NULL;
    if (listing != NULL && sdn->record.nat_listing != NULL && strcmp(listing, sdn->record.nat_listing) == 0)
        state->nat = sdn->record.nat_text;
    free(listing);
    return ATL_OK;
}

/* --- running the plan --- */

static enum atl_code create_bridge(struct sdn *sdn, const struct sdn_step *step, struct atl_error *err)
{
    uint8_t mac[SDN_MAC_BYTES];
    sdn_mac_derive(sdn->node, step->name, mac);
    int index = 0;
    enum atl_code code = sdn_record_bridge(&sdn->record, step->name, 0, err);
    if (code == ATL_OK)
        code = sdn->driver->create_bridge(sdn->host, step->name, step->mtu, mac, &index, err);
    if (code == ATL_OK)
        return sdn_record_bridge(&sdn->record, step->name, index, err);
    (void)sdn_record_forget(&sdn->record, step->name, NULL); /* report the first failure */
    return code;
}

static enum atl_code load_nat(struct sdn *sdn, const char *text, struct atl_error *err)
{
    char *listing = NULL;
    enum atl_code code = text != NULL ? sdn_record_nat(&sdn->record, text, NULL, err) : ATL_OK;
    if (code == ATL_OK)
        code = sdn->driver->load_nat(sdn->host, text, &listing, err);
    if (code == ATL_OK)
        code = sdn_record_nat(&sdn->record, text, listing, err);
    free(listing);
    return code;
}

enum atl_code sdn_enable_forwarding(struct sdn *sdn, struct atl_error *err)
{
    ATL_TRY(sdn_record_forwarding(&sdn->record, true, err));
    return sdn->driver->set_forwarding(sdn->host, true, err);
}

static enum atl_code run_step(struct sdn *sdn, const struct sdn_step *step, struct atl_error *err)
{
    switch (step->kind) {
    case SDN_CREATE_BRIDGE:
        return create_bridge(sdn, step, err);
    case SDN_FILTER_VLANS:
        return sdn->driver->filter_vlans(sdn->host, step->name, err);
    case SDN_ADD_ADDRESS:
        return sdn->driver->add_address(sdn->host, step->name, step->address, err);
    case SDN_LINK_UP:
        return sdn->driver->set_up(sdn->host, step->name, true, err);
    case SDN_FORWARD:
        return sdn_enable_forwarding(sdn, err);
    case SDN_LOAD_NAT:
        return load_nat(sdn, step->text, err);
    case SDN_REMOVE_NAT:
        return load_nat(sdn, NULL, err);
    case SDN_STOP_DHCP:
        sdn_dhcp_stop(sdn->dhcp, step->name);
        return ATL_OK;
    case SDN_START_DHCP:
        return sdn_dhcp_start(sdn->dhcp, step->name, step->text, err);
    case SDN_REMOVE_BRIDGE:
        ATL_TRY(sdn->driver->remove_link(sdn->host, step->name, err));
        return sdn_record_forget(&sdn->record, step->name, err);
    case SDN_STEP_KINDS:
        break;
    }
    return atl_fail(err, ATL_E_INTERNAL, NULL, "unknown step");
}

static void run_plan(struct sdn *sdn, const struct sdn_plan *plan, struct atl_arena *arena)
{
    bool failed = false;
    for (size_t i = 0; i < plan->count; i++) {
        const struct sdn_step *step = &plan->steps[i];
        const char *what = sdn_step_describe(step, arena);
        struct atl_error err = {0};
        if (run_step(sdn, step, &err) == ATL_OK) {
            if (step->kind != SDN_START_DHCP)
                atl_log(ATL_INFO, "network-step", "%s", what);
            continue;
        }
        /* A link may disappear after the state was read. */
        if (err.code == ATL_E_ABSENT)
            continue;
        log_failure(sdn, what, &err);
        failed = true;
    }
    if (!failed)
        sdn->last_failure_hash = 0;
}

/* Reads the state itself if it has no links. bridges may be NULL. */
static void serve_guests(struct sdn *sdn, const struct sdn_bridge_configs *bridges, struct sdn_state state,
                         struct atl_arena *arena)
{
    struct sdn_ports ports = {0};
    if (state.links.count == 0 && sdn->driver->observe(sdn->host, arena, &state, NULL) != ATL_OK)
        return;
    read_ports(sdn, arena, &ports);
    sdn_addresses_serve_dhcp(sdn->addresses, &state.links);
    sdn_ports_repair(sdn->ports, &ports, &state.links);
    if (bridges != NULL && sdn->tree_cache != NULL && atl_tree_cache_ready(sdn->tree_cache))
        sdn_release_leases(sdn, bridges, &ports, &state.links);
    if (bridges == NULL)
        return;
    if (sdn_leases_refresh(sdn->leases, bridges))
        sdn_firewall_follow_leases(sdn->firewall);
    sdn_reach_update(sdn->reach, bridges, &state);
}

const struct sdn_bridge_configs *sdn_read_bridges(const struct sdn *sdn, struct sdn_file *file,
                                                  struct atl_arena *arena)
{
    struct sdn_bridge_configs *bridge_configs = atl_arena_new(arena, struct sdn_bridge_configs);
    if (sdn_read_interfaces(sdn->options->interfaces, arena, file, NULL) ==
        ATL_OK) /* the round logs a failure */
        sdn_bridge_configs_read(file, arena, bridge_configs);
    return bridge_configs;
}

void sdn_reconcile(struct sdn *sdn)
{
    static struct sdn_bridge_configs bridge_configs;
    static struct sdn_plan plan;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_file file = {0};
    struct sdn_state state = {0};
    struct atl_error err = {0};
    if (sdn_host_is_changing(sdn->program->run_dir))
        return;
    sdn_firewall_repair(sdn->firewall);
    enum atl_code code = sdn_read_interfaces(sdn->options->interfaces, &arena, &file, &err);
    if (code != ATL_OK) {
        log_failure(sdn, "reading the interfaces", &err); /* leave the bridges unchanged */
        serve_guests(sdn, NULL, state, &arena);
        return;
    }
    sdn_bridge_configs_read(&file, &arena, &bridge_configs);
    log_problems(sdn, &bridge_configs);
    const struct sdn_zone_states zones = sdn_zones_states(sdn, &arena);
    sdn_pusher_update(&sdn->pusher, sdn->program, &bridge_configs.warnings, &zones);
    code = read_state(sdn, sdn_nat_text(&bridge_configs, &arena) != NULL, &arena, &state, &err);
    if (code != ATL_OK) {
        log_failure(sdn, "reading the network state", &err);
        return;
    }
    sdn_plan_build(&bridge_configs, &state, &sdn->paths, &arena, &plan);
    run_plan(sdn, &plan, &arena);
    serve_guests(sdn, &bridge_configs, plan.count == 0 ? state : (struct sdn_state){0}, &arena);
}

static void on_period(void *user)
{
    struct sdn *sdn = user;
    const atl_ns start = atl_clock_monotonic();
    sdn_reconcile(sdn);
    sdn->reconcile_cost = atl_clock_monotonic() - start;
}

/* A listing of the links would hold up the pass that applies new zones. */
static void on_delay_elapsed(void *user)
{
    struct sdn *sdn = user;
    sdn->soon = NULL;
    if (atl_tree_cache_ready(sdn->tree_cache) && !sdn_zones_are_current(sdn))
        sdn_reconcile_soon(sdn);
    else
        sdn_reconcile(sdn);
}

/* With thousands of links a round is long, so it waits longer and leaves most of the time to requests. */
void sdn_reconcile_soon(struct sdn *sdn)
{
    const atl_ns pause =
        4 * sdn->reconcile_cost < RECONCILE_PAUSE_MAX ? 4 * sdn->reconcile_cost : RECONCILE_PAUSE_MAX;
    if (sdn->soon == NULL)
        sdn->soon = atl_loop_timer(sdn->loop, RECONCILE_DELAY + pause, 0, on_delay_elapsed, sdn);
}

static void on_kernel_change(void *user, unsigned int)
{
    struct sdn *sdn = user;
    sdn->driver->events_drain(sdn->host);
    sdn_zones_on_kernel_change(sdn->zones);
    sdn_reconcile_soon(sdn);
}

static void on_tree_change(void *user)
{
    struct sdn *sdn = user;
    const bool only_rules = sdn_firewall_follow_tree(sdn->firewall); /* an answer follows its effect */
    atl_edits_on_cache_update(sdn->edits);
    if (!only_rules)
        sdn_reconcile_soon(sdn);
}

/* --- start and stop --- */

static enum atl_code open_host(struct sdn *sdn, const char *run_dir, const char *state_dir,
                               struct atl_error *err)
{
    sdn->driver = &sdn_driver_linux;
    sdn->state_folder = atl_format("%s/sdn-agent", state_dir);
    if (mkdir(sdn->state_folder, 0755) < 0 && errno != EEXIST)
        return atl_fail(err, ATL_E_IO, "state-dir", "cannot create '%s': %s", sdn->state_folder,
                        strerror(errno));
    ATL_TRY(sdn_record_open(run_dir, &sdn->record, err));
    ATL_TRY(sdn_linux_open(&sdn->host, err));
    sdn->paths = (struct sdn_dhcp_paths){.run = sdn->record.folder, .state = sdn->state_folder};
    sdn->dhcp = sdn_dhcp_open(sdn->loop, &sdn->paths);
    return ATL_OK;
}

enum atl_code sdn_start(struct atl_program *program, const struct sdn_options *options, void **ret_self,
                        struct atl_error *err)
{
    struct sdn *sdn = atl_new0(struct sdn);
    *ret_self = sdn;
    sdn->options = options;
    sdn->program = program;
    sdn->node = program->node;
    sdn->loop = program->loop;
    sdn->bus = program->bus;
    const struct passwd *qemu = getpwnam("libvirt-qemu");
    sdn->qemu_uid = qemu != NULL ? qemu->pw_uid : 0;
    ATL_TRY(open_host(sdn, program->run_dir, program->state_dir, err));
    sdn->tree_cache = atl_tree_cache_open(
        sdn->bus, (const char *const[]){ATL_AUTHORIZER_PREFIXES, "nodes/", "sdn/", "priv/sdn/", ".state/sdn/",
                                        SDN_ROTATION_PATH, SDN_FIREWALL_PREFIXES, ATL_SEAT_PREFIXES,
                                        ATL_STORED_FORMAT_FILE, NULL});
    sdn->edits = atl_edits_new(sdn->bus, sdn->tree_cache);
    sdn->authorizer = atl_authorizer_new(sdn->bus, sdn->tree_cache);
    sdn->cluster = atl_cluster_open(&(const struct atl_cluster_options){.bus = sdn->bus,
                                                                        .tree_cache = sdn->tree_cache,
                                                                        .directory = program->directory,
                                                                        .dir = sdn->state_folder});
    atl_tree_cache_on_batch(sdn->tree_cache, on_tree_change, sdn);
    const struct atl_tasks_options tasks = {.loop = sdn->loop,
                                            .service = program->name,
                                            .node = sdn->node,
                                            .run_dir = program->run_dir,
                                            .state_dir = program->state_dir};
    ATL_TRY(atl_tasks_open(&tasks, &sdn->tasks, err));
    sdn->zones = sdn_zones_open(sdn);
    sdn_serve(sdn);
    sdn->addresses = sdn_addresses_open(sdn);
    sdn->leases = sdn_leases_open(sdn);
    sdn->firewall = sdn_firewall_open(sdn);
    sdn->ports = sdn_ports_open(sdn);
    sdn->reach = sdn_reach_open(sdn);
    /* Do not wait for config-store: guests need the network even while it is down. */
    sdn_reconcile(sdn);
    sdn->period = atl_loop_timer(sdn->loop, RECONCILE_PERIOD, RECONCILE_PERIOD, on_period, sdn);
    sdn->events = atl_loop_fd(sdn->loop, sdn->driver->events_fd(sdn->host), ATL_READ, on_kernel_change, sdn);
    return ATL_OK;
}

static void close_host(struct sdn *sdn)
{
    sdn_dhcp_free(&sdn->dhcp);
    atl_buf_done(&sdn->leasing_ports);
    if (sdn->host != NULL)
        sdn->driver->close(sdn->host);
    sdn_record_done(&sdn->record);
    free(sdn->state_folder);
}

void sdn_stop(void *self)
{
    struct sdn *sdn = self;
    if (sdn == NULL)
        return;
    atl_watch_free(sdn->events);
    atl_timer_free(sdn->period);
    atl_timer_free(sdn->soon);
    sdn_pusher_done(&sdn->pusher);
    sdn_addresses_close(&sdn->addresses);
    sdn_zones_close(&sdn->zones);
    atl_tasks_close(&sdn->tasks);
    atl_edits_free(&sdn->edits);
    sdn_ports_close(&sdn->ports);
    sdn_firewall_close(&sdn->firewall);
    sdn_reach_close(&sdn->reach);
    sdn_leases_close(&sdn->leases);
    atl_authorizer_free(&sdn->authorizer);
    atl_cluster_close(&sdn->cluster);
    if (sdn->tree_cache != NULL)
        atl_tree_cache_close(&sdn->tree_cache);
    close_host(sdn);
    free(sdn);
}

static bool print_if_failed(enum atl_code code, const struct atl_error *err)
{
    if (code != ATL_OK)
        (void)fprintf(stderr, "atoll-sdn-agent: %s\n", err->text);
    return code == ATL_OK;
}

static bool remove_recorded_objects(struct sdn *sdn)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_state state = {0};
    struct atl_error err = {0};
    const char *folder = atl_arena_strdup(&arena, sdn->record.folder);
    bool good = true;
    sdn_dhcp_stop_all(sdn->dhcp);
    good = print_if_failed(sdn_zones_teardown(sdn, &err), &err);
    good = print_if_failed(sdn_firewall_tear_down(sdn, &err), &err) && good;
    good = print_if_failed(sdn_reach_tear_down(sdn, &err), &err) && good;
    good = print_if_failed(sdn_ports_tear_down(sdn, &err), &err) && good;
    if (sdn->record.nat_text != NULL)
        good = print_if_failed(load_nat(sdn, NULL, &err), &err) && good;
    if (sdn->record.forwarding) {
        good = print_if_failed(sdn->driver->set_forwarding(sdn->host, false, &err), &err) && good;
        good = print_if_failed(sdn_record_forwarding(&sdn->record, false, &err), &err) && good;
    }
    good = print_if_failed(sdn->driver->observe(sdn->host, &arena, &state, &err), &err) && good;
    const char *const *own_bridges = sdn_record_own_bridges(&sdn->record, &state.links, &arena);
    for (; *own_bridges != NULL; own_bridges++) {
        const char *name = atl_arena_strdup(&arena, *own_bridges);
        good = print_if_failed(sdn->driver->remove_link(sdn->host, name, &err), &err) && good;
    }
    while (good && sdn->record.bridge_count > 0)
        good = print_if_failed(sdn_record_forget(&sdn->record, sdn->record.bridges[0].name, &err), &err);
    if (good && folder != NULL)
        (void)rmdir(folder); /* only if it is empty */
    return good;
}

/* A running agent would recreate everything. It holds a lock on this file (service/service.h). */
static bool agent_runs(const char *run_dir)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/sdn-agent.ready", run_dir);
    return atl_lock_is_held(path);
}

int sdn_teardown(const char *run_dir, const char *state_dir)
{
    struct sdn sdn = {0};
    struct atl_error err = {0};
    if (access(run_dir, F_OK) < 0)
        return 0; /* the agent has not created anything */
    if (agent_runs(run_dir)) {
        (void)fprintf(stderr, "atoll-sdn-agent: the agent with --run-dir %s is running, stop it first\n",
                      run_dir);
        return 1;
    }
    bool good =
        print_if_failed(open_host(&sdn, run_dir, state_dir, &err), &err) && remove_recorded_objects(&sdn);
    close_host(&sdn);
    return good ? 0 : 1;
}
