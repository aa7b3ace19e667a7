/* Splits and joins the command line in `entrypoint`. */
#include "pure/formats/command.h"

#include <string.h>

/* Copies one word to *to and advances it. Returns the rest of the command, or NULL if a quote is not closed.
 */
static const char *read_word(const char *at, char **to)
{
    char quote = '\0';
    for (; *at != '\0' && (quote != '\0' || (*at != ' ' && *at != '\t')); at++) {
        if (quote == '\0' && (*at == '"' || *at == '\'')) {
            quote = *at;
        } else if (*at == quote) {
            quote = '\0';
        } else if (quote == '"' && at[0] == '\\' && at[1] == 'n') {
            *(*to)++ = '\n';
            at++;
        } else {
            at += quote == '"' && at[0] == '\\' && (at[1] == '"' || at[1] == '\\');
            *(*to)++ = *at;
        }
    }
    *(*to)++ = '\0';
    return quote == '\0' ? at : NULL;
}

char **atl_command_split(const char *command, struct atl_arena *arena, size_t *ret_count)
{
    char **words = atl_arena_array(arena, char *, strlen(command) / 2 + 2);
    char *to = atl_arena_alloc(arena, strlen(command) + 1);
    size_t count = 0;
    for (const char *at = command + strspn(command, " \t"); *at != '\0'; at += strspn(at, " \t")) {
        words[count++] = to;
        at = read_word(at, &to);
        if (at == NULL)
            return NULL;
    }
    *ret_count = count;
    return words;
}

void atl_command_add(struct atl_buf *command, const char *word)
{
    if (command->length > 0)
        atl_buf_char(command, ' ');
    if (word[0] != '\0' && strpbrk(word, " \t\n'\"#") == NULL) {
        atl_buf_text(command, word);
        return;
    }
    atl_buf_char(command, '"');
    for (; *word != '\0'; word++) {
        if (*word == '\n') {
            atl_buf_text(command, "\\n");
            continue;
        }
        if (*word == '"' || *word == '\\')
            atl_buf_char(command, '\\');
        atl_buf_char(command, *word);
    }
    atl_buf_char(command, '"');
}
