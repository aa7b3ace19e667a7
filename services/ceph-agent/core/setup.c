/* Plans the setup of Ceph on all nodes. */
#include "core/setup.h"

#include <string.h>

#include "atoll/ceph/v1/cluster.msg.h"
#include "core/network.h"
#include "core/safety.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/digest.h"
#include "pure/formats/lines.h"

constexpr int MONITORS = 3;
constexpr int PGS_PER_OSD = 100;
#define DISK_MIN_BYTES ((uint64_t)5 << 30) /* ceph-volume's limit */

struct planner {
    const struct ceph_state *state;
    const Atoll__Ceph__V1__PlanRequest *request;
    struct atl_arena *arena;
    Atoll__Ceph__V1__Plan *plan;
    size_t capacity;
    struct atl_list nodes; /* empty: all */
    struct atl_list disks; /* the requested disks that were not found yet */
    const char *network;
    uint32_t size;
};

#define PROBLEM(planner, ...)                                                                                \
    pb_ceph_plan_add_problems((planner)->plan, (planner)->arena, NULL,                                       \
                              atl_arena_format((planner)->arena, __VA_ARGS__))
#define WARNING(planner, ...)                                                                                \
    pb_ceph_plan_add_warnings((planner)->plan, (planner)->arena, NULL,                                       \
                              atl_arena_format((planner)->arena, __VA_ARGS__))

static Atoll__Ceph__V1__Step *add_step(struct planner *planner, const char *action, const char *node,
                                       bool is_done, const char *text)
{
    auto step = pb_ceph_step_new(planner->arena);
    pb_ceph_step_set_action(step, action);
    pb_ceph_step_set_node(step, node);
    pb_ceph_step_set_done(step, is_done);
    pb_ceph_step_set_text(step, text);
    pb_ceph_plan_add_steps(planner->plan, planner->arena, &planner->capacity, step);
    return step;
}

static bool is_chosen(const struct planner *planner, const Atoll__Ceph__V1__Host *host)
{
    return planner->nodes.count == 0 || atl_list_has(&planner->nodes, host->node);
}

static const char *daemon_on(const Atoll__Ceph__V1__Host *host, const char *prefix)
{
    for (size_t i = 0; i < host->n_daemons; i++)
        if (atl_text_begins(host->daemons[i], prefix))
            return host->daemons[i];
    return NULL;
}

/* --- the network --- */

static void check_network(struct planner *planner, const char *network, bool is_for_all)
{
    for (size_t i = 0; i < planner->state->host_count; i++) {
        const Atoll__Ceph__V1__Host *host = planner->state->hosts[i];
        bool is_inside = false;
        for (size_t k = 0; k < host->n_networks; k++)
            is_inside = is_inside || ceph_network_has(network, host->networks[k]);
        if (!is_inside && is_chosen(planner, host))
            PROBLEM(planner, "Node %s has no address in %s.", host->node, network);
        else if (!is_inside && is_for_all)
            WARNING(planner, "Node %s has no address in %s, so its guests need a route to it.", host->node,
                    network);
    }
}

static void plan_network(struct planner *planner)
{
    const struct ceph_state *state = planner->state;
    const Atoll__Ceph__V1__PlanRequest *request = planner->request;
    const char *present = ceph_conf_get(state->conf, "global", "public_network", planner->arena);
    const bool is_fixed = ceph_conf_get(state->conf, "global", "mon_host", planner->arena) != NULL;
    planner->network = request->network != NULL && !is_fixed ? request->network : present;
    if (planner->network == NULL && state->host_count > 0)
        planner->network = ceph_default_network(state->hosts[0]);
    if (planner->network == NULL) {
        PROBLEM(planner, "The nodes have several networks. Name the network for Ceph.");
        return;
    }

    if (is_fixed && request->network != NULL && !ceph_network_has(planner->network, request->network))
        PROBLEM(planner, "Ceph already uses the network %s.", planner->network);
    check_network(planner, planner->network, true);
    if (request->cluster_network != NULL)
        check_network(planner, request->cluster_network, false);
    if (state->host_count > 1 && state->hosts[0]->address != NULL && request->cluster_network == NULL &&
        !is_fixed && ceph_network_has(planner->network, state->hosts[0]->address))
        WARNING(planner,
                "Ceph shares its network with the cluster. A recovery can then delay the cluster's messages, "
                "and high availability may reset nodes. Prefer a network of its own.");
    pb_ceph_step_set_target(
        add_step(planner, "init", NULL, is_fixed,
                 atl_arena_format(planner->arena, "Configure Ceph for the network %s.", planner->network)),
        planner->network);
}

/* --- monitors and managers --- */

enum progress { ABSENT, BEGUN, DONE };

static enum progress monitor_on(const struct planner *planner, const Atoll__Ceph__V1__Host *host)
{
    const char *conf = planner->state->conf;
    const char *daemon = daemon_on(host, "mon.");
    const char *section = daemon ?: atl_arena_format(planner->arena, "mon.%s", host->node);
    const char *address = ceph_conf_get(conf, section, "public_addr", planner->arena);
    if (address == NULL)
        return daemon != NULL ? DONE : ABSENT;
    return ceph_conf_lists(conf, address, planner->arena) ? DONE : BEGUN;
}

static void plan_monitor(struct planner *planner, const Atoll__Ceph__V1__Host *host, bool is_done)
{
    struct atl_error error = {0};
    const char *address = NULL;
    if (!is_done &&
        ceph_choose_address(host, planner->network, NULL, planner->arena, &address, &error) != ATL_OK &&
        planner->plan->n_problems == 0)
        PROBLEM(planner, "Create the monitor of %s by hand: %s.", host->node, error.text);
    pb_ceph_step_set_target(add_step(planner, "monitor", host->node, is_done,
                                     atl_arena_format(planner->arena, "Create a monitor on %s.", host->node)),
                            address);
    (void)add_step(planner, "manager", host->node, daemon_on(host, "mgr.") != NULL,
                   atl_arena_format(planner->arena, "Create a manager on %s.", host->node));
}

/*
 * Plans the monitors: finished ones, then half-created ones, then new ones. A half-created monitor may be the
 * cluster's first, so it must come before the new ones.
 */
static void plan_monitors(struct planner *planner)
{
    size_t count = 0;
    for (int progress = DONE; progress >= ABSENT; progress--)
        for (size_t i = 0; i < planner->state->host_count; i++) {
            const Atoll__Ceph__V1__Host *host = planner->state->hosts[i];
            if ((int)monitor_on(planner, host) != progress ||
                (progress == ABSENT && (count >= MONITORS || !is_chosen(planner, host))))
                continue;
            plan_monitor(planner, host, progress == DONE);
            count++;
        }
    if (count < MONITORS)
        WARNING(planner, "With fewer than three monitors, the loss of one node stops all disks on Ceph.");
}

/* --- OSDs --- */

static bool take_name(struct planner *planner, const char *node, const char *path)
{
    const char *name = atl_arena_format(planner->arena, "%s:%s", node, path ?: "");
    const bool is_named = atl_list_has(&planner->disks, name);
    atl_list_remove(&planner->disks, name);
    return is_named;
}

static bool is_wanted(struct planner *planner, const char *node, const Atoll__Disk__V1__Disk *disk)
{
    const bool is_free = disk->used == NULL && disk->n_users == 0;
    const bool is_named =
        take_name(planner, node, disk->devpath) || take_name(planner, node, disk->by_id_link);
    if (disk->osdid >= 0)
        return true;

    if (is_named && !is_free)
        PROBLEM(planner, "Disk %s of %s is not empty.", disk->devpath, node);
    if (planner->request->disks != NULL)
        return is_named && is_free;
    return is_free && disk->parent == NULL && disk->size >= DISK_MIN_BYTES &&
           (disk->type == NULL || strcmp(disk->type, "usb") != 0);
}

/* Plans the host's OSDs, and returns their total size in bytes. */
static uint64_t plan_osds(struct planner *planner, const Atoll__Ceph__V1__Host *host)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < host->n_disks; i++) {
        const Atoll__Disk__V1__Disk *disk = host->disks[i];
        if (!is_wanted(planner, host->node, disk) || (disk->osdid < 0 && !is_chosen(planner, host)))
            continue;
        char *path = disk->by_id_link ?: disk->devpath;
        Atoll__Ceph__V1__Step *step =
            add_step(planner, "osd", host->node, disk->osdid >= 0,
                     atl_arena_format(planner->arena, "Create an OSD on %s of %s (%" PRIu64 " GiB).", path,
                                      host->node, disk->size >> 30));
        step->target = path;
        pb_ceph_step_set_size(step, disk->size);
        bytes += disk->size;
    }
    return bytes;
}

/*
 * Returns how much data fits before Ceph is nearly full. A host holds at most one copy, so the other hosts
 * limit how much of a large host is usable.
 */
static uint64_t usable_bytes(const uint64_t *sizes, size_t count, uint32_t copies)
{
    uint64_t low = 0;
    for (uint64_t high = UINT64_MAX >> 10; low < high;) {
        const uint64_t middle = high - (high - low) / 2;
        uint64_t room = 0;
        for (size_t i = 0; i < count; i++)
            room += sizes[i] < middle ? sizes[i] : middle;
        if (room >= middle * copies)
            low = middle;
        else
            high = middle - 1;
    }
    return (uint64_t)((double)low * CEPH_NEAR_FULL);
}

static void plan_disks(struct planner *planner)
{
    const size_t count = planner->state->host_count;
    uint64_t *sizes = atl_arena_array(planner->arena, uint64_t, count + 1);
    size_t hosts = 0;
    for (size_t i = 0; i < count; i++) {
        sizes[i] = plan_osds(planner, planner->state->hosts[i]);
        hosts += sizes[i] > 0;
    }

    for (size_t i = 0; i < planner->disks.count; i++)
        PROBLEM(planner, "There is no disk %s. Give each disk as NODE:DEVICE.", planner->disks.items[i]);
    if (hosts < planner->size)
        PROBLEM(planner,
                "%" PRIu32
                " copies need as many nodes with an empty disk of at least 5 GiB; the cluster has %zu.",
                planner->size, hosts);
    if (planner->size == 2)
        WARNING(planner, "With two copies, guests stand still while one of them is missing.");
    pb_ceph_plan_set_usable(planner->plan, usable_bytes(sizes, count, planner->size));
}

/* --- the whole plan --- */

static void plan_pool(struct planner *planner, const struct ceph_storages *storages)
{
    const char *name = planner->request->pool;
    for (size_t i = 0; name == NULL && i < storages->count; i++)
        if (planner->state->conf != NULL && ceph_use_of(storages->items[i]) == CEPH_USES_POOL &&
            ceph_is_own(planner->state, storages->items[i]))
            return; /* a later run only adds disks */

    name = name ?: CEPH_DEFAULT_POOL;
    const Atoll__Storage__V1__Entry *storage =
        ATL_FIND_POINTER(storages->items, storages->count, storage, name);
    if (storage != NULL && !(ceph_is_own(planner->state, storage) && ceph_names_pool(storage, name)))
        PROBLEM(planner, "Another storage is named '%s'. Give the pool another name.", name);

    const char *text =
        atl_arena_format(planner->arena, "Create the pool and the storage '%s', with %" PRIu32 " copies.",
                         name, planner->size);
    pb_ceph_step_set_target(add_step(planner, "pool", NULL, storage != NULL, text), name);
}

static void plan_packages(struct planner *planner, const struct atl_list *silent)
{
    struct atl_list unknown = atl_list_from_text(planner->request->nodes, planner->arena);
    for (size_t i = 0; i < planner->state->host_count; i++) {
        const Atoll__Ceph__V1__Host *host = planner->state->hosts[i];
        atl_list_remove(&unknown, host->node);
        (void)add_step(planner, "install", host->node, host->is_complete,
                       atl_arena_format(planner->arena, "Install Ceph on %s.", host->node));
    }

    for (size_t i = 0; i < silent->count; i++) {
        atl_list_remove(&unknown, silent->items[i]);
        PROBLEM(planner, "Node %s does not answer.", silent->items[i]);
    }
    for (size_t i = 0; i < unknown.count; i++)
        PROBLEM(planner, "The cluster has no node %s.", unknown.items[i]);
}

static char *digest_of(const Atoll__Ceph__V1__Plan *plan, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    char *digest = atl_arena_alloc(arena, ATL_DIGEST_SIZE);
    atl_buf_text(&text, "");
    for (size_t i = 0; i < plan->n_steps; i++)
        atl_buf_text(&text, plan->steps[i]->done ? "" : plan->steps[i]->text);
    atl_digest(text.data, text.length, digest);
    return digest;
}

Atoll__Ceph__V1__Plan *ceph_plan_setup(const struct ceph_state *state,
                                       const Atoll__Ceph__V1__PlanRequest *request,
                                       const struct ceph_storages *storages, const struct atl_list *silent)
{
    struct planner planner = {.state = state,
                              .request = request,
                              .arena = state->arena,
                              .plan = pb_ceph_plan_new(state->arena),
                              .nodes = atl_list_from_text(request->nodes, state->arena),
                              .disks = atl_list_from_text(request->disks, state->arena),
                              .size = request->has_size ? request->size : 3};
    plan_packages(&planner, silent);
    plan_network(&planner);
    plan_monitors(&planner);
    plan_disks(&planner);
    plan_pool(&planner, storages);
    planner.plan->digest = digest_of(planner.plan, state->arena);
    return planner.plan;
}

uint32_t ceph_choose_pgs(size_t osd_count, uint32_t size)
{
    uint32_t pgs = 32;
    while (pgs < 32768 && (size_t)pgs * 2 * size <= osd_count * PGS_PER_OSD)
        pgs *= 2;
    return pgs;
}
