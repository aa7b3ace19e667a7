/* Serves one request of atoll-network-apply; see call.h. */
#include "apply/call.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>

#include "apply/frame.h"
#include "atoll/network/v1/root.msg.h"
#include "io/fs.h"
#include "io/lock.h"
#include "io/wait.h"
#include "pure/codec/pack.h"

constexpr int SOCKET_TIMEOUT_S = 5;
constexpr int LINE_MAX_BYTES = 2048;
constexpr atl_ns LOCK_TIMEOUT = 30 * ATL_SECOND;

/* A frame that was sent in part would confuse the caller, so a failure ends all replies. */
static void send_reply(struct sdn_call *call, const Atoll__Network__V1__RootReply *reply)
{
    ATL_BUF_AT_EXIT struct atl_buf frame = {0};
    sdn_frame_add(&frame, &reply->base);
    if (call->connection >= 0 && !atl_write_all(call->connection, frame.data, frame.length))
        call->connection = -1;
}

void sdn_call_log(struct sdn_call *call, const char *format, ...)
{
    char line[LINE_MAX_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    auto reply = pb_network_root_reply();
    reply.log = line;
    send_reply(call, &reply);
}

enum atl_code sdn_call_lock(const struct sdn_call *call, const char *name, atl_ns timeout, int *ret_fd,
                            struct atl_error *err)
{
    const char *path = atl_arena_format(call->arena, "%s/%s.lock", call->run_folder, name);
    const enum atl_code code = atl_lock_file(path, atl_wait_begin(timeout, 10 * ATL_MS), ret_fd, err);
    if (code == ATL_E_CONFLICT)
        return atl_fail(err, code, NULL, "another change of the network (%s) is still running", name);
    return code;
}

static const ProtobufCMessage *read_request(const struct sdn_call *call)
{
    uint8_t header[SDN_FRAME_HEADER];
    if (atl_read_all(call->connection, header, sizeof header) != (ssize_t)sizeof header)
        return NULL;
    const size_t size = sdn_frame_size(header);
    if (size > SDN_FRAME_MAX)
        return NULL;
    uint8_t *bytes = atl_arena_alloc(call->arena, size + 1);
    if (atl_read_all(call->connection, bytes, size) != (ssize_t)size)
        return NULL;
    return atl_unpack(&atl_msg_network_v1_RootRequest, bytes, size, call->arena);
}

/* All fields of RootRequest are messages. Returns NULL unless exactly one is set. */
static const struct sdn_verb *find_verb(const ProtobufCMessage *request, const ProtobufCMessage **ret_input)
{
    const char *name = NULL;
    for (unsigned int i = 0; i < request->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &request->descriptor->fields[i];
        const ProtobufCMessage *const *input = (const void *)((const char *)request + field->offset);
        atl_assert(field->type == PROTOBUF_C_TYPE_MESSAGE && field->label == PROTOBUF_C_LABEL_OPTIONAL);
        if (*input == NULL)
            continue;
        if (name != NULL)
            return NULL;
        name = field->name;
        *ret_input = *input;
    }
    return name != NULL ? sdn_verb_find(name) : NULL;
}

static enum atl_code run_request(struct sdn_call *call, struct atl_error *err)
{
    const ProtobufCMessage *request = read_request(call);
    const ProtobufCMessage *input = NULL;
    const struct sdn_verb *verb = request != NULL ? find_verb(request, &input) : NULL;
    if (verb == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "atoll-network-apply expects a request with one known verb");
    struct atl_errors *errors = atl_arena_new(call->arena, struct atl_errors);
    if (atl_validate(&atl_msg_network_v1_RootRequest, request, errors) != ATL_OK)
        return atl_fail_at(err, ATL_E_INVALID, errors->items[0].field, errors->items[0].field,
                           errors->items[0].text, errors->items[0].coding);
    ATL_CLOSE_AT_EXIT int lock = -1;
    if (verb->lock != NULL)
        ATL_TRY(sdn_call_lock(call, verb->lock, LOCK_TIMEOUT, &lock, err));
    return verb->fn(call, input, err);
}

void sdn_call_serve(struct sdn_call *call)
{
    const struct timeval timeout = {.tv_sec = SOCKET_TIMEOUT_S};
    (void)setsockopt(call->connection, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    (void)setsockopt(call->connection, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    struct atl_error err = {0};
    auto reply = pb_network_root_reply();
    pb_network_root_reply_set_code(&reply, run_request(call, &err));
    if (reply.code != ATL_OK) {
        reply.field = err.field;
        reply.error = err.text;
    } else if (call->result != NULL) {
        const ProtobufCBinaryData bytes = atl_pack(call->result, call->arena);
        pb_network_root_reply_set_result(&reply, bytes.data, bytes.len);
    }
    send_reply(call, &reply);
}
