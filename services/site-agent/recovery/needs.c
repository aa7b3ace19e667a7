/*
 * Reads the objects that guests need. The plan keeps only the parameters that objects.c copies, so a site
 * cannot make this cluster do anything else.
 */
#include "recovery/needs.h"

#include <strings.h>

#include "atoll/access/v1/access.msg.h"
#include "atoll/firewall/v1/common.msg.h"
#include "atoll/firewall/v1/firewall.msg.h"
#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

const struct site_need_kind site_need_kinds[SITE_KINDS] = {
    {"alias", site_list_aliases, NULL},
    {"set", site_list_sets, site_list_set_entries},
    {"security group", site_list_security_groups, site_list_group_rules},
    {"role", site_list_roles, NULL},
    {"group", site_list_user_groups, NULL},
    {"pool", site_list_pools, NULL}, /* its entries are permissions */
};

/* The firewall ignores the case of names. */
static const struct site_object *find_object(const struct site_objects *list, enum site_kind kind,
                                             const char *name)
{
    for (size_t i = 0; i < list->count; i++)
        if ((kind <= SITE_SECURITY_GROUP ? strcasecmp : strcmp)(list->items[i].name, name) == 0)
            return &list->items[i];
    return NULL;
}

char *site_form_write(const struct atl_rpc *rpc, const ProtobufCMessage *request, struct atl_arena *arena)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    ATL_BUF_AT_EXIT struct atl_buf form = {0};
    atl_params_encode(rpc->input, request, arena, &params, &count);
    atl_form_encode(params, count, &form);
    return atl_arena_strdup(arena, form.data ?: "");
}

/* A pool needs its parents. */
static void want_pool(struct site_reader *reader, const char *pool)
{
    for (size_t length = strlen(pool); length > 0; length--)
        if (pool[length] == '\0' || pool[length] == '/')
            atl_list_add(&reader->named[SITE_POOL], atl_arena_strndup(reader->arena, pool, length),
                         reader->arena);
}

/* entries: rules, or the members of a set. A name that the cluster does not define is dropped later. */
static void want_named_by(struct site_reader *reader, const struct site_objects *entries)
{
    struct atl_arena *arena = reader->arena;
    for (size_t i = 0; i < entries->count; i++) {
        const Atoll__Firewall__V1__Rule *rule = entries->items[i].rule;
        if (rule != NULL && atl_text_is(rule->type, "group"))
            atl_list_add(&reader->named[SITE_SECURITY_GROUP], rule->action ?: "", arena);

        const struct atl_list names = atl_list_from_text(
            rule != NULL ? atl_arena_format(arena, "%s,%s", rule->source ?: "", rule->dest ?: "")
                         : entries->items[i].name,
            arena);
        for (size_t k = 0; k < names.count; k++) {
            const char *name = atl_text_after(names.items[k], "+") ?: names.items[k];
            want_pool(reader, atl_text_after(name, "pool/") ?: "");
            if (strpbrk(name, ".:") == NULL)
                atl_list_add(&reader->named[name != names.items[k] ? SITE_SET : SITE_ALIAS],
                             atl_text_after(name, "dc/") ?: name, arena);
        }
    }
}

static Atoll__Recovery__V1__Need *new_need(const char *kind, const char *name, struct atl_arena *arena)
{
    auto need = pb_recovery_need_new(arena);
    pb_recovery_need_set_kind(need, kind);
    pb_recovery_need_copy_name(need, arena, name);
    return need;
}

/* Writes a permission as a form. The subject comes first, as in the stored plans. */
static char *write_permission(const Atoll__Access__V1__AclRow *row, struct atl_arena *arena)
{
    auto subject = pb_access_update_acl_request();
    auto grant = pb_access_update_acl_request();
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
                            site_form_write(ATL_REQUEST(access_v1_Access_UpdateAcl, &subject), arena),
                            site_form_write(ATL_REQUEST(access_v1_Access_UpdateAcl, &grant), arena));
}

static enum atl_code add_permissions(struct site_reader *reader, Atoll__Recovery__V1__Need *need,
                                     const char *path, struct atl_error *err)
{
    if (reader->permissions == NULL)
        ATL_TRY(ATL_CALL(site_client(reader->api), access_v1_Access_ListAcl,
                         pb_access_list_acl_request_new(reader->api->scratch), &reader->permissions, err));
    for (size_t i = 0; i < reader->permissions->n_entry; i++) {
        const Atoll__Access__V1__AclRow *row = reader->permissions->entry[i];
        if (!atl_text_is(row->path, path))
            continue;
        atl_list_add(&reader->named[SITE_ROLE], row->roleid, reader->arena);
        if (atl_text_is(row->type, "group"))
            atl_list_add(&reader->named[SITE_USER_GROUP], row->ugid, reader->arena);
        pb_recovery_need_add_forms(need, reader->arena, NULL, write_permission(row, reader->arena));
    }
    return ATL_OK;
}

enum atl_code site_reader_permissions(struct site_reader *reader, uint32_t vmid,
                                      const Atoll__Recovery__V1__Member *member,
                                      Atoll__Recovery__V1__Need **ret_need, struct atl_error *err)
{
    struct atl_arena *scratch = reader->api->scratch;
    Atoll__Recovery__V1__Need *need =
        new_need(SITE_NEED_PERMISSION, site_format_id(scratch, member->vmid), reader->arena);
    ATL_TRY(add_permissions(reader, need, atl_arena_format(scratch, "/vms/%" PRIu32, vmid), err));
    *ret_need = need;
    return ATL_OK;
}

/* Without one of its parameters, a rule or an entry could admit more than it does at its site. */
static enum atl_code add_form(struct site_reader *reader, Atoll__Recovery__V1__Need *need, size_t *capacity,
                              const struct atl_rpc *create, const struct site_object *object,
                              struct atl_error *err)
{
    const struct atl_params unread = atl_remote_unread(object->row, reader->api->scratch);
    for (size_t i = 0; i < unread.count; i++)
        if (atl_message_field(create->input, unread.items[i].name) != NULL)
            return atl_fail(err, ATL_E_STATE, NULL, "cannot read '%s' in the %s %s", unread.items[i].name,
                            need->kind, need->name);
    pb_recovery_need_add_forms(need, reader->arena, capacity,
                               site_form_write(create, object->request, reader->arena));
    return ATL_OK;
}

enum atl_code site_reader_object(struct site_reader *reader, enum site_kind kind, const char *name,
                                 Atoll__Recovery__V1__Need **ret_need, struct atl_error *err)
{
    struct site_objects *list = &reader->lists[kind];
    if (list->create == NULL)
        ATL_TRY(site_need_kinds[kind].list(reader->api, list, err));
    const struct site_object *object = find_object(list, kind, name);
    *ret_need = NULL;
    if (object == NULL)
        return ATL_OK;

    Atoll__Recovery__V1__Need *need = new_need(site_need_kinds[kind].name, name, reader->arena);
    struct site_objects entries = {0};
    size_t capacity = 0;
    ATL_TRY(add_form(reader, need, &capacity, list->create, object, err));
    if (kind == SITE_USER_GROUP)
        pb_recovery_need_copy_users(need, reader->arena,
                                    ((const Atoll__Access__V1__GroupsRow *)object->row)->users ?: "");
    if (kind == SITE_POOL)
        ATL_TRY(add_permissions(reader, need, atl_arena_format(reader->api->scratch, "/pool/%s", name), err));
    if (site_need_kinds[kind].list_entries != NULL)
        ATL_TRY(site_need_kinds[kind].list_entries(reader->api, name, &entries, err));
    want_named_by(reader, &entries);
    for (size_t i = entries.count; i > 0; i--) /* a new rule goes to the top */
        ATL_TRY(add_form(reader, need, &capacity, entries.create, &entries.items[i - 1], err));
    *ret_need = need;
    return ATL_OK;
}

enum atl_code site_reader_switch(const struct site_api *api, enum site_firewall *ret_switch,
                                 struct atl_error *err)
{
    const Atoll__Firewall__V1__ClusterOptionsRow *row = NULL;
    ATL_TRY(ATL_CALL(site_client(api), firewall_v1_Options_GetCluster,
                     pb_firewall_cluster_request_new(api->scratch), &row, err));
    if (row->options == NULL || !row->options->has_enable)
        *ret_switch = SITE_FIREWALL_UNSET;
    else
        *ret_switch = row->options->enable != 0 ? SITE_FIREWALL_ON : SITE_FIREWALL_OFF;
    return ATL_OK;
}

static enum atl_code collect_firewall(struct site_reader *reader, const struct site_guest *guest,
                                      const char *name, enum site_firewall cluster, struct site_needs *needs,
                                      struct atl_error *err)
{
    const struct atl_client *client = site_guest_client(guest);
    const Atoll__Firewall__V1__GuestRequest *query =
        ATL_GUEST_REQUEST(firewall_guest_request, client, site_guest_ref(guest));
    const Atoll__Firewall__V1__GuestOptionsRow *row = NULL;
    ATL_TRY(site_guest_is_vm(guest) ? ATL_CALL(client, firewall_v1_Options_GetVm, query, &row, err)
                                    : ATL_CALL(client, firewall_v1_Options_GetCt, query, &row, err));
    if (row->options == NULL || !row->options->enable)
        return ATL_OK;
    if (!row->options->needs_switches)
        ATL_PUSH(reader->arena, needs, new_need(SITE_NEED_FIREWALL, name, reader->arena));
    else if (cluster == SITE_FIREWALL_ON)
        ATL_PUSH(reader->arena, needs, new_need(SITE_NEED_SWITCH, name, reader->arena));
    return ATL_OK;
}

static enum atl_code collect_guests(struct site_run *run, struct site_reader *reader,
                                    const struct atl_map *guests, struct site_needs *needs,
                                    struct atl_error *err)
{
    const bool is_here = reader->api->site == NULL;
    enum site_firewall cluster = SITE_FIREWALL_OFF;
    ATL_TRY(site_reader_switch(reader->api, &cluster, err));
    for (size_t i = 0; i < run->state->n_members; i++) {
        const Atoll__Recovery__V1__Member *member = run->state->members[i];
        const struct site_guest guest = site_guest_find(
            reader->api, guests, member->vmid + (is_here ? run->plan->settings->id_offset : 0));
        const Atoll__Cluster__V1__ResourcesRow *row =
            atl_map_get(guests, site_format_id(&run->scratch, guest.vmid));
        Atoll__Recovery__V1__Need *need = NULL;
        struct site_objects entries = {0};
        if (guest.node == NULL || !site_guard_is_member(member, row, is_here) ||
            (is_here && !member->is_here))
            continue;
        want_pool(reader, row->pool ?: "");
        ATL_TRY(site_reader_permissions(reader, guest.vmid, member, &need, err));
        ATL_PUSH(reader->arena, needs, need);
        if (cluster != SITE_FIREWALL_OFF)
            ATL_TRY(collect_firewall(reader, &guest, need->name, cluster, needs, err));
        ATL_TRY(site_list_guest_entries(&guest, &entries, err));
        want_named_by(reader, &entries);
    }
    return ATL_OK;
}

enum atl_code site_needs_collect(struct site_run *run, const struct site_api *api,
                                 const struct atl_map *guests, struct site_needs *ret_needs,
                                 struct atl_error *err)
{
    /* Each kind names only later ones, so one pass finds all objects. */
    static const enum site_kind order[] = {SITE_SECURITY_GROUP, SITE_SET,        SITE_ALIAS,
                                           SITE_POOL,           SITE_USER_GROUP, SITE_ROLE};
    struct site_reader reader = {.api = api, .arena = run->call->arena};
    struct site_needs needs = {0};
    ATL_TRY(collect_guests(run, &reader, guests, &needs, err));
    for (const enum site_kind *kind = order; kind < order + SITE_KINDS; kind++) {
        const struct atl_list names = reader.named[*kind];
        reader.named[*kind] = (struct atl_list){0};
        for (size_t i = names.count; i > 0; i--) {
            Atoll__Recovery__V1__Need *need = NULL;
            ATL_TRY(site_reader_object(&reader, *kind, names.items[i - 1], &need, err));
            if (need != NULL)
                ATL_PUSH(reader.arena, &needs, need);
        }
    }
    *ret_needs = needs;
    return ATL_OK;
}
