/*
 * Plans the mount points of a service. The setting `compose` records the source of each, so that a volume
 * follows its source in the file, whatever becomes of its target.
 */
#include <stdlib.h>
#include <string.h>

#include "atoll/lxc/v1/lxc.msg.h"
#include "core/compose/changes.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/url.h"

constexpr int DEFAULT_VOLUME_GIB = 8;

static const Atoll__Lxc__V1__MpSlot *find_slot(const struct fleet_container *container, uint32_t index)
{
    for (size_t i = 0; container != NULL && i < container->config->n_mp; i++)
        if (container->config->mp[i]->index == index && container->config->mp[i]->value != NULL)
            return container->config->mp[i];
    return NULL;
}

/* Returns the slots that an earlier run has made, by their keys. container may be NULL. */
static struct atl_map read_recorded(const struct fleet_container *container, struct atl_arena *arena)
{
    struct atl_map slots = {};
    char *rest = container != NULL ? atl_arena_copy_text(arena, container->config->compose->mounts) : NULL;
    for (char *entry; (entry = strsep(&rest, ";")) != NULL;) {
        const Atoll__Lxc__V1__MpSlot *slot =
            find_slot(container, (uint32_t)strtoul(strsep(&entry, ":"), NULL, 10));
        if (slot != NULL && entry != NULL)
            atl_map_put(&slots, atl_url_unescape(entry), atl_arena_copy(arena, slot, sizeof *slot), arena);
    }
    return slots;
}

/* A folder of the node that once became a volume stays one, also when the folder appears. */
static bool is_volume(const struct fleet_changes *changes, const struct fleet_mount *mount,
                      const struct atl_map *recorded)
{
    return mount->source[0] != '/' || atl_map_get(recorded, mount->source) != NULL ||
           (atl_list_has(&changes->missing_paths, mount->source) &&
            atl_map_get(recorded, atl_arena_format(changes->project->arena, "@%s", mount->target)) == NULL);
}

static const struct fleet_container *find_container(const struct fleet_changes *changes, const char *service)
{
    return ATL_FIND(changes->containers.items, changes->containers.count, config->compose->service, service);
}

static enum atl_code check_new_volume(const struct fleet_changes *changes, const struct fleet_mount *mount,
                                      struct atl_error *err)
{
    const Atoll__Compose__V1__ApplyRequest *request = changes->project->request;
    if (mount->source[0] == '/' && !request->volumes_for_missing)
        return fleet_yaml_refuse(mount->place, err,
                                 changes->may_change_node
                                     ? "the node lacks '%s', which may be a share that is not mounted; "
                                       "volumes-for-missing makes a volume of it"
                                     : "a folder of the node, such as '%s', needs Sys.Modify on /; "
                                       "volumes-for-missing makes a volume of it",
                                 mount->source);
    if (ATL_TEXTS_HAVE(request->filled, request->n_filled, mount->source))
        return fleet_yaml_refuse(
            mount->place, err,
            "'%s' has content, but its volume would start empty; mount it by its absolute path on the node",
            mount->source);
    for (size_t i = 0; mount->source[0] != ':' && i < changes->containers.count; i++) {
        const struct fleet_container *other = &changes->containers.items[i];
        const struct atl_map recorded = read_recorded(other, changes->project->arena);
        if (atl_map_get(&recorded, mount->source) != NULL)
            return fleet_yaml_refuse(mount->place, err,
                                     "the data of '%s' are in container %" PRIu32
                                     " of the service %s, and cannot pass to another service",
                                     mount->source, other->vmid, other->config->compose->service);
    }
    return ATL_OK;
}

static void note_nesting(struct fleet_project *project, const struct fleet_mount *mount,
                         const struct atl_map *volumes)
{
    char *outer = atl_arena_strdup(project->arena, mount->source);
    for (char *slash; mount->source[0] != ':' && (slash = strrchr(outer, '/')) != NULL;) {
        *slash = '\0';
        if (atl_map_get(volumes, outer) != NULL)
            fleet_remark(project, mount->place,
                         "'%s' becomes a volume of its own, so it does not show in '%s'", mount->source,
                         outer);
    }
}

enum atl_code fleet_changes_check_mounts(struct fleet_changes *changes, struct atl_error *err)
{
    struct fleet_project *project = changes->project;
    struct atl_map volumes = {};
    for (size_t i = 0; i < project->services.count; i++) {
        const struct fleet_service *service = project->services.items[i].value;
        const struct atl_map recorded = read_recorded(find_container(changes, service->name), project->arena);
        for (struct fleet_mount *mount = service->mounts.items;
             mount != NULL && mount < service->mounts.items + service->mounts.count; mount++) {
            if (!is_volume(changes, mount, &recorded))
                continue;
            if (mount->source[0] != ':' && atl_map_get(&volumes, mount->source) != NULL)
                return fleet_yaml_refuse(mount->place, err,
                                         "'%s' is mounted twice, but a volume has only one mount point; a "
                                         "folder of the node may have several",
                                         mount->source);
            atl_map_put(&volumes, mount->source, mount, project->arena);
            if (atl_map_get(&recorded, mount->source) == NULL)
                ATL_TRY(check_new_volume(changes, mount, err));
        }
    }
    for (size_t i = 0; i < volumes.count; i++)
        note_nesting(project, volumes.items[i].value, &volumes);
    return ATL_OK;
}

/* --- the slots --- */

struct mount_planner {
    struct fleet_changes *changes;
    struct fleet_service_step *step;
    struct atl_arena *arena;
    struct atl_map recorded;
    struct atl_map used; /* the names of the slots that the file needs */
    uint32_t next_index;
};

static const char *name_slot(uint32_t index, struct atl_arena *arena)
{
    return atl_arena_format(arena, "mp%" PRIu32, index);
}

/* Returns a volume at the target that no source has, such as one that the image has asked for. */
static const Atoll__Lxc__V1__MpSlot *find_unclaimed(const struct mount_planner *op, const char *target)
{
    const struct fleet_container *container = op->step->container;
    for (size_t i = 0; container != NULL && i < container->config->n_mp; i++) {
        const Atoll__Lxc__V1__MpSlot *slot = container->config->mp[i];
        bool is_claimed = slot->value == NULL || !atl_text_is(slot->value->mp, target);
        for (size_t k = 0; k < op->recorded.count; k++)
            is_claimed |= ((const Atoll__Lxc__V1__MpSlot *)op->recorded.items[k].value)->index == slot->index;
        if (!is_claimed)
            return slot;
    }
    return NULL;
}

static char *request_volume(const struct mount_planner *op)
{
    const Atoll__Compose__V1__ApplyRequest *request = op->changes->project->request;
    const struct fleet_container *container = op->step->container;
    const char *storage = request->storage
                              ?: container != NULL && container->config->rootfs != NULL
                                 ? container->config->rootfs->volume
                                 : op->changes->storage;
    return atl_arena_format(op->arena, "%.*s:%" PRIu32, (int)strcspn(storage, ":"), storage,
                            request->has_disk_size ? request->disk_size : DEFAULT_VOLUME_GIB);
}

static void plan_mount(struct mount_planner *op, const struct fleet_mount *mount, struct atl_buf *mounts)
{
    const bool is_own = is_volume(op->changes, mount, &op->recorded);
    const char *key = is_own ? mount->source : atl_arena_format(op->arena, "@%s", mount->target);
    const Atoll__Lxc__V1__MpSlot *slot = atl_map_get(&op->recorded, key) ?: find_unclaimed(op, mount->target);
    while (find_slot(op->step->container, op->next_index) != NULL)
        op->next_index++;
    const uint32_t index = slot != NULL ? slot->index : op->next_index++;
    const char *name = name_slot(index, op->arena);
    const bool keeps = slot != NULL && (is_own ? slot->value->volume[0] != '/'
                                               : atl_text_is(slot->value->volume, mount->source));
    auto wanted = keeps ? *slot->value : pb_lxc_mp();
    if (!keeps) {
        pb_lxc_mp_set_volume(&wanted, is_own ? request_volume(op) : mount->source);
        fleet_changes_note(op->changes, op->step, is_own ? "service-volume" : "service-folder",
                           mount->source + (mount->source[0] == ':'));
    }
    if (!keeps || !atl_text_is(wanted.mp, mount->target) || wanted.ro != mount->is_read_only) {
        ATL_BUF_AT_EXIT struct atl_buf text = {};
        pb_lxc_mp_set_mp(&wanted, mount->target);
        wanted.has_ro = wanted.ro = mount->is_read_only;
        if (!keeps && is_own && op->step->container != NULL)
            pb_lxc_mp_set_keepattrs(&wanted, true); /* only a creation takes the owner from the image */
        atl_property_encode(&atl_msg_lxc_v1_Mp, &wanted.base, &text);
        atl_map_put(&op->step->settings, name, atl_arena_strdup(op->arena, text.data), op->arena);
    }
    atl_map_put(&op->used, name, op, op->arena);
    atl_buf_printf(mounts, "%s%" PRIu32 ":", mounts->length > 0 ? ";" : "", index);
    atl_url_add_escaped(mounts, key, "/._-~@:");
}

void fleet_changes_plan_mounts(struct fleet_changes *changes, struct fleet_service_step *step,
                               struct atl_buf *mounts)
{
    struct atl_arena *arena = changes->project->arena;
    struct mount_planner op = {
        .changes = changes, .step = step, .arena = arena, .recorded = read_recorded(step->container, arena)};
    for (size_t i = 0; i < step->service->mounts.count; i++)
        plan_mount(&op, &step->service->mounts.items[i], mounts);
    for (size_t i = 0; i < op.recorded.count; i++) {
        const Atoll__Lxc__V1__MpSlot *slot = op.recorded.items[i].value;
        if (atl_map_get(&op.used, name_slot(slot->index, arena)) != NULL)
            continue;
        atl_list_add(&step->deleted, name_slot(slot->index, arena), arena);
        if (op.recorded.items[i].key[0] != '@')
            fleet_changes_note(changes, step, "service-detaches", slot->value->volume);
    }
}
