/* Escapes texts for URLs, and masks passwords in them. */
#include "pure/formats/url.h"

#include <string.h>

#include "pure/base/number.h"

/*
 * Returns the '@' before the host, or NULL. People forget to encode '/', '?' and '#' in a password. The text
 * then looks like a host with a port that is not a number.
 */
static const char *find_end(const char *authority)
{
    const size_t length = strcspn(authority, "/?#");
    const char *end = memrchr(authority, '@', length);
    const char *colon = memchr(authority, ':', length);
    if (end != NULL || colon == NULL || authority[0] == '[')
        return end;
    const size_t digits = strspn(colon + 1, "0123456789");
    return digits > 0 && colon + 1 + digits == authority + length ? NULL : strrchr(authority, '@');
}

char *atl_url_mask_password(const char *url, struct atl_arena *arena)
{
    if (url == NULL)
        return NULL;
    const char *mark = strstr(url, "://");
    const char *end = mark != NULL ? find_end(mark + 3) : NULL;
    if (end == NULL)
        return atl_arena_strdup(arena, url);
    const char *colon = memchr(mark + 3, ':', (size_t)(end - mark - 3));
    const char *secret = colon != NULL && colon + 1 < end ? colon + 1 : mark + 3;
    return atl_arena_format(arena, "%.*s" ATL_URL_MASK "%s", (int)(secret - url), url, end);
}

void atl_url_add_escaped(struct atl_buf *out, const char *text, const char *kept)
{
    for (const unsigned char *at = (const unsigned char *)text; *at != '\0'; at++) {
        const bool is_letter = (*at | 0x20) >= 'a' && (*at | 0x20) <= 'z';
        if (is_letter || (*at >= '0' && *at <= '9') || strchr(kept, *at) != NULL)
            atl_buf_char(out, (char)*at);
        else
            atl_buf_printf(out, "%%%02X", *at);
    }
}

char *atl_url_escape(const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    atl_url_add_escaped(&out, text, ATL_URL_UNRESERVED);
    return atl_arena_strdup(arena, out.data ?: "");
}

int atl_url_read_escape(const char *text, size_t length)
{
    const int high = length >= 3 && text[0] == '%' ? atl_hex_value(text[1]) : -1;
    const int low = high >= 0 ? atl_hex_value(text[2]) : -1;
    return low >= 0 ? high * 16 + low : -1;
}

char *atl_url_unescape(char *text)
{
    char *to = strchrnul(text, '%');
    for (const char *from = to; *from != '\0'; to++) {
        const int byte = atl_url_read_escape(from, 3);
        *to = byte > 0 ? (char)byte : *from;
        from += byte > 0 ? 3 : 1;
    }
    *to = '\0';
    return text;
}

bool atl_url_unescape_strictly(char *text)
{
    char *to = text;
    for (const char *from = text; *from != '\0'; to++) {
        const bool is_escape = *from == '%';
        const int byte = is_escape ? atl_url_read_escape(from, 3) : (unsigned char)*from;
        if (byte < ' ' || byte == 0x7f)
            return false;
        *to = (char)byte;
        from += is_escape ? 3 : 1;
    }
    *to = '\0';
    return true;
}
