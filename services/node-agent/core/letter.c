/* Writes mails and the requests of webhooks. */
#include "core/letter.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "core/mailbox.h"
#include "core/text.h"
#include "pure/formats/base64.h"
#include "pure/formats/utf8.h"

constexpr int WORD_MAX_BYTES = 39;
constexpr int PLAIN_MAX_BYTES = 900;
constexpr int BODY_COLUMNS = 72;
constexpr int ADDRESS_MAX = 254;

bool node_is_mail_address(const char *text)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_+~.@-='";
    return text != NULL && text[0] != '\0' && strlen(text) <= ADDRESS_MAX &&
           text[strspn(text, allowed)] == '\0';
}

/*
 * Appends text to a mail header. It uses encoded words (RFC 2047) unless the text is short, plain ASCII.
 * `specials` lists more characters that need the encoding.
 */
static void add_words(struct atl_buf *out, const char *text, const char *specials, const char *line_end,
                      struct atl_arena *arena)
{
    char *clean = atl_arena_strdup(arena, text);
    size_t size = strlen(clean);
    bool is_plain =
        size <= PLAIN_MAX_BYTES && strstr(clean, "=?") == NULL && strpbrk(clean, specials) == NULL;
    for (size_t i = 0; i < size; i++) {
        if (iscntrl((unsigned char)clean[i]))
            clean[i] = ' ';
        is_plain = is_plain && (unsigned char)clean[i] < 0x80;
    }
    if (is_plain) {
        atl_buf_text(out, clean);
        return;
    }

    for (size_t at = 0, length = 0; at < size; at += length) {
        for (length = 0; length < WORD_MAX_BYTES && at + length < size;) {
            size_t step = atl_utf8_step(clean + at + length, size - at - length);
            length += step > 0 ? step : 1;
        }
        atl_buf_printf(out, "%s%s=?UTF-8?B?%s?=", at > 0 ? line_end : "", at > 0 ? " " : "",
                       atl_base64_encode(clean + at, length, arena));
    }
}

static void add_quoted_printable(struct atl_buf *out, const char *text, const char *line_end)
{
    size_t start = out->length;
    for (const unsigned char *at = (const unsigned char *)text; *at != '\0'; at++) {
        if (*at == '\n' || out->length - start >= BODY_COLUMNS) {
            atl_buf_printf(out, "%s%s", *at == '\n' ? "" : "=", line_end);
            start = out->length;
        }
        bool is_plain = *at == ' ' ? at[1] != '\n' && at[1] != '\0' : *at > ' ' && *at < 0x7f && *at != '=';
        if (is_plain)
            atl_buf_char(out, (char)*at);
        else if (*at != '\n')
            atl_buf_printf(out, "=%02X", *at);
    }
    if (out->length > start)
        atl_buf_text(out, line_end);
}

char *node_write_mail(const struct node_mail *mail, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const char *end = mail->line_end;
    atl_buf_text(&out, "From: ");
    add_words(&out, mail->author, "()<>[]:;@\\,.\"", end, arena);
    atl_buf_printf(&out, " <%s>%sTo:", mail->from, end);
    for (size_t i = 0; i < mail->to.count; i++)
        atl_buf_printf(&out, " %s%s%s", mail->to.items[i], i + 1 < mail->to.count ? "," : "", end);
    atl_buf_text(&out, "Subject: ");
    add_words(&out, mail->message->title, "", end, arena);

    const char *const headers[] = {"",
                                   atl_arena_format(arena, "Date: %s", mail->date),
                                   atl_arena_format(arena, "Message-ID: <%s@" NODE_MAIL_DOMAIN ">", mail->id),
                                   "Auto-Submitted: auto-generated",
                                   "MIME-Version: 1.0",
                                   "Content-Type: text/plain; charset=UTF-8",
                                   "Content-Transfer-Encoding: quoted-printable",
                                   ""};
    for (size_t i = 0; i < ATL_COUNT(headers); i++)
        atl_buf_printf(&out, "%s%s", headers[i], end);
    add_quoted_printable(&out, node_read_body(mail->message, arena), end);
    return atl_arena_strdup(arena, out.data);
}

static enum atl_code render_setting(const char *field, const char *template, const struct node_values *values,
                                    enum node_context context, struct atl_arena *arena, char **ret_text,
                                    struct atl_error *err)
{
    struct atl_error why = {0};
    if (template == NULL)
        return atl_fail(err, ATL_E_INVALID, field, "the value must be text in base64");
    return node_render(template, values, context, arena, ret_text, &why) == ATL_OK
               ? ATL_OK
               : atl_fail_as(err, ATL_E_INVALID, field, why.text, why.coding);
}

static enum atl_code write_body(const Atoll__Notification__V1__Entry *target,
                                const struct node_pairs *headers, const struct node_values *values,
                                struct atl_arena *arena, struct node_webhook *webhook, struct atl_error *err)
{
    const char *template = node_decode_text(target->body ?: "", arena);
    const char *start = template != NULL ? template + strspn(template, " \t\r\n") : "";
    const char *type = start[0] == '{' && start[1] != '{' ? "application/json" : "text/plain; charset=UTF-8";
    bool has_type = false;
    for (size_t i = 0; i < headers->count; i++) {
        if (strcasecmp(headers->items[i].name, "Content-Type") != 0)
            continue;
        type = headers->items[i].value;
        has_type = true;
    }

    if (!has_type)
        webhook->headers[headers->count] = atl_arena_format(arena, "Content-Type: %s", type);
    enum node_context context = strcasestr(type, "urlencoded") != NULL ? NODE_FORM : NODE_TEXT;
    return render_setting("body", template, values, strcasestr(type, "json") != NULL ? NODE_JSON : context,
                          arena, &webhook->body, err);
}

enum atl_code node_write_webhook(const Atoll__Notification__V1__Entry *target,
                                 const Atoll__Notification__V1__Message *message, struct atl_arena *arena,
                                 struct node_webhook *ret_webhook, struct atl_error *err)
{
    struct node_pairs secrets;
    struct node_pairs headers;
    const struct node_values values = {message, &secrets};
    ATL_TRY(node_parse_pairs(target->secret, target->n_secret, "secret", arena, &secrets, err));
    ATL_TRY(node_parse_pairs(target->header, target->n_header, "header", arena, &headers, err));

    struct node_webhook webhook = {.headers = atl_arena_array(arena, const char *, headers.count + 2)};
    for (size_t i = 0; i < secrets.count; i++) {
        if (secrets.items[i].value == NULL)
            return atl_fail(err, ATL_E_INVALID, "secret", "the secret '%s' has no value",
                            secrets.items[i].name);
        atl_list_add(&webhook.secrets, secrets.items[i].value, arena);
    }

    ATL_TRY(render_setting("url", target->url, &values, NODE_URL, arena, &webhook.url, err));
    for (size_t i = 0; i < headers.count; i++) {
        char *value = NULL;
        ATL_TRY(render_setting("header", headers.items[i].value, &values, NODE_LINE, arena, &value, err));
        if (strpbrk(value, "\r\n") != NULL)
            return atl_fail(err, ATL_E_INVALID, "header", "the header %s has a line break",
                            headers.items[i].name);
        webhook.headers[i] = atl_arena_format(arena, "%s: %s", headers.items[i].name, value);
    }

    if (target->method == NULL || strcmp(target->method, "get") != 0)
        ATL_TRY(write_body(target, &headers, &values, arena, &webhook, err));
    *ret_webhook = webhook;
    return ATL_OK;
}
