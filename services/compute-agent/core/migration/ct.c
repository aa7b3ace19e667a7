/* Plans and checks the migration of a container. */
#include "core/migration/ct.h"

#include <stdio.h>
#include <string.h>

#include "core/ct/slots.h"
#include "core/ct/volume.h"
#include "core/guest/snapshots.h"
#include "pure/base/array.h"
#include "pure/storage/storage_map.h"

/* Called for each volume id of a configuration. It may replace *volid. */
typedef void volid_fn(const char *name, char **volid, bool declared_shared, void *user);

static void visit_config_volids(Atoll__Lxc__V1__Config *config, volid_fn *fn, void *user)
{
    char name[24];
    if (config == NULL)
        return;
    if (config->rootfs != NULL && config->rootfs->volume != NULL)
        fn("rootfs", &config->rootfs->volume, config->rootfs->has_shared && config->rootfs->shared, user);
    for (size_t i = 0; i < config->n_mp; i++) {
        Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        if (mp == NULL || mp->volume == NULL)
            continue;
        (void)snprintf(name, sizeof name, "mp%" PRIu32, config->mp[i]->index);
        fn(name, &mp->volume, mp->has_shared && mp->shared, user);
    }
    for (size_t i = 0; i < config->n_unused; i++) {
        Atoll__Lxc__V1__Unused *unused = config->unused[i]->value;
        if (unused == NULL || unused->volume == NULL)
            continue;
        (void)snprintf(name, sizeof name, "unused%" PRIu32, config->unused[i]->index);
        fn(name, &unused->volume, false, user);
    }
}

static void visit_volids(const struct compute_ct_doc *doc, volid_fn *fn, void *user)
{
    for (size_t i = 0; i < doc->count; i++)
        visit_config_volids(((Atoll__Lxc__V1__File *)doc->sections[i].message)->config, fn, user);
}

/* --- volumes and bridges --- */

struct list_op {
    struct atl_arena *arena;
    struct compute_ct_move *moves;
    size_t count;
    size_t capacity;
};

static void collect_volume(const char *name, char **volid, bool declared_shared, void *user)
{
    struct list_op *list_op = user;
    for (size_t i = 0; i < list_op->count; i++)
        if (strcmp(list_op->moves[i].volid, *volid) == 0)
            return;
    ATL_APPEND(list_op->arena, list_op->moves, list_op->count, &list_op->capacity,
               (struct compute_ct_move){.name = atl_arena_strdup(list_op->arena, name),
                                        .volid = *volid,
                                        .declared_shared = declared_shared,
                                        .storage = compute_ct_volume_store(*volid, list_op->arena)});
}

struct compute_ct_move *compute_ct_moves(const struct compute_ct_doc *doc, size_t *ret_count)
{
    struct list_op list_op = {.arena = doc->arena};
    visit_volids(doc, collect_volume, &list_op);
    *ret_count = list_op.count;
    return list_op.moves;
}

bool compute_ct_move_is_volume(const struct compute_ct_move *move)
{
    return move->storage != NULL;
}

const char **compute_ct_move_snapshots(const struct compute_ct_doc *doc, const struct compute_ct_move *move)
{
    const char **names = atl_arena_array(doc->arena, const char *, doc->count + 1);
    size_t count = 0;
    if (strcmp(move->format, "qcow2") == 0 || move->stream != NULL)
        return names;
    for (size_t i = 1; i < doc->count; i++) {
        const Atoll__Lxc__V1__Config *config = ((Atoll__Lxc__V1__File *)doc->sections[i].message)->config;
        if (!compute_snapshots_is_snapshot(&doc->sections[i]) || config == NULL)
            continue;
        for (const struct compute_ct_slot *slot = compute_ct_slots_mounted(config, doc->arena);
             slot->name != NULL; slot++)
            if (!slot->repeated && strcmp(*slot->volume, move->volid) == 0)
                names[count++] = doc->sections[i].name;
    }
    return names;
}

const char **compute_ct_move_bridges(const struct compute_ct_doc *doc)
{
    const Atoll__Lxc__V1__Config *config = doc->now->config;
    const char **bridges = atl_arena_array(doc->arena, const char *, config->n_net + 1);
    size_t count = 0;
    for (size_t i = 0; i < config->n_net; i++) {
        const Atoll__Lxc__V1__Net *net = config->net[i]->value;
        bool skip = net == NULL || net->bridge == NULL;
        for (size_t k = 0; !skip && k < count; k++)
            skip = strcmp(bridges[k], net->bridge) == 0;
        if (!skip)
            bridges[count++] = net->bridge;
    }
    return bridges;
}

/* --- the plan --- */

static bool can_be_sent(const char *format)
{
    static const char *const formats[] = {"raw", "qcow2", "subvol"};
    for (size_t i = 0; i < ATL_COUNT(formats); i++)
        if (strcmp(format, formats[i]) == 0)
            return true;
    return false;
}

static void plan_volume(uint32_t vmid, const char *map, struct compute_ct_move *move, struct atl_arena *arena,
                        struct atl_errors *errors)
{
    move->to_storage = move->storage;
    if (move->declared_shared || (move->storage != NULL && move->shared))
        return;
    if (move->storage == NULL) {
        atl_errors_add(errors, move->name, "'%s' is a local path of this node", move->volid);
        return;
    }
    move->to_storage = atl_storage_map(map, move->storage, arena);
    if (!compute_ct_volume_owned(move->volid, vmid))
        atl_errors_add(errors, move->name, "cannot migrate '%s': it belongs to another guest", move->volid);
    else if (move->format != NULL && !can_be_sent(move->format))
        atl_errors_add(errors, move->name, "cannot migrate local volume '%s': format %s is not supported",
                       move->volid, move->format);
    else
        move->copy = true;
}

void compute_ct_move_plan(uint32_t vmid, const char *map, struct compute_ct_move *moves, size_t count,
                          struct atl_arena *arena, struct atl_errors *errors)
{
    atl_storage_map_check(map, "target-storage", errors);
    for (size_t i = 0; i < count; i++)
        plan_volume(vmid, map, &moves[i], arena, errors);
}

/* --- checks --- */

static const struct compute_ct_move_storage *find_storage(const struct compute_ct_move_target *target,
                                                          const char *storage)
{
    return ATL_FIND(target->storages, target->storage_count, storage, storage);
}

static bool supports_format(const struct compute_ct_move_storage *storage, const char *format)
{
    for (size_t i = 0; storage->formats != NULL && storage->formats[i] != NULL; i++)
        if (format != NULL && strcmp(storage->formats[i], format) == 0)
            return true;
    return false;
}

void compute_ct_move_match_formats(struct compute_ct_move *moves, size_t count,
                                   const struct compute_ct_move_target *target)
{
    for (struct compute_ct_move *move = moves; move < moves + count; move++) {
        const struct compute_ct_move_storage *storage =
            move->copy ? find_storage(target, move->to_storage) : NULL;
        move->as_image = storage != NULL && storage->packs_folders && move->format != NULL &&
                         strcmp(move->format, "subvol") == 0 && !supports_format(storage, move->format);
    }
}

/* Checks that all volumes copied to this storage fit. */
static void check_space(const struct compute_ct_move *moves, size_t count,
                        const struct compute_ct_move_storage *storage, struct atl_errors *errors)
{
    uint64_t needed = 0;
    for (size_t i = 0; i < count; i++)
        if (moves[i].copy && strcmp(moves[i].to_storage, storage->storage) == 0)
            needed += moves[i].used_bytes;
    if (storage->avail_bytes != 0 && needed > storage->avail_bytes)
        atl_errors_add(errors, "target-storage",
                       "not enough space on storage '%s': the volumes need %" PRIu64 " bytes, %" PRIu64
                       " are free",
                       storage->storage, needed, storage->avail_bytes);
}

static void check_volume(const struct compute_ct_move *move, const struct compute_ct_move_target *target,
                         struct atl_errors *errors)
{
    if (move->to_storage == NULL)
        return;
    const struct compute_ct_move_storage *storage = find_storage(target, move->to_storage);
    if (storage == NULL || !storage->usable)
        atl_errors_add(errors, move->name, "'%s': %s", move->to_storage,
                       storage != NULL && storage->reason != NULL ? storage->reason
                                                                  : "the target does not have this storage");
    else if (move->copy && !move->as_image && !supports_format(storage, move->format))
        atl_errors_add(errors, move->name, "storage '%s' on the target does not support format '%s'",
                       storage->storage, move->format ?: "?");
}

void compute_ct_move_check(const struct compute_ct_doc *doc, const struct compute_ct_move *moves,
                           size_t count, const struct compute_ct_move_target *target,
                           struct atl_errors *errors)
{
    const Atoll__Lxc__V1__Config *config = doc->now->config;
    if (target->running)
        atl_errors_add(errors, "target", "a guest with this ID is already running on the target");
    if (target->other_hypervisor)
        atl_errors_add(errors, "target", "the target uses a different container engine");
    for (size_t i = 0; i < config->n_net; i++) {
        const Atoll__Lxc__V1__Net *net = config->net[i]->value;
        char name[16];
        (void)snprintf(name, sizeof name, "net%" PRIu32, config->net[i]->index);
        for (size_t k = 0; net != NULL && net->bridge != NULL && k < target->missing_count; k++)
            if (strcmp(target->missing_bridges[k], net->bridge) == 0)
                atl_errors_add(errors, name, "the target has no bridge '%s'", net->bridge);
    }
    for (size_t i = 0; i < count; i++)
        check_volume(&moves[i], target, errors);
    for (size_t i = 0; i < target->storage_count; i++)
        check_space(moves, count, &target->storages[i], errors);
}

/* --- configuration for the target --- */

struct rewrite_op {
    struct atl_arena *arena;
    const struct compute_ct_move *moves;
    size_t count;
};

static void rewrite_volid(const char *, char **volid, bool, void *user)
{
    const struct rewrite_op *rewrite_op = user;
    for (size_t i = 0; i < rewrite_op->count; i++) {
        const struct compute_ct_move *move = &rewrite_op->moves[i];
        if (move->to_volid == NULL || strcmp(move->volid, *volid) != 0)
            continue;
        *volid = atl_arena_strdup(rewrite_op->arena, move->to_volid);
        return;
    }
}

static void set_size(Atoll__Lxc__V1__Config *config, const struct compute_ct_move *move,
                     struct atl_arena *arena)
{
    char *size = compute_ct_size_text(move->size_bytes, arena);
    Atoll__Lxc__V1__Rootfs *rootfs = config->rootfs;
    if (rootfs != NULL && rootfs->volume != NULL && strcmp(rootfs->volume, move->volid) == 0)
        rootfs->size = size;
    for (size_t i = 0; i < config->n_mp; i++) {
        Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        if (mp != NULL && mp->volume != NULL && strcmp(mp->volume, move->volid) == 0)
            mp->size = size;
    }
}

void compute_ct_move_rewrite(struct compute_ct_doc *doc, const struct compute_ct_move *moves, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (moves[i].as_image)
            set_size(doc->now->config, &moves[i], doc->arena);
        if (moves[i].as_image && doc->pending != NULL)
            set_size(doc->pending->config, &moves[i], doc->arena);
    }
    struct rewrite_op rewrite_op = {.arena = doc->arena, .moves = moves, .count = count};
    visit_volids(doc, rewrite_volid, &rewrite_op);
    compute_ct_doc_set_lock(doc, NULL);
}
