/* The words for errors in the protocol of storage-worker (proto/atoll/storage/v1/worker.proto). */
#include "pure/storage/worker_error.h"

#include <string.h>

static const char *const words[ATL_CODES] = {
    [ATL_E_ABSENT] = "absent", [ATL_E_EXISTS] = "exists",   [ATL_E_CONFLICT] = "busy",
    [ATL_E_LIMIT] = "full",    [ATL_E_INVALID] = "invalid", [ATL_E_UNIMPLEMENTED] = "unsupported"};

const char *atl_worker_error_to_text(enum atl_code code)
{
    return words[code] ?: "failed";
}

enum atl_code atl_worker_error_from_text(const char *text)
{
    for (size_t i = 0; i < ATL_COUNT(words); i++)
        if (words[i] != NULL && strcmp(words[i], text) == 0)
            return (enum atl_code)i;
    return ATL_E_IO;
}
