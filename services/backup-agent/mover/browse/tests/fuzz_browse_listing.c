/* Any bytes as the path of a request, and as a listing of the restore VM. */
#include <string.h>

#include "../listing.h"
#include "atoll/backup/v1/file_restore.msg.h"
#include "pure/formats/utf8.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text = atl_arena_strndup(&arena, (const char *)data, size), *path = "", *again = NULL;
    if (backup_browse_path_decode(text, &arena, &path, NULL) == ATL_OK && *path) {
        const char *encoded = backup_browse_base64(atl_arena_format(&arena, "/%s", path), &arena);
        atl_assert(backup_browse_path_decode(encoded, &arena, &again, NULL) == ATL_OK &&
                   strcmp(path, again) == 0);
    }
    struct backup_browse_listing listing = {&arena, "disk", pb_backup_file_list_reply_new(&arena), 0, 0};
    if (backup_browse_listing_parse(&listing, text, false, NULL) == ATL_OK)
        backup_browse_listing_sort(&listing);
    for (size_t i = 0; i < listing.reply->n_rows; i++)
        atl_assert(atl_utf8_valid(listing.reply->rows[i]->text, strlen(listing.reply->rows[i]->text)));
    return 0;
}
