/* The setting saferemove_throughput of a storage. */
#ifndef ATL_PURE_WIPE_RATE_H
#define ATL_PURE_WIPE_RATE_H

#include <string.h>

#include "pure/base/number.h"

/* Reads bytes per second. NULL gives 0, which is no limit. Proxmox VE writes a limit with a minus sign. */
static inline bool atl_wipe_rate_from_text(const char *text, uint64_t *ret_rate)
{
    char size[ATL_NUMBER_MAX] = "0";
    if (text != NULL && !atl_copy(size, sizeof size, text + (text[0] == '-')))
        return false;
    char *unit = size + strspn(size, "0123456789");
    if (*unit >= 'a' && *unit <= 'z')
        *unit = (char)(*unit - 'a' + 'A');
    return atl_size_from_text(size, ret_rate);
}

#endif
