/* The habits of programs that write files, and the limits of files. */
#include "core/names.h"

#include <string.h>

#include "pure/formats/lines.h"
#include "pure/formats/utf8.h"

bool fs_path_is_draft(const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *rest = atl_text_after(slash != NULL ? slash + 1 : path, "sed");
    return rest != NULL && strlen(rest) == 6 && strpbrk(rest, ".-_") == NULL;
}

static bool is_secret_setting(const char *key)
{
    return atl_text_resembles(key, "cipassword") || strcmp(key, "env") == 0 || strcmp(key, "args") == 0 ||
           atl_text_after(key, "lxc.environment") != NULL;
}

/* Snapshots, pending changes and lines that are commented out count too, and so does an editor's binary copy.
 */
static bool may_hold_secret(const char *bytes, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_lines lines;
    if (atl_lines_init(&lines, bytes, size, &arena, NULL) != ATL_OK)
        return true;
    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        char *key = NULL;
        char *value = NULL;
        (void)atl_text_pair(atl_text_trim(line + strspn(line, "# \t")), &key, &value);
        if (is_secret_setting(atl_text_lower(key)))
            return true;
    }
    return false;
}

/* Finds SCHEME://USER:PASSWORD@ anywhere, such as in http_proxy or in the address of a webhook. */
static bool has_url_with_password(const char *bytes, size_t size)
{
    const char *end = bytes + size;
    for (const char *at = bytes; (at = memmem(at, (size_t)(end - at), "://", 3)) != NULL;) {
        bool has_colon = false;
        for (at += 3; at < end && (unsigned char)*at > ' '; at++) {
            if (*at == '@' && has_colon)
                return true;
            has_colon |= *at == ':';
        }
    }
    return false;
}

bool fs_file_is_secret(const char *path, const char *bytes, size_t size)
{
    /* The records of the bin and of deleted guests hold settings in forms of their own. */
    if (atl_mount_path_is_secret(path) || atl_text_after(path, "bin/") != NULL ||
        atl_text_after(path, "retired/") != NULL)
        return true;
    const bool is_of_guest = atl_text_after(path, "nodes/") != NULL &&
                             (strstr(path, "/qemu-server/") != NULL || strstr(path, "/lxc/") != NULL);
    if (bytes == NULL || size == 0)
        return false;
    return (is_of_guest && may_hold_secret(bytes, size)) || has_url_with_password(bytes, size);
}

size_t fs_path_bytes_max(const char *path)
{
    if (strcmp(path, "user.cfg") == 0 || strcmp(path, "priv/shadow.cfg") == 0 ||
        strcmp(path, "priv/token.cfg") == 0)
        return 7680 << 10;
    return strcmp(path, "firewall/cluster.fw") == 0 ? 4 << 20 : 1 << 20;
}

bool fs_unlink_is_replacement(const char *program)
{
    return strcmp(program, "mv") == 0 || strcmp(program, "install") == 0 || strcmp(program, "cp") == 0 ||
           strcmp(program, "tar") == 0 || strcmp(program, "git") == 0;
}

bool fs_rename_is_replacement(const char *program, const char *from, const char *to)
{
    const char *suffix = atl_text_after(to, from);
    return suffix != NULL &&
           (strcmp(suffix, "~") == 0 || strcmp(program, "sed") == 0 || strcmp(program, "perl") == 0);
}

bool fs_has_other_encoding(const char *bytes, size_t from, size_t to)
{
    for (int i = 0; i < 3 && from > 0 && from < to && ((unsigned char)bytes[from] & 0xc0) == 0x80; i++)
        from++;
    const size_t fault = from + atl_utf8_span(bytes + from, strnlen(bytes + from, to - from));
    bool is_cut = fault < to && to - fault < 4 && (unsigned char)bytes[fault] >= 0xc2;
    for (size_t i = fault + 1; is_cut && i < to; i++)
        is_cut = ((unsigned char)bytes[i] & 0xc0) == 0x80;
    return fault < to && !is_cut;
}
