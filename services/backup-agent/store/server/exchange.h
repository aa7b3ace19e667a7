/*
 * The requests of a connection, as blocking calls on top of the shared HTTP server. The server runs only
 * during these calls, and no call waits beyond the deadline of the connection.
 */
#ifndef BACKUP_STORE_EXCHANGE_H
#define BACKUP_STORE_EXCHANGE_H

#include "http/server.h"
#include "io/pool.h"
#include "store/server/server.h"
#include "store/work/work.h"

constexpr int BACKUP_SPARE_BUFFERS = 2 * BACKUP_THREADS_MAX;

/* A call on its way through the server. It lives until both the server and the store have let go of it. */
struct backup_exchange {
    struct atl_pool_job pool_job; /* must be the first member */
    struct backup_call call;
    struct backup_chunk_job job;
    struct backup_link *link;

    /* The remaining fields are private to exchange.c. */
    struct atl_http_request *http; /* NULL: it is answered, or the client has left */
    struct atl_http_document answer;
    struct backup_exchange *next; /* in the queue */
    size_t buffered_bytes;
    bool is_in_server, is_in_store;
    bool accepts_body, has_body;
};

/* The connection to one client. */
struct backup_link {
    struct atl_loop *loop;
    struct atl_http_server *server;
    atl_ns deadline;                /* on the monotonic clock */
    struct backup_session *session; /* after the upgrade */
    atl_ns ping_at;                 /* while the store works on a request of the session */

    /* The remaining fields are private to exchange.c. */
    struct backup_exchange *first, *last;        /* wait for the store */
    size_t buffered_bytes;                       /* of bodies and answers */
    struct atl_buf spares[BACKUP_SPARE_BUFFERS]; /* of earlier requests; new ones cost page faults */
    size_t spare_count;
};

/* Creates the loop and the server. The caller gives the server its certificate and its socket. */
void backup_link_init(struct backup_link *link, bool is_plain);
void backup_link_done(struct backup_link *link);
void backup_link_set_timeout(struct backup_link *link, atl_ns timeout);

/*
 * Returns the next request, or NULL if the client has left. In HTTP/1.1 only its head has been read. A
 * request that is not valid has an error in its call. The caller ends it with one of the last three functions
 * below.
 */
struct backup_exchange *backup_link_next(struct backup_link *link);
/* Sends what the client can take. Returns false if it has left. */
bool backup_link_flush(struct backup_link *link);
/* Errors: ATL_E_LIMIT the open requests hold too much memory. */
enum atl_code backup_link_check_memory(const struct backup_link *link, struct atl_error *err);
/* Gives an empty buffer the memory of an earlier request, if there is any. */
void backup_link_take_spare(struct backup_link *link, struct atl_buf *buf);

bool backup_exchange_is_wanted(const struct backup_exchange *exchange);
/* HTTP/1.1: reads the body into the call. Returns false if the client has left. */
[[nodiscard]] bool backup_exchange_read_body(struct backup_exchange *exchange);
/* HTTP/1.1: sends the next bytes of a large answer. Returns false if the client has left. */
[[nodiscard]] bool backup_exchange_stream(struct backup_exchange *exchange, const void *bytes, size_t size);
/* Answers with status 101, after which the connection speaks HTTP/2. The caller still has to drop the call.
 */
void backup_exchange_upgrade(struct backup_exchange *exchange, const char *protocol);

/* Queues the reply or the error of the call. Returns false if no request can follow it. */
bool backup_exchange_answer(struct backup_exchange *exchange, bool may_stay_open);
/* Ends a streamed answer. After an error, the client sees that it is incomplete. */
void backup_exchange_end_stream(struct backup_exchange *exchange);
/* Lets go of the exchange without a further answer. */
void backup_exchange_drop(struct backup_exchange *exchange);

#endif
