/* Converts lists that clients separate by NUL. */
#include <string.h>

#include "pure/base/nul_list.h"

bool atl_is_nul_list(const char *name)
{
    return strcmp(name, "env") == 0;
}

char *atl_nul_list_to_text(const char *bytes, size_t length, struct atl_arena *arena)
{
    char *text = atl_arena_alloc(arena, 2 * length + 1);
    size_t used = 0;
    for (size_t i = 0; i < length; i++) {
        if (bytes[i] == '\0') {
            text[used++] = '\\';
            text[used++] = '0';
        } else {
            text[used++] = bytes[i];
        }
    }
    text[used] = '\0';
    return text;
}

size_t atl_nul_list_entry_length(const char *text)
{
    static const char word[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-";
    for (const char *at = strstr(text, "\\0"); at != NULL; at = strstr(at + 1, "\\0")) {
        size_t name = strspn(at + 2, word);
        if (name > 0 && at[2 + name] == '=')
            return (size_t)(at - text);
    }
    return strlen(text);
}

void atl_nul_list_from_text(const char *text, struct atl_buf *out)
{
    for (;;) {
        size_t length = atl_nul_list_entry_length(text);
        atl_buf_add(out, text, length);
        if (text[length] == '\0')
            return;
        atl_buf_char(out, '\0');
        text += length + 2;
    }
}
