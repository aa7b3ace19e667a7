/* What a recovery plan needs root for: the closed bridges of a rehearsal, and the check of a container. */
#include <net/if.h>

#include "atoll/recovery/v1/recovery.msg.h"
#include "proof/proof.h"
#include "pure/base/text.h"
#include "tool/iproute.h"

static enum atl_code run_briefly(struct atl_oneshot *call, struct atl_tool tool, struct atl_error *err)
{
    tool.timeout = 10 * ATL_SECOND;
    return atl_tool_run(&tool, call->arena, NULL, err);
}

static enum atl_code run_nft(struct atl_oneshot *call, const char *commands, struct atl_error *err)
{
    return run_briefly(call, atl_tool_of("nftables", ATL_ARGS("nft", commands), NULL, call->arena), err);
}

/* The node would route for the guests even without an address, so it drops all frames that are meant for it.
 */
static enum atl_code add_closed_bridge(struct atl_oneshot *call, const char *prefix, uint32_t index,
                                       struct atl_error *err)
{
    const char *name = atl_arena_format(call->arena, "%s%" PRIu32, prefix, index);
    if (if_nametoindex(name) == 0)
        ATL_TRY(node_proof_add_bridge(call, name, err));
    return run_nft(call,
                   atl_arena_format(call->arena,
                                    "add table netdev atoll_%s; add chain netdev atoll_%s %s { type filter "
                                    "hook ingress device %s priority -500; policy drop; }",
                                    prefix, prefix, name, name),
                   err);
}

static enum atl_code remove_closed_bridges(struct atl_oneshot *call, const char *prefix,
                                           struct atl_error *err)
{
    struct if_nameindex *links = if_nameindex();
    if (links == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "cannot list the network interfaces");
    enum atl_code code = ATL_OK;
    for (const struct if_nameindex *link = links; code == ATL_OK && link->if_name != NULL; link++)
        if (atl_text_begins(link->if_name, prefix))
            code = run_briefly(call, atl_iproute(ATL_ARGS("link", "del", link->if_name), call->arena), err);
    if_freenameindex(links);
    return code
               ?: run_nft(call,
                          atl_arena_format(call->arena,
                                           "add table netdev atoll_%s; delete table netdev atoll_%s", prefix,
                                           prefix),
                          err);
}

static enum atl_code set_networks(struct atl_oneshot *call, const Atoll__Recovery__V1__NetworksRequest *in,
                                  struct atl_error *err)
{
    for (uint32_t i = 0; i < in->count; i++)
        ATL_TRY(add_closed_bridge(call, in->prefix, i, err));
    return in->count == 0 ? remove_closed_bridges(call, in->prefix, err) : ATL_OK;
}

static enum atl_code check_container(struct atl_oneshot *call, const Atoll__Recovery__V1__Script *in,
                                     struct atl_error *err)
{
    auto reply = pb_recovery_script_output_new(call->arena);
    call->output = &reply->base;
    return node_proof_run_in_container(call, in->vmid, in->text, 30 * ATL_SECOND, &reply->text, err);
}

ATL_ONESHOT(recovery_v1_Stage_SetNetworks) = {.answer = set_networks};
ATL_ONESHOT(recovery_v1_Stage_RunInContainer) = {.answer = check_container};
