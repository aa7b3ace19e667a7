/* Decides whether a change of guests fits into their pools. */
#include "core/identity/pool_limits.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/pool/v1/pool.msg.h"
#include "core/identity/guest_usage.h"

#define SECTION_TYPE "limits"

constexpr int MIB = 1 << 20;
constexpr int ROUNDING_MIB = 8;

static const struct {
    const char *setting;
    const char *unit;
    int64_t factor; /* from the unit of the setting to that of an amount */
    const char *unbounded;
} resources[CONFIG_RESOURCES] = {
    [CONFIG_GUESTS] = {"max-guests", "guests", 1, ""},
    [CONFIG_CORES] = {"max-cores", "cores", 1, "a container needs the setting cores or cpulimit"},
    [CONFIG_MEMORY] = {"max-memory", "MiB of memory", 1, ""},
    [CONFIG_DISK] = {"max-disk", "GiB of disks", 1024, "each volume of a container needs a size"},
};

/* --- the file --- */

static const struct atl_collection collection = {
    .path = CONFIG_POOL_LIMITS, .table = &atl_msg_pool_v1_PoolSection, .noun = "pool", .id_field = "poolid"};

static struct atl_objects read_limits(const char *text, size_t size, struct atl_arena *arena,
                                      struct atl_warnings *warnings)
{
    struct atl_objects limits = {.collection = &collection, .arena = arena, .warnings = warnings};
    (void)atl_objects_read(&limits, text, size, NULL);
    return limits;
}

void config_pool_limits_check(const char *text, size_t size, struct atl_warnings *warnings)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    (void)read_limits(text, size, &arena, warnings);
}

struct config_pools config_pools_read(const struct config_tree *tree, const struct atl_acl *acl,
                                      struct atl_arena *arena)
{
    const struct config_file *file = config_tree_get(tree, CONFIG_POOL_LIMITS);
    return (struct config_pools){.tree = tree,
                                 .acl = acl,
                                 .limits = read_limits(file != NULL ? (const char *)file->bytes : "",
                                                       file != NULL ? file->size : 0, arena, NULL)};
}

static int64_t limit_of(const Atoll__Pool__V1__PoolLimits *limits, size_t resource)
{
    const uint32_t values[] = {limits->max_guests, limits->max_cores, limits->max_memory, limits->max_disk};
    return values[resource] * resources[resource].factor;
}

Atoll__Pool__V1__PoolLimits *config_pool_limits(const struct atl_objects *limits, const char *pool)
{
    const struct atl_section *section = atl_objects_find(limits, pool);
    Atoll__Pool__V1__PoolLimits *found =
        section != NULL ? ((Atoll__Pool__V1__PoolSection *)section->message)->limits : NULL;
    for (size_t i = 0; found != NULL && i < CONFIG_RESOURCES; i++)
        if (limit_of(found, i) > 0)
            return found;
    return found != NULL && found->ports != NULL ? found : NULL;
}

void config_pool_limits_change(struct atl_objects *limits, const char *pool,
                               const Atoll__Pool__V1__PoolLimits *change)
{
    const struct atl_message *table = &atl_msg_pool_v1_PoolLimits;
    const Atoll__Pool__V1__PoolLimits *before = config_pool_limits(limits, pool);
    const struct atl_section *old = atl_objects_find(limits, pool);
    if (old != NULL)
        atl_objects_remove(limits, old);
    if (change == NULL)
        return;

    const struct atl_section *added = atl_objects_add(limits, SECTION_TYPE, pool);
    Atoll__Pool__V1__PoolLimits *after = ((Atoll__Pool__V1__PoolSection *)added->message)->limits;
    if (before != NULL)
        atl_message_merge(table, &after->base, &before->base, limits->arena);
    atl_message_merge(table, &after->base, &change->base, limits->arena);

    for (size_t i = 0; i < CONFIG_RESOURCES; i++)
        if (limit_of(after, i) == 0)
            (void)atl_message_clear(table, &after->base, resources[i].setting);
    if (after->ports != NULL && after->ports[strspn(after->ports, "0,; ")] == '\0')
        after->ports = NULL;
    if (config_pool_limits(limits, pool) == NULL)
        atl_objects_remove(limits, added);
}

/* --- usage --- */

static bool is_within(const char *id, const char *pool)
{
    size_t length = strlen(pool);
    return id != NULL && strncmp(id, pool, length) == 0 && (id[length] == '\0' || id[length] == '/');
}

/* Returns nothing for a guest that does not exist. */
static struct config_guest_usage stored_usage(const struct config_pools *pools, uint32_t vmid,
                                              struct atl_arena *arena)
{
    const struct config_file *file = config_tree_guest(pools->tree, vmid);
    return file != NULL ? config_guest_usage(file->path, file->bytes, file->size, arena)
                        : (struct config_guest_usage){.amounts = {0}};
}

static const char *resize_path(uint32_t vmid, struct atl_arena *arena)
{
    return atl_arena_format(arena, CONFIG_POOL_RESIZES "%" PRIu32, vmid);
}

static int64_t whole_mib(uint64_t bytes)
{
    return (int64_t)(bytes / MIB + (bytes % MIB != 0));
}

struct config_op config_pool_reserve(const struct config_pools *pools, uint32_t vmid, uint64_t more_bytes)
{
    constexpr int LIFETIME_S = 3600; /* in case its task is killed */
    struct atl_arena *arena = pools->limits.arena;
    const char *text =
        atl_arena_format(arena, "%" PRId64 " %" PRId64 "\n",
                         stored_usage(pools, vmid, arena).amounts[CONFIG_DISK] + whole_mib(more_bytes),
                         pools->now + LIFETIME_S);
    return (struct config_op){.kind = CONFIG_PUT,
                              .path = resize_path(vmid, arena),
                              .bytes = (const uint8_t *)text,
                              .size = strlen(text)};
}

static struct config_guest_usage reserved_usage(const struct config_pools *pools, uint32_t vmid,
                                                struct atl_arena *arena)
{
    struct config_guest_usage usage = stored_usage(pools, vmid, arena);
    const struct config_file *file = config_tree_get(pools->tree, resize_path(vmid, arena));
    char *rest = NULL;
    if (file == NULL || pools->now == 0 || vmid == pools->resizing)
        return usage;
    const int64_t disk_mib =
        strtoll(atl_arena_strndup(arena, (const char *)file->bytes, file->size), &rest, 10);
    if (strtoll(rest, NULL, 10) > pools->now && disk_mib > usage.amounts[CONFIG_DISK])
        usage.amounts[CONFIG_DISK] = disk_mib;
    return usage;
}

static void sum_pool(const struct config_pools *pools, const char *pool, int64_t totals[CONFIG_RESOURCES])
{
    for (size_t i = 0; i < pools->acl->pool_count; i++) {
        const struct atl_pool *inner = &pools->acl->pools[i];
        for (size_t k = 0; k < inner->guests.count && is_within(inner->id, pool); k++) {
            struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
            const struct config_guest_usage usage =
                reserved_usage(pools, (uint32_t)strtoul(inner->guests.items[k], NULL, 10), &arena);
            for (size_t resource = 0; resource < CONFIG_RESOURCES; resource++)
                totals[resource] += usage.amounts[resource];
        }
    }
}

static int64_t in_unit(int64_t amount, size_t resource)
{
    return (amount + resources[resource].factor - 1) / resources[resource].factor;
}

Atoll__Pool__V1__PoolUsage *config_pool_usage(const struct config_pools *pools, const char *pool)
{
    int64_t totals[CONFIG_RESOURCES] = {0};
    auto usage = pb_pool_pool_usage_new(pools->limits.arena);
    sum_pool(pools, pool, totals);
    pb_pool_pool_usage_set_used_guests(usage, totals[CONFIG_GUESTS]);
    pb_pool_pool_usage_set_used_cores(usage, totals[CONFIG_CORES]);
    pb_pool_pool_usage_set_used_memory(usage, totals[CONFIG_MEMORY]);
    pb_pool_pool_usage_set_used_disk(usage, in_unit(totals[CONFIG_DISK], CONFIG_DISK));
    return usage;
}

/* --- changes --- */

/*
 * A volume that has grown must be recorded: its resize was checked before it began. A volume that has moved
 * may be a little larger, because storages round sizes up.
 */
static bool only_records_sizes(const struct config_guest_usage *before,
                               const struct config_guest_usage *after)
{
    int64_t new_volumes = 0;
    for (size_t i = 0; i < after->volumes.count; i++)
        new_volumes += !atl_list_has(&before->volumes, after->volumes.items[i]);
    int64_t growth_mib = after->amounts[CONFIG_DISK] - before->amounts[CONFIG_DISK];
    return growth_mib > 0 && after->volumes.count <= before->volumes.count &&
           (new_volumes == 0 || growth_mib <= new_volumes * ROUNDING_MIB);
}

static void add_growth(const struct config_pools *pools, const char *pool,
                       const struct config_guest_change *change, struct config_guest_usage *growth)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const struct atl_pool *home =
        atl_acl_pool_of(pools->acl, false, atl_arena_format(&arena, "%" PRIu32, change->vmid));
    bool was_in = home != NULL && is_within(home->id, pool);
    bool is_in = change->pool != NULL ? is_within(change->pool, pool) : was_in;
    if (!was_in && !is_in)
        return;
    const struct config_guest_usage before = stored_usage(pools, change->vmid, &arena);
    struct config_guest_usage after =
        change->put != NULL
            ? config_guest_usage(change->put->path, change->put->bytes, change->put->size, &arena)
            : before;
    if (was_in && only_records_sizes(&before, &after))
        after.amounts[CONFIG_DISK] = before.amounts[CONFIG_DISK];
    after.amounts[CONFIG_DISK] += whole_mib(change->resize_bytes);
    for (size_t i = 0; i < CONFIG_RESOURCES; i++) {
        growth->amounts[i] += (is_in ? after.amounts[i] : 0) - (was_in ? before.amounts[i] : 0);
        growth->unbounded[i] += (is_in ? after.unbounded[i] : 0) - (was_in ? before.unbounded[i] : 0);
    }
}

static enum atl_code check_growth(const struct config_pools *pools, const char *pool,
                                  const struct config_guest_usage *growth, bool *grows, struct atl_error *err)
{
    const Atoll__Pool__V1__PoolLimits *limits = config_pool_limits(&pools->limits, pool);
    int64_t totals[CONFIG_RESOURCES] = {0};
    bool is_summed = false;
    for (size_t i = 0; limits != NULL && i < CONFIG_RESOURCES; i++) {
        int64_t limit = limit_of(limits, i);
        if (limit > 0 && growth->unbounded[i] > 0)
            return atl_fail(err, ATL_E_LIMIT, NULL, "pool '%s' has the limit %s, so %s", pool,
                            resources[i].setting, resources[i].unbounded);
        if (limit == 0 || growth->amounts[i] <= 0)
            continue;
        if (!is_summed)
            sum_pool(pools, pool, totals);
        is_summed = *grows = true;
        if (totals[i] + growth->amounts[i] > limit)
            return atl_fail(err, ATL_E_LIMIT, NULL,
                            "pool '%s' would have %" PRId64 " %s, but its limit %s is %" PRId64, pool,
                            in_unit(totals[i] + growth->amounts[i], i), resources[i].unit,
                            resources[i].setting, in_unit(limit, i));
    }
    return ATL_OK;
}

enum atl_code config_pools_check(const struct config_pools *pools, const struct config_guest_change *changes,
                                 size_t count, bool *ret_grows, struct atl_error *err)
{
    bool grows = false;
    for (size_t i = 0; i < pools->limits.count; i++) {
        const char *pool = pools->limits.items[i].name;
        struct config_guest_usage growth = {.amounts = {0}};
        for (size_t k = 0; k < count; k++)
            add_growth(pools, pool, &changes[k], &growth);
        ATL_TRY(check_growth(pools, pool, &growth, &grows, err));
    }
    *ret_grows = grows;
    return ATL_OK;
}
