/* The node of a new guest; see placement.h. */
#include "core/placement.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"

struct ranked_node {
    const char *name;
    int64_t free_bytes; /* 0: unknown */
    size_t guests;
    bool has_storage;   /* any that the user sees */
    size_t named_count; /* of the storages that the command names */
};

bool cli_places_guest(const struct atl_rpc *rpc)
{
    return cli_is_launch(rpc) || rpc == &atl_rpc_qemu_v1_Qemu_Create || rpc == &atl_rpc_lxc_v1_Lxc_Create;
}

static bool row_has(json_object *row, const char *key, const char *value)
{
    return atl_text_is(atl_json_text(row, key), value);
}

/* A storage is the value of an option such as --storage, or begins a value such as local:8. */
static bool names_storage(const struct cli_args *args, const char *storage)
{
    for (size_t i = 0; i < args->count; i++) {
        const char *rest = atl_text_after(args->params[i].value ?: "", storage);
        if (rest != NULL &&
            (rest[0] == ':' || (rest[0] == '\0' && atl_text_ends(args->params[i].name, "storage"))))
            return true;
    }
    return false;
}

static struct ranked_node survey_node(const struct cli_args *args, json_object *resources, json_object *row)
{
    struct ranked_node node = {.name = atl_json_text(row, "node"),
                               .free_bytes = atl_json_number(row, "maxmem") - atl_json_number(row, "mem")};
    for (size_t i = 0; i < atl_json_length(resources); i++) {
        json_object *other = atl_json_at(resources, i);
        if (!row_has(other, "node", node.name))
            continue;
        node.guests += row_has(other, "type", "qemu") || row_has(other, "type", "lxc");
        if (row_has(other, "type", "storage") && row_has(other, "status", "available")) {
            node.has_storage = true;
            node.named_count += names_storage(args, atl_json_text(other, "storage"));
        }
    }
    return node;
}

static int compare_ranks(const void *a, const void *b)
{
    const struct ranked_node *left = a;
    const struct ranked_node *right = b;
    return ATL_COMPARE(right->named_count, left->named_count)
               ?: ATL_COMPARE(right->has_storage, left->has_storage)
               ?: ATL_COMPARE(right->free_bytes, left->free_bytes)
               ?: ATL_COMPARE(left->guests, right->guests) ?: strcmp(left->name, right->name);
}

const char **cli_rank_nodes(const struct cli_args *args, json_object *resources, struct atl_arena *arena)
{
    const size_t length = atl_json_length(resources);
    const char **names = atl_arena_array(arena, const char *, length + 1);
    const char *vmid = cli_args_value(args, "vmid");
    json_object *present = vmid != NULL ? atl_json_find(resources, "vmid", vmid) : NULL;
    if (present != NULL) {
        names[0] = atl_arena_strdup(arena, atl_json_text(present, "node"));
        return names;
    }

    struct ranked_node *nodes = atl_arena_array(arena, struct ranked_node, length + 1);
    size_t count = 0;
    for (size_t i = 0; i < length; i++) {
        json_object *row = atl_json_at(resources, i);
        if (row_has(row, "type", "node") && row_has(row, "status", "online") &&
            atl_json_number(row, "maintenance") == 0)
            nodes[count++] = survey_node(args, resources, row);
    }
    qsort(nodes, count, sizeof *nodes, compare_ranks);
    for (size_t i = 0; i < count && nodes[i].named_count == nodes[0].named_count &&
                       nodes[i].has_storage == nodes[0].has_storage;
         i++)
        names[i] = atl_arena_strdup(arena, nodes[i].name);
    return names;
}
