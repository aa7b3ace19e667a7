/* Writes QMP commands and reads their answers, which are lines of JSON. */
#include "tool/qmp.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "io/fs.h"
#include "pure/formats/json_read.h"

constexpr int ANSWER_MAX_BYTES = 8 << 20;

char *atl_qmp_format(const char *command, struct json_object *arguments)
{
    ATL_JSON_AT_EXIT struct json_object *message = json_object_new_object();
    (void)json_object_object_add(message, "execute", json_object_new_string(command));
    if (arguments != NULL)
        (void)json_object_object_add(message, "arguments", arguments);
    return atl_strdup(
        json_object_to_json_string_ext(message, JSON_C_TO_STRING_PLAIN | JSON_C_TO_STRING_NOSLASHESCAPE));
}

enum atl_code atl_qmp_check(struct json_object *answer, const char *command, struct atl_error *err)
{
    if (atl_json_get(answer, "return") != NULL)
        return ATL_OK;
    const char *reason = atl_json_text(atl_json_get(answer, "error"), "desc");
    return atl_fail(err, ATL_E_IO, NULL, "QEMU rejected %s: %s", command,
                    reason[0] != '\0' ? reason : "no reason given");
}

void atl_qmp_done(struct atl_qmp *qmp)
{
    atl_close_ptr(&qmp->socket);
    atl_buf_done(&qmp->input);
}

static enum atl_code fail_exited(struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "qemu-storage-daemon has exited");
}

/* Parses the next line. *ret_message is NULL if it is not JSON. */
static enum atl_code read_qmp_line(struct atl_qmp *qmp, atl_ns end, struct json_object **ret_message,
                                   struct atl_error *err)
{
    struct atl_buf *input = &qmp->input;
    char *newline = NULL;
    while (input->length == 0 || (newline = memchr(input->data, '\n', input->length)) == NULL) {
        char bytes[4096];
        struct pollfd readable = {.fd = qmp->socket, .events = POLLIN};
        if (atl_clock_monotonic() > end || input->length > ANSWER_MAX_BYTES)
            return atl_fail(err, ATL_E_DEADLINE, NULL, "qemu-storage-daemon does not answer");
        if (poll(&readable, 1, 100) <= 0)
            continue;
        const ssize_t got = read(qmp->socket, bytes, sizeof bytes);
        if (got == 0 || (got < 0 && errno != EINTR))
            return fail_exited(err);
        atl_buf_add(input, bytes, got > 0 ? (size_t)got : 0);
    }

    *newline = '\0';
    *ret_message = json_tokener_parse(input->data);
    input->length -= (size_t)(newline + 1 - input->data);
    memmove(input->data, newline + 1, input->length);
    return ATL_OK;
}

enum atl_code atl_qmp_run(struct atl_qmp *qmp, const char *command, struct json_object *arguments,
                          struct json_object **ret_value, struct atl_error *err)
{
    const atl_ns end = atl_clock_monotonic() + qmp->timeout;
    ATL_FREE_AT_EXIT char *text = atl_qmp_format(command, arguments);
    if (!atl_write_all(qmp->socket, text, strlen(text)))
        return fail_exited(err);

    for (;;) { /* skips the greeting and the events */
        ATL_JSON_AT_EXIT struct json_object *message = NULL;
        ATL_TRY(read_qmp_line(qmp, end, &message, err));
        if (atl_json_get(message, "return") == NULL && atl_json_get(message, "error") == NULL)
            continue;

        ATL_TRY(atl_qmp_check(message, command, err));
        if (ret_value != NULL)
            *ret_value = json_object_get(atl_json_get(message, "return"));
        return ATL_OK;
    }
}

enum atl_code atl_qmp_begin(struct atl_qmp *qmp, struct atl_error *err)
{
    return atl_qmp_run(qmp, "qmp_capabilities", NULL, NULL, err);
}

enum atl_code atl_qmp_connect(struct atl_qmp *qmp, const char *path, struct atl_error *err)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    (void)atl_copy(address.sun_path, sizeof address.sun_path, path); /* QEMU refuses a longer path */
    qmp->socket = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (qmp->socket < 0 || connect(qmp->socket, (const struct sockaddr *)&address, sizeof address) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot reach qemu-storage-daemon: %s", strerror(errno));
    return atl_qmp_begin(qmp, err);
}
