/* The format mbox (RFC 4155), and as much of MIME as the mails of daemons need. */
#include "core/mailbox.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/formats/base64.h"
#include "pure/formats/lines.h"

constexpr int HEADER_MAX_BYTES = 4096;
constexpr int BOUNDARY_MAX_BYTES = 70;
constexpr int DEPTH_MAX = 4;

/* --- headers --- */

static const char *find_body(const char *text)
{
    while (text[0] != '\0' && text[0] != '\n')
        text = atl_text_next_line(text);
    return text[0] == '\n' ? text + 1 : text;
}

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

/* Returns the boundary in a Content-Type, or "". */
static const char *read_boundary(const char *type, struct atl_arena *arena)
{
    const char *at = strcasestr(type, "boundary=");
    if (at == NULL)
        return "";
    at += strlen("boundary=");
    const bool is_quoted = at[0] == '"';
    const size_t length = strcspn(at + is_quoted, is_quoted ? "\"" : "; \t");
    return length <= BOUNDARY_MAX_BYTES ? atl_arena_strndup(arena, at + is_quoted, length) : "";
}

/* --- encodings --- */

static int read_hex(char digit)
{
    return isdigit((unsigned char)digit) ? digit - '0' : tolower((unsigned char)digit) - 'a' + 10;
}

/* In a header, '_' stands for a space. */
static void decode_quoted(const char *text, bool is_header, struct atl_buf *out)
{
    for (const char *at = text; *at != '\0'; at++) {
        /* A mail server may pad a line with blanks (RFC 2045, 6.7). */
        const size_t padding = at[0] == '=' ? strspn(at + 1, " \t") : 0;
        if (at[0] == '=' && at[1 + padding] == '\n') {
            at += 1 + padding;
        } else if (at[0] == '=' && isxdigit((unsigned char)at[1]) && isxdigit((unsigned char)at[2])) {
            atl_buf_char(out, (char)(read_hex(at[1]) * 16 + read_hex(at[2])));
            at += 2;
        } else {
            atl_buf_char(out, (char)(is_header && at[0] == '_' ? ' ' : at[0]));
        }
    }
}

/* Text that is not base64 stays as it is. */
static void decode_base64(const char *text, struct atl_buf *out)
{
    ATL_BUF_AT_EXIT struct atl_buf joined = {0};
    for (const char *at = text; *at != '\0'; at++)
        if (!isspace((unsigned char)*at))
            atl_buf_char(&joined, *at);
    if (!atl_base64_decode(joined.data ?: "", out))
        atl_buf_text(out, text);
}

static char *to_text(const struct atl_buf *bytes, struct atl_arena *arena)
{
    return atl_text_decode(bytes->data ?: "", bytes->length, arena, NULL) ?: atl_arena_strdup(arena, "");
}

/* Decodes "=?CHARSET?B?TEXT?=" (RFC 2047). Returns the rest of the header, or NULL if no such word begins
 * here. */
static const char *decode_word(const char *at, struct atl_arena *arena, struct atl_buf *out)
{
    const char *kind = atl_text_begins(at, "=?") ? strchr(at + 2, '?') : NULL;
    const char *end = kind != NULL && kind[1] != '\0' && kind[2] == '?' ? strstr(kind + 3, "?=") : NULL;
    if (end == NULL)
        return NULL;

    const char *text = atl_arena_strndup(arena, kind + 3, (size_t)(end - kind) - 3);
    if (tolower((unsigned char)kind[1]) == 'b')
        decode_base64(text, out);
    else
        decode_quoted(text, true, out);
    const char *next = end + 2 + strspn(end + 2, " \t");
    return atl_text_begins(next, "=?") ? next : end + 2;
}

char *node_read_mail_subject(const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    for (const char *at = read_header(text, "Subject", arena); *at != '\0';) {
        const char *rest = decode_word(at, arena, &bytes);
        if (rest == NULL)
            atl_buf_char(&bytes, *at);
        at = rest ?: at + 1;
    }
    for (size_t i = 0; i < bytes.length; i++)
        if ((unsigned char)bytes.data[i] < ' ')
            bytes.data[i] = ' ';
    return to_text(&bytes, arena);
}

/* --- the body --- */

static char *decode_body(const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    const char *encoding = read_header(text, "Content-Transfer-Encoding", arena);
    if (strcasecmp(encoding, "base64") == 0)
        decode_base64(find_body(text), &bytes);
    else if (strcasecmp(encoding, "quoted-printable") == 0)
        decode_quoted(find_body(text), false, &bytes);
    else
        atl_buf_text(&bytes, find_body(text));
    return to_text(&bytes, arena);
}

/* Returns the first part of a multipart body that is plain text or has parts itself, or NULL. */
static const char *choose_part(const char *text, const char *boundary, struct atl_arena *arena)
{
    const char *line = atl_arena_format(arena, "\n--%s", boundary);
    for (const char *at = boundary[0] != '\0' ? strstr(text, line) : NULL; at != NULL;) {
        const char *begin = atl_text_next_line(at + 1);
        at = strstr(begin - 1, line);
        if (at == NULL || at < begin)
            continue;
        const char *part = atl_arena_strndup(arena, begin, (size_t)(at - begin));
        const char *type = atl_text_lower(read_header(part, "Content-Type", arena));
        if (type[0] == '\0' || atl_text_begins(type, "text/plain") || atl_text_begins(type, "multipart/"))
            return part;
    }
    return NULL;
}

char *node_read_mail_text(const char *text, struct atl_arena *arena)
{
    for (int depth = 0; text != NULL && depth < DEPTH_MAX; depth++) {
        const char *type = read_header(text, "Content-Type", arena);
        if (strncasecmp(type, "multipart/", strlen("multipart/")) != 0)
            return atl_text_trim(decode_body(text, arena));
        text = choose_part(text, read_boundary(type, arena), arena);
    }
    return atl_arena_strdup(arena, "");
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
