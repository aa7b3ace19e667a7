/* The parts of an acceptance test that run on the tested node: its description, its bridge, and its stall. */
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "atoll/cluster/v1/proof.msg.h"
#include "atoll/local/v1/local.msg.h"
#include "atoll/node/v1/node.msg.h"
#include "io/process.h"
#include "proof/proof.h"
#include "pure/base/text.h"
#include "pure/formats/ip.h"
#include "tool/iproute.h"
#include "tool/lxc.h"

constexpr atl_ns TOOL_TIMEOUT = 150 * ATL_SECOND;

/* The package puts the images below /usr/lib, and a build has them beside its folder. */
const char *node_proof_find_images(struct atl_oneshot *call)
{
    static const char *const places[] = {"../../lib/atoll/guest-images", "../../guest"};
    for (size_t i = 0; i < ATL_COUNT(places); i++) {
        ATL_FREE_AT_EXIT char *folder = realpath(atl_process_sibling(places[i], call->arena), NULL);
        if (folder != NULL && access(atl_arena_format(call->arena, "%s/busybox", folder), X_OK) == 0)
            return atl_arena_strdup(call->arena, folder);
    }
    return NULL;
}

static const char *read_line(struct atl_oneshot *call, const char *path)
{
    const char *text = node_read_optional(call, path);
    return atl_arena_strndup(call->arena, text, strcspn(text, "\n"));
}

static struct atl_cidr read_address(const void *address)
{
    const sa_family_t family = address != NULL ? ((const struct sockaddr *)address)->sa_family : AF_UNSPEC;
    if (family == AF_INET)
        return atl_cidr_from_bytes(&((const struct sockaddr_in *)address)->sin_addr, sizeof(struct in_addr));
    const struct in6_addr *ip =
        family == AF_INET6 ? &((const struct sockaddr_in6 *)address)->sin6_addr : NULL;
    return ip != NULL && !IN6_IS_ADDR_LINKLOCAL(ip) ? atl_cidr_from_bytes(ip, sizeof *ip)
                                                    : (struct atl_cidr){0};
}

static enum atl_code list_addresses(Atoll__Cluster__V1__ProofNode *node, struct atl_arena *arena,
                                    struct atl_error *err)
{
    struct ifaddrs *all = NULL;
    size_t capacity = 0;
    if (getifaddrs(&all) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot list the addresses: %s", strerror(errno));
    for (const struct ifaddrs *one = all; one != NULL; one = one->ifa_next) {
        struct atl_cidr address = read_address(one->ifa_addr);
        const struct atl_cidr mask = read_address(one->ifa_netmask);
        if (address.text[0] == '\0' || (one->ifa_flags & IFF_LOOPBACK) != 0)
            continue;
        address.prefix = 0;
        for (size_t i = 0; i < atl_cidr_size(&mask); i++)
            address.prefix += (uint8_t)__builtin_popcount(atl_cidr_bytes(&mask)[i]);
        pb_cluster_proof_node_add_addresses(node, arena, &capacity, atl_cidr_to_text(&address, arena));
    }
    freeifaddrs(all);
    return ATL_OK;
}

static enum atl_code describe_node(struct atl_oneshot *call, const Atoll__Cluster__V1__ProofNodeRequest *,
                                   struct atl_error *err)
{
    const Atoll__Node__V1__GetStatusReply *status = NULL;
    auto request = pb_node_get_status_request();
    pb_node_get_status_request_set_node(&request, call->node);
    ATL_TRY(ATL_CALL(node_client(call), node_v1_Nodes_GetStatus, &request, &status, err));
    const char *maker = read_line(call, "/sys/class/dmi/id/sys_vendor");
    auto node = pb_cluster_proof_node_new(call->arena);
    pb_cluster_proof_node_set_node(node, call->node);
    if (maker[0] != '\0')
        node->machine =
            atl_arena_format(call->arena, "%s %s", maker, read_line(call, "/sys/class/dmi/id/product_name"));
    node->processor = status->cpuinfo->model;
    node->kernel = status->current_kernel->release;
    node->boot = node_identify_boot(call);
    pb_cluster_proof_node_set_processors(node, (uint32_t)status->cpuinfo->cpus);
    pb_cluster_proof_node_set_memory(node, (uint64_t)status->memory->total);
    pb_cluster_proof_node_set_available(node, (uint64_t)status->memory->available);
    pb_cluster_proof_node_set_images(node, node_proof_find_images(call));
    call->output = &node->base;
    return list_addresses(node, call->arena, err);
}

enum atl_code node_proof_run_in_container(struct atl_oneshot *call, uint32_t id, const char *script,
                                          atl_ns timeout, char **ret_output, struct atl_error *err)
{
    const Atoll__Local__V1__Entrance *entrance = NULL;
    auto request = pb_local_exec_request();
    pb_local_exec_request_set_vmid(&request, id);
    ATL_TRY(ATL_CALL(node_client(call), local_v1_Lxc_Exec, &request, &entrance, err));
    const struct atl_lxc_attach attach = {.lxc_path = entrance->lxc_path,
                                          .name = atl_arena_format(call->arena, "%" PRIu32, id),
                                          .program = ATL_ARGS("/bin/sh", "-c", script)};
    struct atl_tool tool = atl_lxc_attach(&attach, call->arena);
    tool.timeout = timeout;
    tool.input = ""; /* lxc-attach would change the owner of /dev/null */
    return atl_tool_run(&tool, call->arena, ret_output, err);
}

static enum atl_code run_in_container(struct atl_oneshot *call, const Atoll__Cluster__V1__ProofScript *in,
                                      struct atl_error *err)
{
    auto reply = pb_cluster_proof_output_new(call->arena);
    call->output = &reply->base;
    return node_proof_run_in_container(call, in->vmid, in->script, TOOL_TIMEOUT, &reply->text, err);
}

static enum atl_code run_ip(struct atl_oneshot *call, const char *const *words, struct atl_error *err)
{
    struct atl_tool tool = atl_iproute(words, call->arena);
    tool.timeout = 10 * ATL_SECOND;
    return atl_tool_run(&tool, call->arena, NULL, err);
}

enum atl_code node_proof_add_bridge(struct atl_oneshot *call, const char *name, struct atl_error *err)
{
    ATL_TRY(run_ip(call, ATL_ARGS("link", "add", name, "type", "bridge"), err));
    (void)run_ip(call, ATL_ARGS("link", "set", name, "addrgenmode", "none"),
                 &(struct atl_error){0}); /* the node may have no IPv6 */
    return run_ip(call, ATL_ARGS("link", "set", name, "up"), err);
}

static enum atl_code add_bridge(struct atl_oneshot *call, const Atoll__Cluster__V1__ProofNodeRequest *in,
                                struct atl_error *err)
{
    return node_proof_add_bridge(call, node_proof_bridge(call, in->vmid), err);
}

/* The file may have the pid of a process that has ended. */
static enum atl_code signal_lrm(struct atl_oneshot *call, int number, struct atl_error *err)
{
    const pid_t pid = (pid_t)strtol(
        read_line(call, atl_arena_format(call->arena, "%s/ha-lrm.ready", call->run_dir)), NULL, 10);
    if (pid <= 1 ||
        !atl_text_is(read_line(call, atl_arena_format(call->arena, "/proc/%d/comm", pid)), "atoll-ha-lrm"))
        return atl_fail(err, ATL_E_ABSENT, NULL, "ha-lrm does not run on node %s", call->node);
    return kill(pid, number) == 0
               ? ATL_OK
               : atl_fail(err, ATL_E_IO, NULL, "cannot signal ha-lrm: %s", strerror(errno));
}

static enum atl_code stall_node(struct atl_oneshot *call, const Atoll__Cluster__V1__ProofNodeRequest *in,
                                struct atl_error *err)
{
    const Atoll__Cluster__V1__ListResourcesReply *guests = NULL;
    sync();
    ATL_TRY(node_read_resources(call, "vm", &guests, err));
    const uint32_t other = node_proof_find_other_guest(guests, call->node, in->vmid);
    if (other != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "guest %" PRIu32 " has come to node %s", other, call->node);
    return signal_lrm(call, SIGSTOP, err);
}

static enum atl_code restore_host(struct atl_oneshot *call, const Atoll__Cluster__V1__ProofNodeRequest *in,
                                  struct atl_error *err)
{
    const char *name = node_proof_bridge(call, in->vmid);
    if (in->was_stalled && signal_lrm(call, SIGCONT, err) == ATL_E_IO)
        return ATL_E_IO;
    return if_nametoindex(name) != 0 ? run_ip(call, ATL_ARGS("link", "delete", name), err) : ATL_OK;
}

ATL_ONESHOT(cluster_v1_ProofNodes_Describe) = {.answer = describe_node};
ATL_ONESHOT(cluster_v1_ProofNodes_RunInContainer) = {.answer = run_in_container};
ATL_ONESHOT(cluster_v1_ProofNodes_AddBridge) = {.answer = add_bridge};
ATL_ONESHOT(cluster_v1_ProofNodes_Stall) = {.answer = stall_node};
ATL_ONESHOT(cluster_v1_ProofNodes_Restore) = {.answer = restore_host};
