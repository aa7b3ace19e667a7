/* Runs atoll-import (services/importer/machines). */
#ifndef STORAGE_TOOLS_RUN_READER_H
#define STORAGE_TOOLS_RUN_READER_H

#include "atoll/storage/v1/import.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

struct storage_reader_run {
    const Atoll__Storage__V1__ReaderJob *job;
    const int *fds; /* become its descriptors 3 and 4 */
    unsigned int fd_count;
};

/* Blocks. Only the verb `serve` has no deadline. The result lives in the arena. Errors: those of the verb. */
enum atl_code storage_reader_run(const struct storage_reader_run *reader, struct atl_arena *arena,
                                 Atoll__Storage__V1__ReaderResult **ret_result, struct atl_error *err);

#endif
