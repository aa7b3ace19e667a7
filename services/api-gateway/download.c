/*
 * Passes a file from a backup on to the client (proto/atoll/backup/v1/file_restore.proto). The gateway reads
 * more only when the client has taken everything. If the source breaks off, the gateway drops the client, so
 * that a part never looks complete.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "atoll/backup/v1/file_restore.msg.h"
#include "gateway.h"
#include "pure/formats/url.h"
#include "stream/console.h"

constexpr int PIECE = 28 << 10;

struct gateway_download {
    struct gateway_call *call;
    struct atl_console source;
    struct atl_watch *watch;
};

void gateway_download_free(struct gateway_call *call)
{
    struct gateway_download *download = ATL_STEAL(call->download);
    if (download == NULL)
        return;
    atl_watch_free(download->watch);
    atl_console_done(&download->source);
    free(download);
}

static void on_source(void *user, unsigned int)
{
    struct gateway_download *download = user;
    struct gateway_call *call = download->call;
    char bytes[PIECE];
    ssize_t count = recv(download->source.fd, bytes, sizeof bytes, 0);
    if (count < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (count > 0) {
        atl_watch_free(ATL_STEAL(download->watch));
        (void)atl_http_request_write(call->request, bytes, (size_t)count); /* an empty queue never refuses */
        return;
    }
    bool is_complete = count == 0 && atl_console_complete(&download->source);
    gateway_download_free(call);
    if (is_complete)
        atl_http_request_end(call->request);
    else
        atl_http_request_drop(call->request);
}

static void on_drained(struct atl_http_request *request)
{
    const struct gateway_call *call = request->user;
    struct gateway_download *download = call->download;
    if (download->watch == NULL)
        download->watch =
            atl_loop_fd(call->gateway->options.loop, download->source.fd, ATL_READ, on_source, download);
}

/* The guest chose the name, so all other bytes are escaped. */
static const char *make_disposition(const char *name, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_buf_text(&text, "attachment; filename*=UTF-8''");
    atl_url_add_escaped(&text, atl_arena_strndup(arena, name, strnlen(name, 300)), ".-_");
    return atl_arena_strdup(arena, text.data);
}

void gateway_download_open(struct gateway_call *call, const Atoll__Console__V1__Offer *offer,
                           const char *filename)
{
    static const struct atl_http_answer_writer writer = {.drained = on_drained, .drops_on_stop = true};
    struct atl_console source = {.fd = -1};
    struct atl_error error = {0};
    gateway_lane_leave(call);
    if (atl_console_connect(offer, &source, &error) != ATL_OK) {
        gateway_fail_text(call, 500, "cannot start the download: %s", error.text);
        return;
    }
    const struct atl_http_header headers[] = {
        {"content-disposition", make_disposition(filename, &call->request->arena)},
        {"x-accel-buffering", "no"}, /* for nginx */
    };
    const struct atl_http_answer answer = {.status = 200,
                                           .type = "application/octet-stream",
                                           .extra = headers,
                                           .extra_count = ATL_COUNT(headers)};
    if (strcmp(call->request->head.method, "HEAD") == 0) {
        atl_console_done(&source);
        atl_http_request_reply(call->request, &answer);
        return;
    }
    call->download = atl_new0(struct gateway_download);
    *call->download = (struct gateway_download){.call = call, .source = source};
    if (atl_http_request_open(call->request, &answer, &writer)) /* otherwise on_gone has freed the download */
        on_drained(call->request);
}

bool gateway_download_begin(struct gateway_call *call, const struct atl_reply *reply)
{
    if (call->match.rpc->output != &atl_msg_backup_v1_FileDownloadReply)
        return false;
    const Atoll__Backup__V1__FileDownloadReply *output = (const void *)reply->output;
    gateway_download_open(call, output->offer, output->filename);
    return true;
}
