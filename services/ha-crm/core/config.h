/*
 * Describes the HA configuration: ha/resources.cfg, ha/rules.cfg, ha/groups.cfg and ha/fence.cfg. Pure;
 * all memory comes from the caller's arena. Unknown sections and lines are preserved.
 */
#ifndef CRM_CORE_CONFIG_H
#define CRM_CORE_CONFIG_H

#include "atoll/ha/v1/ha.pb-c.h"
#include "pure/config/collection.h"

enum crm_file { CRM_RESOURCES, CRM_RULES, CRM_GROUPS, CRM_FENCE, CRM_FILES };

/* The ids of resources have the form "vm:100". */
extern const struct atl_collection crm_files[CRM_FILES];

/* Returns the path of the password of a node's fence device. */
char *crm_fence_password_path(const char *node, struct atl_arena *arena);

/* These return copies of all sections in the form that the cores expect, with sid as "vm:100". */
Atoll__Ha__V1__Resource **crm_resources(const struct atl_objects *config, size_t *ret_count);
Atoll__Ha__V1__Rule **crm_rules(const struct atl_objects *config, size_t *ret_count);
Atoll__Ha__V1__Group **crm_groups(const struct atl_objects *config, size_t *ret_count);
/* Returns such a copy of one resource, or NULL. */
Atoll__Ha__V1__Resource *crm_resource(const struct atl_objects *config, const char *sid);

/* Removes a resource from all rules and deletes rules that become empty. Returns true if the file changed. */
bool crm_rules_forget(struct atl_objects *rules, const char *sid);

/* Checks that a rule has exactly the settings that its type needs. Errors name the parameter. */
enum atl_code crm_rule_complete(const Atoll__Ha__V1__Rule *rule, struct atl_errors *errors,
                                struct atl_error *err);

/* True if a list such as "vm:100,ct:101" contains the word. */
bool crm_list_has(const char *list, const char *word);

#endif
