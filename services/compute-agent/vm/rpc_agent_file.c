/* Methods that read and write files in a guest through its agent. */
#include <string.h>

#include "atoll/qemu/v1/guest.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "pure/codec/json_write.h"
#include "vm/query.h"

/* libvirt limits one answer of the agent to 4 MiB. READ_MAX keeps the base64 form within one bus message. */
constexpr int CHUNK_BYTES = 512 << 10;
constexpr int READ_MAX = 8 << 20;

/* Calls guest-file-NAME. more: further arguments, each after a comma. */
static enum atl_code call_on_file(struct compute_query *query, const char *name, int64_t handle,
                                  const char *more, struct atl_error *err)
{
    const char *arguments = atl_json_format(&query->arena, "{'handle':%" PRId64 "%s}", handle, more);
    return compute_query_call(query, atl_arena_format(&query->arena, "file-%s", name), arguments,
                              COMPUTE_AGENT_LONG_TIMEOUT_S, err);
}

static enum atl_code open_file(struct compute_query *query, const char *path, const char *mode,
                               int64_t *ret_handle, struct atl_error *err)
{
    const char *arguments = atl_json_format(&query->arena, "{'path':'%s','mode':'%s'}", path, mode);
    ATL_TRY(compute_query_call(query, "file-open", arguments, COMPUTE_AGENT_TIMEOUT_S, err));
    *ret_handle = json_object_get_int64(query->result);
    return ATL_OK;
}

static enum atl_code read_chunks(struct compute_query *query, int64_t handle, size_t limit,
                                 struct atl_error *err)
{
    struct atl_buf *data = &query->data;
    while (data->length < limit && !atomic_load(&query->abandoned)) {
        size_t before = data->length;
        size_t count = limit - before < CHUNK_BYTES ? limit - before : CHUNK_BYTES;
        ATL_TRY(
            call_on_file(query, "read", handle, atl_json_format(&query->arena, ",'count':%zu", count), err));
        const char *text = json_object_get_string(json_object_object_get(query->result, "buf-b64"));
        if ((text != NULL && !atl_base64_decode(text, data)) || data->length > limit)
            return atl_fail(err, ATL_E_IO, NULL, "the guest agent's answer cannot be read");
        if (data->length == before || json_object_get_boolean(json_object_object_get(query->result, "eof")))
            return ATL_OK;
    }
    query->truncated = true;
    return ATL_OK;
}

static enum atl_code run_read(struct compute_query *query, struct atl_error *err)
{
    const Atoll__Qemu__V1__AgentFileReadRequest *in = (const void *)query->input;
    int64_t handle = 0;
    ATL_TRY(open_file(query, in->file, "rb", &handle, err));
    enum atl_code code = ATL_OK;
    if (in->offset > 0)
        code = call_on_file(
            query, "seek", handle,
            atl_json_format(&query->arena, ",'offset':%" PRId64 ",'whence':'set'", in->offset), err);
    atl_buf_text(&query->data, "");
    if (code == ATL_OK)
        code = read_chunks(query, handle,
                           in->has_count && in->count < READ_MAX ? (size_t)in->count : READ_MAX, err);
    (void)call_on_file(query, "close", handle, "", NULL);
    if (code == ATL_OK && (!in->has_decode || in->decode) && strlen(query->data.data) != query->data.length)
        return atl_fail(err, ATL_E_INVALID, "decode", "the file is not text; read it with decode=0");
    return code;
}

static void reply_read(struct atl_request *request, const struct compute_query *query)
{
    const Atoll__Qemu__V1__AgentFileReadRequest *in = (const void *)query->input;
    auto reply = pb_qemu_agent_file_read_reply();
    reply.content = !in->has_decode || in->decode
                        ? query->data.data
                        : atl_base64_encode(query->data.data, query->data.length, atl_request_arena(request));
    reply.has_truncated = reply.truncated = query->truncated;
    pb_qemu_agent_file_read_reply_set_bytes_read(&reply, (int64_t)query->data.length);
    (void)atl_request_reply(request, &reply.base);
}

void compute_vm_agent_file_read(struct compute_vm_module *qemu, struct atl_request *request,
                                const Atoll__Qemu__V1__AgentFileReadRequest *in)
{
    static const struct compute_query_type type = {.run = run_read, .reply = reply_read};
    compute_query_begin(qemu, request, &in->base, in->vmid, &type);
}

static enum atl_code run_write(struct compute_query *query, struct atl_error *err)
{
    const Atoll__Qemu__V1__AgentFileWriteRequest *in = (const void *)query->input;
    const char *content = in->content;
    int64_t handle = 0;
    if (!in->has_encode || in->encode)
        content = atl_base64_encode(content, strlen(content), &query->arena);
    else if (!atl_base64_decode(content, &query->data)) /* before the file is truncated */
        return atl_fail(err, ATL_E_INVALID, "content", "with encode=0 the content must be base64");
    ATL_TRY(open_file(query, in->file, "wb", &handle, err));
    enum atl_code code = ATL_OK;
    if (content[0] != '\0')
        code = call_on_file(query, "write", handle,
                            atl_json_format(&query->arena, ",'buf-b64':'%s'", content), err);
    enum atl_code closed = call_on_file(query, "close", handle, "", code == ATL_OK ? err : NULL);
    return code == ATL_OK ? closed : code;
}

static void reply_write(struct atl_request *request, const struct compute_query *)
{
    const Atoll__Task__V1__Nothing reply = pb_task_nothing();
    (void)atl_request_reply(request, &reply.base);
}

void compute_vm_agent_file_write(struct compute_vm_module *qemu, struct atl_request *request,
                                 const Atoll__Qemu__V1__AgentFileWriteRequest *in)
{
    static const struct compute_query_type type = {.run = run_write, .reply = reply_write};
    compute_query_begin(qemu, request, &in->base, in->vmid, &type);
}
