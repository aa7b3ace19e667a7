/* Ends the claims on a guest id; see claims.h. */
#include "core/tree/claims.h"

#include <stdio.h>
#include <string.h>

static void remove_rules_on(struct atl_acl *acl, const char *path)
{
    for (size_t i = acl->rule_count; i > 0; i--)
        if (strcmp(acl->rules[i - 1].path, path) == 0)
            (void)atl_acl_remove_rule(acl, &acl->rules[i - 1]); /* the rule exists */
}

void config_forget_site_guest(struct atl_acl *acl, const char *name)
{
    const char *id = strchr(name, '/');
    if (id != NULL)
        remove_rules_on(acl, atl_arena_format(acl->arena, "/sites/%.*s/vms%s", (int)(id - name), name, id));
}

void config_forget_guest(struct atl_acl *acl, uint32_t vmid)
{
    char id[16];
    char path[24];
    (void)snprintf(id, sizeof id, "%u", vmid);
    (void)snprintf(path, sizeof path, "/vms/%u", vmid);
    for (size_t i = 0; i < acl->pool_count; i++)
        atl_list_remove(&acl->pools[i].guests, id);
    remove_rules_on(acl, path);
}
