/* Keeps the node at the applied configuration: schedules the passes, and does their part on the loop. */
#include <stdlib.h>
#include <string.h>

#include "drivers/port_links.h"
#include "io/fs.h"
#include "io/log.h"
#include "pure/base/fnv.h"
#include "pure/config/exemptions.h"
#include "pure/formats/stored_format.h"
#include "zones/state.h"

constexpr atl_ns PASS_PERIOD = 10 * ATL_SECOND;
constexpr atl_ns KERNEL_DELAY = 300 * ATL_MS; /* a guest's start causes a burst of events */
constexpr atl_ns GUESTS_DELAY = 20 * ATL_MS;

static void start_pass(struct sdn_zones *zones);

static void on_timer(void *user)
{
    struct sdn_zones *zones = user;
    zones->timer = NULL;
    start_pass(zones);
}

static void schedule_pass(struct sdn_zones *zones, atl_ns delay)
{
    const atl_ns due = atl_loop_now(zones->sdn->loop) + delay;
    if (zones->timer != NULL && zones->due <= due)
        return;
    atl_timer_free(zones->timer);
    zones->due = due;
    zones->timer = atl_loop_timer(zones->sdn->loop, delay, 0, on_timer, zones);
}

static bool has_vxlan_zone(const struct sdn_config *config)
{
    for (size_t i = 0; i < config->files[SDN_ZONES].count; i++)
        if (sdn_zone_is(sdn_config_at(config, SDN_ZONES, i), "vxlan"))
            return true;
    return false;
}

/* The rules come before the links, so that no packet passes between zones in the meantime. */
static enum atl_code load_rules(struct sdn_zones *zones, struct sdn_snapshot *snapshot, struct atl_error *err)
{
    atl_assert(snapshot != NULL);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct sdn *sdn = zones->sdn;
    const bool exists = sdn_nft_has_table(sdn->host, "atoll_sdn");
    const uint32_t generation = sdn_nft_generation(sdn->host);
    const char *spared = sdn_private_bridges(sdn_read_bridges(sdn, &(struct sdn_file){0}, &arena), &arena);
    const uint64_t spared_hash = atl_fnv64_text(ATL_FNV64_INIT, spared);
    if (exists && zones->ruled == snapshot && zones->spared_hash == spared_hash)
        return ATL_OK;
    /* Another program may have changed the tables, and a difference would not restore them. */
    const bool is_known = zones->ruled != NULL && generation != 0 && generation == zones->rules_generation;
    const char *rules =
        sdn_zone_rules(&snapshot->config, is_known ? &zones->ruled->config : NULL, sdn->node, &arena);
    sdn_snapshot_release(&zones->ruled);
    if (rules == NULL)
        return exists ? sdn_nft_run(sdn->host, sdn_zone_rules_removal, NULL, err) : ATL_OK;
    rules = atl_arena_format(&arena, "%s%s", rules, sdn_zone_rules_spare(spared, &arena));
    if (sdn_nft_run(sdn->host, rules, NULL, err) != ATL_OK)
        return ATL_E_IO;
    zones->spared_hash = spared_hash;
    zones->rules_generation = generation;
    zones->ruled = snapshot;
    snapshot->references++;
    return ATL_OK;
}

/* These rules follow the links, because only the pass knows the ends of the tunnels. */
static void guard_tunnels(struct sdn_zones *zones, struct sdn_pass *pass)
{
    struct atl_error err = {0};
    const bool is_due = pass->facts.format >= ATL_STORED_FORMAT_SEPARATION;
    if (pass->wanted.routing == NULL) /* the pass has failed before it compiled the zones */
        return;
    if (sdn_nft_table_keep(zones->sdn->host, &zones->tunnel_rules, sdn_tunnel_rules_removal,
                           is_due ? pass->wanted.tunnel_rules : NULL, &err) != ATL_OK &&
        pass->wanted.tunnel_rules != NULL)
        sdn_pass_report(pass, true, err.text);
}

/* Forwarding of IPv6 makes the node ignore router advertisements, so the administrator must decide. */
static void enable_forwarding(struct sdn *sdn, struct sdn_pass *pass)
{
    struct atl_error err = {0};
    bool is_on = true;
    char value[8];
    if (pass->wanted.forwards_ipv4 && sdn->driver->get_forwarding(sdn->host, &is_on, &err) == ATL_OK &&
        !is_on)
        (void)sdn_enable_forwarding(sdn, &err); /* reported below */
    if (err.code != ATL_OK)
        sdn_pass_report(pass, true, err.text);
    if (pass->wanted.forwards_ipv6 &&
        atl_fs_read_text("/proc/sys/net/ipv6/conf/all/forwarding", value, sizeof value, NULL, NULL) ==
            ATL_OK &&
        value[0] == '0')
        sdn_pass_report(pass, false, "the node routes no IPv6 until you set net.ipv6.conf.all.forwarding=1");
}

static void on_published(const struct atl_txn_result *result, void *)
{
    (void)result; /* the next pass compares again */
}

static void publish_ends(const struct sdn *sdn, struct sdn_pass *pass)
{
    const char *path = atl_arena_format(&pass->arena, SDN_ENDS_FOLDER "%s", sdn->node);
    const struct atl_file *file = atl_tree_cache_get(sdn->tree_cache, path);
    const char *ends = pass->wanted.ends;
    if (ends == NULL || strcmp(ends, file != NULL ? file->bytes : "") == 0)
        return;
    struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_put(&txn, path, ends, strlen(ends));
    atl_txn_send(sdn->bus, &txn, PASS_PERIOD, on_published, NULL);
    atl_txn_done(&txn);
}

static void log_pass(struct sdn_zones *zones, struct sdn_pass *pass)
{
    const struct sdn_problems *problems = &pass->wanted.problems;
    uint64_t hash = ATL_FNV64_INIT;
    if (pass->step_count > 0)
        atl_log(ATL_INFO, "zones-changed", "%zu changes: %s", pass->step_count, pass->steps.data);
    for (size_t i = 0; i < problems->count; i++)
        hash = atl_fnv64_text(hash, problems->items[i].text);
    for (size_t i = 0; i < problems->count && hash != zones->problems_hash; i++)
        atl_log(ATL_WARNING, "zones-problem", "%s", sdn_problem_to_text(&problems->items[i], &pass->arena));
    zones->problems_hash = hash;
}

static void end_pass(struct sdn_zones *zones)
{
    struct sdn_pass *pass = ATL_STEAL(zones->current);
    sdn_pass_free(&zones->lender);
    if (pass->base != NULL)
        zones->lender = ATL_STEAL(zones->last);
    sdn_pass_free(&zones->last);
    zones->last = pass;
    guard_tunnels(zones, pass);
    enable_forwarding(zones->sdn, pass);
    publish_ends(zones->sdn, pass);
    log_pass(zones, pass);
    sdn_root_jobs_update(zones, true);
    sdn_waiters_answer(zones);
    schedule_pass(zones, zones->is_outdated ? 0 : PASS_PERIOD);
    if (pass->base != NULL) /* forwarding entries change without an event */
        schedule_pass(zones, KERNEL_DELAY);
}

static void run_job(struct atl_pool_job *job)
{
    sdn_pass_run((struct sdn_pass *)job);
}

static void on_job_done(struct atl_pool_job *job)
{
    struct sdn_zones *zones = ((struct sdn_pass *)job)->zones;
    if (!zones->is_closing)
        end_pass(zones);
}

static void start_pass(struct sdn_zones *zones)
{
    zones->is_outdated = zones->current != NULL;
    /* An incomplete cache would look like the wish to remove all zones. */
    if (zones->is_outdated || !atl_tree_cache_ready(zones->sdn->tree_cache))
        return;
    struct sdn_pass *pass = atl_new0(struct sdn_pass);
    struct atl_error err = {0};
    pass->job = (struct atl_pool_job){.run = run_job, .done = on_job_done};
    pass->zones = zones;
    pass->snapshot = sdn_files_running(zones);
    pass->snapshot->references++;
    zones->current = pass;
    /* The listing of the links takes longer than the rest of a small apply. */
    if (zones->last != NULL && zones->last->is_settled && zones->last->snapshot != pass->snapshot &&
        !zones->has_kernel_events)
        pass->base = zones->last;
    zones->has_kernel_events = false;
    const struct sdn_config *config = &pass->snapshot->config;
    pass->facts = sdn_read_facts(zones->sdn, has_vxlan_zone(config), &pass->arena);
    if (config->fault == NULL && load_rules(zones, pass->snapshot, &err) == ATL_OK &&
        sdn_keys_provide(zones->sdn, pass, &err) == ATL_OK &&
        atl_pool_add(zones->pool, &pass->job, &err) == ATL_OK)
        return;
    sdn_pass_report(pass, true, config->fault ?: err.text);
    end_pass(zones);
}

static bool is_idle(const struct sdn_zones *zones)
{
    return zones->last != NULL && zones->current == NULL && !zones->last->awaits_keys &&
           zones->last->wanted.network.device_count == 0 && zones->last->wanted.problems.count == 0;
}

void sdn_zones_on_kernel_change(struct sdn_zones *zones)
{
    zones->has_kernel_events = true;
    if (!is_idle(zones))
        schedule_pass(zones, KERNEL_DELAY);
}

static void on_facts_change(const char *, const struct atl_file *, void *user)
{
    struct sdn_zones *zones = user;
    if (!is_idle(zones))
        schedule_pass(zones, GUESTS_DELAY);
}

static void on_batch(void *user)
{
    struct sdn_zones *zones = user;
    const struct sdn_pass *newest = zones->current ?: zones->last;
    if (newest == NULL || newest->snapshot != zones->running)
        schedule_pass(zones, 0);
}

void sdn_follow_start(struct sdn_zones *zones)
{
    static const char *const folders[] = {
        "nodes/",          SDN_ENDS_FOLDER,     ".state/directory/",   SDN_KEYS_PATH,
        SDN_ROTATION_PATH, ATL_EXEMPTIONS_FILE, ATL_STORED_FORMAT_FILE};
    zones->pool = atl_pool_new(
        &(const struct atl_pool_options){.loop = zones->sdn->loop, .threads = 1, .queue_max = 1});
    for (size_t i = 0; i < ATL_COUNT(folders); i++)
        atl_tree_cache_on_change(zones->sdn->tree_cache, folders[i], on_facts_change, zones);
    atl_tree_cache_on_batch(zones->sdn->tree_cache, on_batch, zones);
}

void sdn_follow_stop(struct sdn_zones *zones)
{
    zones->is_closing = true;
    (void)atl_pool_free(&zones->pool); /* it has no timeout */
    atl_timer_free(zones->timer);
    sdn_snapshot_release(&zones->ruled);
    sdn_pass_free(&zones->current);
    sdn_pass_free(&zones->lender);
    sdn_pass_free(&zones->last);
}
