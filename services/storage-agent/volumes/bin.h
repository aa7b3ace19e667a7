/* The part of storage-agent in the bin (pure/guest/bin.h). */
#ifndef STORAGE_VOLUMES_BIN_H
#define STORAGE_VOLUMES_BIN_H

#include "atoll/storage/v1/bin.pb-c.h"
#include "drivers/bin_files.h"
#include "storage.h"
#include "tree/bin.h"

/* rpc_bin.c */
void storage_serve_bin(struct storage_agent *agent);

/* rpc_bin_overwrite.c */
void storage_rpc_overwrite(struct storage_agent *agent, struct atl_request *request,
                           const Atoll__Storage__V1__BinRequest *in);

/* rpc_bin_files.c */
void storage_rpc_restore_files(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Bin__V1__RestoreRequest *in);
atl_task_fn storage_task_restore_files;
/*
 * Makes room for a new file with this name: the present one goes into the bin, if the bin keeps it.
 * uploader: NULL if the user may replace the files of others. Errors: ATL_E_DENIED.
 */
enum atl_code storage_task_displace_file(struct atl_task *task, const struct storage_bin_deletion *deletion,
                                         const struct storage_volume *volume, const char *uploader,
                                         struct atl_error *err);

/* bin_keeper.c: removes the entries that have expired or are marked, and those on a storage that fills up. */
struct storage_bin_keeper *storage_bin_keeper_new(struct storage_agent *agent);
/* Free the pools first. */
void storage_bin_keeper_free(struct storage_bin_keeper **keeper);
/* Returns the entries, borrowed until the next round of the loop. */
const struct atl_bin *storage_bin_keeper_entries(struct storage_bin_keeper *keeper);

#endif
