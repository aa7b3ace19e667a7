/* Formats values for people. */
#include "core/units.h"

#include <string.h>

#include "core/view.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/letters.h"
#include "pure/formats/utf8.h"

const struct atl_field *cli_answer_field(const struct atl_message *message, const char *name)
{
    static const struct atl_field a_time = {.name = "time", .kind = ATL_KIND_INT, .unit = ATL_UNIT_TIME};
    static const char *const times[] = {"timestamp", "time", "since", "expire"};
    if (message != NULL)
        return atl_message_field(message, name) ?: cli_view_added_field(message, name);
    for (size_t i = 0; i < ATL_COUNT(times); i++)
        if (strcmp(times[i], name) == 0)
            return &a_time;
    return NULL;
}

void cli_size_text(double bytes, struct atl_buf *out)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
    size_t unit = 0;
    while (bytes >= 1023.5 && unit + 1 < ATL_COUNT(units)) {
        bytes /= 1024;
        unit++;
    }
    atl_buf_printf(out, unit == 0 || bytes >= 99.95 ? "%.0f %s" : "%.1f %s", bytes, units[unit]);
}

void cli_span_text(int64_t seconds, struct atl_buf *out)
{
    if (seconds >= 86400)
        atl_buf_printf(out, "%" PRId64 "d ", seconds / 86400);
    atl_buf_printf(out, "%02" PRId64 ":%02" PRId64 ":%02" PRId64, seconds / 3600 % 24, seconds / 60 % 60,
                   seconds % 60);
}

/* Formats seconds since 1970 as a Gregorian date, using 400-year eras that begin in March. */
static void time_text(int64_t seconds, struct atl_buf *out)
{
    int64_t days = (seconds >= 0 ? seconds : seconds - 86399) / 86400;
    int64_t second = seconds - days * 86400;
    int64_t shifted = days + 719468;
    int64_t era = (shifted >= 0 ? shifted : shifted - 146096) / 146097;
    int64_t day_of_era = shifted - era * 146097;
    int64_t year_of_era = (day_of_era - day_of_era / 1460 + day_of_era / 36524 - day_of_era / 146096) / 365;
    int64_t day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    int64_t month_from_march = (5 * day_of_year + 2) / 153;
    int64_t day = day_of_year - (153 * month_from_march + 2) / 5 + 1;
    int64_t month = month_from_march < 10 ? month_from_march + 3 : month_from_march - 9;
    int64_t year = year_of_era + era * 400 + (month <= 2);
    atl_buf_printf(out, "%04" PRId64 "-%02" PRId64 "-%02" PRId64 " %02" PRId64 ":%02" PRId64 ":%02" PRId64,
                   year, month, day, second / 3600, second / 60 % 60, second % 60);
}

/* Shortens "UPID:n1:0001A2B3:..." to "n1:0001A2B3", which task commands accept too. */
static void task_text(const char *upid, struct atl_buf *out)
{
    static const char mark[] = "UPID:";
    const char *node = atl_text_begins(upid, mark) ? upid + strlen(mark) : upid;
    size_t length = strcspn(node, ":");
    if (node[length] == ':')
        length += 1 + strcspn(node + length + 1, ":");
    atl_buf_add(out, node, length);
}

static bool is_number(json_object *value)
{
    return json_object_is_type(value, json_type_int) || json_object_is_type(value, json_type_double);
}

/* Returns false if the unit has no special format. */
static bool unit_text(const struct cli_table_options *options, enum atl_unit unit, json_object *value,
                      struct atl_buf *out)
{
    int64_t number = json_object_get_int64(value);
    switch (unit) {
    case ATL_UNIT_BYTES:
        cli_size_text(json_object_get_double(value), out);
        return true;
    case ATL_UNIT_SPAN:
        cli_span_text(number, out);
        return true;
    case ATL_UNIT_TIME:
        if (number == 0)
            atl_buf_text(out, options->has_plain_flags ? "0" : "never");
        else
            time_text(number + (options->zone_offset != NULL ? options->zone_offset(number) : 0), out);
        return true;
    case ATL_UNIT_CLOCK:
        time_text(number, out);
        return true;
    case ATL_UNIT_SHARE:
        atl_buf_printf(out, "%.1f%%", 100 * json_object_get_double(value));
        return true;
    case ATL_UNIT_PERCENT:
        atl_buf_printf(out, "%.1f%%", json_object_get_double(value));
        return true;
    default:
        return false;
    }
}

static void list_text(const struct cli_table_options *options, const struct atl_field *field,
                      json_object *list, struct atl_buf *out)
{
    size_t count = json_object_array_length(list);
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            atl_buf_text(out, ", ");
        cli_value_text(options, field, json_object_array_get_idx(list, i), out);
    }
}

/* Bytes are hexadecimal in JSON. A cell shows only their count. */
static void scalar_text(const struct cli_table_options *options, const struct atl_field *field,
                        json_object *value, struct atl_buf *out)
{
    static const char *const flag_words[2][2] = {{"no", "yes"}, {"0", "1"}};
    enum atl_unit unit = field != NULL ? field->unit : ATL_UNIT_NUMBER;
    bool yes_or_no = json_object_is_type(value, json_type_boolean) ||
                     (field != NULL && field->kind == ATL_KIND_BOOL && is_number(value));
    if (options->has_plain_numbers && !json_object_is_type(value, json_type_string))
        atl_buf_text(out, json_object_get_string(value));
    else if (yes_or_no)
        atl_buf_text(out, flag_words[options->has_plain_flags][json_object_get_int(value) != 0]);
    else if (is_number(value) && unit_text(options, unit, value, out))
        return;
    else if (json_object_is_type(value, json_type_double))
        atl_buf_printf(out, "%.4g", json_object_get_double(value));
    else if (!json_object_is_type(value, json_type_string))
        atl_buf_text(out, json_object_to_json_string_ext(value, JSON_C_TO_STRING_PLAIN));
    else if (unit == ATL_UNIT_TASK)
        task_text(json_object_get_string(value), out);
    else if (field != NULL && field->kind == ATL_KIND_BYTES)
        atl_buf_printf(out, "(%zu bytes)", strlen(json_object_get_string(value)) / 2);
    else
        atl_buf_text(out, json_object_get_string(value));
}

void cli_add_harmless(struct atl_buf *out, const char *text, const char *kept)
{
    constexpr int32_t LEFT_TO_RIGHT = 0x200e;
    constexpr int32_t RIGHT_TO_LEFT = 0x200f;
    (void)atl_buf_reserve(out, strlen(text));
    for (size_t size = 1; *text != '\0'; text += size) {
        int32_t code = (unsigned char)*text;
        size = code < 0x80 ? 1 : atl_utf8_read(text, strnlen(text, 4), &code) ?: 1;
        const bool is_plain = (code >= ' ' && code < 0x7f) || strchr(kept, *text) != NULL;
        if (!is_plain && (atl_letter_is_control(code) || code == LEFT_TO_RIGHT || code == RIGHT_TO_LEFT))
            atl_buf_char(out, ' ');
        else
            atl_buf_add(out, text, size);
    }
}

void cli_value_text(const struct cli_table_options *options, const struct atl_field *field,
                    json_object *value, struct atl_buf *out)
{
    size_t from = out->length;
    if (value == NULL)
        return;
    if (json_object_is_type(value, json_type_array))
        list_text(options, field, value, out);
    else
        scalar_text(options, field, value, out);
    for (size_t i = from; i < out->length; i++) {
        if ((unsigned char)out->data[i] >= ' ' && (unsigned char)out->data[i] < 0x7f)
            continue;
        for (size_t k = i; k < out->length; k++)
            out->data[k] = out->data[k] ?: ' ';
        ATL_FREE_AT_EXIT char *rest = atl_strndup(out->data + i, out->length - i);
        out->length = i;
        cli_add_harmless(out, rest, "");
        break;
    }
}

bool cli_value_is_number(const struct atl_field *field, json_object *value)
{
    bool date = field != NULL && (field->unit == ATL_UNIT_TIME || field->unit == ATL_UNIT_CLOCK);
    return is_number(value) && !date && (field == NULL || field->kind != ATL_KIND_BOOL);
}
