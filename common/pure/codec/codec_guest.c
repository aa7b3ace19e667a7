/* Guest files: `key: value` lines in sections, the display name and the description as comments. */
#include <string.h>
#include <strings.h>

#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/codec/codec_text.h"
#include "pure/codec/guest_comments.h"
#include "pure/codec/guest_identity.h"
#include "pure/formats/url.h"
#include "pure/formats/utf8.h"

static const char description_name[] = "description";
static const char display_name_name[] = "display-name";

/* Decodes the text after the #. Returns it unchanged if the result would not be valid text. */
static const char *comment_text(const char *raw, struct atl_arena *arena)
{
    size_t length = strlen(raw);
    char *plain = atl_arena_alloc(arena, length + 1);
    size_t used = 0;
    for (size_t i = 0; i < length; i++) {
        const int byte = atl_url_read_escape(raw + i, length - i);
        plain[used] = raw[i];
        if (byte >= 0) {
            plain[used] = (char)byte;
            i += 2;
        }
        if (plain[used++] == '\0')
            return raw;
    }
    plain[used] = '\0';
    return atl_utf8_valid(plain, used) ? plain : raw;
}

static void write_comment_line(const char *line, size_t length, struct atl_buf *out)
{
    static const char digits[] = "0123456789ABCDEF";
    const size_t start = out->length;
    atl_buf_char(out, '#');
    for (size_t i = 0; i < length; i++) {
        unsigned char c = (unsigned char)line[i];
        bool last_blank = c == ' ' && i == length - 1;
        if (c < 0x20 || c >= 0x7f || c == '%' || c == ':' || last_blank) {
            const char escaped[3] = {'%', digits[c >> 4], digits[c & 15]};
            atl_buf_add(out, escaped, sizeof escaped);
        } else {
            atl_buf_char(out, (char)c);
        }
    }
    atl_buf_text(out, "\n");
    if (!atl_guest_identity_is_line(out->data + start))
        return;

    /* No note may set the identity, so this one gets its first letter escaped. */
    ATL_FREE_AT_EXIT char *rest = atl_strdup(out->data + start + 2);
    out->length = start;
    atl_buf_printf(out, "#%%%02X%s", (unsigned char)line[0], rest);
}

static void write_comment(const char *text, struct atl_buf *out)
{
    for (const char *line = text;;) {
        const char *end = strchrnul(line, '\n');
        write_comment_line(line, (size_t)(end - line), out);
        if (*end == '\0')
            return;
        line = end + 1;
    }
}

/* Its letters stay readable. */
static void write_display_name(const char *name, struct atl_buf *out)
{
    atl_buf_text(out, "#" ATL_DISPLAY_NAME_MARK);
    for (const char *at = name; *at != '\0'; at++) {
        if ((unsigned char)*at < 0x20 || *at == '%')
            atl_buf_printf(out, "%%%02X", (unsigned char)*at);
        else
            atl_buf_char(out, *at);
    }
    atl_buf_char(out, '\n');
}

struct atl_guest_comments atl_guest_comments_read(const char *plain, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf notes = {0};
    struct atl_guest_comments comments = {0};
    for (const char *line = plain; line[0] == '#'; line = atl_text_next_line(line)) {
        const char *text = comment_text(atl_arena_strndup(arena, line + 1, strcspn(line + 1, "\n")), arena);
        if (atl_text_begins(line + 1, ATL_DISPLAY_NAME_MARK)) /* a note would have its colon escaped */
            comments.display_name = atl_arena_strdup(arena, text + strlen(ATL_DISPLAY_NAME_MARK));
        else
            atl_buf_printf(&notes, "%s%s", notes.length > 0 ? "\n" : "", text);
    }
    comments.notes = notes.length > 0 ? atl_arena_strdup(arena, notes.data) : NULL;
    return comments;
}

struct guest_reader {
    struct atl_codec_text_reader *text;
    struct atl_buf comment; /* for the current section */
    bool has_comment;
};

static void finish_section(struct guest_reader *guest)
{
    struct atl_codec_text_reader *text = guest->text;
    struct atl_codec_target target;
    if (!guest->has_comment)
        return;
    ProtobufCMessage *message = atl_codec_text_last(text)->message;
    (void)atl_buf_reserve(&guest->comment, 0);
    guest->comment.data[guest->comment.length] = '\0';
    if (atl_codec_find(text->table, message, description_name, &target))
        (void)atl_codec_text_set_field(text, description_name, guest->comment.data);
    atl_buf_reset(&guest->comment);
    guest->has_comment = false;
}

static bool has_description(const struct guest_reader *guest)
{
    const struct atl_field *field = atl_message_field(guest->text->table, description_name);
    return field != NULL && field->kind == ATL_KIND_STRING;
}

static void add_comment(struct guest_reader *guest, const char *plain)
{
    if (guest->has_comment)
        atl_buf_char(&guest->comment, '\n');
    atl_buf_text(&guest->comment, plain);
    guest->has_comment = true;
}

/* If Proxmox VE has rewritten the file, it has escaped the line like any note. */
static bool parse_display_name(struct guest_reader *guest, const char *plain)
{
    struct atl_codec_text_reader *text = guest->text;
    const char *name = atl_text_after(plain, ATL_DISPLAY_NAME_MARK);
    return name != NULL && name[0] != '\0' && !guest->has_comment &&
           atl_message_field(text->table, display_name_name) != NULL &&
           !atl_message_given(text->table, atl_codec_text_last(text)->message, display_name_name) &&
           atl_codec_text_fault(text, display_name_name, name) == NULL &&
           atl_codec_text_set_field(text, display_name_name, name);
}

static void parse_comment(struct guest_reader *guest, const char *raw)
{
    const char *plain = comment_text(raw, guest->text->arena);
    if (!has_description(guest) || !atl_utf8_valid(plain, strlen(plain)))
        atl_codec_text_unknown(guest->text, "#", raw);
    else if (!parse_display_name(guest, plain))
        add_comment(guest, plain);
}

/* Lines that the table does not know and the services do: raw LXC settings and pending deletions. */
static bool is_for_services(struct atl_codec_text_reader *text, const struct atl_codec_pair *pair)
{
    const char *section = atl_codec_text_last(text)->name;
    if (strcmp(pair->key, "delete") == 0)
        return strcmp(section, "PENDING") == 0 || strcmp(section, "pve:pending") == 0;
    return atl_text_begins(section, "special:") ||
           (atl_text_begins(pair->word, "lxc.") && atl_message_field(text->table, "rootfs") != NULL);
}

static void parse_line(struct guest_reader *guest, const char *line)
{
    struct atl_codec_text_reader *text = guest->text;
    const struct atl_codec_pair pair = atl_codec_text_pair(text, line, ": ");
    bool separated = pair.word[0] != '\0' && (pair.separator == ':' || pair.separator == '=');
    if (pair.field != NULL && pair.separator == ' ') /* a sentence may begin with a key, too */
        separated =
            !atl_codec_is_free_text(pair.field) && atl_codec_text_fault(text, pair.key, pair.value) == NULL;
    if (!separated) {
        atl_codec_text_warn(text, line, "expected 'key: value'; the line is ignored");
        atl_codec_text_unknown(text, "", line);
    } else if (strcmp(pair.key, description_name) == 0 && has_description(guest)) {
        add_comment(guest, pair.value); /* an old way to write it */
    } else if (pair.field != NULL) {
        atl_codec_text_setting(text, &pair);
    } else {
        if (!is_for_services(text, &pair))
            atl_codec_text_warn_unknown(text, &pair);
        atl_codec_text_unknown(text, strcmp(pair.key, "delete") == 0 ? pair.key : pair.word, pair.value);
    }
}

/* A damaged header starts a section too. Otherwise the lines of a snapshot would change the guest. */
static void parse_header(struct guest_reader *guest, const char *line)
{
    struct atl_codec_text_reader *text = guest->text;
    size_t length = strcspn(line + 1, "[]");
    const char *name = atl_text_trim(atl_arena_strndup(text->arena, line + 1, length));
    char *rest = atl_arena_strdup(text->arena, line + 1 + length);
    (void)atl_text_cut_comment(rest);
    if (name[0] == '\0' || strcmp(atl_text_trim(rest), "]") != 0)
        atl_codec_text_warn(text, line, "expected '[name]'");
    if (name[0] == '\0') {
        atl_codec_text_unknown(text, "", line);
        return;
    }
    if (strcasecmp(name, "PENDING") == 0)
        name = "PENDING";
    else if (strcasecmp(name, "pve:pending") == 0)
        name = "pve:pending";
    finish_section(guest);
    atl_codec_text_section(text, name);
}

enum atl_code atl_codec_guest_read(struct atl_codec_text_reader *text, const struct atl_message *table,
                                   const char *bytes, size_t length)
{
    struct guest_reader guest = {.text = text};
    ATL_TRY(atl_codec_text_begin(text, table, bytes, length));
    atl_codec_text_section(text, "");
    for (const char *line; (line = atl_lines_next(&text->lines)) != NULL;) {
        line += atl_text_blanks(line);
        if (atl_guest_identity_is_line(line)) /* config-store keeps it */
            continue;
        if (line[0] == '#')
            parse_comment(&guest, line + 1);
        else if (line[0] == '[')
            parse_header(&guest, line);
        else if (line[0] != '\0')
            parse_line(&guest, line);
    }
    finish_section(&guest);
    atl_buf_done(&guest.comment);
    atl_codec_text_end(text);
    return ATL_OK;
}

enum atl_code atl_guest_decode(const struct atl_message *table, const char *text, size_t length,
                               struct atl_arena *arena, struct atl_section **ret_sections, size_t *ret_count,
                               struct atl_errors *errors)
{
    struct atl_codec_text_reader reader = {.arena = arena, .errors = errors};
    ATL_TRY(atl_codec_guest_read(&reader, table, text, length));
    *ret_sections = reader.sections;
    *ret_count = reader.count;
    return ATL_OK;
}

/* Returns NULL if the table has no such text, or if it is not given. */
static const char *find_text(const struct atl_message *table, ProtobufCMessage *message, const char *name)
{
    struct atl_codec_target target;
    if (!atl_codec_find(table, message, name, &target) || target.holder == NULL ||
        target.field->kind != ATL_KIND_STRING || atl_codec_count(target.holder, target.field) == 0)
        return NULL;
    return *(char *const *)atl_codec_item(target.holder, target.field, 0);
}

void atl_guest_encode(const struct atl_message *table, const struct atl_section *sections, size_t count,
                      struct atl_buf *out)
{
    struct atl_codec_text_writer writer = {
        .out = out, .before = "", .between = ": ", .skip = {description_name, display_name_name}};
    (void)atl_buf_reserve(out, 0);
    for (size_t i = 0; i < count; i++) {
        const char *display_name = find_text(table, sections[i].message, display_name_name);
        const char *description = find_text(table, sections[i].message, description_name);
        if (sections[i].name[0] != '\0') {
            if (out->length > 0)
                atl_buf_char(out, '\n');
            atl_buf_printf(out, "[%s]\n", sections[i].name);
        }
        if (display_name != NULL && display_name[0] != '\0')
            write_display_name(display_name, out);
        if (description != NULL)
            write_comment(description, out);
        writer.section = &sections[i];
        atl_codec_text_write_fields(&writer, table, sections[i].message);
        atl_codec_text_write_unknown(&writer, table);
    }
    out->data[out->length] = '\0';
}

const char *atl_section_remove(struct atl_section *section, const char *key)
{
    const char *value = NULL;
    size_t kept = 0;
    for (size_t i = 0; i < section->unknown_count; i++) {
        if (strcmp(section->unknown[i].key, key) == 0)
            value = section->unknown[i].value;
        else
            section->unknown[kept++] = section->unknown[i];
    }
    section->unknown_count = kept;
    return value;
}

void atl_section_add(struct atl_section *section, const char *key, const char *value, struct atl_arena *arena)
{
    struct atl_line *lines = atl_arena_array(arena, struct atl_line, section->unknown_count + 1);
    lines[0] = (struct atl_line){.key = key, .value = value};
    for (size_t i = 0; i < section->unknown_count; i++)
        lines[i + 1] = section->unknown[i];
    section->unknown = lines;
    section->unknown_count++;
}
