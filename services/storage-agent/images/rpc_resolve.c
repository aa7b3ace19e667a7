/* Finds the image and the storages of a guest that is launched. */
#include <string.h>

#include "atoll/image/v1/catalogue.msg.h"
#include "atoll/image/v1/download.msg.h"
#include "atoll/image/v1/work.msg.h"
#include "images/download.h"
#include "pure/base/text.h"

constexpr atl_ns DIGEST_LIMIT = 45 * ATL_SECOND;

struct resolve_op {
    const Atoll__Image__V1__ResolveRequest *in;
    Atoll__Image__V1__Resolved *out;
    struct storage_view *view;
    bool is_container;
    bool *may_allocate; /* for each storage */
    bool *may_download;
    bool may_reach_network;
};

struct wish {
    const char *storage; /* NULL: any */
    const char *field;
    enum storage_content content;
    const bool *is_allowed;
    const char *privilege;
};

static enum atl_code try_storage(struct storage_job *job, const struct storage_definition *storage,
                                 const struct wish *wish, struct atl_error *err)
{
    const struct storage_driver *driver = NULL;
    if (!wish->is_allowed[storage - job->config.storages])
        return atl_fail(err, ATL_E_DENIED, NULL,
                        ATL_CODED("denied-on-storage", "Permission check failed (/storage/%s, %s)"),
                        storage->id, wish->privilege);
    ATL_TRY(storage_check_usable(storage, job->agent->node, wish->content, wish->field, err));
    ATL_TRY(storage_driver_require(storage, &driver, err));
    return driver->activate(storage, err);
}

/* Returns the storage of the wish, or else the first one that fits. Returns NULL after an error. */
static const struct storage_definition *choose_storage(struct storage_job *job, const struct wish *wish)
{
    const struct storage_definition *storage = NULL;
    const char *content = storage_content_to_text(wish->content);
    if (wish->storage != NULL) {
        job->code = storage_config_require(&job->config, wish->storage, &storage, &job->err);
        if (job->code == ATL_OK)
            job->code = try_storage(job, storage, wish, &job->err);
        return job->code == ATL_OK ? storage : NULL;
    }
    bool is_any_allowed = job->config.count == 0;
    for (size_t i = 0; i < job->config.count; i++) {
        if (try_storage(job, &job->config.storages[i], wish, NULL) == ATL_OK)
            return &job->config.storages[i];
        is_any_allowed = is_any_allowed || wish->is_allowed[i];
    }
    if (is_any_allowed)
        job->code = atl_fail(&job->err, ATL_E_STATE, wish->field,
                             "no active storage of node '%s' that you may use accepts the content '%s'; "
                             "'atoll storage set STORAGE --content ...' adds it",
                             job->agent->node, content);
    else
        job->code =
            atl_fail(&job->err, ATL_E_DENIED, NULL,
                     "Permission check failed (/storage, %s): the guest needs a storage for the content '%s'",
                     wish->privilege, content);
    return NULL;
}

static const char *choose_download_storage(struct storage_job *job, enum storage_content content)
{
    const struct resolve_op *op = job->extra;
    const struct wish wish = {op->in->image_storage, "image-storage", content, op->may_download,
                              "Datastore.AllocateTemplate"};
    const struct storage_definition *storage = choose_storage(job, &wish);
    return storage != NULL ? storage->id : NULL;
}

static void set_volume(struct storage_job *job, const char *volid, enum storage_content content)
{
    const struct resolve_op *op = job->extra;
    pb_image_resolved_set_volid(op->out, volid);
    pb_image_resolved_set_content(op->out, storage_content_to_text(content));
}

/* The name of a VM's image can also be that of an ISO image. */
static const char *kind_of_name(const struct resolve_op *op)
{
    const struct storage_catalogue *catalogue = &op->view->catalogue;
    const bool is_iso = !op->is_container &&
                        storage_catalogue_find(catalogue, "vm", op->in->image).source == NULL &&
                        storage_catalogue_find(catalogue, "iso", op->in->image).source != NULL;
    return is_iso ? "iso" : op->in->kind;
}

static void resolve_name(struct storage_job *job)
{
    const struct resolve_op *op = job->extra;
    const char *kind = kind_of_name(op);
    struct storage_offer offer = storage_catalogue_find(&op->view->catalogue, kind, op->in->image);
    const bool is_known = offer.source != NULL || op->is_container;
    const char *storage = offer.stock == NULL && is_known ? choose_download_storage(job, offer.content) : "";
    if (storage == NULL)
        return;
    if (offer.stock == NULL) {
        job->code = storage_view_find_current(op->view, kind, op->in->image, &offer, &job->err);
        if (job->code == ATL_OK)
            job->code =
                storage_catalogue_plan(&op->view->catalogue, &offer, storage, &op->out->download, &job->err);
    }
    if (job->code != ATL_OK)
        return;
    set_volume(job, op->out->download != NULL ? op->out->download->volid : offer.stock->volid, offer.content);
    op->out->preset = offer.source != NULL ? offer.source->settings->preset : NULL;
    op->out->user = offer.source != NULL ? offer.source->settings->user : NULL;
}

static enum atl_code ask_for_digest(struct storage_job *job, const Atoll__Image__V1__DownloadJob *download)
{
    const struct resolve_op *op = job->extra;
    Atoll__Image__V1__Fetch fetch = *download->fetch;
    Atoll__Image__V1__FetchEvent *result = NULL;
    pb_image_fetch_set_verb(&fetch, "digest");
    fetch.policy = op->view->policy;
    ATL_TRY(storage_fetcher_run(&(const struct storage_fetcher){.job = &fetch, .timeout = DIGEST_LIMIT},
                                &job->arena, &result, &job->err));
    op->out->digest = result->digest;
    return ATL_OK;
}

/* Returns the file of an earlier pull, or NULL. name: ":vztmpl/FILE". */
static const char *find_pulled(const struct resolve_op *op, const char *name, const char *origin)
{
    const struct storage_catalogue *catalogue = &op->view->catalogue;
    for (size_t i = 0; i < catalogue->stock_count; i++)
        if (strcmp(catalogue->stock[i].volid + strcspn(catalogue->stock[i].volid, ":"), name) == 0 &&
            storage_origin_fits(catalogue->stock[i].origin, origin))
            return catalogue->stock[i].volid;
    return NULL;
}

/* A newer image replaces the earlier file, if the user may write there. */
static const char *choose_pull_storage(struct storage_job *job, const char *pulled)
{
    const struct resolve_op *op = job->extra;
    for (size_t i = 0; pulled != NULL && op->in->image_storage == NULL && i < job->config.count; i++) {
        const char *rest = atl_text_after(pulled, job->config.storages[i].id);
        if (rest != NULL && *rest == ':' && op->may_download[i])
            return job->config.storages[i].id;
    }
    return choose_download_storage(job, STORAGE_VZTMPL);
}

static void resolve_reference(struct storage_job *job)
{
    const struct resolve_op *op = job->extra;
    auto pull = pb_image_oci_pull_request();
    Atoll__Image__V1__DownloadJob *download = NULL;
    pull.reference = op->in->image;
    pb_image_oci_pull_request_set_storage(&pull, "");
    job->code = storage_plan_pull(&pull, "image", &job->arena, &download, &job->err);
    if (job->code != ATL_OK)
        return;
    const char *name = download->volid; /* ":vztmpl/FILE" */
    const char *pulled = op->in->only_digest ? NULL : find_pulled(op, name, download->origin);
    if (pulled != NULL && !(op->in->asks_registry && op->may_reach_network)) {
        set_volume(job, pulled, STORAGE_VZTMPL);
        return;
    }
    if (!op->may_reach_network) {
        job->code = atl_fail(&job->err, ATL_E_DENIED, NULL,
                             "Permission check failed (/nodes/%s, Sys.AccessNetwork)", job->agent->node);
        return;
    }
    if (op->in->asks_registry)
        job->code = ask_for_digest(job, download);
    const char *storage =
        job->code == ATL_OK && !op->in->only_digest ? choose_pull_storage(job, pulled) : NULL;
    if (storage == NULL)
        return;
    download->volid = atl_arena_format(&job->arena, "%s%s", storage, name);
    pb_image_download_job_set_if_exists(download, op->in->asks_registry ? "renew" : "keep");
    op->out->download = download;
    set_volume(job, download->volid, STORAGE_VZTMPL);
}

/* The creation checks that a named volume exists, and that the user may read it. */
static void resolve_image(struct storage_job *job)
{
    const struct resolve_op *op = job->extra;
    const char *image = op->in->image;
    const bool is_name = strpbrk(image, ":/@") == NULL;
    struct storage_volume volume;
    const bool is_volume = !is_name && storage_volume_parse(image, "image", &volume, &job->err) == ATL_OK;
    if (is_volume && (volume.content == STORAGE_VZTMPL) == op->is_container &&
        volume.content != STORAGE_BACKUP && volume.content != STORAGE_SNIPPETS) {
        set_volume(job, image, volume.content);
        return;
    }
    if (is_volume || (!is_name && !op->is_container)) {
        job->code = atl_fail(&job->err, ATL_E_INVALID, "image", "'%s' is not %s", image,
                             op->is_container ? "a container template"
                                              : "the volume of an ISO image or a disk image");
        return;
    }
    storage_view_read_indexes(op->view);
    if (!op->in->only_digest)
        storage_view_read_stock(op->view, job);
    if (is_name)
        resolve_name(job);
    else
        resolve_reference(job);
}

static void resolve(struct storage_job *job)
{
    const struct resolve_op *op = job->extra;
    const struct wish wish = {op->in->storage, "storage", op->is_container ? STORAGE_ROOTDIR : STORAGE_IMAGES,
                              op->may_allocate, "Datastore.AllocateSpace"};
    const struct storage_definition *storage = op->in->only_digest ? NULL : choose_storage(job, &wish);
    if (storage == NULL && !op->in->only_digest)
        return;
    pb_image_resolved_set_storage(op->out, storage != NULL ? storage->id : "");
    if (storage != NULL && (storage_formats_of(storage->type->formats) & (1U << STORAGE_QCOW2)) != 0)
        pb_image_resolved_set_format(op->out, "qcow2");
    job->output = &op->out->base;
    if (op->in->image != NULL)
        resolve_image(job);
}

void storage_rpc_resolve(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Image__V1__ResolveRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    struct storage_view *view = job != NULL ? storage_view_new(job) : NULL;
    if (view == NULL)
        return;
    struct resolve_op *op = atl_arena_new(&job->arena, struct resolve_op);
    op->in = in;
    op->out = pb_image_resolved_new(&job->arena);
    op->view = view;
    op->is_container = strcmp(op->in->kind, "ct") == 0;
    op->may_allocate = atl_arena_array(&job->arena, bool, job->config.count + 1);
    op->may_download = atl_arena_array(&job->arena, bool, job->config.count + 1);
    op->may_reach_network = storage_job_has_privilege(
        job, atl_arena_format(&job->arena, "/nodes/%s", job->agent->node), "Sys.AccessNetwork");
    for (size_t i = 0; i < job->config.count; i++) {
        const char *path = atl_arena_format(&job->arena, "/storage/%s", job->config.storages[i].id);
        op->may_allocate[i] = storage_job_has_privilege(job, path, "Datastore.AllocateSpace");
        op->may_download[i] = storage_job_has_privilege(job, path, "Datastore.AllocateTemplate");
    }
    job->extra = op;
    storage_download_submit(job, resolve);
}
