/* The versions and addresses that a cluster can have. */
#include <stdlib.h>

#include "atoll/kubernetes/v1/kubernetes.msg.h"
#include "core/kubernetes/kubernetes.h"
#include "pure/base/text.h"

constexpr int MINOR_MAX = 99;

/* The contract ensures the form 1.MINOR.PATCH. */
static long minor_of(const char *version)
{
    return strtol(version + strlen("1."), NULL, 10);
}

static long patch_of(const char *version)
{
    return strtol(strrchr(version, '.') + 1, NULL, 10);
}

const Atoll__Kubernetes__V1__Version *fleet_kube_find_release(
    const Atoll__Kubernetes__V1__VersionList *offered, const char *version)
{
    for (size_t i = 0; i < offered->n_entry; i++)
        if (minor_of(offered->entry[i]->version) == minor_of(version))
            return offered->entry[i];
    return NULL;
}

static void complete_release(Atoll__Kubernetes__V1__Version *release,
                             const Atoll__Kubernetes__V1__VersionList *built_in)
{
    const Atoll__Kubernetes__V1__Version *same = fleet_kube_find_release(built_in, release->version);
    const Atoll__Kubernetes__V1__Mirrors *usual = (same ?: built_in->entry[0])->mirrors;
    Atoll__Kubernetes__V1__Mirrors *mirrors = release->mirrors;
    mirrors->programs = mirrors->programs ?: usual->programs;
    mirrors->registry = mirrors->registry ?: usual->registry;
    mirrors->csi_manifest = mirrors->csi_manifest ?: usual->csi_manifest;
    mirrors->containerd = mirrors->containerd ?: usual->containerd;
    release->end_of_life = release->end_of_life ?: same != NULL ? same->end_of_life : NULL;
    pb_kubernetes_version_set_tried(release, same != NULL && same->tried);
}

static Atoll__Kubernetes__V1__Version *find_newest_patch(const Atoll__Kubernetes__V1__VersionList *list,
                                                         long minor)
{
    Atoll__Kubernetes__V1__Version *newest = NULL;
    for (size_t i = 0; i < list->n_entry; i++)
        if (minor_of(list->entry[i]->version) == minor &&
            (newest == NULL || patch_of(list->entry[i]->version) > patch_of(newest->version)))
            newest = list->entry[i];
    return newest;
}

Atoll__Kubernetes__V1__VersionList *fleet_kube_merge_versions(
    const Atoll__Kubernetes__V1__VersionList *built_in, const Atoll__Kubernetes__V1__VersionList *own,
    const char *today, struct atl_arena *arena)
{
    auto list = pb_kubernetes_version_list_new(arena);
    for (long minor = MINOR_MAX; minor > 0; minor--) {
        Atoll__Kubernetes__V1__Version *added = find_newest_patch(own, minor);
        Atoll__Kubernetes__V1__Version *release = added ?: find_newest_patch(built_in, minor);
        if (release == NULL)
            continue;
        complete_release(release, built_in);
        pb_kubernetes_version_set_own(release, added != NULL);
        pb_kubernetes_version_set_supported(release, strcmp(today, release->end_of_life ?: today) <= 0);
        pb_kubernetes_version_list_add_entry(list, arena, NULL, release);
    }
    return list;
}

enum atl_code fleet_kube_check_upgrade(const char *from, const char *to, struct atl_error *err)
{
    const long distance = minor_of(to) - minor_of(from);
    if (distance > 1)
        return atl_fail(err, ATL_E_INVALID, "version",
                        "an upgrade cannot skip a minor version: go to 1.%ld first", minor_of(from) + 1);
    if (distance < 0 || (distance == 0 && patch_of(to) <= patch_of(from)))
        return atl_fail(err, ATL_E_INVALID, "version", "%s is not newer than the cluster's version %s", to,
                        from);
    return ATL_OK;
}

const char *fleet_kube_next_version(const Atoll__Kubernetes__V1__VersionList *offered, const char *version)
{
    for (size_t i = 0; i < offered->n_entry; i++)
        if (fleet_kube_check_upgrade(version, offered->entry[i]->version, NULL) == ATL_OK)
            return offered->entry[i]->version;
    return NULL;
}

enum atl_code fleet_kube_check_ranges(const Atoll__Kubernetes__V1__Cluster *cluster, const char *subnet,
                                      struct atl_error *err)
{
    const char *const pairs[][3] = {{"pod-range", cluster->pod_range, subnet},
                                    {"service-range", cluster->service_range, subnet},
                                    {"service-range", cluster->service_range, cluster->pod_range}};
    for (size_t i = 0; i < ATL_COUNT(pairs); i++) {
        const struct atl_cidr one = atl_cidr_of(pairs[i][1]);
        const struct atl_cidr other = atl_cidr_of(pairs[i][2]);
        if (atl_cidr_overlaps(&one, &other))
            return atl_fail(err, ATL_E_INVALID, pairs[i][0],
                            "%s overlaps %s: nodes, pods and services need separate ranges", pairs[i][1],
                            pairs[i][2]);
    }
    return ATL_OK;
}

bool fleet_kube_addresses_clash(const char *one, const char *other)
{
    return atl_text_is(strrchr(one, '.'), strrchr(other, '.'));
}
