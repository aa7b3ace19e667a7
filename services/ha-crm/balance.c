/*
 * Shows balancing moves, and migrates guests that are not resources through their node's compute-agent. The
 * result of such a migration appears only in the next load figures. The hourly limit counts requested moves,
 * whether or not they succeed.
 */
#include <string.h>

#include "atoll/ha/v1/ha.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/task/v1/common.pb-c.h"
#include "core/crm.h"
#include "crm.h"
#include "io/log.h"

constexpr atl_ns DEADLINE = 10 * ATL_SECOND;

static void on_migration_started(const struct atl_reply *reply, void *)
{
    const Atoll__Task__V1__TaskRef *ref = (const void *)reply->output;
    if (reply->code == ATL_OK)
        atl_log(ATL_NOTICE, "balance-moves", "task %s", ref->upid);
    else
        atl_log(ATL_WARNING, "balance-not-moved", "%s", reply->error.text);
}

static bool is_container(const struct crm *crm, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *node = NULL;
    const char *type = crm_guest(crm, vmid, &arena, &node);
    return type != NULL && strcmp(type, "ct") == 0;
}

static void start_migration(struct crm *crm, const Atoll__Ha__V1__Move *move)
{
    auto vm = pb_qemu_migrate_request();
    auto ct = pb_lxc_migrate_request();
    const struct atl_call_options options = {.deadline = DEADLINE, .node = move->from};
    bool container = is_container(crm, move->vmid);
    vm.node = ct.node = move->from;
    vm.vmid = ct.vmid = move->vmid;
    vm.target = ct.target = move->to;
    vm.has_online = vm.online = vm.has_with_local_disks = vm.with_local_disks = true;
    pb_lxc_migrate_request_set_restart(&ct, true);
    (void)atl_bus_call(
        crm->bus, atl_contract_rpc(container ? "atoll.lxc.v1.Lxc.Migrate" : "atoll.qemu.v1.Qemu.Migrate"),
        container ? &ct.base : &vm.base, &options, on_migration_started, crm);
}

void crm_move_unmanaged(struct crm *crm, const Atoll__Ha__V1__ManagerPlan *plan)
{
    for (size_t i = 0; i < plan->n_move; i++)
        start_migration(crm, plan->move[i]);
}

/* --- the Balance method --- */

static void add_rows(Atoll__Ha__V1__BalanceReply *reply, Atoll__Ha__V1__Move *const *moves, size_t count,
                     const char *kind, struct atl_arena *arena)
{
    for (size_t i = 0; i < count; i++) {
        auto row = pb_ha_balance_row_new(arena);
        row->kind = atl_arena_strdup(arena, kind);
        row->vmid = moves[i]->vmid;
        row->from = moves[i]->from;
        row->to = moves[i]->to;
        row->why = moves[i]->why;
        row->has_time = strcmp(kind, "moved") == 0;
        row->time = moves[i]->time;
        reply->entry[reply->n_entry++] = row;
    }
}

/* Runs the core in advise mode, without the pause that follows earlier advice. */
static void reply_with_balance(struct atl_request *request, const ProtobufCMessage *, void *user)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Ha__V1__ManagerView *view = crm_view_as_manager(user, arena);
    auto reply = pb_ha_balance_reply();
    view->has_balance_idle_ms = false;
    view->settings->rebalance = atl_arena_strdup(arena, "advise");
    const Atoll__Ha__V1__ManagerPlan *plan = crm_round(view, arena);
    reply.entry = atl_arena_array(arena, Atoll__Ha__V1__BalanceRow *, view->n_recent + plan->n_advice + 1);
    add_rows(&reply, view->recent, view->n_recent, "moved", arena);
    add_rows(&reply, plan->advice, plan->n_advice, "advice", arena);
    (void)atl_request_reply(request, &reply.base);
}

void crm_rpc_balance(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__BalanceRequest *in)
{
    crm_with_load(crm, request, &in->base, reply_with_balance);
}
