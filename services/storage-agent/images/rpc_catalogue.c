/* Methods that list the catalogue and download from it. */
#include <string.h>

#include "atoll/image/v1/catalogue.msg.h"
#include "atoll/image/v1/work.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/handlers.h"
#include "core/images/url.h"
#include "images/download.h"
#include "pure/base/text.h"

constexpr atl_ns CHECK_TIMEOUT = 10 * ATL_SECOND;

/* Returns NULL after it has failed the request. job->extra is the view. */
static struct storage_job *open_job(void *agent, struct atl_request *request, const ProtobufCMessage *input,
                                    const char *node)
{
    struct storage_job *job = storage_job_new(agent, request, input, node);
    struct storage_view *view = job != NULL ? storage_view_new(job) : NULL;
    if (view == NULL)
        return NULL;
    job->extra = view;
    return job;
}

/* --- lists --- */

static void list_images(struct storage_job *job)
{
    struct storage_view *view = job->extra;
    storage_view_read_indexes(view);
    storage_view_read_stock(view, job);
    job->output =
        &storage_catalogue_list(&view->catalogue, ((const Atoll__Image__V1__ListRequest *)job->input)->kind)
             ->base;
}

static void handle_list(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Image__V1__ListRequest *in)
{
    struct storage_job *job = open_job(agent, request, &in->base, in->node);
    if (job != NULL)
        storage_job_submit(job, list_images);
}

static void list_templates(struct storage_job *job)
{
    const char *section = ((const Atoll__Image__V1__ListTemplatesRequest *)job->input)->section;
    struct storage_view *view = job->extra;
    if (section == NULL || strcmp(section, "system") == 0)
        storage_view_read_indexes(view);
    job->output = &storage_catalogue_appliances(&view->catalogue)->base;
}

static void handle_list_templates(struct storage_agent *agent, struct atl_request *request,
                                  const Atoll__Image__V1__ListTemplatesRequest *in)
{
    struct storage_job *job = open_job(agent, request, &in->base, in->node);
    if (job != NULL)
        storage_job_submit(job, list_templates);
}

static void handle_update(struct storage_agent *agent, struct atl_request *request,
                          const Atoll__Image__V1__NodeRequest *in)
{
    struct storage_job *job = open_job(agent, request, &in->base, in->node);
    if (job == NULL)
        return;
    const struct storage_view *view = job->extra;
    auto spec = pb_image_update_job();
    size_t capacity = 0;
    spec.policy = view->policy;
    for (size_t i = 0; i < view->catalogue.sources.count; i++) {
        const Atoll__Image__V1__SourceRow *row = view->catalogue.sources.rows[i];
        auto source = pb_image_index_source_new(&job->arena);
        source->id = row->id;
        source->url = row->settings->url;
        if (storage_source_offers(row, "templates"))
            pb_image_update_job_add_source(&spec, &job->arena, &capacity, source);
    }
    storage_task_reply(job->agent, request, "imageupdate", "", &spec.base);
    storage_job_free(job);
}

/* --- check --- */

static void check_server(struct storage_job *job)
{
    const Atoll__Image__V1__CheckRequest *in = (const void *)job->input;
    struct storage_view *view = job->extra;
    auto fetch = pb_image_fetch();
    storage_view_read_indexes(view);
    const struct storage_offer offer = storage_catalogue_find(&view->catalogue, in->kind ?: "vm", in->image);
    if (offer.source == NULL) {
        job->code = atl_fail(&job->err, ATL_E_ABSENT, "image", "the catalogue has no image '%s'", in->image);
        return;
    }
    fetch.url = offer.source->settings->url;
    if (offer.content == STORAGE_VZTMPL)
        fetch.url = storage_url_join(fetch.url, "streams/v1/index.json", &job->arena);
    else if (strchr(storage_url_name(fetch.url, &job->arena), '*') != NULL)
        fetch.url = storage_url_folder(fetch.url, &job->arena);
    fetch.policy = view->policy;
    pb_image_fetch_set_verb(&fetch, "probe");
    job->code = storage_fetcher_run(&(const struct storage_fetcher){.job = &fetch, .timeout = CHECK_TIMEOUT},
                                    &job->arena, NULL, &job->err);
    job->output = &pb_task_nothing_new(&job->arena)->base;
}

static void handle_check(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Image__V1__CheckRequest *in)
{
    struct storage_job *job = open_job(agent, request, &in->base, in->node);
    if (job == NULL)
        return;
    for (size_t i = 0; i < job->config.count; i++) {
        const char *path = atl_arena_format(&job->arena, "/storage/%s", job->config.storages[i].id);
        if (storage_job_has_privilege(job, path, "Datastore.AllocateTemplate")) {
            storage_download_submit(job, check_server);
            return;
        }
    }
    job->code = atl_fail(&job->err, ATL_E_DENIED, NULL,
                         "Permission check failed (/storage, Datastore.AllocateTemplate)");
    storage_job_fail(job);
}

/* --- downloads --- */

/* job->output is the DownloadJob. */
static void start_planned(struct storage_job *job)
{
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    Atoll__Image__V1__DownloadJob *download = (void *)job->output;
    const char *storage = atl_arena_strndup(&job->arena, download->volid, strcspn(download->volid, ":"));
    if (atl_text_is(download->if_exists, "replace") && !storage_job_may_allocate(job, storage))
        pb_image_download_job_set_if_exists(download, "renew");
    storage_download_start(job, download, NULL);
}

static void plan_image(struct storage_job *job)
{
    const Atoll__Image__V1__DownloadRequest *in = (const void *)job->input;
    struct storage_view *view = job->extra;
    Atoll__Image__V1__DownloadJob *download = NULL;
    struct storage_offer offer;
    storage_view_read_indexes(view);
    job->code = storage_view_find_current(view, in->kind ?: "vm", in->image, &offer, &job->err);
    if (job->code == ATL_OK)
        job->code = storage_catalogue_plan(&view->catalogue, &offer, in->storage, &download, &job->err);
    if (job->code != ATL_OK)
        return;
    if (offer.template == NULL) /* only the file of a template names its build */
        pb_image_download_job_set_if_exists(download, "replace");
    job->output = &download->base;
}

static void handle_download(struct storage_agent *agent, struct atl_request *request,
                            const Atoll__Image__V1__DownloadRequest *in)
{
    struct storage_job *job = open_job(agent, request, &in->base, in->node);
    if (job == NULL)
        return;
    job->finish = start_planned;
    storage_download_submit(job, plan_image);
}

static void plan_template(struct storage_job *job)
{
    const Atoll__Image__V1__DownloadTemplateRequest *in = (const void *)job->input;
    struct storage_view *view = job->extra;
    Atoll__Image__V1__DownloadJob *download = NULL;
    storage_view_read_indexes(view);
    const struct storage_offer offer = storage_catalogue_find_file(&view->catalogue, in->template_);
    if (offer.template == NULL)
        job->code =
            atl_fail(&job->err, ATL_E_INVALID, "template",
                     "no such template; 'pveam update' downloads the list, and 'pveam available' shows it");
    else
        job->code = storage_catalogue_plan(&view->catalogue, &offer, in->storage, &download, &job->err);
    job->output = download != NULL ? &download->base : NULL;
}

static void handle_download_template(struct storage_agent *agent, struct atl_request *request,
                                     const Atoll__Image__V1__DownloadTemplateRequest *in)
{
    struct storage_job *job = open_job(agent, request, &in->base, in->node);
    if (job == NULL)
        return;
    job->finish = start_planned;
    storage_job_submit(job, plan_template);
}

static void handle_begin(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Image__V1__BeginRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job != NULL)
        storage_download_start(job, in->download, in->user);
}

ATL_HANDLERS(image_v1_Catalogue, struct storage_agent, .List = handle_list, .Update = handle_update,
             .Check = handle_check, .Download = handle_download, .ListTemplates = handle_list_templates,
             .DownloadTemplate = handle_download_template, .Resolve = storage_rpc_resolve,
             .Begin = handle_begin);

void storage_serve_catalogue(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, image_v1_Catalogue, agent);
}
