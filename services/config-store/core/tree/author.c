/* The note is "TIME NODE SERVICE USER TASK ACTION", with "-" for a missing word. Readers ignore further
 * words. */
#include "core/tree/author.h"

#include <string.h>

#include "pure/base/buf.h"
#include "pure/base/number.h"
#include "pure/base/text.h"

constexpr int WORD_BYTES_MAX = 255;

bool config_txn_needs_author(const struct config_txn *txn)
{
    for (size_t i = 0; i < txn->op_count; i++)
        if (!atl_text_begins(txn->ops[i].path, ".state/") ||
            strcmp(txn->ops[i].path, CONFIG_UNDONE_PATH) == 0 ||
            (txn->ops[i].kind == CONFIG_DELETE && atl_text_begins(txn->ops[i].path, ".state/directory/")))
            return true;
    return false;
}

static bool is_note_word(const char *text)
{
    size_t length = 0;
    while (text != NULL && (unsigned char)text[length] > ' ')
        length++;
    return length > 0 && length <= WORD_BYTES_MAX && text[length] == '\0';
}

char *config_author_to_note(const struct config_author *author)
{
    const char *const words[] = {author->node, author->service, author->user, author->task, author->action};
    struct atl_buf note = {0};
    atl_buf_int(&note, author->time);
    for (size_t i = 0; i < ATL_COUNT(words); i++) {
        atl_buf_char(&note, ' ');
        atl_buf_text(&note, is_note_word(words[i]) ? words[i] : "-");
    }
    return atl_buf_steal(&note);
}

struct config_author config_author_from_note(const char *note, struct atl_arena *arena)
{
    struct config_author author = {0};
    const char **const words[] = {&author.node, &author.service, &author.user, &author.task, &author.action};
    char *rest = atl_arena_strdup(arena, note ?: "");
    if (!atl_int_from_text(strsep(&rest, " "), &author.time))
        return (struct config_author){0};

    for (size_t i = 0; i < ATL_COUNT(words); i++) {
        const char *word = strsep(&rest, " ");
        *words[i] = is_note_word(word) && strcmp(word, "-") != 0 ? word : NULL;
    }
    return author;
}
