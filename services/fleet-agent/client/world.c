/* Builds the core's view of a fleet from the tree and from the cluster's resources. */
#include "client/world.h"

#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/fleet/v1/fleet.msg.h"
#include "io/random.h"
#include "io/zone.h"
#include "pure/array.h"
#include "pure/number.h"
#include "pure/references.h"
#include "pure/text.h"

/* A cached file is valid only until the next call. */
static enum atl_code read_file(const struct fleet_world *world, const char *path, struct atl_file *ret_file,
                               struct atl_error *err)
{
    if (world->cache == NULL)
        ATL_TRY(atl_oneshot_read(world->call, path, ret_file, err));
    else
        *ret_file = *(atl_tree_cache_get(world->cache, path) ?: &(const struct atl_file){.bytes = ""});
    ret_file->path = path;
    return ATL_OK;
}

enum atl_code fleet_world_read_settings(struct fleet_world *world, struct atl_error *err)
{
    ATL_TRY(read_file(world, FLEET_FILE, &world->file, err));
    world->fleets = (struct atl_objects){.collection = &fleet_collection, .arena = world->call->arena};
    return atl_objects_read(&world->fleets, world->file.bytes, world->file.size, err);
}

static enum atl_code read_accounts(struct fleet_world *world, struct atl_error *err)
{
    struct atl_file users;
    ATL_TRY(read_file(world, "user.cfg", &users, err));
    if (world->acl != NULL && atl_revision_equal(users.revision, world->acl_revision))
        return ATL_OK;
    world->acl = atl_acl_parse(users.bytes, users.size, world->call->arena, NULL);
    world->acl_revision = users.revision;
    world->caller = atl_client_caller(world->call);
    atl_subject_assume(&world->subject, world->acl, world->caller, world->call->arena);
    return ATL_OK;
}

enum atl_code fleet_world_read(struct fleet_world *world, struct atl_error *err)
{
    struct atl_oneshot *call = world->call;
    ATL_TRY(atl_client_call(fleet_root(call), &atl_rpc_cluster_v1_Cluster_ListResources,
                            &pb_cluster_list_resources_request_new(call->arena)->base, &world->resources,
                            err));
    for (size_t i = 0; i < world->resources->n_entry; i++) {
        Atoll__Cluster__V1__ResourcesRow *row = world->resources->entry[i];
        atl_map_put(&world->rows, row->has_vmid ? atl_path_name(row->id) : row->id, row, call->arena);
        world->node_count += atl_text_is(row->type, "node");
    }
    ATL_TRY(read_accounts(world, err));
    return fleet_world_read_settings(world, err);
}

const Atoll__Fleet__V1__Fleet *fleet_settings_at(const struct fleet_world *world, size_t index)
{
    const struct atl_section *section = &world->fleets.items[index];
    return fleet_collection.is_usable(section) && atl_objects_find(&world->fleets, section->name) == section
               ? (const void *)section->message
               : NULL;
}

bool fleet_caller_may(struct fleet_world *world, const char *name, const char *privilege)
{
    return atl_subject_may(&world->subject, atl_arena_format(world->call->arena, "/fleets/%s", name), 0,
                           atl_priv_from_text(privilege));
}

/* --- guests --- */

/* A node that has left the cluster is not silent. */
static bool is_silent(const struct fleet_world *world, const char *node)
{
    const Atoll__Cluster__V1__ResourcesRow *row =
        atl_map_get(&world->rows, atl_arena_format(world->call->arena, "node/%s", node ?: ""));
    return row != NULL && !atl_text_is(row->status, "online");
}

static const char *guest_path(const struct fleet_guest *guest, struct atl_arena *arena)
{
    return atl_arena_format(arena, "nodes/%s/%s/%" PRIu32 ".conf", guest->node,
                            guest->is_container ? "lxc" : "qemu-server", guest->vmid);
}

static struct fleet_guest find_guest(const struct fleet_world *world, uint32_t vmid)
{
    const Atoll__Cluster__V1__ResourcesRow *row = atl_map_get(&world->rows, fleet_number(world->call, vmid));
    if (row == NULL)
        return (struct fleet_guest){.presence = FLEET_ABSENT, .vmid = vmid};
    struct fleet_guest guest = {.presence = is_silent(world, row->node) ? FLEET_UNKNOWN : FLEET_PRESENT,
                                .vmid = vmid,
                                .node = row->node,
                                .is_container = atl_text_is(row->type, "lxc"),
                                .is_template = row->template_};
    fleet_guest_set_status(&guest, row->status, row->qmpstatus, row->lock, row->hastate);
    return guest;
}

static bool has_desktop_role(const struct atl_acl *acl, const Atoll__Fleet__V1__Record *record,
                             struct atl_arena *arena)
{
    const struct atl_rule rule = {.path = atl_arena_format(arena, "/vms/%" PRIu32, record->vmid),
                                  .subject = record->user,
                                  .role = FLEET_DESKTOP_ROLE};
    const size_t found = ATL_SEEK(at, acl->rule_count, atl_rule_compare(&acl->rules[at], &rule) < 0);
    return found < acl->rule_count && atl_rule_compare(&acl->rules[found], &rule) == 0;
}

static void observe_member(const struct fleet_world *world, struct fleet_member *member)
{
    const Atoll__Fleet__V1__Record *record = member->record;
    struct fleet_guest *guest = &member->guest;
    *guest = find_guest(world, record->vmid);
    member->has_right = record->user != NULL && has_desktop_role(world->acl, record, world->call->arena);

    /* A new guest has no status for a moment. */
    if (guest->presence == FLEET_UNKNOWN && record->is_busy && !is_silent(world, guest->node))
        guest->presence = FLEET_PRESENT;
    if (guest->presence == FLEET_ABSENT && record->requested != 0 &&
        is_silent(world, record->source != 0 ? record->source_node : record->node))
        guest->presence = FLEET_UNKNOWN;
    if (guest->presence != FLEET_PRESENT || world->cache == NULL)
        return;
    const struct atl_file *file = atl_tree_cache_get(world->cache, guest_path(guest, world->call->arena));
    if (file != NULL && strstr(file->bytes, record->mark) == NULL)
        guest->presence = FLEET_FOREIGN;
}

/* --- storages and nodes --- */

static const Atoll__Cluster__V1__ResourcesRow *find_storage(const struct fleet_world *world, const char *node,
                                                            const char *storage)
{
    return atl_map_get(&world->rows, atl_arena_format(world->call->arena, "storage/%s/%s", node, storage));
}

/* Collects the storages that hold the disks of the source. */
static enum atl_code observe_source(const struct fleet_world *world, struct fleet *fleet,
                                    struct atl_list *storages, struct atl_error *err)
{
    struct atl_file file;
    uint64_t vmid = 0;
    (void)atl_uint_from_text(fleet->settings->template_ ?: "0", &vmid);
    fleet->source = find_guest(world, (uint32_t)vmid);
    if (fleet->source.presence == FLEET_ABSENT)
        return ATL_OK;
    ATL_TRY(read_file(world, guest_path(&fleet->source, fleet->arena), &file, err));

    const struct atl_linked_file *links =
        atl_linked_file_read(file.path, file.bytes, file.size, fleet->arena);
    fleet->source_is_shared = true;
    for (size_t i = 0; links != NULL && i < links->uses.count; i++) {
        const struct atl_reference *to = &links->uses.items[i].to;
        if (to->mark->kind != ATL_OBJECT_STORAGE || atl_text_begins(to->setting, "unused") ||
            strstr(to->item, ":snippets/") != NULL)
            continue;
        const Atoll__Cluster__V1__ResourcesRow *row = find_storage(world, fleet->source.node, to->name);
        fleet->source_is_shared &= world->node_count == 1 || (row != NULL && row->shared);
        if (strstr(to->item, ":iso/") == NULL)
            atl_list_add(storages, to->name, fleet->arena);
    }
    return ATL_OK;
}

static void observe_node(const struct fleet_world *world, struct fleet *fleet,
                         const Atoll__Cluster__V1__ResourcesRow *node, const struct atl_list *storages)
{
    struct fleet_node candidate = {.name = node->node, .free_memory = node->maxmem - node->mem};
    bool is_usable = atl_text_is(node->status, "online") && !node->maintenance;
    for (size_t i = 0; i < storages->count; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = find_storage(world, node->node, storages->items[i]);
        if (row == NULL)
            return;
        is_usable &= atl_text_is(row->status, "available");
        candidate.is_full |= row->disk > row->maxdisk - row->maxdisk / 50;
        fleet->storage_is_shared &= row->shared || world->node_count == 1;
    }
    if (is_usable)
        ATL_PUSH(fleet->arena, &fleet->nodes, candidate);
}

static enum atl_code observe_places(const struct fleet_world *world, struct fleet *fleet,
                                    struct atl_error *err)
{
    const char *storage = fleet->settings->blueprint->storage;
    struct atl_list storages = {0};
    ATL_TRY(observe_source(world, fleet, &storages, err));
    if (storage != NULL) {
        fleet->storage_is_another = storages.count > atl_list_has(&storages, storage);
        storages = atl_list_from_text(storage, fleet->arena);
    }

    const struct atl_list allowed = atl_list_from_text(fleet->settings->policy->nodes, fleet->arena);
    fleet->storage_is_shared = storages.count > 0 || fleet->source_is_shared || world->node_count == 1;
    for (size_t i = 0; i < world->resources->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = world->resources->entry[i];
        if (!row->has_vmid && atl_text_is(row->type, "node") &&
            (allowed.count == 0 || atl_list_has(&allowed, row->node)))
            observe_node(world, fleet, row, &storages);
    }
    return ATL_OK;
}

/* --- fleets --- */

static void on_state_file(const char *path, const struct atl_file *file, void *user)
{
    struct fleet *fleet = user;
    const bool is_head = strcmp(atl_path_name(path), "head") == 0;
    if (!is_head && !atl_text_begins(atl_path_name(path), "member-"))
        return;

    void *message = atl_unpack(is_head ? &atl_msg_fleet_v1_Head : &atl_msg_fleet_v1_Record, file->bytes,
                               file->size, fleet->arena);
    if (message == NULL) {
        fleet->problem = atl_arena_format(fleet->arena, "%s is damaged", path);
    } else if (is_head) {
        fleet->head = message;
        fleet->head_revision = file->revision;
    } else {
        const struct fleet_member member = {.record = message, .revision = file->revision};
        ATL_PUSH(fleet->arena, &fleet->members, atl_arena_copy(fleet->arena, &member, sizeof member));
    }
}

static enum atl_code read_state(const struct fleet_world *world, struct fleet *fleet, struct atl_error *err)
{
    const char *folder = fleet_path(fleet->arena, fleet->settings->fleet, "");
    struct atl_file *files = NULL;
    size_t count = 0;
    if (world->cache != NULL)
        atl_tree_cache_each(world->cache, folder, on_state_file, fleet);
    else
        ATL_TRY(atl_oneshot_list(world->call, folder, &files, &count, err));
    for (size_t i = 0; i < count; i++)
        on_state_file(files[i].path, &files[i], fleet);
    return fleet->problem == NULL ? ATL_OK : atl_fail(err, ATL_E_STATE, NULL, "%s", fleet->problem);
}

enum atl_code fleet_load(struct fleet_world *world, const char *name, struct fleet *fleet,
                         struct atl_error *err)
{
    struct atl_arena *arena = world->call->arena;
    struct atl_section *section = NULL;
    ATL_TRY(atl_objects_require(&world->fleets, name, &section, err));
    *fleet = (struct fleet){.arena = arena,
                            .now = atl_clock_wall_seconds(),
                            .settings = (const void *)section->message,
                            .head = pb_fleet_head_new(arena)};
    fleet->wanted = fleet_wanted(fleet->settings, fleet->now, atl_zone_offset);
    atl_random_bytes_or_abort(&fleet->seed, sizeof fleet->seed);

    /* The rights must not be older than the records, or a new desktop would look abandoned. */
    ATL_TRY(read_state(world, fleet, err));
    if (fleet_is_pool(fleet->settings))
        ATL_TRY(read_accounts(world, err));
    for (size_t i = 0; i < fleet->members.count; i++)
        observe_member(world, fleet->members.items[i]);
    return observe_places(world, fleet, err);
}

enum atl_code fleet_open(struct fleet_world *world, const char *name, struct fleet *fleet,
                         struct atl_error *err)
{
    ATL_TRY(fleet_world_read(world, err));
    return fleet_load(world, name, fleet, err);
}
