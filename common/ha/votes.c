/* Counts the configured votes of a cluster. */
#include "ha/votes.h"

#include <string.h>

bool atl_ha_has_two_votes(const Atoll__Cluster__V1__GetStatusReply *status)
{
    uint64_t votes = 0;
    for (size_t i = 0; i < status->n_entry; i++) {
        const Atoll__Cluster__V1__StatusRow *row = status->entry[i];
        votes += strcmp(row->type, "node") == 0 ? row->votes : row->witness != NULL;
    }
    return votes == 2;
}
