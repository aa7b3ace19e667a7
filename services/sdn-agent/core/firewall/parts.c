/* Spreads the chains of guests over the parts of the table bridge; see objects.h. */
#include <string.h>

#include "core/firewall/objects.h"

/* Each part needs its own copy of a set, so the users of a large set stay in part 0. */
constexpr int PART_RULES = 8000;
constexpr int LARGE_SET_RANGES = 2000;

static bool is_guest_chain(const struct sdn_fw_object *object)
{
    return object->kind == SDN_FW_CHAIN && object->table == SDN_FW_BRIDGE;
}

/* Returns the first set of a chain's `uses` and moves on, or returns NULL at their end. */
static struct sdn_fw_object *next_set(const struct sdn_fw_objects *objects, const char **uses,
                                      struct atl_arena *arena)
{
    if (*uses == NULL || **uses == '\0')
        return NULL;
    const size_t length = strcspn(*uses, " ");
    const struct sdn_fw_object key = {
        .kind = SDN_FW_NAMED_SET, .table = SDN_FW_BRIDGE, .name = atl_arena_strndup(arena, *uses, length)};
    *uses += length + strspn(*uses + length, " ");
    return sdn_fw_objects_find(objects, &key, 0);
}

static bool uses_large_set(const struct sdn_fw_objects *objects, const char *uses, struct atl_arena *arena)
{
    for (const struct sdn_fw_object *set; (set = next_set(objects, &uses, arena)) != NULL;)
        if (set->size > LARGE_SET_RANGES)
            return true;
    return false;
}

/* Returns the first part with room, or else the smallest. */
static int choose_part(const size_t rules[SDN_FW_PARTS], const struct sdn_fw_object *chain)
{
    const int first = strstr(chain->name, "-IN") != NULL ? 1 : 1 + SDN_FW_DIRECTION_PARTS;
    int best = 0;
    for (int part = first; part < first + SDN_FW_DIRECTION_PARTS && rules[best] >= PART_RULES; part++)
        best = rules[part] < rules[best] ? part : best;
    return best;
}

/* A loaded chain moves only to part 0. Packets reach that part last, so none slips through during the move.
 */
static void place_chains(struct sdn_fw_objects *objects, const struct sdn_fw_objects *loaded,
                         struct atl_arena *arena)
{
    size_t rules[SDN_FW_PARTS] = {0};
    for (size_t i = 0; i < objects->count; i++) {
        struct sdn_fw_object *object = &objects->items[i];
        object->parts = object->table == SDN_FW_INET;
        if (!is_guest_chain(object))
            continue;
        const struct sdn_fw_object *old = sdn_fw_objects_find(loaded, object, i);
        if (object->content != NULL && uses_large_set(objects, object->uses, arena))
            object->parts = 1;
        else if (old != NULL)
            object->parts = old->parts;
        if (object->parts != 0)
            rules[__builtin_ctz(object->parts)] += object->size;
    }
    for (size_t i = 0; i < objects->count; i++) {
        struct sdn_fw_object *object = &objects->items[i];
        if (!is_guest_chain(object) || object->parts != 0)
            continue;
        const int part = choose_part(rules, object);
        object->parts = 1U << part;
        rules[part] += object->size;
    }
}

void sdn_fw_objects_place(struct sdn_fw_objects *objects, const struct sdn_fw_objects *loaded)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    size_t guess = 0;
    place_chains(objects, loaded, &arena);
    for (size_t i = 0; i < objects->count; i++) {
        struct sdn_fw_object *object = &objects->items[i];
        const char *uses = is_guest_chain(object) ? object->uses : NULL;
        for (struct sdn_fw_object *set; (set = next_set(objects, &uses, &arena)) != NULL;)
            set->parts |= object->parts;
        if (object->kind != SDN_FW_ELEMENT || object->table != SDN_FW_BRIDGE)
            continue;
        const struct sdn_fw_object key = {
            .kind = SDN_FW_CHAIN, .table = SDN_FW_BRIDGE, .name = object->content + strlen("goto ")};
        const struct sdn_fw_object *chain = sdn_fw_objects_find(objects, &key, guess);
        atl_assert(chain != NULL);
        object->parts = chain->parts;
        guess = (size_t)(chain - objects->items) + 2; /* each port has two chains */
    }
}

uint32_t sdn_fw_objects_parts(const struct sdn_fw_objects *objects)
{
    uint32_t parts = 1;
    for (size_t i = 0; i < objects->count; i++)
        parts |= objects->items[i].parts;
    return parts;
}
