/* One TLS connection to a backup server. For the files of this folder only. Belongs to one thread at a time.
 */
#ifndef ATL_BACKUP_CONNECTION_H
#define ATL_BACKUP_CONNECTION_H

#include <openssl/types.h>
#include <sys/types.h>

#include "backup/client.h"
#include "io/loop.h"

struct atl_pbs_connection {
    int fd;
    SSL *tls;
    struct atl_buf unsent; /* encrypted bytes */
    size_t sent;           /* of `unsent` */
};

SSL_CTX *atl_pbs_tls_new(bool use_authorities);
/* Connects, and checks the certificate. Errors: UNAVAILABLE, DEADLINE. */
enum atl_code atl_pbs_connect(SSL_CTX *tls, const struct atl_pbs_repository *repository, atl_ns deadline,
                              struct atl_pbs_connection **ret_connection, struct atl_error *err);
void atl_pbs_connection_free(struct atl_pbs_connection *connection); /* accepts NULL */

/* These three never block. _queue encrypts into `unsent`; _flush sends what the socket takes. -1: it broke.
 */
[[nodiscard]] bool atl_pbs_connection_queue(struct atl_pbs_connection *connection, const void *bytes,
                                            size_t size);
ssize_t atl_pbs_connection_flush(struct atl_pbs_connection *connection);
ssize_t atl_pbs_connection_read(struct atl_pbs_connection *connection, void *bytes,
                                size_t size); /* -1: ended */

/* Waits for input, for room if there are unsent bytes, or for `wake_fd` (may be -1). false: the deadline has
 * passed. */
bool atl_pbs_connection_wait(const struct atl_pbs_connection *connection, int wake_fd, atl_ns deadline);

/* Asks for a session. Returns the connection, and in `early` the bytes that came behind the answer. */
enum atl_code atl_pbs_client_upgrade(struct atl_pbs_client *client, const char *kind, const char *protocol,
                                     const struct atl_pbs_snapshot *snapshot,
                                     struct atl_pbs_connection **ret_connection, struct atl_buf *early,
                                     struct atl_error *err);
const struct atl_pbs_repository *atl_pbs_client_repository(const struct atl_pbs_client *client);
/* Returns HOST:PORT, which the caller frees. */
char *atl_pbs_authority_dup(const struct atl_pbs_repository *repository);
/* Appends the client's namespace and the snapshot, which may be NULL. */
void atl_pbs_query_add_place(struct atl_buf *query, const struct atl_pbs_client *client,
                             const struct atl_pbs_snapshot *snapshot);

#endif
