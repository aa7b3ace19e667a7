/* The former guests of a retired id; see former_guest.h. */
#include "pure/guest/former_guest.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/guest_comments.h"
#include "pure/codec/guest_identity.h"
#include "pure/formats/lines.h"

#define JOB_PREFIX "job-"

struct atl_former_guest atl_former_guest_from_file(const char *type, const void *bytes, size_t size,
                                                   struct atl_arena *arena)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    struct atl_former_guest guest = {.type = type};
    struct atl_lines lines;
    if (size == 0 || atl_lines_init(&lines, bytes, size, &scratch, NULL) != ATL_OK)
        return guest;
    const char *text = atl_text_decode(bytes, size, &scratch, NULL) ?: "";
    guest.identity = atl_guest_identity_read(bytes, size, 0, arena);
    guest.display_name = atl_arena_copy_text(arena, atl_guest_comments_read(text, &scratch).display_name);
    for (char *line = atl_lines_next(&lines); line != NULL && line[0] != '['; line = atl_lines_next(&lines)) {
        char *key = NULL;
        char *value = NULL;
        (void)atl_text_pair(line, &key, &value);
        if (strcmp(key, strcmp(type, "lxc") == 0 ? "hostname" : "name") == 0)
            guest.name = atl_arena_strdup(arena, value);
    }
    return guest;
}

static const char *find_value(const struct atl_param *params, size_t count, const char *name)
{
    const struct atl_param *param = ATL_FIND(params, count, name, name);
    return param != NULL ? param->value : NULL;
}

struct atl_former_guest atl_former_guest_read(const char *line, struct atl_arena *arena)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    if (atl_form_params(line, strlen(line), arena, &params, &count, NULL) != ATL_OK)
        count = 0;
    const char *identity = find_value(params, count, "identity");
    struct atl_former_guest guest = {.type = find_value(params, count, "type"),
                                     .identity = atl_guest_identity_is_valid(identity) ? identity : NULL,
                                     .name = find_value(params, count, "name"),
                                     .display_name = find_value(params, count, "display-name"),
                                     .pool = find_value(params, count, "pool"),
                                     .owners = find_value(params, count, "owners"),
                                     .since = strtoll(find_value(params, count, "since") ?: "", NULL, 10),
                                     .time = strtoll(find_value(params, count, "time") ?: "", NULL, 10)};
    for (size_t i = 0; i < count; i++) {
        const char *kind = atl_text_after(params[i].name, JOB_PREFIX);
        if (kind != NULL)
            ATL_PUSH(arena, &guest.jobs, (struct atl_param){kind, params[i].value});
    }
    return guest;
}

char *atl_former_guest_write(const struct atl_former_guest *guest, struct atl_arena *arena)
{
    const struct atl_param facts[] = {{"type", guest->type},
                                      {"identity", guest->identity},
                                      {"name", guest->name},
                                      {"display-name", guest->display_name},
                                      {"pool", guest->pool},
                                      {"owners", guest->owners},
                                      {"since", atl_arena_format(arena, "%" PRId64, guest->since)},
                                      {"time", atl_arena_format(arena, "%" PRId64, guest->time)}};
    struct atl_param *params = atl_arena_array(arena, struct atl_param, ATL_COUNT(facts) + guest->jobs.count);
    size_t count = 0;
    for (size_t i = 0; i < ATL_COUNT(facts); i++)
        if (facts[i].value != NULL)
            params[count++] = facts[i];
    for (size_t i = 0; i < guest->jobs.count; i++)
        params[count++] = (struct atl_param){
            atl_arena_format(arena, JOB_PREFIX "%s", guest->jobs.items[i].name), guest->jobs.items[i].value};
    ATL_BUF_AT_EXIT struct atl_buf line = {0};
    atl_form_encode(params, count, &line);
    return atl_arena_strdup(arena, line.data);
}

struct atl_list atl_former_guests_add(const struct atl_retired *record, struct atl_former_guest guest,
                                      struct atl_arena *arena)
{
    const size_t count = record->guests.count;
    struct atl_list guests = {0};
    guest.since = record->time;
    for (size_t i = count < ATL_FORMER_GUESTS_MAX ? 0 : count + 1 - ATL_FORMER_GUESTS_MAX; i < count; i++) {
        const struct atl_former_guest earlier = atl_former_guest_read(record->guests.items[i], arena);
        if (atl_guest_identity_compare(earlier.identity, guest.identity) != ATL_GUEST_SAME)
            atl_list_append(&guests, record->guests.items[i], arena);
        else if (i + 1 == count)
            guest.since = earlier.since;
    }
    atl_list_append(&guests, atl_former_guest_write(&guest, arena), arena);
    return guests;
}

char *atl_former_guest_key(const struct atl_former_guest *guest, uint32_t vmid, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%" PRIu32 "-%.8s", vmid, guest->identity ?: guest->type ?: "any");
}

/* --- the rights on backups --- */

static bool may_on(struct atl_subject *subject, const char *path, const char *privilege)
{
    return path != NULL && atl_subject_may(subject, path, 0, atl_priv_from_text(privilege));
}

enum atl_code atl_backup_owner_check(const struct atl_backup_owner *owner, struct atl_subject *subject,
                                     bool is_restore, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *id = atl_arena_format(&arena, "/vms/%" PRIu32, owner->vmid);
    const char *pool = owner->pool != NULL ? atl_arena_format(&arena, "/pool/%s", owner->pool) : NULL;
    const struct atl_list users = atl_list_from_text(owner->users, &arena);
    if (atl_list_has(&users, subject->user) &&
        (is_restore || may_on(subject, id, "VM.Allocate") || may_on(subject, pool, "VM.Allocate")))
        return ATL_OK;
    ATL_TRY(atl_subject_need(subject, id, (const char *const[]){"VM.Backup", NULL}, err));
    if (!owner->is_former || may_on(subject, pool, "VM.Backup") ||
        (atl_subject_granted(subject, "/vms").propagate & atl_priv_from_text("VM.Backup")) != 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_DENIED, NULL,
                    "Permission check failed (/vms, VM.Backup): the backup is of a former guest %" PRIu32,
                    owner->vmid);
}

/* Lists the rules on the path of a guest, without those for the users in `known`. */
static const char *describe_rules(const struct atl_acl *acl, uint32_t vmid, const char *known,
                                  struct atl_arena *arena)
{
    const char *path = atl_arena_format(arena, "/vms/%" PRIu32, vmid);
    const struct atl_list users = atl_list_from_text(known, arena);
    const char *text = "";
    for (size_t i = 0; i < acl->rule_count; i++) {
        const struct atl_rule *rule = &acl->rules[i];
        if (strcmp(rule->path, path) == 0 && !atl_list_has(&users, rule->subject))
            text = atl_arena_format(arena, "%s%d:%s:%s ", text, (int)rule->kind, rule->subject, rule->role);
    }
    return text;
}

static const char *name_pool(const struct atl_acl *acl, uint32_t vmid, struct atl_arena *arena)
{
    const struct atl_pool *pool = atl_acl_pool_of(acl, false, atl_arena_format(arena, "%" PRIu32, vmid));
    return pool != NULL ? pool->id : "";
}

bool atl_backup_owner_matches(const struct atl_backup_owner *owner, const struct atl_acl *acl, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *pool = owner->is_former ? (owner->pool ?: "") : name_pool(acl, owner->vmid, &arena);
    if (strcmp(pool, name_pool(acl, vmid, &arena)) != 0)
        return false;
    if (owner->is_former) /* its rules are gone, so its recorded owners stand for them */
        return describe_rules(acl, vmid, owner->users, &arena)[0] == '\0';
    return strcmp(describe_rules(acl, vmid, NULL, &arena), describe_rules(acl, owner->vmid, NULL, &arena)) ==
           0;
}
