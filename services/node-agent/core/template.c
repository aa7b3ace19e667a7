/* The templates of notifications. */
#include "core/template.h"

#include <ctype.h>
#include <string.h>

#include "core/text.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/codec/json_write.h"
#include "pure/formats/lines.h"
#include "pure/formats/url.h"
#include "pure/formats/utf8.h"

constexpr int OUTPUT_MAX_BYTES = 1 << 20;

const char *const node_field_names[] = {"type", "hostname", "job-id", "alert", NULL};

const char *const node_event_types[] = {"vzdump",      "restore-test",    "replication", "sync",    "verify",
                                        "fencing",     "package-updates", "health",      "upgrade", "custom",
                                        "system-mail", "guest",           NULL};

const char *node_find_field(const Atoll__Notification__V1__Message *message, const char *name)
{
    const char *const values[] = {message->type, message->hostname, message->job, message->alert};
    for (size_t i = 0; i < ATL_COUNT(values); i++)
        if (strcmp(node_field_names[i], name) == 0)
            return values[i];
    return NULL;
}

char *node_read_body(const Atoll__Notification__V1__Message *message, struct atl_arena *arena)
{
    char *text = atl_arena_alloc(arena, message->body.len + 1);
    if (message->body.len > 0)
        memcpy(text, message->body.data, message->body.len);

    for (size_t at = 0; at < message->body.len;) {
        size_t step = text[at] != '\0' ? atl_utf8_step(text + at, message->body.len - at) : 0;
        if (step == 0)
            text[at] = '?';
        at += step > 0 ? step : 1;
    }
    return text;
}

static bool is_name(const char *name)
{
    return name != NULL && name[0] != '\0' &&
           name[strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-")] == '\0';
}

enum atl_code node_parse_pairs(char *const *items, size_t count, const char *field, struct atl_arena *arena,
                               struct node_pairs *ret_pairs, struct atl_error *err)
{
    struct node_pairs pairs = {.count = count};
    if (count > ATL_COUNT(pairs.items))
        return atl_fail(err, ATL_E_INVALID, field, "at most %zu values are possible", ATL_COUNT(pairs.items));

    for (size_t i = 0; i < count; i++) {
        char *rest = atl_arena_strdup(arena, items[i]);
        bool is_valid = true;
        for (const char *part; is_valid && (part = atl_text_item(&rest, ",")) != NULL;) {
            if (atl_text_begins(part, "name="))
                pairs.items[i].name = part + 5;
            else
                is_valid = atl_text_begins(part, "value=") &&
                           (pairs.items[i].value = node_decode_text(part + 6, arena)) != NULL;
        }
        if (!is_valid || !is_name(pairs.items[i].name))
            return atl_fail(err, ATL_E_INVALID, field, "value %zu is not name=NAME,value=BASE64", i + 1);
    }
    *ret_pairs = pairs;
    return ATL_OK;
}

static void add_value(struct atl_buf *out, const char *value, enum node_context context)
{
    if (context == NODE_JSON) {
        ATL_BUF_AT_EXIT struct atl_buf quoted = {0};
        atl_json_string(&quoted, value, strlen(value));
        atl_buf_add(out, quoted.data + 1, quoted.length - 2);
        return;
    }
    if (context == NODE_URL || context == NODE_FORM) {
        atl_url_add_escaped(out, value, ATL_URL_UNRESERVED);
        return;
    }
    for (const unsigned char *at = (const unsigned char *)value; *at != '\0'; at++)
        atl_buf_char(out, (char)(context == NODE_LINE && iscntrl(*at) ? ' ' : *at));
}

/* True if the address or form ends in the value of a parameter. */
static bool ends_in_parameter(const struct atl_buf *out, enum node_context context)
{
    const char *text = out->length > 0 ? out->data : "";
    const char *query = context == NODE_FORM ? text : strchr(text, '?');
    return query != NULL && strchr(strrchr(query, '&') ?: query, '=') != NULL;
}

/*
 * A secret is often a piece of an address that someone has copied, so its %XX stay. Outside of a parameter's
 * value, it may be a whole path or query.
 */
static void add_secret_to_url(struct atl_buf *out, const char *secret, enum node_context context)
{
    const char *kept =
        ends_in_parameter(out, context) ? ATL_URL_UNRESERVED : ATL_URL_UNRESERVED ":/?[]@!$&'()*+,;=";
    for (const char *at = secret; *at != '\0'; at++)
        atl_url_add_escaped(out, (const char[]){*at, '\0'}, atl_url_read_escape(at, 3) >= 0 ? "%" : kept);
}

static char *format_fields(const Atoll__Notification__V1__Message *message, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (const char *const *name = node_field_names; *name != NULL; name++) {
        const char *value = node_find_field(message, *name);
        if (value == NULL)
            continue;
        atl_json_add(&out, "%s'%s':'%s'", out.length > 0 ? "," : "", *name, value);
    }
    return atl_arena_format(arena, "{%s}", out.length > 0 ? out.data : "");
}

/*
 * Returns the value of a template variable: NULL for an unknown name, and "" for a field that the message
 * lacks.
 */
static const char *find_value(const struct node_values *values, char *name, struct atl_arena *arena)
{
    const Atoll__Notification__V1__Message *message = values->message;
    const char *const plain[][2] = {
        {"title", message->title}, {"severity", message->severity}, {"hostname", message->hostname ?: ""}};
    for (size_t i = 0; i < ATL_COUNT(plain); i++)
        if (strcmp(name, plain[i][0]) == 0)
            return plain[i][1];
    if (strcmp(name, "message") == 0)
        return node_read_body(message, arena);
    if (strcmp(name, "timestamp") == 0)
        return atl_arena_format(arena, "%" PRId64, message->time);
    if (strcmp(name, "fields") == 0)
        return format_fields(message, arena);

    char *rest = name;
    const char *group = strsep(&rest, ".");
    const char *key = rest != NULL ? atl_text_item(&rest, "[]") : NULL;
    if (key != NULL && strcmp(group, "fields") == 0)
        return node_find_field(message, key) != NULL ? node_find_field(message, key) : "";

    for (size_t i = 0; key != NULL && values->secrets != NULL && i < values->secrets->count; i++)
        if (strcmp(group, "secrets") == 0 && strcmp(values->secrets->items[i].name, key) == 0)
            return values->secrets->items[i].value;
    return NULL;
}

static const char *shorten(const char *text, uint64_t characters, struct atl_arena *arena)
{
    size_t size = strlen(text);
    size_t at = 0;
    for (uint64_t count = 0; count < characters && at < size; count++) {
        size_t step = atl_utf8_step(text + at, size - at);
        at += step > 0 ? step : 1;
    }
    return atl_arena_strndup(arena, text, at);
}

static enum atl_code add_with_helper(struct atl_buf *out, const char *helper, const char *name,
                                     const char *value, enum node_context context, struct atl_error *err)
{
    if (strcmp(helper, "json") == 0 && (strcmp(name, "fields") == 0 || strcmp(name, "timestamp") == 0))
        atl_buf_text(out, value);
    else if (strcmp(helper, "json") == 0)
        atl_json_string(out, value, strlen(value));
    else if (strcmp(helper, "escape") == 0)
        add_value(out, value, NODE_JSON);
    else if (strcmp(helper, "url-encode") == 0)
        add_value(out, value, NODE_URL);
    else if (strcmp(helper, "shorten") == 0)
        add_value(out, value, context);
    else
        return atl_fail(
            err, ATL_E_INVALID, NULL,
            "the template has the unknown helper '%.40s'; use escape, json, shorten or url-encode", helper);
    return ATL_OK;
}

static enum atl_code add_expression(struct atl_buf *out, const char *text, size_t length,
                                    const struct node_values *values, enum node_context context, bool is_raw,
                                    struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char *rest = atl_arena_strndup(&arena, text, length);
    const char *first = atl_text_item(&rest, "");
    const char *second = atl_text_item(&rest, "");
    const char *limit = atl_text_item(&rest, "");
    const char *name = second ?: first;
    const char *value = name != NULL ? find_value(values, atl_arena_strdup(&arena, name), &arena) : NULL;
    uint64_t characters = UINT64_MAX;
    if (value == NULL || (limit != NULL && !atl_uint_from_text(limit, &characters)))
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the template's '%.*s' is not title, message, severity, timestamp, fields.NAME or a "
                        "stored secrets.NAME",
                        (int)(length < 60 ? length : 60), text);

    value = shorten(value, characters, &arena);
    if (second != NULL)
        return add_with_helper(out, first, name, value, context, err);

    if ((context != NODE_URL && context != NODE_FORM) || !atl_text_begins(name, "secrets."))
        add_value(out, value, context);
    else if (is_raw)
        add_value(out, value, NODE_LINE);
    else
        add_secret_to_url(out, value, context);
    return ATL_OK;
}

enum atl_code node_render(const char *template, const struct node_values *values, enum node_context context,
                          struct atl_arena *arena, char **ret_text, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (const char *open; (open = strstr(template, "{{")) != NULL && out.length < OUTPUT_MAX_BYTES;) {
        bool is_raw = open[2] == '{';
        size_t braces = is_raw ? 3 : 2;
        const char *close = strstr(open + braces, is_raw ? "}}}" : "}}");
        if (close == NULL)
            return atl_fail(err, ATL_E_INVALID, NULL, "the template does not close a '{{'");
        atl_buf_add(&out, template, (size_t)(open - template));
        ATL_TRY(add_expression(&out, open + braces, (size_t)(close - open) - braces, values,
                               is_raw && context == NODE_JSON ? NODE_TEXT : context, is_raw, err));
        template = close + braces;
    }
    if (out.length >= OUTPUT_MAX_BYTES)
        return atl_fail(err, ATL_E_INVALID, NULL, "the template gives more than 1 MiB");

    atl_buf_text(&out, template);
    *ret_text = atl_arena_strdup(arena, out.length > 0 ? out.data : "");
    return ATL_OK;
}
