/* Edits the lines of an interfaces file; see document.h. */
#include "core/host/document.h"

#include <string.h>

#include "core/option.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

/* --- lines --- */

static const char *copy_buf(const struct atl_buf *buf, struct atl_arena *arena)
{
    return buf->length > 0 ? atl_arena_strndup(arena, buf->data, buf->length) : "";
}

/* Returns the backslash that ends the first line of the text, or NULL. */
static char *find_continuation(char *text)
{
    size_t length = strcspn(text, "\n");
    while (length > 0 && strchr(" \t\f\v", text[length - 1]) != NULL)
        length--;
    return length > 0 && text[length - 1] == '\\' ? text + length - 1 : NULL;
}

static struct sdn_line parse_line(const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf value = {0};
    char *rest = atl_arena_strdup(arena, text + atl_text_blanks(text));
    if (rest[0] == '#')
        return (struct sdn_line){
            .kind = SDN_LINE_COMMENT, .text = text, .key = "#", .value = atl_text_trim(rest) + 1};
    for (char *at = rest, *backslash; (backslash = find_continuation(at)) != NULL;) {
        *backslash = ' ';
        at = backslash + strcspn(backslash, "\n");
        if (*at == '\n')
            *at++ = ' ';
    }
    const char *key = atl_text_item(&rest, "");
    if (key == NULL)
        return (struct sdn_line){.kind = SDN_LINE_EMPTY, .text = text, .key = "", .value = ""};
    for (const char *word; (word = atl_text_item(&rest, "")) != NULL;)
        atl_buf_printf(&value, "%s%s", value.length > 0 ? " " : "", word);
    return (struct sdn_line){.kind = sdn_word_is_keyword(key) ? SDN_LINE_KEYWORD : SDN_LINE_OPTION,
                             .text = text,
                             .key = key,
                             .value = copy_buf(&value, arena)};
}

void sdn_document_insert(struct sdn_document *document, size_t at, const char *text)
{
    atl_assert(at <= document->count);
    document->lines = atl_arena_grow(document->arena, document->lines, document->count, &document->capacity,
                                     sizeof *document->lines);
    memmove(document->lines + at + 1, document->lines + at,
            (document->count++ - at) * sizeof *document->lines);
    document->lines[at] = parse_line(text, document->arena);
}

void sdn_document_remove(struct sdn_document *document, size_t at)
{
    atl_assert(at < document->count);
    memmove(document->lines + at, document->lines + at + 1,
            (--document->count - at) * sizeof *document->lines);
}

/* Keeps the indentation and the spelling of the key. */
static void replace_value(struct sdn_document *document, size_t at, const char *value)
{
    const struct sdn_line *line = &document->lines[at];
    if (strcmp(line->value, value) != 0)
        document->lines[at] =
            parse_line(atl_arena_format(document->arena, "%.*s%s %s", (int)strspn(line->text, " \t"),
                                        line->text, line->key, value),
                       document->arena);
}

struct sdn_document sdn_document_read(const char *text, struct atl_arena *arena)
{
    struct sdn_document document = {.arena = arena};
    /* The added newline keeps a backslash in the last line from continuing into a new line. */
    const size_t length = strlen(text);
    char *rest = atl_arena_format(arena, "%s%s", text, length > 0 && text[length - 1] != '\n' ? "\n" : "");
    while (*rest != '\0') {
        char *last = rest;
        const bool is_comment = rest[atl_text_blanks(rest)] == '#';
        while (!is_comment && find_continuation(last) != NULL)
            last += strcspn(last, "\n") + 1;
        char *end = last + strcspn(last, "\n");
        sdn_document_insert(&document, document.count, atl_arena_strndup(arena, rest, (size_t)(end - rest)));
        rest = *end == '\n' ? end + 1 : end;
    }
    return document;
}

const char *sdn_document_write(const struct sdn_document *document)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (size_t i = 0; i < document->count; i++)
        atl_buf_printf(&out, "%s\n", document->lines[i].text);
    return copy_buf(&out, document->arena);
}

/* --- stanzas --- */

/* Returns the rest of the text after its first word if that is `word`, and NULL otherwise. */
static const char *skip_word(const char *text, const char *word)
{
    const size_t length = strlen(word);
    if (strncmp(text, word, length) != 0 || (text[length] != ' ' && text[length] != '\0'))
        return NULL;
    return text + length + (text[length] == ' ');
}

static bool is_header(const struct sdn_line *line, const char *name, enum atl_ip_family family)
{
    const char *rest = strcmp(line->key, "iface") == 0 ? skip_word(line->value, name) : NULL;
    if (rest == NULL)
        return false;
    if (skip_word(rest, "inet6") != NULL)
        return family != ATL_IPV4;
    return family != ATL_IPV6 && (*rest == '\0' || skip_word(rest, "inet") != NULL);
}

size_t sdn_document_find(const struct sdn_document *document, const char *name, enum atl_ip_family family,
                         size_t from)
{
    for (size_t i = from; i < document->count; i++) {
        if (is_header(&document->lines[i], name, family))
            return i;
    }
    return SDN_NO_LINE;
}

static size_t find_options_end(const struct sdn_document *document, size_t header)
{
    size_t end = header + 1;
    for (size_t i = end; i < document->count && document->lines[i].kind != SDN_LINE_KEYWORD; i++) {
        if (document->lines[i].kind == SDN_LINE_OPTION)
            end = i + 1;
    }
    return end;
}

size_t sdn_document_stanza_end(const struct sdn_document *document, size_t header)
{
    size_t end = find_options_end(document, header);
    while (end < document->count && document->lines[end].kind == SDN_LINE_COMMENT)
        end++;
    return end;
}

size_t sdn_document_provide(struct sdn_document *document, const char *name, enum atl_ip_family family)
{
    const size_t found = sdn_document_find(document, name, family, 0);
    if (found != SDN_NO_LINE)
        return found;
    const size_t other = sdn_document_find(document, name, ATL_IP_FAMILIES, 0);
    size_t at = other != SDN_NO_LINE ? sdn_document_stanza_end(document, other) : document->count;
    if (at > 0 && document->lines[at - 1].kind != SDN_LINE_EMPTY)
        sdn_document_insert(document, at++, "");
    sdn_document_insert(
        document, at,
        atl_arena_format(document->arena, "iface %s %s manual", name, family == ATL_IPV6 ? "inet6" : "inet"));
    return at;
}

void sdn_document_set_method(struct sdn_document *document, size_t header, const char *method)
{
    char *rest = atl_arena_strdup(document->arena, document->lines[header].value);
    const char *name = atl_text_item(&rest, "");
    const char *family = atl_text_item(&rest, "");
    (void)atl_text_item(&rest, "");
    replace_value(document, header,
                  atl_arena_format(document->arena, "%s %s %s%s%s", name, family ?: "inet", method,
                                   *rest != '\0' ? " " : "", rest));
}

size_t sdn_document_find_option(const struct sdn_document *document, size_t header, const char *key)
{
    for (size_t i = header + 1; i < document->count && document->lines[i].kind != SDN_LINE_KEYWORD; i++) {
        if (sdn_option_is(document->lines[i].key, key))
            return i;
    }
    return SDN_NO_LINE;
}

void sdn_document_set_option(struct sdn_document *document, size_t header, const char *key, const char *value)
{
    const size_t found = sdn_document_find_option(document, header, key);
    if (found != SDN_NO_LINE && value != NULL) {
        replace_value(document, found, value);
    } else if (found != SDN_NO_LINE) {
        sdn_document_remove(document, found);
    } else if (value != NULL) {
        const size_t end = find_options_end(document, header);
        const char *above = end - 1 > header ? document->lines[end - 1].text : "\t";
        sdn_document_insert(
            document, end,
            atl_arena_format(document->arena, "%.*s%s %s", (int)strspn(above, " \t"), above, key, value));
    }
}

void sdn_document_set(struct sdn_document *document, const char *name, const char *key, const char *value)
{
    const size_t first = sdn_document_find(document, name, ATL_IP_FAMILIES, 0);
    for (size_t header = first; header != SDN_NO_LINE;
         header = sdn_document_find(document, name, ATL_IP_FAMILIES, header + 1)) {
        size_t at = header;
        while ((at = sdn_document_find_option(document, at, key)) != SDN_NO_LINE) {
            if (value == NULL)
                sdn_document_remove(document, at--);
            else
                replace_value(document, at, value);
            value = NULL;
        }
    }
    if (value != NULL && first != SDN_NO_LINE)
        sdn_document_set_option(document, first, key, value);
}

void sdn_document_set_comments(struct sdn_document *document, size_t header, const char *comments)
{
    ATL_BUF_AT_EXIT struct atl_buf current = {0};
    size_t end = sdn_document_stanza_end(document, header);
    for (size_t i = header; i < end; i++) {
        if (document->lines[i].kind == SDN_LINE_COMMENT)
            atl_buf_printf(&current, "%s\n", document->lines[i].value);
    }
    const size_t length = strlen(comments);
    if (length > 0 && comments[length - 1] != '\n')
        comments = atl_arena_format(document->arena, "%s\n", comments);
    if (strcmp(copy_buf(&current, document->arena), comments) == 0)
        return;
    while (--end > header) {
        if (document->lines[end].kind == SDN_LINE_COMMENT)
            sdn_document_remove(document, end);
    }
    size_t at = find_options_end(document, header);
    for (const char *line = comments; *line != '\0'; line += strcspn(line, "\n") + 1)
        sdn_document_insert(document, at++,
                            atl_arena_format(document->arena, "#%.*s", (int)strcspn(line, "\n"), line));
}

/* --- auto and allow- lines --- */

static bool is_class_line(const struct sdn_line *line)
{
    return strcmp(line->key, "auto") == 0 || atl_text_begins(line->key, "allow-");
}

/* With a NULL keyword, searches all `auto` and `allow-` lines. */
static size_t find_class(const struct sdn_document *document, const char *name, const char *keyword)
{
    for (size_t i = 0; i < document->count; i++) {
        const struct sdn_line *line = &document->lines[i];
        if (!is_class_line(line) || (keyword != NULL && strcmp(line->key, keyword) != 0))
            continue;
        for (const char *at = line->value; *at != '\0'; at += strcspn(at, " "), at += *at == ' ') {
            if (skip_word(at, name) != NULL)
                return i;
        }
    }
    return SDN_NO_LINE;
}

static void leave_classes(struct sdn_document *document, const char *name, const char *keyword)
{
    for (size_t at; (at = find_class(document, name, keyword)) != SDN_NO_LINE;) {
        ATL_BUF_AT_EXIT struct atl_buf others = {0};
        char *rest = atl_arena_strdup(document->arena, document->lines[at].value);
        for (const char *word; (word = atl_text_item(&rest, "")) != NULL;) {
            if (strcmp(word, name) != 0)
                atl_buf_printf(&others, "%s%s", others.length > 0 ? " " : "", word);
        }
        if (others.length > 0) {
            replace_value(document, at, others.data);
            continue;
        }
        sdn_document_remove(document, at);
        /* The comments below the line must not join the stanza above it. */
        if (at > 0 && at < document->count && document->lines[at].kind == SDN_LINE_COMMENT &&
            document->lines[at - 1].kind != SDN_LINE_EMPTY)
            sdn_document_insert(document, at, "");
    }
}

void sdn_document_set_class(struct sdn_document *document, const char *name, const char *keyword,
                            bool is_member)
{
    const size_t header = sdn_document_find(document, name, ATL_IP_FAMILIES, 0);
    if (!is_member)
        leave_classes(document, name, keyword);
    else if (header != SDN_NO_LINE && find_class(document, name, keyword) == SDN_NO_LINE)
        sdn_document_insert(document, header, atl_arena_format(document->arena, "%s %s", keyword, name));
}

/* Appends the removed lines to `taken`. */
static void take_stanzas(struct sdn_document *document, const char *name, struct sdn_document *taken)
{
    for (size_t at; (at = sdn_document_find(document, name, ATL_IP_FAMILIES, 0)) != SDN_NO_LINE;) {
        for (size_t left = sdn_document_stanza_end(document, at) - at; left > 0; left--) {
            sdn_document_insert(taken, taken->count, document->lines[at].text);
            sdn_document_remove(document, at);
        }
        sdn_document_insert(taken, taken->count, "");
        if (at > 0 && document->lines[at - 1].kind == SDN_LINE_EMPTY &&
            (at == document->count || document->lines[at].kind == SDN_LINE_EMPTY))
            sdn_document_remove(document, at - 1);
    }
}

void sdn_document_remove_iface(struct sdn_document *document, const char *name)
{
    struct sdn_document taken = {.arena = document->arena};
    leave_classes(document, name, NULL);
    take_stanzas(document, name, &taken);
}

/* Returns the start of the comments that head a line. Comments that follow a stanza directly belong to it. */
static size_t find_heading(const struct sdn_document *document, size_t line)
{
    size_t at = line;
    while (at > 0 && document->lines[at - 1].kind == SDN_LINE_COMMENT)
        at--;
    return at > 0 && document->lines[at - 1].kind == SDN_LINE_EMPTY ? at : line;
}

void sdn_document_start_before(struct sdn_document *document, const char *name, const char *other)
{
    struct sdn_document taken = {.arena = document->arena};
    const size_t own = find_class(document, name, "auto");
    if (own == SDN_NO_LINE || find_class(document, other, "auto") >= own)
        return;
    sdn_document_insert(&taken, 0, atl_arena_format(document->arena, "auto %s", name));
    leave_classes(document, name, "auto");
    take_stanzas(document, name, &taken);
    size_t at = find_heading(document, find_class(document, other, "auto"));
    for (size_t i = 0; i < taken.count; i++)
        sdn_document_insert(document, at++, taken.lines[i].text);
}
