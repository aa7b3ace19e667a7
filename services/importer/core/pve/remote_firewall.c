/* Reads the firewall of a guest, and the objects that its rules can name, through the API. */
#include <ctype.h>

#include "core/identity/encoding.h"
#include "core/import/document.h"
#include "core/pve/remote.h"
#include "pure/formats/url.h"

typedef void row_fn(const struct importer_remote *remote, json_object *row, struct atl_buf *out);

static const char *get_text(const struct importer_remote *remote, json_object *row, const char *key)
{
    return importer_remote_text(remote, atl_json_get(row, key));
}

static void end_line(const struct importer_remote *remote, json_object *row, struct atl_buf *out)
{
    const char *comment = get_text(remote, row, "comment");
    atl_buf_printf(out, "%s%s\n", comment[0] != '\0' ? " # " : "", comment);
}

static void add_rule(const struct importer_remote *remote, json_object *row, struct atl_buf *out)
{
    static const char *const options[][2] = {
        {"iface", "i"},     {"source", "source"}, {"dest", "dest"},           {"proto", "p"},
        {"dport", "dport"}, {"sport", "sport"},   {"icmp-type", "icmp-type"}, {"log", "log"}};
    const char *macro = get_text(remote, row, "macro");
    if (atl_json_number(row, "enable") == 0)
        atl_buf_char(out, '|');
    for (const char *at = get_text(remote, row, "type"); *at != '\0'; at++)
        atl_buf_char(out, (char)toupper((unsigned char)*at));
    atl_buf_printf(out, macro[0] != '\0' ? " %s(%s)" : " %s%s", macro, get_text(remote, row, "action"));
    for (size_t i = 0; i < ATL_COUNT(options); i++)
        if (get_text(remote, row, options[i][0])[0] != '\0')
            atl_buf_printf(out, " -%s %s", options[i][1], get_text(remote, row, options[i][0]));
}

static void add_alias(const struct importer_remote *remote, json_object *row, struct atl_buf *out)
{
    atl_buf_printf(out, "%s %s", get_text(remote, row, "name"), get_text(remote, row, "cidr"));
}

static void add_member(const struct importer_remote *remote, json_object *row, struct atl_buf *out)
{
    atl_buf_printf(out, "%s%s", atl_json_number(row, "nomatch") != 0 ? "!" : "",
                   get_text(remote, row, "cidr"));
}

/* Appends a line for each row, and frees the rows. It writes the header only if there is a row. */
static void add_rows(const struct importer_remote *remote, json_object *rows, const char *header, row_fn *fn,
                     struct atl_buf *out)
{
    for (size_t i = 0; i < atl_json_length(rows); i++) {
        atl_buf_text(out, i == 0 ? header : "");
        fn(remote, atl_json_at(rows, i), out);
        end_line(remote, atl_json_at(rows, i), out);
    }
    atl_json_free(&rows);
}

static void add_named(struct importer_remote *remote, const char *owner, bool are_groups, struct atl_buf *out)
{
    const char *folder = are_groups ? "groups" : "ipset";
    ATL_JSON_AT_EXIT json_object *rows = importer_remote_get(remote, "%s/firewall/%s", owner, folder);
    for (size_t i = 0; i < atl_json_length(rows); i++) {
        const char *name = atl_url_escape(atl_json_text(atl_json_at(rows, i), are_groups ? "group" : "name"),
                                          remote->source->arena);
        atl_buf_printf(out, "\n[%s %s]", are_groups ? "group" : "IPSET", name);
        end_line(remote, atl_json_at(rows, i), out);
        add_rows(remote, importer_remote_get(remote, "%s/firewall/%s/%s", owner, folder, name), "",
                 are_groups ? add_rule : add_member, out);
    }
}

void importer_remote_read_firewall(struct importer_remote *remote, const char *owner, const char *path)
{
    ATL_JSON_AT_EXIT json_object *options = importer_remote_get(remote, "%s/firewall/options", owner);
    ATL_BUF_AT_EXIT struct atl_buf lines = {0};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    importer_remote_add_lines(remote, options, "digest", false, &lines);
    if (lines.length > 0)
        atl_buf_printf(&out, "[OPTIONS]\n%s", lines.data);
    add_rows(remote, importer_remote_get(remote, "%s/firewall/aliases", owner), "\n[ALIASES]\n", add_alias,
             &out);
    add_named(remote, owner, false, &out);
    if (strcmp(owner, "/cluster") == 0)
        add_named(remote, owner, true, &out);
    else
        add_rows(remote, importer_remote_get(remote, "%s/firewall/rules", owner), "\n[RULES]\n", add_rule,
                 &out);
    importer_remote_add(remote, path, &out);
}
