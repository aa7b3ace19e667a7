/* The closed networks and the copies of a rehearsal. All are on one node, which the state names before they
 * exist. */
#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/access/isolate.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "recovery/run.h"

static char *bridge_prefix(struct site_run *run)
{
    return atl_arena_format(&run->scratch, "rh%08" PRIx32 "n",
                            atl_fnv32_text(ATL_FNV32_INIT, run->plan->plan));
}

const char *site_rehearsal_tag(struct site_run *run)
{
    return atl_arena_format(&run->scratch, "rehearsal-%s", run->plan->plan);
}

/* Guests meet in the rehearsal if they share a bridge and a VLAN at their site. */
static const char *network_of(const struct site_device *device, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s %s", device->place,
                            site_property_get(device->value, "tag", arena) ?: "");
}

static enum atl_code set_bridges(struct site_run *run, size_t count, struct atl_error *err)
{
    auto request = pb_recovery_networks_request();
    request.prefix = bridge_prefix(run);
    request.count = (uint32_t)count;
    return site_api_send(&run->here, run->state->stage_node,
                         ATL_REQUEST(recovery_v1_Stage_SetNetworks, &request), NULL, err);
}

enum atl_code site_rehearsal_begin(struct site_run *run, struct atl_error *err)
{
    for (const struct site_guest_run *guest_run = run->guest_runs; guest_run < run->guest_runs + run->count;
         guest_run++) {
        if (guest_run->steps != 0)
            pb_recovery_state_set_stage_node(run->state, guest_run->target.node);
        for (size_t i = 0; i < guest_run->devices.count; i++)
            if (guest_run->devices.items[i].kind == SITE_NETWORK)
                atl_list_add(&run->networks, network_of(&guest_run->devices.items[i], run->call->arena),
                             run->call->arena);
    }
    ATL_TRY(site_run_save(run, err));
    return run->state->stage_node != NULL ? set_bridges(run, run->networks.count, err) : ATL_OK;
}

const char *site_rehearsal_network(struct site_run *run, const struct site_device *device)
{
    static const char *const dropped[] = {"tag", "trunks", "firewall", "mtu"};
    struct atl_arena *arena = &run->scratch;
    const char *network = network_of(device, arena);
    const size_t index = ATL_SEEK(at, run->networks.count, strcmp(run->networks.items[at], network) < 0);
    const char *value = site_property_set(device->value, "bridge",
                                          atl_arena_format(arena, "%s%zu", bridge_prefix(run), index), arena);
    for (size_t i = 0; i < ATL_COUNT(dropped); i++)
        value = site_property_set(value, dropped[i], NULL, arena);
    return value;
}

/* As for a test restore, but the interfaces on the closed bridges stay, with their addresses. */
static void isolate_section(struct site_run *run, const struct site_guest *copy, struct atl_section *section)
{
    struct atl_arena *arena = &run->scratch;
    const struct atl_message *table = site_guest_table(copy->type);
    struct atl_param *params = NULL;
    size_t count = 0;
    size_t kept = 0;
    atl_params_encode(table, section->message, arena, &params, &count);
    for (size_t i = 0; i < count; i++)
        if (atl_text_begins(params[i].name, "ipconfig") ||
            (atl_text_begins(params[i].name, "net") &&
             atl_text_begins(site_property_get(params[i].value, "bridge", arena) ?: "", bridge_prefix(run))))
            params[kept++] = params[i];

    ProtobufCMessage *interfaces = NULL;
    atl_guest_isolate(table, section, copy->vmid, arena);
    if (atl_params_decode(table, params, kept, arena, &interfaces, NULL) == ATL_OK)
        atl_message_merge(table, section->message, interfaces, arena);
}

enum atl_code site_step_isolate(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    const struct site_guest *copy = &guest_run->target;
    struct atl_arena *arena = &run->scratch;
    struct atl_file file;
    struct atl_file rules;
    struct atl_section *sections = NULL;
    size_t count = 0;
    ATL_TRY(site_guest_read_file(copy, &file, err));
    ATL_TRY(atl_oneshot_read(run->call, atl_arena_format(arena, "firewall/%" PRIu32 ".fw", copy->vmid),
                             &rules, err));
    if (file.size == 0 ||
        atl_guest_decode(site_guest_table(copy->type), file.bytes, file.size, arena, &sections, &count,
                         NULL) != ATL_OK ||
        count == 0)
        return atl_fail(err, ATL_E_STATE, NULL, "cannot read the file of its copy");
    isolate_section(run, copy, sections);

    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_guest_encode(site_guest_table(copy->type), sections, 1, &text);
    atl_oneshot_put(&txn, &file,
                    atl_guest_identity_write(text.data, ATL_GUEST_IDENTITY_NEW, copy->vmid, arena));
    atl_oneshot_put(&txn, &rules, NULL); /* they name objects of the other site */
    return atl_oneshot_commit(run->call, &txn, err);
}

static enum atl_code remove_rehearsed(struct site_run *run, const struct site_guest *copy,
                                      struct atl_error *err)
{
    struct atl_guest_config config = {0};
    const char *upid = NULL;
    bool runs = false;
    ATL_TRY(site_guest_wait_idle(copy, err));
    const enum atl_code code = atl_guest_read_config(SITE_GUEST(copy), &config, err);
    if (code != ATL_OK || !site_list_has(config.settings.tags, site_rehearsal_tag(run)))
        return code == ATL_E_ABSENT ? ATL_OK : code; /* a restore that fails removes its guest */

    ATL_TRY(site_guest_runs(copy, &runs, err));
    if (runs) {
        ATL_TRY(atl_guest_act(SITE_GUEST(copy), ATL_GUEST_STOP, &upid, err));
        ATL_TRY(site_api_wait_task(copy->api, upid, err));
    }
    ATL_TRY(atl_guest_act(SITE_GUEST(copy), ATL_GUEST_DISCARD, &upid, err));
    ATL_TRY(site_api_wait_task(copy->api, upid, err));
    atl_task_log(run->call->task, "removed the copy %" PRIu32, copy->vmid);
    return ATL_OK;
}

enum atl_code site_rehearsal_remove(struct site_run *run, struct atl_error *err)
{
    struct atl_map guests = {0};
    const Atoll__Cluster__V1__ListNodesReply *nodes = NULL;
    if (run->state->stage_node == NULL)
        return ATL_OK;
    ATL_TRY(site_api_list_nodes(&run->here, &nodes, err));
    if (SITE_FIND_ROW(nodes, node, run->state->stage_node) == NULL) { /* it has left the cluster */
        run->state->stage_node = NULL;
        return site_run_save(run, err);
    }

    ATL_TRY(site_api_index_guests(&run->here, &guests, err));
    for (size_t i = 0; i < guests.count; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = guests.items[i].value;
        const struct site_guest copy = site_guest_find(&run->here, &guests, row->vmid);
        if (copy.vmid >= SITE_FIRST_REHEARSAL_ID && atl_text_is(copy.node, run->state->stage_node))
            ATL_TRY(remove_rehearsed(run, &copy, err));
    }
    ATL_TRY(set_bridges(run, 0, err));
    run->state->stage_node = NULL;
    return site_run_save(run, err);
}
