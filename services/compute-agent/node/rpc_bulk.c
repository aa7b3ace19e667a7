/* Bulk methods: they select the guests, their order and their target nodes, and start the task. */
#include "node/bulk.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/node/v1/node.pb-c.h"
#include "atoll/node/v1/work.msg.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "bus/directory.h"
#include "core/ct/update.h"
#include "core/guest/startup.h"
#include "core/vm/config.h"
#include "guest/boot.h"
#include "guest/ha.h"
#include "pure/base/drain.h"

struct selected_guest {
    const Atoll__Store__V1__GuestStatus *row;
    const struct atl_message *table;
    const ProtobufCMessage *file; /* the first section of its file; NULL if it cannot be read */
    bool running;
};

struct selection { /* in the request's arena */
    struct compute_agent *compute;
    struct atl_request *request;
    struct atl_arena *arena;
    const char *vms; /* "100,101", or NULL: all */
    const char *const *privileges;
    bool skips_ha; /* ha-lrm starts and stops HA resources */
    struct selected_guest *guests;
    size_t count;
    Atoll__Node__V1__AllSpec spec;
    const char *type; /* task type */
};

/* --- selection --- */

static bool is_selected(const struct selection *selection, uint32_t vmid)
{
    return selection->vms == NULL || selection->vms[0] == '\0' ||
           compute_list_has(selection->vms, atl_arena_format(selection->arena, "%" PRIu32, vmid));
}

static enum atl_code add_guest(struct selection *selection, const Atoll__Store__V1__GuestStatus *row,
                               struct atl_error *err)
{
    struct compute_agent *compute = selection->compute;
    bool container = strcmp(row->type, "lxc") == 0;
    const struct compute_guest_kind *kind = container ? &compute_ct_kind : &compute_vm_kind;
    const struct atl_file *file = compute_guest_file(compute, kind, row->vmid);
    if (selection->skips_ha && compute_ha_managed(compute, kind, row->vmid))
        return ATL_OK;
    if (file == NULL || !is_selected(selection, row->vmid))
        return ATL_OK;
    enum atl_code code = atl_authorizer_require(
        compute->authorizer, atl_request_principal(selection->request),
        atl_arena_format(selection->arena, "/vms/%" PRIu32, row->vmid), selection->privileges, err);
    if (code == ATL_E_DENIED)
        return ATL_OK; /* skips the guest */
    if (code != ATL_OK)
        return code;
    const struct atl_message *table = container ? &atl_msg_lxc_v1_File : &atl_msg_qemu_v1_File;
    struct atl_section *sections = NULL;
    struct atl_errors errors = {0};
    size_t count = 0;
    code = atl_guest_decode(table, file->bytes, file->size, selection->arena, &sections, &count, &errors);
    if (code != ATL_OK)
        atl_request_warn(selection->request, "%s cannot be read: onboot and startup are not applied",
                         file->path);
    selection->guests[selection->count++] =
        (struct selected_guest){.row = row,
                                .table = table,
                                .file = code == ATL_OK && count > 0 ? sections[0].message : NULL,
                                .running = row->status != NULL && strcmp(row->status, "stopped") != 0};
    return ATL_OK;
}

/* The caller needs the privilege on every listed id, even if the guest does not exist. */
static enum atl_code check_named_guests(const struct selection *selection, struct atl_error *err)
{
    char id[COMPUTE_CT_NAME];
    enum atl_code code = ATL_OK;
    for (const char *at = selection->vms; code == ATL_OK && compute_ct_next_name(&at, id);) {
        uint32_t vmid = (uint32_t)strtoul(id, NULL, 10);
        code = atl_authorizer_require(
            selection->compute->authorizer, atl_request_principal(selection->request),
            atl_arena_format(selection->arena, "/vms/%" PRIu32, vmid), selection->privileges, err);
        const struct compute_guest_kind *kind =
            compute_guest_file(selection->compute, &compute_ct_kind, vmid) != NULL ? &compute_ct_kind
                                                                                   : &compute_vm_kind;
        if (code == ATL_OK && compute_guest_file(selection->compute, kind, vmid) == NULL)
            atl_request_warn(selection->request,
                             ATL_CODED("skipped-elsewhere", "guest %s is skipped: it is not on this node"),
                             id);
        else if (code == ATL_OK && selection->skips_ha && compute_ha_managed(selection->compute, kind, vmid))
            atl_request_warn(selection->request,
                             ATL_CODED("skipped-ha", "guest %s is skipped: high availability manages it"),
                             id);
    }
    return code;
}

static enum atl_code select_guests(struct selection *selection, struct atl_error *err)
{
    struct compute_agent *compute = selection->compute;
    if (!atl_tree_cache_ready(compute->tree_cache))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the node's guests are not known yet, try again");
    ATL_TRY(check_named_guests(selection, err));
    for (size_t i = 0; i < compute->module_count; i++) {
        struct compute_status status = {.arena = selection->arena};
        if (compute->modules[i]->status == NULL)
            continue;
        compute->modules[i]->status(compute->module_states[i], &status);
        struct selected_guest *more = atl_arena_array(selection->arena, struct selected_guest,
                                                      selection->count + status.guest_count + 1);
        if (selection->count > 0)
            memcpy(more, selection->guests, selection->count * sizeof *more);
        selection->guests = more;
        for (size_t k = 0; k < status.guest_count; k++)
            ATL_TRY(add_guest(selection, status.guests[k], err));
    }
    return ATL_OK;
}

/* Reads a setting of the current configuration, ignoring snapshots and pending changes. */
static const char *read_setting(const struct selection *selection, const struct selected_guest *guest,
                                const char *name)
{
    return guest->file != NULL ? atl_message_text(guest->table, guest->file, name, selection->arena) : NULL;
}

static bool is_set(const struct selection *selection, const struct selected_guest *guest, const char *name)
{
    const char *value = read_setting(selection, guest, name);
    return value != NULL && strcmp(value, "1") == 0;
}

/* --- the order --- */

static Atoll__Node__V1__AllItem *add_item(struct selection *selection, const struct selected_guest *guest,
                                          uint32_t group)
{
    auto item = pb_node_all_item_new(selection->arena);
    item->vmid = guest->row->vmid;
    item->type = guest->row->type;
    item->group = group;
    selection->spec.item[selection->spec.n_item++] = item;
    return item;
}

static const struct selected_guest *find_guest(const struct selection *selection, uint32_t vmid)
{
    const struct selected_guest *guest = selection->guests;
    while (guest->row->vmid != vmid)
        guest++;
    return guest;
}

/* Returns the guests that pass the filter, sorted by their `startup` setting, in the arena. */
static struct compute_startup *sort_by_startup(struct selection *selection,
                                               bool (*passes)(const struct selection *,
                                                              const struct selected_guest *),
                                               size_t *ret_count)
{
    struct compute_startup *list =
        atl_arena_array(selection->arena, struct compute_startup, selection->count + 1);
    size_t count = 0;
    for (size_t i = 0; i < selection->count; i++) {
        const char *startup = read_setting(selection, &selection->guests[i], "startup");
        if (passes(selection, &selection->guests[i]))
            compute_startup_parse(startup, selection->guests[i].row->vmid, &list[count++]);
    }
    compute_startup_sort(list, count);
    *ret_count = count;
    return list;
}

/* --- the task --- */

static void selection_init(struct selection *selection, struct atl_request *request,
                           struct compute_agent *compute, const char *verb)
{
    *selection =
        (struct selection){.compute = compute, .request = request, .arena = atl_request_arena(request)};
    selection->spec = pb_node_all_spec();
    selection->spec.node = atl_arena_strdup(selection->arena, compute->options.node);
    selection->spec.verb = atl_arena_strdup(selection->arena, verb);
    selection->spec.workers = compute_max_workers(compute);
}

static void start_task(struct selection *selection)
{
    compute_task_reply(selection->compute, selection->request, selection->type, "", &selection->spec.base);
}

static void fail_request(struct selection *selection, const struct atl_error *error)
{
    atl_request_fail(selection->request, error, NULL);
}

static const char *const may_power[] = {"VM.PowerMgmt", NULL};
static const char *const may_migrate[] = {"VM.Migrate", NULL};

/* The gateway routes by node, but the local command line always calls this agent. */
static enum atl_code check_local_node(const struct selection *selection, const char *node,
                                      struct atl_error *err)
{
    const char *own = selection->compute->options.node;
    if (strcmp(node, own) != 0 && strcmp(node, "localhost") != 0)
        return atl_fail(err, ATL_E_UNAVAILABLE, "node", "this is node '%s', not '%s'", own, node);
    return ATL_OK;
}

static enum atl_code select_permitted(struct selection *selection, const char *vms,
                                      const char *const *privileges, struct atl_error *err)
{
    selection->vms = vms;
    selection->privileges = privileges;
    enum atl_code code = select_guests(selection, err);
    selection->spec.item =
        atl_arena_array(selection->arena, Atoll__Node__V1__AllItem *, selection->count + 1);
    selection->spec.stays = atl_arena_array(selection->arena, char *, selection->count + 1);
    return code;
}

/* Selects the guests that the user may start and stop. On an error, fails the request and returns false. */
static bool select_for_power(struct selection *selection, const char *node, const char *vms)
{
    struct atl_error error = {0};
    selection->skips_ha = true;
    if (check_local_node(selection, node, &error) == ATL_OK &&
        select_permitted(selection, vms, may_power, &error) == ATL_OK)
        return true;
    fail_request(selection, &error);
    return false;
}

/* --- start, stop, suspend --- */

static bool starts_with_node(const struct selection *selection, const struct selected_guest *guest)
{
    return !guest->running && !is_set(selection, guest, "template") &&
           (selection->spec.force_stop || is_set(selection, guest, "onboot"));
}

void compute_node_start_all(struct compute_agent *compute, struct atl_request *request,
                            const Atoll__Node__V1__StartAllRequest *in)
{
    struct selection *selection = atl_arena_new(atl_request_arena(request), struct selection);
    size_t count = 0;
    selection_init(selection, request, compute, "start");
    selection->type = "startall";
    if (in->has_max_workers)
        selection->spec.workers = in->max_workers;
    if (!select_for_power(selection, in->node, in->vms))
        return;
    selection->spec.force_stop = in->has_force && in->force; /* includes guests without onboot */
    const struct compute_startup *list = sort_by_startup(selection, starts_with_node, &count);
    uint32_t group = 0;
    for (size_t i = 0; i < count; i++) {
        group += i > 0 && !compute_startup_together(list, i);
        Atoll__Node__V1__AllItem *item = add_item(selection, find_guest(selection, list[i].vmid), group);
        pb_node_all_item_set_wait_s(item, list[i].up_s);
    }
    start_task(selection);
}

static bool is_running(const struct selection *, const struct selected_guest *guest)
{
    return guest->running;
}

void compute_node_stop_all(struct compute_agent *compute, struct atl_request *request,
                           const Atoll__Node__V1__StopAllRequest *in)
{
    struct selection *selection = atl_arena_new(atl_request_arena(request), struct selection);
    size_t remaining = 0;
    selection_init(selection, request, compute, "stop");
    selection->type = "stopall";
    if (in->has_max_workers)
        selection->spec.workers = in->max_workers;
    if (!select_for_power(selection, in->node, in->vms))
        return;
    for (size_t i = 0; i < selection->count; i++) /* the host may be shutting down soon after its boot */
        compute_boot_end_wait(compute->boot, selection->guests[i].row->vmid);
    pb_node_all_spec_set_force_stop(&selection->spec, !in->has_force_stop || in->force_stop);
    pb_node_all_spec_set_timeout_s(&selection->spec, in->has_timeout ? in->timeout : COMPUTE_DOWN_DEFAULT_S);
    const struct compute_startup *list = sort_by_startup(selection, is_running, &remaining);
    for (uint32_t group = 0; remaining > 0; group++) {
        for (size_t size = compute_shutdown_group(list, remaining); size > 0; size--) {
            remaining--;
            Atoll__Node__V1__AllItem *item =
                add_item(selection, find_guest(selection, list[remaining].vmid), group);
            pb_node_all_item_set_down_s(item, list[remaining].down_s);
        }
    }
    start_task(selection);
}

void compute_node_suspend_all(struct compute_agent *compute, struct atl_request *request,
                              const Atoll__Node__V1__SuspendAllRequest *in)
{
    struct selection *selection = atl_arena_new(atl_request_arena(request), struct selection);
    selection_init(selection, request, compute, "suspend");
    selection->type = "suspendall";
    if (in->has_max_workers)
        selection->spec.workers = in->max_workers;
    if (!select_for_power(selection, in->node, in->vms))
        return;
    for (size_t i = 0; i < selection->count; i++)
        if (selection->guests[i].running && strcmp(selection->guests[i].row->type, "qemu") == 0)
            (void)add_item(selection, &selection->guests[i], 0); /* no further fields to set */
    start_task(selection);
}

/* --- migrate --- */

static enum atl_code check_target(const struct selection *selection, const char *target,
                                  struct atl_error *err)
{
    if (strcmp(target, selection->compute->options.node) == 0)
        return atl_fail(err, ATL_E_INVALID, "target", "the guests are already on node '%s'", target);
    if (atl_directory_node(selection->compute->program->directory, target) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "target", ATL_CODED("no-such-node", "no such cluster node '%s'"),
                        target);
    return ATL_OK;
}

void compute_node_migrate_all(struct compute_agent *compute, struct atl_request *request,
                              const Atoll__Node__V1__MigrateAllRequest *in)
{
    struct selection *selection = atl_arena_new(atl_request_arena(request), struct selection);
    struct atl_error error = {0};
    selection_init(selection, request, compute, "migrate");
    selection->type = "migrateall";
    if (in->has_max_workers)
        selection->spec.workers = in->max_workers;
    enum atl_code code = check_local_node(selection, in->node, &error);
    if (code == ATL_OK)
        code = select_permitted(selection, in->vms, may_migrate, &error);
    if (code == ATL_OK)
        code = check_target(selection, in->target, &error);
    if (code != ATL_OK) {
        fail_request(selection, &error);
        return;
    }
    selection->spec.has_with_local_disks = in->has_with_local_disks;
    selection->spec.with_local_disks = in->with_local_disks;
    for (size_t i = 0; i < selection->count; i++)
        add_item(selection, &selection->guests[i], 0)->target = in->target;
    start_task(selection);
}

/* --- drain --- */

struct drain_op {
    struct selection selection;
    const Atoll__Node__V1__DrainRequest *in;
};

static size_t nodes_with_space(const struct drain_op *drain_op,
                               const Atoll__Cluster__V1__ListNodesReply *reply, struct atl_drain_node *nodes)
{
    size_t count = 0;
    for (size_t i = 0; i < reply->n_entry; i++) {
        const Atoll__Cluster__V1__NodesRow *row = reply->entry[i];
        const char *requested = drain_op->in->target;
        bool is_candidate =
            requested == NULL || requested[0] == '\0' || compute_list_has(requested, row->node);
        if (!is_candidate || strcmp(row->status, "online") != 0 || row->maxmem <= row->mem ||
            strcmp(row->node, drain_op->selection.compute->options.node) == 0)
            continue;
        nodes[count++] =
            (struct atl_drain_node){.name = row->node, .free_bytes = (uint64_t)(row->maxmem - row->mem)};
    }
    return count;
}

static void place_guests(struct drain_op *drain_op, struct atl_drain_node *nodes, size_t node_count)
{
    struct selection *selection = &drain_op->selection;
    struct atl_drain_guest *guests =
        atl_arena_array(selection->arena, struct atl_drain_guest, selection->count + 1);
    for (size_t i = 0; i < selection->count; i++) {
        const struct selected_guest *guest = &selection->guests[i];
        guests[i] = (struct atl_drain_guest){
            .vmid = guest->row->vmid,
            .memory_bytes = guest->running && guest->row->has_maxmem ? guest->row->maxmem : 0};
    }
    atl_drain_place(guests, selection->count, nodes, node_count);
    for (size_t i = 0; i < selection->count; i++) {
        if (guests[i].target != NULL)
            add_item(selection, find_guest(selection, guests[i].vmid), 0)->target =
                atl_arena_strdup(selection->arena, guests[i].target);
        else
            selection->spec.stays[selection->spec.n_stays++] = atl_arena_format(
                selection->arena, "guest %" PRIu32 " stays: no other node has %" PRIu64 " MiB of memory free",
                guests[i].vmid, guests[i].memory_bytes >> 20);
    }
}

static void on_node_list(const struct atl_reply *reply, void *user)
{
    struct drain_op *drain_op = user;
    struct selection *selection = &drain_op->selection;
    if (reply->code != ATL_OK) {
        fail_request(selection, &reply->error);
        return;
    }
    const Atoll__Cluster__V1__ListNodesReply *list =
        (const Atoll__Cluster__V1__ListNodesReply *)reply->output;
    struct atl_drain_node *nodes =
        atl_arena_array(selection->arena, struct atl_drain_node, list->n_entry + 1);
    place_guests(drain_op, nodes, nodes_with_space(drain_op, list, nodes));
    start_task(selection);
}

static bool may_restart_node(const struct selection *selection)
{
    static const char *const power[] = {"Sys.PowerMgmt", NULL};
    const char *path = atl_arena_format(selection->arena, "/nodes/%s", selection->compute->options.node);
    return atl_authorizer_require(selection->compute->authorizer, atl_request_principal(selection->request),
                                  path, power, NULL) == ATL_OK;
}

void compute_node_drain(struct compute_agent *compute, struct atl_request *request,
                        const Atoll__Node__V1__DrainRequest *in)
{
    struct drain_op *drain_op = atl_arena_new(atl_request_arena(request), struct drain_op);
    struct selection *selection = &drain_op->selection;
    struct atl_error error = {0};
    drain_op->in = in;
    selection_init(selection, request, compute, "migrate");
    selection->type = "drain";
    selection->spec.has_expects_restart = true;
    selection->spec.expects_restart = drain_op->in->vms == NULL && may_restart_node(selection);
    if (drain_op->in->has_max_workers)
        selection->spec.workers = drain_op->in->max_workers;
    selection->spec.has_with_local_disks = true;
    selection->spec.with_local_disks = !drain_op->in->has_with_local_disks || drain_op->in->with_local_disks;
    if (check_local_node(selection, drain_op->in->node, &error) != ATL_OK ||
        select_permitted(selection, drain_op->in->vms, may_migrate, &error) != ATL_OK) {
        fail_request(selection, &error);
        return;
    }
    auto list = pb_cluster_list_nodes_request();
    const struct atl_call_options options = {.parent = request};
    (void)atl_bus_call(selection->compute->bus, &atl_rpc_cluster_v1_Cluster_ListNodes, &list.base, &options,
                       on_node_list, drain_op);
}
