/* Records when files of the tree changed, on this node's own clock. */
#include <stdlib.h>
#include <string.h>

#include "crm.h"
#include "io/log.h"
#include "pure/base/array.h"

static struct crm_change_time *find_change_time(struct crm *crm, const char *path)
{
    return ATL_FIND(crm->change_times, crm->change_time_count, path, path);
}

void crm_change_time_update(struct crm *crm, const char *path, bool absent)
{
    struct crm_change_time *entry = find_change_time(crm, path);
    if (entry != NULL && absent) {
        free(entry->path);
        *entry = crm->change_times[--crm->change_time_count];
        return;
    }
    if (entry == NULL && !absent) {
        if (crm->change_time_count ==
            CRM_CHANGE_TIME_MAX) { /* its age stays 0, so it never causes a takeover */
            atl_log(ATL_ERROR, "too-many-nodes", "cannot watch more than %d node state files",
                    CRM_CHANGE_TIME_MAX);
            return;
        }
        entry = &crm->change_times[crm->change_time_count++];
        entry->path = atl_strdup(path);
    }
    if (entry != NULL)
        entry->at = atl_clock_boot();
}

uint64_t crm_change_time_age(const struct crm *crm, const char *path)
{
    for (size_t i = 0; i < crm->change_time_count; i++)
        if (strcmp(crm->change_times[i].path, path) == 0)
            return (uint64_t)((atl_clock_boot() - crm->change_times[i].at) / ATL_MS);
    return 0;
}
