/* See keyring.h. */
#include "core/keyring.h"

#include <string.h>

#include "pure/lines.h"

static bool is_key(const char *text)
{
    static const char base64[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+/";
    const size_t length = strspn(text, base64);
    return length >= 32 && text[length + strspn(text + length, "=")] == '\0';
}

const char *worker_keyring_find(const char *text, const char *user, struct atl_arena *arena)
{
    struct atl_lines lines = {.rest = atl_text_decode(text, strlen(text), arena, NULL)};
    const char *own = atl_arena_format(arena, "[client.%s]", user);
    const char *section = NULL;
    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        line = atl_text_trim(line);
        if (line[0] == '[')
            section = line;
        if (section == NULL && is_key(line))
            return line;
        char *equals = strchr(line, '=');
        if (equals == NULL || section == NULL || strcmp(section, own) != 0)
            continue;
        *equals = '\0';
        (void)atl_text_cut_comment(equals + 1);
        const char *value = atl_text_unquote(atl_text_trim(equals + 1));
        if (strcmp(atl_text_trim(line), "key") == 0 && is_key(value))
            return value;
    }
    return NULL;
}
