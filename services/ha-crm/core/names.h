/* A hash table that finds the index of a node or resource by its name. */
#ifndef CRM_CORE_NAMES_H
#define CRM_CORE_NAMES_H

#include "pure/base/arena.h"

struct crm_names {
    struct crm_name_slot *slot;
    size_t mask;  /* the number of slots, less one */
    size_t space; /* for further names */
};

/* Returns an empty table in the arena, with space for `count` names. */
struct crm_names crm_names_make(size_t count, struct atl_arena *arena);
/* Borrows the name. If the table has the name already, the new index replaces the old one. */
void crm_names_add(struct crm_names *names, const char *name, int index);
/* Returns -1 for NULL and for an unknown name. */
int crm_names_find(const struct crm_names *names, const char *name);

#endif
