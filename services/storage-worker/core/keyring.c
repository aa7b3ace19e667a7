/* Reads the key of a Ceph client. */
#include "core/keyring.h"

#include <string.h>

#include "pure/formats/lines.h"

static bool is_key(const char *text)
{
    static const char base64[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+/";
    const size_t length = strspn(text, base64);
    return length >= 32 && text[length + strspn(text + length, "=")] == '\0';
}

/* Ceph ends a line at '#' and at ';'. No key and no name of a user has these. */
static char *without_comment(char *line)
{
    line[strcspn(line, "#;")] = '\0';
    return atl_text_trim(line);
}

/* Returns the name in "[client.admin]", or in the line "client.admin" of `ceph auth ls`. Otherwise NULL. */
static const char *read_section(char *line)
{
    if (line[0] != '[')
        return strchr(line, '.') != NULL && line[strcspn(line, " \t:=")] == '\0' ? line : NULL;
    line[strcspn(line, "]")] = '\0';
    return atl_text_trim(line + 1);
}

const char *worker_keyring_find(const char *text, const char *user, struct atl_arena *arena)
{
    struct atl_lines lines = {.rest = atl_text_decode(text, strlen(text), arena, NULL)};
    const char *own = atl_arena_format(arena, "client.%s", user);
    const char *section = NULL;
    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        char *name = NULL;
        char *value = NULL;
        line = atl_text_unquote(without_comment(line));
        const char *next = read_section(line);
        section = next ?: section;
        if (section == NULL && is_key(line))
            return line;
        if (next != NULL || (section != NULL && strcmp(section, own) != 0))
            continue;
        (void)atl_text_pair(line, &name, &value);
        value = atl_text_unquote(value);
        if (strcmp(name, "key") == 0 && is_key(value))
            return value;
    }
    return NULL;
}
