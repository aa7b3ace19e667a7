/* atoll-fleet-agent: answers one call about fleets, leads them, or does the job of one member. */
#include "agent.h"
#include "desktop/desktop.h"
#include "kubernetes/cluster.h"
#include "pure/array.h"

ATL_ONESHOT_DISPATCH(fleet_v1_Fleets);
ATL_ONESHOT_DISPATCH(desktop_v1_Desktops);
ATL_ONESHOT_DISPATCH(kubernetes_v1_Clusters);

const struct fleet_kind *fleet_kind_of(const Atoll__Fleet__V1__Fleet *settings)
{
    static const struct fleet_kind plain = {.type = "plain", .check_ready = fleet_check_agent};
    static const struct fleet_kind *const kinds[] = {&fleet_desktop_kind, &fleet_kube_kind};
    return ATL_FIND_POINTER(kinds, ATL_COUNT(kinds), type, settings->type) ?: &plain;
}

int main(int argc, char **argv)
{
    static const struct atl_oneshot_service services[] = {ATL_ONESHOT_SERVICE(fleet_v1_Fleets),
                                                          ATL_ONESHOT_SERVICE(desktop_v1_Desktops),
                                                          ATL_ONESHOT_SERVICE(kubernetes_v1_Clusters)};
    static const struct atl_oneshot_program program = {"atoll-fleet-agent", "config-store", services,
                                                       ATL_COUNT(services)};
    return atl_oneshot_main(&program, argc, argv);
}
