/* Converts the source's domain XML for the target of a migration. */
#include <string.h>

#include "core/migration/vm.h"
#include "core/vm/xml.h"
#include "pure/base/text.h"

/* Escapes the text as libvirt does in attributes and elements. */
static const char *escape_text(const char *text, struct atl_arena *arena)
{
    COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
    compute_xml_element(&xml, "t", text);
    const char *end = strstr(xml.out.data, "</t>");
    const char *begin = strchr(xml.out.data, '>') + 1;
    atl_assert(end != NULL);
    return atl_arena_strndup(arena, begin, (size_t)(end - begin));
}

/* Returns the replacement for the value that starts at `at`, or NULL. */
static const struct compute_move_text *find_replacement(const struct compute_move_text *texts, size_t count,
                                                        const char *at, size_t length)
{
    for (size_t i = 0; i < count; i++) {
        size_t from = strlen(texts[i].from);
        if (length < from || strncmp(at, texts[i].from, from) != 0)
            continue;
        if (length == from || (texts[i].prefix && at[from] == '/'))
            return &texts[i];
    }
    return NULL;
}

static void replace_values(const char *xml, const struct compute_move_text *texts, size_t count,
                           struct atl_buf *out)
{
    for (const char *at = xml; *at != '\0';) {
        atl_buf_char(out, *at);
        char end = *at == '>' ? '<' : *at; /* a value is enclosed by quotes or tags */
        bool opens = *at == '\'' || *at == '"' || *at == '>';
        at++;
        const char *stop = opens ? strchr(at, end) : NULL;
        const struct compute_move_text *text =
            stop != NULL ? find_replacement(texts, count, at, (size_t)(stop - at)) : NULL;
        if (text == NULL)
            continue;
        atl_buf_text(out, text->to);
        at += strlen(text->from);
    }
}

struct qemu_option {
    const char *elements;
    const char *mark; /* only a domain with the option has this text */
};

/* Adds an option to QEMU's command line, unless an earlier migration has added it. */
static enum atl_code add_option(const char *xml, const struct qemu_option *option, struct atl_buf *out,
                                struct atl_error *err)
{
    static const char space[] = "xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'";
    const char *root = strstr(xml, "<domain ");
    const char *args = strstr(xml, "<qemu:commandline>");
    const char *end = strstr(xml, "</domain>");
    if (root == NULL || end == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "libvirt returned invalid domain XML");
    if (args != NULL && strstr(args, option->mark) != NULL) {
        atl_buf_text(out, xml);
        return ATL_OK;
    }
    root += strlen("<domain ");
    atl_buf_add(out, xml, (size_t)(root - xml));
    if (strstr(xml, "xmlns:qemu=") == NULL)
        atl_buf_printf(out, "%s ", space);
    if (args != NULL) {
        args += strlen("<qemu:commandline>");
        atl_buf_add(out, root, (size_t)(args - root));
        atl_buf_printf(out, "%s%s", option->elements, args);
        return ATL_OK;
    }
    atl_buf_add(out, root, (size_t)(end - root));
    atl_buf_printf(out, "<qemu:commandline>%s</qemu:commandline>%s", option->elements, end);
    return ATL_OK;
}

/* Makes QEMU wait for an incoming migration. A later command gives it the address. */
static enum atl_code add_incoming(const char *xml, struct atl_buf *out, struct atl_error *err)
{
    static const struct qemu_option wait = {"<qemu:arg value='-incoming'/><qemu:arg value='defer'/>",
                                            "value='-incoming'"};
    return add_option(xml, &wait, out, err);
}

enum atl_code compute_move_xml(const char *xml, const struct compute_move_text *texts, size_t count,
                               struct atl_arena *arena, struct atl_buf *out, struct atl_error *err)
{
    struct compute_move_text *as_written = atl_arena_array(arena, struct compute_move_text, count + 1);
    ATL_BUF_AT_EXIT struct atl_buf changed = {0};
    for (size_t i = 0; i < count; i++)
        as_written[i] = (struct compute_move_text){.from = escape_text(texts[i].from, arena),
                                                   .to = escape_text(texts[i].to, arena),
                                                   .prefix = texts[i].prefix};
    replace_values(xml, as_written, count, &changed);
    return add_incoming(changed.data ?: "", out, err);
}

const char *compute_move_xml_set_run_dir(const char *xml, const char *run_dir, struct atl_arena *arena)
{
    const char *ending = atl_arena_format(arena, "/qemu%s/", strrchr(run_dir, '/'));
    for (const char *at = strstr(xml, ending); at != NULL; at = strstr(at + 1, ending)) {
        const char *name = at + strlen(ending);
        const char *begin = at;
        if (!atl_text_begins(name + strcspn(name, "./'<"), ".sock'"))
            continue;
        while (begin > xml && begin[-1] != '\'')
            begin--;
        const struct compute_move_text text = {
            .from = atl_arena_strndup(arena, begin, (size_t)(name - 1 - begin)),
            .to = escape_text(run_dir, arena),
            .prefix = true};
        ATL_BUF_AT_EXIT struct atl_buf changed = {0};
        replace_values(xml, &text, 1, &changed);
        return atl_arena_strdup(arena, changed.data);
    }
    return xml;
}

char *compute_move_xml_without_bases(const char *xml, struct atl_arena *arena)
{
    static const char opening[] = "<backingStore";
    static const char closing[] = "</backingStore>";
    char *rest = atl_arena_alloc(arena, strlen(xml) + 1);
    size_t length = 0;
    size_t depth = 0;
    for (const char *at = xml; *at != '\0'; at++) {
        const char *end = atl_text_begins(at, opening) ? strchr(at, '>') : NULL;
        if (end != NULL) {
            depth += end[-1] != '/';
            at = end;
        } else if (depth > 0 && atl_text_begins(at, closing)) {
            depth--;
            at += strlen(closing) - 1;
        } else if (depth == 0) {
            rest[length++] = *at;
        }
    }
    return rest;
}
