/* The dry run: compiles the applied and the pending configuration for this node, and compares them. */
#include <string.h>

#include "apply/host/diff.h"
#include "atoll/sdn/v1/sdn.msg.h"
#include "core/zones/frr.h"
#include "zones/state.h"

static const char *frr_text_of(const struct sdn_wanted *wanted, struct atl_arena *arena)
{
    const char *text = "";
    if (sdn_routing_is_needed(wanted->routing) && sdn_frr_text(wanted->routing, arena, &text, NULL) != ATL_OK)
        return ""; /* it has passed the same check before */
    return text;
}

static void add_guests(struct sdn *sdn, struct atl_request *request, const struct sdn_effect *effects,
                       Atoll__Sdn__V1__DryRunReply *reply)
{
    struct atl_arena *arena = atl_request_arena(request);
    size_t capacity = 0;
    for (; effects->nic != NULL; effects++) {
        if (!sdn_request_may_see_guest(sdn, request, effects->nic->vmid))
            continue;
        auto guest = pb_sdn_affected_guest_new(arena);
        guest->vmid = effects->nic->vmid;
        guest->interface = atl_arena_format(arena, "net%" PRIu32, effects->nic->index);
        pb_sdn_affected_guest_set_vnet(guest, effects->nic->bridge);
        pb_sdn_affected_guest_set_effect(guest, effects->text);
        pb_sdn_dry_run_reply_add_guests(reply, arena, &capacity, guest);
    }
}

static enum atl_code preview(struct sdn *sdn, struct atl_request *request, Atoll__Sdn__V1__DryRunReply *reply,
                             struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct sdn_node_facts facts = sdn_read_facts(sdn, false, arena);
    struct sdn_network kernel = {0};
    ATL_TRY(sdn_check_files(sdn, "the changes cannot be applied", arena, err));
    ATL_TRY(sdn_read_kernel(arena, &kernel, err));
    facts.kernel = &kernel;
    const struct sdn_wanted before = sdn_compile(sdn_zones_running(sdn), &facts, arena);
    const struct sdn_wanted after = sdn_compile(sdn_zones_pending(sdn), &facts, arena);
    pb_sdn_dry_run_reply_set_interfaces_diff(
        reply, sdn_host_diff("links", sdn_network_to_text(&before.network, arena),
                             sdn_network_to_text(&after.network, arena), arena));
    pb_sdn_dry_run_reply_set_frr_diff(reply, sdn_host_diff("/etc/frr/frr.conf", frr_text_of(&before, arena),
                                                           frr_text_of(&after, arena), arena));
    size_t capacity = 0;
    for (size_t i = 0; i < after.problems.count; i++)
        pb_sdn_dry_run_reply_add_problems(reply, arena, &capacity,
                                          sdn_problem_to_text(&after.problems.items[i], arena));
    facts.nics = sdn_zones_nics(sdn, arena);
    add_guests(sdn, request, sdn_preview_effects(&before, &after, &facts, arena), reply);
    return ATL_OK;
}

static void on_forwarded(const struct atl_reply *reply, void *user)
{
    if (reply->code == ATL_OK)
        (void)atl_request_reply(user, reply->output);
    else
        atl_request_fail(user, &reply->error, reply->errors);
}

enum atl_code sdn_rpc_dry_run(struct sdn_zones *zones, struct atl_request *request,
                              const Atoll__Sdn__V1__DryRunRequest *in, struct atl_error *err)
{
    const char *node = in->node;
    auto reply = pb_sdn_dry_run_reply();
    if (strcmp(node, zones->sdn->node) != 0) {
        const struct atl_call_options options = {.parent = request, .node = node};
        (void)atl_bus_call(zones->sdn->bus, atl_request_rpc(request), &in->base, &options, on_forwarded,
                           request);
    } else if (preview(zones->sdn, request, &reply, err) == ATL_OK) {
        (void)atl_request_reply(request, &reply.base);
    } else {
        return err->code;
    }
    return ATL_OK;
}
