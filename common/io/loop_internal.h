/* Parts of the loop that only this folder uses. */
#ifndef ATL_IO_LOOP_INTERNAL_H
#define ATL_IO_LOOP_INTERNAL_H

#include "io/loop.h"

/* Like atl_loop_new(), but returns NULL and sets errno if no descriptor is free. */
struct atl_loop *atl_loop_try_new(void);

/* Watches a socket that signals changes on fd. is_readable() tells whether it has a message. */
struct atl_watch *atl_loop_socket(struct atl_loop *loop, int fd, void *socket,
                                  bool (*is_readable)(void *socket), atl_ready_fn *fn, void *user);

#endif
