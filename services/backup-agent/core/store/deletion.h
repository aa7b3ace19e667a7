/* Chooses the snapshots that a deletion removes. */
#ifndef BACKUP_CORE_STORE_DELETION_H
#define BACKUP_CORE_STORE_DELETION_H

#include "atoll/datastore/v1/datastore.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

/* Errors: INVALID the request names neither a snapshot nor a group, or both. */
enum atl_code backup_deletion_check(const Atoll__Datastore__V1__DeleteSnapshotsRequest *request,
                                    struct atl_error *err);
/* True if the request names the snapshot with this path. */
bool backup_deletion_names(const Atoll__Datastore__V1__DeleteSnapshotsRequest *request, const char *path);
/*
 * Fails unless the request may remove all that it names among these snapshots. Errors: ABSENT it names none;
 * STATE one is protected or locked.
 */
enum atl_code backup_deletion_judge(const Atoll__Datastore__V1__DeleteSnapshotsRequest *request,
                                    const Atoll__Datastore__V1__SnapshotsReply *snapshots, int64_t now,
                                    struct atl_error *err);

#endif
