/*
 * Fuzzes the HTTP/2 client of a session. The input is the frames of the server; nothing connects.
 *
 * The first frame comes with the answer to the upgrade. Each other frame comes when the client waits for an
 * answer, so a run does not depend on the timing of the threads. A frame with the reserved bit of the stream
 * id comes together with the next one.
 */
#include <poll.h>
#include <string.h>

#include "backup/connection.h"
#include "backup/session.h"

constexpr int FRAME_HEADER_BYTES = 9;
constexpr int SILENCE_MS = 3600000;
constexpr int SMALL_REPLY_BYTES = 16;
constexpr int BLOB_BYTES = 70000; /* more than the first window */

static const uint8_t *unread;
static size_t unread_size, arrived_size;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
/* The linker redirects the functions of connection.h to these. */
enum atl_code upgrade(struct atl_pbs_client *client, const char *kind, const char *protocol,
                      const struct atl_pbs_snapshot *snapshot, struct atl_pbs_connection **ret_connection,
                      struct atl_buf *early, struct atl_error *err) __asm__("__wrap_atl_pbs_client_upgrade");
bool queue_bytes(struct atl_pbs_connection *connection, const void *bytes,
                 size_t size) __asm__("__wrap_atl_pbs_connection_queue");
ssize_t flush_bytes(struct atl_pbs_connection *connection) __asm__("__wrap_atl_pbs_connection_flush");
ssize_t read_bytes(struct atl_pbs_connection *connection, void *bytes,
                   size_t size) __asm__("__wrap_atl_pbs_connection_read");
bool wait_for_bytes(const struct atl_pbs_connection *connection, int wake_fd,
                    atl_ns deadline) __asm__("__wrap_atl_pbs_connection_wait");

static size_t measure_next_frames(void)
{
    size_t size = 0;
    for (bool has_more = true; has_more;) {
        if (size + FRAME_HEADER_BYTES > unread_size)
            return unread_size;
        const uint8_t *header = unread + size;
        size += FRAME_HEADER_BYTES + ((size_t)header[0] << 16 | (size_t)header[1] << 8 | header[2]);
        has_more = (header[5] & 0x80) != 0;
    }
    return size < unread_size ? size : unread_size;
}

enum atl_code upgrade(struct atl_pbs_client *, const char *, const char *, const struct atl_pbs_snapshot *,
                      struct atl_pbs_connection **ret_connection, struct atl_buf *early, struct atl_error *)
{
    atl_buf_add(early, unread, measure_next_frames());
    unread += early->length;
    unread_size -= early->length;
    *ret_connection = atl_new0(struct atl_pbs_connection);
    (*ret_connection)->fd = -1;
    return ATL_OK;
}

bool queue_bytes(struct atl_pbs_connection *connection, const void *bytes, size_t size)
{
    atl_buf_add(&connection->unsent, bytes, size);
    return true;
}

ssize_t flush_bytes(struct atl_pbs_connection *connection)
{
    size_t size = connection->unsent.length;
    atl_buf_reset(&connection->unsent);
    return (ssize_t)size;
}

ssize_t read_bytes(struct atl_pbs_connection *, void *bytes, size_t size)
{
    size_t count = arrived_size < size ? arrived_size : size;
    memcpy(bytes, unread, count);
    unread += count;
    unread_size -= count;
    arrived_size -= count;
    return (ssize_t)count;
}

/* Only a session with an open call waits as long as SILENCE_MS. The end of the input is that silence. */
bool wait_for_bytes(const struct atl_pbs_connection *, int wake_fd, atl_ns deadline)
{
    if (deadline - atl_clock_monotonic() < SILENCE_MS / 2 * ATL_MS)
        return wake_fd >= 0 && poll(&(struct pollfd){wake_fd, POLLIN, 0}, 1, -1) > 0;
    arrived_size = measure_next_frames();
    return arrived_size > 0;
}

static void check_result(enum atl_code code, struct atl_error *error)
{
    atl_assert(code == ATL_OK || (error->code == code && error->text[0] != '\0'));
    *error = (struct atl_error){0};
}

/* Goes on after an error, because a failed call must leave the session usable or failed. */
static void make_calls(struct atl_pbs_session *session)
{
    static char zeros[BLOB_BYTES];
    static const struct atl_pbs_digest digest;
    const struct atl_pbs_request small = {
        .method = "GET", .path = "/small", .reply_max_bytes = SMALL_REPLY_BYTES};
    const struct atl_buf blob = {.data = zeros, .length = sizeof zeros};
    ATL_BUF_AT_EXIT struct atl_buf reply = {0};
    ATL_PBS_INDEX_AT_EXIT struct atl_pbs_index index = {0};
    struct atl_pbs_upload upload = {.session = session};
    struct atl_error error = {0};
    check_result(atl_pbs_session_request(session, &small, &reply, &error), &error);
    atl_assert(reply.length <= SMALL_REPLY_BYTES);
    check_result(atl_pbs_session_get_previous(session, "root.pxar.didx", &reply, &error), &error);
    check_result(atl_pbs_upload_open(session, "root.pxar.didx", 0, NULL, &upload, &error), &error);
    atl_assert(upload.wid >= 0);
    check_result(atl_pbs_upload_chunk(&upload, &digest, 1, &blob, &error), &error);
    check_result(atl_pbs_index_append(&index, &digest, 1, &error), &error);
    check_result(atl_pbs_upload_close(&upload, &index, NULL, &error), &error);
    check_result(atl_pbs_session_get_chunk(session, &digest, &reply, &error), &error);
    (void)atl_pbs_session_locate(session, &digest, 1, &(uint64_t){0});
    check_result(atl_pbs_session_finish(session, &error), &error);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct atl_pbs_repository repository = {.server = "127.0.0.1",
                                                         .datastore = "main",
                                                         .username = "ann@pve",
                                                         .password = "unused",
                                                         .timeout_ms = SILENCE_MS};
    static struct atl_pbs_client *client;
    struct atl_pbs_session *session = NULL;
    enum atl_code code = client != NULL ? ATL_OK : atl_pbs_client_new(&repository, &client, NULL);
    atl_assert(code == ATL_OK);
    unread = data;
    unread_size = size;
    arrived_size = 0;
    if (atl_pbs_session_open(client, ATL_PBS_SESSION_BACKUP, NULL, &session, NULL) == ATL_OK)
        make_calls(session);
    atl_pbs_session_close(session);
    return 0;
}
