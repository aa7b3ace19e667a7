/* Fuzzes the pxar reader. The input is both the archive and its payload stream. */
#include "backup/format/catalog.h"
#include "pxar_memory.h"

constexpr int ENTRIES_MAX = 64;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum atl_code check_entry(const struct atl_pxar_entry *entry, void *, struct atl_error *)
{
    atl_assert(atl_pxar_path_is_valid(entry->path) && entry->mode <= 07777);
    atl_assert(entry->kind != ATL_PXAR_HARDLINK || atl_pxar_path_is_valid(entry->link));
    return ATL_OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    const struct atl_pxar_sink sink = {memory_write, &output};
    atl_buf_add(&input, data, size);
    ATL_PXAR_READER_AT_EXIT struct atl_pxar_reader *reader = memory_reader_new(&input, &input);
    ATL_PXAR_READER_AT_EXIT struct atl_pxar_reader *finder = atl_pxar_reader_copy(reader);
    ATL_PXAR_WRITER_AT_EXIT struct atl_pxar_writer *writer = atl_pxar_writer_new(&sink, true);
    ATL_CATALOG_AT_EXIT struct atl_catalog *catalog = atl_catalog_new(&sink, "root");
    const struct atl_pxar_entry *entry = NULL;
    bool is_writing = true;
    for (int i = 0; i < ENTRIES_MAX && atl_pxar_next(reader, &entry, NULL) == ATL_OK && entry != NULL; i++) {
        char content[64];
        size_t got = 0;
        struct atl_pxar_entry copy = *entry;
        copy.is_reference = true;
        (void)check_entry(entry, NULL, NULL);
        is_writing = is_writing && atl_pxar_add(writer, &copy, NULL) == ATL_OK &&
                     atl_catalog_add(catalog, &copy, NULL) == ATL_OK;
        (void)atl_pxar_list(finder, entry->path, check_entry, NULL, NULL);
        if (atl_pxar_read(reader, content, sizeof content, &got, NULL) != ATL_OK)
            break;
        atl_assert(got <= entry->size);
    }
    return 0;
}
