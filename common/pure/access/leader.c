/* Chooses the node that leads; see leader.h. */
#include "pure/access/leader.h"

#include <string.h>

bool atl_node_leads(const char *own, const struct atl_list *online)
{
    for (size_t i = 0; i < online->count; i++)
        if (strcmp(online->items[i], own) < 0)
            return false;
    return true;
}
