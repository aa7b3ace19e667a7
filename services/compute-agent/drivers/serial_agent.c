/* Talks to a guest agent on a serial port; see serial_agent.h. */
#include "drivers/serial_agent.h"

#include <errno.h>
#include <json-c/json.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "io/fs.h"
#include "io/loop.h"
#include "io/random.h"
#include "pure/base/buf.h"

constexpr int SYNC_MS = 1800;
constexpr int LINE_BYTES_MAX = 4 << 20;
constexpr int CHUNK_BYTES = 4096;
/* No JSON contains this byte. It resets the agent's parser, and precedes the answer to the handshake. */
#define DELIMITER "\xff"

struct port {
    int fd;
    atl_ns deadline;
    struct atl_buf line;
    char chunk[CHUNK_BYTES];
    size_t at, size; /* the unread part of the chunk */
};

static void port_done(struct port *port)
{
    atl_buf_done(&port->line);
}

static bool connect_port(const struct port *port, const char *path)
{
    const struct timeval limit = {.tv_sec = SYNC_MS / 1000, .tv_usec = SYNC_MS % 1000 * 1000L};
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    return port->fd >= 0 && atl_copy(address.sun_path, sizeof address.sun_path, path) &&
           setsockopt(port->fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) == 0 &&
           connect(port->fd, (const struct sockaddr *)&address, sizeof address) == 0;
}

static bool poll_port(const struct port *port, short events)
{
    struct pollfd item = {.fd = port->fd, .events = events};
    for (atl_ns now = atl_clock_monotonic(); now < port->deadline; now = atl_clock_monotonic())
        if (poll(&item, 1, (int)((port->deadline - now) / ATL_MS) + 1) == 1)
            return true;
    return false;
}

static bool send_text(const struct port *port, const char *text)
{
    for (size_t left = strlen(text); left > 0;) {
        if (!poll_port(port, POLLOUT))
            return false;
        ssize_t sent = send(port->fd, text, left, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent < 0 && errno != EAGAIN)
            return false;
        text += sent > 0 ? sent : 0;
        left -= sent > 0 ? (size_t)sent : 0;
    }
    return true;
}

/* Reads the next line into port->line, without the bytes before its last delimiter. */
static bool read_line(struct port *port)
{
    atl_buf_reset(&port->line);
    while (port->line.length < LINE_BYTES_MAX) {
        if (port->at == port->size) {
            ssize_t size =
                poll_port(port, POLLIN) ? recv(port->fd, port->chunk, CHUNK_BYTES, MSG_DONTWAIT) : 0;
            if (size <= 0)
                return false;
            port->at = 0;
            port->size = (size_t)size;
        }
        const char byte = port->chunk[port->at++];
        if (byte == DELIMITER[0])
            atl_buf_reset(&port->line);
        else
            atl_buf_char(&port->line, byte);
        if (byte == '\n')
            return true;
    }
    return false;
}

/* Skips the answers that earlier callers did not wait for, and whatever else the guest wrote to the port. */
static bool synchronize(struct port *port)
{
    uint32_t id = 0;
    atl_random_bytes_or_abort(&id, sizeof id);
    id |= 1; /* other lines have the id 0 */
    ATL_FREE_AT_EXIT char *command = atl_format(
        DELIMITER "{\"execute\":\"guest-sync-delimited\",\"arguments\":{\"id\":%" PRIu32 "}}\n", id);
    bool is_answered = false;
    if (!send_text(port, command))
        return false;
    while (!is_answered && read_line(port)) {
        struct json_object *json = json_tokener_parse(port->line.data);
        is_answered = json_object_get_int64(json_object_object_get(json, "return")) == id;
        json_object_put(json);
    }
    return is_answered;
}

static enum atl_code check_answer(const char *answer, struct atl_error *err)
{
    struct json_object *json = json_tokener_parse(answer);
    struct json_object *error = json_object_object_get(json, "error");
    const char *text = json_object_get_string(json_object_object_get(error, "desc"));
    enum atl_code code = ATL_OK;
    if (!json_object_object_get_ex(json, "return", NULL))
        code = atl_fail(err, ATL_E_IO, NULL, "guest agent: %s", text ?: "unreadable answer");
    json_object_put(json);
    return code;
}

enum atl_code compute_serial_agent_wait(const char *path, const char *command, int timeout_s,
                                        char **ret_answer, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ATL_CLEANUP(port_done)
    struct port port = {.fd = fd, .deadline = atl_clock_monotonic() + SYNC_MS * ATL_MS};
    if (!connect_port(&port, path) || !synchronize(&port))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "guest agent: no answer on the serial port");
    port.deadline = atl_clock_monotonic() + timeout_s * ATL_SECOND;
    if (!send_text(&port, command) || !send_text(&port, "\n") || !read_line(&port))
        return atl_fail(err, ATL_E_DEADLINE, NULL, "guest agent: the command was not answered in time");
    ATL_TRY(check_answer(port.line.data, err));
    *ret_answer = atl_buf_steal(&port.line);
    return ATL_OK;
}
