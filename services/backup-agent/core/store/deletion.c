/* Chooses the snapshots that a deletion removes; see deletion.h. */
#include "core/store/deletion.h"

#include <string.h>

#include "backup/format/snapshot.h"
#include "pure/base/text.h"

enum atl_code backup_deletion_check(const Atoll__Datastore__V1__DeleteSnapshotsRequest *request,
                                    struct atl_error *err)
{
    if ((request->snapshot != NULL) == (request->group != NULL))
        return atl_fail(err, ATL_E_INVALID, "snapshot", "give either snapshot or group");
    return ATL_OK;
}

/* A namespace has no group's path, so a request never reaches more than one group. */
bool backup_deletion_names(const Atoll__Datastore__V1__DeleteSnapshotsRequest *request, const char *path)
{
    if (request->snapshot != NULL)
        return strcmp(path, request->snapshot) == 0;
    const char *rest = atl_text_after(path, request->group);
    return rest != NULL && rest == strrchr(path, '/');
}

enum atl_code backup_deletion_judge(const Atoll__Datastore__V1__DeleteSnapshotsRequest *request,
                                    const Atoll__Datastore__V1__SnapshotsReply *snapshots, int64_t now,
                                    struct atl_error *err)
{
    size_t count = 0;
    for (size_t i = 0; i < snapshots->n_entry; i++) {
        const Atoll__Datastore__V1__Snapshot *row = snapshots->entry[i];
        char until[ATL_PBS_TIME_TEXT_SIZE];
        if (!backup_deletion_names(request, row->snapshot ?: ""))
            continue;
        atl_pbs_time_to_text(row->locked_until, until);
        if (row->locked_until >= now)
            return atl_fail(err, ATL_E_STATE, NULL, "snapshot '%s' is locked until %s", row->snapshot, until);
        if (row->protected_)
            return atl_fail(err, ATL_E_STATE, NULL, "snapshot '%s' is protected", row->snapshot);
        count++;
    }
    const char *field = request->snapshot != NULL ? "snapshot" : "group";
    return count > 0 ? ATL_OK
                     : atl_fail(err, ATL_E_ABSENT, field, "backup store '%s' has no %s '%s'", request->store,
                                field, request->snapshot ?: request->group);
}
