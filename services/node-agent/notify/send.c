/* Sends one message to one target: sendmail, SMTP, Gotify or a webhook. */
#include <time.h>

#include "atoll/node/v1/periodic.msg.h"
#include "core/letter.h"
#include "core/matcher.h"
#include "core/text.h"
#include "notify/notify.h"
#include "program/http.h"
#include "pure/codec/json_write.h"

constexpr int HTTP_ERRORS = 300;
constexpr int PORT_PLAIN = 25;
constexpr int PORT_STARTTLS = 587;
constexpr int PORT_TLS = 465;

/*
 * Lists the mail addresses of a target. root@pam without an address means the local user root, which only
 * sendmail can reach.
 */
static enum atl_code list_recipients(struct atl_oneshot *call, const Atoll__Notification__V1__Entry *target,
                                     struct atl_list *recipients, struct atl_error *err)
{
    struct atl_file file;
    ATL_TRY(atl_oneshot_read(call, "user.cfg", &file, err));
    const struct atl_acl *acl = atl_acl_parse(file.bytes, file.size, call->arena, NULL);
    for (size_t i = 0; i < target->n_mailto; i++)
        if (node_is_mail_address(target->mailto[i]))
            atl_list_add(recipients, target->mailto[i], call->arena);

    for (size_t i = 0; i < target->n_mailto_user; i++) {
        const struct atl_user *user = atl_acl_user(acl, target->mailto_user[i]);
        if (user != NULL && node_is_mail_address(user->email))
            atl_list_add(recipients, user->email, call->arena);
        else if (strcmp(target->mailto_user[i], "root@pam") == 0 && strcmp(target->type, "sendmail") == 0)
            atl_list_add(recipients, "root", call->arena);
    }
    return recipients->count > 0
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL, "none of the target's users has an email address");
}

bool node_reaches_only_root(struct atl_oneshot *call, const Atoll__Notification__V1__Entry *target)
{
    struct atl_list recipients = {0};
    return target != NULL && strcmp(target->type, "sendmail") == 0 &&
           list_recipients(call, target, &recipients, NULL) == ATL_OK && recipients.count == 1 &&
           atl_list_has(&recipients, "root");
}

static enum atl_code prepare_mail(struct atl_oneshot *call, const Atoll__Notification__V1__Entry *target,
                                  const Atoll__Notification__V1__Message *message, struct node_mail *mail,
                                  struct atl_error *err)
{
    constexpr int DATE_MAX = 40;
    struct tm parts;
    char *date = atl_arena_alloc(call->arena, DATE_MAX);
    if (gmtime_r(&(const time_t){message->time}, &parts) != NULL)
        (void)strftime(date, DATE_MAX, "%a, %d %b %Y %H:%M:%S +0000", &parts);

    const char *from = target->from_address ?: node_read_datacenter(call)->email_from;
    *mail = (struct node_mail){.message = message,
                               .author = target->author ?: "Atoll",
                               .from = node_is_mail_address(from) ? from : "root",
                               .date = date,
                               .id = node_digest(call, atl_arena_format(call->arena, "%s %s %s", call->node,
                                                                        message->id, target->name)),
                               .line_end = strcmp(target->type, "smtp") == 0 ? "\r\n" : "\n"};
    return list_recipients(call, target, &mail->to, err);
}

static enum atl_code send_by_sendmail(const struct atl_mail *letter, struct atl_error *err)
{
    struct atl_error cause = {0};
    const enum atl_code code = atl_mail_send(letter, 20 * ATL_SECOND, &cause);
    if (code == ATL_E_ABSENT)
        return atl_fail(err, ATL_E_STATE, NULL, "%s, or use another type of target", cause.text);
    return code == ATL_OK ? code : atl_fail_from(err, &cause, "%s", cause.text);
}

static Atoll__Node__V1__Transfer *prepare_smtp(struct atl_oneshot *call,
                                               const Atoll__Notification__V1__Entry *target,
                                               const struct node_mail *mail)
{
    bool is_tls = target->mode == NULL || strcmp(target->mode, "tls") == 0;
    bool is_plain = !is_tls && strcmp(target->mode, "insecure") == 0;
    int64_t usual_port = is_plain ? PORT_PLAIN : PORT_STARTTLS;
    if (is_tls)
        usual_port = PORT_TLS;

    const char *server = strchr(target->server, ':') != NULL
                             ? atl_arena_format(call->arena, "[%s]", target->server)
                             : target->server;
    auto transfer = pb_node_transfer();
    transfer.url = atl_arena_format(call->arena, "%s://%s:%" PRId64 "/%s", is_tls ? "smtps" : "smtp", server,
                                    target->has_port ? target->port : usual_port, call->node);
    transfer.body = node_write_mail(mail, call->arena);
    transfer.sender = atl_arena_format(call->arena, "<%s>", mail->from);
    transfer.username = target->username;
    transfer.password = target->password;
    pb_node_transfer_set_restricted(&transfer, target->restricted);
    pb_node_transfer_set_needs_tls(&transfer, !is_plain);
    for (size_t i = 0; i < mail->to.count; i++)
        pb_node_transfer_add_recipient(&transfer, call->arena, NULL,
                                       atl_arena_format(call->arena, "<%s>", mail->to.items[i]));
    return atl_arena_copy(call->arena, &transfer, sizeof transfer);
}

static struct node_webhook write_gotify(struct atl_oneshot *call,
                                        const Atoll__Notification__V1__Entry *target,
                                        const Atoll__Notification__V1__Message *message)
{
    static const struct {
        const char *severity;
        int priority;
    } levels[] = {{"error", 9}, {"warning", 5}, {"info", 1}};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    const char *body = node_read_body(message, call->arena);
    int priority = 3;
    for (size_t i = 0; i < ATL_COUNT(levels); i++)
        if (strcmp(levels[i].severity, message->severity) == 0)
            priority = levels[i].priority;

    atl_json_add(&json, "{'priority':%d,'title':'%s','message':", priority, message->title);
    if (body[0] == '\0')
        body = message->title; /* Gotify refuses an empty one */
    atl_json_string(&json, body, strlen(body));

    bool has_slash = target->server[0] != '\0' && target->server[strlen(target->server) - 1] == '/';
    struct node_webhook request = {
        .url = atl_arena_format(call->arena, "%s%smessage", target->server, has_slash ? "" : "/"),
        .headers = atl_arena_array(call->arena, const char *, 3),
        .body = atl_arena_format(call->arena, "%s}", json.data)};
    request.headers[0] = "Content-Type: application/json";
    request.headers[1] = atl_arena_format(call->arena, "X-Gotify-Key: %s", target->token);
    atl_list_add(&request.secrets, target->token, call->arena);
    return request;
}

static struct node_sending prepare_http(struct atl_oneshot *call,
                                        const Atoll__Notification__V1__Entry *target,
                                        const struct node_webhook *webhook)
{
    struct node_request request = {.method = "POST",
                                   .url = webhook->url,
                                   .headers = webhook->headers,
                                   .body = webhook->body,
                                   .is_restricted = target->restricted};
    if (!target->no_proxy)
        request.proxy = node_read_datacenter(call)->http_proxy;
    if (target->method != NULL && strcmp(target->method, "post") != 0)
        request.method = strcmp(target->method, "put") == 0 ? "PUT" : "GET";
    return (struct node_sending){.transfer = node_new_transfer(&request, call->arena),
                                 .secrets = webhook->secrets};
}

enum atl_code node_prepare_sending(struct atl_oneshot *call, const Atoll__Notification__V1__Entry *target,
                                   const Atoll__Notification__V1__Message *message,
                                   struct node_sending *ret_sending, struct atl_error *err)
{
    struct node_webhook webhook;
    struct node_mail mail;
    ATL_TRY(node_check_entry(&(const struct atl_objects){0}, target, call->arena, err));
    if (strcmp(target->type, "gotify") == 0) {
        webhook = write_gotify(call, target, message);
        *ret_sending = prepare_http(call, target, &webhook);
        return ATL_OK;
    }
    if (strcmp(target->type, "webhook") == 0) {
        ATL_TRY(node_write_webhook(target, message, call->arena, &webhook, err));
        *ret_sending = prepare_http(call, target, &webhook);
        return ATL_OK;
    }

    ATL_TRY(prepare_mail(call, target, message, &mail, err));
    if (strcmp(target->type, "smtp") == 0)
        *ret_sending = (struct node_sending){.transfer = prepare_smtp(call, target, &mail)};
    else
        *ret_sending = (struct node_sending){.letter = {.from = mail.from,
                                                        .to = (const char *const *)mail.to.items,
                                                        .to_count = mail.to.count,
                                                        .text = node_write_mail(&mail, call->arena)}};
    return ATL_OK;
}

/* The error omits the answer of a web server, because that may repeat a secret in any encoding. */
enum atl_code node_run_sending(const struct node_sending *sending, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_error why = {0};
    struct node_response response;
    if (sending->transfer == NULL)
        return send_by_sendmail(&sending->letter, err);
    if (node_run_transfer(sending->transfer, &arena, &response, &why) != ATL_OK)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s",
                        node_mask_secrets(why.text, &sending->secrets, &arena));
    if (sending->transfer->sender != NULL || response.status < HTTP_ERRORS)
        return ATL_OK;
    return atl_fail(err, node_is_rejection(response.status) ? ATL_E_RANGE : ATL_E_STATE, NULL,
                    "the server answers with status %ld", response.status);
}
