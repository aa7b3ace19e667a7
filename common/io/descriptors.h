/* Passes open files with a message over a Unix socket. */
#ifndef ATL_IO_DESCRIPTORS_H
#define ATL_IO_DESCRIPTORS_H

#include <sys/types.h>

#include "pure/base/base.h"

constexpr int ATL_DESCRIPTORS_MAX = 200;

struct atl_descriptors {
    int fds[ATL_DESCRIPTORS_MAX];
    size_t count;
};

/* Sends all bytes with one call. The descriptors stay open. Sets errno if it fails. */
[[nodiscard]] bool atl_descriptors_send(int socket, const void *bytes, size_t size, const int *fds,
                                        size_t count);
/* Like recv(). The caller closes the descriptors, also after a failure. Errors: EMSGSIZE a packet did not
 * fit. */
[[nodiscard]] ssize_t atl_descriptors_receive(int socket, void *bytes, size_t size,
                                              struct atl_descriptors *ret_descriptors);
void atl_descriptors_close(struct atl_descriptors *descriptors);

#endif
