/* Builds the request of a method that client/guest.h lacks. */
#ifndef ATL_CLIENT_GUEST_REQUEST_H
#define ATL_CLIENT_GUEST_REQUEST_H

#include "client/guest.h"

/* Returns a request in the arena that names the struct atl_guest_ref. kind: qemu_start_request */
#define ATL_GUEST_REQUEST(kind, arena, guest)                                                                \
    ({                                                                                                       \
        __auto_type request_ = pb_##kind##_new(arena);                                                       \
        pb_##kind##_set_node(request_, (guest).node);                                                        \
        pb_##kind##_set_vmid(request_, (guest).vmid);                                                        \
        request_;                                                                                            \
    })

#endif
