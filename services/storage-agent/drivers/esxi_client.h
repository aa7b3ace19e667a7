/*
 * Requests to the server of an esxi storage, and the memory of how the last one ended.
 *
 * Five wrong passwords lock an account of ESXi. So the status of a storage needs no login, and the agent does
 * not send a refused password again for 15 minutes.
 */
#ifndef STORAGE_DRIVERS_ESXI_CLIENT_H
#define STORAGE_DRIVERS_ESXI_CLIENT_H

#include "atoll/storage/v1/import.pb-c.h"
#include "core/config.h"

/* Returns a job for atoll-import without files. It borrows the settings of the storage. */
Atoll__Storage__V1__ReaderJob *storage_esxi_job(const struct storage_definition *storage, const char *verb,
                                                struct atl_arena *arena);
/* Blocks. Errors: those of the verb. */
enum atl_code storage_esxi_run(const struct storage_definition *storage,
                               const Atoll__Storage__V1__ReaderJob *job, struct atl_arena *arena,
                               Atoll__Storage__V1__ReaderResult **ret_result, struct atl_error *err);
/* Returns the error of the last contact at once, and starts another if that is old. Errors: ATL_E_STATE. */
enum atl_code storage_esxi_status(const struct storage_definition *storage, struct atl_error *err);
/* Call it when a user has given the settings again. */
void storage_esxi_forget(const char *id);
/* Forgets the past, and logs in. Blocks. */
enum atl_code storage_esxi_try(const struct storage_definition *storage, struct atl_error *err);

#endif
