/*
 * Moves the running guests away from this node, and back. The HA manager moves its own guests while the node
 * is in maintenance mode.
 */
#include "atoll/ha/v1/ha.msg.h"
#include "atoll/ha/v1/state.atl.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/node/v1/care.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/task/v1/common.pb-c.h"
#include "program/client.h"
#include "pure/base/drain.h"
#include "pure/base/text.h"
#include "task/wait.h"
#include "upgrade/upgrade.h"

static bool runs_here(struct atl_oneshot *call, const Atoll__Cluster__V1__ResourcesRow *guest)
{
    return guest->node != NULL && strcmp(guest->node, call->node) == 0 && !guest->template_ &&
           (guest->status == NULL || strcmp(guest->status, "stopped") != 0);
}

static bool is_managed(const Atoll__Cluster__V1__ResourcesRow *guest)
{
    return guest->hastate != NULL && strcmp(guest->hastate, "ignored") != 0;
}

static bool is_noted(const Atoll__Node__V1__UpgradeNode *record, uint32_t vmid)
{
    for (size_t i = 0; i < record->n_guests; i++)
        if (record->guests[i] == vmid)
            return true;
    return false;
}

enum atl_code node_note_guests(struct atl_oneshot *call, Atoll__Node__V1__UpgradeNode *record,
                               struct atl_error *err)
{
    const Atoll__Cluster__V1__ListResourcesReply *guests = NULL;
    const Atoll__Cluster__V1__ListResourcesReply *nodes = NULL;
    ATL_TRY(node_read_resources(call, "vm", &guests, err));
    ATL_TRY(node_read_resources(call, "node", &nodes, err));

    bool is_in_maintenance = false;
    for (size_t i = 0; i < nodes->n_entry; i++)
        is_in_maintenance = is_in_maintenance ||
                            (nodes->entry[i]->maintenance && strcmp(nodes->entry[i]->node, call->node) == 0);

    for (size_t i = 0; i < guests->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *guest = guests->entry[i];
        if (is_managed(guest) && !is_in_maintenance)
            pb_node_upgrade_node_set_maintenance(record, true);
        if (runs_here(call, guest) && nodes->n_entry < 2)
            return atl_fail(err, ATL_E_STATE, NULL,
                            "guest %" PRIu32
                            " has no other node; shut it down first, or use 'atoll node update install'",
                            guest->vmid);
        if (runs_here(call, guest) && !is_managed(guest) && !is_noted(record, guest->vmid))
            pb_node_upgrade_node_add_guests(record, call->arena, NULL, guest->vmid);
    }
    return ATL_OK;
}

static enum atl_code migrate(struct atl_oneshot *call, const Atoll__Cluster__V1__ResourcesRow *guest,
                             const char *target, struct atl_error *err)
{
    auto vm = pb_qemu_migrate_request();
    auto container = pb_lxc_migrate_request();
    struct atl_error why = {0};
    const void *output = NULL;
    bool is_vm = strcmp(guest->type, "qemu") == 0;
    vm.node = container.node = guest->node;
    vm.vmid = container.vmid = guest->vmid;
    vm.target = container.target = atl_arena_strdup(call->arena, target);
    vm.has_online = vm.online = vm.has_with_local_disks = vm.with_local_disks = true;
    pb_lxc_migrate_request_set_restart(&container, true);
    atl_task_log(call->task, "guest %" PRIu32 " moves from %s to %s", guest->vmid, guest->node, target);
    if (atl_oneshot_call_node(call, guest->node,
                              is_vm ? &atl_rpc_qemu_v1_Qemu_Migrate : &atl_rpc_lxc_v1_Lxc_Migrate,
                              is_vm ? &vm.base : &container.base, &output, &why) != ATL_OK ||
        node_await_task(call, ((const Atoll__Task__V1__TaskRef *)output)->upid, 24 * ATL_HOUR, &why) !=
            ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL, "guest %" PRIu32 " cannot move to node %s: %s", guest->vmid,
                        target, why.text);
    return ATL_OK;
}

static enum atl_code set_maintenance(struct atl_oneshot *call, const Atoll__Node__V1__UpgradeNode *record,
                                     bool is_on, struct atl_error *err)
{
    auto request = pb_ha_node_request();
    request.node = record->node;
    if (!record->maintenance)
        return ATL_OK;
    return atl_oneshot_call(
        call, is_on ? &atl_rpc_ha_v1_Ha_EnableMaintenance : &atl_rpc_ha_v1_Ha_DisableMaintenance,
        &request.base, NULL, err);
}

static enum atl_code place_guests(struct atl_oneshot *call, struct atl_drain_guest *guests, size_t count,
                                  struct atl_error *err)
{
    const Atoll__Cluster__V1__ListResourcesReply *rows = NULL;
    ATL_TRY(node_read_resources(call, "node", &rows, err));
    struct atl_drain_node *nodes = atl_arena_array(call->arena, struct atl_drain_node, rows->n_entry + 1);
    size_t node_count = 0;
    for (size_t i = 0; i < rows->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = rows->entry[i];
        if (strcmp(row->node, call->node) != 0 && strcmp(row->status, "online") == 0 && !row->maintenance &&
            row->maxmem > row->mem)
            nodes[node_count++] = (struct atl_drain_node){row->node, (uint64_t)(row->maxmem - row->mem)};
    }

    atl_drain_place(guests, count, nodes, node_count);
    for (size_t i = 0; i < count; i++)
        if (guests[i].target == NULL)
            return atl_fail(err, ATL_E_STATE, NULL, "no other node has the memory for guest %" PRIu32,
                            guests[i].vmid);
    return ATL_OK;
}

enum atl_code node_require_empty(struct atl_oneshot *call, struct atl_error *err)
{
    const Atoll__Cluster__V1__ListResourcesReply *guests = NULL;
    ATL_TRY(node_read_resources(call, "vm", &guests, err));
    for (size_t i = 0; i < guests->n_entry; i++)
        if (runs_here(call, guests->entry[i]))
            return atl_fail(err, ATL_E_STATE, NULL, "guest %" PRIu32 " still runs on node %s",
                            guests->entry[i]->vmid, call->node);
    return ATL_OK;
}

enum atl_code node_empty_node(struct atl_oneshot *call, Atoll__Node__V1__UpgradeNode *record,
                              struct atl_error *err)
{
    const Atoll__Cluster__V1__ListResourcesReply *rows = NULL;
    ATL_TRY(node_note_guests(call, record, err)); /* some may have started since the check */
    ATL_TRY(node_read_resources(call, "vm", &rows, err));

    struct atl_drain_guest *guests = atl_arena_array(call->arena, struct atl_drain_guest, rows->n_entry + 1);
    size_t count = 0;
    for (size_t i = 0; i < rows->n_entry; i++)
        if (runs_here(call, rows->entry[i]) && is_noted(record, rows->entry[i]->vmid))
            guests[count++] = (struct atl_drain_guest){.vmid = rows->entry[i]->vmid,
                                                       .memory_bytes = (uint64_t)rows->entry[i]->maxmem};

    ATL_TRY(place_guests(call, guests, count, err));
    ATL_TRY(set_maintenance(call, record, true, err));
    for (size_t i = 0; i < count; i++) {
        size_t row = 0;
        while (rows->entry[row]->vmid != guests[i].vmid)
            row++;
        ATL_TRY(migrate(call, rows->entry[row], guests[i].target, err));
    }
    return node_wait_until(call, node_require_empty, ATL_HOUR, err);
}

enum atl_code node_return_guests(struct atl_oneshot *call, Atoll__Node__V1__UpgradeNode *record,
                                 struct atl_error *err)
{
    ATL_TRY(set_maintenance(call, record, false, err));
    for (size_t i = 0; i < record->n_guests; i++) {
        const Atoll__Cluster__V1__ListResourcesReply *rows = NULL;
        ATL_TRY(node_read_resources(call, "vm", &rows, err));
        for (size_t k = 0; k < rows->n_entry; k++) {
            if (rows->entry[k]->vmid != record->guests[i] || strcmp(rows->entry[k]->node, call->node) == 0)
                continue;
            ATL_TRY(migrate(call, rows->entry[k], call->node, err));
        }
    }
    return ATL_OK;
}

static enum atl_code require_settled(struct atl_oneshot *call, struct atl_error *err)
{
    const Atoll__Cluster__V1__ListResourcesReply *guests = NULL;
    const Atoll__Cluster__V1__ListResourcesReply *nodes = NULL;
    ATL_TRY(node_read_resources(call, "node", &nodes, err));
    for (size_t i = 0; i < nodes->n_entry; i++)
        if (nodes->entry[i]->maintenance && strcmp(nodes->entry[i]->node, call->node) == 0)
            return atl_fail(err, ATL_E_STATE, NULL, "node %s is still in maintenance", call->node);

    ATL_TRY(node_read_resources(call, "vm", &guests, err));
    for (size_t i = 0; i < guests->n_entry; i++) {
        const char *state = guests->entry[i]->hastate;
        if (state != NULL && (strcmp(state, "migrate") == 0 || strcmp(state, "relocate") == 0))
            return atl_fail(err, ATL_E_STATE, NULL, "guest %" PRIu32 " is moving", guests->entry[i]->vmid);
    }
    return ATL_OK;
}

/* The manager orders a move some time after the maintenance has ended, and the list of guests follows later
 * still. */
static enum atl_code require_returned(struct atl_oneshot *call, struct atl_error *err)
{
    const Atoll__Cluster__V1__ListResourcesReply *guests = NULL;
    struct atl_file *files = NULL;
    size_t count = 0;
    ATL_TRY(atl_oneshot_list(call, ".state/ha/service/", &files, &count, err));
    ATL_TRY(node_read_resources(call, "vm", &guests, err));
    size_t listed_here = 0;
    size_t placed_here = 0;
    for (size_t i = 0; i < guests->n_entry; i++)
        listed_here += guests->entry[i]->hastate != NULL && atl_text_is(guests->entry[i]->node, call->node);

    for (size_t i = 0; i < count; i++) {
        const Atoll__Ha__V1__ResourceRecord *record = (const void *)atl_unpack(
            &atl_msg_ha_v1_ResourceRecord, files[i].bytes, files[i].size, call->arena);
        if (record == NULL)
            continue;
        placed_here += strcmp(record->node, call->node) == 0;
        if (strcmp(record->node, call->node) != 0 &&
            (atl_text_is(record->failback_node, call->node) || atl_text_is(record->target, call->node)))
            return atl_fail(err, ATL_E_STATE, NULL, "%s has not returned yet", atl_path_name(files[i].path));
    }
    return listed_here >= placed_here ? ATL_OK
                                      : atl_fail(err, ATL_E_STATE, NULL, "a guest is still arriving");
}

static enum atl_code require_no_failed_guest(struct atl_oneshot *call, struct atl_error *err)
{
    const Atoll__Cluster__V1__ListResourcesReply *guests = NULL;
    ATL_TRY(node_read_resources(call, "vm", &guests, err));
    for (size_t i = 0; i < guests->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *guest = guests->entry[i];
        if (guest->hastate != NULL && strcmp(guest->hastate, "error") == 0 &&
            strcmp(guest->node, call->node) == 0)
            return atl_fail(err, ATL_E_STATE, NULL, "guest %" PRIu32 " is in the HA state 'error'",
                            guest->vmid);
    }
    return ATL_OK;
}

enum atl_code node_wait_for_ha(struct atl_oneshot *call, const Atoll__Node__V1__UpgradeNode *record,
                               struct atl_error *err)
{
    if (!record->maintenance)
        return ATL_OK;
    ATL_TRY(node_wait_until(call, require_settled, ATL_HOUR, err));
    /* A guest may be unable to return, which must not stop the upgrade. */
    if (node_wait_until(call, require_returned, 2 * ATL_MINUTE, err) == ATL_E_CANCELLED)
        return ATL_E_CANCELLED;
    ATL_TRY(node_wait_until(call, require_settled, ATL_HOUR, err));
    return require_no_failed_guest(call, err);
}
