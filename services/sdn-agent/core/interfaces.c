/* Reading /etc/network/interfaces; see interfaces.h. */
#include "core/interfaces.h"

#include <string.h>

#include "core/option.h"
#include "pure/base/array.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

constexpr int STANZAS_MAX = 64;
constexpr int SOURCES_MAX = 64;
constexpr int MERGED_BYTES_MAX = 4096;

struct reader {
    struct atl_arena *arena;
    struct sdn_file *file;
    const struct sdn_iface *iface; /* of the current stanza */
    struct sdn_stanza *stanza;     /* the current stanza, or NULL */
    size_t option_capacity;
    struct atl_buf comments; /* comments of the current stanza */
    size_t comments_kept; /* bytes; comments after an empty line and the last option head the next stanza */
    bool after_empty_line;
    uint32_t line;
    bool in_unknown; /* inside a stanza of another kind ("mapping") */
};

bool sdn_name_ok(const char *name, size_t length)
{
    if (length == 0 || length >= SDN_NAME_MAX || name[0] == '.')
        return false;
    for (size_t i = 0; i < length; i++) {
        unsigned char c = (unsigned char)name[i];
        if (c <= 0x20 || c >= 0x7f || strchr("/\\\"'`$;&|<>*?{}#", c) != NULL)
            return false;
    }
    return true;
}

bool sdn_word_is_yes(const char *word)
{
    static const char *const words[] = {"yes", "on", "true", "1"};
    for (size_t i = 0; i < ATL_COUNT(words); i++) {
        if (strcasecmp(word, words[i]) == 0)
            return true;
    }
    return false;
}

static void add_warning(const struct reader *reader, const char *word, const char *reason)
{
    atl_warnings_add(&reader->file->warnings, reader->line, word, "%s", reason);
}

static void set_fault(const struct reader *reader, const char *word, const char *reason)
{
    struct sdn_file *file = reader->file;
    if (file->fault == NULL)
        file->fault = sdn_fault_text(file->warnings.file, reader->line, word, reason, reader->arena);
}

/* Counts a line that exceeds a limit. */
static bool is_full(const struct reader *reader, size_t count, size_t limit, const char *what)
{
    if (count < limit)
        return false;
    reader->file->dropped++;
    atl_warnings_add(&reader->file->warnings, reader->line, NULL, "Atoll reads at most %zu %s", limit, what);
    return true;
}

static struct sdn_iface *find_or_add_iface(struct reader *reader, const char *name)
{
    struct sdn_file *file = reader->file;
    for (size_t i = 0; i < file->count; i++) {
        if (strcmp(file->ifaces[i].name, name) == 0)
            return &file->ifaces[i];
    }
    if (!sdn_name_ok(name, strlen(name))) {
        add_warning(reader, name, "expected an interface name of 1 to 15 plain characters; Atoll ignores it");
        file->dropped++;
        return NULL;
    }
    if (is_full(reader, file->count, SDN_IFACES_MAX, "interfaces"))
        return NULL;
    file->ifaces =
        atl_arena_grow(reader->arena, file->ifaces, file->count, &file->iface_capacity, sizeof *file->ifaces);
    struct sdn_iface *iface = &file->ifaces[file->count++];
    *iface = (struct sdn_iface){.name = name, .file = file->warnings.file, .line = reader->line};
    return iface;
}

/* Returns "" after the last word. */
static char *next_word(char **rest)
{
    char *word = atl_text_item(rest, ",;");
    return word != NULL ? atl_text_unquote(word) : *rest;
}

static bool is_among(const char *word, const char *const *words)
{
    while (*words != NULL && strcmp(*words, word) != 0)
        words++;
    return *words != NULL;
}

static void read_auto(struct reader *reader, char *rest)
{
    while (*rest != '\0') {
        struct sdn_iface *iface = find_or_add_iface(reader, next_word(&rest));
        if (iface != NULL)
            iface->autostart = true;
    }
}

static void store_unknown_line(struct reader *reader, const char *line)
{
    struct sdn_file *file = reader->file;
    if (file->unknown_count >= SDN_IFACES_MAX) {
        file->dropped++;
        return;
    }
    ATL_APPEND(reader->arena, file->unknown, file->unknown_count, &file->unknown_capacity, line);
}

static void end_stanza(struct reader *reader)
{
    if (reader->stanza != NULL && reader->comments_kept > 0)
        reader->stanza->comments =
            atl_arena_strndup(reader->arena, reader->comments.data, reader->comments_kept);
    reader->comments.length = 0;
    reader->comments_kept = 0;
    reader->after_empty_line = false;
    reader->stanza = NULL;
    reader->in_unknown = false;
}

static const char *read_method(const struct reader *reader, char *rest)
{
    static const char *const methods[] = {"static", "manual", "dhcp",     "loopback", "auto",
                                          "bootp",  "tunnel", "v4tunnel", "6to4",     "ppp",
                                          "wvdial", "ipv4ll", NULL};
    const char *method = atl_text_lower(next_word(&rest));
    if (*method == '\0')
        return "static";
    if (!is_among(method, methods)) {
        add_warning(reader, method, "expected a method such as static, manual or dhcp");
        set_fault(reader, method, "expected a method such as static, manual or dhcp");
    } else if (*rest != '\0') {
        const char *word = next_word(&rest);
        add_warning(reader, word, "Atoll ignores the words after the method");
        if (strcmp(word, "inherits") != 0)
            set_fault(reader, word, "expected nothing after the method");
    }
    return method;
}

static void read_iface(struct reader *reader, char *rest, const char *line)
{
    const char *name = next_word(&rest);
    const char *family = atl_text_lower(next_word(&rest));
    bool bare = *family == '\0'; /* ifupdown2 accepts a bare `iface NAME` */
    reader->in_unknown = true;
    if (!bare && strcmp(family, "inet") != 0 && strcmp(family, "inet6") != 0) {
        if (strcmp(family, "can") != 0 && strcmp(family, "ipx") != 0) {
            add_warning(reader, family, "expected inet or inet6; Atoll ignores the stanza");
            set_fault(reader, family, "expected inet or inet6");
        }
        store_unknown_line(reader, line);
        return;
    }
    struct sdn_iface *iface = find_or_add_iface(reader, name);
    if (iface == NULL || is_full(reader, iface->stanza_count, STANZAS_MAX, "stanzas of an interface"))
        return;
    /* Copying the array is fine: stanzas are few, and no pointers into the old array remain. */
    struct sdn_stanza *grown = atl_arena_array(reader->arena, struct sdn_stanza, iface->stanza_count + 1);
    if (iface->stanza_count > 0)
        memcpy(grown, iface->stanzas, iface->stanza_count * sizeof *grown);
    iface->stanzas = grown;
    iface->described = true;
    reader->iface = iface;
    reader->stanza = &grown[iface->stanza_count++];
    reader->option_capacity = 0;
    *reader->stanza = (struct sdn_stanza){
        .family = strcmp(family, "inet6") == 0 ? ATL_IPV6 : ATL_IPV4,
        .file = reader->file->warnings.file,
        .method = bare ? "manual" : read_method(reader, rest),
        .comments = "",
    };
}

/* The first line gets the words of the later ones, so that all readers see the whole list. */
static void add_to_first_line(const struct reader *reader, const struct sdn_option *option)
{
    struct sdn_option *first = (void *)(uintptr_t)sdn_iface_option(reader->iface, option->key);
    if (first == NULL || strcmp(option->value, "none") == 0 || option->value[0] == '\0' ||
        strcmp(first->value, option->value) == 0)
        return;
    if (strcmp(first->value, "none") == 0 || first->value[0] == '\0')
        first->value = option->value;
    else if (!is_full(reader, strlen(first->value), MERGED_BYTES_MAX, "bytes of one list"))
        first->value = atl_arena_format(reader->arena, "%s %s", first->value, option->value);
}

static void read_option(struct reader *reader, const char *line)
{
    struct sdn_stanza *stanza = reader->stanza;
    if (is_full(reader, stanza->option_count, SDN_OPTIONS_MAX, "options of a stanza"))
        return;
    const struct sdn_option option = sdn_option_read(line, reader->line, stanza, &reader->file->warnings);
    if (sdn_option_adds_up(option.key))
        add_to_first_line(reader, &option);
    ATL_APPEND(reader->arena, stanza->options, stanza->option_count, &reader->option_capacity, option);
    if (reader->file->fault == NULL)
        reader->file->fault = option.fault;
    reader->comments_kept = reader->comments.length;
    reader->after_empty_line = false;
}

static void read_source(struct reader *reader, const char *pattern, bool directory)
{
    struct sdn_file *file = reader->file;
    if (*pattern == '\0')
        add_warning(reader, "source", "expected a path");
    if (*pattern == '\0' || is_full(reader, file->source_count, SOURCES_MAX, "source lines"))
        return;
    ATL_APPEND(reader->arena, file->sources, file->source_count, &file->source_capacity,
               atl_arena_format(reader->arena, "%s%s", pattern, directory ? "/*" : ""));
}

static const char *const autos[] = {"auto", "allow-auto", "allow-hotplug", NULL};
static const char *const sources[] = {"source", "source-directory", NULL};

static bool resembles_iface(const char *word)
{
    return atl_text_resembles(word, "iface") || strcmp(word, "interface") == 0;
}

bool sdn_word_is_keyword(const char *word)
{
    static const char *const others[] = {"mapping", "rename", "no-auto-down", "no-scripts", NULL};
    return resembles_iface(word) || is_among(word, autos) || is_among(word, sources) ||
           is_among(word, others) || atl_text_begins(word, "allow-");
}

/* Atoll reads capitals, quotes, separators and a comment in these lines, but ifup does not. */
static void check_spelling(const struct reader *reader, const char *keyword, const char *line)
{
    const bool is_iface = strcmp(keyword, "iface") == 0;
    const bool has_names = is_iface || is_among(keyword, autos);
    char *rest = atl_arena_strdup(reader->arena, line);
    const char *word = NULL;
    for (size_t i = 0; (word = atl_text_item(&rest, "")) != NULL; i++) {
        const bool is_lower_case = strcmp(word, atl_text_lower(atl_arena_strdup(reader->arena, word))) == 0;
        if (i == 0 && strcmp(word, keyword) != 0)
            set_fault(reader, word, "write the keyword in lower case, followed by a space");
        else if (is_iface && (i == 2 || i == 3) && !is_lower_case)
            set_fault(reader, word, "write the word in lower case");
        else if (has_names && strpbrk(word, "#,;\"'") != NULL)
            set_fault(reader, word, "ifup accepts no comment, quote or separator in this line");
    }
}

/* Returns false if the word begins no stanza. */
static bool read_keyword(struct reader *reader, const char *word, char *rest, const char *line)
{
    const bool iface = resembles_iface(word);
    if (!sdn_word_is_keyword(word))
        return false;
    end_stanza(reader);
    check_spelling(reader, word, line);
    (void)atl_text_cut_comment(rest);
    rest = atl_text_unquote(rest);
    if (strcmp(word, "iface") == 0) {
        read_iface(reader, rest, line);
    } else if (is_among(word, autos)) {
        read_auto(reader, rest);
    } else if (is_among(word, sources)) {
        read_source(reader, rest, strcmp(word, "source") != 0);
    } else {
        /* The options below a mistyped header must not go to the interface above it. */
        if (iface) {
            add_warning(reader, word, "did you mean 'iface'? Atoll ignores the stanza");
            set_fault(reader, word, "did you mean 'iface'?");
        }
        reader->in_unknown = iface || strcmp(word, "mapping") == 0;
        store_unknown_line(reader, line);
    }
    return true;
}

static void read_line(struct reader *reader, const char *line)
{
    char *word = NULL;
    char *rest = NULL;
    (void)atl_text_pair(atl_arena_strdup(reader->arena, line), &word, &rest);
    reader->after_empty_line |= line[0] == '\0';
    if (line[0] == '\0' || (line[0] != '#' && read_keyword(reader, atl_text_lower(word), rest, line)))
        return;
    if (reader->stanza == NULL) {
        if (line[0] != '#' && !reader->in_unknown) {
            add_warning(reader, word, "expected auto, iface or source; Atoll ignores the line");
            set_fault(reader, word, "expected auto, iface or source");
        }
        store_unknown_line(reader, line);
    } else if (line[0] == '#') {
        atl_buf_printf(&reader->comments, "%s\n", line + 1);
        if (!reader->after_empty_line)
            reader->comments_kept = reader->comments.length;
    } else {
        read_option(reader, line);
    }
}

/* Joins the lines that a backslash continues. A comment ends with its line. */
static const char *join_continued_lines(char *line, struct atl_lines *lines, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf joined = {0};
    line = atl_text_trim(line);
    if (line[0] == '#' || line[0] == '\0')
        return line;
    for (; line != NULL; line = atl_lines_next(lines)) {
        atl_buf_text(&joined, line);
        if (joined.data[joined.length - 1] != '\\')
            break;
        joined.data[joined.length - 1] = ' ';
    }
    return atl_text_trim(atl_arena_strndup(arena, joined.data, joined.length));
}

enum atl_code sdn_interfaces_read(const char *text, size_t length, struct atl_arena *arena,
                                  struct sdn_file *file, struct atl_error *err)
{
    if (length > SDN_TEXT_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the file has %zu bytes, the limit is %d", length,
                        SDN_TEXT_MAX);
    struct reader reader = {.arena = arena, .file = file};
    struct atl_lines lines;
    file->warnings.arena = arena;
    if (atl_lines_init(&lines, text, length, arena, &file->warnings) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file is not text");
    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        reader.line = lines.number;
        read_line(&reader, join_continued_lines(line, &lines, arena));
    }
    end_stanza(&reader);
    atl_buf_done(&reader.comments);
    return ATL_OK;
}

const struct sdn_iface *sdn_file_find(const struct sdn_file *file, const char *name)
{
    return ATL_FIND(file->ifaces, file->count, name, name);
}

static const struct sdn_option *find_option(const struct sdn_stanza *stanza, const char *key)
{
    for (size_t i = 0; i < stanza->option_count; i++) {
        if (sdn_option_is(stanza->options[i].key, key))
            return &stanza->options[i];
    }
    return NULL;
}

const char *sdn_stanza_get(const struct sdn_stanza *stanza, const char *key)
{
    const struct sdn_option *option = find_option(stanza, key);
    return option != NULL ? option->value : NULL;
}

const struct sdn_option *sdn_iface_option(const struct sdn_iface *iface, const char *key)
{
    const struct sdn_option *option = NULL;
    for (size_t i = 0; i < iface->stanza_count && option == NULL; i++)
        option = find_option(&iface->stanzas[i], key);
    return option;
}

const char *sdn_iface_get(const struct sdn_iface *iface, const char *key)
{
    const struct sdn_option *option = sdn_iface_option(iface, key);
    return option != NULL ? option->value : NULL;
}

const struct sdn_option *sdn_iface_mtu(const struct sdn_iface *iface)
{
    return sdn_iface_option(iface, "ovs-mtu") ?: sdn_iface_option(iface, "mtu");
}

const struct sdn_stanza *sdn_iface_stanza(const struct sdn_iface *iface, enum atl_ip_family family)
{
    for (size_t i = 0; i < iface->stanza_count; i++) {
        if (iface->stanzas[i].family == family)
            return &iface->stanzas[i];
    }
    return NULL;
}

enum atl_code sdn_address_parse(const char *address, const char *netmask, struct atl_cidr *ret_address,
                                struct atl_error *err)
{
    if (!atl_cidr_from_text(address, netmask, ret_address))
        return atl_fail(err, ATL_E_INVALID, "address",
                        "'%s' is not an address with a prefix, such as 10.0.0.1/24", address);
    return ATL_OK;
}
