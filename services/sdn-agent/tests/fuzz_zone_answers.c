/* Reads any bytes as an answer of FRR, and as a probe. Peers and guests control parts of them. */
#include "atoll/sdn/v1/sdn.msg.h"
#include "atoll/sdn/v1/status.msg.h"
#include "core/zones/frr.h"
#include "core/zones/probe.h"
#include "zones_case.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char files[] = "== zones.cfg\nvxlan: zz\n== vnets.cfg\nvnet: vv\n\tzone zz\n\ttag 1\n"
                                "== fabrics.cfg\nospf_node: ff_n1\n\tinterfaces name=eth0\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    const struct sdn_config config = zones_case_read(files, &arena);
    const Atoll__Sdn__V1__MemberSettings *member = sdn_config_member(&config, "ff", "n1")->member;
    sdn_frr_read_zone_routes(text, &arena, pb_sdn_zone_route_list_new(&arena));
    sdn_frr_read_hosts(text, "10.0.0.1", &arena, pb_sdn_vnet_host_list_new(&arena));
    sdn_frr_read_neighbors(text, member, &arena, pb_sdn_neighbor_list_new(&arena));
    sdn_frr_read_fabric_routes(text, member, &arena, pb_sdn_fabric_route_list_new(&arena));
    (void)sdn_frr_may_replace(text);
    (void)sdn_frr_daemons(text, "\nrouter bgp 1\n", &arena);

    auto request = pb_sdn_probe_request();
    pb_sdn_probe_request_add_nodes(&request, &arena, NULL, "n1");
    pb_sdn_probe_request_add_nodes(&request, &arena, NULL, "n2");
    struct sdn_probe probe = sdn_probe_begin(&config, &request, "n1", &arena);
    probe.vnets[0].link = 1;
    sdn_probe_read(&probe, 1, 0, data, size);
    sdn_probe_report(&probe, &arena, pb_sdn_check_reply_new(&arena));
    return 0;
}
