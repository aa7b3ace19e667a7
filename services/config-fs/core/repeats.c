/* Removes the earlier lines of repeated keys; see repeats.h. */
#include "core/repeats.h"

#include <string.h>

#include "pure/base/map.h"
#include "pure/base/text.h"

/* Returns the section's number and the key, or NULL if the line is no plain setting. */
static const char *key_of(const char *line, size_t section, struct atl_arena *arena)
{
    const size_t length = strspn(line, "abcdefghijklmnopqrstuvwxyz0123456789_-");
    return length > 0 && line[length] == ':' ? atl_arena_format(arena, "%zu %.*s", section, (int)length, line)
                                             : NULL;
}

void fs_drop_repeated_keys(struct atl_buf *text)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_map last_lines = {0};
    if (text->length == 0 || strlen(text->data) != text->length)
        return;

    char *copy = atl_arena_strdup(&arena, text->data);
    size_t section = 0;
    for (const char *line = copy; *line != '\0'; line = atl_text_next_line(line)) {
        section += line[0] == '[';
        const char *key = key_of(line, section, &arena);
        if (key != NULL)
            atl_map_put(&last_lines, key, copy + (line - copy), &arena);
    }

    atl_buf_reset(text);
    section = 0;
    for (const char *line = copy; *line != '\0'; line = atl_text_next_line(line)) {
        section += line[0] == '[';
        const char *last = atl_map_get(&last_lines, key_of(line, section, &arena));
        if (last == NULL || last == line)
            atl_buf_add(text, line, (size_t)(atl_text_next_line(line) - line));
    }
}

/* Returns the offset of the first header of a section, or the size. */
static size_t find_header(const char *bytes, size_t size)
{
    if (size == 0 || bytes[0] == '[')
        return 0;
    const char *end = memmem(bytes, size, "\n[", 2);
    return end != NULL ? (size_t)(end - bytes) + 1 : size;
}

void fs_append_settings(struct atl_buf *text, const char *bytes, size_t size)
{
    size_t at = find_header(text->data, text->length);
    const size_t own = find_header(bytes, size);
    if (at == text->length || own == 0 || text->data[text->length - 1] != '\n' || bytes[own - 1] != '\n') {
        atl_buf_add(text, bytes, size);
        return;
    }
    while (at > 1 && text->data[at - 2] == '\n') /* the blank lines stay above the header */
        at--;
    ATL_BUF_AT_EXIT struct atl_buf sections = {0};
    atl_buf_add(&sections, text->data + at, text->length - at);
    text->length = at;
    atl_buf_add(text, bytes, own);
    atl_buf_add(text, sections.data, sections.length);
    atl_buf_add(text, bytes + own, size - own);
}
