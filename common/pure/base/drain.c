/* Target selection for the guests of a drained node. */
#include "pure/base/drain.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/array.h"

static int by_size(const void *a, const void *b)
{
    const struct atl_drain_guest *left = a;
    const struct atl_drain_guest *right = b;
    if (left->memory_bytes != right->memory_bytes)
        return left->memory_bytes > right->memory_bytes ? -1 : 1;
    return ATL_COMPARE(left->vmid, right->vmid);
}

static struct atl_drain_node *most_free(struct atl_drain_node *nodes, size_t count)
{
    struct atl_drain_node *best = NULL;
    for (size_t i = 0; i < count; i++)
        if (best == NULL || nodes[i].free_bytes > best->free_bytes ||
            (nodes[i].free_bytes == best->free_bytes && strcmp(nodes[i].name, best->name) < 0))
            best = &nodes[i];
    return best;
}

void atl_drain_place(struct atl_drain_guest *guests, size_t count, struct atl_drain_node *nodes,
                     size_t node_count)
{
    if (count > 1)
        qsort(guests, count, sizeof *guests, by_size);
    for (size_t i = 0; i < count; i++) {
        struct atl_drain_node *node = most_free(nodes, node_count);
        uint64_t spare = node != NULL ? node->free_bytes - node->free_bytes / 16 : 0;
        guests[i].target = NULL;
        if (node == NULL || guests[i].memory_bytes > spare)
            continue;
        guests[i].target = node->name;
        node->free_bytes -= guests[i].memory_bytes;
    }
}
