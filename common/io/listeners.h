/* The ports on which programs of this node wait for clients. */
#ifndef ATL_IO_LISTENERS_H
#define ATL_IO_LISTENERS_H

#include "pure/base/error.h"
#include "pure/formats/publish.h"

/* Adds those of TCP and UDP that clients reach over IPv4. Errors: ATL_E_IO. */
enum atl_code atl_listeners_list(struct atl_arena *arena, struct atl_port_spans *listeners,
                                 struct atl_error *err);

#endif
