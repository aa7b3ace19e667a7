/*
 * The objects of the other site that its guests need here. The plan keeps only the parameters that objects.c
 * copies, so a site cannot make this cluster do anything else.
 */
#include <strings.h>

#include "atoll/access/v1/access.msg.h"
#include "atoll/pool/v1/pool.msg.h"
#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/array.h"
#include "pure/text.h"
#include "recovery/objects.h"
#include "recovery/run.h"

#define PERMISSION "permission"

enum { ALIAS, SET, SECURITY_GROUP, ROLE, USER_GROUP, POOL, KINDS };

static const struct need_kind {
    const char *name;
    site_objects_fn *list;
    site_entries_fn *list_entries; /* may be NULL */
} need_kinds[KINDS] = {
    {"alias", site_list_aliases, NULL},
    {"set", site_list_sets, site_list_set_entries},
    {"security group", site_list_security_groups, site_list_group_rules},
    {"role", site_list_roles, NULL},
    {"group", site_list_user_groups, NULL},
    {"pool", site_list_pools, NULL}, /* its entries are permissions */
};

/* The firewall ignores the case of names. */
static const struct site_object *find_object(const struct site_objects *list, const struct need_kind *kind,
                                             const char *name)
{
    for (size_t i = 0; i < list->count; i++)
        if ((kind <= &need_kinds[SECURITY_GROUP] ? strcasecmp : strcmp)(list->items[i].name, name) == 0)
            return &list->items[i];
    return NULL;
}

static char *write_form(const struct atl_rpc *rpc, const ProtobufCMessage *request, struct atl_arena *arena)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    ATL_BUF_AT_EXIT struct atl_buf form = {0};
    atl_params_encode(rpc->input, request, arena, &params, &count);
    atl_form_encode(params, count, &form);
    return atl_arena_strdup(arena, form.data ?: "");
}

/* --- at the other site --- */

struct collector {
    struct site_run *run;
    struct atl_arena *arena;
    struct site_objects lists[KINDS];
    const Atoll__Access__V1__ListAclReply *permissions;
    struct atl_list wanted[KINDS];
    Atoll__Recovery__V1__State found;
    size_t capacity;
    size_t form_capacity; /* of the last need */
};

/* A pool needs its parents. */
static void want_pool(struct collector *collector, const char *pool)
{
    for (size_t length = strlen(pool); length > 0; length--)
        if (pool[length] == '\0' || pool[length] == '/')
            atl_list_add(&collector->wanted[POOL], atl_arena_strndup(collector->arena, pool, length),
                         collector->arena);
}

/* entries: rules, or the members of a set. A name that the cluster does not define is dropped later. */
static void want_named_by(struct collector *collector, const struct site_objects *entries)
{
    struct atl_arena *arena = collector->arena;
    for (size_t i = 0; i < entries->count; i++) {
        const Atoll__Firewall__V1__Rule *rule = entries->items[i].rule;
        if (rule != NULL && atl_text_is(rule->type, "group"))
            atl_list_add(&collector->wanted[SECURITY_GROUP], rule->action ?: "", arena);

        const struct atl_list names = atl_list_from_text(
            rule != NULL ? atl_arena_format(arena, "%s,%s", rule->source ?: "", rule->dest ?: "")
                         : entries->items[i].name,
            arena);
        for (size_t k = 0; k < names.count; k++) {
            const char *name = atl_text_after(names.items[k], "+") ?: names.items[k];
            want_pool(collector, atl_text_after(name, "pool/") ?: "");
            if (strpbrk(name, ".:") == NULL)
                atl_list_add(&collector->wanted[name != names.items[k] ? SET : ALIAS],
                             atl_text_after(name, "dc/") ?: name, arena);
        }
    }
}

static Atoll__Recovery__V1__Need *add_need(struct collector *collector, const char *kind, const char *name)
{
    Atoll__Recovery__V1__Need *need = pb_recovery_need_new(collector->arena);
    pb_recovery_need_set_kind(need, kind);
    pb_recovery_need_copy_name(need, collector->arena, name);
    pb_recovery_state_add_needs(&collector->found, collector->arena, &collector->capacity, need);
    return need;
}

/* The subject comes first, where older nodes look for it. */
static char *write_permission(const Atoll__Access__V1__AclRow *row, struct atl_arena *arena)
{
    Atoll__Access__V1__UpdateAclRequest subject = pb_access_update_acl_request();
    Atoll__Access__V1__UpdateAclRequest grant = pb_access_update_acl_request();
    if (atl_text_is(row->type, "group"))
        subject.groups = row->ugid;
    else if (strchr(row->ugid, '!') != NULL)
        subject.tokens = row->ugid;
    else
        subject.users = row->ugid;
    grant.roles = row->roleid;
    grant.has_propagate = row->has_propagate;
    grant.propagate = row->propagate;
    return atl_arena_format(arena, "%s&%s",
                            write_form(ATL_REQUEST(access_v1_Access_UpdateAcl, &subject), arena),
                            write_form(ATL_REQUEST(access_v1_Access_UpdateAcl, &grant), arena));
}

static void add_permissions(struct collector *collector, Atoll__Recovery__V1__Need *need, const char *folder)
{
    for (size_t i = 0; i < collector->permissions->n_entry; i++) {
        const Atoll__Access__V1__AclRow *row = collector->permissions->entry[i];
        if (!atl_text_is(atl_text_after(row->path, folder), need->name))
            continue;
        atl_list_add(&collector->wanted[ROLE], row->roleid, collector->arena);
        if (atl_text_is(row->type, "group"))
            atl_list_add(&collector->wanted[USER_GROUP], row->ugid, collector->arena);
        pb_recovery_need_add_forms(need, collector->arena, NULL, write_permission(row, collector->arena));
    }
}

static enum atl_code collect_guest(struct collector *collector, const Atoll__Recovery__V1__Member *member,
                                   const struct atl_map *guests, struct atl_error *err)
{
    const struct site_guest guest = site_guest_find(&collector->run->there, guests, member->vmid);
    if (guest.node == NULL)
        return ATL_OK;
    want_pool(collector, member->pool ?: "");
    add_permissions(collector,
                    add_need(collector, PERMISSION, site_format_id(&collector->run->scratch, member->vmid)),
                    "/vms/");

    struct site_objects entries = {0};
    ATL_TRY(site_list_guest_entries(&guest, &entries, err));
    want_named_by(collector, &entries);
    return ATL_OK;
}

/* Without one of its parameters, a rule or an entry could admit more than it does at its site. */
static enum atl_code add_form(struct collector *collector, Atoll__Recovery__V1__Need *need,
                              const struct atl_rpc *create, const struct site_object *object,
                              struct atl_error *err)
{
    const struct atl_params unread = atl_remote_unread(object->row, &collector->run->scratch);
    for (size_t i = 0; i < unread.count; i++)
        if (atl_message_field(create->input, unread.items[i].name) != NULL)
            return atl_fail(err, ATL_E_STATE, NULL, "cannot read '%s' in the %s %s", unread.items[i].name,
                            need->kind, need->name);
    pb_recovery_need_add_forms(need, collector->arena, &collector->form_capacity,
                               write_form(create, object->request, collector->arena));
    return ATL_OK;
}

static enum atl_code collect_object(struct collector *collector, const struct need_kind *kind,
                                    const char *name, struct atl_error *err)
{
    const struct site_objects *list = &collector->lists[kind - need_kinds];
    const struct site_object *object = find_object(list, kind, name);
    if (object == NULL)
        return ATL_OK;
    Atoll__Recovery__V1__Need *need = add_need(collector, kind->name, name);
    collector->form_capacity = 0;
    ATL_TRY(add_form(collector, need, list->create, object, err));
    if (kind == &need_kinds[POOL])
        add_permissions(collector, need, "/pool/");
    if (kind->list_entries == NULL)
        return ATL_OK;

    struct site_objects entries = {0};
    ATL_TRY(kind->list_entries(&collector->run->there, name, &entries, err));
    want_named_by(collector, &entries);
    for (size_t i = entries.count; i > 0; i--) /* a new rule goes to the top */
        ATL_TRY(add_form(collector, need, entries.create, &entries.items[i - 1], err));
    return ATL_OK;
}

enum atl_code site_needs_collect(struct site_run *run, const struct atl_map *guests, struct atl_error *err)
{
    /* Each kind names only later ones, so the objects are created from the last to the first. */
    static const int order[] = {SECURITY_GROUP, SET, ALIAS, POOL, USER_GROUP, ROLE};
    struct collector collector = {.run = run, .arena = run->call->arena, .found = pb_recovery_state()};
    ATL_TRY(ATL_CALL(site_client(&run->there), access_v1_Access_ListAcl,
                     pb_access_list_acl_request_new(&run->scratch), &collector.permissions, err));
    for (size_t i = 0; i < run->state->n_members; i++)
        ATL_TRY(collect_guest(&collector, run->state->members[i], guests, err));

    for (const int *kind = order; kind < order + KINDS; kind++) {
        const struct atl_list names = collector.wanted[*kind];
        collector.wanted[*kind] = (struct atl_list){0};
        ATL_TRY(need_kinds[*kind].list(&run->there, &collector.lists[*kind], err));
        for (size_t i = names.count; i > 0; i--)
            ATL_TRY(collect_object(&collector, &need_kinds[*kind], names.items[i - 1], err));
    }
    run->state->needs = collector.found.needs;
    run->state->n_needs = collector.found.n_needs;
    return ATL_OK;
}

/* --- here --- */

static enum atl_code read_form(struct site_run *run, const struct atl_rpc *rpc, const char *form,
                               ProtobufCMessage **ret_request, struct atl_error *err)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    struct atl_errors errors = {0};
    ATL_TRY(atl_form_params(form, strlen(form), &run->scratch, &params, &count, err));
    if (atl_params_decode(rpc->input, params, count, &run->scratch, ret_request, &errors) == ATL_OK)
        return ATL_OK;
    (void)atl_fail(err, ATL_E_STATE, NULL, "%s: %s", errors.items[0].field, errors.items[0].text);
    return ATL_E_STATE;
}

static enum atl_code send_form(struct site_run *run, const struct atl_rpc *rpc, const char *form,
                               struct atl_error *err)
{
    ProtobufCMessage *request = NULL;
    ATL_TRY(read_form(run, rpc, form, &request, err));
    return atl_client_call(site_client(&run->here), rpc, request, NULL, err);
}

/* The form of a permission has no path, because the guest may get another id. */
static const char *add_path(struct site_run *run, const char *form, const char *path)
{
    Atoll__Access__V1__UpdateAclRequest request = pb_access_update_acl_request();
    pb_access_update_acl_request_set_path(&request, path);
    return atl_arena_format(&run->scratch, "%s&%s", form,
                            write_form(ATL_REQUEST(access_v1_Access_UpdateAcl, &request), &run->scratch));
}

/* Returns NULL unless the form is the permission of a user. */
static const char *find_user(struct site_run *run, const char *form)
{
    ProtobufCMessage *request = NULL;
    if (read_form(run, &atl_rpc_access_v1_Access_UpdateAcl, add_path(run, form, "/"), &request, NULL) !=
        ATL_OK)
        return NULL;
    return ((const Atoll__Access__V1__UpdateAclRequest *)request)->users;
}

void site_needs_review(struct site_run *run)
{
    const Atoll__Access__V1__ListUsersReply *users = NULL;
    if (ATL_CALL(site_client(&run->here), access_v1_Access_ListUsers,
                 pb_access_list_users_request_new(&run->scratch), &users, NULL) != ATL_OK)
        return;
    for (size_t i = 0; i < run->state->n_needs; i++) {
        for (size_t k = 0; k < run->state->needs[i]->n_forms; k++) {
            const char *user = find_user(run, run->state->needs[i]->forms[k]);
            if (user != NULL && SITE_FIND_ROW(users, userid, user) == NULL)
                site_report_note(run, "user %s has permissions on the guests, but does not exist here", user);
        }
    }
}

static void grant_permissions(struct site_run *run, const Atoll__Recovery__V1__Need *need, size_t first,
                              const char *path)
{
    struct atl_error error = {0};
    for (size_t i = first; i < need->n_forms; i++)
        if (send_form(run, &atl_rpc_access_v1_Access_UpdateAcl, add_path(run, need->forms[i], path),
                      &error) != ATL_OK)
            site_report_note(run, "a permission on %s is missing: %s", path, error.text);
}

static enum atl_code create_entries(struct site_run *run, const struct need_kind *kind,
                                    const Atoll__Recovery__V1__Need *need, struct atl_error *err)
{
    if (kind->list_entries == NULL) {
        grant_permissions(run, need, 1, atl_arena_format(&run->scratch, "/pool/%s", need->name));
        return ATL_OK;
    }
    struct site_objects present = {0};
    ATL_TRY(kind->list_entries(&run->here, need->name, &present, err));
    for (size_t i = 1 + present.count; i < need->n_forms; i++)
        ATL_TRY(send_form(run, present.create, need->forms[i], err));
    return ATL_OK;
}

/* An object of this cluster stays as it is. The state names the one that an interrupted run has begun. */
static enum atl_code create_object(struct site_run *run, const struct need_kind *kind,
                                   const Atoll__Recovery__V1__Need *need, struct atl_error *err)
{
    char *title = atl_arena_format(run->call->arena, "%s/%s", need->kind, need->name);
    struct site_objects list = {0};
    ATL_TRY(kind->list(&run->here, &list, err));
    const bool exists = find_object(&list, kind, need->name) != NULL;
    if (exists && !atl_text_is(run->state->creating, title))
        return ATL_OK;
    /* These two sets act on the nodes, without any rule. */
    if (kind == &need_kinds[SET] && site_list_has("management,blacklist", need->name))
        return atl_fail(err, ATL_E_STATE, NULL, "it would change the firewall of the nodes");
    if (kind == &need_kinds[ALIAS] && site_list_has("local_network", need->name))
        return ATL_OK; /* each cluster finds its own */

    run->state->creating = title;
    ATL_TRY(site_run_save(run, err));
    if (!exists)
        ATL_TRY(send_form(run, list.create, need->forms[0], err));
    ATL_TRY(create_entries(run, kind, need, err));
    run->state->creating = NULL;
    atl_task_log(run->call->task, "created the %s %s", need->kind, need->name);
    return ATL_OK;
}

enum atl_code site_needs_create(struct site_run *run, struct atl_error *err)
{
    for (size_t i = run->state->n_needs; i > 0; i--) {
        const Atoll__Recovery__V1__Need *need = run->state->needs[i - 1];
        const struct need_kind *kind = ATL_FIND(need_kinds, KINDS, name, need->kind);
        struct atl_error error = {0};
        if (kind != NULL && create_object(run, kind, need, &error) != ATL_OK)
            site_report_note(run, "cannot create the %s %s: %s", need->kind, need->name, error.text);
    }
    return site_run_save(run, err);
}

static bool is_in_pool(struct site_run *run, const char *pool, uint32_t vmid)
{
    Atoll__Pool__V1__ListPoolsRequest request = pb_pool_list_pools_request();
    const Atoll__Pool__V1__ListPoolsReply *pools = NULL;
    pb_pool_list_pools_request_set_poolid(&request, pool);
    if (ATL_CALL(site_client(&run->here), pool_v1_Pools_ListPools, &request, &pools, NULL) != ATL_OK ||
        pools->n_entry == 0)
        return false;
    for (size_t i = 0; i < pools->entry[0]->n_members; i++)
        if (pools->entry[0]->members[i]->vmid == vmid)
            return true;
    return false;
}

void site_needs_attach(struct site_run *run, const struct site_guest_run *guest_run)
{
    const Atoll__Recovery__V1__Member *member = guest_run->member;
    const char *id = site_format_id(&run->scratch, guest_run->target.vmid);
    const char *own = site_format_id(&run->scratch, member->vmid);
    for (size_t i = 0; i < run->state->n_needs; i++)
        if (strcmp(run->state->needs[i]->kind, PERMISSION) == 0 &&
            strcmp(run->state->needs[i]->name, own) == 0)
            grant_permissions(run, run->state->needs[i], 0, atl_arena_format(&run->scratch, "/vms/%s", id));
    if (member->pool == NULL || is_in_pool(run, member->pool, guest_run->target.vmid))
        return;

    Atoll__Pool__V1__UpdatePoolRequest request = pb_pool_update_pool_request();
    struct atl_error error = {0};
    pb_pool_update_pool_request_set_poolid(&request, member->pool);
    pb_pool_update_pool_request_set_vms(&request, id);
    pb_pool_update_pool_request_set_allow_move(&request, true);
    if (ATL_CALL(site_client(&run->here), pool_v1_Pools_UpdatePool, &request, NULL, &error) != ATL_OK)
        site_report_note(run, "guest %s is not in its pool: %s", id, error.text);
}
