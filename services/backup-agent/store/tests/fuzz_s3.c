/* Reads the input as an answer of a provider, as a header, and as the file of a ledger. */
#include <string.h>

#include "core/s3/layout.h"
#include "core/s3/ledger.h"
#include "io/xml_read.h"
#include "pure/base/text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Each key is safe as a path, and the search in the file finds each version again. */
static void check_ledger(const struct backup_s3_ledger *ledger, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    backup_s3_ledger_write(ledger, &text);
    for (size_t i = 0; i < ledger->objects.count; i++) {
        const struct backup_s3_object *object = ledger->objects.items[i].value;
        const struct backup_s3_object *found =
            backup_s3_ledger_seek(text.data, text.length, object->key, arena);
        struct backup_s3_name name;
        const enum backup_s3_kind kind = backup_s3_read_key(object->key, &name);
        atl_assert(strstr(object->key, "/../") == NULL);
        atl_assert(atl_text_is(object->id, found != NULL ? found->id : NULL));
        if (kind == BACKUP_S3_IS_FILE || kind == BACKUP_S3_IS_MANIFEST)
            atl_assert(strcmp(backup_s3_file_key(name.ns, &name.snapshot, atl_path_name(object->key)).text,
                              object->key) == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLEANUP(backup_s3_ledger_done) struct backup_s3_ledger ledger = {0};
    const char *header = atl_arena_strndup(&arena, (const char *)data, size);
    struct atl_xml *top = NULL;
    struct backup_s3_page page = {0};
    struct atl_error error = {0};
    atl_assert(strpbrk(backup_s3_word(header, &arena), " \n") == NULL);
    atl_assert(backup_s3_next_pause(&(struct backup_s3_retry){.tries_max = 1}, ATL_E_LIMIT, header, 255) <
               ATL_MINUTE);
    (void)backup_s3_ledger_seek((const char *)data, size, ".probe/a", &arena);
    backup_s3_ledger_read(&ledger, (const char *)data, size);
    if (atl_xml_read(data, size, &arena, &top, NULL) == ATL_OK &&
        backup_s3_read_page(top, strcmp(top->name, "ListBucketResult") != 0, &arena, &page, NULL) != ATL_OK)
        atl_assert(backup_s3_read_failure(404, top, &arena, &error) != ATL_OK);
    for (size_t i = 0; i < page.count; i++)
        backup_s3_ledger_observe(&ledger, &page.items[i]);
    check_ledger(&ledger, &arena);
    return 0;
}
