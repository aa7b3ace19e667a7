/* Reads and changes the sources of the catalogue; see sources.h. */
#include "core/download/sources.h"

#include <string.h>

#include "atoll/image/v1/catalogue.msg.h"
#include "pure/array.h"
#include "pure/lines.h"
#include "pure/url.h"

static Atoll__Image__V1__Source *source_of(const struct atl_section *section)
{
    return (Atoll__Image__V1__Source *)section->message;
}

static Atoll__Image__V1__SourceSettings *merge_settings(const Atoll__Image__V1__SourceSettings *base,
                                                        const Atoll__Image__V1__SourceSettings *changes,
                                                        struct atl_arena *arena)
{
    Atoll__Image__V1__SourceSettings *merged = pb_image_source_settings_new(arena);
    if (base != NULL)
        atl_message_merge(&atl_msg_image_v1_SourceSettings, &merged->base, &base->base, arena);
    if (changes != NULL)
        atl_message_merge(&atl_msg_image_v1_SourceSettings, &merged->base, &changes->base, arena);
    return merged;
}

static struct atl_section *find_section(struct atl_section *sections, size_t count, const char *id)
{
    return ATL_FIND(sections, count, name, id);
}

static void add_row(struct storage_sources *sources, const Atoll__Image__V1__Source *source, bool is_builtin,
                    struct atl_arena *arena)
{
    Atoll__Image__V1__SourceRow *row = pb_image_source_row_new(arena);
    row->type = source->type;
    row->id = source->id;
    row->settings = merge_settings(source->settings, NULL, arena);
    row->builtin = is_builtin;
    row->digest = sources->digest;
    sources->rows[sources->count++] = row;
}

enum atl_code storage_sources_read(const char *builtin, const char *text, size_t length,
                                   struct atl_arena *arena, struct storage_sources *ret_sources,
                                   struct atl_error *err)
{
    const struct atl_message *table = &atl_msg_image_v1_Source;
    struct storage_sources sources = {.digest = atl_arena_alloc(arena, ATL_DIGEST_SIZE)};
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    struct atl_section *shipped = NULL;
    size_t shipped_count = 0;
    if (atl_sections_decode(table, "type", "id", builtin, strlen(builtin), arena, &shipped, &shipped_count,
                            NULL) != ATL_OK ||
        atl_sections_decode(table, "type", "id", text, length, arena, &sources.sections,
                            &sources.section_count, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, STORAGE_SOURCES_FILE " is not a text file");
    atl_digest(text, length, sources.digest);
    sources.rows = atl_arena_array(arena, Atoll__Image__V1__SourceRow *, shipped_count + STORAGE_SOURCES_MAX);
    for (size_t i = 0; i < sources.section_count && sources.count < STORAGE_SOURCES_MAX; i++) {
        const struct atl_section *section = &sources.sections[i];
        if (find_section(shipped, shipped_count, section->name) == NULL &&
            storage_sources_find(&sources, section->name) == NULL &&
            atl_validate(table, section->message, errors) == ATL_OK)
            add_row(&sources, source_of(section), false, arena);
        errors->count = 0;
    }
    for (size_t i = 0; i < shipped_count; i++) {
        const struct atl_section *own =
            find_section(sources.sections, sources.section_count, shipped[i].name);
        Atoll__Image__V1__Source *source = source_of(&shipped[i]);
        source->settings =
            merge_settings(source->settings, own != NULL ? source_of(own)->settings : NULL, arena);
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
        const struct atl_section *section = find_section(sources->sections, sources->section_count, id);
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

/* Writes the files with this source in place of the sections that have its id. NULL removes them. */
static void write_sources(const struct storage_sources *sources, const char *id,
                          Atoll__Image__V1__Source *source, struct atl_arena *arena,
                          struct storage_source_files *out)
{
    struct atl_section *sections = atl_arena_array(arena, struct atl_section, sources->section_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < sources->section_count; i++) {
        const bool is_replaced = strcmp(sources->sections[i].name, id) == 0;
        if (is_replaced && source == NULL)
            continue;
        sections[count] = sources->sections[i];
        if (is_replaced)
            sections[count].message = &ATL_STEAL(source)->base;
        count++;
    }
    if (source != NULL)
        sections[count++] = (struct atl_section){.name = id, .message = &source->base};
    for (size_t i = 0; i < count; i++)
        split_passwords(&sections[i], arena, &out->passwords);
    atl_sections_encode(&atl_msg_image_v1_Source, "type", "id", sections, count, &out->sources);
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

enum atl_code storage_sources_add(const struct storage_sources *sources,
                                  const Atoll__Image__V1__CreateSourceRequest *request,
                                  struct atl_arena *arena, struct storage_source_files *out,
                                  struct atl_error *err)
{
    Atoll__Image__V1__Source source = pb_image_source();
    source.type = request->type;
    source.id = request->id;
    source.settings = merge_settings(request->settings, NULL, arena);
    if (storage_sources_find(sources, request->id) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "id", "source '%s' already exists", request->id);
    if (sources->section_count >= STORAGE_SOURCES_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "a cluster can have up to %d sources", STORAGE_SOURCES_MAX);
    ATL_TRY(check_source(&source, err));
    write_sources(sources, request->id, &source, arena, out);
    return ATL_OK;
}

static enum atl_code delete_settings(Atoll__Image__V1__SourceSettings *settings, const char *names,
                                     struct atl_arena *arena, struct atl_error *err)
{
    char *rest = atl_arena_strdup(arena, names ?: "");
    for (char *name = atl_text_item(&rest, ",;"); name != NULL; name = atl_text_item(&rest, ",;")) {
        if (atl_message_field(&atl_msg_image_v1_SourceSettings, name) == NULL)
            return atl_fail(err, ATL_E_INVALID, "delete", "a source has no setting '%s'", name);
        (void)atl_message_clear(&atl_msg_image_v1_SourceSettings, &settings->base,
                                name); /* it may be unset */
    }
    return ATL_OK;
}

enum atl_code storage_sources_change(const struct storage_sources *sources,
                                     const Atoll__Image__V1__UpdateSourceRequest *request,
                                     struct atl_arena *arena, struct storage_source_files *out,
                                     struct atl_error *err)
{
    const Atoll__Image__V1__SourceRow *row = storage_sources_find(sources, request->id);
    const struct atl_section *own = find_section(sources->sections, sources->section_count, request->id);
    if (row == NULL)
        return atl_fail(err, ATL_E_ABSENT, "id", "source '%s' does not exist", request->id);
    Atoll__Image__V1__SourceSettings *kept =
        merge_settings(own != NULL ? source_of(own)->settings : NULL, NULL, arena);
    enum atl_code code = atl_digest_check(sources->digest, request->digest, err);
    if (code == ATL_OK)
        code = delete_settings(kept, request->delete_, arena, err);
    Atoll__Image__V1__Source source = pb_image_source();
    source.type = row->type;
    source.id = row->id;
    source.settings = merge_settings(kept, request->settings, arena);
    if (code == ATL_OK && !row->builtin)
        code = check_source(&source, err);
    if (code == ATL_OK)
        write_sources(sources, row->id, &source, arena, out);
    return code;
}

enum atl_code storage_sources_remove(const struct storage_sources *sources, const char *id,
                                     struct atl_arena *arena, struct storage_source_files *out,
                                     struct atl_error *err)
{
    if (find_section(sources->sections, sources->section_count, id) != NULL) {
        write_sources(sources, id, NULL, arena, out);
        return ATL_OK;
    }
    if (storage_sources_find(sources, id) != NULL)
        return atl_fail(err, ATL_E_INVALID, "id", "source '%s' is built in; set disable to hide it", id);
    return atl_fail(err, ATL_E_ABSENT, "id", "source '%s' does not exist", id);
}
