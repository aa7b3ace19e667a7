/* The offered versions: the built-in ones, and those that an administrator has added. */
#include <time.h>

#include "atoll/kubernetes/v1/kubernetes.msg.h"
#include "kubernetes/cluster.h"

static bool is_whole_release(const struct atl_section *section)
{
    const Atoll__Kubernetes__V1__Version *release = (const void *)section->message;
    return release != NULL && release->version != NULL &&
           atl_validate(&atl_msg_kubernetes_v1_Version, &release->base, &(struct atl_errors){0}) == ATL_OK;
}

static const struct atl_collection releases = {.path = "kubernetes-versions.cfg",
                                               .table = &atl_msg_kubernetes_v1_Version,
                                               .noun = "added version",
                                               .id_field = "version",
                                               .type = "release",
                                               .count_max = 100,
                                               .drops_empty = true,
                                               .is_usable = is_whole_release};

/* Leaves out the faulty sections, of which the status of the cluster warns. */
static Atoll__Kubernetes__V1__VersionList *parse_releases(const char *text, size_t size,
                                                          struct atl_arena *arena)
{
    struct atl_objects objects = {.collection = &releases, .arena = arena};
    auto list = pb_kubernetes_version_list_new(arena);
    (void)atl_objects_read(&objects, text, size, NULL);
    for (size_t i = 0; i < objects.count; i++)
        if (is_whole_release(&objects.items[i]))
            pb_kubernetes_version_list_add_entry(list, arena, NULL, (void *)objects.items[i].message);
    return list;
}

enum atl_code fleet_kube_read_versions(struct atl_oneshot *call,
                                       Atoll__Kubernetes__V1__VersionList **ret_list, struct atl_error *err)
{
    struct atl_file file;
    char today[sizeof "2027-01-31"] = "";
    const time_t now = (time_t)atl_clock_wall_seconds();
    (void)strftime(today, sizeof today, "%F", gmtime_r(&now, &(struct tm){0}));
    ATL_TRY(atl_oneshot_read(call, releases.path, &file, err));
    const Atoll__Kubernetes__V1__VersionList *built_in =
        parse_releases(fleet_kube_versions, strlen(fleet_kube_versions), call->arena);
    atl_assert(built_in->n_entry > 0);
    *ret_list = fleet_kube_merge_versions(built_in, parse_releases(file.bytes, file.size, call->arena), today,
                                          call->arena);
    return ATL_OK;
}

enum atl_code fleet_kube_check_version(const struct fleet_kube *kube, const char *version,
                                       struct atl_error *err)
{
    struct atl_oneshot *call = kube->call;
    const Atoll__Kubernetes__V1__Version *release = fleet_kube_find_release(kube->versions, version);
    if (release == NULL)
        return atl_fail(err, ATL_E_INVALID, "version",
                        "%s is not offered; see 'atoll kubernetes version list'", version);
    if (call->task == NULL && !release->supported)
        atl_oneshot_warn(call,
                         atl_arena_format(call->arena, "Kubernetes %s has had no security fixes since %s",
                                          version, release->end_of_life));
    if (call->task == NULL && !release->tried)
        atl_oneshot_warn(call, atl_arena_format(call->arena,
                                                "Atoll's tests have never run the series of Kubernetes %s",
                                                version));
    return ATL_OK;
}

static enum atl_code list_releases(struct atl_oneshot *call, const void *, struct atl_error *err)
{
    Atoll__Kubernetes__V1__VersionList *list = NULL;
    ATL_TRY(fleet_kube_read_versions(call, &list, err));
    call->output = &list->base;
    return ATL_OK;
}

static enum atl_code change_releases(struct atl_oneshot *call, const void *in, struct atl_error *err)
{
    struct atl_objects objects = {.collection = &releases, .arena = call->arena};
    struct atl_file file;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TRY(atl_oneshot_read(call, releases.path, &file, err));
    ATL_TRY(atl_objects_read(&objects, file.bytes, file.size, err));
    ATL_TRY(atl_objects_change(
        &objects, &(struct atl_change){.verb = call->rpc->verb, .table = call->rpc->input, .input = in},
        err));
    atl_objects_write(&objects, &text);
    return atl_oneshot_write(call, &file, text.data ?: "", err);
}

ATL_ONESHOT(kubernetes_v1_Clusters_ListVersions) = {.answer_any = list_releases};
ATL_ONESHOT(kubernetes_v1_Clusters_CreateVersion) = {.answer_any = change_releases};
ATL_ONESHOT(kubernetes_v1_Clusters_DeleteVersion) = {.answer_any = change_releases};
