/* Compares the pools, permissions and firewall objects of both sites, and writes them at the target of a run.
 */
#include <stdlib.h>

#include "atoll/access/v1/access.msg.h"
#include "atoll/firewall/v1/common.msg.h"
#include "atoll/firewall/v1/objects.msg.h"
#include "atoll/firewall/v1/rules.msg.h"
#include "atoll/pool/v1/pool.msg.h"
#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "recovery/needs.h"

/* One object or guest. */
struct carry {
    struct site_run *run;
    const struct site_api *to;
    enum site_kind kind;
    const char *name; /* at the target */
    struct site_need_states states;
};

static const char *name_target(const struct site_run *run)
{
    return run->verb == SITE_RETURN ? "at the site" : "here";
}

static struct site_reader open_target(struct site_run *run)
{
    return (struct site_reader){.api = run->verb == SITE_RETURN ? &run->there : &run->here,
                                .arena = run->call->arena};
}

static Atoll__Recovery__V1__Need *find_carried(const struct site_run *run, const char *kind, const char *name)
{
    return site_needs_find(&(struct site_needs){.items = run->state->carried, .count = run->state->n_carried},
                           kind, name);
}

static void record_carried(struct site_run *run, const Atoll__Recovery__V1__Need *need)
{
    Atoll__Recovery__V1__Need *known = find_carried(run, need->kind, need->name);
    if (known != NULL)
        *known = *need;
    else
        pb_recovery_state_add_carried(run->state, run->call->arena, NULL,
                                      atl_arena_copy(run->call->arena, need, sizeof *need));
}

/* --- forms --- */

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

static enum atl_code send_form(const struct carry *carry, const struct atl_rpc *rpc, const char *form,
                               struct atl_error *err)
{
    ProtobufCMessage *request = NULL;
    ATL_TRY(read_form(carry->run, rpc, form, &request, err));
    return atl_client_call(site_client(carry->to), rpc, request, NULL, err);
}

/* The form of a permission has no path, because the guest may get another id. */
static enum atl_code read_permission(struct site_run *run, const char *form,
                                     Atoll__Access__V1__UpdateAclRequest **ret_request, struct atl_error *err)
{
    auto root = pb_access_update_acl_request();
    ProtobufCMessage *request = NULL;
    pb_access_update_acl_request_set_path(&root, "/");
    const char *path = site_form_write(ATL_REQUEST(access_v1_Access_UpdateAcl, &root), &run->scratch);
    ATL_TRY(read_form(run, &atl_rpc_access_v1_Access_UpdateAcl,
                      atl_arena_format(&run->scratch, "%s&%s", form, path), &request, err));
    *ret_request = (void *)request;
    return ATL_OK;
}

/* --- objects --- */

static int by_kind_and_name(const void *one, const void *other)
{
    const struct carry *left = one;
    const struct carry *right = other;
    return ATL_COMPARE(left->kind, right->kind) ?: strcmp(left->name, right->name);
}

/* Lists the objects in the order of their creation, and returns their number. */
static size_t list_objects(struct site_run *run, const struct site_api *to, struct carry **ret_items)
{
    struct carry *items = *ret_items = atl_arena_array(&run->scratch, struct carry, run->needs.count + 1);
    const bool is_back = run->verb == SITE_RETURN;
    size_t count = 0;
    for (size_t i = 0; i < run->needs.count; i++) {
        const Atoll__Recovery__V1__Need *need = run->needs.items[i];
        const struct site_need_kind *kind = ATL_FIND(site_need_kinds, SITE_KINDS, name, need->kind);
        if (kind == NULL || need->n_forms == 0 ||
            (kind == &site_need_kinds[SITE_ALIAS] && site_list_has("local_network", need->name)))
            continue; /* each cluster finds its own network */
        const char *name =
            site_pool_map(kind == &site_need_kinds[SITE_POOL] ? run->plan->settings->pool_map : NULL,
                          need->name, is_back, run->call->arena);
        if (kind == &site_need_kinds[SITE_SECURITY_GROUP])
            need = site_need_map_pools(run->plan->settings->pool_map, need, is_back, run->call->arena);
        items[count++] = (struct carry){
            run,
            to,
            (enum site_kind)(kind - site_need_kinds),
            name,
            {.wanted = need, .carried = find_carried(run, need->kind, is_back ? need->name : name)}};
    }
    qsort(items, count, sizeof *items, by_kind_and_name);
    return count;
}

static enum atl_code read_present(struct site_reader *reader, struct carry *carry, struct atl_error *err)
{
    Atoll__Recovery__V1__Need *present = NULL;
    ATL_TRY(site_reader_object(reader, carry->kind, carry->name, &present, err));
    carry->states.present = present;
    return ATL_OK;
}

/* --- the comparison --- */

static void report_foreign(const struct carry *carry, const char *thing)
{
    struct site_run *run = carry->run;
    const struct atl_list foreign =
        site_grants_merge(carry->states, run->verb == SITE_RETURN, &run->scratch).foreign;
    for (size_t i = 0; i < foreign.count; i++) {
        Atoll__Access__V1__UpdateAclRequest *rule = NULL;
        if (read_permission(run, foreign.items[i], &rule, NULL) == ATL_OK)
            site_report_difference(run, "%s has the role %s on the %s %s only %s", rule->users ?: rule->groups ?: rule->tokens,
                                   rule->roles, thing, carry->name, name_target(run));
    }
}

static void report_object(const struct carry *carry)
{
    struct site_run *run = carry->run;
    const struct site_need_states *states = &carry->states;
    const enum site_need_verdict verdict = site_need_judge(*states, run->verb == SITE_RETURN, &run->scratch);
    if (verdict == SITE_NEED_DIFFERS)
        site_report_difference(run, "the %s %s differs between the sites, and stays as it is %s%s",
                               states->wanted->kind, carry->name, name_target(run),
                               carry->kind == SITE_POOL ? "; pool-map gives the guests another" : "");
    if (carry->kind == SITE_POOL)
        report_foreign(carry, "pool");
    if (states->present == NULL || states->wanted->users == NULL)
        return;
    const struct atl_list users = atl_list_from_text(states->present->users, &run->scratch);
    const struct atl_list known = atl_list_from_text(states->wanted->users, &run->scratch);
    for (size_t i = 0; i < users.count; i++)
        if (!atl_list_has(&known, users.items[i]))
            site_report_difference(run, "%s is in the group %s only %s", users.items[i], carry->name,
                                   name_target(run));
}

static enum atl_code open_guest(struct site_run *run, struct site_reader *reader,
                                const struct site_guest_run *guest_run, struct carry *ret_carry,
                                struct atl_error *err)
{
    const char *own = site_format_id(&run->scratch, guest_run->member->vmid);
    const uint32_t vmid = run->verb == SITE_RETURN ? guest_run->member->vmid : guest_run->report->local_vmid;
    Atoll__Recovery__V1__Need *present = NULL;
    ATL_TRY(site_reader_permissions(reader, vmid, guest_run->member, &present, err));
    *ret_carry = (struct carry){run,
                                reader->api,
                                SITE_KINDS,
                                site_format_id(&run->scratch, vmid),
                                {site_needs_find(&run->needs, SITE_NEED_PERMISSION, own), present,
                                 find_carried(run, SITE_NEED_PERMISSION, own)}};
    return ATL_OK;
}

static bool loses_firewall(const struct site_run *run, const char *vmid, enum site_firewall target)
{
    return (target == SITE_FIREWALL_OFF && site_needs_find(&run->needs, SITE_NEED_FIREWALL, vmid) != NULL) ||
           (target != SITE_FIREWALL_ON && site_needs_find(&run->needs, SITE_NEED_SWITCH, vmid) != NULL);
}

/* Refuses a pool here, or one above it, that the plan has not created and that would give the guest to
 * others. */
static enum atl_code check_pool(struct site_run *run, struct site_reader *reader,
                                struct site_guest_run *guest_run, struct atl_error *err)
{
    struct atl_arena *arena = &run->scratch;
    const char *pool = guest_run->member->pool;
    if (run->verb == SITE_RETURN || pool == NULL ||
        site_pool_map_names(run->plan->settings->pool_map, pool, arena))
        return ATL_OK;
    for (size_t length = strlen(pool); length > 0; length--) {
        const char *name = atl_arena_strndup(arena, pool, length);
        Atoll__Recovery__V1__Need *present = NULL;
        if ((pool[length] != '\0' && pool[length] != '/') || find_carried(run, "pool", name) != NULL)
            continue;
        ATL_TRY(site_reader_object(reader, SITE_POOL, name, &present, err));
        const struct site_need_states states = {site_needs_find(&run->needs, "pool", name), present, NULL};
        if (site_grants_merge(states, false, arena).foreign.count > 0)
            site_guest_run_fail(
                run, guest_run,
                atl_arena_format(arena,
                                 "the pool %s has other users here, who would control the guest; "
                                 "set pool-map to %s:OTHER, or to %s:%s to allow that",
                                 name, name, name, name));
    }
    return ATL_OK;
}

/* Fails each guest that would arrive without its firewall, or in the pool of other users. */
static enum atl_code check_protection(struct site_run *run, struct atl_error *err)
{
    struct site_reader reader = open_target(run);
    enum site_firewall cluster = SITE_FIREWALL_OFF;
    bool is_known = false;
    for (struct site_guest_run *guest_run = run->guest_runs; guest_run < run->guest_runs + run->count;
         guest_run++) {
        if ((guest_run->steps & SITE_STEP(SITE_SWITCH)) == 0)
            continue;
        if (!is_known)
            ATL_TRY(site_reader_switch(reader.api, &cluster, err));
        is_known = true;
        if (loses_firewall(run, site_format_id(&run->scratch, guest_run->member->vmid), cluster))
            site_guest_run_fail(
                run, guest_run,
                atl_arena_format(&run->scratch,
                                 "it would lose its firewall, because that of the cluster is off "
                                 "%s; turn it on, or turn the guest's firewall off",
                                 name_target(run)));
        ATL_TRY(check_pool(run, &reader, guest_run, err));
    }
    return ATL_OK;
}

static enum atl_code compare_guests(struct site_run *run, struct site_reader *reader, struct atl_error *err)
{
    for (const struct site_guest_run *guest_run = run->guest_runs; guest_run < run->guest_runs + run->count;
         guest_run++) {
        struct carry carry;
        if (guest_run->steps == 0)
            continue;
        ATL_TRY(open_guest(run, reader, guest_run, &carry, err));
        report_foreign(&carry, "guest");
    }
    return ATL_OK;
}

static enum atl_code compare_users(struct site_run *run, const struct site_api *to, struct atl_error *err)
{
    const Atoll__Access__V1__ListUsersReply *users = NULL;
    ATL_TRY(ATL_CALL(site_client(to), access_v1_Access_ListUsers,
                     pb_access_list_users_request_new(&run->scratch), &users, err));
    for (size_t i = 0; i < run->needs.count; i++) {
        for (size_t k = 0; k < run->needs.items[i]->n_forms; k++) {
            Atoll__Access__V1__UpdateAclRequest *rule = NULL;
            if (read_permission(run, run->needs.items[i]->forms[k], &rule, NULL) == ATL_OK &&
                rule->users != NULL && SITE_FIND_ROW(users, userid, rule->users) == NULL)
                site_report_difference(run, "user %s has permissions on the guests, but does not exist %s",
                                       rule->users, name_target(run));
        }
    }
    return ATL_OK;
}

static enum atl_code compare_all(struct site_run *run, struct atl_error *err)
{
    struct site_reader reader = open_target(run);
    struct carry *items = NULL;
    const size_t count = list_objects(run, reader.api, &items);
    ATL_TRY(compare_guests(run, &reader, err));
    for (struct carry *carry = items; carry < items + count; carry++) {
        ATL_TRY(read_present(&reader, carry, err));
        report_object(carry);
    }
    return compare_users(run, reader.api, err);
}

enum atl_code site_needs_compare(struct site_run *run, struct atl_error *err)
{
    struct atl_map guests = {0};
    struct atl_error error = {0};
    bool has_steps = false;
    for (size_t i = 0; i < run->count; i++)
        has_steps |= run->guest_runs[i].steps != 0;
    run->needs = site_history_needs(run->state, run->options->before, run->call->arena);
    if (run->verb == SITE_RETURN) {
        ATL_TRY(site_api_index_guests(&run->here, &guests, err));
        ATL_TRY(site_needs_collect(run, &run->here, &guests, &run->needs, err));
    }
    ATL_TRY(check_protection(run, err));
    if (has_steps && compare_all(run, &error) != ATL_OK)
        site_report_difference(run, "cannot compare the pools, permissions and firewall objects: %s",
                               error.text);
    return ATL_OK;
}

/* --- the changes --- */

static bool change_permission(const struct carry *carry, const char *form, bool revokes)
{
    struct site_run *run = carry->run;
    Atoll__Access__V1__UpdateAclRequest *request = NULL;
    struct atl_error error = {0};
    char *path =
        atl_arena_format(&run->scratch, "/%s/%s", carry->kind == SITE_POOL ? "pool" : "vms", carry->name);
    if (read_permission(run, form, &request, &error) == ATL_OK) {
        atl_assert(request != NULL);
        request->path = path;
        request->has_delete_ = request->delete_ = revokes;
        if (ATL_CALL(site_client(carry->to), access_v1_Access_UpdateAcl, request, NULL, &error) == ATL_OK)
            return true;
    }
    site_report_note(run,
                     revokes ? "a revoked permission on %s stays: %s" : "a permission on %s is missing: %s",
                     path, error.text);
    return false;
}

/* The plan records what both sites have now, and what it has yet to revoke. */
static void carry_permissions(const struct carry *carry)
{
    struct site_run *run = carry->run;
    struct atl_arena *arena = run->call->arena;
    const bool is_back = run->verb == SITE_RETURN;
    const Atoll__Recovery__V1__Need *wanted = carry->states.wanted;
    const struct site_grants grants = site_grants_merge(carry->states, is_back, arena);
    struct atl_list shared = site_need_permissions(wanted, arena);
    for (size_t i = 0; i < grants.revoked.count; i++)
        if (!change_permission(carry, grants.revoked.items[i], true))
            atl_list_add(&shared, grants.revoked.items[i], arena);
    for (size_t i = 0; i < grants.granted.count; i++)
        if (!change_permission(carry, grants.granted.items[i], false))
            atl_list_remove(&shared, grants.granted.items[i]);
    if (is_back && carry->kind == SITE_POOL && carry->states.carried == NULL)
        return; /* the pool here is not the plan's */

    auto record = pb_recovery_need();
    pb_recovery_need_set_kind(&record, wanted->kind);
    pb_recovery_need_set_name(&record, carry->kind == SITE_POOL && !is_back ? carry->name : wanted->name);
    if (carry->kind == SITE_POOL)
        pb_recovery_need_add_forms(&record, arena, NULL, wanted->forms[0]);
    for (size_t i = 0; i < shared.count; i++)
        pb_recovery_need_add_forms(&record, arena, NULL, shared.items[i]);
    record_carried(run, &record);
}

static enum atl_code remove_entry(const struct carry *carry, const struct site_object *entry, size_t position,
                                  struct atl_error *err)
{
    if (carry->kind == SITE_SET) {
        auto request = pb_firewall_delete_cluster_entries_request();
        pb_firewall_delete_cluster_entries_request_set_name(&request, carry->name);
        pb_firewall_delete_cluster_entries_request_set_cidr(&request, entry->name);
        return ATL_CALL(site_client(carry->to), firewall_v1_Entries_DeleteCluster, &request, NULL, err);
    }
    auto request = pb_firewall_delete_group_rules_request();
    pb_firewall_delete_group_rules_request_set_group(&request, carry->name);
    request.pos = atl_arena_format(&carry->run->scratch, "%zu", position);
    return ATL_CALL(site_client(carry->to), firewall_v1_Rules_DeleteGroup, &request, NULL, err);
}

/* The new rules go above the old ones before those go, so the group is never empty. A set keeps what stays.
 */
static enum atl_code replace_entries(const struct carry *carry, struct atl_error *err)
{
    const Atoll__Recovery__V1__Need *wanted = carry->states.wanted;
    struct atl_arena *arena = &carry->run->scratch;
    struct site_objects old = {0};
    struct atl_list kept = {0};
    ATL_TRY(site_need_kinds[carry->kind].list_entries(carry->to, carry->name, &old, err));
    for (size_t i = 0; carry->kind == SITE_SET && i < old.count; i++) {
        const char *form = site_form_write(old.create, old.items[i].request, arena);
        if (ATL_TEXTS_HAVE(wanted->forms, wanted->n_forms, form))
            atl_list_add(&kept, form, arena);
        else
            ATL_TRY(remove_entry(carry, &old.items[i], 0, err));
    }
    for (size_t i = 1; i < wanted->n_forms; i++)
        if (!atl_list_has(&kept, wanted->forms[i]))
            ATL_TRY(send_form(carry, old.create, wanted->forms[i], err));
    for (size_t i = old.count; carry->kind != SITE_SET && i > 0; i--)
        ATL_TRY(remove_entry(carry, NULL, wanted->n_forms - 1 + i - 1, err));
    return ATL_OK;
}

static enum atl_code write_head(const struct carry *carry, const struct atl_rpc *create,
                                struct atl_error *err)
{
    const char *form = carry->states.wanted->forms[0];
    ProtobufCMessage *request = NULL;
    if (carry->states.present != NULL && carry->kind == SITE_ALIAS)
        return send_form(carry, &atl_rpc_firewall_v1_Aliases_UpdateCluster, form, err);
    if (carry->states.present != NULL)
        return carry->kind == SITE_ROLE ? send_form(carry, &atl_rpc_access_v1_Access_UpdateRole, form, err)
                                        : ATL_OK;
    ATL_TRY(read_form(carry->run, create, form, &request, err));
    if (carry->kind == SITE_POOL)
        pb_pool_create_pool_request_set_poolid((void *)request, carry->name);
    return atl_client_call(site_client(carry->to), create, request, NULL, err);
}

/* The state names the object that an interrupted run has begun to write. */
static enum atl_code carry_object(struct site_reader *reader, struct carry *carry, struct atl_error *err)
{
    struct site_run *run = carry->run;
    const bool is_back = run->verb == SITE_RETURN;
    const char *kind = carry->states.wanted->kind;
    char *title = atl_arena_format(run->call->arena, "%s%s/%s", is_back ? "site/" : "", kind, carry->name);
    ATL_TRY(read_present(reader, carry, err));
    const enum site_need_verdict verdict = site_need_judge(carry->states, is_back, &run->scratch);
    if (verdict == SITE_NEED_SAME && carry->kind == SITE_POOL && carry->states.carried != NULL)
        carry_permissions(carry);
    if ((verdict == SITE_NEED_SAME || verdict == SITE_NEED_DIFFERS) &&
        !atl_text_is(run->state->creating, title))
        return ATL_OK;
    /* These two sets act on the nodes, without any rule. */
    if (carry->kind == SITE_SET && site_list_has("management,blacklist", carry->name))
        return atl_fail(err, ATL_E_STATE, NULL, "it would change the firewall of the nodes");

    const bool is_resumed = atl_text_is(run->state->creating, title);
    run->state->creating = title;
    ATL_TRY(site_run_save(run, err));
    ATL_TRY(write_head(carry, reader->lists[carry->kind].create, err));
    if (site_need_kinds[carry->kind].list_entries != NULL)
        ATL_TRY(replace_entries(carry, err));
    if (is_resumed && carry->states.carried == NULL)
        carry->states.present = NULL;
    if (carry->kind == SITE_POOL)
        carry_permissions(carry);
    else if (!is_back)
        record_carried(run, carry->states.wanted);
    run->state->creating = NULL;
    atl_task_log(run->call->task, "%s the %s %s", verdict == SITE_NEED_UPDATE ? "updated" : "created", kind,
                 carry->name);
    return ATL_OK;
}

enum atl_code site_needs_carry(struct site_run *run, struct atl_error *err)
{
    struct site_reader reader = open_target(run);
    struct carry *items = NULL;
    const size_t count = list_objects(run, reader.api, &items);
    for (struct carry *carry = items; carry < items + count; carry++) {
        struct atl_error error = {0};
        if (carry_object(&reader, carry, &error) != ATL_OK)
            site_report_note(run, "cannot write the %s %s: %s", carry->states.wanted->kind, carry->name,
                             error.text);
    }
    return site_run_save(run, err);
}

/* On the way back, a guest without a pool keeps that of its old guest, because the pool may have failed here.
 */
static enum atl_code attach_to_pool(struct site_run *run, const struct site_guest_run *guest_run,
                                    struct atl_error *err)
{
    const char *pool = guest_run->pool ?: guest_run->target_pool;
    if (pool == NULL || atl_text_is(guest_run->target_pool, guest_run->pool ?: "") ||
        (guest_run->pool == NULL && run->verb == SITE_RETURN))
        return ATL_OK;
    auto request = pb_pool_update_pool_request();
    pb_pool_update_pool_request_set_poolid(&request, pool);
    pb_pool_update_pool_request_set_vms(&request, site_format_id(&run->scratch, guest_run->target.vmid));
    request.has_allow_move = request.allow_move = guest_run->pool != NULL;
    request.has_delete_ = request.delete_ = guest_run->pool == NULL;
    return ATL_CALL(site_client(guest_run->target.api), pool_v1_Pools_UpdatePool, &request, NULL, err);
}

void site_needs_attach(struct site_run *run, const struct site_guest_run *guest_run)
{
    struct site_reader reader = open_target(run);
    struct atl_error error = {0};
    struct carry carry;
    if (guest_run->target.api != reader.api)
        return; /* it stays at its source */
    if (open_guest(run, &reader, guest_run, &carry, &error) != ATL_OK) {
        site_report_note(run, "guest %" PRIu32 " lacks its permissions: %s", guest_run->target.vmid,
                         error.text);
    } else if (carry.states.wanted != NULL) {
        carry.states.present = guest_run->is_new ? NULL : carry.states.present;
        carry_permissions(&carry);
    }
    if (attach_to_pool(run, guest_run, &error) != ATL_OK)
        site_report_note(run, "guest %" PRIu32 " is not in its pool: %s", guest_run->target.vmid, error.text);
}

enum atl_code site_needs_map_rules(struct site_run *run, const struct site_guest *guest,
                                   struct atl_error *err)
{
    const char *map = run->plan->settings->pool_map;
    const struct atl_client *client = site_guest_client(guest);
    const bool is_back = run->verb == SITE_RETURN;
    const bool is_vm = site_guest_is_vm(guest);
    const Atoll__Firewall__V1__RuleList *rules = NULL;
    if (map == NULL)
        return ATL_OK;
    const Atoll__Firewall__V1__GuestRequest *query =
        ATL_GUEST_REQUEST(firewall_guest_request, client, site_guest_ref(guest));
    ATL_TRY(is_vm ? ATL_CALL(client, firewall_v1_Rules_ListVm, query, &rules, err)
                  : ATL_CALL(client, firewall_v1_Rules_ListCt, query, &rules, err));
    for (size_t i = 0; i < rules->n_entry; i++) {
        const Atoll__Firewall__V1__Rule *old = rules->entry[i]->rule;
        Atoll__Firewall__V1__UpdateGuestRulesRequest *request =
            ATL_GUEST_REQUEST(firewall_update_guest_rules_request, client, site_guest_ref(guest));
        Atoll__Firewall__V1__Rule *rule = request->rule = pb_firewall_rule_new(&run->scratch);
        request->pos = atl_arena_format(&run->scratch, "%" PRIu32, rules->entry[i]->pos);
        pb_firewall_rule_set_source(rule, site_addresses_map_pools(map, old->source, is_back, &run->scratch));
        pb_firewall_rule_set_dest(rule, site_addresses_map_pools(map, old->dest, is_back, &run->scratch));
        if (rule->source != NULL || rule->dest != NULL)
            ATL_TRY(atl_client_call(
                client, is_vm ? &atl_rpc_firewall_v1_Rules_UpdateVm : &atl_rpc_firewall_v1_Rules_UpdateCt,
                &request->base, NULL, err));
    }
    return ATL_OK;
}
