/* Cleans the output of a console; see log_text.h. */
#include "core/guest/log_text.h"

#include "pure/formats/utf8.h"

constexpr char ESCAPE = 0x1b;

/* Returns the length of the sequence at bytes[0]. None hides more than the rest of its line. */
static size_t measure_escape(const char *bytes, size_t size)
{
    size_t at = 2;
    if (size < 2 || bytes[1] == '\n')
        return 1;
    if (bytes[1] == ']' || bytes[1] == 'P') { /* a string, such as the title of the window */
        while (at < size && bytes[at] != '\a' && bytes[at] != ESCAPE && bytes[at] != '\n')
            at++;
        return at;
    }
    const char last_parameter = bytes[1] == '[' ? '?' : '/';
    at = bytes[1] == '[' ? 2 : 1;
    while (at < size && bytes[at] >= ' ' && bytes[at] <= last_parameter)
        at++;
    return at < size && bytes[at] != '\n' ? at + 1 : at;
}

char *compute_log_plain(const char *bytes, size_t size, struct atl_arena *arena)
{
    char *text = atl_arena_alloc(arena, size + 1);
    size_t length = 0;
    for (size_t at = 0, step = 0; at < size; at += step) {
        int32_t code = 0;
        step = bytes[at] == ESCAPE ? measure_escape(bytes + at, size - at)
                                   : atl_utf8_read(bytes + at, size - at, &code);
        if (step == 0) {
            text[length++] = '?';
            step = 1;
        } else if (code == '\n' || code == '\t' || (code >= ' ' && (code < 0x7f || code > 0x9f))) {
            for (size_t i = 0; i < step; i++)
                text[length++] = bytes[at + i];
        }
    }
    text[length] = '\0';
    return text;
}

size_t compute_log_find_tail(const char *bytes, size_t size, size_t lines)
{
    size_t at = size;
    for (; lines > 0 && at > 0; lines--)
        for (at--; at > 0 && bytes[at - 1] != '\n';)
            at--;
    return at;
}
