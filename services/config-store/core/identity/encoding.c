/* base64url and the escapes of URLs. */
#include "core/identity/encoding.h"

#include <string.h>

#include "pure/codec/codec.h"
#include "pure/formats/base64.h"

#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

static void replace_all(char *text, char from, char to)
{
    for (text = strchr(text, from); text != NULL; text = strchr(text, from))
        *text = to;
}

char *config_base64url(const void *bytes, size_t size, struct atl_arena *arena)
{
    char *text = atl_base64_encode(bytes, size, arena);
    text[strcspn(text, "=")] = '\0';
    replace_all(text, '+', '-');
    replace_all(text, '/', '_');
    return text;
}

struct atl_bytes config_base64url_decode(const char *text, struct atl_arena *arena)
{
    size_t length = text != NULL ? strspn(text, ALPHANUMERIC "-_") : 0;
    if (length == 0 || length % 4 == 1 || text[length + strspn(text + length, "=")] != '\0')
        return (struct atl_bytes){0};
    char *whole = atl_arena_format(arena, "%.*s%.*s", (int)length, text, (int)((4 - length % 4) % 4), "AA");
    replace_all(whole, '-', '+');
    replace_all(whole, '_', '/');
    ATL_BUF_AT_EXIT struct atl_buf decoded = {0};
    if (!atl_base64_decode(whole, &decoded))
        return (struct atl_bytes){0};
    uint8_t *bytes = atl_arena_alloc(arena, decoded.length + 1);
    memcpy(bytes, decoded.data, decoded.length);
    bytes[length * 3 / 4] = '\0';
    return (struct atl_bytes){.data = bytes, .size = length * 3 / 4};
}

const char *config_url_unescape(const char *text, struct atl_arena *arena)
{
    const char *form = atl_arena_format(arena, "text=%s", text);
    struct atl_param *params = NULL;
    size_t count = 0;
    return atl_form_params(form, strlen(form), arena, &params, &count, NULL) == ATL_OK && count == 1
               ? params[0].value
               : NULL;
}
