/*
 * Formats answers as tables. It works on JSON, so that local and remote answers look the same. The contract
 * defines the column order and the units.
 */
#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>

#include "core/units.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"
#include "pure/formats/letters.h"

constexpr int COLUMNS_MAX = 96;
constexpr int CUT_MIN = 12;
constexpr int BETWEEN = 2;

struct column {
    const char *name;
    const struct atl_field *field; /* NULL: not in the contract */
    size_t width;
    size_t rank;     /* position in the message's `columns`; SIZE_MAX: not listed */
    size_t seen;     /* position in the answer */
    bool right;      /* numbers are right-aligned */
    bool is_numeric; /* numbers and times are never truncated */
    bool has_value;  /* at least one row has a value */
};

struct table {
    const struct cli_table_options *options;
    const struct atl_message *message; /* type of a row; may be NULL */
    struct column columns[COLUMNS_MAX];
    size_t count;
    size_t hidden;
    bool is_truncated; /* at least one text was truncated */
};

static size_t text_width(const char *text)
{
    size_t width = 0;
    for (; *text != '\0'; text++)
        width += atl_letter_columns(text);
    return width;
}

static void add_cell(struct atl_buf *out, const char *text, size_t width, bool right)
{
    size_t own = text_width(text);
    size_t pad = own < width ? width - own : 0;
    for (size_t i = 0; right && i < pad; i++)
        atl_buf_char(out, ' ');
    atl_buf_text(out, text);
    for (size_t i = 0; !right && i < pad; i++)
        atl_buf_char(out, ' ');
}

static void end_line(struct atl_buf *out)
{
    while (out->length > 0 && out->data[out->length - 1] == ' ')
        out->length--;
    atl_buf_char(out, '\n');
}

static size_t rank_in(const char *const *columns, const char *name)
{
    for (size_t i = 0; columns != NULL && columns[i] != NULL; i++)
        if (strcmp(columns[i], name) == 0)
            return i;
    return SIZE_MAX;
}

static size_t rank_of(const struct atl_message *message, const char *name)
{
    return rank_in(message != NULL ? message->columns : NULL, name);
}

static struct column *column_of(struct table *table, const char *name)
{
    for (size_t i = 0; i < table->count; i++)
        if (strcmp(table->columns[i].name, name) == 0)
            return &table->columns[i];
    const char *const *chosen = table->options->columns;
    const size_t rank = chosen != NULL ? rank_in(chosen, name) : rank_of(table->message, name);
    if (table->count == COLUMNS_MAX || (chosen != NULL && rank == SIZE_MAX))
        return NULL;
    table->columns[table->count] = (struct column){.name = name,
                                                   .field = cli_answer_field(table->message, name),
                                                   .width = text_width(name),
                                                   .rank = rank,
                                                   .seen = table->count,
                                                   .right = true,
                                                   .is_numeric = true};
    return &table->columns[table->count++];
}

static int by_rank(const void *a, const void *b)
{
    const struct column *left = a;
    const struct column *right = b;
    if (left->rank != right->rank)
        return left->rank < right->rank ? -1 : 1;
    return ATL_COMPARE(left->seen, right->seen);
}

/* Nested objects and lists of objects get no column. */
static bool fits_a_cell(json_object *value)
{
    if (json_object_is_type(value, json_type_array))
        return json_object_array_length(value) == 0 || fits_a_cell(json_object_array_get_idx(value, 0));
    return value != NULL && !json_object_is_type(value, json_type_object);
}

/* A certificate or key would make each row thousands of characters wide. JSON output has it. */
static bool is_pem(json_object *value)
{
    return json_object_is_type(value, json_type_string) &&
           atl_text_begins(json_object_get_string(value), "-----BEGIN ");
}

static void measure_row(struct table *table, json_object *row)
{
    ATL_BUF_AT_EXIT struct atl_buf cell = {0};
    json_object_object_foreach(row, key, value)
    {
        struct column *column = fits_a_cell(value) && !is_pem(value) ? column_of(table, key) : NULL;
        if (column == NULL)
            continue;
        atl_buf_reset(&cell);
        cli_value_text(table->options, column->field, value, &cell);
        size_t width = cell.data != NULL ? text_width(cell.data) : 0;
        if (width > column->width)
            column->width = width;
        column->has_value |= width > 0;
        column->right &= cli_value_is_number(column->field, value);
        column->is_numeric &=
            json_object_is_type(value, json_type_int) || json_object_is_type(value, json_type_double);
    }
}

static size_t width_of(const struct table *table, size_t count)
{
    size_t used = 0;
    for (size_t i = 0; i < count; i++)
        used += table->columns[i].width + (i > 0 ? BETWEEN : 0);
    return used;
}

/* The first column is never truncated, because people copy ids from it. Nor is an address. */
static bool may_be_cut(const struct table *table, const struct column *column)
{
    return column != table->columns && !column->is_numeric && column->width > CUT_MIN &&
           (table->options->columns == NULL || strcmp(column->name, "ip") != 0);
}

static struct column *find_widest_column(struct table *table, size_t count)
{
    struct column *found = NULL;
    for (size_t i = 0; i < count; i++)
        if (may_be_cut(table, &table->columns[i]) &&
            (found == NULL || table->columns[i].width > found->width))
            found = &table->columns[i];
    return found;
}

/*
 * Narrows text columns until the first `count` columns fit. Returns false and changes nothing if they cannot
 * fit.
 */
static bool narrow_columns(struct table *table, size_t count, size_t width)
{
    size_t least = 0;
    for (size_t i = 0; i < count; i++)
        least += (may_be_cut(table, &table->columns[i]) ? CUT_MIN : table->columns[i].width) +
                 (i > 0 ? BETWEEN : 0);
    if (least > width)
        return false;
    for (size_t used = width_of(table, count); used > width; used--) {
        find_widest_column(table, count)->width--;
        table->is_truncated = true;
    }
    return true;
}

static void remove_empty_columns(struct table *table)
{
    size_t kept = 0;
    for (size_t i = 0; i < table->count; i++)
        if (table->columns[i].has_value)
            table->columns[kept++] = table->columns[i];
    table->count = kept;
}

/* On a terminal, keeps the columns that the contract lists, narrows them, and hides the last if needed. */
static void fit_columns(struct table *table, size_t width)
{
    size_t all = table->count;
    size_t count = 0;
    if (width == 0)
        return;
    while (count < all && table->columns[count].rank != SIZE_MAX)
        count++;
    count = count > 0 ? count : all;
    while (count > 1 && !narrow_columns(table, count, width))
        count--;
    table->hidden = all - count;
    table->count = count;
}

/* Truncates a cell to the column width and ends it with dots. */
static void truncate_cell(struct atl_buf *cell, size_t width)
{
    static const char dots[] = "...";
    if (cell->data == NULL || text_width(cell->data) <= width || width < sizeof dots)
        return;
    size_t at = 0;
    for (size_t seen = 0; at < cell->length; at++) {
        seen += atl_letter_columns(cell->data + at);
        if (seen > width - strlen(dots))
            break;
    }
    cell->length = at;
    atl_buf_text(cell, dots);
}

static void print_row(const struct table *table, json_object *row, struct atl_buf *out)
{
    ATL_BUF_AT_EXIT struct atl_buf cell = {0};
    for (size_t i = 0; i < table->count; i++) {
        const struct column *column = &table->columns[i];
        atl_buf_reset(&cell);
        json_object *value = row != NULL ? json_object_object_get(row, column->name) : NULL;
        if (row == NULL)
            atl_buf_text(&cell, column->name);
        else if (value != NULL)
            cli_value_text(table->options, column->field, value, &cell);
        truncate_cell(&cell, column->width);
        bool last_left = i + 1 == table->count && !column->right;
        add_cell(out, cell.data ?: "", last_left ? 0 : column->width, column->right);
        atl_buf_text(out, i + 1 == table->count ? "" : "  ");
    }
    end_line(out);
}

/* Prints only the first column, at full length. Used for logs. */
static void print_plain(const struct table *table, json_object *list, struct atl_buf *out)
{
    const char *name = table->message->columns[0];
    size_t rows = json_object_array_length(list);
    for (size_t i = 0; i < rows; i++) {
        json_object *row = json_object_array_get_idx(list, i);
        cli_value_text(table->options, cli_answer_field(table->message, name),
                       json_object_object_get(row, name), out);
        atl_buf_char(out, '\n');
    }
}

/* Notes that output was omitted, and how to get all of it. */
static void print_omission_note(const struct table *table, struct atl_buf *out)
{
    if (table->hidden > 0 && table->options->columns != NULL)
        atl_buf_printf(out, "(%zu more column%s: --columns all)\n", table->hidden,
                       table->hidden == 1 ? "" : "s");
    else if (table->hidden > 0)
        atl_buf_printf(out, "(%zu more column%s%s: --output json)\n", table->hidden,
                       table->hidden == 1 ? "" : "s", table->is_truncated ? ", and full texts" : "");
    else if (table->is_truncated)
        atl_buf_text(out, "(full texts: --output json)\n");
}

/* The `status` of a paused virtual machine is "running". The table shows its real state instead. */
static void show_exact_status(json_object *row)
{
    json_object *exact = json_object_object_get(row, "qmpstatus");
    if (exact != NULL)
        (void)json_object_object_add(row, "status", json_object_get(exact));
}

/* The verification of a backup is an object, which would get no column. */
static void show_verification(json_object *row)
{
    json_object *state = NULL;
    if (json_object_object_get_ex(json_object_object_get(row, "verification"), "state", &state))
        (void)json_object_object_add(row, "verification", json_object_get(state));
}

/* The API gives a folder without a limit the size 0, which would read as empty. */
static void hide_missing_limit(json_object *row)
{
    if (strcmp(atl_json_text(row, "format"), "subvol") == 0 && atl_json_number(row, "size") == 0)
        json_object_object_del(row, "size");
}

/* The status of a failed task is its error message, which the column may cut to a harmless word. */
static void mark_failure(json_object *row, const char *name)
{
    const char *status = json_object_get_string(json_object_object_get(row, name));
    if (status == NULL || strcmp(status, "running") == 0 || cli_task_succeeded(status))
        return;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_buf_printf(&text, "FAILED: %s", status);
    (void)json_object_object_add(row, name, json_object_new_string(text.data));
}

static void mark_failed_tasks(json_object *row)
{
    static const char *const store_jobs[] = {"gc-status", "verify-status", "prune-status", "last-status"};
    /* The run of a backup job has a task too, but its outcome is in "result". */
    if (json_object_object_get(row, "upid") != NULL && json_object_object_get(row, "result") == NULL &&
        json_object_get_int64(json_object_object_get(row, "endtime")) != 0)
        mark_failure(row, "status");
    if (json_object_get_boolean(json_object_object_get(row, "warned")) &&
        atl_text_is(json_object_get_string(json_object_object_get(row, "status")), "OK"))
        (void)json_object_object_add(row, "status", json_object_new_string("OK, with warnings"));
    json_object_object_del(row, "warned");
    for (size_t i = 0; i < ATL_COUNT(store_jobs); i++)
        mark_failure(row, store_jobs[i]);
}

static void print_object(json_object *object, const struct atl_message *message,
                         const struct cli_table_options *options, struct atl_buf *out);

/* Returns whether the table would truncate or hide a remedy. */
static bool cuts_remedy(const struct table *table)
{
    const size_t rank = rank_of(table->message, "remedy");
    if (rank == SIZE_MAX)
        return false;
    for (size_t i = table->count; i < table->count + table->hidden; i++)
        if (table->columns[i].rank == rank)
            return true;
    return table->is_truncated;
}

static void print_paragraphs(const struct table *table, json_object *list, struct atl_buf *out)
{
    for (size_t i = 0; i < json_object_array_length(list); i++) {
        json_object *row = json_object_array_get_idx(list, i);
        atl_buf_text(out, i > 0 ? "\n" : "");
        if (json_object_is_type(row, json_type_object))
            print_object(row, table->message, table->options, out);
    }
}

static void print_list(json_object *list, const struct atl_message *message,
                       const struct cli_table_options *options, struct atl_buf *out)
{
    struct table table = {.options = options, .message = message};
    size_t rows = json_object_array_length(list);
    if (message != NULL && message->plain && options->columns == NULL) {
        print_plain(&table, list, out);
        return;
    }
    for (size_t i = 0; options->keeps_columns && rows > 0 && options->columns[i] != NULL; i++)
        (void)column_of(&table, options->columns[i]);
    for (size_t i = 0; i < rows; i++) {
        json_object *row = json_object_array_get_idx(list, i);
        if (!json_object_is_type(row, json_type_object)) {
            cli_value_text(options, NULL, row, out);
            atl_buf_char(out, '\n');
            continue;
        }
        show_exact_status(row);
        show_verification(row);
        hide_missing_limit(row);
        mark_failed_tasks(row);
        measure_row(&table, row);
    }
    if (!options->keeps_columns)
        remove_empty_columns(&table);
    if (table.count == 0)
        return;
    qsort(table.columns, table.count, sizeof table.columns[0], by_rank);
    fit_columns(&table, options->keeps_columns ? 0 : options->width);
    if (cuts_remedy(&table)) {
        print_paragraphs(&table, list, out);
        return;
    }
    if (!options->has_no_header)
        print_row(&table, NULL, out);
    for (size_t i = 0; i < rows; i++)
        print_row(&table, json_object_array_get_idx(list, i), out);
    if (!options->has_no_header || options->columns == NULL)
        print_omission_note(&table, out);
}

/* --- objects: one line per value, with names such as "memory.total" for nested values --- */

struct object {
    const struct cli_table_options *options;
    struct atl_buf *out;
    struct atl_buf texts; /* file contents, printed after the lines */
    size_t width;         /* length of the longest name, measured in the first pass */
    bool measure;
};

/* Appends a file decoded from hexadecimal. Returns false if it is not text. */
static bool add_file(const char *hex, struct atl_buf *out)
{
    size_t before = out->length;
    for (; hex[0] != '\0' && hex[1] != '\0'; hex += 2) {
        unsigned char byte = (unsigned char)(atl_hex_value(hex[0]) * 16 + atl_hex_value(hex[1]));
        if ((byte < 0x20 && byte != '\n' && byte != '\t') || byte == 0x7f) {
            out->length = before;
            return false;
        }
        atl_buf_char(out, (char)byte);
    }
    return true;
}

/* Wraps a long text at spaces and indents the continuation lines. */
static void add_wrapped(struct atl_buf *out, const char *text, size_t indent, size_t width)
{
    size_t capacity = width > indent + CUT_MIN ? width - indent : SIZE_MAX;
    while (text_width(text) > capacity) {
        size_t end = 0;
        for (size_t i = 0, seen = 0; text[i] != '\0' && seen <= capacity; i++) {
            seen += atl_letter_columns(text + i);
            if (text[i] == ' ' && seen <= capacity + 1)
                end = i;
        }
        if (end == 0)
            break; /* keep a long word in one piece, so that it can be copied */
        atl_buf_printf(out, "%.*s\n%*s", (int)end, text, (int)indent, "");
        text += end + 1;
    }
    atl_buf_text(out, text);
    end_line(out);
}

/* A difference keeps its lines. */
static bool add_difference(const char *name, json_object *value, struct atl_buf *out)
{
    const char *text = json_object_is_type(value, json_type_string) ? json_object_get_string(value) : "";
    if (strchr(text, '\n') == NULL)
        return false;
    atl_buf_printf(out, "%s:\n", name);
    cli_add_harmless(out, text, "\n\t");
    return true;
}

static void print_line(struct object *o, const char *name, const struct atl_field *field, json_object *value)
{
    if (o->measure) {
        if (text_width(name) > o->width)
            o->width = text_width(name);
        return;
    }
    if (field != NULL && field->kind == ATL_KIND_BYTES && json_object_is_type(value, json_type_string) &&
        add_file(json_object_get_string(value), &o->texts))
        return;
    if (field != NULL && field->format != NULL && strcmp(field->format, "unified-diff") == 0 &&
        add_difference(name, value, &o->texts))
        return;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    add_cell(o->out, name, o->width + BETWEEN, false);
    cli_value_text(o->options, field, value, &text);
    add_wrapped(o->out, text.data ?: "", o->width + BETWEEN, o->options->width);
}

static bool is_table(json_object *value)
{
    return json_object_is_type(value, json_type_array) && !fits_a_cell(value);
}

/* {"VM.Audit":1,"VM.Console":1} is a set of words. */
static bool is_set(const struct atl_message *message, json_object *value)
{
    return message != NULL && message->style == ATL_STYLE_MAP && json_object_object_length(value) > 0;
}

static void print_set(struct object *o, const char *name, json_object *set)
{
    json_object *words = json_object_new_array();
    json_object_object_foreach(set, key, value)
    {
        (void)value;
        (void)json_object_array_add(words, json_object_new_string(key));
    }
    print_line(o, name, NULL, words);
    (void)json_object_put(words);
}

static const struct atl_message *inner_message(const struct atl_message *message,
                                               const struct atl_field *field)
{
    if (field != NULL)
        return field->sub;
    if (message == NULL || message->style != ATL_STYLE_MAP || message->count == 0 ||
        message->fields[0].sub == NULL)
        return NULL;
    const struct atl_field *value = atl_message_field(message->fields[0].sub, "value");
    return value != NULL ? value->sub : NULL;
}

static void print_fields(struct object *o, const struct atl_message *message, const char *prefix,
                         json_object *object);

static void print_field(struct object *o, const struct atl_message *message, const char *prefix,
                        const char *key, json_object *value)
{
    ATL_BUF_AT_EXIT struct atl_buf name = {0};
    const struct atl_field *field = cli_answer_field(message, key);
    const struct atl_message *inner = inner_message(message, field);
    atl_buf_printf(&name, "%s%s%s", prefix, prefix[0] != '\0' ? "." : "", key);
    if (json_object_is_type(value, json_type_object) && is_set(inner, value))
        print_set(o, name.data, value);
    else if (json_object_is_type(value, json_type_object))
        print_fields(o, inner, name.data, value);
    else if (!is_table(value))
        print_line(o, name.data, field, value);
}

/* Prints the fields listed in `columns` first, then the rest. */
static void print_fields(struct object *o, const struct atl_message *message, const char *prefix,
                         json_object *object)
{
    const char *const *first = message != NULL ? message->columns : NULL;
    for (size_t i = 0; first != NULL && first[i] != NULL; i++)
        if (json_object_object_get(object, first[i]) != NULL)
            print_field(o, message, prefix, first[i], json_object_object_get(object, first[i]));
    json_object_object_foreach(object, key, value) if (value != NULL && rank_of(message, key) == SIZE_MAX)
        print_field(o, message, prefix, key, value);
}

static void print_object(json_object *object, const struct atl_message *message,
                         const struct cli_table_options *options, struct atl_buf *out)
{
    struct object o = {.options = options, .out = out, .measure = true};
    print_fields(&o, message, "", object);
    o.measure = false;
    print_fields(&o, message, "", object);
    if (o.texts.length > 0)
        atl_buf_printf(out, "\n%s", o.texts.data);
    atl_buf_done(&o.texts);
    json_object_object_foreach(object, key, value)
    {
        if (!is_table(value))
            continue;
        const struct atl_field *field = cli_answer_field(message, key);
        atl_buf_printf(out, "%s%s:\n", out->length > 0 ? "\n" : "", key);
        print_list(value, field != NULL ? field->sub : NULL, options, out);
    }
}

/* Prints a text answer with its line breaks. */
static void print_text(const char *text, struct atl_buf *out)
{
    ATL_FREE_AT_EXIT char *copy = atl_strdup(text);
    for (char *rest = copy, *part; (part = strsep(&rest, "\r")) != NULL;)
        cli_add_harmless(out, part, "\n");
    if (out->length == 0 || out->data[out->length - 1] != '\n')
        atl_buf_char(out, '\n');
}

/* Returns the field that holds the rows of a list or the single value of an answer, or NULL. */
static const struct atl_field *only_field(const struct atl_message *message)
{
    if (message == NULL || (message->style != ATL_STYLE_LIST && message->style != ATL_STYLE_VALUE))
        return NULL;
    for (uint32_t i = 0; i < message->count; i++)
        if (message->style == ATL_STYLE_VALUE || (message->fields[i].flags & ATL_F_REPEATED))
            return &message->fields[i];
    return NULL;
}

const struct atl_message *cli_row_message(const struct atl_message *answer)
{
    return answer->style == ATL_STYLE_LIST && only_field(answer) != NULL ? only_field(answer)->sub : NULL;
}

enum atl_code cli_table(const char *json, const struct atl_message *message,
                        const struct cli_table_options *options, struct atl_buf *out, struct atl_error *err)
{
    json_object *data = json_tokener_parse(json);
    if (data == NULL && strcmp(json, "null") != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the answer is not JSON");
    const struct atl_field *only = only_field(message);
    const struct atl_message *inner = only != NULL ? only->sub : message;
    if (json_object_is_type(data, json_type_array))
        print_list(data, inner, options, out);
    else if (inner != NULL && inner->plain &&
             json_object_is_type(json_object_object_get(data, inner->columns[0]), json_type_string))
        print_text(json_object_get_string(json_object_object_get(data, inner->columns[0])),
                   out); /* a report */
    else if (json_object_is_type(data, json_type_object))
        print_object(data, inner, options, out);
    else if (json_object_is_type(data, json_type_string))
        print_text(json_object_get_string(data), out);
    else if (data != NULL) {
        cli_value_text(options, only, data, out);
        atl_buf_char(out, '\n');
    }
    (void)json_object_put(data);
    return ATL_OK;
}
