/* Finds a local backend by name. */
#include "tree/drivers/backend.h"

#include <string.h>

#include "pure/base/array.h"

static const struct config_backend_driver *const backends[] = {&config_backend_sqlite};

const struct config_backend_driver *config_backend_find(const char *kind)
{
    return ATL_FIND_POINTER(backends, ATL_COUNT(backends), kind, kind);
}
