/* Finds out whether an administrator remains; see administrators.h. */
#include "core/identity/administrators.h"

#include <string.h>

#include "core/identity/rights.h"
#include "core/identity/secrets.h"
#include "pure/base/text.h"

static bool has_known_login(const char *id, const struct config_login_facts *facts, struct atl_arena *arena)
{
    if (strcmp(id, facts->caller) == 0)
        return true;
    if (!atl_text_ends(id, "@pve"))
        return strcmp(id, "root@pam") != 0;
    const char *name = atl_arena_strndup(arena, id, strlen(id) - strlen("@pve"));
    return config_secret_get(facts->shadow, name, ':', arena) != NULL;
}

static enum config_administrators judge_administrator(const struct atl_acl *acl, const char *id,
                                                      const struct config_login_facts *facts)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_user *user = atl_acl_user(acl, id);
    if ((user == NULL && strcmp(id, "root@pam") != 0) || config_rights_locked_out(acl, id, facts->now))
        return CONFIG_ADMINISTRATORS_NONE;

    struct atl_subject subject;
    atl_subject_assume(&subject, acl, id, &arena);
    if (!config_rights_grants_all(&subject, "/") || !has_known_login(id, facts, &arena))
        return CONFIG_ADMINISTRATORS_NONE;
    return user != NULL && user->expire != 0 ? CONFIG_ADMINISTRATORS_EXPIRING : CONFIG_ADMINISTRATORS_LASTING;
}

/* Lists the users to whom a rule on / gives the privilege. Another rule may still take it away. */
static struct atl_list list_possible_administrators(const struct atl_acl *acl, struct atl_arena *arena)
{
    const atl_privs modify = atl_priv_from_text("Permissions.Modify");
    struct atl_list users = {0};
    for (size_t i = 0; i < acl->rule_count; i++) {
        const struct atl_rule *rule = &acl->rules[i];
        if (strcmp(rule->path, "/") != 0 || (atl_acl_role_privs(acl, rule->role) & modify) == 0)
            continue;
        if (rule->kind == ATL_SUBJECT_USER)
            atl_list_append(&users, rule->subject, arena);
        const struct atl_group *group =
            rule->kind == ATL_SUBJECT_GROUP ? atl_acl_group(acl, rule->subject) : NULL;
        for (size_t k = 0; group != NULL && k < group->members.count; k++)
            atl_list_append(&users, group->members.items[k], arena);
    }
    return users;
}

enum config_administrators config_administrators_of(const struct atl_acl *acl,
                                                    const struct config_login_facts *facts)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_list users = list_possible_administrators(acl, &arena);
    enum config_administrators best = judge_administrator(acl, facts->caller, facts);
    for (size_t i = 0; i < users.count && best != CONFIG_ADMINISTRATORS_LASTING; i++) {
        const enum config_administrators one = judge_administrator(acl, users.items[i], facts);
        if (one > best)
            best = one;
    }
    return best;
}

enum atl_code config_administrators_check(enum config_administrators before, enum config_administrators after,
                                          struct atl_error *err)
{
    if (after >= before)
        return ATL_OK;
    if (after == CONFIG_ADMINISTRATORS_EXPIRING)
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("administrators-expire",
                                  "all remaining administrators would expire; keep one without a date of "
                                  "expiry, or make this change as root on a node"));
    return atl_fail(err, ATL_E_STATE, NULL,
                    ATL_CODED("last-administrator",
                              "this would lock out the last administrator; give another user the role "
                              "Administrator on / first, or make this change as root on a node"));
}
