/* The tables of pvesh and pveum. */
#include "core/box.h"

#include <stdlib.h>
#include <string.h>

#include "core/data.h"
#include "core/units.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"
#include "pure/formats/letters.h"

struct box_column {
    const char *name;
    char unit; /* see columns.h; 0: a text */
    size_t width;
};

struct box {
    const struct cli_table_options *options;
    struct atl_arena *arena;
    struct box_column *columns;
    size_t count;
    const char **cells; /* row after row, beginning with the titles; a cell may have several lines */
    size_t rows;
};

/* --- values --- */

static void add_bytes(double bytes, struct atl_buf *out)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
    size_t unit = 0;
    for (; bytes >= 1024 && unit + 1 < ATL_COUNT(units); unit++)
        bytes /= 1024;
    atl_buf_printf(out, "%.2f %s", bytes, units[unit]);
}

/* "1w 2h 5s" */
static void add_duration(int64_t seconds, struct atl_buf *out)
{
    static const struct {
        int64_t seconds;
        char letter;
    } steps[] = {{604800, 'w'}, {86400, 'd'}, {3600, 'h'}, {60, 'm'}, {1, 's'}};
    for (size_t i = 0; i < ATL_COUNT(steps); i++) {
        if (seconds >= steps[i].seconds || (steps[i].seconds == 1 && out->length == 0))
            atl_buf_printf(out, "%s%" PRId64 "%c", out->length > 0 ? " " : "", seconds / steps[i].seconds,
                           steps[i].letter);
        seconds %= steps[i].seconds;
    }
}

/* Returns false if the unit has no special format. */
static bool add_with_unit(const struct box *box, char unit, json_object *value, struct atl_buf *out)
{
    const struct atl_field a_time = {.kind = ATL_KIND_INT,
                                     .unit = unit == 'g' ? ATL_UNIT_CLOCK : ATL_UNIT_TIME};
    if (unit == 'b')
        add_bytes(json_object_get_double(value), out);
    else if (unit == 'd')
        add_duration(json_object_get_int64(value), out);
    else if (unit == 'p')
        atl_buf_printf(out, "%.2f%%", 100 * json_object_get_double(value));
    else if (unit == 't' || unit == 'g')
        cli_value_text(box->options, &a_time, value, out);
    else if (unit == 'y')
        cli_data_yaml_body(value, out);
    return out->length > 0;
}

static void add_plain(json_object *value, struct atl_buf *out)
{
    if (json_object_is_type(value, json_type_string))
        atl_buf_text(out, json_object_get_string(value));
    else if (json_object_is_type(value, json_type_boolean))
        atl_buf_char(out, json_object_get_boolean(value) ? '1' : '0');
    else
        cli_data_compact(value, out);
}

/* A guest's name must not send escapes to the terminal. */
static const char *clean_cell(const struct box *box, const char *text)
{
    char *cell = atl_arena_strdup(box->arena, text);
    for (size_t length = strlen(cell); length > 0 && cell[length - 1] == '\n'; length--)
        cell[length - 1] = '\0';
    ATL_BUF_AT_EXIT struct atl_buf harmless = {0};
    cli_add_harmless(&harmless, cell, "\n");
    return atl_arena_strndup(box->arena, harmless.data, harmless.length);
}

static const char *format_cell(const struct box *box, char unit, json_object *value)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (value != NULL && (box->options->has_plain_numbers || !add_with_unit(box, unit, value, &text)))
        add_plain(value, &text);
    return clean_cell(box, text.data ?: "");
}

/* --- drawing --- */

static size_t line_width(const char *line)
{
    size_t width = 0;
    for (; *line != '\0' && *line != '\n'; line++)
        width += atl_letter_columns(line);
    return width;
}

static void measure_box(struct box *box)
{
    for (size_t i = 0; i < box->rows * box->count; i++) {
        struct box_column *column = &box->columns[i % box->count];
        for (const char *line = box->cells[i]; *line != '\0'; line = atl_text_next_line(line))
            if (line_width(line) > column->width)
                column->width = line_width(line);
    }
}

struct rule {
    const char *left;
    const char *fill;
    const char *cross;
    const char *right;
};

static void draw_rule(const struct box *box, struct rule rule, struct atl_buf *out)
{
    if (box->options->has_no_border)
        return;
    for (size_t i = 0; i < box->count; i++) {
        atl_buf_text(out, i == 0 ? rule.left : rule.cross);
        for (size_t k = 0; k < box->columns[i].width + 2; k++)
            atl_buf_text(out, rule.fill);
    }
    atl_buf_printf(out, "%s\n", rule.right);
}

static void draw_cell(const struct box *box, size_t index, const char *line, struct atl_buf *out)
{
    const struct box_column *column = &box->columns[index];
    const bool has_border = !box->options->has_no_border;
    const bool is_last = index + 1 == box->count;
    const bool is_number = column->unit != 0 && column->unit != 'y';
    const int pad = (int)(column->width - line_width(line));
    atl_buf_printf(out, "%s%*s", has_border ? "│ " : "", is_number ? pad : 0, "");
    atl_buf_add(out, line, strcspn(line, "\n"));
    if (has_border || !is_last)
        atl_buf_printf(out, "%*s ", is_number ? 0 : pad, "");
    if (is_last)
        atl_buf_text(out, has_border ? "│\n" : "\n");
}

/* Consumes the cells. */
static void draw_row(const struct box *box, const char **cells, struct atl_buf *out)
{
    for (bool has_more = true; has_more;) {
        has_more = false;
        for (size_t i = 0; i < box->count; i++) {
            draw_cell(box, i, cells[i], out);
            cells[i] = atl_text_next_line(cells[i]);
            has_more |= cells[i][0] != '\0';
        }
    }
}

static void draw_box(struct box *box, struct atl_buf *out)
{
    const size_t first = box->options->has_no_header ? 1 : 0;
    if (box->rows < 2 || box->count == 0)
        return;
    measure_box(box);
    draw_rule(box, (struct rule){"┌", "─", "┬", "┐"}, out);
    for (size_t row = first; row < box->rows; row++) {
        if (row > first)
            draw_rule(box, row == 1 ? (struct rule){"╞", "═", "╪", "╡"} : (struct rule){"├", "─", "┼", "┤"},
                      out);
        draw_row(box, box->cells + row * box->count, out);
    }
    draw_rule(box, (struct rule){"└", "─", "┴", "┘"}, out);
}

/* --- filling --- */

static void read_columns(struct box *box, const char *columns)
{
    char *rest = atl_arena_strdup(box->arena, columns);
    box->columns = atl_arena_array(box->arena, struct box_column, strlen(columns) / 2 + 1);
    for (char *word; (word = strsep(&rest, " ")) != NULL;) {
        const char *name = strsep(&word, ":");
        if (strcmp(name, "|") != 0)
            box->columns[box->count++] = (struct box_column){.name = name, .unit = (word ?: "")[0]};
    }
}

/* Makes a column of each key that any row has. */
static void collect_columns(struct box *box, json_object *rows)
{
    ATL_JSON_AT_EXIT json_object *keys = json_object_new_object();
    for (size_t i = 0; i < atl_json_length(rows); i++)
        for (const struct cli_member *at = cli_data_members(atl_json_at(rows, i), box->arena);
             at->key != NULL; at++)
            (void)json_object_object_add(keys, at->key, NULL);
    box->columns =
        atl_arena_array(box->arena, struct box_column, (size_t)json_object_object_length(keys) + 1);
    for (const struct cli_member *at = cli_data_members(keys, box->arena); at->key != NULL; at++)
        box->columns[box->count++].name = atl_arena_strdup(box->arena, at->key);
}

static void begin_rows(struct box *box, size_t rows)
{
    box->cells = atl_arena_array(box->arena, const char *, (rows + 1) * box->count + 1);
    for (size_t i = 0; i < box->count; i++)
        box->cells[i] = clean_cell(box, box->columns[i].name);
    box->rows = 1;
}

static void fill_list(struct box *box, json_object *rows, const char *columns)
{
    if (columns != NULL)
        read_columns(box, columns);
    else
        collect_columns(box, rows);
    if (columns != NULL && columns[0] != '|')
        cli_data_sort(rows, box->columns[0].name);
    begin_rows(box, atl_json_length(rows));
    for (; box->rows <= atl_json_length(rows); box->rows++)
        for (size_t i = 0; i < box->count; i++)
            box->cells[box->rows * box->count + i] =
                format_cell(box, box->columns[i].unit,
                            atl_json_get(atl_json_at(rows, box->rows - 1), box->columns[i].name));
}

static void begin_pairs(struct box *box, const char *left, const char *right, json_object *object)
{
    box->columns = atl_arena_array(box->arena, struct box_column, 2);
    box->columns[0].name = left;
    box->columns[1].name = right;
    box->count = 2;
    begin_rows(box,
               json_object_is_type(object, json_type_object) ? (size_t)json_object_object_length(object) : 0);
}

static void add_pair(struct box *box, const char *key, const char *cell)
{
    box->cells[2 * box->rows] = clean_cell(box, key);
    box->cells[2 * box->rows + 1] = cell;
    box->rows++;
}

static void fill_object(struct box *box, json_object *object, const char *columns)
{
    struct box units = {.arena = box->arena};
    read_columns(&units, columns ?: "|");
    begin_pairs(box, "key", "value", object);
    for (const struct cli_member *at = cli_data_members(object, box->arena); at->key != NULL; at++) {
        const struct box_column *known = ATL_FIND(units.columns, units.count, name, at->key);
        if (at->value != NULL)
            add_pair(box, at->key, format_cell(box, known != NULL ? known->unit : '\0', at->value));
    }
}

bool cli_box_print(json_object *data, const char *columns, const struct cli_table_options *options,
                   struct atl_buf *out)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct box box = {.options = options, .arena = &arena};
    if (json_object_is_type(data, json_type_object))
        fill_object(&box, data, columns);
    else if (json_object_is_type(atl_json_at(data, 0), json_type_object))
        fill_list(&box, data, columns);
    else
        return false;
    draw_box(&box, out);
    return true;
}

void cli_box_permissions(json_object *paths, const struct cli_table_options *options, struct atl_buf *out)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct box box = {.options = options, .arena = &arena};
    begin_pairs(&box, "ACL path", "Permissions", paths);
    for (const struct cli_member *path = cli_data_members(paths, &arena); path->key != NULL; path++) {
        ATL_BUF_AT_EXIT struct atl_buf lines = {0};
        for (const struct cli_member *at = cli_data_members(path->value, &arena); at->key != NULL; at++)
            atl_buf_printf(&lines, "%s%s\n", at->key, json_object_get_int(at->value) != 0 ? " (*)" : "");
        add_pair(&box, path->key, clean_cell(&box, lines.data ?: ""));
    }
    draw_box(&box, out);
    atl_buf_text(out, "Permissions marked with '(*)' have the 'propagate' flag set.\n");
}
