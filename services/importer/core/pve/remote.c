/* Reads storages, guests and pools through the API. */
#include "core/pve/remote.h"

#include <stdarg.h>
#include <stdio.h>

#include "core/identity/encoding.h"
#include "core/import/document.h"
#include "pure/access/acl.h"
#include "pure/codec/guest_identity.h"
#include "pure/formats/url.h"

json_object *importer_remote_get(struct importer_remote *remote, const char *format, ...)
{
    json_object *data = NULL;
    char path[ATL_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(path, sizeof path, format, arguments);
    va_end(arguments);
    if (remote->code == ATL_OK)
        remote->code = remote->get(remote->user, path, &data, remote->err);
    return data;
}

void importer_remote_add(struct importer_remote *remote, const char *path, const struct atl_buf *text)
{
    if (remote->code == ATL_OK && text->length > 0)
        remote->code = importer_source_add(remote->source, path, text->data, text->length, remote->err);
}

const char *importer_remote_text(const struct importer_remote *remote, json_object *value)
{
    if (json_object_is_type(value, json_type_boolean))
        return json_object_get_boolean(value) ? "1" : "0";
    char *text = atl_arena_strdup(remote->source->arena, value != NULL ? json_object_get_string(value) : "");
    for (char *at = text; (at = strpbrk(at, "\r\n")) != NULL;)
        *at = ' ';
    return text;
}

static const char *get_text(const struct importer_remote *remote, json_object *object, const char *key)
{
    return importer_remote_text(remote, atl_json_get(object, key));
}

void importer_remote_add_lines(const struct importer_remote *remote, json_object *object, const char *skipped,
                               bool is_indented, struct atl_buf *out)
{
    struct atl_list keys = {0};
    if (!json_object_is_type(object, json_type_object))
        return;

    json_object_object_foreach(object, key, value)
    {
        if (value != NULL && !config_words_have(skipped, key) && strpbrk(key, "\r\n") == NULL)
            atl_list_append(&keys, key, remote->source->arena);
    }
    atl_list_sort(&keys);
    for (size_t i = 0; i < keys.count; i++)
        atl_buf_printf(out, is_indented ? "\t%s %s\n" : "%s: %s\n", keys.items[i],
                       get_text(remote, object, keys.items[i]));
}

/* --- guests --- */

static void add_settings(const struct importer_remote *remote, json_object *settings, struct atl_buf *out)
{
    char *rest = atl_arena_strdup(remote->source->arena, atl_json_text(settings, "description"));
    while (rest != NULL && *rest != '\0') {
        const char *note = strsep(&rest, "\n");
        const bool is_identity =
            atl_guest_identity_is_line(atl_arena_format(remote->source->arena, "#%s", note));
        atl_buf_printf(out, "#%s\n", is_identity ? note : atl_url_escape(note, remote->source->arena));
    }
    importer_remote_add_lines(remote, settings, "description digest lxc", false, out);
    json_object *pair = NULL;
    for (size_t i = 0; (pair = atl_json_item(settings, "lxc", i)) != NULL; i++)
        atl_buf_printf(out, "%s: %s\n", importer_remote_text(remote, atl_json_at(pair, 0)),
                       importer_remote_text(remote, atl_json_at(pair, 1)));
}

static void add_pending(struct importer_remote *remote, const char *path, struct atl_buf *out)
{
    ATL_JSON_AT_EXIT json_object *rows = importer_remote_get(remote, "%s/pending", path);
    struct atl_arena *arena = remote->source->arena;
    struct atl_list lines = {0};
    struct atl_list deleted = {0};
    for (size_t i = 0; i < atl_json_length(rows); i++) {
        json_object *row = atl_json_at(rows, i);
        if (atl_json_get(row, "pending") != NULL)
            atl_list_append(&lines,
                            atl_arena_format(arena, "%s: %s\n", get_text(remote, row, "key"),
                                             get_text(remote, row, "pending")),
                            arena);
        else if (atl_json_number(row, "delete") != 0)
            atl_list_append(&deleted, get_text(remote, row, "key"), arena);
    }

    atl_list_sort(&lines);
    atl_list_sort(&deleted);
    if (lines.count + deleted.count > 0)
        atl_buf_printf(out, "\n[%s]\n", config_path_below(path, "/nodes/*/lxc/") ? "pve:pending" : "PENDING");
    for (size_t i = 0; i < lines.count; i++)
        atl_buf_text(out, lines.items[i]);
    if (deleted.count > 0)
        atl_buf_printf(out, "delete: %s\n", atl_list_to_text(&deleted, arena));
}

static const char *guest_path(const char *node, const char *kind, const char *vmid, struct atl_arena *arena)
{
    return atl_arena_format(arena, "/nodes/%s/%s/%s", node, kind, vmid);
}

const char *importer_remote_guest(struct importer_remote *remote, const char *node, const char *kind,
                                  const char *vmid)
{
    struct atl_arena *arena = remote->source->arena;
    const char *path = guest_path(node, kind, vmid, arena);
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    ATL_JSON_AT_EXIT json_object *settings = importer_remote_get(remote, "%s/config?current=1", path);
    ATL_JSON_AT_EXIT json_object *snapshots = importer_remote_get(remote, "%s/snapshot", path);
    struct atl_list names = {0};
    add_settings(remote, settings, &out);
    add_pending(remote, path, &out);
    for (size_t i = 0; i < atl_json_length(snapshots); i++)
        atl_list_append(&names, atl_url_escape(atl_json_text(atl_json_at(snapshots, i), "name"), arena),
                        arena);

    atl_list_sort(&names);
    atl_list_remove(&names, "current");
    for (size_t i = 0; i < names.count; i++) {
        ATL_JSON_AT_EXIT json_object *snapshot =
            importer_remote_get(remote, "%s/snapshot/%s/config", path, names.items[i]);
        atl_buf_printf(&out, "\n[%s]\n", names.items[i]);
        add_settings(remote, snapshot, &out);
    }
    return atl_arena_strdup(arena, out.length > 0 ? out.data : "\n");
}

static void read_guest(struct importer_remote *remote, json_object *row, const char *vmid)
{
    struct atl_arena *arena = remote->source->arena;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const bool is_vm = strcmp(atl_json_text(row, "type"), "qemu") == 0;
    const char *node = atl_url_escape(atl_json_text(row, "node"), arena);
    const char *kind = is_vm ? "qemu" : "lxc";
    atl_buf_text(&text, importer_remote_guest(remote, node, kind, vmid));
    importer_remote_add(
        remote, atl_arena_format(arena, "nodes/%s/%s/%s.conf", node, is_vm ? "qemu-server" : "lxc", vmid),
        &text);
    importer_remote_read_firewall(remote, guest_path(node, kind, vmid, arena),
                                  atl_arena_format(arena, "firewall/%s.fw", vmid));
}

/* Adds the guest to a pool, and creates the parents of a nested pool. */
static void join_pool(struct atl_acl *acl, const char *pool, const char *vmid)
{
    for (const char *slash = pool; (slash = strchr(slash, '/')) != NULL; slash++)
        (void)atl_acl_add_pool(acl, atl_arena_strndup(acl->arena, pool, (size_t)(slash - pool)));
    atl_list_add(&atl_acl_add_pool(acl, pool)->guests, vmid, acl->arena);
}

static void read_guests(struct importer_remote *remote, const Atoll__Import__V1__ImportRequest *request)
{
    struct atl_arena *arena = remote->source->arena;
    const struct atl_list wanted = atl_list_from_text(request->guests, arena);
    const struct atl_list excluded = atl_list_from_text(request->exclude, arena);
    ATL_JSON_AT_EXIT json_object *rows = importer_remote_get(remote, "/cluster/resources?type=vm");
    ATL_BUF_AT_EXIT struct atl_buf pools = {0};
    struct atl_acl *acl = atl_acl_parse("", 0, arena, NULL);
    if (remote->code == ATL_OK && atl_json_length(rows) == 0)
        remote->code = atl_fail(remote->err, ATL_E_DENIED, "token",
                                "the token sees no guest; give it the role Administrator on /");

    for (size_t i = 0; i < atl_json_length(rows); i++) {
        json_object *row = atl_json_at(rows, i);
        const char *vmid = atl_arena_format(arena, "%" PRId64, atl_json_number(row, "vmid"));
        const char *pool = get_text(remote, row, "pool");
        if (atl_list_has(&excluded, vmid) || (wanted.count > 0 && !atl_list_has(&wanted, vmid)))
            continue;
        read_guest(remote, row, vmid);
        if (pool[0] != '\0' && strlen(pool) < ATL_ACL_PATH_MAX)
            join_pool(acl, pool, vmid);
    }
    atl_acl_write(acl, &pools);
    importer_remote_add(remote, "user.cfg", &pools);
}

static void read_pool_rules(struct importer_remote *remote)
{
    struct atl_arena *arena = remote->source->arena;
    ATL_JSON_AT_EXIT json_object *rows = importer_remote_get(remote, "/access/acl");
    for (size_t i = 0; i < atl_json_length(rows); i++) {
        json_object *row = atl_json_at(rows, i);
        if (atl_text_begins(atl_json_text(row, "path"), "/pool/"))
            atl_list_add(&remote->source->pool_rules,
                         atl_arena_format(arena, "%s %s %s", atl_json_text(row, "path"),
                                          atl_json_text(row, "ugid"), atl_json_text(row, "roleid")),
                         arena);
    }
}

void importer_remote_read(struct importer_remote *remote, const Atoll__Import__V1__ImportRequest *request)
{
    read_guests(remote, request);
    read_pool_rules(remote);
    ATL_JSON_AT_EXIT json_object *rows = importer_remote_get(remote, "/storage");
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    for (size_t i = 0; i < atl_json_length(rows); i++) {
        json_object *row = atl_json_at(rows, i);
        atl_buf_printf(&text, "\n%s: %s\n", get_text(remote, row, "type"), get_text(remote, row, "storage"));
        importer_remote_add_lines(remote, row, "type storage digest", true, &text);
    }
    importer_remote_add(remote, "storage.cfg", &text);
    importer_remote_read_firewall(remote, "/cluster", "firewall/cluster.fw");
}
