/* Reads and changes ceph.conf. */
#include "core/conf.h"

#include <ctype.h>
#include <string.h>

#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

struct reader {
    const char *rest;
    const char *line; /* as written, without the newline */
    size_t length;
    const char *section;
    bool is_header;
    char *key; /* NULL: the line has no setting */
    char *value;
};

static char *normalize(char *key)
{
    for (char *at = key; *at != '\0'; at++)
        if (strchr(" \t-", *at) != NULL)
            *at = '_';
    return key;
}

/* Removes the comment from a line, and trims it. Inside quotes, # and ; begin no comment. */
static char *cut_comment(char *text)
{
    bool is_quoted = false;
    for (char *at = text; *at != '\0'; at++) {
        is_quoted = is_quoted != (*at == '"');
        if (!is_quoted && (*at == '#' || *at == ';') && (at == text || at[-1] != '\\')) {
            *at = '\0';
            break;
        }
    }
    return atl_text_trim(text);
}

static bool read_line(struct reader *reader, struct atl_arena *arena)
{
    if (reader->rest == NULL || reader->rest[0] == '\0')
        return false;

    reader->line = reader->rest;
    reader->length = strcspn(reader->line, "\n");
    reader->rest += reader->length + (reader->line[reader->length] == '\n');
    char *text = cut_comment(atl_arena_strndup(arena, reader->line, reader->length));
    char *equals = strchr(text, '=');
    reader->is_header = text[0] == '[';
    reader->key = NULL;
    if (reader->is_header) {
        text[strcspn(text, "]")] = '\0';
        reader->section = atl_text_trim(text + 1);
    } else if (equals != NULL) {
        *equals = '\0';
        reader->key = normalize(atl_text_trim(text));
        reader->value = atl_text_unquote(atl_text_trim(equals + 1));
    }
    return true;
}

char *ceph_conf_get(const char *conf, const char *section, const char *key, struct atl_arena *arena)
{
    const char *wanted = normalize(atl_arena_strdup(arena, key));
    char *value = NULL;
    for (struct reader reader = {.rest = conf, .section = "global"}; read_line(&reader, arena);)
        if (reader.key != NULL && strcmp(reader.section, section) == 0 && strcmp(reader.key, wanted) == 0)
            value = reader.value;
    return value != NULL && value[0] != '\0' ? value : NULL;
}

char *ceph_conf_set(const char *conf, const char *section, const char *key, const char *value,
                    struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    size_t end = 0; /* where the section's last setting ends */
    atl_buf_text(&out, "");
    for (struct reader reader = {.rest = conf, .section = "global"}; read_line(&reader, arena);) {
        const bool is_inside = strcmp(reader.section, section) == 0;
        if (is_inside && (key == NULL || (reader.key != NULL && strcmp(reader.key, key) == 0)))
            continue;
        atl_buf_printf(&out, "%.*s\n", (int)reader.length, reader.line);
        if (is_inside && (reader.is_header || reader.key != NULL))
            end = out.length;
    }
    if (key == NULL || value == NULL)
        return atl_arena_strdup(arena, out.data);
    if (end > 0)
        return atl_arena_format(arena, "%.*s\t%s = %s\n%s", (int)end, out.data, key, value, out.data + end);

    const bool has_gap = out.length < 2 || out.data[out.length - 2] == '\n';
    return atl_arena_format(arena, "%s%s[%s]\n\t%s = %s\n", out.data, has_gap ? "" : "\n", section, key,
                            value);
}

struct atl_list ceph_conf_daemons(const char *conf, const char *kind, struct atl_arena *arena)
{
    struct atl_list names = {0};
    const size_t length = strlen(kind);
    for (struct reader reader = {.rest = conf, .section = "global"}; read_line(&reader, arena);)
        if (reader.is_header && strncmp(reader.section, kind, length) == 0 && reader.section[length] == '.')
            atl_list_add(&names, reader.section + length + 1, arena);
    return names;
}

char *ceph_conf_init(const char *conf, const Atoll__Ceph__V1__InitRequest *request, const char *fsid,
                     struct atl_arena *arena)
{
    const char *auth = request->disable_cephx ? "none" : "cephx";
    const uint32_t size = request->has_size ? request->size : 3;
    const uint32_t min_size = request->has_min_size ? request->min_size : size < 2 ? size : 2;
    const char *const defaults[][2] = {
        {"auth_client_required", auth},
        {"auth_cluster_required", auth},
        {"auth_service_required", auth},
        {"fsid", fsid},
        {"mon_allow_pool_delete", "true"},
        {"osd_pool_default_min_size", atl_arena_format(arena, "%" PRIu32, min_size)},
        {"osd_pool_default_size", atl_arena_format(arena, "%" PRIu32, size)}};
    char *text = atl_arena_strdup(arena, conf ?: "");
    for (size_t i = 0; i < ATL_COUNT(defaults); i++)
        if (ceph_conf_get(text, "global", defaults[i][0], arena) == NULL)
            text = ceph_conf_set(text, "global", defaults[i][0], defaults[i][1], arena);
    if (request->network == NULL)
        return text;

    const char *inner = request->cluster_network ?: request->network;
    const char *old_inner = ceph_conf_get(text, "global", "cluster_network", arena);
    const char *old = ceph_conf_get(text, "global", "public_network", arena);
    if (request->cluster_network != NULL || old_inner == NULL || (old != NULL && strcmp(old, old_inner) == 0))
        text = ceph_conf_set(text, "global", "cluster_network", inner, arena);
    return ceph_conf_set(text, "global", "public_network", request->network, arena);
}

/* --- secrets: Ceph does not mark them, and the modules of its manager choose their own names --- */

bool ceph_is_secret(const char *name, const char *value, struct atl_arena *arena)
{
    static const char *const parts[] = {"passw", "passphrase", "secret", "credential"};
    static const char *const endings[] = {"_key", "_token", "_pass", "_pin", "_encryption_keys"};
    const char *scheme_end = strstr(value, "://");
    char *key = normalize(atl_text_lower(atl_arena_format(arena, "_%s", name)));
    for (char *slash = key; (slash = strchr(slash, '/')) != NULL;)
        *slash = '_';
    for (size_t i = 0; i < ATL_COUNT(parts); i++)
        if (strstr(key, parts[i]) != NULL)
            return true;

    for (size_t i = 0; i < ATL_COUNT(endings); i++)
        if (atl_text_ends(key, endings[i]))
            return true;
    return scheme_end != NULL && strchr(scheme_end, '@') != NULL;
}

char *ceph_conf_mask(const char *conf, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    bool continues_secret = false;
    atl_buf_text(&out, "");
    for (char *rest = atl_arena_strdup(arena, conf); rest != NULL;) {
        const char *line = strsep(&rest, "\n");
        const char *start = line + strspn(line, "#; \t");
        const char *equals = strchr(start, '=');
        const bool is_secret =
            equals != NULL &&
            ceph_is_secret(atl_text_trim(atl_arena_strndup(arena, start, (size_t)(equals - start))), equals,
                           arena);
        if (is_secret && !continues_secret)
            atl_buf_printf(&out, "%.*s= " CEPH_MASK, (int)(equals - line), line);
        else if (!continues_secret)
            atl_buf_text(&out, line);
        atl_buf_text(&out, rest != NULL ? "\n" : "");
        continues_secret = (is_secret || continues_secret) && atl_text_ends(line, "\\");
    }
    return atl_arena_strdup(arena, out.data);
}

/* --- mon_host: its items are addresses, or vectors such as [v2:10.0.0.1:3300,v1:10.0.0.1:6789] --- */

static char *next_item(const char **rest, struct atl_arena *arena)
{
    const char *start = *rest + strspn(*rest, " \t,;");
    const char *end = start;
    for (int depth = 0; *end != '\0' && (depth > 0 || strchr(" \t,;", *end) == NULL); end++)
        depth += (*end == '[') - (*end == ']');
    *rest = end;
    return end > start ? atl_arena_strndup(arena, start, (size_t)(end - start)) : NULL;
}

static bool names_address(const char *item, const char *address)
{
    const char inner = strchr(address, ':') != NULL ? ':' : '.';
    for (const char *at = item; *at != '\0' && (at = strstr(at, address)) != NULL; at++) {
        const char after = at[strlen(address)];
        if ((at == item || (!isxdigit((unsigned char)at[-1]) && at[-1] != inner)) &&
            !isxdigit((unsigned char)after) && after != inner)
            return true;
    }
    return false;
}

bool ceph_conf_lists(const char *conf, const char *address, struct atl_arena *arena)
{
    const char *hosts = ceph_conf_get(conf, "global", "mon_host", arena);
    return hosts != NULL && names_address(hosts, address);
}

char *ceph_conf_list(const char *conf, const char *address, bool is_listed, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf hosts = {0};
    const char *rest = ceph_conf_get(conf, "global", "mon_host", arena);
    for (const char *item = NULL; rest != NULL && (item = next_item(&rest, arena)) != NULL;)
        if (!names_address(item, address))
            atl_buf_printf(&hosts, " %s", item);
    if (is_listed)
        atl_buf_printf(&hosts, " %s", address);
    return ceph_conf_set(conf, "global", "mon_host", hosts.length > 0 ? hosts.data + 1 : NULL, arena);
}
