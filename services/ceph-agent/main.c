/* atoll-ceph-agent: answers one call about the nodes' own Ceph cluster, or does the work of one task. */
#include "client.h"

ATL_ONESHOT_DISPATCH(ceph_v1_Cluster);
ATL_ONESHOT_DISPATCH(ceph_v1_Daemons);
ATL_ONESHOT_DISPATCH(ceph_v1_Osds);
ATL_ONESHOT_DISPATCH(ceph_v1_Pools);
ATL_ONESHOT_DISPATCH(ceph_v1_CephUpkeep);

int main(int argc, char **argv)
{
    static const struct atl_oneshot_service services[] = {
        ATL_ONESHOT_SERVICE(ceph_v1_Cluster), ATL_ONESHOT_SERVICE(ceph_v1_Daemons),
        ATL_ONESHOT_SERVICE(ceph_v1_Osds), ATL_ONESHOT_SERVICE(ceph_v1_Pools),
        ATL_ONESHOT_SERVICE(ceph_v1_CephUpkeep)};
    static const struct atl_oneshot_program program = {.name = "atoll-ceph-agent",
                                                       .service = "storage-agent",
                                                       .services = services,
                                                       .service_count = ATL_COUNT(services)};
    return atl_oneshot_main(&program, argc, argv);
}
