/* Finds and lists the images of the catalogue; see catalogue.h. */
#include "core/images/catalogue.h"

#include <string.h>

#include "atoll/image/v1/catalogue.msg.h"
#include "atoll/image/v1/work.msg.h"
#include "core/images/templates.h"
#include "core/images/url.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

const char *storage_unpacker(const char *ending)
{
    static const char *const programs[][2] = {
        {"gz", "gzip"}, {"lzo", "lzop"}, {"zst", "zstd"}, {"bz2", "bzip2"}, {"xz", "xz"}};
    for (size_t i = 0; ending != NULL && i < ATL_COUNT(programs); i++)
        if (strcmp(ending, programs[i][0]) == 0)
            return programs[i][1];
    return NULL;
}

bool storage_origin_fits(const char *found, const char *wanted)
{
    return found == NULL || wanted == NULL || strcmp(found, wanted) == 0;
}

/* --- cloud images and ISO images --- */

/* A URL can hold a password, so the file gets only a hash. */
static char *origin_of(const Atoll__Image__V1__SourceSettings *settings, struct atl_arena *arena)
{
    const char *text = atl_arena_format(arena, "%s\n%s\n%s", settings->url, settings->checksum ?: "",
                                        settings->checksums ?: "");
    return atl_arena_format(arena, "%016" PRIx64, atl_fnv64_text(ATL_FNV64_INIT, text));
}

/* Returns the unpacker of the published file, or NULL, and the ending of the unpacked file. */
static const char *read_endings(const Atoll__Image__V1__SourceRow *source, struct atl_arena *arena,
                                const char **ret_ending)
{
    char *name = storage_url_name(source->settings->url, arena);
    char *dot = strrchr(name, '.');
    const char *unpacker = dot != NULL ? storage_unpacker(dot + 1) : NULL;
    if (unpacker != NULL)
        *dot = '\0';
    dot = strrchr(name, '.');
    *ret_ending = dot ?: "";
    return unpacker;
}

/* Ubuntu names its qcow2 images .img. An import detects the format by the content. */
static char *name_file(const Atoll__Image__V1__SourceRow *source, struct atl_arena *arena)
{
    const char *ending = NULL;
    if (strcmp(source->type, "iso") == 0)
        return atl_arena_format(arena, "%s.iso", source->id);
    (void)read_endings(source, arena, &ending);
    return atl_arena_format(arena, "%s-cloud-amd64.%s", source->id,
                            strcmp(ending, ".raw") == 0 ? "raw" : "qcow2");
}

static struct storage_offer offer_image(const struct storage_catalogue *catalogue,
                                        const Atoll__Image__V1__SourceRow *source)
{
    const char *file = name_file(source, catalogue->arena);
    const char *origin = origin_of(source->settings, catalogue->arena);
    struct storage_offer offer = {.name = source->id,
                                  .source = source,
                                  .content = strcmp(source->type, "iso") == 0 ? STORAGE_ISO : STORAGE_IMPORT};
    for (size_t i = 0; i < catalogue->stock_count; i++) {
        const struct storage_stock *stock = &catalogue->stock[i];
        if (stock->content == offer.content && strcmp(stock->file, file) == 0 &&
            storage_origin_fits(stock->origin, origin) &&
            (offer.stock == NULL || stock->ctime > offer.stock->ctime))
            offer.stock = stock;
    }
    return offer;
}

static struct storage_offer find_image(const struct storage_catalogue *catalogue, const char *kind,
                                       const char *name)
{
    const Atoll__Image__V1__SourceRow *exact = storage_sources_find(&catalogue->sources, name);
    if (exact != NULL && storage_source_offers(exact, kind))
        return offer_image(catalogue, exact);
    for (size_t i = 0; i < catalogue->sources.count; i++) {
        const Atoll__Image__V1__SourceRow *source = catalogue->sources.rows[i];
        if (storage_source_offers(source, kind) && storage_template_is(source->id, name))
            return offer_image(catalogue, source);
    }
    return (struct storage_offer){.name = name, .content = STORAGE_IMPORT};
}

/* --- templates --- */

struct featured {
    const char *name; /* NULL ends the list */
    const char *title;
    const Atoll__Image__V1__SourceRow *source;
};

static const struct featured *list_featured(const struct storage_catalogue *catalogue)
{
    size_t count = 0;
    size_t capacity = 0;
    struct featured *list = atl_arena_grow(catalogue->arena, NULL, 0, &capacity, sizeof *list);
    for (size_t i = 0; i < catalogue->sources.count; i++) {
        const Atoll__Image__V1__SourceRow *source = catalogue->sources.rows[i];
        const bool has_some =
            storage_source_offers(source, "templates") && source->settings->featured != NULL;
        char *rest = has_some ? atl_arena_strdup(catalogue->arena, source->settings->featured) : NULL;
        while (rest != NULL) {
            char *title = strsep(&rest, ",");
            const char *name = atl_text_trim(strsep(&title, "="));
            list[count++] = (struct featured){name, title ?: name, source};
            list = atl_arena_grow(catalogue->arena, list, count, &capacity, sizeof *list);
        }
    }
    list[count] = (struct featured){0};
    return list;
}

static const struct storage_stock *find_template_stock(const struct storage_catalogue *catalogue,
                                                       const char *wanted)
{
    const struct storage_stock *newest = NULL;
    for (size_t i = 0; i < catalogue->stock_count; i++) {
        const struct storage_stock *stock = &catalogue->stock[i];
        if (stock->content != STORAGE_VZTMPL || !atl_text_begins(stock->file, wanted) ||
            !storage_origin_fits(stock->origin, STORAGE_ORIGIN_TEMPLATES))
            continue;
        const char *name = storage_template_name(stock->file, catalogue->arena);
        if (name != NULL && storage_template_is(name, wanted) &&
            (newest == NULL || strverscmp(stock->file, newest->file) > 0))
            newest = stock;
    }
    return newest;
}

static struct storage_offer find_template(const struct storage_catalogue *catalogue, const char *name)
{
    struct storage_offer offer = {.name = name, .content = STORAGE_VZTMPL};
    for (const struct featured *item = list_featured(catalogue); item->name != NULL && offer.source == NULL;
         item++)
        if (storage_template_is(item->name, name))
            offer =
                (struct storage_offer){.name = item->name, .source = item->source, .content = STORAGE_VZTMPL};
    offer.stock = find_template_stock(catalogue, offer.name);
    for (size_t i = 0; i < catalogue->sources.count && offer.template == NULL; i++) {
        const Atoll__Image__V1__Index *index = catalogue->indexes[i];
        for (size_t k = 0; index != NULL && k < index->n_entry; k++) { /* the newest release comes last */
            if (!storage_template_is(index->entry[k]->name, offer.name))
                continue;
            offer.template = index->entry[k];
            offer.source = catalogue->sources.rows[i];
        }
    }
    return offer;
}

struct storage_offer storage_catalogue_find(const struct storage_catalogue *catalogue, const char *kind,
                                            const char *name)
{
    name = atl_text_lower(atl_arena_strdup(catalogue->arena, name));
    return strcmp(kind, "ct") == 0 ? find_template(catalogue, name) : find_image(catalogue, kind, name);
}

struct storage_offer storage_catalogue_find_file(const struct storage_catalogue *catalogue, const char *file)
{
    for (size_t i = 0; i < catalogue->sources.count; i++) {
        const Atoll__Image__V1__Index *index = catalogue->indexes[i];
        for (size_t k = 0; index != NULL && k < index->n_entry; k++)
            if (strcmp(storage_template_file(index->entry[k], catalogue->arena), file) == 0)
                return (struct storage_offer){.name = file,
                                              .source = catalogue->sources.rows[i],
                                              .template = index->entry[k],
                                              .content = STORAGE_VZTMPL};
    }
    return (struct storage_offer){.name = file, .content = STORAGE_VZTMPL};
}

/* --- downloads --- */

static const char *plan_template(const struct storage_offer *offer, Atoll__Image__V1__DownloadJob *job,
                                 struct atl_arena *arena)
{
    job->fetch->url = storage_url_join(offer->source->settings->url, offer->template->path, arena);
    job->fetch->checksum = offer->template->sha256;
    pb_image_fetch_set_size_bytes(job->fetch, offer->template->size_bytes);
    pb_image_download_job_set_unpacker(job, "xz");
    pb_image_download_job_set_repacks(job, true);
    pb_image_download_job_set_origin(job, STORAGE_ORIGIN_TEMPLATES);
    return storage_template_file(offer->template, arena);
}

static const char *plan_image(const struct storage_offer *offer, Atoll__Image__V1__DownloadJob *job,
                              struct atl_arena *arena)
{
    const Atoll__Image__V1__SourceSettings *settings = offer->source->settings;
    const char *ending = NULL;
    job->fetch->url = settings->url;
    job->fetch->checksum = settings->checksum;
    job->fetch->checksums = settings->checksum == NULL ? settings->checksums : NULL;
    job->origin = origin_of(settings, arena);
    pb_image_fetch_set_is_pattern(job->fetch, true);
    pb_image_download_job_set_unpacker(job, read_endings(offer->source, arena, &ending));
    pb_image_download_job_set_is_trusted(job, settings->checksum != NULL || settings->checksums != NULL);
    return name_file(offer->source, arena);
}

enum atl_code storage_catalogue_plan(const struct storage_catalogue *catalogue,
                                     const struct storage_offer *offer, const char *storage,
                                     Atoll__Image__V1__DownloadJob **ret_job, struct atl_error *err)
{
    struct atl_arena *arena = catalogue->arena;
    const bool is_template = offer->content == STORAGE_VZTMPL;
    struct storage_volume volume;
    const Atoll__Image__V1__SourceRow *named = storage_sources_find(&catalogue->sources, offer->name);
    if (offer->source == NULL && named != NULL && !storage_source_offers(named, named->type))
        return atl_fail(err, ATL_E_ABSENT, "image", "the source '%s' is disabled", offer->name);
    if (offer->source == NULL && named != NULL && strcmp(named->type, "iso") == 0)
        return atl_fail(err, ATL_E_ABSENT, "image", "'%s' is an ISO image; add '--kind iso'", offer->name);
    if (offer->source == NULL || (is_template && offer->template == NULL))
        return atl_fail(err, ATL_E_ABSENT, "image",
                        "the catalogue has no %s '%s'; 'atoll image list' shows the names and their kinds",
                        is_template                     ? "container template"
                        : offer->content == STORAGE_ISO ? "ISO image"
                                                        : "cloud image",
                        offer->name);
    auto job = pb_image_download_job_new(arena);
    job->fetch = pb_image_fetch_new(arena);
    pb_image_fetch_set_verb(job->fetch, "file");
    const char *file = is_template ? plan_template(offer, job, arena) : plan_image(offer, job, arena);
    ATL_TRY(storage_upload_name(offer->content, file, &volume, err));
    job->volid = atl_arena_format(arena, "%s:%s", storage, volume.name);
    pb_image_download_job_set_if_exists(job, "keep");
    *ret_job = job;
    return ATL_OK;
}

/* --- lists --- */

struct list {
    const struct storage_catalogue *catalogue;
    Atoll__Image__V1__ListReply *reply;
    size_t capacity;
};

static void add_row(struct list *list, const struct storage_offer *offer, const char *title, bool is_featured)
{
    struct atl_arena *arena = list->catalogue->arena;
    auto row = pb_image_image_new(arena);
    pb_image_image_set_id(row, offer->name);
    pb_image_image_set_kind(row, offer->content == STORAGE_VZTMPL ? "ct" : offer->source->type);
    pb_image_image_set_title(row, title ?: offer->name);
    row->source = offer->source->id;
    row->featured = is_featured;
    row->preset = offer->source->settings->preset;
    row->user = offer->source->settings->user;
    if (offer->template != NULL)
        pb_image_image_set_size(row, offer->template->size_bytes);
    if (offer->stock != NULL) {
        pb_image_image_set_volid(row, offer->stock->volid);
        pb_image_image_set_ctime(row, offer->stock->ctime);
    }
    pb_image_list_reply_add_entry(list->reply, arena, &list->capacity, row);
}

static bool is_featured(const struct featured *featured, const char *name)
{
    for (; featured->name != NULL; featured++)
        if (strcmp(featured->name, name) == 0)
            return true;
    return false;
}

static void add_templates(struct list *list)
{
    const struct storage_catalogue *catalogue = list->catalogue;
    const struct featured *featured = list_featured(catalogue);
    for (const struct featured *item = featured; item->name != NULL; item++) {
        struct storage_offer offer = find_template(catalogue, item->name);
        offer.name = item->name;
        if (offer.source != NULL)
            add_row(list, &offer, item->title, true);
    }
    for (size_t i = 0; i < catalogue->sources.count; i++) {
        const Atoll__Image__V1__Index *index = catalogue->indexes[i];
        for (size_t k = 0; index != NULL && k < index->n_entry; k++) {
            const Atoll__Image__V1__Template *template = index->entry[k];
            const struct storage_offer offer = {template->name, catalogue->sources.rows[i], template,
                                                STORAGE_VZTMPL,
                                                find_template_stock(catalogue, template->name)};
            if (!is_featured(featured, template->name))
                add_row(list, &offer, template->title, false);
        }
    }
}

Atoll__Image__V1__ListReply *storage_catalogue_list(const struct storage_catalogue *catalogue,
                                                    const char *kind)
{
    struct list list = {.catalogue = catalogue, .reply = pb_image_list_reply_new(catalogue->arena)};
    for (size_t i = 0; i < catalogue->sources.count; i++) {
        const Atoll__Image__V1__SourceRow *source = catalogue->sources.rows[i];
        if (strcmp(source->type, "templates") == 0 || !storage_source_offers(source, kind ?: source->type))
            continue;
        const struct storage_offer offer = offer_image(catalogue, source);
        add_row(&list, &offer, source->settings->title, true);
    }
    if (kind == NULL || strcmp(kind, "ct") == 0)
        add_templates(&list);
    return list.reply;
}

static Atoll__Image__V1__Appliance *describe_template(const Atoll__Image__V1__Template *template,
                                                      const char *server, struct atl_arena *arena)
{
    auto row = pb_image_appliance_new(arena);
    row->template_ = storage_template_file(template, arena);
    row->package = template->package;
    row->version = template->version;
    row->os = template->name;
    row->headline = template->title;
    row->description = atl_arena_format(arena, "%s, built on %s", template->title, template->version);
    row->source = storage_url_public(server, arena);
    row->location = storage_url_join(row->source, template->path, arena);
    row->size = template->size_bytes;
    pb_image_appliance_set_type(row, "lxc");
    pb_image_appliance_set_section(row, "system");
    pb_image_appliance_set_architecture(row, "amd64");
    return row;
}

Atoll__Image__V1__ListTemplatesReply *storage_catalogue_appliances(const struct storage_catalogue *catalogue)
{
    auto reply = pb_image_list_templates_reply_new(catalogue->arena);
    size_t capacity = 0;
    for (size_t i = 0; i < catalogue->sources.count; i++) {
        const Atoll__Image__V1__Index *index = catalogue->indexes[i];
        for (size_t k = 0; index != NULL && k < index->n_entry; k++)
            pb_image_list_templates_reply_add_entry(
                reply, catalogue->arena, &capacity,
                describe_template(index->entry[k], catalogue->sources.rows[i]->settings->url,
                                  catalogue->arena));
    }
    return reply;
}
