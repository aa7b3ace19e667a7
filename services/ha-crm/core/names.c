/* Finds indexes by name, with open addressing; see names.h. */
#include "core/names.h"

#include <string.h>

#include "pure/base/fnv.h"

struct crm_name_slot {
    const char *name; /* NULL: the slot is free */
    uint32_t hash;
    int index;
};

struct crm_names crm_names_make(size_t count, struct atl_arena *arena)
{
    size_t slots = 1;
    while (slots <= count + count / 2)
        slots *= 2;
    return (struct crm_names){
        .slot = atl_arena_array(arena, struct crm_name_slot, slots), .mask = slots - 1, .space = count};
}

/* Returns the slot of the name, or the free slot where it belongs. */
static struct crm_name_slot *find_slot(const struct crm_names *names, const char *name, uint32_t hash)
{
    for (size_t at = hash;; at++) {
        struct crm_name_slot *slot = &names->slot[at & names->mask];
        if (slot->name == NULL || (slot->hash == hash && strcmp(slot->name, name) == 0))
            return slot;
    }
}

void crm_names_add(struct crm_names *names, const char *name, int index)
{
    atl_assert(names->space > 0);
    names->space--;
    const uint32_t hash = atl_fnv32_text(ATL_FNV32_INIT, name);
    *find_slot(names, name, hash) = (struct crm_name_slot){.name = name, .hash = hash, .index = index};
}

int crm_names_find(const struct crm_names *names, const char *name)
{
    if (name == NULL)
        return -1;
    const struct crm_name_slot *slot = find_slot(names, name, atl_fnv32_text(ATL_FNV32_INIT, name));
    return slot->name != NULL ? slot->index : -1;
}
