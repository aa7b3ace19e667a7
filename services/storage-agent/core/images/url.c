/* Splits URLs and HTTP headers; see url.h. */
#include "core/images/url.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/url.h"
#include "pure/formats/utf8.h"

constexpr int NAME_MAX_BYTES = 255;

struct parts {
    int scheme_length; /* with "://" */
    const char *host;
    const char *path;
    const char *end; /* of the path */
};

static struct parts split(const char *url)
{
    const char *mark = strstr(url, "://");
    const char *authority = mark != NULL ? mark + 3 : url;
    const char *path = authority + strcspn(authority, "/?#");
    const char *at = memrchr(authority, '@', (size_t)(path - authority));
    return (struct parts){.scheme_length = (int)(authority - url),
                          .host = at != NULL ? at + 1 : authority,
                          .path = path,
                          .end = path + strcspn(path, "?#")};
}

char *storage_url_public(const char *url, struct atl_arena *arena)
{
    const struct parts parts = split(url);
    return atl_arena_format(arena, "%.*s%.*s", parts.scheme_length, url, (int)(parts.end - parts.host),
                            parts.host);
}

char *storage_url_origin(const char *url, struct atl_arena *arena)
{
    const struct parts parts = split(url);
    return atl_arena_format(arena, "%.*s%.*s", parts.scheme_length, url, (int)(parts.path - parts.host),
                            parts.host);
}

char *storage_url_folder(const char *url, struct atl_arena *arena)
{
    const struct parts parts = split(url);
    const char *slash = memrchr(parts.path, '/', (size_t)(parts.end - parts.path));
    return atl_arena_format(arena, "%.*s/", (int)((slash ?: parts.path) - url), url);
}

static char *decode(const char *text, size_t length, struct atl_arena *arena)
{
    char *decoded = atl_arena_alloc(arena, length + 1);
    for (size_t from = 0, to = 0; from < length; from++, to++) {
        const int byte = atl_url_read_escape(text + from, length - from);
        decoded[to] = byte >= 0x10 ? (char)byte : text[from]; /* NUL and line ends stay escaped */
        from += byte >= 0x10 ? 2 : 0;
    }
    return decoded;
}

char *storage_url_name(const char *url, struct atl_arena *arena)
{
    const struct parts parts = split(url);
    const char *slash = memrchr(parts.path, '/', (size_t)(parts.end - parts.path));
    const char *name = slash != NULL ? slash + 1 : parts.end;
    return decode(name, (size_t)(parts.end - name), arena);
}

char *storage_url_join(const char *base, const char *path, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf url = {0};
    atl_buf_printf(&url, "%s%s", base, atl_text_ends(base, "/") ? "" : "/");
    atl_url_add_escaped(&url, path, ATL_URL_UNRESERVED "/*");
    return atl_arena_strdup(arena, url.data);
}

/* Reads a token or a quoted string, and moves *at behind it. */
static char *read_value(const char **at, char *value)
{
    const char *c = *at;
    const bool is_quoted = *c == '"';
    size_t length = 0;
    for (c += is_quoted; *c != '\0' && strchr(is_quoted ? "\"" : ",;", *c) == NULL; c++) {
        c += is_quoted && c[0] == '\\' && c[1] != '\0';
        value[length++] = *c;
    }
    value[length] = '\0';
    *at = c + (*c != '\0');
    return value;
}

char *storage_header_parameter(const char *header, const char *name, struct atl_arena *arena)
{
    char *value = atl_arena_alloc(arena, strlen(header) + 1);
    for (const char *at = header; *at != '\0';) {
        const char *key = at + strspn(at, " \t,;");
        const size_t length = strcspn(key, " \t,;=");
        at = key + length + strspn(key + length, " \t");
        if (*at != '=')
            continue;
        at += 1 + strspn(at + 1, " \t");
        (void)read_value(&at, value);
        if (length == strlen(name) && strncasecmp(key, name, length) == 0)
            return value;
    }
    return NULL;
}

static char *name_in_header(const char *disposition, struct atl_arena *arena)
{
    const char *extended = storage_header_parameter(disposition, "filename*", arena); /* UTF-8''a%20b */
    const char *encoded = extended != NULL ? strrchr(extended, '\'') : NULL;
    if (encoded != NULL)
        return decode(encoded + 1, strlen(encoded + 1), arena);
    return storage_header_parameter(disposition, "filename", arena);
}

char *storage_download_name(const char *disposition, const char *url, struct atl_arena *arena)
{
    char *name = disposition != NULL ? name_in_header(disposition, arena) : NULL;
    if (name == NULL || name[0] == '\0')
        name = storage_url_name(url, arena);
    const bool is_text = atl_utf8_valid(name, strlen(name));
    for (char *c = name; *c != '\0'; c++) {
        if (*c == '/' || *c == '\\')
            name = c + 1;
        else if ((unsigned char)*c < 0x20 || *c == 0x7f || ((unsigned char)*c >= 0x80 && !is_text))
            *c = '_';
    }
    return name[0] != '\0' && strlen(name) <= NAME_MAX_BYTES ? name : NULL;
}

static bool read_number(const char **at, char end, uint64_t *ret_value)
{
    char text[ATL_NUMBER_MAX] = "";
    const size_t length = strspn(*at, "0123456789");
    if (length >= sizeof text || (*at)[length] != end)
        return false;
    memcpy(text, *at, length);
    *at += length + (end != '\0');
    return atl_uint_from_text(text, ret_value);
}

bool storage_header_range(const char *header, uint64_t *ret_first, uint64_t *ret_total)
{
    static const char unit[] = "bytes ";
    uint64_t last = 0;
    if (header == NULL || strncasecmp(header, unit, strlen(unit)) != 0)
        return false;
    const char *at = header + strlen(unit);
    *ret_total = 0;
    return read_number(&at, '-', ret_first) && read_number(&at, '/', &last) &&
           (strcmp(at, "*") == 0 || read_number(&at, '\0', ret_total));
}
