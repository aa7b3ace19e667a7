/* Writes requests for another cluster, and completes its answers; see remote.h. */
#include "pure/codec/remote.h"

#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/codec_fields.h"
#include "pure/formats/json_read.h"
#include "pure/formats/url.h"

/* --- requests --- */

const char *atl_remote_verb(const struct atl_rpc *rpc)
{
    static const char *const verbs[] = {"GET", "POST", "PUT", "DELETE", ""};
    return verbs[rpc->verb];
}

static enum atl_code write_segment(const char *name, const char *value, struct atl_buf *out,
                                   struct atl_error *err)
{
    const bool may_have_slashes = strcmp(name, "volume") == 0 || strcmp(name, "cidr") == 0 ||
                                  strcmp(name, "subnet") == 0 || strcmp(name, "poolid") == 0;
    /* The other cluster may decode the path before it splits it. */
    if (value[strspn(value, ".")] == '\0' || (!may_have_slashes && strpbrk(value, "/%?#") != NULL))
        return atl_fail(err, ATL_E_INVALID, name, "'%s' cannot be a part of a path", value);
    atl_url_add_escaped(out, value, ATL_URL_UNRESERVED);
    return ATL_OK;
}

enum atl_code atl_remote_params_write(const struct atl_rpc *rpc, const struct atl_param *params, size_t count,
                                      struct atl_arena *arena, struct atl_remote_request *ret_request,
                                      struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf path = {0};
    for (const char *at = rpc->path; *at != '\0'; at++) {
        if (*at != '{') {
            atl_buf_char(&path, *at);
            continue;
        }
        const char *name = atl_arena_strndup(arena, at + 1, strcspn(at + 1, "}"));
        const struct atl_param *found = ATL_FIND(params, count, name, name);
        ATL_TRY(write_segment(name, found != NULL ? found->value ?: "" : "", &path, err));
        at += strlen(name) + 1;
    }

    struct atl_params others = {0};
    for (size_t i = 0; i < count; i++)
        if (strstr(rpc->path, atl_arena_format(arena, "{%s}", params[i].name)) == NULL)
            ATL_PUSH(arena, &others, params[i]);
    ATL_BUF_AT_EXIT struct atl_buf form = {0};
    atl_form_encode(others.items, others.count, &form);
    *ret_request = (struct atl_remote_request){atl_arena_strdup(arena, path.data),
                                               atl_arena_strdup(arena, form.data ?: "")};
    return ATL_OK;
}

enum atl_code atl_remote_request_write(const struct atl_rpc *rpc, const ProtobufCMessage *input,
                                       struct atl_arena *arena, struct atl_remote_request *ret_request,
                                       struct atl_error *err)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    atl_params_encode(rpc->input, input, arena, &params, &count);
    return atl_remote_params_write(rpc, params, count, arena, ret_request, err);
}

/* --- unread members --- */

/*
 * An unread member is an unknown field of its message, so it passes through any transport. The field has the
 * highest number, and holds a length of five bytes, the name and the text. Both end with a NUL.
 */
constexpr int UNREAD_TAG = (1 << 29) - 1;
constexpr int LENGTH_BYTES = 5;

void atl_codec_keep_unread(ProtobufCMessage *message, const char *name, const char *text,
                           struct atl_arena *arena)
{
    const size_t name_size = strlen(name) + 1;
    const size_t size = name_size + strlen(text) + 1;
    uint8_t *data = atl_arena_alloc(arena, LENGTH_BYTES + size);
    for (size_t i = 0; i < LENGTH_BYTES; i++)
        data[i] = (uint8_t)((size >> (7 * i) & 0x7f) | (i + 1 < LENGTH_BYTES ? 0x80 : 0));
    memcpy(data + LENGTH_BYTES, name, name_size);
    memcpy(data + LENGTH_BYTES + name_size, text, size - name_size);

    const size_t count = message->n_unknown_fields++;
    if ((count & (count - 1)) == 0) { /* the array doubles */
        ProtobufCMessageUnknownField *fields =
            atl_arena_array(arena, ProtobufCMessageUnknownField, 2 * count + 1);
        for (size_t i = 0; i < count; i++)
            fields[i] = message->unknown_fields[i];
        message->unknown_fields = fields;
    }
    message->unknown_fields[count] = (ProtobufCMessageUnknownField){
        UNREAD_TAG, PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED, LENGTH_BYTES + size, data};
}

struct atl_params atl_remote_unread(const ProtobufCMessage *message, struct atl_arena *arena)
{
    struct atl_params unread = {0};
    for (size_t i = 0; i < message->n_unknown_fields; i++) {
        const ProtobufCMessageUnknownField *field = &message->unknown_fields[i];
        if (field->tag != UNREAD_TAG || field->len < LENGTH_BYTES + 2 || field->data[field->len - 1] != '\0')
            continue;
        const char *name = (const char *)field->data + LENGTH_BYTES;
        if (LENGTH_BYTES + strlen(name) + 1 < field->len)
            ATL_PUSH(arena, &unread, (struct atl_param){name, name + strlen(name) + 1});
    }
    return unread;
}

struct atl_params atl_remote_members(const struct atl_message *table, const ProtobufCMessage *message,
                                     struct atl_arena *arena)
{
    const struct atl_params unread = atl_remote_unread(message, arena);
    struct atl_params members = {0};
    struct atl_param *typed = NULL;
    size_t count = 0;
    atl_params_encode(table, message, arena, &typed, &count);
    for (size_t i = 0; i < count; i++)
        if (ATL_FIND(unread.items, unread.count, name, typed[i].name) == NULL)
            ATL_PUSH(arena, &members, typed[i]);
    for (size_t i = 0; i < unread.count; i++)
        ATL_PUSH(arena, &members, unread.items[i]);
    return members;
}

/* --- replies --- */

/* Gives the required texts and messages a value, so that no reader meets a NULL. */
static void complete_message(const struct atl_message *table, ProtobufCMessage *message,
                             struct atl_arena *arena)
{
    for (uint32_t at = 0; at < table->count; at++) {
        const struct atl_field *field = &table->fields[at];
        const bool is_missing = ((field->flags & ATL_F_REQUIRED) != 0 || table->style == ATL_STYLE_SLOT) &&
                                !atl_codec_is_list(field) && atl_codec_count(message, field) == 0;
        if (is_missing && field->kind == ATL_KIND_STRING)
            *(char **)atl_codec_add(message, field, arena) =
                atl_arena_strdup(arena, (field->flags & ATL_F_RAW_JSON) != 0 ? "null" : "");
        if (field->kind != ATL_KIND_MESSAGE)
            continue;
        if (is_missing)
            *(ProtobufCMessage **)atl_codec_add(message, field, arena) = atl_codec_new(field->sub, arena);
        for (size_t i = 0; i < atl_codec_count(message, field); i++)
            complete_message(field->sub, atl_codec_sub(message, field, i), arena);
    }
}

/* A read that answers null has told nothing, and must not pass for an empty list or an empty object. */
static bool may_be_null(const struct atl_rpc *rpc)
{
    const struct atl_message *table = rpc->output;
    if (rpc->verb != ATL_GET || table->style == ATL_STYLE_NOTHING || table->style == ATL_STYLE_VALUE)
        return true;
    return table->style == ATL_STYLE_LIST && (atl_codec_data_field(table)->flags & ATL_F_NULL_IF_EMPTY) != 0;
}

enum atl_code atl_remote_reply_read(const struct atl_rpc *rpc, const char *body, size_t length,
                                    struct atl_arena *arena, const ProtobufCMessage **ret_reply,
                                    struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *answer = atl_json_parse(body, length);
    struct atl_error cause = {.text = "it has no data"};
    ProtobufCMessage *reply = NULL;
    if (atl_json_get(answer, "data") != NULL)
        reply = atl_codec_read_remote(rpc->output, answer, arena, &cause);
    else if (answer != NULL && may_be_null(rpc))
        reply = atl_codec_new(rpc->output, arena);
    if (reply == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "cannot read the answer to %s %s: %s", atl_remote_verb(rpc),
                        rpc->path, cause.text);
    complete_message(rpc->output, reply, arena);
    *ret_reply = reply;
    return ATL_OK;
}
