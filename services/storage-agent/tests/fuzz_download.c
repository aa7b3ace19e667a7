/* What servers send to a download, and the file of sources: no result may name a folder or break a URL. */
#include <string.h>

#include "core/images/address.h"
#include "core/images/catalogue.h"
#include "core/images/published.h"
#include "core/images/registry.h"
#include "core/images/templates.h"
#include "core/images/url.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_headers(const char *text, struct atl_arena *arena)
{
    uint64_t first = 0;
    uint64_t total = 0;
    const char *names[] = {storage_download_name(text, text, arena),
                           storage_listing_newest(text, "a*-*.img", arena)};
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        atl_assert(names[i] == NULL || strchr(names[i], '/') == NULL);
    atl_assert(strstr(text, "://") != text + strcspn(text, ":?") ||
               strchr(storage_url_public(text, arena), '?') == NULL);
    (void)storage_url_join(storage_url_folder(text, arena), text, arena);
    (void)storage_header_range(text, &first, &total);
    (void)storage_address_check("10.0.0.1", false, text, NULL);
}

static void read_registry(const char *text, size_t size, struct atl_arena *arena)
{
    struct storage_reference reference;
    struct storage_manifest manifest;
    if (storage_reference_parse(text, NULL, arena, &reference, NULL) == ATL_OK)
        atl_assert(strpbrk(text, "\"\\?# ") == NULL &&
                   strchr(storage_reference_file(&reference, "arm/v7", arena), '/') == NULL);
    if (storage_manifest_read(text, size, "amd64", arena, &manifest, NULL) == ATL_OK)
        atl_assert((manifest.selected.digest != NULL) != (manifest.count > 0));
    (void)storage_image_config_check(text, size, "amd64", NULL);
}

static void read_catalogue(const char *text, size_t size, struct atl_arena *arena)
{
    struct storage_catalogue catalogue = {.arena = arena};
    Atoll__Image__V1__Index *index = NULL;
    const char *path = NULL;
    if (storage_streams_path(text, size, arena, &path, NULL) == ATL_OK)
        atl_assert(strstr(path, "..") == NULL);
    const bool is_index = storage_streams_read(text, size, arena, &index, NULL) == ATL_OK;
    for (size_t i = 0; is_index && i < index->n_entry; i++)
        atl_assert(storage_file_name_ok(storage_template_file(index->entry[i], arena)));
    if (storage_sources_read("templates: t\n\turl https://t\n", text, size, arena, &catalogue.sources,
                             NULL) != ATL_OK)
        return;
    storage_sources_add_passwords(&catalogue.sources, text, arena);
    for (size_t i = 0; i < catalogue.sources.count; i++)
        storage_source_mask(catalogue.sources.rows[i]->settings, arena);
    catalogue.indexes = atl_arena_array(arena, Atoll__Image__V1__Index *, catalogue.sources.count);
    if (storage_source_offers(catalogue.sources.rows[catalogue.sources.count - 1], "templates"))
        catalogue.indexes[catalogue.sources.count - 1] = index;
    (void)storage_catalogue_list(&catalogue, NULL);
    (void)storage_catalogue_appliances(&catalogue);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char *text = atl_arena_alloc(&arena, size + 1);
    const char *checksum = NULL;
    memcpy(text, data, size);
    if (storage_checksum_find(data, size, "a.img", size % 2 == 0, &arena, &checksum, NULL) == ATL_OK)
        atl_assert(checksum[strspn(checksum, "0123456789abcdef")] == '\0');
    read_headers(text, &arena);
    read_registry(text, size, &arena);
    read_catalogue(text, size, &arena);
    return 0;
}
