/* Rights in a backup store; see rights.h. */
#include "core/store/rights.h"

#include <string.h>

#include "atoll/datastore/v1/server.msg.h"

const char *backup_namespace_below(const char *ns, const char *parent)
{
    atl_assert(ns != NULL);
    size_t length = strlen(parent);
    if (length == 0)
        return ns;
    if (strncmp(ns, parent, length) != 0 || (ns[length] != '\0' && ns[length] != '/'))
        return NULL;
    return ns + length + (ns[length] == '/');
}

unsigned int backup_namespace_depth(const char *ns)
{
    unsigned int depth = ns[0] != '\0';
    for (; *ns != '\0'; ns++)
        depth += *ns == '/';
    return depth;
}

const char *backup_namespace_join(const char *parent, const char *rest, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s%s%s", parent, parent[0] != '\0' && rest[0] != '\0' ? "/" : "", rest);
}

static unsigned int rights_of(struct atl_subject *subject, const char *path)
{
    atl_privs privs = atl_subject_granted(subject, path).privs;
    if ((privs & atl_priv_from_text("Datastore.Allocate")) != 0)
        return BACKUP_RIGHT_ADMIN | BACKUP_RIGHT_WRITE | BACKUP_RIGHT_LIST;
    return ((privs & atl_priv_from_text("Datastore.Audit")) != 0 ? BACKUP_RIGHT_LIST : 0U) |
           ((privs & atl_priv_from_text("Datastore.AllocateSpace")) != 0 ? BACKUP_RIGHT_WRITE : 0U);
}

bool backup_rights_collect(struct atl_subject *subject, Atoll__Datastore__V1__AdmittedStore *admitted,
                           struct atl_arena *arena)
{
    const char *root = atl_arena_format(arena, "/datastore/%s", admitted->store->store);
    const char *last = "";
    size_t capacity = 0;
    bool any = false;
    for (size_t i = 0; i <= subject->acl->rule_count; i++) {
        const char *path = i == 0 ? root : subject->acl->rules[i - 1].path;
        const char *ns = backup_namespace_below(path, root);
        if (ns == NULL || strcmp(path, last) == 0)
            continue;
        last = path;
        auto grant = pb_datastore_grant_new(arena);
        grant->ns = atl_arena_strdup(arena, ns);
        grant->rights = rights_of(subject, path);
        /* No namespace begins with a hyphen, so this path only inherits. */
        grant->below = rights_of(subject, atl_arena_format(arena, "%s/-", path));
        pb_datastore_admitted_store_add_grant(admitted, arena, &capacity, grant);
        any = any || grant->rights != 0 || grant->below != 0;
    }
    return any;
}

unsigned int backup_rights_on(const Atoll__Datastore__V1__AdmittedStore *admitted, const char *ns)
{
    const Atoll__Datastore__V1__Grant *deepest = NULL;
    for (size_t i = 0; i < admitted->n_grant; i++) {
        const Atoll__Datastore__V1__Grant *grant = admitted->grant[i];
        if (backup_namespace_below(ns, grant->ns) != NULL &&
            (deepest == NULL || strlen(grant->ns) > strlen(deepest->ns)))
            deepest = grant;
    }
    if (deepest == NULL)
        return 0;
    return strcmp(deepest->ns, ns) == 0 ? deepest->rights : deepest->below;
}

bool backup_rights_hold_below(const Atoll__Datastore__V1__AdmittedStore *admitted, const char *ns,
                              enum backup_right right)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    unsigned int rights = backup_rights_on(admitted, backup_namespace_join(ns, "-", &arena));
    for (size_t i = 0; i < admitted->n_grant; i++)
        if (backup_namespace_below(admitted->grant[i]->ns, ns) != NULL)
            rights &= admitted->grant[i]->rights & admitted->grant[i]->below;
    return (rights & right) != 0;
}

enum atl_code backup_rights_identify(const struct atl_acl *acl, const struct atl_assertion *claims,
                                     int64_t now, struct atl_arena *arena, struct atl_subject *ret_subject,
                                     struct atl_error *err)
{
    const char *id =
        claims->token != NULL ? atl_arena_format(arena, "%s!%s", claims->user, claims->token) : claims->user;
    const struct atl_user *user = atl_acl_user(acl, claims->user);
    /* atl_subject_init() accepts root@pam in any state. */
    bool is_locked_out = user != NULL && (!user->enabled || (user->expire != 0 && user->expire <= now));
    if (is_locked_out || atl_acl_stamp(acl, id) != claims->stamp)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "'%s' is disabled, removed or has new credentials",
                        id);
    return atl_subject_init(ret_subject, acl, claims->user, claims->token, now, arena, err);
}

bool backup_rights_remain(const Atoll__Datastore__V1__AdmittedStore *admitted, const char *ns,
                          const Atoll__Datastore__V1__Admission *later)
{
    unsigned int needed = backup_rights_on(admitted, ns) & (BACKUP_RIGHT_WRITE | BACKUP_RIGHT_ADMIN);
    for (size_t i = 0; i < later->n_store; i++)
        if (strcmp(later->store[i]->store->store, admitted->store->store) == 0)
            return (backup_rights_on(later->store[i], ns) & needed) == needed;
    return false;
}
