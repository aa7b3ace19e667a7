/* Reads and changes the sources of the catalogue. */
#include "core/images/sources.h"

#include <string.h>

#include "atoll/image/v1/catalogue.msg.h"
#include "pure/base/array.h"
#include "pure/formats/url.h"

static const struct atl_collection collection = {.path = STORAGE_SOURCES_FILE,
                                                 .deletes_first = true,
                                                 .table = &atl_msg_image_v1_Source,
                                                 .noun = "source",
                                                 .count_max = STORAGE_SOURCES_MAX};

static Atoll__Image__V1__Source *source_of(const struct atl_section *section)
{
    return (Atoll__Image__V1__Source *)section->message;
}

static Atoll__Image__V1__SourceSettings *merge_settings(const Atoll__Image__V1__SourceSettings *base,
                                                        const Atoll__Image__V1__SourceSettings *changes,
                                                        struct atl_arena *arena)
{
    auto merged = pb_image_source_settings_new(arena);
    if (base != NULL)
        atl_message_merge(&atl_msg_image_v1_SourceSettings, &merged->base, &base->base, arena);
    if (changes != NULL)
        atl_message_merge(&atl_msg_image_v1_SourceSettings, &merged->base, &changes->base, arena);
    if (changes != NULL && changes->url != NULL && changes->checksum == NULL)
        merged->checksum = NULL; /* it was the sum of another file */
    return merged;
}

static void add_row(struct storage_sources *sources, const Atoll__Image__V1__Source *source, bool is_builtin,
                    struct atl_arena *arena)
{
    auto row = pb_image_source_row_new(arena);
    row->type = source->type;
    row->id = source->id;
    row->settings = merge_settings(source->settings, NULL, arena);
    row->builtin = is_builtin;
    row->digest = atl_arena_strdup(arena, sources->file.digest);
    sources->rows[sources->count++] = row;
}

enum atl_code storage_sources_read(const char *builtin, const char *text, size_t length,
                                   struct atl_arena *arena, struct storage_sources *ret_sources,
                                   struct atl_error *err)
{
    struct storage_sources sources = {.file = {.collection = &collection, .arena = arena}};
    struct atl_objects shipped = {.collection = &collection, .arena = arena};
    ATL_TRY(atl_objects_read(&shipped, builtin, strlen(builtin), err));
    ATL_TRY(atl_objects_read(&sources.file, text, length, err));

    sources.rows = atl_arena_array(arena, Atoll__Image__V1__SourceRow *, shipped.count + STORAGE_SOURCES_MAX);
    for (size_t i = 0; i < sources.file.count && sources.count < STORAGE_SOURCES_MAX; i++) {
        const struct atl_section *section = &sources.file.items[i];
        if (atl_objects_find(&shipped, section->name) == NULL &&
            storage_sources_find(&sources, section->name) == NULL &&
            atl_validate(collection.table, section->message, NULL) == ATL_OK)
            add_row(&sources, source_of(section), false, arena);
    }

    for (size_t i = 0; i < shipped.count; i++) {
        const Atoll__Image__V1__Source *own = atl_objects_get(&sources.file, shipped.items[i].name);
        Atoll__Image__V1__Source *source = source_of(&shipped.items[i]);
        source->settings = merge_settings(source->settings, own != NULL ? own->settings : NULL, arena);
        add_row(&sources, source, true, arena);
    }
    *ret_sources = sources;
    return ATL_OK;
}

Atoll__Image__V1__SourceRow *storage_sources_find(const struct storage_sources *sources, const char *id)
{
    return ATL_FIND_POINTER(sources->rows, sources->count, id, id);
}

bool storage_source_offers(const Atoll__Image__V1__SourceRow *source, const char *type)
{
    return strcmp(source->type, type) == 0 && source->settings->url != NULL && !source->settings->disable;
}

/* --- passwords --- */

/* A password belongs to one address, so a changed URL in images.cfg does not get it. */
static void restore_url(Atoll__Image__V1__SourceSettings *settings, char *url, struct atl_arena *arena)
{
    const char *masked = atl_url_mask_password(url, arena);
    if (settings == NULL)
        return;
    if (settings->url != NULL && strcmp(settings->url, masked) == 0)
        settings->url = url;
    if (settings->checksums != NULL && strcmp(settings->checksums, masked) == 0)
        settings->checksums = url;
}

void storage_sources_add_passwords(struct storage_sources *sources, const char *passwords,
                                   struct atl_arena *arena)
{
    char *rest = atl_arena_strdup(arena, passwords);
    for (char *url = strsep(&rest, "\n"); url != NULL; url = strsep(&rest, "\n")) {
        const char *id = strsep(&url, " ");
        const Atoll__Image__V1__SourceRow *row = storage_sources_find(sources, id);
        const struct atl_section *section = atl_objects_find(&sources->file, id);
        if (url != NULL && row != NULL)
            restore_url(row->settings, url, arena);
        if (url != NULL && section != NULL)
            restore_url(source_of(section)->settings, url, arena);
    }
}

void storage_source_mask(Atoll__Image__V1__SourceSettings *settings, struct atl_arena *arena)
{
    settings->url = atl_url_mask_password(settings->url, arena);
    settings->checksums = atl_url_mask_password(settings->checksums, arena);
}

/* Gives the section a copy of its source with masks, and appends the whole URLs. */
static void split_passwords(struct atl_section *section, struct atl_arena *arena, struct atl_buf *passwords)
{
    const Atoll__Image__V1__SourceSettings *whole = source_of(section)->settings;
    if (whole == NULL)
        return;
    Atoll__Image__V1__Source *masked = atl_arena_copy(arena, source_of(section), sizeof *masked);
    masked->settings = merge_settings(whole, NULL, arena);
    storage_source_mask(masked->settings, arena);
    section->message = &masked->base;
    if (whole->url != NULL && strcmp(whole->url, masked->settings->url) != 0)
        atl_buf_printf(passwords, "%s %s\n", section->name, whole->url);
    if (whole->checksums != NULL && strcmp(whole->checksums, masked->settings->checksums) != 0)
        atl_buf_printf(passwords, "%s %s\n", section->name, whole->checksums);
}

/* --- changes --- */

static void write_sources(struct atl_objects file, struct storage_source_files *out)
{
    if (file.count > 0)
        file.items = atl_arena_copy(file.arena, file.items, file.count * sizeof *file.items);
    for (size_t i = 0; i < file.count; i++)
        split_passwords(&file.items[i], file.arena, &out->passwords);
    atl_objects_write(&file, &out->sources);
}

static enum atl_code check_source(const Atoll__Image__V1__Source *source, struct atl_error *err)
{
    const Atoll__Image__V1__SourceSettings *settings = source->settings;
    if (settings->url == NULL)
        return atl_fail(err, ATL_E_INVALID, "url", "a source needs a URL");
    if (strcmp(source->type, "vm") == 0 && settings->checksum == NULL && settings->checksums == NULL)
        return atl_fail(err, ATL_E_INVALID, "checksums", "a cloud image needs checksums or checksum");
    return ATL_OK;
}

/* Makes the file agree with the rows, which also have the built-in sources and lack the faulty ones. */
static enum atl_code prepare_section(struct atl_objects *file, const Atoll__Image__V1__SourceRow *row,
                                     const struct atl_change *change, struct atl_error *err)
{
    const bool has_section = atl_objects_find(file, change->id) != NULL;
    if (row != NULL && !has_section && change->verb == ATL_DELETE)
        return atl_fail(err, ATL_E_INVALID, "id", "source '%s' is built in; set disable to hide it", row->id);
    if (row != NULL && !has_section)
        (void)atl_objects_add(file, row->type, row->id);

    while (row == NULL && change->verb != ATL_DELETE && atl_objects_find(file, change->id) != NULL)
        atl_objects_remove(file, atl_objects_find(file, change->id));
    return ATL_OK;
}

enum atl_code storage_sources_change(const struct storage_sources *sources, struct atl_change *change,
                                     struct storage_source_files *out, struct atl_error *err)
{
    struct atl_objects file = sources->file;
    change->id = atl_message_text(change->table, change->input, "id", file.arena);
    const Atoll__Image__V1__SourceRow *row = storage_sources_find(sources, change->id);
    ATL_TRY(prepare_section(&file, row, change, err));
    ATL_TRY(atl_objects_change(&file, change, err));
    if (change->after != NULL && (row == NULL || !row->builtin))
        ATL_TRY(check_source(change->after, err));

    /* A second section with the id would take the place of the first. */
    for (size_t i = file.count; i > 0; i--)
        if (strcmp(file.items[i - 1].name, change->id) == 0 && file.items[i - 1].message != change->after)
            atl_objects_remove(&file, &file.items[i - 1]);
    write_sources(file, out);
    return ATL_OK;
}
