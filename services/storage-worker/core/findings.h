/* Reads the output of the programs that scan a server or a node. */
#ifndef WORKER_CORE_FINDINGS_H
#define WORKER_CORE_FINDINGS_H

#include "atoll/storage/v1/worker.pb-c.h"
#include "pure/base/arena.h"

enum worker_listing {
    WORKER_NAMES,   /* one name on each line */
    WORKER_EXPORTS, /* showmount --no-headers --exports */
    WORKER_SHARES,  /* smbclient --grepable --list */
};

/* Changes the text. Adds at most 1,000 findings to the reply. */
void worker_findings_read(enum worker_listing listing, char *text, struct atl_arena *arena,
                          Atoll__Storage__V1__WorkerReply *reply);

#endif
