/* UTF-8 according to RFC 3629. */
#include "pure/formats/utf8.h"

#include <string.h>
#include <utf8proc.h>

size_t atl_utf8_read(const char *text, size_t left, int32_t *ret_code)
{
    const utf8proc_ssize_t size = utf8proc_iterate((const uint8_t *)text, left < 4 ? (int)left : 4, ret_code);
    if (size <= 0)
        *ret_code = 0;
    return size > 0 ? (size_t)size : 0;
}

size_t atl_utf8_step(const char *text, size_t left)
{
    return atl_utf8_read(text, left, &(int32_t){0});
}

static const char *skip_ascii(const char *at, const char *end)
{
    while (end - at >= 8) {
        uint64_t eight;
        memcpy(&eight, at, sizeof eight);
        if ((eight & UINT64_C(0x8080808080808080)) != 0)
            break;
        at += 8;
    }
    while (at < end && (unsigned char)*at < 0x80)
        at++;
    return at;
}

size_t atl_utf8_span(const char *text, size_t length)
{
    const char *end = text + length;
    const char *at = skip_ascii(text, end);
    for (size_t step; (step = atl_utf8_step(at, (size_t)(end - at))) > 0;)
        at = skip_ascii(at + step, end);
    return (size_t)(at - text);
}

bool atl_utf8_valid(const char *text, size_t length)
{
    return atl_utf8_span(text, length) == length;
}

size_t atl_utf8_length(const char *text, size_t length)
{
    size_t count = 0;
    for (size_t at = 0; at < length; count++)
        at += atl_utf8_step(text + at, length - at) ?: 1;
    return count;
}
