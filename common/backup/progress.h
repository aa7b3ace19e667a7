/* The progress of a transfer to or from a backup. */
#ifndef ATL_BACKUP_PROGRESS_H
#define ATL_BACKUP_PROGRESS_H

#include "pure/base/error.h"

struct atl_pbs_progress {
    uint64_t total_bytes;       /* to read in this transfer; 0 for a stream that is being written */
    uint64_t done_bytes;        /* of total_bytes */
    uint64_t zero_bytes;        /* of done_bytes: chunks of zeros */
    uint64_t reused_bytes;      /* of done_bytes: other chunks that were not transferred */
    uint64_t transferred_bytes; /* blobs, after compression */
};

/* Runs after each chunk, on any thread, but never twice at once. Returning false cancels the transfer. */
typedef bool atl_pbs_progress_fn(void *context, const struct atl_pbs_progress *progress);

#endif
