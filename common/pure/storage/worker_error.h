/* The words for errors in the protocol of storage-worker (proto/atoll/storage/v1/worker.proto). Pure. */
#ifndef ATL_PURE_WORKER_ERROR_H
#define ATL_PURE_WORKER_ERROR_H

#include "pure/base/error.h"

constexpr int ATL_WORKER_VERSION = 1;

/* A code without a word of its own is "failed". */
const char *atl_worker_error_to_text(enum atl_code code);
/* An unknown word is ATL_E_IO. */
enum atl_code atl_worker_error_from_text(const char *text);

#endif
