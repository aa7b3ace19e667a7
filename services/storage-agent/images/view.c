/* The catalogue as one node sees it: the sources, its saved indexes, and the files on its storages. */
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/image/v1/work.msg.h"
#include "images/download.h"
#include "pure/base/array.h"
#include "pure/codec/pack.h"
#include "tools/source.h"

constexpr int INDEX_MAX_BYTES = 12 << 20;
constexpr int INDEX_LIFE_S = 12 * 3600;
constexpr atl_ns INDEX_TIMEOUT = 40 * ATL_SECOND; /* a request waits for it */

static const char *index_path(const char *state_dir, const char *source, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/storage-agent/templates-%s", state_dir, source);
}

struct storage_view *storage_view_new(struct storage_job *job)
{
    struct storage_view *view = atl_arena_new(&job->arena, struct storage_view);
    job->code = storage_read_sources(job->agent, &job->arena, &view->catalogue.sources, &job->err);
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return NULL;
    }
    view->catalogue.arena = &job->arena;
    view->catalogue.indexes =
        atl_arena_array(&job->arena, Atoll__Image__V1__Index *, view->catalogue.sources.count);
    view->state_dir = job->agent->program->state_dir;
    view->policy = storage_download_policy(job->agent, &job->arena);
    view->is_visible = atl_arena_array(&job->arena, bool, job->config.count + 1);
    for (size_t i = 0; i < job->config.count; i++) {
        const char *path = atl_arena_format(&job->arena, "/storage/%s", job->config.storages[i].id);
        view->is_visible[i] = storage_job_has_privilege(job, path, "Datastore.Audit") ||
                              storage_job_has_privilege(job, path, "Datastore.AllocateSpace");
    }
    return view;
}

void storage_view_read_indexes(struct storage_view *view)
{
    struct storage_catalogue *catalogue = &view->catalogue;
    for (size_t i = 0; i < catalogue->sources.count; i++) {
        const Atoll__Image__V1__SourceRow *source = catalogue->sources.rows[i];
        ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
        if (!storage_source_offers(source, "templates") ||
            atl_fs_read(index_path(view->state_dir, source->id, catalogue->arena), INDEX_MAX_BYTES, NULL,
                        &bytes, NULL) != ATL_OK)
            continue;
        Atoll__Image__V1__Index *index =
            (void *)atl_unpack(&atl_msg_image_v1_Index, bytes.data, bytes.length, catalogue->arena);
        if (index != NULL && index->url != NULL && strcmp(index->url, source->settings->url) == 0)
            catalogue->indexes[i] = index;
    }
}

struct stock_op {
    struct storage_catalogue *catalogue;
    const struct storage_definition *storage;
    const struct storage_driver *driver;
    size_t capacity;
};

static bool add_stock(const struct storage_volume *volume, const struct storage_info *info, void *user)
{
    struct stock_op *op = user;
    struct storage_catalogue *catalogue = op->catalogue;
    ATL_CLOSE_AT_EXIT int fd = -1;
    if (info == NULL || op->driver->open(op->storage, volume, &fd, NULL) != ATL_OK)
        return true;
    ATL_APPEND(catalogue->arena, catalogue->stock, catalogue->stock_count, &op->capacity,
               (struct storage_stock){
                   .volid = atl_arena_format(catalogue->arena, "%s:%s", op->storage->id, volume->name),
                   .file = atl_arena_strdup(catalogue->arena, volume->file),
                   .content = volume->content,
                   .ctime = info->ctime,
                   .origin = storage_source_origin(fd, catalogue->arena)});
    return true;
}

void storage_view_read_stock(struct storage_view *view, const struct storage_job *job)
{
    static const enum storage_content contents[] = {STORAGE_IMPORT, STORAGE_VZTMPL, STORAGE_ISO};
    struct stock_op op = {.catalogue = &view->catalogue};
    for (size_t i = 0; i < job->config.count; i++) {
        const struct storage_definition *storage = &job->config.storages[i];
        const struct storage_driver *driver = storage_driver_find(storage->type_name);
        op.storage = storage;
        op.driver = driver;
        for (size_t k = 0;
             view->is_visible[i] && driver != NULL && driver->open != NULL && k < ATL_COUNT(contents); k++)
            if (storage_check_usable(storage, job->agent->node, contents[k], NULL, NULL) == ATL_OK)
                (void)driver->list(storage, contents[k], 0, add_stock, &op,
                                   NULL); /* an inactive one has no files */
    }
}

enum atl_code storage_index_update(struct storage_fetcher fetcher, const char *state_dir, const char *source,
                                   struct atl_arena *arena, Atoll__Image__V1__Index **ret_index,
                                   struct atl_error *err)
{
    Atoll__Image__V1__Fetch job = *fetcher.job;
    Atoll__Image__V1__FetchEvent *result = NULL;
    pb_image_fetch_set_verb(&job, "index");
    fetcher.job = &job;
    ATL_TRY(storage_fetcher_run(&fetcher, arena, &result, err));
    Atoll__Image__V1__Index *index = result->index ?: pb_image_index_new(arena);
    index->url = job.url;
    pb_image_index_set_time(index, atl_clock_wall_seconds());
    const ProtobufCBinaryData packed = atl_pack(&index->base, arena);
    const char *path = index_path(state_dir, source, arena);
    const struct atl_fs_replace_options options = {.temporary =
                                                       atl_arena_format(arena, "%s.%d", path, gettid())};
    ATL_TRY(atl_fs_replace(path, packed.data, packed.len, &options, err));
    *ret_index = index;
    return ATL_OK;
}

/* Keeps an old index if its server does not answer. */
static void refresh_indexes(struct storage_view *view, struct atl_error *first_error)
{
    struct storage_catalogue *catalogue = &view->catalogue;
    const atl_ns end = atl_clock_monotonic() + INDEX_TIMEOUT;
    const int64_t now = atl_clock_wall_seconds();
    for (size_t i = 0; i < catalogue->sources.count && atl_clock_monotonic() < end - ATL_SECOND; i++) {
        const Atoll__Image__V1__SourceRow *source = catalogue->sources.rows[i];
        const Atoll__Image__V1__Index *index = catalogue->indexes[i];
        auto job = pb_image_fetch();
        if (!storage_source_offers(source, "templates") ||
            (index != NULL && index->time <= now && now - index->time < INDEX_LIFE_S))
            continue;
        job.url = source->settings->url;
        job.policy = view->policy;
        const struct storage_fetcher fetcher = {.job = &job, .timeout = end - atl_clock_monotonic()};
        (void)storage_index_update(fetcher, view->state_dir, source->id, catalogue->arena,
                                   &catalogue->indexes[i], first_error->code == ATL_OK ? first_error : NULL);
    }
}

enum atl_code storage_view_find_current(struct storage_view *view, const char *kind, const char *name,
                                        struct storage_offer *ret_offer, struct atl_error *err)
{
    struct atl_error cause = {0};
    if (strcmp(kind, "ct") == 0)
        refresh_indexes(view, &cause);
    const struct storage_offer offer = storage_catalogue_find(&view->catalogue, kind, name);
    if (offer.template == NULL && cause.code != ATL_OK)
        return atl_fail(err, cause.code == ATL_E_DENIED ? ATL_E_DENIED : ATL_E_IO, NULL,
                        "cannot download the list of templates: %s", cause.text);
    *ret_offer = offer;
    return ATL_OK;
}
