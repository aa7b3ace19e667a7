/* Paths of requests, the listings of the restore VM, and the rows of a reply. */
#include "listing.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/backup/v1/file_restore.msg.h"
#include "pure/base/text.h"
#include "pure/formats/utf8.h"

constexpr int REPLY_MAX_BYTES = 12 << 20;
constexpr int ROW_BYTES = 40;

static char *decode_base64(const char *text, struct atl_arena *arena)
{
    size_t length = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/");
    size_t padding = strspn(text + length, "=");
    if (text[length + padding] != '\0' || padding > 2 || (length + padding) % 4 != 0)
        return NULL;
    char *bytes = atl_arena_alloc(arena, length + 4);
    if (EVP_DecodeBlock((unsigned char *)bytes, (const unsigned char *)text, (int)(length + padding)) < 0)
        return NULL;
    bytes[length * 3 / 4] = '\0';
    return strlen(bytes) == length * 3 / 4 ? bytes : NULL;
}

enum atl_code backup_browse_path_decode(const char *filepath, struct atl_arena *arena, const char **ret_path,
                                        struct atl_error *err)
{
    char *rest = filepath[0] == '/' ? atl_arena_strdup(arena, filepath) : decode_base64(filepath, arena);
    if (!rest)
        return atl_fail(err, ATL_E_INVALID, "filepath", "filepath must be in base64, or begin with a slash");
    ATL_BUF_AT_EXIT struct atl_buf path = {0};
    atl_buf_text(&path, "");
    for (const char *name = strsep(&rest, "/"); name; name = strsep(&rest, "/"))
        if (*name)
            atl_buf_printf(&path, "%s%s", path.length ? "/" : "", name);
    if (!atl_pxar_path_is_valid(path.data))
        return atl_fail(err, ATL_E_INVALID, "filepath", "filepath must not contain '.' or '..' as a folder");
    *ret_path = atl_arena_strdup(arena, path.data);
    return ATL_OK;
}

const char *backup_browse_path_below(const char *path, const char *folder)
{
    size_t length = strlen(folder);
    if (strncmp(path, folder, length) != 0)
        return NULL;
    if (length == 0 || path[length] == '\0')
        return path + length;
    return path[length] == '/' ? path + length + 1 : NULL;
}

char *backup_browse_base64(const char *text, struct atl_arena *arena)
{
    char *encoded = atl_arena_alloc(arena, strlen(text) / 3 * 4 + 5);
    EVP_EncodeBlock((unsigned char *)encoded, (const unsigned char *)text, (int)strlen(text));
    return encoded;
}

char *backup_browse_readable(const char *name, struct atl_arena *arena)
{
    char *text = atl_arena_strdup(arena, name);
    for (size_t at = 0, length = strlen(text); at < length;) {
        size_t step = atl_utf8_step(text + at, length - at);
        if (step == 0 || (unsigned char)text[at] < ' ' || text[at] == 0x7f)
            text[at] = '?';
        at += step ? step : 1;
    }
    return text;
}

enum atl_code backup_browse_listing_add(struct backup_browse_listing *listing, const char *name,
                                        const struct atl_pxar_entry *entry, struct atl_error *err)
{
    static const char letters[] = "hpcfdfbffflfsfff"; /* by enum atl_pxar_kind */
    struct atl_arena *arena = listing->arena;
    auto row = pb_backup_file_list_row_new(arena);
    ATL_FREE_AT_EXIT char *path = atl_format("/%s%s%s", listing->folder, *listing->folder ? "/" : "", name);
    row->filepath = backup_browse_base64(path, arena);
    row->text = backup_browse_readable(name, arena);
    row->type = atl_arena_strndup(arena, entry ? &letters[entry->kind & 15] : "v", 1);
    row->leaf = entry && entry->kind != ATL_PXAR_FOLDER;
    if (entry && entry->kind == ATL_PXAR_FILE && entry->size <= INT64_MAX)
        pb_backup_file_list_row_set_size(row, (int64_t)entry->size);
    if (entry && entry->mtime_s != 0)
        pb_backup_file_list_row_set_mtime(row, entry->mtime_s);
    listing->size_bytes += strlen(row->filepath) + strlen(name) + ROW_BYTES;
    if (listing->size_bytes > REPLY_MAX_BYTES)
        return atl_fail(err, ATL_E_LIMIT, NULL,
                        "the folder has too many entries to list; download it instead");
    pb_backup_file_list_reply_add_rows(listing->reply, arena, &listing->capacity, row);
    return ATL_OK;
}

enum atl_code backup_browse_listing_parse(struct backup_browse_listing *listing, const char *text,
                                          bool is_virtual, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    while (*text && code == ATL_OK) {
        char *at = NULL;
        struct atl_pxar_entry entry = {.kind = (enum atl_pxar_kind)(strtoul(text, &at, 16) >> 12 & 15)};
        entry.size = strtoull(at, &at, 10);
        entry.mtime_s = strtoll(at, &at, 10);
        const char *end = atl_text_begins(at, " ./") ? strchr(at + 3, '/') : NULL;
        if (!end || end == at + 3 || end[1] != '\n')
            return atl_fail(err, ATL_E_INVALID, NULL, "the folder in the backup is damaged");
        ATL_FREE_AT_EXIT char *name = atl_strndup(at + 3, (size_t)(end - at - 3));
        code = backup_browse_listing_add(listing, name, is_virtual ? NULL : &entry, err);
        text = end + 2;
    }
    return code;
}

static int compare_rows(const void *a, const void *b)
{
    const Atoll__Backup__V1__FileListRow *left = *(Atoll__Backup__V1__FileListRow *const *)a;
    const Atoll__Backup__V1__FileListRow *right = *(Atoll__Backup__V1__FileListRow *const *)b;
    return left->leaf != right->leaf ? left->leaf - right->leaf : strcmp(left->text, right->text);
}

void backup_browse_listing_sort(struct backup_browse_listing *listing)
{
    if (listing->reply->n_rows > 0)
        qsort(listing->reply->rows, listing->reply->n_rows, sizeof *listing->reply->rows, compare_rows);
}
