/* No report of a guest kills a node at once, the only control node, or a node on a silent host. */
#include "atoll/kubernetes/v1/kubernetes.msg.h"
#include "core/kubernetes/kubernetes.h"
#include "pure/base/text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    const struct fleet_kube_node nodes[] = {
        {"a", 1, true, true}, {"b", 1, false, true}, {"c", 1, false, false}};
    struct fleet_kube_census census = {nodes, ATL_COUNT(nodes), 1000};
    const Atoll__Kubernetes__V1__Health *health =
        fleet_kube_read_health(text, &census, pb_kubernetes_health_new(&arena), &arena);
    atl_assert(fleet_kube_find_dead(health, &census, 1) == NULL);
    census.now += 60;
    health = fleet_kube_read_health(text, &census, health, &arena);
    atl_assert(atl_text_is(fleet_kube_find_dead(health, &census, 1) ?: "b", "b"));

    const char *line = fleet_kube_last_lines(text, 40, &arena);
    atl_assert(strlen(line) <= 40 && strpbrk(line, "\n\r\033") == NULL);

    auto cluster = pb_kubernetes_cluster();
    pb_kubernetes_cluster_set_name(&cluster, "lab");
    pb_kubernetes_cluster_set_address(&cluster, "10.0.0.254");
    atl_assert(strstr(fleet_kube_write_kubeconfig(&cluster, text, &arena) ?: "", "exec:") == NULL);
    return 0;
}
