/* Turns the calls pull and push of the backup server into a sync job. */
#ifndef BACKUP_CORE_STORE_SYNC_REQUEST_H
#define BACKUP_CORE_STORE_SYNC_REQUEST_H

#include "atoll/datastore/v1/datastore.pb-c.h"
#include "core/store/request.h"

/*
 * `direction` is "pull" or "push". The job lives in the arena of the request. It always has both namespaces,
 * and no owner. Errors: INVALID; UNIMPLEMENTED an option that Atoll lacks.
 */
enum atl_code backup_sync_from_request(struct backup_request *request, const char *direction,
                                       Atoll__Datastore__V1__Sync **ret_sync, struct atl_error *err);

/* Reads bytes per second, such as "1.5 MiB" or "10MB". A unit without an i counts in thousands. */
bool backup_rate_from_text(const char *text, struct atl_arena *arena, uint32_t *ret_kib_s);

#endif
