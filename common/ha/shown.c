/* The state of a resource as shown to users. */
#include "ha/shown.h"

#include <string.h>

#include "pure/base/base.h"

const char *atl_ha_shown_state(const Atoll__Ha__V1__ResourceRecord *resource)
{
    static const char *const tries[] = {"request_start", "request_start_balance", "relocate", "recovery"};
    for (size_t i = 0; resource->failing && i < ATL_COUNT(tries); i++)
        if (strcmp(resource->state, tries[i]) == 0)
            return "error";
    return resource->state;
}
