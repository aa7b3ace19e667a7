/*
 * Fuzzes the HTTP/2 server of a session. The input is the frames after the client's preface. This file
 * replaces the socket and the session: the server answers each request with a reply of the requested size.
 */
#include <string.h>

#include "store/server/server.h"

enum { REPLY_BYTES_MAX = 100000, SLICE_BYTES = 100 };

static const uint8_t *unread;
static size_t unread_size;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

void backup_socket_set_timeout(struct backup_socket *socket, atl_ns timeout_ns)
{
    socket->deadline = timeout_ns;
}

ssize_t backup_socket_read(struct backup_socket *socket, void *bytes, size_t size, int wake_fd)
{
    (void)socket, (void)wake_fd;
    size_t count = unread_size < SLICE_BYTES ? unread_size : SLICE_BYTES;
    atl_assert(count <= size);
    if (count == 0)
        return -1;
    memcpy(bytes, unread, count);
    unread += count;
    unread_size -= count;
    return (ssize_t)count;
}

bool backup_socket_write(struct backup_socket *socket, const void *bytes, size_t size)
{
    (void)socket;
    atl_assert(bytes != NULL && size > 0);
    return true;
}

bool backup_session_is_chunk_call(const struct backup_session *session, const struct backup_call *call)
{
    (void)session;
    return strstr(call->request.path, "chunk") != NULL;
}

static enum atl_code read_size(struct backup_call *call, const struct atl_buf *body, size_t *ret_size)
{
    enum atl_code code = backup_request_read_params(&call->request, body, &call->error);
    if (code != ATL_OK)
        return code;
    *ret_size = backup_param_number(&call->request, "size", 0) % REPLY_BYTES_MAX;
    return backup_params_check(&call->request, &call->error);
}

static void fill_reply(struct backup_call *call, size_t size)
{
    static const char zeros[REPLY_BYTES_MAX];
    call->is_binary = size % 2 == 0;
    atl_buf_add(&call->reply, zeros, size);
}

enum atl_code backup_session_begin_chunk(struct backup_session *session, struct backup_call *call,
                                         struct backup_chunk_job *ret_job)
{
    (void)session;
    return read_size(call, NULL, &ret_job->size);
}

enum atl_code backup_session_move_chunk(struct backup_session *session, struct backup_call *call,
                                        const struct backup_chunk_job *job, struct backup_checker *checker)
{
    (void)session, (void)checker;
    fill_reply(call, job->size);
    return job->size == 1 ? atl_fail(&call->error, ATL_E_INVALID, NULL, "bad chunk") : ATL_OK;
}

void backup_session_end_chunk(struct backup_session *session, const struct backup_chunk_job *job)
{
    (void)session;
    atl_assert(job->size != 1);
}

enum atl_code backup_session_serve(struct backup_session *session, struct backup_call *call)
{
    (void)session;
    size_t size = 0;
    enum atl_code code = read_size(call, &call->body, &size);
    fill_reply(call, size);
    return code;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char preface[] =
        "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"; /* and empty settings */
    struct backup_connection connection = {0};
    atl_buf_add(&connection.input, preface, sizeof preface - 1);
    unread = data;
    unread_size = size;
    backup_h2_serve(&connection, NULL);
    atl_buf_done(&connection.input);
    return 0;
}
