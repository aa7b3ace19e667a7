/* Checks the methods of a site against the local permissions, and filters its lists. */
#include "core/rights.h"

#include <stdio.h>
#include <stdlib.h>

#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/base/upid.h"
#include "pure/codec/guest_identity.h"
#include "pure/codec/json_write.h"

#define TASK_PATH "/nodes/{node}/tasks/{upid}"

/* Without the role Administrator on the site, only these privileges on guests have an effect. */
static const char *const guest_privileges[] = {"VM.Audit",    "VM.PowerMgmt",         "VM.Console",
                                               "VM.Snapshot", "VM.Snapshot.Rollback", "VM.GuestAgent.Audit",
                                               NULL};

/*
 * A site checks further privileges for some parameters, such as skiplock, but against the token. So a change
 * may have only the parameters that are known to need none.
 */
static const char *const harmless_parameters[] = {
    "node",         "vmid",    "timeout", "forceStop", "snapname",  "description",
    "display-name", "vmstate", "start",   "force",     "websocket", "generate-password",
    "serial",       "width",   "height",  "proxy",     "preview",   "preview-digest"};

static const char *const filtered_lists[] = {
    "/cluster/resources", "/cluster/tasks",    "/nodes",
    "/nodes/{node}/qemu", "/nodes/{node}/lxc", "/nodes/{node}/tasks"};

void site_owners_add(struct site_owners *owners, const char *upid, const char *person)
{
    struct site_owner *owner = &owners->items[owners->next++ % SITE_OWNERS_MAX];
    free(owner->upid);
    free(owner->person);
    *owner = (struct site_owner){atl_fnv64_text(ATL_FNV64_INIT, upid), atl_strdup(upid), atl_strdup(person)};
}

void site_owners_done(struct site_owners *owners)
{
    for (size_t i = 0; i < SITE_OWNERS_MAX; i++) {
        free(owners->items[i].upid);
        free(owners->items[i].person);
    }
}

static bool owns_task(const struct site_viewer *viewer, const char *upid)
{
    const uint64_t hash = atl_fnv64_text(ATL_FNV64_INIT, upid);
    for (size_t i = 0; i < SITE_OWNERS_MAX && i < viewer->owners->next; i++) {
        const struct site_owner *owner = &viewer->owners->items[i];
        if (owner->hash == hash && strcmp(owner->upid, upid) == 0)
            return atl_upid_owned_by(owner->person, viewer->subject->token ?: viewer->subject->user);
    }
    return false;
}

/* --- privileges --- */

static atl_privs privileges_of(const char *const *names)
{
    atl_privs privs = 0;
    for (; names != NULL && *names != NULL; names++)
        privs |= atl_priv_from_text(*names);
    return privs;
}

/* The site checks Data.Destroy itself, against the token with which this cluster calls it. */
static bool are_all(atl_privs privs)
{
    return (privs | atl_privs_own()) == atl_privs_all();
}

static atl_privs find_granted(const struct site_viewer *viewer, const char *folder, const char *name,
                              const char *pool)
{
    char path[2 * ATL_ACL_PATH_MAX]; /* a path that is cut is too long to have rules of its own */
    char pool_path[2 * ATL_ACL_PATH_MAX];
    (void)snprintf(path, sizeof path, "/sites/%s%s%s", viewer->site, folder, name);
    (void)snprintf(pool_path, sizeof pool_path, "/sites/%s/pool/%s", viewer->site, pool);
    return atl_subject_granted_at_site(viewer->subject, path, pool[0] != '\0' ? pool_path : NULL);
}

static atl_privs granted_on_guest(const struct site_viewer *viewer, uint64_t vmid)
{
    char id[24];
    (void)snprintf(id, sizeof id, "%" PRIu64, vmid);
    const struct site_row *row = atl_map_get(&viewer->resources->guests, id);
    const char *pool = row != NULL ? row->pool : "";
    const atl_privs granted = find_granted(viewer, "/vms/", id, pool);

    char key[2 * ATL_ACL_PATH_MAX];
    (void)snprintf(key, sizeof key, "%s/%s", viewer->site, id);
    const char *bound = viewer->bindings != NULL ? atl_map_get(viewer->bindings, key) : NULL;
    if (bound == NULL || (row != NULL && (bound[0] == '\0' || strcmp(row->identity, bound) == 0)))
        return granted;
    /* The rules on this id may mean another guest, so they can restrict, but give nothing. */
    return granted & find_granted(viewer, "/vms/", "*", pool);
}

bool site_viewer_has(const struct site_viewer *viewer, const char *privilege, const char *folder,
                     const char *name)
{
    return (find_granted(viewer, folder, name, "") & atl_priv_from_text(privilege)) != 0;
}

void site_viewer_init(struct site_viewer *viewer)
{
    const struct atl_acl *acl = viewer->subject->acl;
    ATL_FREE_AT_EXIT char *top = atl_format("/sites/%s", viewer->site);
    ATL_FREE_AT_EXIT char *below = atl_format("%s/", top);
    viewer->is_admin = viewer->sees_all = atl_subject_administers(viewer->subject, top);
    viewer->sees_site = atl_subject_require_site(viewer->subject, viewer->site, NULL) == ATL_OK;

    size_t i = ATL_SEEK(at, acl->rule_count, strcmp(acl->rules[at].path, below) < 0);
    for (; i < acl->rule_count && atl_text_begins(acl->rules[i].path, below); i++)
        viewer->sees_all &= atl_subject_administers(viewer->subject, acl->rules[i].path);
}

/* --- methods --- */

const char *site_request_value(const struct site_request *request, const char *name)
{
    const struct atl_param *param = ATL_FIND(request->params, request->count, name, name);
    return param != NULL ? param->value : NULL;
}

bool site_method_is_list(const struct atl_rpc *rpc)
{
    return rpc != NULL && rpc->verb == ATL_GET &&
           ATL_TEXTS_HAVE(filtered_lists, ATL_COUNT(filtered_lists), rpc->path);
}

static enum atl_code deny(const struct site_viewer *viewer, const char *folder, const char *name,
                          const char *privilege, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("/sites/%s%s%s", viewer->site, folder, name);
    return atl_fail(err, ATL_E_DENIED, NULL, ATL_CODED("denied", "Permission check failed (%s, %s)"), path,
                    privilege);
}

/* True if the method's whole permission is one of guest_privileges on its guest. */
static bool is_open_to_guests(const struct atl_rpc *rpc)
{
    const struct atl_perm *perm = rpc->perm;
    const atl_privs usable = privileges_of(guest_privileges);
    const char *rest = atl_text_after(rpc->path, "/nodes/{node}/qemu/{vmid}/")
                           ?: atl_text_after(rpc->path, "/nodes/{node}/lxc/{vmid}/");
    if (rest == NULL || !atl_text_is(perm->path, "/vms/{vmid}") || perm->or_ != NULL || perm->and_ != NULL)
        return false;
    if ((privileges_of(perm->all) & ~usable) != 0 ||
        ((privileges_of(perm->all) | privileges_of(perm->any)) & usable) == 0)
        return false;
    if (rpc->verb == ATL_GET)
        return strcmp(rest, "firewall/refs") != 0; /* the site filters it by the token's rights */
    return atl_text_begins(rest, "status/") || atl_text_begins(rest, "snapshot") ||
           atl_text_ends(rest, "proxy");
}

static enum atl_code check_parameters(const struct site_viewer *viewer, const struct site_request *request,
                                      struct atl_error *err)
{
    for (size_t i = 0; request->rpc->verb != ATL_GET && i < request->count; i++) {
        const struct atl_param *param = &request->params[i];
        const struct atl_field *field = atl_message_field(request->rpc->input, param->name);
        const bool is_off = field != NULL && field->kind == ATL_KIND_BOOL && strcmp(param->value, "0") == 0;
        if (!is_off && !ATL_TEXTS_HAVE(harmless_parameters, ATL_COUNT(harmless_parameters), param->name))
            return atl_fail(
                err, ATL_E_DENIED, param->name,
                "Permission check failed (the parameter %s needs the role Administrator on /sites/%s)",
                param->name, viewer->site);
    }
    return ATL_OK;
}

static enum atl_code check_guest_method(const struct site_viewer *viewer, const struct site_request *request,
                                        struct atl_error *err)
{
    const struct atl_perm *perm = request->rpc->perm;
    const char *id = site_request_value(request, "vmid") ?: "";
    uint64_t vmid = 0;
    const atl_privs granted = atl_uint_from_text(id, &vmid) ? granted_on_guest(viewer, vmid) : 0;
    if (perm->any != NULL && (granted & privileges_of(perm->any)) == 0)
        return deny(viewer, "/vms/", id, perm->any[0], err);
    if (perm->all != NULL && (privileges_of(perm->all) & ~granted) != 0)
        return deny(viewer, "/vms/", id, perm->all[0], err);
    return check_parameters(viewer, request, err);
}

static enum atl_code check_task_method(const struct site_viewer *viewer, const struct site_request *request,
                                       struct atl_error *err)
{
    const char *text = site_request_value(request, "upid") ?: "";
    struct atl_upid upid = {0};
    if (owns_task(viewer, text))
        return ATL_OK;
    if (request->rpc->verb != ATL_GET || atl_upid_from_text(text, &upid, NULL) != ATL_OK)
        return deny(viewer, "", "", "Administrator", err);
    return site_viewer_has(viewer, "Sys.Audit", "/nodes/", upid.node)
               ? ATL_OK
               : deny(viewer, "/nodes/", upid.node, "Sys.Audit", err);
}

/* A deeper rule takes a guest away from an administrator, as it does in the own cluster. */
static bool administers_request(const struct site_viewer *viewer, const struct site_request *request)
{
    const char *id = site_request_value(request, "vmid");
    uint64_t vmid = 0;
    if (viewer->sees_all || !viewer->is_admin || request->rpc == NULL)
        return viewer->sees_all;
    return id == NULL || (atl_uint_from_text(id, &vmid) && are_all(granted_on_guest(viewer, vmid)));
}

enum atl_code site_viewer_check(const struct site_viewer *viewer, const struct site_request *request,
                                struct atl_error *err)
{
    const struct atl_rpc *rpc = request->rpc;
    if (administers_request(viewer, request))
        return ATL_OK;
    if (rpc == NULL || !viewer->sees_site)
        return deny(viewer, "", "", "Administrator", err);

    if (site_method_is_list(rpc) || strcmp(rpc->path, "/version") == 0)
        return ATL_OK;
    if (strcmp(rpc->path, "/access/permissions") == 0 && site_request_value(request, "userid") == NULL)
        return ATL_OK;
    if (atl_text_begins(rpc->path, TASK_PATH))
        return check_task_method(viewer, request, err);
    return is_open_to_guests(rpc) ? check_guest_method(viewer, request, err)
                                  : deny(viewer, "", "", "Administrator", err);
}

/* --- lists --- */

static bool sees_whole(const struct site_viewer *viewer, const struct site_row *row)
{
    if (row->list == SITE_TASKS)
        return owns_task(viewer, row->upid) || site_viewer_has(viewer, "Sys.Audit", "/nodes/", row->node);
    if (row->list == SITE_WARNINGS)
        return site_viewer_has(viewer, "Sys.Audit", "", "");
    if (row->list == SITE_UPDATES)
        return viewer->is_admin;

    if (row->vmid != 0)
        return (granted_on_guest(viewer, row->vmid) & atl_priv_from_text("VM.Audit")) != 0;
    if (strcmp(row->type, "node") == 0)
        return site_viewer_has(viewer, "Sys.Audit", "/nodes/", row->node);
    if (strcmp(row->type, "storage") == 0)
        return site_viewer_has(viewer, "Datastore.Audit", "/storage/", row->storage);
    if (strcmp(row->type, "pool") == 0)
        return site_viewer_has(viewer, "Pool.Audit", "/pool/", row->pool);
    return viewer->is_admin;
}

enum site_sight site_viewer_sees(const struct site_viewer *viewer, const struct site_row *row)
{
    if (viewer->sees_all || sees_whole(viewer, row))
        return SITE_WHOLE;
    return viewer->sees_site && row->list == SITE_RESOURCES && strcmp(row->type, "node") == 0 ? SITE_REDUCED
                                                                                              : SITE_HIDDEN;
}

void site_viewer_filter(const struct site_viewer *viewer, const struct site_request *request,
                        const char *answer, struct atl_buf *out)
{
    const enum site_list list = atl_text_ends(request->rpc->path, "/tasks") ? SITE_TASKS : SITE_RESOURCES;
    const char *type = site_request_value(request, "type");
    ATL_JSON_AT_EXIT json_object *parsed = atl_json_parse(answer, strlen(answer));
    ATL_JSON_AT_EXIT json_object *kept = json_object_new_array();
    json_object *entries = atl_json_get(parsed, "data");
    for (size_t i = 0; i < atl_json_length(entries); i++) {
        json_object *entry = atl_json_at(entries, i);
        const struct site_row row = site_row_describe(list, entry);
        const enum site_sight sight =
            site_row_has_type(&row, type) ? site_viewer_sees(viewer, &row) : SITE_HIDDEN;
        if (sight != SITE_HIDDEN)
            (void)json_object_array_add(kept, sight == SITE_WHOLE ? json_object_get(entry)
                                                                  : site_row_reduce(entry));
    }
    atl_json_add(out, "{'data':%s,'total':%zu}", json_object_to_json_string_ext(kept, JSON_C_TO_STRING_PLAIN),
                 atl_json_length(kept));
}

/* --- /access/permissions --- */

static void write_path(const struct site_viewer *viewer, const char *path, struct atl_buf *out)
{
    uint64_t vmid = 0;
    atl_privs privs = viewer->is_admin ? atl_privs_all() : 0;
    if (atl_uint_from_text(atl_text_after(path, "/vms/") ?: "", &vmid))
        privs = granted_on_guest(viewer, vmid);
    if (!viewer->is_admin || !are_all(privs))
        privs &= privileges_of(guest_privileges);

    const char *comma = "";
    atl_json_add(out, "'%s':{", path);
    for (size_t i = 0; i < atl_priv_count; i++) {
        if ((privs >> i & 1) == 0)
            continue;
        atl_buf_printf(out, "%s", comma);
        atl_json_add(out, "'%s':1", atl_priv_names[i]);
        comma = ",";
    }
    atl_buf_char(out, '}');
}

void site_viewer_write_permissions(const struct site_viewer *viewer, const char *path, struct atl_buf *out)
{
    atl_buf_text(out, "{\"data\":{");
    write_path(viewer, path ?: "/", out);
    for (size_t i = 0; path == NULL && !viewer->sees_all && i < viewer->resources->guests.count; i++) {
        const struct site_row *row = viewer->resources->guests.items[i].value;
        const atl_privs granted = granted_on_guest(viewer, row->vmid);
        if (viewer->is_admin ? are_all(granted) : granted == 0)
            continue;
        ATL_FREE_AT_EXIT char *guest = atl_format("/vms/%" PRIu32, row->vmid);
        atl_buf_char(out, ',');
        write_path(viewer, guest, out);
    }
    atl_buf_text(out, "}}");
}

/* A token that has lost its rights gets a list with only the nodes. */
static bool shows_guests(const struct site_rows *resources)
{
    for (size_t i = 0; i < resources->count; i++)
        if (resources->items[i].vmid != 0 || strcmp(resources->items[i].type, "storage") == 0)
            return true;
    return false;
}

bool site_binding_has_ended(const struct site_rows *resources, const char *id, const char *bound,
                            atl_ns bound_at)
{
    const struct site_row *row = atl_map_get(&resources->guests, id);
    if (bound[0] == '\0')
        return row == NULL && resources->asked_at > bound_at && shows_guests(resources);
    /* A guest of Atoll that is only missing keeps its rules, because it may return from the bin. */
    return row != NULL && atl_guest_identity_is_valid(row->identity) && strcmp(row->identity, bound) != 0;
}
