/* Builds the core's view of a fleet from the tree and from the cluster's resources. */
#include "client/inventory.h"

#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/fleet/v1/fleet.msg.h"
#include "io/random.h"
#include "io/zone.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/config/references.h"

/* A cached file is valid only until the next call. */
static enum atl_code read_file(const struct fleet_inventory *inventory, const char *path,
                               struct atl_file *ret_file, struct atl_error *err)
{
    if (inventory->cache == NULL)
        ATL_TRY(atl_oneshot_read(inventory->call, path, ret_file, err));
    else
        *ret_file = *(atl_tree_cache_get(inventory->cache, path) ?: &(const struct atl_file){.bytes = ""});
    ret_file->path = path;
    return ATL_OK;
}

enum atl_code fleet_inventory_read_settings(struct fleet_inventory *inventory, struct atl_error *err)
{
    ATL_TRY(read_file(inventory, FLEET_FILE, &inventory->file, err));
    inventory->fleets =
        (struct atl_objects){.collection = &fleet_collection, .arena = inventory->call->arena};
    return atl_objects_read(&inventory->fleets, inventory->file.bytes, inventory->file.size, err);
}

static enum atl_code read_accounts(struct fleet_inventory *inventory, struct atl_error *err)
{
    struct atl_file users;
    ATL_TRY(read_file(inventory, "user.cfg", &users, err));
    if (inventory->acl != NULL && atl_revision_equal(users.revision, inventory->acl_revision))
        return ATL_OK;
    inventory->acl = atl_acl_parse(users.bytes, users.size, inventory->call->arena, NULL);
    inventory->acl_revision = users.revision;
    inventory->caller = atl_client_caller(inventory->call);
    atl_subject_assume(&inventory->subject, inventory->acl, inventory->caller, inventory->call->arena);
    return ATL_OK;
}

enum atl_code fleet_inventory_read(struct fleet_inventory *inventory, struct atl_error *err)
{
    struct atl_oneshot *call = inventory->call;
    ATL_TRY(ATL_CALL(fleet_root(call), cluster_v1_Cluster_ListResources,
                     pb_cluster_list_resources_request_new(call->arena), &inventory->resources, err));
    for (size_t i = 0; i < inventory->resources->n_entry; i++) {
        Atoll__Cluster__V1__ResourcesRow *row = inventory->resources->entry[i];
        atl_map_put(&inventory->rows, row->has_vmid ? atl_path_name(row->id) : row->id, row, call->arena);
        inventory->node_count += atl_text_is(row->type, "node");
    }
    ATL_TRY(read_accounts(inventory, err));
    return fleet_inventory_read_settings(inventory, err);
}

const Atoll__Fleet__V1__Fleet *fleet_settings_at(const struct fleet_inventory *inventory, size_t index)
{
    const struct atl_section *section = &inventory->fleets.items[index];
    return fleet_collection.is_usable(section) &&
                   atl_objects_find(&inventory->fleets, section->name) == section
               ? (const void *)section->message
               : NULL;
}

bool fleet_caller_may(struct fleet_inventory *inventory, const char *name, const char *privilege)
{
    return atl_subject_may(&inventory->subject, atl_arena_format(inventory->call->arena, "/fleets/%s", name),
                           0, atl_priv_from_text(privilege));
}

/* --- guests --- */

/* A node that has left the cluster is not silent. */
static bool is_silent(const struct fleet_inventory *inventory, const char *node)
{
    const Atoll__Cluster__V1__ResourcesRow *row =
        atl_map_get(&inventory->rows, atl_arena_format(inventory->call->arena, "node/%s", node ?: ""));
    return row != NULL && !atl_text_is(row->status, "online");
}

static struct fleet_guest find_guest(const struct fleet_inventory *inventory, uint32_t vmid)
{
    const Atoll__Cluster__V1__ResourcesRow *row =
        atl_map_get(&inventory->rows, fleet_format_integer(inventory->call, vmid));
    if (row == NULL)
        return (struct fleet_guest){.presence = FLEET_ABSENT, .vmid = vmid};
    struct fleet_guest guest = {.presence = is_silent(inventory, row->node) ? FLEET_UNKNOWN : FLEET_PRESENT,
                                .vmid = vmid,
                                .node = row->node,
                                .is_container = atl_text_is(row->type, "lxc"),
                                .is_template = row->template_,
                                .has_address = strchr(row->ip ?: "", '.') != NULL,
                                .has_ha = row->hastate != NULL,
                                .identity = row->identity};
    fleet_guest_set_status(&guest, row->status, row->qmpstatus, row->lock, row->hastate);
    return guest;
}

static void observe_member(const struct fleet_inventory *inventory, struct fleet_member *member)
{
    const Atoll__Fleet__V1__Record *record = member->record;
    struct fleet_guest *guest = &member->guest;
    *guest = find_guest(inventory, record->vmid);

    /* A new guest has no status for a moment. */
    if (guest->presence == FLEET_UNKNOWN && record->is_busy && !is_silent(inventory, guest->node))
        guest->presence = FLEET_PRESENT;
    if (guest->presence == FLEET_ABSENT && record->requested != 0 &&
        is_silent(inventory, record->source != 0 ? record->source_node : record->node))
        guest->presence = FLEET_UNKNOWN;
    if (guest->presence != FLEET_PRESENT || inventory->cache == NULL)
        return;
    const struct atl_file *file =
        atl_tree_cache_get(inventory->cache, fleet_guest_path(guest, inventory->call->arena));
    if (file != NULL && !fleet_recognize_guest(record, file->bytes, guest, inventory->call->arena))
        guest->presence = FLEET_FOREIGN;
}

/* --- storages and nodes --- */

static const Atoll__Cluster__V1__ResourcesRow *find_storage(const struct fleet_inventory *inventory,
                                                            const char *node, const char *storage)
{
    return atl_map_get(&inventory->rows,
                       atl_arena_format(inventory->call->arena, "storage/%s/%s", node, storage));
}

/* Collects the storages that hold the disks of the source. */
static enum atl_code observe_source(const struct fleet_inventory *inventory, struct fleet *fleet,
                                    struct atl_list *storages, struct atl_error *err)
{
    struct atl_file file;
    uint64_t vmid = 0;
    (void)atl_uint_from_text(fleet->settings->template_ ?: "0", &vmid);
    fleet->source = find_guest(inventory, (uint32_t)vmid);
    if (fleet->source.presence == FLEET_ABSENT)
        return ATL_OK;
    ATL_TRY(read_file(inventory, fleet_guest_path(&fleet->source, fleet->arena), &file, err));

    const struct atl_linked_file *links =
        atl_linked_file_read(file.path, file.bytes, file.size, fleet->arena);
    fleet->source_is_shared = true;
    for (size_t i = 0; links != NULL && i < links->uses.count; i++) {
        const struct atl_reference *to = &links->uses.items[i].to;
        if (to->mark->kind != ATL_OBJECT_STORAGE || atl_text_begins(to->setting, "unused") ||
            strstr(to->item, ":snippets/") != NULL)
            continue;
        const Atoll__Cluster__V1__ResourcesRow *row = find_storage(inventory, fleet->source.node, to->name);
        fleet->source_is_shared &= inventory->node_count == 1 || (row != NULL && row->shared);
        if (strstr(to->item, ":iso/") == NULL)
            atl_list_add(storages, to->name, fleet->arena);
    }
    return ATL_OK;
}

static void observe_node(const struct fleet_inventory *inventory, struct fleet *fleet,
                         const Atoll__Cluster__V1__ResourcesRow *node, const struct atl_list *storages)
{
    struct fleet_node candidate = {.name = node->node, .free_memory = node->maxmem - node->mem};
    bool is_usable = atl_text_is(node->status, "online") && !node->maintenance;
    for (size_t i = 0; i < storages->count; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = find_storage(inventory, node->node, storages->items[i]);
        if (row == NULL)
            return;
        is_usable &= atl_text_is(row->status, "available");
        candidate.is_full |= row->has_avail && row->avail < row->maxdisk / 50;
        fleet->storage_is_shared &= row->shared || inventory->node_count == 1;
    }
    if (is_usable)
        ATL_PUSH(fleet->arena, &fleet->nodes, candidate);
}

static enum atl_code observe_places(const struct fleet_inventory *inventory, struct fleet *fleet,
                                    struct atl_error *err)
{
    const char *storage = fleet->settings->blueprint->storage;
    struct atl_list storages = {0};
    ATL_TRY(observe_source(inventory, fleet, &storages, err));
    if (storage != NULL) {
        fleet->storage_is_another = storages.count > atl_list_has(&storages, storage);
        storages = atl_list_from_text(storage, fleet->arena);
    }

    const struct atl_list allowed = atl_list_from_text(fleet->settings->policy->nodes, fleet->arena);
    fleet->storage_is_shared = storages.count > 0 || fleet->source_is_shared || inventory->node_count == 1;
    for (size_t i = 0; i < inventory->resources->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = inventory->resources->entry[i];
        if (!row->has_vmid && atl_text_is(row->type, "node") &&
            (allowed.count == 0 || atl_list_has(&allowed, row->node)))
            observe_node(inventory, fleet, row, &storages);
    }
    return ATL_OK;
}

/* --- fleets --- */

static void on_state_file(const char *path, const struct atl_file *file, void *user)
{
    struct fleet *fleet = user;
    const bool is_head = strcmp(atl_path_name(path), "head") == 0;
    if (strcmp(atl_path_name(path), "formers") == 0)
        fleet->formers =
            (const void *)atl_unpack(&atl_msg_fleet_v1_Formers, file->bytes, file->size, fleet->arena);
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

static enum atl_code read_state(const struct fleet_inventory *inventory, struct fleet *fleet,
                                struct atl_error *err)
{
    const char *folder = fleet_path(fleet->arena, fleet->settings->fleet, "");
    struct atl_file *files = NULL;
    size_t count = 0;
    if (inventory->cache != NULL)
        atl_tree_cache_each(inventory->cache, folder, on_state_file, fleet);
    else
        ATL_TRY(atl_oneshot_list(inventory->call, folder, &files, &count, err));
    for (size_t i = 0; i < count; i++)
        on_state_file(files[i].path, &files[i], fleet);
    return fleet->problem == NULL ? ATL_OK : atl_fail(err, ATL_E_STATE, NULL, "%s", fleet->problem);
}

enum atl_code fleet_load(struct fleet_inventory *inventory, const char *name, struct fleet *fleet,
                         struct atl_error *err)
{
    struct atl_arena *arena = inventory->call->arena;
    struct atl_section *section = NULL;
    ATL_TRY(atl_objects_require(&inventory->fleets, name, &section, err));
    *fleet = (struct fleet){.arena = arena,
                            .now = atl_clock_wall_seconds(),
                            .settings = (const void *)section->message,
                            .head = pb_fleet_head_new(arena)};
    fleet->wanted = fleet_wanted(fleet->settings, fleet->now, atl_zone_offset);
    atl_random_bytes_or_abort(&fleet->seed, sizeof fleet->seed);

    /* The rights must not be older than the records, or a new desktop would look abandoned. */
    ATL_TRY(read_state(inventory, fleet, err));
    if (fleet_is_pool(fleet->settings))
        ATL_TRY(read_accounts(inventory, err));
    for (size_t i = 0; i < fleet->members.count; i++) {
        observe_member(inventory, fleet->members.items[i]);
        fleet_judge_right(fleet, inventory->acl, fleet->members.items[i]);
    }
    return observe_places(inventory, fleet, err);
}

enum atl_code fleet_open(struct fleet_inventory *inventory, const char *name, struct fleet *fleet,
                         struct atl_error *err)
{
    ATL_TRY(fleet_inventory_read(inventory, err));
    return fleet_load(inventory, name, fleet, err);
}
