/* atoll-node-agent --transfer: makes one exchange with an HTTP or SMTP server, as the user nobody. */
#include <unistd.h>

#include "atoll/node/v1/periodic.msg.h"
#include "core/text.h"
#include "http/client.h"
#include "io/fs.h"
#include "program/http.h"
#include "pure/codec/pack.h"

static enum atl_code check_address(const struct atl_ip *address, void *, struct atl_error *err)
{
    if (!node_is_internal_address(address->bytes, sizeof address->bytes))
        return ATL_OK;
    return atl_fail(
        err, ATL_E_DENIED, NULL,
        "the address is loopback or link-local; to allow that, a user with Sys.Modify on / must set the "
        "target's url or server again");
}

/* Copies a repeated field into a list that ends with NULL. */
static const char *const *list_of(char *const *texts, size_t count, struct atl_arena *arena)
{
    const char **list = atl_arena_array(arena, const char *, count + 1);
    for (size_t i = 0; i < count; i++)
        list[i] = texts[i];
    return list;
}

static enum atl_code send_transfer(struct atl_http_client *client, const Atoll__Node__V1__Transfer *transfer,
                                   struct atl_arena *arena)
{
    if (transfer->sender == NULL) {
        const struct atl_http_call call = {.method = transfer->method,
                                           .url = transfer->url,
                                           .headers = list_of(transfer->header, transfer->n_header, arena),
                                           .body = transfer->body};
        return atl_http_send(client, &call, NULL);
    }

    const struct atl_http_mail mail = {.url = transfer->url,
                                       .needs_tls = transfer->needs_tls,
                                       .username = transfer->username,
                                       .password = transfer->password,
                                       .sender = transfer->sender,
                                       .recipients =
                                           list_of(transfer->recipient, transfer->n_recipient, arena),
                                       .text = transfer->body};
    return atl_http_send_mail(client, &mail, NULL);
}

bool node_transfer_main(void)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    if (!atl_fs_read_fd(STDIN_FILENO, ATL_BUS_MESSAGE_MAX, &input))
        return false;
    const Atoll__Node__V1__Transfer *transfer =
        (const void *)atl_unpack(&atl_msg_node_v1_Transfer, input.data, input.length, &arena);
    if (transfer == NULL)
        return false;

    const struct atl_http_policy policy = {.allows_plain_http = true,
                                           .proxy = transfer->proxy,
                                           .fingerprint = transfer->fingerprint,
                                           .check_address = transfer->restricted ? check_address : NULL,
                                           .limits = {.connect = 10 * ATL_SECOND, .total = 20 * ATL_SECOND},
                                           .agent = "atoll"};
    ATL_HTTP_CLIENT_AT_EXIT struct atl_http_client *client = atl_http_client_new(&policy);
    const enum atl_code code = send_transfer(client, transfer, &arena);

    const struct atl_http_reply *reply = atl_http_client_reply(client);
    auto result = pb_node_transfer_result();
    pb_node_transfer_result_set_error(&result, code == ATL_OK ? NULL : reply->detail);
    pb_node_transfer_result_set_status(&result, reply->status);
    pb_node_transfer_result_set_headers(&result, reply->head.data, reply->head.length);
    pb_node_transfer_result_set_body(&result, reply->body.data, reply->body.length);
    const ProtobufCBinaryData bytes = atl_pack(&result.base, &arena);
    return atl_write_all(STDOUT_FILENO, bytes.data, bytes.len);
}
