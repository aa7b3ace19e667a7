/* Hands a request to a process without privileges; see transfer.c. */
#include "program/http.h"

#include <strings.h>

#include "atoll/node/v1/periodic.msg.h"
#include "io/process.h"
#include "pure/codec/pack.h"
#include "pure/formats/lines.h"

constexpr int RESULT_MAX_BYTES = 3 << 20;

static char *text_of(ProtobufCBinaryData bytes, struct atl_arena *arena)
{
    return atl_arena_strndup(arena, bytes.len > 0 ? (const char *)bytes.data : "", bytes.len);
}

enum atl_code node_run_transfer(const Atoll__Node__V1__Transfer *transfer, struct atl_arena *arena,
                                struct node_response *ret_response, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    struct atl_error why = {0};
    const ProtobufCBinaryData bytes = atl_pack(&transfer->base, arena);
    const struct atl_process_options options = {
        .argv = (const char *const[]){"/proc/self/exe", "--transfer", NULL},
        .input = (const char *)bytes.data,
        .input_size = bytes.len,
        .capture = RESULT_MAX_BYTES,
        .timeout = 30 * ATL_SECOND};
    if (atl_process_run(&options, &output, NULL, &why) != ATL_OK)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the process for the connection failed: %s", why.text);

    const Atoll__Node__V1__TransferResult *result =
        (const void *)atl_unpack(&atl_msg_node_v1_TransferResult, output.data, output.length, arena);
    if (result == NULL || result->error != NULL)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s",
                        result != NULL ? result->error : "the process for the connection gave no result");

    *ret_response =
        (struct node_response){result->status, text_of(result->body, arena), text_of(result->headers, arena)};
    return ATL_OK;
}

Atoll__Node__V1__Transfer *node_new_transfer(const struct node_request *request, struct atl_arena *arena)
{
    auto transfer = pb_node_transfer_new(arena);
    pb_node_transfer_set_url(transfer, request->url);
    pb_node_transfer_set_method(transfer, request->method);
    pb_node_transfer_set_body(transfer, request->body);
    pb_node_transfer_set_proxy(transfer, request->proxy);
    pb_node_transfer_set_restricted(transfer, request->is_restricted);
    for (size_t i = 0; request->headers != NULL && request->headers[i] != NULL; i++)
        pb_node_transfer_add_header(transfer, arena, NULL, request->headers[i]);
    return transfer;
}

enum atl_code node_send_http(struct atl_oneshot *call, const struct node_request *request,
                             struct node_response *ret_response, struct atl_error *err)
{
    return node_run_transfer(node_new_transfer(request, call->arena), call->arena, ret_response, err);
}

char *node_find_header(struct atl_oneshot *call, const struct node_response *response, const char *name)
{
    const char *key = atl_arena_format(call->arena, "\n%s:", name);
    const char *value = strcasestr(response->headers, key);
    if (value == NULL)
        return NULL;
    value += strlen(key);
    return atl_text_trim(atl_arena_strndup(call->arena, value, strcspn(value, "\r\n")));
}
