/* The transport for --site on a node: root calls the site through site-agent. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/backup/v1/file_restore.msg.h"
#include "atoll/console/v1/console.atl.h"
#include "atoll/site/v1/view.msg.h"
#include "channel.h"
#include "cli.h"
#include "io/fs.h"
#include "io/random.h"
#include "pure/base/text.h"
#include "stream/console.h"

struct site_transport {
    struct cli_transport local;
    const char *site;
};

static Atoll__Site__V1__Call *make_call(const struct site_transport *self, const struct atl_rpc *rpc,
                                        const struct atl_param *params, size_t count, struct atl_arena *arena)
{
    static const char *const verbs[] = {"GET", "POST", "PUT", "DELETE"};
    struct atl_param *sent = atl_arena_array(arena, struct atl_param, count + 1);
    for (size_t i = 0; i < count; i++)
        sent[i] = (struct atl_param){params[i].name, cli_is_new_position(rpc, &params[i])
                                                         ? atl_arena_format(arena, "at:%s", params[i].value)
                                                         : params[i].value};
    ATL_BUF_AT_EXIT struct atl_buf form = {0};
    atl_form_encode(sent, count, &form);

    auto call = pb_site_call_new(arena);
    pb_site_call_set_site(call, self->site);
    pb_site_call_set_verb(call, verbs[rpc->verb]);
    pb_site_call_set_method(call, rpc->name);
    pb_site_call_set_form(call, atl_arena_strdup(arena, form.data ?: ""), form.length);
    return call;
}

/* Returns NULL after a failure. */
static const Atoll__Site__V1__Answer *send_to_site(const struct site_transport *self,
                                                   const Atoll__Site__V1__Call *call, struct atl_arena *arena,
                                                   struct atl_error *err)
{
    const struct atl_rpc *rpc =
        strcmp(call->verb, "GET") == 0 ? &atl_rpc_site_v1_View_Read : &atl_rpc_site_v1_View_Change;
    const ProtobufCMessage *output = NULL;
    return cli_local_call_as_root(&self->local, rpc, &call->base, arena, &output, err) == ATL_OK
               ? (const void *)output
               : NULL;
}

static enum atl_code read_site_answer(const Atoll__Site__V1__Answer *answer, struct atl_buf *ret_json,
                                      struct atl_errors *errors, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf body = {0};
    atl_buf_add(&body, answer->body.data, answer->body.len);
    return cli_remote_read_answer(body.data, (struct cli_http_status){answer->status, answer->error_codes},
                                  ret_json, errors, err);
}

static bool copy_file(const struct cli_file *file, int fd)
{
    char bytes[65536];
    for (uint64_t sent = 0; sent < file->size;) {
        const ssize_t count = read(file->fd, bytes, sizeof bytes);
        if (count <= 0 || !atl_write_all(fd, bytes, (size_t)count))
            return false;
        sent += (uint64_t)count;
        cli_file_progress(file, sent);
    }
    return true;
}

static const Atoll__Site__V1__Answer *send_parts(const Atoll__Console__V1__Offer *offer, const char *head,
                                                 const struct cli_file *file, const char *tail,
                                                 struct atl_arena *arena, struct atl_error *err)
{
    ATL_CLEANUP(atl_console_done) struct atl_console stream = {.fd = -1};
    if (atl_console_connect(offer, &stream, err) != ATL_OK)
        return NULL;
    (void)fcntl(stream.fd, F_SETFL, 0); /* site-agent has the deadlines */
    (void)signal(SIGPIPE, SIG_IGN);
    if (atl_write_all(stream.fd, head, strlen(head)) && copy_file(file, stream.fd))
        (void)atl_write_all(stream.fd, tail, strlen(tail));

    ATL_BUF_AT_EXIT struct atl_buf packed = {0};
    (void)atl_fs_read_fd(stream.fd, 2 << 20, &packed);
    const void *answer = atl_unpack(&atl_msg_site_v1_Answer, packed.data, packed.length, arena);
    if (answer == NULL)
        (void)atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the upload to the site broke off");
    return answer;
}

static const Atoll__Site__V1__Answer *upload_to_site(const struct site_transport *self,
                                                     const struct atl_rpc *rpc,
                                                     const struct atl_param *params, size_t count,
                                                     struct atl_arena *arena, struct atl_error *err)
{
    ATL_CLEANUP(cli_file_close) struct cli_file file = {.fd = -1};
    if (cli_file_open(params, count, &file, err) != ATL_OK)
        return NULL;
    if (strpbrk(file.name, "\"\\\r\n") != NULL) {
        (void)atl_fail(err, ATL_E_INVALID, "filename",
                       "the name of the file has a quote, a backslash or a line break");
        return NULL;
    }

    char boundary[ATL_UUID_SIZE];
    const char *start =
        atl_arena_format(arena, "--%s\r\nContent-Disposition: form-data; name=", atl_random_uuid(boundary));
    const char *tail = atl_arena_format(arena, "\r\n--%s--\r\n", boundary);
    ATL_BUF_AT_EXIT struct atl_buf head = {0};
    struct atl_param *of_path = atl_arena_array(arena, struct atl_param, count + 1);
    size_t path_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (strstr(rpc->path, atl_arena_format(arena, "{%s}", params[i].name)) != NULL)
            of_path[path_count++] = params[i];
        else if (strcmp(params[i].name, "filename") != 0)
            atl_buf_printf(&head, "%s\"%s\"\r\n\r\n%s\r\n", start, params[i].name, params[i].value);
    }
    atl_buf_printf(&head, "%s\"filename\"; filename=\"%s\"\r\nContent-Type: application/octet-stream\r\n\r\n",
                   start, file.name);

    Atoll__Site__V1__Call *call = make_call(self, rpc, of_path, path_count, arena);
    call->upload_type = atl_arena_format(arena, "multipart/form-data; boundary=%s", boundary);
    pb_site_call_set_upload_size(call, head.length + file.size + strlen(tail));
    const Atoll__Site__V1__Answer *answer = send_to_site(self, call, arena, err);
    return answer != NULL && answer->offer != NULL
               ? send_parts(answer->offer, head.data, &file, tail, arena, err)
               : answer;
}

static enum atl_code call_site(void *self, const struct atl_rpc *rpc, const struct atl_param *params,
                               size_t count, struct atl_buf *ret_json, struct atl_errors *errors,
                               struct atl_error *err)
{
    if (rpc->path == NULL)
        return atl_fail(err, ATL_E_INVALID, "site",
                        "this command works only as root on the node itself, without --site");
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_error why = {0};
    const Atoll__Site__V1__Answer *answer =
        (rpc->flags & ATL_R_UPLOAD) != 0
            ? upload_to_site(self, rpc, params, count, &arena, &why)
            : send_to_site(self, make_call(self, rpc, params, count, &arena), &arena, &why);
    if (answer == NULL)
        return atl_fail_as(err, why.code, why.field, why.text, why.coding);
    if (answer->offer == NULL)
        return read_site_answer(answer, ret_json, errors, err);

    auto download = pb_backup_file_download_reply();
    download.offer = answer->offer;
    return cli_download_copy(&download.base, err);
}

/* Each termproxy has its vncwebsocket beside it. */
static const struct atl_rpc *find_websocket(const struct atl_rpc *termproxy)
{
    const struct atl_rpc *rpc = termproxy->service->rpcs;
    for (; rpc->output != &atl_msg_console_v1_WebsocketReply; rpc++)
        atl_assert(rpc->index + 1U < termproxy->service->count);
    return rpc;
}

static enum atl_code attach_at_site(void *self, const struct cli_session *session,
                                    struct cli_channel *ret_channel, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_rpc *rpc = find_websocket(session->rpc);
    struct atl_param *params = atl_arena_array(&arena, struct atl_param, session->count + 2);
    size_t count = 0;
    params[count++] = (struct atl_param){"port", session->port};
    params[count++] = (struct atl_param){"vncticket", session->ticket};
    for (size_t i = 0; i < session->count; i++)
        if (atl_message_field(rpc->input, session->params[i].name) != NULL)
            params[count++] = session->params[i];

    Atoll__Site__V1__Call *call = make_call(self, rpc, params, count, &arena);
    pb_site_call_set_is_websocket(call, true);
    const Atoll__Site__V1__Answer *answer = send_to_site(self, call, &arena, err);
    if (answer == NULL)
        return err->code;
    ATL_BUF_AT_EXIT struct atl_buf ignored = {0};
    return answer->offer != NULL ? cli_channel_connect(answer->offer, ret_channel, err)
                                 : read_site_answer(answer, &ignored, NULL, err);
}

static void close_site(void *user)
{
    struct site_transport *self = user;
    self->local.close(self->local.self);
    free(self);
}

enum atl_code cli_site_open(const struct cli_args *args, struct cli_transport *ret_transport,
                            struct atl_error *err)
{
    struct cli_transport local = {0};
    ATL_TRY(cli_local_open(args, &local, err));
    struct site_transport *self = atl_new0(struct site_transport);
    *self = (struct site_transport){local, args->site};
    *ret_transport = (struct cli_transport){
        .self = self, .polls_tasks = true, .call = call_site, .close = close_site, .attach = attach_at_site};
    return ATL_OK;
}
