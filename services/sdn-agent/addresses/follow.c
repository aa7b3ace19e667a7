/* Plans after each change of the tree, writes the plan, and tells a port whether its address is there. */
#include <stdlib.h>
#include <string.h>

#include "addresses/state.h"
#include "drivers/neighbours.h"
#include "io/log.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/config/files.h"
#include "tree/cache_text.h"
#include "zones/state.h"

constexpr atl_ns CHANGE_DELAY = 5 * ATL_MS;
constexpr atl_ns WRITE_TIMEOUT = 10 * ATL_SECOND;
constexpr atl_ns HOLD_PERIOD = 2 * ATL_SECOND;
constexpr atl_ns WRITE_PAUSE = ATL_SECOND;
constexpr atl_ns CONFLICT_PAUSE = 20 * ATL_MS;
constexpr int FAULTS_LOGGED = 20;

/* A copy of what an interface lacks. */
struct sdn_address_wait {
    uint32_t vmid;
    const char *vnet;
    const char *mac;
    const char *claim; /* the path of the reservation, or NULL */
    const char *fault;
};

/* The answer to a transaction can come after the agent has stopped. */
struct sdn_address_write {
    struct sdn_addresses *addresses; /* NULL: closed */
};

/* --- the facts --- */

struct guest_walk {
    struct atl_arena *arena;
    const char *own_folder;
    struct sdn_guest_nics nics;
    struct sdn_guest_place *guests;
    size_t count;
    size_t capacity;
};

static void read_guest(const char *path, const struct atl_file *file, void *user)
{
    struct guest_walk *walk = user;
    struct sdn_guest_place place = {.vmid = sdn_guest_path_vmid(path),
                                    .is_local = atl_text_begins(path, walk->own_folder)};
    if (place.vmid == 0)
        return;
    const char *text = place.is_local ? atl_tree_cache_plain(file) : "";
    place.is_incomplete = atl_file_has_lock(text, "create");
    ATL_APPEND(walk->arena, walk->guests, walk->count, &walk->capacity, place);
    if (place.is_local)
        sdn_guest_nics_read(path, text, walk->arena, &walk->nics);
}

static int by_vmid(const void *a, const void *b)
{
    const struct sdn_guest_place *left = a;
    const struct sdn_guest_place *right = b;
    return ATL_COMPARE(left->vmid, right->vmid);
}

static bool is_plugged(void *user, const struct sdn_reservation *reservation)
{
    const struct sdn *sdn = user;
    return sdn->hooks.is_mac_plugged(sdn->ports, reservation->vnet, reservation->mac);
}

static struct sdn_guest_nics read_all_nics(void *user, struct atl_arena *arena)
{
    return sdn_zones_nics(user, arena);
}

static struct sdn_address_plan make_plan(struct sdn_addresses *addresses, struct atl_arena *arena)
{
    struct sdn *sdn = addresses->sdn;
    struct guest_walk walk = {.arena = arena, .own_folder = atl_arena_format(arena, "nodes/%s/", sdn->node)};
    struct sdn_address_facts facts = {.config = sdn_zones_running(sdn),
                                      .servers = sdn_addresses_servers(addresses),
                                      .reservations = sdn_addresses_reservations(addresses),
                                      .foreign = &addresses->foreign,
                                      .is_plugged = is_plugged,
                                      .read_all_nics = read_all_nics,
                                      .user = sdn,
                                      .now = atl_clock_wall_seconds(),
                                      .node = sdn->node,
                                      .nodes = sdn_node_names(sdn, arena)};
    /* A faulty file must not release addresses. */
    if (facts.config->fault != NULL || facts.servers->files[SDN_IPAMS].is_unreadable ||
        facts.servers->files[SDN_NAME_SERVERS].is_unreadable ||
        (facts.config->files[SDN_SUBNETS].count == 0 && facts.reservations->count == 0))
        return (struct sdn_address_plan){0};
    atl_tree_cache_each(sdn->tree_cache, "nodes/", read_guest, &walk);
    if (walk.count > 0)
        qsort(walk.guests, walk.count, sizeof *walk.guests, by_vmid);
    facts.nics = walk.nics;
    facts.guests = walk.guests;
    facts.guest_count = walk.count;
    return sdn_addresses_plan(&facts, arena);
}

/* --- the results of a plan --- */

static void keep_waits(struct sdn_addresses *addresses, const struct sdn_address_plan *plan)
{
    struct atl_arena *arena = &addresses->waits_arena;
    atl_arena_done(arena);
    addresses->waits = atl_arena_array(arena, struct sdn_address_wait, plan->lack_count + 1);
    addresses->wait_count = 0;
    for (size_t i = 0; i < plan->lack_count; i++) {
        const struct sdn_address_lack *lack = &plan->lacks[i];
        if (!lack->is_static)
            addresses->waits[addresses->wait_count++] = (struct sdn_address_wait){
                .vmid = lack->nic->vmid,
                .vnet = atl_arena_strdup(arena, lack->nic->bridge),
                .mac = sdn_mac_to_text(lack->nic->mac, arena),
                .claim = lack->claim != NULL ? sdn_reservation_path(lack->claim, arena) : NULL,
                .fault = atl_arena_copy_text(arena, lack->fault)};
    }
}

static void log_faults(struct sdn_addresses *addresses, const struct sdn_address_plan *plan)
{
    uint64_t hash = 0;
    size_t logged = 0;
    for (size_t i = 0; i < plan->lack_count; i++)
        if (plan->lacks[i].fault != NULL)
            hash = atl_fnv64_text(hash + plan->lacks[i].nic->vmid, plan->lacks[i].fault);
    if (hash == 0 || hash == addresses->faults_hash)
        return;
    addresses->faults_hash = hash;
    for (const struct sdn_address_lack *lack = plan->lacks; lack < plan->lacks + plan->lack_count; lack++)
        if (lack->fault != NULL && logged++ < FAULTS_LOGGED)
            atl_log(ATL_WARNING, "address-missing", "guest %" PRIu32 ", net%" PRIu32 ": %s", lack->nic->vmid,
                    lack->nic->index, lack->fault);
}

static void on_written(const struct atl_txn_result *result, void *user)
{
    struct sdn_addresses *addresses = ((struct sdn_address_write *)user)->addresses;
    free(user);
    if (addresses == NULL)
        return;
    const bool is_lost_race = result->code == ATL_E_CONFLICT || result->code == ATL_E_EXISTS;
    addresses->write = NULL;
    addresses->is_outdated = true;
    if (result->code == ATL_OK)
        addresses->written = result->revision;
    else if (!is_lost_race && addresses->write_error.code == ATL_OK)
        atl_log(ATL_WARNING, "address-failed", "cannot reserve addresses, retrying: %s", result->error.text);
    addresses->write_error = result->code == ATL_OK || is_lost_race ? (struct atl_error){0} : result->error;
    sdn_addresses_schedule(addresses, addresses->write_error.code != ATL_OK ? WRITE_PAUSE
                                                                            : is_lost_race * CONFLICT_PAUSE);
}

static void write_plan(struct sdn_addresses *addresses, const struct sdn_address_plan *plan)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    size_t count = 0;
    atl_txn_init(&txn);
    for (size_t i = 0; i < plan->change_count; i++) {
        const struct sdn_address_change *change = &plan->changes[i];
        if ((change->work == 0 || sdn_address_job_advance(addresses, change)) && count++ < ATL_TXN_OPERATIONS)
            sdn_addresses_put_change(change, &txn);
    }
    sdn_address_jobs_sweep(addresses);
    if (count == 0)
        return;
    addresses->write = atl_new0(struct sdn_address_write);
    addresses->write->addresses = addresses;
    atl_txn_send(addresses->sdn->bus, &txn, WRITE_TIMEOUT, on_written, addresses->write);
}

static void forget_foreign(struct sdn_addresses *addresses)
{
    const atl_ns now = atl_clock_monotonic();
    if (now < addresses->foreign_until) {
        sdn_addresses_schedule(addresses, addresses->foreign_until - now);
        return;
    }
    atl_arena_done(&addresses->foreign_arena);
    addresses->foreign = (struct sdn_reservations){0};
}

/* Each node announces, because it has an entry of its own, and its frames may not leave it. */
static void announce_new_holders(struct sdn_addresses *addresses)
{
    const struct sdn_reservations *all = sdn_addresses_reservations(addresses);
    for (const struct sdn_reservation *own;
         (own = sdn_former_holders_take(&addresses->former_holders, all)) != NULL;) {
        const Atoll__Sdn__V1__Zone *zone = sdn_config_zone(sdn_zones_running(addresses->sdn), own->zone);
        struct atl_error err = {0};
        if (zone != NULL && sdn_zone_has_node(zone, addresses->sdn->node) &&
            sdn_neighbours_announce(own, &err) != ATL_OK)
            atl_log(ATL_WARNING, "address-failed", "cannot announce %s: %s", own->address.text, err.text);
    }
}

/* Does nothing until the cache has the result of the last plan. */
static void run_pass(struct sdn_addresses *addresses)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_tree_cache *cache = addresses->sdn->tree_cache;
    addresses->is_outdated = addresses->write != NULL || !atl_tree_cache_ready(cache) ||
                             !atl_tree_cache_reach(cache, addresses->written);
    if (addresses->is_outdated)
        return;
    forget_foreign(addresses);
    announce_new_holders(addresses);
    const struct sdn_address_plan plan = make_plan(addresses, &arena);
    keep_waits(addresses, &plan);
    log_faults(addresses, &plan);
    write_plan(addresses, &plan);
    if (plan.has_holds)
        sdn_addresses_schedule(addresses, HOLD_PERIOD);
}

static void on_timer(void *user)
{
    struct sdn_addresses *addresses = user;
    addresses->timer = NULL;
    run_pass(addresses);
}

void sdn_addresses_schedule(struct sdn_addresses *addresses, atl_ns delay)
{
    const atl_ns due = atl_clock_monotonic() + delay;
    if (addresses->is_closing || (addresses->timer != NULL && addresses->due <= due))
        return;
    atl_timer_free(addresses->timer);
    addresses->due = due;
    addresses->timer = atl_loop_timer(addresses->sdn->loop, delay, 0, on_timer, addresses);
}

void sdn_addresses_on_batch(void *user)
{
    struct sdn_addresses *addresses = user;
    if (addresses->is_outdated)
        sdn_addresses_schedule(addresses, CHANGE_DELAY);
}

void sdn_addresses_stop_following(struct sdn_addresses *addresses)
{
    if (addresses->write != NULL)
        addresses->write->addresses = NULL;
    atl_timer_free(addresses->timer);
    atl_arena_done(&addresses->waits_arena);
}

/* --- ports --- */

static enum atl_code check_wait(struct sdn_addresses *addresses, const struct sdn_address_wait *wait,
                                atl_ns since, struct atl_error *err)
{
    struct sdn_address_job *job = wait->claim != NULL ? sdn_address_job_find(addresses, wait->claim) : NULL;
    if (wait->fault != NULL && !addresses->is_outdated && addresses->write == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "%s", wait->fault);
    if (job == NULL)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "no address was reserved in time%s%s",
                        addresses->write_error.code != ATL_OK ? ": " : "", addresses->write_error.text);
    const bool has_failed = job->error.code != ATL_OK && job->error.code != ATL_E_EXISTS;
    if (has_failed && job->failed_at >= since)
        return atl_fail(err, ATL_E_STATE, NULL, "no address: %s", job->error.text);
    if (has_failed && job->retry_at != 0) {
        job->retry_at = 0;
        sdn_addresses_schedule(addresses, 0);
    }
    return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                    "the IPAM of vnet '%s' has not confirmed an address in time", wait->vnet);
}

enum atl_code sdn_addresses_check_port(struct sdn_addresses *addresses, const struct sdn_port *port,
                                       atl_ns since, struct atl_error *err)
{
    struct sdn_subnet subnet;
    size_t at = 0;
    if (port->link_down || !sdn_subnet_next(sdn_zones_running(addresses->sdn), port->bridge, &at, &subnet) ||
        subnet.zone->settings->dhcp == NULL)
        return ATL_OK;
    if (addresses->is_outdated && addresses->write_error.code == ATL_OK)
        run_pass(addresses);
    for (size_t i = 0; i < addresses->wait_count; i++) {
        const struct sdn_address_wait *wait = &addresses->waits[i];
        if (wait->vmid == port->vmid && strcmp(wait->mac, port->mac) == 0 &&
            strcmp(wait->vnet, port->bridge) == 0)
            return check_wait(addresses, wait, since, err);
    }
    at = 0;
    const bool is_unknown =
        addresses->is_outdated &&
        sdn_reservations_next_of(sdn_addresses_reservations(addresses), port->bridge, port->mac, &at) == NULL;
    if (is_unknown || addresses->is_dhcp_outdated || sdn_dhcp_is_starting(addresses->sdn->dhcp, port->bridge))
        return atl_fail(err, ATL_E_CONFLICT, NULL, "the addresses are being updated");
    return ATL_OK;
}
