/* atoll-fleet-agent: answers one call about fleets, leads them, or does the job of one member. */
/* Security of fleet-agent. Outside input: requests of users, with Compose files; the output of commands in
 * guests. */
#include "agent.h"
#include "compose/apply.h"
#include "desktop/desktop.h"
#include "kubernetes/cluster.h"
#include "pure/base/array.h"

ATL_ONESHOT_PROGRAM(program, fleet_agent);

const struct fleet_kind *fleet_kind_of(const Atoll__Fleet__V1__Fleet *settings)
{
    static const struct fleet_kind plain = {.type = "plain"};
    static const struct fleet_kind *const kinds[] = {&fleet_desktop_kind, &fleet_kube_kind};
    return ATL_FIND_POINTER(kinds, ATL_COUNT(kinds), type, settings->type) ?: &plain;
}

int main(int argc, char **argv)
{
    return atl_oneshot_main(&program, argc, argv);
}
