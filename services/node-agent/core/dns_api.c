/*
 * Reads the description in a script of acme.sh:
 *
 *     dns_ID_info='Name of the provider
 *     Options:
 *      VARIABLE Its meaning. Optional.
 *     OptionsAlt:
 *      VARIABLE Another way to log in
 *     '
 */
#include "core/dns_api.h"

#include <string.h>

#include "pure/access/acl.h"
#include "pure/base/text.h"
#include "pure/codec/json_write.h"
#include "pure/formats/lines.h"

constexpr int INFO_MAX_BYTES = 8192;

static const char variable_letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";

/* Skips a line that does not begin with a new variable. */
static void add_field(char *line, bool is_optional, struct atl_list *names, struct atl_arena *arena,
                      struct atl_buf *fields)
{
    const size_t length = strspn(line, variable_letters);
    const char *name = atl_arena_strndup(arena, line, length);
    if (length == 0 || (line[length] != '\0' && line[length] != ' ') || atl_list_has(names, name))
        return;

    const char *text = atl_text_trim(line + length);
    is_optional = is_optional || strstr(text, "Optional") != NULL || strstr(text, "Default:") != NULL;
    atl_json_add(fields, "%s'%s':{'type':'string','description':'%s'%s}", names->count > 0 ? "," : "", name,
                 text, is_optional ? ",\"optional\":1" : "");
    atl_list_add(names, name, arena);
}

static void write_fields(struct atl_lines *lines, struct atl_arena *arena, struct atl_buf *fields)
{
    const bool has_choice = lines->rest != NULL && strstr(lines->rest, "OptionsAlt:") != NULL;
    struct atl_list names = {0};
    bool is_in_options = false;
    for (char *line = NULL; (line = atl_lines_next(lines)) != NULL;) {
        if (atl_text_blanks(line) == 0)
            is_in_options = atl_text_begins(line, "Options");
        else if (is_in_options)
            add_field(atl_text_trim(line), has_choice, &names, arena, fields);
    }
}

struct node_dns_api node_describe_dns_api(const char *id, const char *script, struct atl_arena *arena)
{
    const struct node_dns_api plain = {id, "{}"};
    const char *opening = atl_arena_format(arena, "\ndns_%s_info='", id);
    const char *info = strstr(script, opening);
    if (info == NULL)
        return plain;

    ATL_BUF_AT_EXIT struct atl_buf fields = {0};
    struct atl_lines lines;
    info += strlen(opening);
    const size_t length = strcspn(info, "'");
    if (length > INFO_MAX_BYTES || atl_lines_init(&lines, info, length, arena, NULL) != ATL_OK)
        return plain;
    const char *name = atl_lines_next(&lines);
    if (name == NULL || name[0] == '\0')
        return plain;
    write_fields(&lines, arena, &fields);
    return (struct node_dns_api){
        name, atl_json_format(arena, "{'name':'%s','fields':{%s}}", name, fields.data ?: "")};
}

const char *node_name_missing_script(const char *node, const char *id, struct atl_arena *arena)
{
    return atl_arena_format(
        arena,
        "node %s lacks the script for the DNS API %s; install acme.sh or " NODE_DNS_SCRIPTS
        "/dns_%s.sh on each node that uses the plugin",
        node, id, id);
}
