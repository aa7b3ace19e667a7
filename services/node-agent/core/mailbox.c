/* Splits a mailbox in the format mbox (RFC 4155) into its mails, and recognises those that were seen before.
 */
#include "core/mailbox.h"

#include <string.h>
#include <strings.h>

#include "pure/base/array.h"
#include "pure/base/buf.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

constexpr int HEADER_MAX_BYTES = 4096;

/* --- headers --- */

/* Returns the first header of that name as one line, or "". */
static char *read_header(const char *text, const char *name, struct atl_arena *arena)
{
    const size_t length = strlen(name);
    const char *at = text;
    while (at[0] != '\0' && at[0] != '\n' && (strncasecmp(at, name, length) != 0 || at[length] != ':'))
        at = atl_text_next_line(at);
    if (at[0] == '\0' || at[0] == '\n')
        return atl_arena_strdup(arena, "");

    ATL_BUF_AT_EXIT struct atl_buf value = {0};
    at += length + 1;
    do {
        atl_buf_add(&value, at, strcspn(at, "\n"));
        at = atl_text_next_line(at);
    } while (at[0] == ' ' || at[0] == '\t');
    return atl_text_trim(atl_arena_format(arena, "%.*s", HEADER_MAX_BYTES, value.data ?: ""));
}

bool node_is_own_mail(const char *text)
{
    return strstr(text, "@" NODE_MAIL_DOMAIN ">") != NULL;
}

/* --- the mailbox --- */

/* Mail readers add and change headers such as Status, but none of these. */
static const char *mark_mail(const char *from_line, const char *text, struct atl_arena *arena)
{
    static const char *const names[] = {"Message-ID", "Received", "Date", "Subject"};
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    uint64_t hash = atl_fnv64(ATL_FNV64_INIT, from_line, strcspn(from_line, "\n"));
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        hash = atl_fnv64_text(hash, read_header(text, names[i], &scratch));
    return atl_arena_format(arena, "%016" PRIx64, hash);
}

/* Removes NUL and CR, and begins with two line ends, so that each mail follows an empty line. */
static char *copy_plain(const char *bytes, size_t size, struct atl_arena *arena)
{
    char *text = atl_arena_alloc(arena, size + 3);
    size_t length = 0;
    text[length++] = '\n';
    text[length++] = '\n';
    for (size_t i = 0; i < size; i++)
        if (bytes[i] != '\0' && bytes[i] != '\r')
            text[length++] = bytes[i];
    text[length] = '\0';
    return text;
}

struct node_mailbox node_read_mailbox(const char *bytes, size_t size, struct atl_arena *arena)
{
    static const char separator[] = "\n\nFrom ";
    struct node_mailbox mailbox = {0};
    char *text = copy_plain(bytes, size, arena);
    size_t count = 0;
    for (const char *at = text; (at = strstr(at, separator)) != NULL; at += 2)
        count++;

    for (char *at = strstr(text, separator); at != NULL; count--) {
        const char *from_line = at + 2;
        at = strstr(at + 2, separator);
        if (at != NULL)
            at[1] = '\0';
        if (count > NODE_MAILS_MAX)
            continue;
        struct node_letter letter = {.text = atl_text_next_line(from_line)};
        letter.mark = mark_mail(from_line, letter.text, arena);
        ATL_PUSH(arena, &mailbox, letter);
    }
    return mailbox;
}

size_t node_find_new_mails(const struct node_mailbox *mailbox, const struct atl_list *known)
{
    size_t first = mailbox->count;
    while (first > 0 && !atl_list_has(known, mailbox->items[first - 1].mark))
        first--;
    return first;
}
