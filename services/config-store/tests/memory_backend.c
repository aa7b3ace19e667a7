/* A backend for tests that stores nothing. */
#include <stdlib.h>

#include "memory_backend.h"

static enum atl_code memory_open(const struct config_backend_options *, void **ret_self, struct atl_error *)
{
    *ret_self = atl_alloc0(1);
    return ATL_OK;
}

static enum atl_code memory_load(void *, const struct config_backend_sink *sink, struct atl_error *)
{
    sink->revision(sink->user, 1, 0);
    return ATL_OK;
}

static enum atl_code memory_commit(void *, const struct config_backend_commit *, struct atl_error *)
{
    return ATL_OK;
}

static void memory_close(void *self)
{
    free(self);
}

const struct config_backend_driver config_backend_memory = {.kind = "memory",
                                                            .open = memory_open,
                                                            .load = memory_load,
                                                            .commit = memory_commit,
                                                            .close = memory_close};
