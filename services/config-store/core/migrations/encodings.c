/* Converts the files that Atoll parses to UTF-8. The formats 1 to 5 also allowed UTF-16 and Windows-1252. */
#include <string.h>

#include "core/migrations/migrations.h"
#include "pure/base/buf.h"
#include "pure/config/file_kinds.h"
#include "pure/formats/lines.h"
#include "pure/formats/utf8.h"

/* Atoll refuses nothing in priv/, but it reads these secrets as text. */
static const char *const secrets[] = {"priv/notifications.cfg", "priv/shadow.cfg",
                                      "priv/token.cfg",         "priv/ceph/*",
                                      "priv/storage/*",         "priv/zfs/*"};

static bool is_read_as_text(const char *path)
{
    for (size_t i = 0; i < ATL_COUNT(secrets); i++)
        if (atl_path_matches(secrets[i], path))
            return true;
    return atl_file_must_be_utf8(path);
}

/* Without a byte-order mark, the zero halves of the first two characters show UTF-16. */
static const char *find_wide_encoding(const uint8_t *bytes, size_t size)
{
    if (size < 4)
        return NULL;
    if ((bytes[0] == 0xff && bytes[1] == 0xfe) || (bytes[0] != 0 && bytes[1] == 0 && bytes[3] == 0))
        return "UTF-16LE";
    if ((bytes[0] == 0xfe && bytes[1] == 0xff) || (bytes[0] == 0 && bytes[1] != 0 && bytes[2] == 0))
        return "UTF-16BE";
    return NULL;
}

/* Converts only the bytes that are not UTF-8, because a file may have been edited in both encodings. */
static char *convert_single_bytes(const char *bytes, size_t size, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const char *letters[256] = {0};
    for (size_t at = 0; at < size; at++) {
        const size_t good = atl_utf8_span(bytes + at, size - at);
        atl_buf_add(&out, bytes + at, good);
        if ((at += good) == size)
            break;
        const char **letter = &letters[(uint8_t)bytes[at]];
        *letter = *letter ?: atl_text_convert(bytes + at, 1, "WINDOWS-1252", arena)
                          ?: atl_text_convert(bytes + at, 1, "ISO-8859-1", arena);
        atl_buf_text(&out, *letter ?: "?");
    }
    return atl_arena_strndup(arena, out.data, out.length);
}

/* Returns the file as UTF-8, or NULL if it needs no conversion or has never been readable. */
static char *convert_file(const struct config_file *file, struct atl_arena *arena)
{
    const char *bytes = (const char *)file->bytes;
    const char *wide = find_wide_encoding(file->bytes, file->size);
    if (file->size == 0 || (bytes[file->size - 1] != '\x1a' && atl_text_is_utf8(bytes, file->size, NULL)))
        return NULL;
    char *text = wide != NULL                              ? atl_text_convert(bytes, file->size, wide, arena)
                 : memchr(bytes, '\0', file->size) == NULL ? convert_single_bytes(bytes, file->size, arena)
                                                           : NULL;
    for (size_t length = text != NULL ? strlen(text) : 0; length > 0 && text[length - 1] == '\x1a';)
        text[--length] = '\0'; /* the end mark of DOS */
    return text != NULL ? atl_text_decode(text, strlen(text), arena, NULL) : NULL;
}

void config_migrate_encodings(const struct config_tree *tree, struct config_ops *ops)
{
    for (size_t at = 0; at < tree->count; at++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const struct config_file *file = tree->files[at];
        const char *text = is_read_as_text(file->path) ? convert_file(file, &arena) : NULL;
        if (text != NULL && strlen(text) <= CONFIG_FILE_BYTES_MAX)
            config_ops_put_text(ops, file->path, text);
    }
}
