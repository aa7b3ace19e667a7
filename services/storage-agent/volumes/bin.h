/* The part of storage-agent in the bin (pure/guest/bin.h). */
#ifndef STORAGE_VOLUMES_BIN_H
#define STORAGE_VOLUMES_BIN_H

#include "storage.h"
#include "tree/bin.h"

/* rpc_bin.c */
void storage_serve_bin(struct storage_agent *agent);

/* bin_keeper.c: removes the entries that have expired or are marked, and those on a storage that fills up. */
struct storage_bin_keeper *storage_bin_keeper_new(struct storage_agent *agent);
/* Free the pools first. */
void storage_bin_keeper_free(struct storage_bin_keeper **keeper);
/* Returns the entries, borrowed until the next round of the loop. */
const struct atl_bin *storage_bin_keeper_entries(struct storage_bin_keeper *keeper);

#endif
