/*
 * The objects of the other site that its guests need here. The plan keeps only the listed parameters of each,
 * so a site cannot make this cluster do anything else.
 */
#include <strings.h>

#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/array.h"
#include "pure/text.h"
#include "recovery/run.h"

#define PERMISSION "permission"

enum { ALIAS, SET, SECURITY_GROUP, ROLE, USER_GROUP, POOL, KINDS };

static const struct need_kind {
    const char *name;
    const char *path; /* lists and creates them */
    const char *key;
    const char *fields;
    const char *entries; /* the same for the entries of one, or NULL */
    const char *entry_fields;
} need_kinds[KINDS] = {
    {"alias", "/cluster/firewall/aliases", "name", "cidr comment", NULL, NULL},
    {"set", "/cluster/firewall/ipset", "name", "comment", "/cluster/firewall/ipset/{name}",
     "cidr nomatch comment"},
    {"security group", "/cluster/firewall/groups", "group", "comment", "/cluster/firewall/groups/{group}",
     "type action enable macro iface source dest proto dport sport icmp-type log comment"},
    {"role", "/access/roles", "roleid", "privs", NULL, NULL},
    {"group", "/access/groups", "groupid", "comment", NULL, NULL},
    {"pool", "/pools", "poolid", "comment", NULL, NULL}, /* its entries are permissions */
};

static enum atl_code call_path(const struct site_api *api, const char *verb, const char *path,
                               const struct atl_param *params, json_object **ret_data, struct atl_error *err)
{
    return site_api_call(api, atl_arena_format(&api->scratch->arena, "%s %s", verb, path), params, ret_data,
                         err);
}

/* The firewall ignores the case of names. */
static json_object *find_object(json_object *list, const struct need_kind *kind, const char *name)
{
    for (size_t i = 0; i < atl_json_length(list); i++)
        if ((kind <= &need_kinds[SECURITY_GROUP] ? strcasecmp : strcmp)(
                atl_json_text(atl_json_at(list, i), kind->key), name) == 0)
            return atl_json_at(list, i);
    return NULL;
}

/* --- at the other site --- */

struct collector {
    struct site_run *run;
    struct atl_arena *arena;
    json_object *lists[KINDS];
    json_object *permissions;
    struct atl_list wanted[KINDS];
    Atoll__Recovery__V1__State found;
    size_t capacity;
};

static char *write_form(const struct atl_param *first, json_object *object, const char *fields,
                        struct atl_arena *arena)
{
    const struct atl_list names = atl_list_from_text(fields, arena);
    struct atl_param params[16];
    size_t count = 0;
    for (; first->name != NULL; first++)
        params[count++] = *first;
    for (size_t i = 0; i < names.count; i++) {
        params[count] =
            (struct atl_param){names.items[i], json_object_get_string(atl_json_get(object, names.items[i]))};
        count += params[count].value != NULL;
    }
    ATL_BUF_AT_EXIT struct atl_buf form = {0};
    atl_form_encode(params, count, &form);
    return atl_arena_strdup(arena, form.data);
}

/* A pool needs its parents. */
static void want_pool(struct collector *collector, const char *pool)
{
    for (size_t length = strlen(pool); length > 0; length--)
        if (pool[length] == '\0' || pool[length] == '/')
            atl_list_add(&collector->wanted[POOL], atl_arena_strndup(collector->arena, pool, length),
                         collector->arena);
}

/* entries: rules, or the members of a set. A name that the cluster does not define is dropped later. */
static void want_named_by(struct collector *collector, json_object *entries)
{
    struct atl_arena *arena = collector->arena;
    for (size_t i = 0; i < atl_json_length(entries); i++) {
        json_object *entry = atl_json_at(entries, i);
        if (strcmp(atl_json_text(entry, "type"), "group") == 0)
            atl_list_add(&collector->wanted[SECURITY_GROUP], atl_json_text(entry, "action"), arena);

        const struct atl_list names =
            atl_list_from_text(atl_arena_format(arena, "%s,%s,%s", atl_json_text(entry, "source"),
                                                atl_json_text(entry, "dest"), atl_json_text(entry, "cidr")),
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

static void add_permissions(struct collector *collector, Atoll__Recovery__V1__Need *need, const char *folder)
{
    for (size_t i = 0; i < atl_json_length(collector->permissions); i++) {
        json_object *rule = atl_json_at(collector->permissions, i);
        if (!atl_text_is(atl_text_after(atl_json_text(rule, "path"), folder), need->name))
            continue;
        const char *subject = atl_json_text(rule, "ugid");
        const char *role = atl_json_text(rule, "roleid");
        const bool is_group = strcmp(atl_json_text(rule, "type"), "group") == 0;
        const char *person = strchr(subject, '!') != NULL ? "tokens" : "users";
        atl_list_add(&collector->wanted[ROLE], role, collector->arena);
        if (is_group)
            atl_list_add(&collector->wanted[USER_GROUP], subject, collector->arena);
        pb_recovery_need_add_forms(
            need, collector->arena, NULL,
            write_form(SITE_PARAMS({is_group ? "groups" : person, subject}, {"roles", role}), rule,
                       "propagate", collector->arena));
    }
}

static enum atl_code collect_guest(struct collector *collector, const Atoll__Recovery__V1__Member *member,
                                   json_object *guests, struct atl_error *err)
{
    const struct site_guest guest = site_guest_find(&collector->run->there, guests, member->vmid);
    if (guest.node == NULL)
        return ATL_OK;
    want_pool(collector, member->pool ?: "");
    add_permissions(collector,
                    add_need(collector, PERMISSION, site_number(&collector->run->scratch, member->vmid)),
                    "/vms/");

    json_object *entries = NULL;
    json_object *sets = NULL;
    ATL_TRY(site_guest_call(&guest, "GET /firewall/rules", NULL, &entries, err));
    want_named_by(collector, entries);
    ATL_TRY(site_guest_call(&guest, "GET /firewall/ipset", NULL, &sets, err));
    for (size_t i = 0; i < atl_json_length(sets); i++) {
        ATL_TRY(site_guest_call(&guest, "GET /firewall/ipset/{name}",
                                SITE_PARAMS({"name", atl_json_text(atl_json_at(sets, i), "name")}), &entries,
                                err));
        want_named_by(collector, entries);
    }
    return ATL_OK;
}

static enum atl_code collect_object(struct collector *collector, const struct need_kind *kind,
                                    const char *name, struct atl_error *err)
{
    json_object *object = find_object(collector->lists[kind - need_kinds], kind, name);
    if (object == NULL)
        return ATL_OK;
    Atoll__Recovery__V1__Need *need = add_need(collector, kind->name, name);
    const struct atl_param *id = SITE_PARAMS({kind->key, name});
    size_t capacity = 0;
    pb_recovery_need_add_forms(need, collector->arena, &capacity,
                               write_form(id, object, kind->fields, collector->arena));
    if (kind == &need_kinds[POOL])
        add_permissions(collector, need, "/pool/");
    if (kind->entries == NULL)
        return ATL_OK;

    json_object *entries = NULL;
    ATL_TRY(call_path(&collector->run->there, "GET", kind->entries, id, &entries, err));
    want_named_by(collector, entries);
    for (size_t i = atl_json_length(entries); i > 0; i--) /* a new rule goes to the top */
        pb_recovery_need_add_forms(
            need, collector->arena, &capacity,
            write_form(id, atl_json_at(entries, i - 1), kind->entry_fields, collector->arena));
    return ATL_OK;
}

enum atl_code site_needs_collect(struct site_run *run, json_object *guests, struct atl_error *err)
{
    /* Each kind names only later ones, so the objects are created from the last to the first. */
    static const int order[] = {SECURITY_GROUP, SET, ALIAS, POOL, USER_GROUP, ROLE};
    struct collector collector = {.run = run, .arena = run->call->arena, .found = pb_recovery_state()};
    ATL_TRY(site_api_call(&run->there, "GET /access/acl", NULL, &collector.permissions, err));
    for (size_t i = 0; i < run->state->n_members; i++)
        ATL_TRY(collect_guest(&collector, run->state->members[i], guests, err));

    for (const int *kind = order; kind < order + KINDS; kind++) {
        const struct atl_list names = collector.wanted[*kind];
        collector.wanted[*kind] = (struct atl_list){0};
        ATL_TRY(call_path(&run->there, "GET", need_kinds[*kind].path, NULL, &collector.lists[*kind], err));
        for (size_t i = names.count; i > 0; i--)
            ATL_TRY(collect_object(&collector, &need_kinds[*kind], names.items[i - 1], err));
    }
    run->state->needs = collector.found.needs;
    run->state->n_needs = collector.found.n_needs;
    return ATL_OK;
}

/* --- here --- */

/* Returns the parameters of the form, and `path` unless it is NULL. */
static const struct atl_param *read_form(struct site_run *run, const char *form, const char *path)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    (void)!atl_form_params(form, strlen(form), &run->scratch.arena, &params, &count,
                           NULL); /* the method refuses an empty form */
    struct atl_param *all = atl_arena_array(&run->scratch.arena, struct atl_param, count + 2);
    for (size_t i = 0; i < count; i++)
        all[i] = params[i];
    all[count] = (struct atl_param){"path", path};
    return all;
}

void site_needs_review(struct site_run *run)
{
    json_object *users = NULL;
    if (site_api_call(&run->here, "GET /access/users", NULL, &users, NULL) != ATL_OK)
        return;
    for (size_t i = 0; i < run->state->n_needs; i++) {
        for (size_t k = 0; k < run->state->needs[i]->n_forms; k++) {
            const struct atl_param *first = read_form(run, run->state->needs[i]->forms[k], NULL);
            if (strcmp(first->name, "users") == 0 && atl_json_find(users, "userid", first->value) == NULL)
                site_report_note(run, "user %s has permissions on the guests, but does not exist here",
                                 first->value);
        }
    }
}

static void grant_permissions(struct site_run *run, const Atoll__Recovery__V1__Need *need, size_t first,
                              const char *path)
{
    struct atl_error error = {0};
    for (size_t i = first; i < need->n_forms; i++)
        if (site_api_call(&run->here, "PUT /access/acl", read_form(run, need->forms[i], path), NULL,
                          &error) != ATL_OK)
            site_report_note(run, "a permission on %s is missing: %s", path, error.text);
}

static enum atl_code create_entries(struct site_run *run, const struct need_kind *kind,
                                    const Atoll__Recovery__V1__Need *need, struct atl_error *err)
{
    if (kind->entries == NULL) {
        grant_permissions(run, need, 1, atl_arena_format(&run->scratch.arena, "/pool/%s", need->name));
        return ATL_OK;
    }
    json_object *present = NULL;
    ATL_TRY(call_path(&run->here, "GET", kind->entries, SITE_PARAMS({kind->key, need->name}), &present, err));
    for (size_t i = 1 + atl_json_length(present); i < need->n_forms; i++)
        ATL_TRY(
            call_path(&run->here, "POST", kind->entries, read_form(run, need->forms[i], NULL), NULL, err));
    return ATL_OK;
}

/* An object of this cluster stays as it is. The state names the one that an interrupted run has begun. */
static enum atl_code create_object(struct site_run *run, const struct need_kind *kind,
                                   const Atoll__Recovery__V1__Need *need, struct atl_error *err)
{
    char *title = atl_arena_format(run->call->arena, "%s/%s", need->kind, need->name);
    json_object *list = NULL;
    ATL_TRY(call_path(&run->here, "GET", kind->path, NULL, &list, err));
    const bool exists = find_object(list, kind, need->name) != NULL;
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
        ATL_TRY(call_path(&run->here, "POST", kind->path, read_form(run, need->forms[0], NULL), NULL, err));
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

void site_needs_attach(struct site_run *run, const struct site_guest_run *guest_run)
{
    const Atoll__Recovery__V1__Member *member = guest_run->member;
    const char *id = site_number(&run->scratch, guest_run->target.vmid);
    const char *own = site_number(&run->scratch, member->vmid);
    for (size_t i = 0; i < run->state->n_needs; i++)
        if (strcmp(run->state->needs[i]->kind, PERMISSION) == 0 &&
            strcmp(run->state->needs[i]->name, own) == 0)
            grant_permissions(run, run->state->needs[i], 0,
                              atl_arena_format(&run->scratch.arena, "/vms/%s", id));
    if (member->pool == NULL)
        return;

    json_object *pools = NULL;
    struct atl_error error = {0};
    if (site_api_call(&run->here, "GET /pools", SITE_PARAMS({"poolid", member->pool}), &pools, NULL) ==
            ATL_OK &&
        atl_json_find(atl_json_get(atl_json_at(pools, 0), "members"), "vmid", id) != NULL)
        return;
    if (site_api_call(&run->here, "PUT /pools",
                      SITE_PARAMS({"poolid", member->pool}, {"vms", id}, {"allow-move", "1"}), NULL,
                      &error) != ATL_OK)
        site_report_note(run, "guest %s is not in its pool: %s", id, error.text);
}
