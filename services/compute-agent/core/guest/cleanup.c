/* Rules for the clean-up of an interrupted creation. */
#include "core/guest/cleanup.h"

#include <string.h>

bool compute_cleanup_keeps(char *const *keep, size_t count, const char *volid)
{
    for (size_t i = 0; i < count; i++) {
        size_t length = strlen(keep[i]);
        bool storage = length > 0 && keep[i][length - 1] == ':';
        if (storage ? strncmp(keep[i], volid, length) == 0 : strcmp(keep[i], volid) == 0)
            return true;
    }
    return false;
}
