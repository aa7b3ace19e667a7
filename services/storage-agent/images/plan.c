/* What the methods for downloads share; see download.h. */
#include <string.h>

#include "atoll/cluster/v1/options.atl.h"
#include "atoll/image/v1/work.msg.h"
#include "core/images/registry.h"
#include "images/catalogue_text.h"
#include "images/download.h"
#include "task/request.h"

Atoll__Image__V1__Policy *storage_download_policy(const struct storage_agent *agent, struct atl_arena *arena)
{
    const struct atl_file *file = atl_tree_cache_get(agent->tree_cache, "datacenter.cfg");
    auto policy = pb_image_policy_new(arena);
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (file == NULL || atl_guest_decode(&atl_msg_cluster_v1_Datacenter, (const char *)file->bytes,
                                         file->size, arena, &sections, &count, NULL) != ATL_OK)
        return policy;
    const Atoll__Cluster__V1__Datacenter *options = (const void *)sections[0].message;
    pb_image_policy_copy_proxy(policy, arena, options->http_proxy);
    pb_image_policy_copy_allow(policy, arena, options->download_allow);
    return policy;
}

enum atl_code storage_read_sources(const struct storage_agent *agent, struct atl_arena *arena,
                                   struct storage_sources *ret_sources, struct atl_error *err)
{
    const struct atl_file *file = atl_tree_cache_get(agent->tree_cache, STORAGE_SOURCES_FILE);
    const size_t size = file != NULL ? file->size : 0;
    const struct atl_file *passwords = atl_tree_cache_get(agent->tree_cache, STORAGE_SOURCE_PASSWORDS);
    ATL_TRY(storage_sources_read(storage_catalogue_text, size > 0 ? (const char *)file->bytes : "", size,
                                 arena, ret_sources, err));
    if (passwords != NULL)
        storage_sources_add_passwords(ret_sources, passwords->bytes, arena);
    return ATL_OK;
}

enum atl_code storage_plan_pull(const Atoll__Image__V1__OciPullRequest *request, const char *field,
                                struct atl_arena *arena, Atoll__Image__V1__DownloadJob **ret_job,
                                struct atl_error *err)
{
    const char *arch = request->arch ?: "amd64";
    struct storage_reference reference;
    struct storage_volume volume;
    ATL_TRY(storage_reference_parse(request->reference, field, arena, &reference, err));
    const char *file = request->filename ?: storage_reference_file(&reference, arch, arena);
    const char *ending = strrchr(file, '.');
    if (ending == NULL || strcmp(ending, ".tar") != 0)
        file = atl_arena_format(arena, "%s.tar", file);
    ATL_TRY(storage_upload_name(STORAGE_VZTMPL, file, &volume, err));
    auto job = pb_image_download_job_new(arena);
    job->volid = atl_arena_format(arena, "%s:%s", request->storage, volume.name);
    job->fetch = pb_image_fetch_new(arena);
    job->fetch->reference = request->reference;
    job->fetch->username = request->username;
    job->fetch->password = request->password;
    pb_image_download_job_set_origin(job, STORAGE_ORIGIN_REGISTRY);
    if (request->filename == NULL) /* the tag may have moved since an earlier pull */
        pb_image_download_job_set_if_exists(job, "renew");
    pb_image_fetch_set_verb(job->fetch, "pull");
    pb_image_fetch_set_arch(job->fetch, arch);
    pb_image_fetch_set_skips_certificates(job->fetch,
                                          request->has_verify_certificates && !request->verify_certificates);
    *ret_job = job;
    return ATL_OK;
}

void storage_download_start(struct storage_job *job, const Atoll__Image__V1__DownloadJob *download,
                            const char *user)
{
    constexpr int ID_MAX = 64;
    if (storage_job_volume(job, NULL, download->volid, "filename") != ATL_OK ||
        storage_job_storage(job, job->volume.storage, job->volume.content) != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    Atoll__Image__V1__DownloadJob spec = *download;
    Atoll__Image__V1__Fetch fetch = *download->fetch;
    fetch.policy = storage_download_policy(job->agent, &job->arena);
    spec.fetch = &fetch;
    spec.storage_cfg = job->config.text;
    const struct atl_task_start start = {
        .type = strcmp(fetch.verb, "pull") == 0 ? "ociregistrypull" : "download",
        .id = atl_arena_strndup(&job->arena, job->volume.file, strnlen(job->volume.file, ID_MAX)),
        .user = user,
        .spec = &spec.base};
    atl_task_reply(job->agent->tasks, job->request, start);
    storage_job_free(job);
}

void storage_download_submit(struct storage_job *job, void (*act)(struct storage_job *job))
{
    job->pool = job->agent->fetch_pool;
    storage_job_submit(job, act);
}

bool storage_job_has_privilege(struct storage_job *job, const char *path, const char *privilege)
{
    const char *const any[] = {privilege, NULL};
    return atl_authorizer_require(job->agent->authorizer, atl_request_principal(job->request), path, any,
                                  NULL) == ATL_OK;
}
