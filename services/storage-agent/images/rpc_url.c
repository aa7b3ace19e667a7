/* Methods that download from a URL or a registry that the user names. */
#include <string.h>

#include "atoll/image/v1/download.msg.h"
#include "atoll/image/v1/work.msg.h"
#include "bus/handlers.h"
#include "core/images/registry.h"
#include "images/download.h"
#include "pure/formats/lines.h"

constexpr atl_ns QUERY_TIMEOUT = 25 * ATL_SECOND; /* within the deadline of the request */

static enum atl_code read_checksum(const Atoll__Image__V1__DownloadUrlRequest *in,
                                   Atoll__Image__V1__Fetch *fetch, struct storage_job *job)
{
    if (in->checksum == NULL)
        return ATL_OK;
    const char *algorithm = in->checksum_algorithm;
    const size_t digits = storage_checksum_digits(algorithm);
    fetch->algorithm = in->checksum_algorithm;
    fetch->checksum = atl_text_trim(atl_arena_strdup(&job->arena, in->checksum));
    if (strlen(fetch->checksum) != digits || strspn(fetch->checksum, "0123456789abcdefABCDEF") != digits)
        return atl_fail(&job->err, ATL_E_INVALID, "checksum", "a %s sum has %zu hexadecimal digits",
                        algorithm, digits);
    return ATL_OK;
}

static void handle_download(struct storage_agent *agent, struct atl_request *request,
                            const Atoll__Image__V1__DownloadUrlRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, in->node);
    auto download = pb_image_download_job();
    auto fetch = pb_image_fetch();
    enum storage_content content = STORAGE_ISO;
    if (job == NULL)
        return;
    (void)storage_content_from_text(in->content, strlen(in->content), &content); /* validated: a closed set */
    job->code = storage_upload_name(content, in->filename, &job->volume, &job->err);
    if (job->code == ATL_OK)
        job->code = read_checksum(in, &fetch, job);
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    fetch.url = in->url;
    pb_image_fetch_set_verb(&fetch, "file");
    pb_image_fetch_set_skips_certificates(&fetch, in->has_verify_certificates && !in->verify_certificates);
    download.volid = atl_arena_format(&job->arena, "%s:%s", in->storage, job->volume.name);
    download.fetch = &fetch;
    pb_image_download_job_set_unpacker(&download, storage_unpacker(in->compression));
    storage_download_start(job, &download, NULL);
}

static void handle_pull(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Image__V1__OciPullRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, in->node);
    Atoll__Image__V1__DownloadJob *download = NULL;
    if (job == NULL)
        return;
    job->code = storage_plan_pull(in, "reference", &job->arena, &download, &job->err);
    if (job->code == ATL_OK)
        storage_download_start(job, download, NULL);
    else
        storage_job_fail(job);
}

static void ask_server(struct storage_job *job)
{
    const struct storage_fetcher fetcher = {.job = job->extra, .timeout = QUERY_TIMEOUT};
    Atoll__Image__V1__FetchEvent *result = NULL;
    job->code = storage_fetcher_run(&fetcher, &job->arena, &result, &job->err);
    if (job->code != ATL_OK)
        return;
    if (fetcher.job->reference != NULL)
        job->output = &(result->tags ?: pb_image_tags_new(&job->arena))->base;
    else
        job->output = &(result->metadata ?: pb_image_url_metadata_new(&job->arena))->base;
}

static Atoll__Image__V1__Fetch *new_query(struct storage_job *job, const char *verb, bool skips_certificates)
{
    auto fetch = pb_image_fetch_new(&job->arena);
    pb_image_fetch_set_verb(fetch, verb);
    pb_image_fetch_set_skips_certificates(fetch, skips_certificates);
    fetch->policy = storage_download_policy(job->agent, &job->arena);
    job->extra = fetch;
    return fetch;
}

static void handle_query(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Image__V1__QueryUrlRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, in->node);
    if (job == NULL)
        return;
    new_query(job, "probe", in->has_verify_certificates && !in->verify_certificates)->url = in->url;
    storage_download_submit(job, ask_server);
}

/* Any other failure is for the download to report. */
static void find_refused_address(struct storage_job *job)
{
    auto check = pb_image_url_check_new(&job->arena);
    const struct storage_fetcher fetcher = {
        .job = job->extra, .timeout = QUERY_TIMEOUT, .refused_address = &check->refused_address};
    (void)storage_fetcher_run(&fetcher, &job->arena, NULL, NULL);
    job->output = &check->base;
}

static void handle_check_url(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Image__V1__QueryUrlRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, in->node);
    if (job == NULL)
        return;
    new_query(job, "probe", in->has_verify_certificates && !in->verify_certificates)->url = in->url;
    storage_download_submit(job, find_refused_address);
}

static void handle_tags(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Image__V1__ListTagsRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, in->node);
    struct storage_reference reference;
    if (job == NULL)
        return;
    job->code = storage_reference_parse(in->reference, "reference", &job->arena, &reference, &job->err);
    if (job->code == ATL_OK && (reference.tag != NULL || reference.digest != NULL))
        job->code =
            atl_fail(&job->err, ATL_E_INVALID, "reference", "name the repository without a tag or a digest");
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    new_query(job, "tags", in->has_verify_certificates && !in->verify_certificates)->reference =
        in->reference;
    storage_download_submit(job, ask_server);
}

ATL_HANDLERS(image_v1_Downloads, struct storage_agent, .DownloadUrl = handle_download,
             .QueryUrl = handle_query, .CheckUrl = handle_check_url, .Pull = handle_pull,
             .ListTags = handle_tags);

void storage_serve_downloads(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, image_v1_Downloads, agent);
}
