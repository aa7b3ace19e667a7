/* The envelope of answers. */
#include "core/answer.h"

#include <string.h>

#include "pure/codec/codec_rows.h"
#include "pure/codec/json_write.h"

static void add_code(const struct atl_coded_text *item, struct atl_buf *out)
{
    struct atl_coded coded;
    const bool is_valid = atl_coding_read(item->coding, item->text, &coded);
    atl_assert(is_valid);

    atl_json_string(out, item->text, strlen(item->text));
    atl_json_add(out, ":{'code':'%s','before':", coded.code);
    atl_json_string(out, item->text + coded.before.at, coded.before.length);
    atl_buf_text(out, ",\"values\":[");
    for (size_t i = 0; i < coded.count; i++) {
        atl_buf_text(out, i > 0 ? "," : "");
        atl_json_string(out, item->text + coded.values[i].at, coded.values[i].length);
    }
    atl_buf_text(out, "]}");
}

static void add_codes(const struct atl_coded_texts *coded, struct atl_buf *out)
{
    if (coded == NULL || coded->count == 0)
        return;
    for (size_t i = 0; i < coded->count; i++) {
        atl_buf_text(out, i == 0 ? ",\"codes\":{" : ",");
        add_code(&coded->items[i], out);
    }
    atl_buf_char(out, '}');
}

static void add_warnings(struct gateway_warnings warnings, struct atl_buf *out)
{
    for (size_t i = 0; i < warnings.count; i++) {
        atl_buf_text(out, i == 0 ? ",\"warnings\":[" : ",");
        atl_json_string(out, warnings.texts[i], strlen(warnings.texts[i]));
    }
    if (warnings.count > 0)
        atl_buf_char(out, ']');
    add_codes(warnings.coded, out);
}

static void close_answer(enum gateway_form form, struct gateway_warnings warnings, struct atl_buf *out)
{
    add_warnings(warnings, out);
    if (form == GATEWAY_FORM_EXTJS)
        atl_buf_text(out, ",\"success\":1");
    atl_buf_char(out, '}');
}

bool gateway_answer_packed(enum gateway_form form, const struct atl_message *table, const uint8_t *bytes,
                           size_t size, struct gateway_warnings warnings, struct atl_buf *out)
{
    atl_buf_text(out, "{\"data\":");
    if (form != GATEWAY_FORM_TEXT && atl_rows_packed_to_json(table, bytes, size, out)) {
        close_answer(form, warnings, out);
        return true;
    }
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const ProtobufCMessage *message = atl_unpack(table, bytes, size, &arena);
    atl_buf_reset(out);
    if (message != NULL)
        gateway_answer_data(form, table, message, warnings, out);
    return message != NULL;
}

void gateway_answer_data(enum gateway_form form, const struct atl_message *table,
                         const ProtobufCMessage *message, struct gateway_warnings warnings,
                         struct atl_buf *out)
{
    if (form == GATEWAY_FORM_TEXT) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const char *text = atl_message_text(table, message, table->fields[0].name, &arena);
        atl_buf_text(out, text ?: "");
        return;
    }
    struct atl_buf beside = {0};
    atl_buf_text(out, "{\"data\":");
    atl_json_encode(table, message, out, &beside);
    if (beside.length > 0)
        atl_buf_add(out, beside.data, beside.length);
    close_answer(form, warnings, out);
    atl_buf_done(&beside);
}

static void add_error(struct atl_buf *out, const char *field, const char *text)
{
    if (out->data[out->length - 1] != '{')
        atl_buf_char(out, ',');
    atl_json_string(out, field, strlen(field));
    atl_buf_char(out, ':');
    atl_json_string(out, text, strlen(text));
}

static void field_errors(const struct gateway_failure *failure, struct atl_buf *out)
{
    size_t count = failure->errors != NULL ? failure->errors->count : 0;
    bool single = failure->field != NULL && failure->field[0] != '\0';
    if (count == 0 && !single)
        return;
    atl_buf_text(out, ",\"errors\":{");
    bool named = false;
    for (size_t i = 0; i < count; i++) {
        add_error(out, failure->errors->items[i].field, failure->errors->items[i].text);
        named = named || (single && strcmp(failure->errors->items[i].field, failure->field) == 0);
    }
    if (single && !named)
        add_error(out, failure->field, failure->text);
    atl_buf_char(out, '}');
}

void gateway_answer_failure(enum gateway_form form, const struct gateway_failure *failure,
                            struct atl_buf *out)
{
    atl_buf_text(out, "{\"data\":null,\"message\":");
    size_t length = strlen(failure->sentence);
    while (length > 0 && failure->sentence[length - 1] == '\n')
        length--;
    atl_json_string(out, failure->sentence, length);
    field_errors(failure, out);
    add_warnings(failure->warnings, out);
    if (form == GATEWAY_FORM_EXTJS)
        atl_json_add(out, ",'status':%d,'success':0", failure->status);
    atl_buf_char(out, '}');
}
