/* Builds the core's view from the tree, the membership and the load figures. */
#include <stdlib.h>
#include <string.h>

#include "atoll/bus/v1/bus.msg.h"
#include "atoll/ha/v1/ha.atl.h"
#include "atoll/ha/v1/state.msg.h"
#include "atoll/replication/v1/replication.atl.h"
#include "core/disks.h"
#include "crm.h"
#include "ha/paths.h"
#include "ha/settings.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "tree/cache_text.h"
#include "tree/cache_ties.h"

struct view_op {
    const struct crm *crm;
    struct atl_arena *arena;
    Atoll__Ha__V1__ManagerView *view;
    size_t node_capacity;
    size_t guest_capacity;
    size_t request_capacity;
    Atoll__Ha__V1__Resource **resources; /* by sid */
    size_t resource_count;
    size_t orphan_capacity;
    size_t orphan_sid_capacity;
    size_t orphan_revision_capacity;
    struct atl_objects fences; /* ha/fence.cfg, if fence devices are in use */
    bool has_fences;
    struct crm_storages storages;
    const char **members; /* their names */
    size_t member_count;
};

ProtobufCMessage *crm_state(const struct crm *crm, const struct atl_message *table, const char *path,
                            struct atl_arena *arena)
{
    const struct atl_file *file = atl_tree_cache_get(crm->tree_cache, path);
    return file != NULL ? atl_unpack(table, file->bytes, file->size, arena) : NULL;
}

static Atoll__Bus__V1__Revision *revision_of(const struct view_op *view_op, const char *path)
{
    const struct atl_file *file = atl_tree_cache_get(view_op->crm->tree_cache, path);
    return file != NULL ? atl_revision_new_message(view_op->arena, file->revision) : NULL;
}

/* --- nodes --- */

static uint64_t lesser(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static void fill_node(struct view_op *view_op, Atoll__Ha__V1__NodeView *node)
{
    const struct crm *crm = view_op->crm;
    struct atl_arena *arena = view_op->arena;
    const char *lock = atl_arena_format(arena, ATL_HA_LOCK "%s", node->name);
    const char *heartbeat = atl_arena_format(arena, ATL_HA_HEARTBEAT "%s", node->name);
    const char *report = atl_arena_format(arena, ATL_HA_LRM "%s", node->name);
    const char *record = atl_arena_format(arena, ATL_HA_NODE "%s", node->name);
    node->lock = (Atoll__Ha__V1__NodeLock *)crm_state(crm, &atl_msg_ha_v1_NodeLock, lock, arena);
    node->lock_revision = revision_of(view_op, lock);
    node->heartbeat = (Atoll__Ha__V1__Heartbeat *)crm_state(crm, &atl_msg_ha_v1_Heartbeat, heartbeat, arena);
    node->heartbeat_revision = revision_of(view_op, heartbeat);
    node->report = (Atoll__Ha__V1__LrmReport *)crm_state(crm, &atl_msg_ha_v1_LrmReport, report, arena);
    node->report_revision = revision_of(view_op, report);
    node->record = (Atoll__Ha__V1__NodeRecord *)crm_state(crm, &atl_msg_ha_v1_NodeRecord, record, arena);
    node->record_revision = revision_of(view_op, record);
    node->has_unchanged_ms = node->lock != NULL;
    if (node->lock != NULL)
        node->unchanged_ms = node->heartbeat != NULL
                                 ? lesser(crm_change_time_age(crm, lock), crm_change_time_age(crm, heartbeat))
                                 : crm_change_time_age(crm, lock);
    node->has_report_age_ms = node->report != NULL;
    node->report_age_ms = crm_change_time_age(crm, report);
    pb_ha_node_view_set_can_power_off(node, view_op->has_fences &&
                                                crm_fence_usable(&view_op->fences, node->name) != NULL);
    pb_ha_node_view_set_power_off(node, crm_fence_is_off(crm, node->name, node->member));
}

static Atoll__Ha__V1__NodeView *node_of(struct view_op *view_op, const char *name)
{
    Atoll__Ha__V1__ManagerView *view = view_op->view;
    for (size_t i = 0; i < view->n_node; i++)
        if (strcmp(view->node[i]->name, name) == 0)
            return view->node[i];
    auto node = pb_ha_node_view_new(view_op->arena);
    node->name = atl_arena_strdup(view_op->arena, name);
    pb_ha_manager_view_add_node(view, view_op->arena, &view_op->node_capacity, node);
    return node;
}

/* Adds the node of a state file. The node may have left the cluster. */
static void node_file(const char *path, const struct atl_file *, void *user)
{
    (void)node_of(user, strrchr(path, '/') + 1);
}

static int by_name(const void *a, const void *b)
{
    return strcmp((*(Atoll__Ha__V1__NodeView *const *)a)->name, (*(Atoll__Ha__V1__NodeView *const *)b)->name);
}

static void add_nodes(struct view_op *view_op)
{
    const struct crm_members *members = &view_op->crm->members;
    for (size_t i = 0; i < members->count; i++) {
        Atoll__Ha__V1__NodeView *node = node_of(view_op, members->nodes[i]);
        pb_ha_node_view_set_member(node, members->online[i]);
    }
    static const char *const folders[] = {ATL_HA_LOCK, ATL_HA_LRM, ATL_HA_NODE};
    for (size_t i = 0; i < ATL_COUNT(folders); i++)
        atl_tree_cache_each(view_op->crm->tree_cache, folders[i], node_file, view_op);
    struct atl_error err = {0};
    view_op->has_fences = !view_op->view->settings->watchdogs_alone &&
                          crm_read(view_op->crm, CRM_FENCE, view_op->arena, &view_op->fences, &err) == ATL_OK;
    for (size_t i = 0; i < view_op->view->n_node; i++) {
        Atoll__Ha__V1__NodeView *node = view_op->view->node[i];
        node->has_removed = members->reported_at != 0;
        node->removed = members->reported_at != 0 && !node->has_member; /* corosync no longer lists it */
        fill_node(view_op, node);
    }
    if (view_op->view->n_node > 0)
        qsort(view_op->view->node, view_op->view->n_node, sizeof(void *), by_name);
}

/* --- guests --- */

/* nodes/NODE/qemu-server/100.conf; false: another file. */
static bool parse_guest_path(const char *path, struct atl_arena *arena, Atoll__Ha__V1__GuestView *guest)
{
    const char *node = path + strlen("nodes/");
    const char *kind = strchr(node, '/');
    if (kind == NULL)
        return false;
    bool vm = atl_text_begins(kind, "/qemu-server/");
    if (!vm && !atl_text_begins(kind, "/lxc/"))
        return false;
    char *end = NULL;
    unsigned long vmid = strtoul(kind + (vm ? 13 : 5), &end, 10);
    if (strcmp(end, ".conf") != 0 || vmid < 100 || vmid > 999999999)
        return false;
    guest->vmid = (uint32_t)vmid;
    guest->type = atl_arena_strdup(arena, vm ? "vm" : "ct");
    guest->node = atl_arena_strndup(arena, node, (size_t)(kind - node));
    return true;
}

/* The value of a line `name: value` before the first section, as a number; or fallback. */
static double config_number(const struct atl_file *file, const char *name, double fallback)
{
    size_t length = strlen(name);
    for (const char *line = atl_tree_cache_plain(file); *line != '\0' && *line != '[';) {
        if (strncmp(line, name, length) == 0 && line[length] == ':') {
            const char *equals = memchr(line, '=', strcspn(line, "\n")); /* memory: current=2048 */
            return strtod((equals ?: line + length) + 1, NULL);
        }
        line += strcspn(line, "\n");
        line += *line == '\n';
    }
    return fallback;
}

static bool has_line(const struct atl_file *file, const char *name)
{
    return config_number(file, name, -1) != -1;
}

static int by_sid(const void *a, const void *b)
{
    return strcmp((*(Atoll__Ha__V1__Resource *const *)a)->sid, (*(Atoll__Ha__V1__Resource *const *)b)->sid);
}

static Atoll__Ha__V1__Resource *find_resource(const struct view_op *view_op, const char *sid)
{
    Atoll__Ha__V1__Resource key = {.sid = (char *)(uintptr_t)sid};
    const Atoll__Ha__V1__Resource *key_pointer = &key;
    Atoll__Ha__V1__Resource **at =
        view_op->resource_count > 0
            ? bsearch(&key_pointer, view_op->resources, view_op->resource_count, sizeof(void *), by_sid)
            : NULL;
    return at != NULL ? *at : NULL;
}

struct replica_check {
    struct view_op *view_op;
    int64_t seen;
};

static void judge_replica(const char *, const struct atl_file *file, void *user)
{
    const struct replica_check *check = user;
    struct view_op *view_op = check->view_op;
    const Atoll__Replication__V1__JobState *job =
        (const void *)atl_unpack(&atl_msg_replication_v1_JobState, file->bytes, file->size, view_op->arena);
    if (job != NULL)
        crm_storages_judge_replica(&view_op->storages, job, check->seen, view_op->arena);
}

static void read_replicas(struct view_op *view_op, uint32_t vmid)
{
    struct atl_arena *arena = view_op->arena;
    const struct atl_file *file = atl_tree_cache_get(view_op->crm->tree_cache, atl_replica_path(vmid, arena));
    view_op->storages.replicas = file != NULL ? atl_replica_read(file->bytes, file->size, arena) : NULL;
    view_op->storages.stale = (struct atl_list){0};
    if (view_op->storages.replicas == NULL)
        return;
    const Atoll__Ha__V1__LrmReport *report = (const void *)crm_state(
        view_op->crm, &atl_msg_ha_v1_LrmReport,
        atl_arena_format(arena, ATL_HA_LRM "%s", view_op->storages.replicas->owner), arena);
    struct replica_check check = {view_op, report != NULL ? report->time : atl_clock_wall_seconds()};
    atl_tree_cache_each(view_op->crm->tree_cache,
                        atl_arena_format(arena, ATL_REPLICA_JOB_STATES "%" PRIu32 "-", vmid), judge_replica,
                        &check);
}

/* The guest's own node always counts as suitable, so that a start there reports the cause. */
static void add_lacking_nodes(const struct view_op *view_op, const char *config,
                              Atoll__Ha__V1__GuestView *guest)
{
    const struct atl_vnet_tie *vnets = atl_ties_find_vnets(&view_op->crm->vnets.ties, config, view_op->arena);
    size_t capacity = 0;
    for (size_t i = 0; vnets->key != NULL && i < view_op->member_count; i++) {
        const char *node = view_op->members[i];
        const struct atl_vnet_tie *vnet = vnets;
        while (vnet->key != NULL && atl_list_has(&vnet->nodes, node))
            vnet++;
        if (vnet->key != NULL && strcmp(node, guest->node) != 0)
            pb_ha_guest_view_add_lacking_node(guest, view_op->arena, &capacity, node);
    }
}

static void add_guest(const char *path, const struct atl_file *file, void *user)
{
    struct view_op *view_op = user;
    Atoll__Ha__V1__ManagerView *view = view_op->view;
    auto guest = pb_ha_guest_view_new(view_op->arena);
    if (!parse_guest_path(path, view_op->arena, guest) || config_number(file, "template", 0) > 0)
        return;
    const char *sid = atl_arena_format(view_op->arena, "%s:%" PRIu32, guest->type, guest->vmid);
    const char *record_path = atl_arena_format(view_op->arena, ATL_HA_RESOURCE_RECORD "%s", sid);
    guest->revision = revision_of(view_op, path);
    pb_ha_guest_view_set_cpus(guest, config_number(file, "cores", 1) * config_number(file, "sockets", 1));
    pb_ha_guest_view_set_memory(guest, (uint64_t)config_number(file, "memory", 512) << 20);
    pb_ha_guest_view_set_bound(guest, atl_ties_has_host_device(atl_tree_cache_plain(file)));
    read_replicas(view_op, guest->vmid);
    crm_disks_index(&view_op->storages, atl_tree_cache_plain(file), view_op->members, view_op->member_count,
                    view_op->arena, guest);
    add_lacking_nodes(view_op, atl_tree_cache_plain(file), guest);
    pb_ha_guest_view_set_locked(guest, has_line(file, "lock"));
    guest->resource = find_resource(view_op, sid);
    guest->service = (Atoll__Ha__V1__ResourceRecord *)crm_state(view_op->crm, &atl_msg_ha_v1_ResourceRecord,
                                                                record_path, view_op->arena);
    guest->service_revision = revision_of(view_op, record_path);
    pb_ha_manager_view_add_guest(view, view_op->arena, &view_op->guest_capacity, guest);
}

static int by_id(const void *a, const void *b)
{
    uint32_t one = (*(Atoll__Ha__V1__GuestView *const *)a)->vmid;
    uint32_t other = (*(Atoll__Ha__V1__GuestView *const *)b)->vmid;
    return ATL_COMPARE(one, other);
}

static Atoll__Ha__V1__GuestView *find_guest(const Atoll__Ha__V1__ManagerView *view, uint32_t vmid)
{
    Atoll__Ha__V1__GuestView key = {.vmid = vmid};
    const Atoll__Ha__V1__GuestView *key_pointer = &key;
    Atoll__Ha__V1__GuestView **at =
        view->n_guest > 0 ? bsearch(&key_pointer, view->guest, view->n_guest, sizeof(void *), by_id) : NULL;
    return at != NULL ? *at : NULL;
}

static void read_node_load(struct view_op *view_op, const Atoll__Cluster__V1__ResourcesRow *row)
{
    Atoll__Ha__V1__NodeView *node = NULL;
    for (size_t i = 0; i < view_op->view->n_node && node == NULL; i++)
        if (strcmp(view_op->view->node[i]->name, row->node) == 0)
            node = view_op->view->node[i];
    if (node == NULL)
        return;
    node->has_cpus = row->has_maxcpu;
    node->cpus = row->maxcpu;
    node->has_memory = row->has_maxmem;
    node->memory = (uint64_t)row->maxmem;
    node->has_cpu_used = row->has_cpu && row->has_maxcpu;
    node->cpu_used = row->cpu * row->maxcpu;
    node->has_memory_used = row->has_mem;
    node->memory_used = (uint64_t)row->mem;
    node->has_pressure = row->has_pressure;
    node->pressure = row->pressure;
}

static void read_guest_load(struct view_op *view_op, const Atoll__Cluster__V1__ResourcesRow *row)
{
    Atoll__Ha__V1__GuestView *guest = find_guest(view_op->view, row->vmid);
    if (guest == NULL || strcmp(row->node, guest->node) != 0)
        return;
    guest->has_running = row->status != NULL;
    bool paused = row->qmpstatus != NULL; /* its process still holds memory and disks */
    guest->running = paused || (row->status != NULL && strcmp(row->status, "running") == 0);
    guest->has_cpu_used = row->has_cpu;
    guest->cpu_used = row->cpu * (row->has_maxcpu ? row->maxcpu : guest->cpus);
    guest->has_memory_used = row->has_mem;
    guest->memory_used = (uint64_t)row->mem;
}

static void add_load(struct view_op *view_op)
{
    const Atoll__Cluster__V1__ListResourcesReply *rows = view_op->crm->load.rows;
    for (size_t i = 0; rows != NULL && i < rows->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = rows->entry[i];
        if (row->node == NULL)
            continue;
        if (row->has_vmid)
            read_guest_load(view_op, row);
        else if (strcmp(row->type, "node") == 0)
            read_node_load(view_op, row);
    }
}

/* Collects the records of deleted guests. */
static void add_orphan(const char *path, const struct atl_file *file, void *user)
{
    struct view_op *view_op = user;
    Atoll__Ha__V1__ManagerView *view = view_op->view;
    const char *sid = path + strlen(ATL_HA_RESOURCE_RECORD);
    const char *id = strchr(sid, ':');
    const Atoll__Ha__V1__GuestView *guest =
        id != NULL ? find_guest(view, (uint32_t)strtoul(id + 1, NULL, 10)) : NULL;
    Atoll__Ha__V1__ResourceRecord *record = (Atoll__Ha__V1__ResourceRecord *)atl_unpack(
        &atl_msg_ha_v1_ResourceRecord, file->bytes, file->size, view_op->arena);
    if (guest != NULL && strncmp(sid, guest->type, 2) == 0)
        return;
    if (record == NULL)
        return;
    pb_ha_manager_view_add_orphan(view, view_op->arena, &view_op->orphan_capacity, record);
    pb_ha_manager_view_add_orphan_sid(view, view_op->arena, &view_op->orphan_sid_capacity,
                                      atl_arena_strdup(view_op->arena, sid));
    pb_ha_manager_view_add_orphan_revision(view, view_op->arena, &view_op->orphan_revision_capacity,
                                           revision_of(view_op, path));
}

static void add_request(const char *path, const struct atl_file *file, void *user)
{
    struct view_op *view_op = user;
    Atoll__Ha__V1__ManagerView *view = view_op->view;
    auto request = pb_ha_request_view_new(view_op->arena);
    request->id = atl_arena_strdup(view_op->arena, path + strlen(ATL_HA_REQUEST));
    request->request =
        (Atoll__Ha__V1__Request *)atl_unpack(&atl_msg_ha_v1_Request, file->bytes, file->size, view_op->arena);
    request->revision = revision_of(view_op, path);
    if (request->request == NULL)
        return;
    pb_ha_manager_view_add_request(view, view_op->arena, &view_op->request_capacity, request);
}

static void list_members(struct view_op *view_op)
{
    const struct crm_members *members = &view_op->crm->members;
    view_op->members = atl_arena_array(view_op->arena, const char *, members->count + 1);
    for (; view_op->member_count < members->count; view_op->member_count++)
        view_op->members[view_op->member_count] = members->nodes[view_op->member_count];
}

const struct atl_file *crm_guest_file(const struct crm *crm, const char *sid, const char *node,
                                      struct atl_arena *arena)
{
    const char *folder = atl_text_begins(sid, "vm:") ? "qemu-server" : "lxc";
    return atl_tree_cache_get(crm->tree_cache,
                              atl_arena_format(arena, "nodes/%s/%s/%s.conf", node, folder, sid + 3));
}

static bool is_online(const struct crm_members *members, const char *node)
{
    for (size_t i = 0; i < members->count; i++)
        if (strcmp(members->nodes[i], node) == 0)
            return members->online[i];
    return false;
}

struct crm_storages crm_read_storages(const struct crm *crm, bool uses_reports, struct atl_arena *arena)
{
    const struct atl_file *file = atl_tree_cache_get(crm->tree_cache, "storage.cfg");
    struct crm_storages storages = crm_storages_read(atl_tree_cache_plain(file), arena);
    const Atoll__Cluster__V1__ListResourcesReply *rows = uses_reports ? crm->load.rows : NULL;
    for (size_t i = 0; rows != NULL && i < rows->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = rows->entry[i];
        if (row->storage != NULL && row->status != NULL && row->node != NULL &&
            is_online(&crm->members, row->node))
            crm_storages_report(&storages, row->storage, row->node, strcmp(row->status, "available") == 0,
                                arena);
    }
    return storages;
}

void crm_disks(const struct crm *crm, const struct crm_storages *storages, const char *sid,
               struct atl_arena *arena, Atoll__Ha__V1__GuestView *guest)
{
    struct view_op view_op = {.crm = crm, .arena = arena, .storages = *storages};
    const struct atl_file *file = crm_guest_file(crm, sid, guest->node, arena);
    list_members(&view_op);
    read_replicas(&view_op, (uint32_t)strtoul(sid + 3, NULL, 10));
    if (file == NULL)
        return;
    pb_ha_guest_view_set_bound(guest, atl_ties_has_host_device(atl_tree_cache_plain(file)));
    crm_disks_index(&view_op.storages, atl_tree_cache_plain(file), view_op.members, view_op.member_count,
                    arena, guest);
}

const char *crm_describe_failover(const struct crm *crm, const char *sid, struct atl_arena *arena)
{
    struct view_op view_op = {.crm = crm, .arena = arena};
    read_replicas(&view_op, (uint32_t)strtoul(sid + 3, NULL, 10));
    return atl_replica_describe_failover(view_op.storages.replicas, arena);
}

static void add_guests(struct view_op *view_op)
{
    list_members(view_op);
    view_op->storages = crm_read_storages(view_op->crm, true, view_op->arena);
    Atoll__Ha__V1__ManagerView *view = view_op->view;
    atl_tree_cache_each(view_op->crm->tree_cache, "nodes/", add_guest, view_op);
    if (view->n_guest > 0)
        qsort(view->guest, view->n_guest, sizeof(void *), by_id);
    add_load(view_op);
    atl_tree_cache_each(view_op->crm->tree_cache, ATL_HA_RESOURCE_RECORD, add_orphan, view_op);
    atl_tree_cache_each(view_op->crm->tree_cache, ATL_HA_REQUEST, add_request, view_op);
}

/* --- settings --- */

enum atl_code crm_read(const struct crm *crm, enum crm_file kind, struct atl_arena *arena,
                       struct atl_objects *ret_config, struct atl_error *err)
{
    return atl_collection_load(crm->tree_cache, &crm_files[kind], arena, ret_config, err);
}

Atoll__Ha__V1__Settings *crm_settings(const struct crm *crm, struct atl_arena *arena)
{
    const struct atl_file *file = atl_tree_cache_get(crm->tree_cache, "datacenter.cfg");
    return atl_ha_settings(atl_tree_cache_plain(file), arena);
}

/* --- the whole view --- */

static void fill_manager(struct view_op *view_op)
{
    Atoll__Ha__V1__ManagerView *view = view_op->view;
    const struct crm *crm = view_op->crm;
    struct atl_arena *arena = view_op->arena;
    view->manager = (Atoll__Ha__V1__Manager *)crm_state(crm, &atl_msg_ha_v1_Manager, ATL_HA_MANAGER, arena);
    view->manager_revision = revision_of(view_op, ATL_HA_MANAGER);
    view->manager_heartbeat =
        (Atoll__Ha__V1__Heartbeat *)crm_state(crm, &atl_msg_ha_v1_Heartbeat, ATL_HA_MANAGER_HEARTBEAT, arena);
    view->manager_heartbeat_revision = revision_of(view_op, ATL_HA_MANAGER_HEARTBEAT);
    view->has_manager_unchanged_ms = view->manager != NULL;
    view->manager_unchanged_ms =
        lesser(crm_change_time_age(crm, ATL_HA_MANAGER), crm_change_time_age(crm, ATL_HA_MANAGER_HEARTBEAT));
    view->arm = (Atoll__Ha__V1__Arm *)crm_state(crm, &atl_msg_ha_v1_Arm, ATL_HA_ARM, arena);
    view->arm_revision = revision_of(view_op, ATL_HA_ARM);
    Atoll__Ha__V1__Moves *moves =
        (Atoll__Ha__V1__Moves *)crm_state(crm, &atl_msg_ha_v1_Moves, ATL_HA_MOVES, arena);
    if (moves != NULL) {
        view->recent = moves->move;
        view->n_recent = moves->n_move;
    }
}

/* Adds the data that only the manager needs. */
static void fill_guests(struct view_op *view_op)
{
    const struct crm *crm = view_op->crm;
    struct atl_arena *arena = view_op->arena;
    Atoll__Ha__V1__ManagerView *view = view_op->view;
    struct atl_objects config = {0};
    struct atl_error err = {0};
    /* If the resources are unreadable, report no quorum so that the core changes nothing. */
    if (crm_read(crm, CRM_RESOURCES, arena, &config, &err) != ATL_OK) {
        view->quorate = false;
        return;
    }
    view_op->resources = crm_resources(&config, &view_op->resource_count);
    if (view_op->resource_count > 0)
        qsort(view_op->resources, view_op->resource_count, sizeof(void *), by_sid);
    add_guests(view_op);
    if (crm_read(crm, CRM_RULES, arena, &config, &err) == ATL_OK)
        view->rule = crm_rules(&config, &view->n_rule);
    if (crm_read(crm, CRM_GROUPS, arena, &config, &err) == ATL_OK)
        view->group = crm_groups(&config, &view->n_group);
}

static void build_view(struct view_op *view_op)
{
    struct atl_arena *arena = view_op->arena;
    const struct crm *crm = view_op->crm;
    auto view = pb_ha_manager_view_new(arena);
    view_op->view = view;
    view->self = atl_arena_strdup(arena, crm->node);
    view->incarnation = crm->incarnation;
    pb_ha_manager_view_set_quorate(view, crm_quorate(crm));
    pb_ha_manager_view_set_ending(view, crm->ending);
    pb_ha_manager_view_set_wall(view, atl_clock_wall_seconds());
    view->last_state = crm->state[0] != '\0' ? atl_arena_strdup(arena, crm->state) : NULL;
    pb_ha_manager_view_set_balance_idle_ms(view, (uint64_t)((atl_clock_boot() - crm->balanced_at) / ATL_MS));
    view->has_unbalanced_ms = true;
    if (crm->unbalanced_at != 0)
        view->unbalanced_ms = (uint64_t)((atl_clock_boot() - crm->unbalanced_at) / ATL_MS);
    view->settings = crm_settings(crm, arena);
    fill_manager(view_op);
    add_nodes(view_op);
}

static void note_file(const char *, const struct atl_file *, void *user)
{
    *(bool *)user = true;
}

static bool has_orders(const struct crm *crm)
{
    bool found = false;
    atl_tree_cache_each(crm->tree_cache, ATL_HA_REQUEST, note_file, &found);
    if (!found)
        atl_tree_cache_each(crm->tree_cache, ATL_HA_RESOURCE_RECORD, note_file, &found);
    return found;
}

bool crm_has_work(const struct crm *crm)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_file *resources = atl_tree_cache_get(crm->tree_cache, ATL_HA_RESOURCES_CFG);
    const char *rebalance = crm_settings(crm, &arena)->rebalance;
    return (resources != NULL && resources->size > 0) || (rebalance != NULL && strcmp(rebalance, "off") != 0);
}

static struct atl_revision revision_or_zero(const struct crm *crm, const char *path)
{
    const struct atl_file *file = atl_tree_cache_get(crm->tree_cache, path);
    return file != NULL ? file->revision : (struct atl_revision){0};
}

static void update_vnets(struct crm *crm)
{
    struct crm_vnets *vnets = &crm->vnets;
    const struct atl_revision zones_revision = revision_or_zero(crm, ATL_TIES_ZONES);
    const struct atl_revision vnets_revision = revision_or_zero(crm, ATL_TIES_VNETS);
    if (atl_revision_equal(zones_revision, vnets->zones_revision) &&
        atl_revision_equal(vnets_revision, vnets->vnets_revision))
        return;
    atl_arena_done(&vnets->arena);
    vnets->ties = atl_tree_cache_ties(crm->tree_cache, false, &vnets->arena);
    vnets->zones_revision = zones_revision;
    vnets->vnets_revision = vnets_revision;
}

Atoll__Ha__V1__ManagerView *crm_view(struct crm *crm, struct atl_arena *arena)
{
    struct view_op view_op = {.crm = crm, .arena = arena};
    build_view(&view_op);
    const Atoll__Ha__V1__Manager *manager = view_op.view->manager;
    /* The first resource waits for the load, which says whether its guest runs. */
    if (manager != NULL && manager->incarnation == crm->incarnation &&
        ((crm->load.rows != NULL && crm_has_work(crm)) || has_orders(crm))) {
        update_vnets(crm);
        fill_guests(&view_op);
    }
    return view_op.view;
}

Atoll__Ha__V1__ManagerView *crm_view_as_manager(struct crm *crm, struct atl_arena *arena)
{
    struct view_op view_op = {.crm = crm, .arena = arena};
    build_view(&view_op);
    Atoll__Ha__V1__ManagerView *view = view_op.view;
    update_vnets(crm);
    fill_guests(&view_op);
    if (view->manager == NULL) {
        view->manager = pb_ha_manager_new(arena);
        view->manager_revision = pb_bus_revision_new(arena);
    }
    view->manager->node = view->self;
    view->manager->incarnation = view->incarnation;
    return view;
}

/* --- guest locations --- */

static int by_guest(const void *a, const void *b)
{
    uint32_t one = ((const struct crm_location *)a)->vmid;
    uint32_t other = ((const struct crm_location *)b)->vmid;
    return ATL_COMPARE(one, other);
}

static void add_location(const char *path, const struct atl_file *, void *user)
{
    struct crm_locations *locations = user;
    auto guest = pb_ha_guest_view();
    if (!parse_guest_path(path, locations->arena, &guest))
        return;
    ATL_APPEND(locations->arena, locations->location, locations->count, &locations->capacity,
               (struct crm_location){.vmid = guest.vmid, .type = guest.type, .node = guest.node});
}

struct crm_locations crm_locations_read(const struct crm *crm, struct atl_arena *arena)
{
    struct crm_locations locations = {.arena = arena};
    atl_tree_cache_each(crm->tree_cache, "nodes/", add_location, &locations);
    if (locations.count > 0)
        qsort(locations.location, locations.count, sizeof *locations.location, by_guest);
    return locations;
}

const struct crm_location *crm_locations_find(const struct crm_locations *locations, uint32_t vmid)
{
    const struct crm_location key = {.vmid = vmid};
    return locations->count == 0 ? NULL
                                 : bsearch(&key, locations->location, locations->count, sizeof key, by_guest);
}

const char *crm_guest(const struct crm *crm, uint32_t vmid, struct atl_arena *arena, const char **ret_node)
{
    const struct crm_locations locations = crm_locations_read(crm, arena);
    const struct crm_location *found = crm_locations_find(&locations, vmid);
    *ret_node = found != NULL ? found->node : NULL;
    return found != NULL ? found->type : NULL;
}
