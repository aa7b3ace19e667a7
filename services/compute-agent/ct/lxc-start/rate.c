/*
 * Limits the bandwidth of a container's interface on the host's side, where the guest cannot change it. The
 * kernel queues only outgoing packets, so packets from the guest pass through an ifb device.
 */
#include <net/if.h>
#include <string.h>

#include "ct/helper/helper.h"
#include "ct/lxc-start/start.h"
#include "io/process.h"
#include "pure/arena.h"

enum { WORDS_MAX = 24, BURST_BYTES_MIN = 128 * 1024, BURSTS_PER_SECOND = 50 };

bool compute_ct_run_line(char *line, struct atl_error *err)
{
    const char *words[WORDS_MAX + 1] = {0};
    char *rest = line;
    for (size_t i = 0; i < WORDS_MAX && rest != NULL; i++)
        words[i] = strsep(&rest, " ");
    return atl_process_run(&(const struct atl_process_options){.argv = words}, NULL, NULL, err) == ATL_OK;
}

static bool limit_outgoing(const char *interface, uint64_t bytes_s, struct atl_error *err)
{
    uint64_t burst = bytes_s / BURSTS_PER_SECOND;
    ATL_FREE_AT_EXIT char *line =
        atl_format("tc qdisc replace dev %s root tbf rate %" PRIu64 "bps burst %" PRIu64 " latency 50ms",
                   interface, bytes_s, burst > BURST_BYTES_MIN ? burst : BURST_BYTES_MIN);
    return compute_ct_run_line(line, err);
}

enum atl_code compute_ct_set_rate(const char *interface, uint64_t bytes_s, struct atl_error *err)
{
    if (strncmp(interface, "veth", 4) != 0 || strlen(interface) >= IF_NAMESIZE ||
        interface[4 + strspn(interface + 4, "0123456789i")] != '\0')
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not an interface of a container", interface);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *ifb = atl_arena_format(&arena, "ifb%s", interface + 4);
    if (if_nametoindex(ifb) != 0 &&
        !compute_ct_run_line(atl_arena_format(&arena, "ip link delete %s", ifb), err))
        return ATL_E_IO;
    if (bytes_s == 0)
        return ATL_OK;
    char *redirect = atl_arena_format(
        &arena,
        "tc filter add dev %s ingress protocol all u32 match u32 0 0 action mirred egress redirect dev %s",
        interface, ifb);
    bool is_limited =
        limit_outgoing(interface, bytes_s, err) &&
        compute_ct_run_line(atl_arena_format(&arena, "ip link add %s up type ifb", ifb), err) &&
        limit_outgoing(ifb, bytes_s, err) &&
        compute_ct_run_line(atl_arena_format(&arena, "tc qdisc add dev %s ingress", interface), err) &&
        compute_ct_run_line(redirect, err);
    return is_limited ? ATL_OK : ATL_E_IO;
}
