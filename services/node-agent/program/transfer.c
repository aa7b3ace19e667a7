/* atoll-node-agent --transfer: makes one exchange with an HTTP or SMTP server, as the user nobody. */
#include <netinet/in.h>
#include <stdio.h>
#include <unistd.h>

#include "atoll/node/v1/chores.msg.h"
#include "core/text.h"
#include "io/fs.h"
#include "program/http.h"
#include "rest/curl.h"

enum { ANSWER_MAX_BYTES = 1 << 20, CONNECT_TIMEOUT_S = 10, TIMEOUT_S = 20 };

static size_t on_data(char *bytes, size_t size, size_t count, void *user)
{
    struct atl_buf *buf = user;
    if (buf->length + size * count > ANSWER_MAX_BYTES)
        return 0;
    atl_buf_add(buf, bytes, size * count);
    return size * count;
}

/* Checks the address after the name is resolved, so that no name can lead around the check. */
static curl_socket_t on_open_socket(void *user, curlsocktype purpose, struct curl_sockaddr *address)
{
    (void)purpose;
    bool *is_refused = user;
    const struct sockaddr_in *v4 = (const void *)&address->addr;
    const struct sockaddr_in6 *v6 = (const void *)&address->addr;
    *is_refused = address->family == AF_INET ? node_is_internal_address((const uint8_t *)&v4->sin_addr, 4)
                                             : node_is_internal_address(v6->sin6_addr.s6_addr, 16);
    return *is_refused ? CURL_SOCKET_BAD
                       : socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

/* The list lives until the process ends. */
static struct curl_slist *list_of(char *const *texts, size_t count)
{
    struct curl_slist *list = NULL;
    for (size_t i = 0; i < count; i++)
        list = curl_slist_append(list, texts[i]);
    return list;
}

static void set_http_options(CURL *curl, const Atoll__Node__V1__Transfer *transfer)
{
    (void)curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
    (void)curl_easy_setopt(curl, CURLOPT_USERAGENT, "atoll");
    (void)curl_easy_setopt(curl, CURLOPT_HTTPHEADER, list_of(transfer->header, transfer->n_header));
    (void)curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, transfer->method);
    if (transfer->body != NULL)
        (void)curl_easy_setopt(curl, CURLOPT_POSTFIELDS, transfer->body);
}

static void set_mail_options(CURL *curl, const Atoll__Node__V1__Transfer *transfer)
{
    FILE *input = fmemopen(transfer->body, strlen(transfer->body), "r");
    atl_assert(input != NULL);
    (void)curl_easy_setopt(curl, CURLOPT_USE_SSL,
                           (long)(transfer->needs_tls ? CURLUSESSL_ALL : CURLUSESSL_NONE));
    (void)curl_easy_setopt(curl, CURLOPT_USERNAME, transfer->username);
    (void)curl_easy_setopt(curl, CURLOPT_PASSWORD, transfer->password);
    (void)curl_easy_setopt(curl, CURLOPT_MAIL_FROM, transfer->sender);
    (void)curl_easy_setopt(curl, CURLOPT_MAIL_RCPT, list_of(transfer->recipient, transfer->n_recipient));
    /* One old address must not silence the others. */
    (void)curl_easy_setopt(curl, CURLOPT_MAIL_RCPT_ALLLOWFAILS, 1L);
    (void)curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
    (void)curl_easy_setopt(curl, CURLOPT_READDATA, input);
}

/* Returns the cause of a failure, or NULL. */
static const char *run_curl(CURL *curl, const Atoll__Node__V1__Transfer *transfer, struct atl_arena *arena)
{
    bool *is_refused = atl_arena_new(arena, bool);
    char *cause = atl_arena_array(arena, char, CURL_ERROR_SIZE);
    (void)curl_easy_setopt(curl, CURLOPT_URL, transfer->url);
    (void)curl_easy_setopt(curl, CURLOPT_PROXY, transfer->proxy ?: "");
    (void)curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    (void)curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, (long)CONNECT_TIMEOUT_S);
    (void)curl_easy_setopt(curl, CURLOPT_TIMEOUT, (long)TIMEOUT_S);
    (void)curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, cause);
    if (transfer->restricted) {
        (void)curl_easy_setopt(curl, CURLOPT_OPENSOCKETFUNCTION, on_open_socket);
        (void)curl_easy_setopt(curl, CURLOPT_OPENSOCKETDATA, is_refused);
    }
    const CURLcode code = curl_easy_perform(curl);
    if (code == CURLE_OK)
        return NULL;
    if (*is_refused)
        return "the address is loopback or link-local; only a user with Sys.Modify on / can set such an "
               "address";
    return cause[0] != '\0' ? cause : curl_easy_strerror(code);
}

bool node_transfer_main(void)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    ATL_BUF_AT_EXIT struct atl_buf headers = {0};
    ATL_BUF_AT_EXIT struct atl_buf body = {0};
    Atoll__Node__V1__TransferResult result = pb_node_transfer_result();
    long status = 0;
    if (!atl_fs_read_fd(STDIN_FILENO, ATL_BUS_MESSAGE_MAX, &input))
        return false;
    const Atoll__Node__V1__Transfer *transfer =
        (const void *)atl_unpack(&atl_msg_node_v1_Transfer, input.data, input.length, &arena);
    CURL *curl = transfer != NULL ? curl_easy_init() : NULL;
    if (curl == NULL)
        return false;
    if (transfer->sender != NULL)
        set_mail_options(curl, transfer);
    else
        set_http_options(curl, transfer);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEDATA, &body);
    (void)curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, on_data);
    (void)curl_easy_setopt(curl, CURLOPT_HEADERDATA, &headers);
    pb_node_transfer_result_set_error(&result, run_curl(curl, transfer, &arena));
    (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_cleanup(curl);
    pb_node_transfer_result_set_status(&result, status);
    pb_node_transfer_result_set_headers(&result, headers.data, headers.length);
    pb_node_transfer_result_set_body(&result, body.data, body.length);
    uint8_t *bytes = atl_arena_alloc(&arena, protobuf_c_message_get_packed_size(&result.base));
    return atl_write_all(STDOUT_FILENO, bytes, protobuf_c_message_pack(&result.base, bytes));
}
