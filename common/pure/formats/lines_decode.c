/* Checks that the bytes of a text file are UTF-8, and gives them LF line ends. */
#include <iconv.h>
#include <string.h>

#include "pure/formats/lines.h"
#include "pure/formats/utf8.h"

static uint32_t count_lines(const char *bytes, size_t size)
{
    uint32_t lines = 1;
    for (size_t i = 0; i < size; i++)
        lines += bytes[i] == '\n' || (bytes[i] == '\r' && bytes[i + 1] != '\n');
    return lines;
}

static void warn_of_encoding(const char *bytes, size_t fault, struct atl_warnings *warnings)
{
    atl_warnings_add(warnings, count_lines(bytes, fault), NULL,
                     "the file is not UTF-8 text; save it as UTF-8, or convert it with "
                     "'iconv -f ITS-ENCODING -t UTF-8'");
}

bool atl_text_is_utf8(const void *bytes, size_t size, struct atl_warnings *warnings)
{
    const size_t good = size > 0 ? atl_utf8_span(bytes, strnlen(bytes, size)) : 0;
    if (good < size)
        warn_of_encoding(bytes, good, warnings);
    return good == size;
}

/* Returns the offset of the first NUL, or of the first malformed character outside a comment, or the size. */
static size_t find_fault(const char *bytes, size_t size)
{
    size = strnlen(bytes, size);
    for (size_t at = 0;;) {
        const size_t fault = at + atl_utf8_span(bytes + at, size - at);
        bool is_comment = false;
        for (size_t i = fault; fault < size && i > at && strchr("\r\n", bytes[i - 1]) == NULL; i--)
            is_comment |= bytes[i - 1] == '#' && (i == 1 || strchr(" \t\r\n", bytes[i - 2]) != NULL);
        if (!is_comment)
            return fault;
        for (at = fault; at < size && strchr("\r\n", bytes[at]) == NULL;)
            at++;
    }
}

/* Joined files have a byte-order mark at the start of later lines too. */
static void unify_lines(char *text)
{
    char *to = text;
    for (const char *at = text;;) {
        while (strncmp(at, "\xef\xbb\xbf", 3) == 0)
            at += 3;
        const size_t length = strcspn(at, "\r\n");
        memmove(to, at, length);
        to += length;
        at += length;
        if (*at == '\0')
            break;
        at += strncmp(at, "\r\r\n", 3) == 0; /* a file that was converted twice */
        at += at[0] == '\r' && at[1] == '\n' ? 2 : 1;
        *to++ = '\n';
    }
    *to = '\0';
}

char *atl_text_decode(const void *bytes, size_t size, struct atl_arena *arena, struct atl_warnings *warnings)
{
    if (size == 0)
        return atl_arena_strdup(arena, "");
    const size_t fault = find_fault(bytes, size);
    if (fault < size) {
        warn_of_encoding(bytes, fault, warnings);
        return NULL;
    }
    char *text = atl_arena_strndup(arena, bytes, size);
    if (strpbrk(text, "\r\xef") != NULL)
        unify_lines(text);
    return text;
}

char *atl_text_convert(const void *bytes, size_t size, const char *encoding, struct atl_arena *arena)
{
    iconv_t converter = iconv_open("UTF-8", encoding);
    if (converter == (iconv_t)-1)
        return NULL;
    size_t room = 4 * size;
    char *text = atl_arena_alloc(arena, room + 1);
    char *from = (char *)(uintptr_t)bytes;
    char *to = text;
    const bool is_whole = size == 0 || iconv(converter, &from, &size, &to, &room) != (size_t)-1;
    (void)iconv_close(converter);
    *to = '\0';
    return is_whole && text + strlen(text) == to ? text : NULL;
}
