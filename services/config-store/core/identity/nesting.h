/* Resolves the groups inside the groups of a directory. Groups are named by their normalised DNs. */
#ifndef CONFIG_CORE_IDENTITY_NESTING_H
#define CONFIG_CORE_IDENTITY_NESTING_H

#include "atoll/access/v1/realms.pb-c.h"
#include "pure/base/arena.h"

/* Start with {.arena = arena}. It borrows all arguments. */
struct config_nesting {
    struct atl_arena *arena;
    struct {
        struct config_nested_group *items;
        size_t count;
        size_t capacity;
    } groups;
    struct {
        struct config_nested_pair *items;
        size_t count;
        size_t capacity;
    } pairs;
    size_t *user_rounds; /* the last round that has found each user */
    size_t *stack;
    size_t round;
};

/* Adds a group with its direct members. */
void config_nesting_add_group(struct config_nesting *nesting, const char *dn,
                              const Atoll__Access__V1__ListedGroup *group);
/* Notes that one entry is a member of another. An entry that is never added as a group has no effect. */
void config_nesting_add_pair(struct config_nesting *nesting, const char *outer, const char *inner);
/* Call it once, after the last addition. The index of each member is below user_count. */
void config_nesting_finish(struct config_nesting *nesting, size_t user_count);

/* Adds to `group` the users of the group with this DN and of all groups inside it, each once. Cycles do no
 * harm. */
void config_nesting_resolve(struct config_nesting *nesting, const char *dn,
                            Atoll__Access__V1__ListedGroup *group);

#endif
