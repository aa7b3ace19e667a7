/* The TLS connection of one client. All functions block, but not beyond the deadline. */
#ifndef BACKUP_STORE_SOCKET_H
#define BACKUP_STORE_SOCKET_H

#include <sys/types.h>

#include "pure/error.h"

/* An embedded value. */
struct backup_socket {
    int fd;
    struct ssl_st *ssl;
    atl_ns deadline; /* on the monotonic clock; the caller moves it */
};

/* Completes the handshake. Errors: IO the certificate is unusable; UNAVAILABLE the client failed. */
ATL_MUST_CHECK enum atl_code backup_socket_accept(struct backup_socket *socket, const char *cert_file,
                                                  const char *key_file, struct atl_error *err);
void backup_socket_done(struct backup_socket *socket);
void backup_socket_set_timeout(struct backup_socket *socket, atl_ns timeout_ns);

/* Returns the number of bytes; 0 if wake_fd (may be -1) became readable; -1 at the end or the deadline. */
ATL_MUST_CHECK ssize_t backup_socket_read(struct backup_socket *socket, void *bytes, size_t size,
                                          int wake_fd);
ATL_MUST_CHECK bool backup_socket_write(struct backup_socket *socket, const void *bytes, size_t size);

#endif
