/* Lists for people: their added columns, --columns, filters, --sort and CSV. */
#include "core/view.h"

#include <stdlib.h>

#include "atoll/cluster/v1/cluster.atl.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/storage/v1/storage.atl.h"
#include "atoll/task/v1/task.atl.h"
#include "core/everyday.h"
#include "core/suggest.h"
#include "core/units.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"

#define ITEM_SEPARATORS ",; "

enum list_kind { LIST_OTHER, LIST_GUESTS, LIST_STORAGES, LIST_TASKS };

static enum list_kind kind_of_row(const struct atl_message *row)
{
    if (row == cli_row_message(atl_rpc_qemu_v1_Qemu_List.output) ||
        row == cli_row_message(atl_rpc_lxc_v1_Lxc_List.output))
        return LIST_GUESTS;
    if (row == cli_row_message(atl_rpc_task_v1_Tasks_List.output) ||
        row == cli_row_message(atl_rpc_cluster_v1_Cluster_ListTasks.output))
        return LIST_TASKS;
    return row == cli_row_message(atl_rpc_storage_v1_Storage_List.output) ? LIST_STORAGES : LIST_OTHER;
}

static const struct atl_message *row_of(const struct cli_args *args)
{
    return args->command != NULL ? cli_row_message(args->command->rpc->output) : NULL;
}

static enum list_kind kind_of(const struct cli_args *args)
{
    if (args->is_link || atl_text_is(args->noun, "api") || row_of(args) == NULL)
        return LIST_OTHER;
    return cli_lists_guests(args) ? LIST_GUESTS : kind_of_row(row_of(args));
}

static const struct {
    enum list_kind kind;
    struct atl_field field;
} added_fields[] = {
    {LIST_GUESTS, {.name = "ip", .kind = ATL_KIND_STRING}},
    {LIST_GUESTS, {.name = "pool", .kind = ATL_KIND_STRING}},
    {LIST_GUESTS, {.name = "node", .kind = ATL_KIND_STRING}},
    {LIST_STORAGES, {.name = "status", .kind = ATL_KIND_STRING}},
    {LIST_STORAGES, {.name = "used", .kind = ATL_KIND_INT, .unit = ATL_UNIT_BYTES}},
    {LIST_STORAGES, {.name = "total", .kind = ATL_KIND_INT, .unit = ATL_UNIT_BYTES}},
    {LIST_STORAGES, {.name = "usage", .kind = ATL_KIND_DOUBLE, .unit = ATL_UNIT_SHARE}},
    {LIST_TASKS, {.name = "task", .kind = ATL_KIND_STRING}},
    {LIST_TASKS, {.name = "name", .kind = ATL_KIND_STRING}},
    {LIST_TASKS, {.name = "duration", .kind = ATL_KIND_INT, .unit = ATL_UNIT_SPAN}},
};

const struct atl_field *cli_view_added_field(const struct atl_message *row, const char *name)
{
    for (size_t i = 0; i < ATL_COUNT(added_fields); i++)
        if (strcmp(added_fields[i].field.name, name) == 0 && added_fields[i].kind == kind_of_row(row))
            return &added_fields[i].field;
    return NULL;
}

static const char *const *default_columns(const struct cli_args *args)
{
    static const char *const guests[] = {
        "vmid", "name", "display-name", "type",   "status", "pause-reason", "lock",         "ip", "node",
        "tags", "mem",  "maxmem",       "uptime", "cpu",    "owner",        "desktop-user", NULL};
    static const char *const storages[] = {"storage", "type",   "status", "used",  "total", "usage",
                                           "content", "shared", "path",   "nodes", NULL};
    static const char *const tasks[] = {"upid",      "task",     "id",   "name", "status",
                                        "starttime", "duration", "user", NULL};
    static const char *const *const lists[] = {
        [LIST_OTHER] = NULL, [LIST_GUESTS] = guests, [LIST_STORAGES] = storages, [LIST_TASKS] = tasks};
    return lists[kind_of(args)];
}

/* --- options --- */

static void add_name(const char **names, const char *name)
{
    while (*names != NULL && strcmp(*names, name) != 0)
        names++;
    *names = name;
}

static size_t count_names(const char *const *names)
{
    size_t count = 0;
    while (names != NULL && names[count] != NULL)
        count++;
    return count;
}

static size_t count_fields(const struct atl_message *message)
{
    size_t count = message->count;
    for (uint32_t i = 0; i < message->count; i++)
        count += (message->fields[i].flags & ATL_F_INLINE) != 0 ? count_fields(message->fields[i].sub) : 0;
    return count;
}

static void add_field_names(const char **names, const struct atl_message *message)
{
    for (uint32_t i = 0; i < message->count; i++)
        if ((message->fields[i].flags & ATL_F_INLINE) != 0)
            add_field_names(names, message->fields[i].sub);
        else
            add_name(names, message->fields[i].name);
}

const char **cli_view_all_columns(const struct cli_args *args, struct atl_arena *arena)
{
    const struct atl_message *row = row_of(args);
    if (row == NULL)
        return atl_arena_array(arena, const char *, 1);
    const char *const *first = default_columns(args) ?: row->columns;
    const char **names = atl_arena_array(
        arena, const char *, count_names(first) + count_fields(row) + ATL_COUNT(added_fields) + 1);
    for (size_t i = 0; i < count_names(first); i++)
        if (cli_answer_field(row, first[i]) != NULL || strcmp(first[i], "node") == 0)
            add_name(names, first[i]);
    for (size_t i = 0; i < ATL_COUNT(added_fields); i++)
        if (added_fields[i].kind == kind_of(args))
            add_name(names, added_fields[i].field.name);
    add_field_names(names, row);
    if ((args->command->rpc->flags & ATL_R_ALL_NODES) != 0)
        add_name(names, "node");
    return names;
}

static bool has_column(const struct cli_args *args, const char *name)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char **names = cli_view_all_columns(args, &arena);
    return ATL_TEXTS_HAVE(names, count_names(names), name);
}

/* --tag reads better than --tags. */
static const char *column_name(const struct cli_args *args, const char *name)
{
    return strcmp(name, "tag") == 0 && !has_column(args, name) ? "tags" : name;
}

bool cli_view_has_option(const struct cli_args *args, const char *name)
{
    if (args->is_link || row_of(args) == NULL || args->command->rpc->verb != ATL_GET)
        return false;
    if (strcmp(name, "columns") == 0 || strcmp(name, "filter") == 0 || strcmp(name, "sort") == 0)
        return true;
    return !atl_text_is(args->noun, "api") && has_column(args, column_name(args, name));
}

static enum atl_code check_column(const struct cli_args *args, const char *name, struct atl_arena *arena,
                                  struct atl_error *err)
{
    struct cli_nearest nearest = {.typed = name};
    if (has_column(args, name))
        return ATL_OK;
    for (const char **column = cli_view_all_columns(args, arena); *column != NULL; column++)
        cli_nearest_offer(&nearest, *column);
    if (nearest.word != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "there is no column '%s'; did you mean '%s'?", name,
                        nearest.word);
    return atl_fail(err, ATL_E_INVALID, NULL, "there is no column '%s'; atoll %s --help lists them", name,
                    cli_typed_words(args, arena));
}

static enum atl_code read_columns(struct cli_args *args, const char *value, struct atl_arena *arena,
                                  struct atl_error *err)
{
    args->view.has_all_columns = strcmp(value, "all") == 0;
    if (args->view.has_all_columns) {
        args->view.columns = cli_view_all_columns(args, arena);
        return ATL_OK;
    }
    args->view.columns = atl_arena_array(arena, const char *, strlen(value) + 2);
    do {
        const char *name = atl_arena_strndup(arena, value, strcspn(value, ","));
        ATL_TRY(check_column(args, name, arena, err));
        add_name(args->view.columns, name);
        value += strlen(name);
    } while (*value++ == ',');
    return ATL_OK;
}

static enum atl_code add_filter(struct cli_args *args, struct cli_filter filter, struct atl_arena *arena,
                                struct atl_error *err)
{
    filter.column = column_name(args, filter.column);
    ATL_TRY(check_column(args, filter.column, arena, err));
    if (args->view.filter_count == ATL_COUNT(args->view.filters))
        return atl_fail(err, ATL_E_LIMIT, NULL, "too many filters");
    args->view.filters[args->view.filter_count++] = filter;
    return ATL_OK;
}

enum atl_code cli_view_add_option(struct cli_args *args, const char *name, const char *value,
                                  struct atl_arena *arena, struct atl_error *err)
{
    if (strcmp(name, "columns") == 0)
        return read_columns(args, value, arena, err);
    if (strcmp(name, "sort") == 0) {
        args->view.is_descending = value[0] == '-';
        args->view.sort = value + args->view.is_descending;
        return check_column(args, args->view.sort, arena, err);
    }
    if (strcmp(name, "filter") != 0)
        return add_filter(args, (struct cli_filter){.column = name, .pattern = value}, arena, err);

    const char *equals = strchr(value, '=');
    if (equals == NULL || equals == value)
        return atl_fail(err, ATL_E_INVALID, name, "--filter must be COLUMN=VALUE or COLUMN!=VALUE, not '%s'",
                        value);
    const bool is_negated = equals[-1] == '!';
    const char *column = atl_arena_strndup(arena, value, (size_t)(equals - value) - is_negated);
    return add_filter(args, (struct cli_filter){column, equals + 1, is_negated}, arena, err);
}

enum cli_output cli_view_output(const struct cli_args *args, bool is_terminal)
{
    if (args->output != CLI_OUTPUT_AUTO)
        return args->output;
    return is_terminal || cli_lists_guests(args) || args->view.columns != NULL || args->view.has_no_header
               ? CLI_OUTPUT_TABLE
               : CLI_OUTPUT_JSON;
}

bool cli_view_applies(const struct cli_args *args, bool is_terminal)
{
    const struct cli_view *view = &args->view;
    const enum cli_output output = cli_view_output(args, is_terminal);
    if (args->is_link || row_of(args) == NULL)
        return false;
    return view->columns != NULL || view->filter_count > 0 || view->sort != NULL || view->has_no_header ||
           cli_lists_guests(args) ||
           (kind_of(args) != LIST_OTHER && (output == CLI_OUTPUT_TABLE || output == CLI_OUTPUT_CSV));
}

const char *cli_view_resource_type(const struct cli_args *args)
{
    if (kind_of(args) == LIST_OTHER || cli_lists_guests(args))
        return NULL;
    return kind_of(args) == LIST_STORAGES ? "storage" : "vm";
}

/* --- added columns --- */

static const char *cell_text(json_object *row, const char *key)
{
    return json_object_get_string(atl_json_get(row, key)) ?: "";
}

static void set_text(json_object *row, const char *key, const char *text)
{
    (void)json_object_object_add(row, key, json_object_new_string(text));
}

static void copy_member(json_object *row, json_object *from, const char *key)
{
    if (atl_json_get(from, key) != NULL)
        (void)json_object_object_add(row, key, json_object_get(atl_json_get(from, key)));
}

/* A storage that is not shared exists once on each node, so its sizes are sums. */
static void add_usage(json_object *row, json_object *resources)
{
    int64_t used = 0;
    int64_t total = 0;
    const char *status = atl_json_number(row, "disable") != 0 ? "disabled" : NULL;
    for (size_t i = 0; i < atl_json_length(resources); i++) {
        json_object *place = atl_json_at(resources, i);
        if (strcmp(cell_text(place, "storage"), cell_text(row, "storage")) != 0)
            continue;
        if (status == NULL || strcmp(status, "available") == 0)
            status = atl_json_number(place, "full") != 0 ? "full" : cell_text(place, "status");
        if (total > 0 && atl_json_number(place, "shared") != 0)
            continue;
        used += atl_json_number(place, "disk");
        total += atl_json_number(place, "maxdisk");
    }
    set_text(row, "status", status ?: "unknown");
    if (total <= 0)
        return;
    (void)json_object_object_add(row, "used", json_object_new_int64(used));
    (void)json_object_object_add(row, "total", json_object_new_int64(total));
    (void)json_object_object_add(row, "usage", json_object_new_double((double)used / (double)total));
}

static void add_columns(enum list_kind kind, json_object *row, json_object *resources, json_object *by_vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (kind == LIST_STORAGES)
        add_usage(row, resources);
    if (kind == LIST_GUESTS) {
        copy_member(row, atl_json_get(by_vmid, cell_text(row, "vmid")), "ip");
        copy_member(row, atl_json_get(by_vmid, cell_text(row, "vmid")), "pool");
        copy_member(row, atl_json_get(by_vmid, cell_text(row, "vmid")), "node");
    }
    if (kind != LIST_TASKS)
        return;
    set_text(row, "task", cli_task_words(cell_text(row, "type"), &arena));
    copy_member(row, atl_json_get(by_vmid, cell_text(row, "id")), "name");
    if (atl_json_number(row, "endtime") > 0)
        (void)json_object_object_add(
            row, "duration",
            json_object_new_int64(atl_json_number(row, "endtime") - atl_json_number(row, "starttime")));
}

static const char *shown_type(json_object *guest)
{
    return strcmp(cell_text(guest, "type"), "lxc") == 0 ? "ct" : "vm";
}

static const char *shown_status(json_object *guest)
{
    if (atl_json_number(guest, "template") != 0)
        return "template";
    return cell_text(guest, atl_json_get(guest, "qmpstatus") != NULL ? "qmpstatus" : "status");
}

/* A table has the words of the commands, and no zeros for a guest that does not run. */
static void simplify_guest(const struct cli_args *args, json_object *guest)
{
    static const char *const figures[] = {"mem", "uptime", "cpu", "netin", "netout", "diskread", "diskwrite"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *addresses = cell_text(guest, "ip");
    for (size_t i = 0; i < ATL_COUNT(figures) && strcmp(cell_text(guest, "status"), "running") != 0; i++)
        json_object_object_del(guest, figures[i]);
    if (args->view.columns == NULL)
        set_text(guest, "ip", atl_arena_strndup(&arena, addresses, strcspn(addresses, ",")));
    if (cli_lists_guests(args))
        set_text(guest, "type", shown_type(guest));
    else if (args->view.columns == NULL)
        json_object_object_del(guest, "type");
    set_text(guest, "status", atl_arena_strdup(&arena, shown_status(guest)));
    json_object_object_del(guest, "qmpstatus");
}

/* --- filters --- */

static bool matches_pattern(const char *pattern, const char *text, size_t length)
{
    const char *star = NULL;
    size_t resume = 0;
    for (size_t at = 0; at < length;) {
        if (*pattern == '*') {
            star = ++pattern;
            resume = at;
        } else if (*pattern == text[at]) {
            pattern++;
            at++;
        } else if (star != NULL) {
            pattern = star;
            at = ++resume;
        } else {
            return false;
        }
    }
    return pattern[strspn(pattern, "*")] == '\0';
}

static bool has_item(const char *list, const char *item, bool is_pattern)
{
    for (list += strspn(list, ITEM_SEPARATORS); *list != '\0'; list += strspn(list, ITEM_SEPARATORS)) {
        const size_t length = strcspn(list, ITEM_SEPARATORS);
        if (is_pattern ? matches_pattern(item, list, length)
                       : length == strlen(item) && strncmp(list, item, length) == 0)
            return true;
        list += length;
    }
    return false;
}

bool cli_list_has(const char *list, const char *item)
{
    return has_item(list, item, false);
}

static bool matches_text(const char *pattern, const char *text)
{
    return matches_pattern(pattern, text, strlen(text)) || has_item(text, pattern, true);
}

/* A value matches as the API gives it, or as the table shows it. */
static bool matches_row(const struct cli_args *args, const struct cli_filter *filter, json_object *row)
{
    ATL_BUF_AT_EXIT struct atl_buf shown = {0};
    const struct atl_field *field = cli_answer_field(row_of(args), filter->column);
    json_object *value = atl_json_get(row, filter->column);
    if (value == NULL && field != NULL && field->kind == ATL_KIND_BOOL)
        return strcmp(filter->pattern, "0") == 0 || strcmp(filter->pattern, "no") == 0;
    if (kind_of(args) == LIST_GUESTS && strcmp(filter->column, "status") == 0)
        return matches_text(filter->pattern, shown_status(row));
    if (kind_of(args) == LIST_TASKS && strcmp(filter->column, "status") == 0 &&
        strcmp(filter->pattern, "failed") == 0)
        return atl_json_number(row, "endtime") != 0 && !cli_task_succeeded(cell_text(row, "status"));
    if (cli_lists_guests(args) && strcmp(filter->column, "type") == 0)
        atl_buf_text(&shown, shown_type(row));
    else
        cli_value_text(&(const struct cli_table_options){0}, field, value, &shown);
    return matches_text(filter->pattern, cell_text(row, filter->column)) ||
           matches_text(filter->pattern, shown.data ?: "");
}

static bool passes_filters(const struct cli_args *args, json_object *row)
{
    for (size_t i = 0; i < args->view.filter_count; i++)
        if (matches_row(args, &args->view.filters[i], row) == args->view.filters[i].is_negated)
            return false;
    return !cli_lists_guests(args) || args->node == NULL || strcmp(args->node, cell_text(row, "node")) == 0;
}

/* --- order --- */

struct entry {
    json_object *row;
    json_object *key;
    size_t position;
    int direction;
};

static int by_key(const void *a, const void *b)
{
    const struct entry *left = a;
    const struct entry *right = b;
    int order = 0;
    if (json_object_is_type(left->key, json_type_string) || json_object_is_type(right->key, json_type_string))
        order = strcmp(json_object_get_string(left->key) ?: "", json_object_get_string(right->key) ?: "");
    else
        order = ATL_COMPARE(json_object_get_double(left->key), json_object_get_double(right->key));
    return order != 0 ? left->direction * order : ATL_COMPARE(left->position, right->position);
}

/* The tasks up to a deletion belong to a former guest with that id. The newest task comes first. */
static void forget_deleted_guest(json_object *task, json_object *by_vmid)
{
    if (atl_text_ends(cell_text(task, "type"), "destroy") && cli_task_succeeded(cell_text(task, "status")))
        json_object_object_del(by_vmid, cell_text(task, "id"));
}

/* Returns a new list. */
static json_object *select_rows(const struct cli_args *args, json_object *list, const char *resources_json)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_JSON_AT_EXIT json_object *resources = json_tokener_parse(resources_json ?: "[]");
    ATL_JSON_AT_EXIT json_object *by_vmid = atl_json_index(resources, "vmid");
    struct entry *entries = atl_arena_array(&arena, struct entry, atl_json_length(list) + 1);
    const char *sort = args->view.sort ?: cli_lists_guests(args) ? "vmid" : "";
    size_t count = 0;
    for (size_t i = 0; i < atl_json_length(list); i++) {
        json_object *row = atl_json_at(list, i);
        if (kind_of(args) == LIST_TASKS)
            forget_deleted_guest(row, by_vmid);
        if (json_object_is_type(row, json_type_object))
            add_columns(kind_of(args), row, resources, by_vmid);
        if (passes_filters(args, row))
            entries[count++] =
                (struct entry){row, atl_json_get(row, sort), i, args->view.is_descending ? -1 : 1};
    }
    qsort(entries, count, sizeof *entries, by_key);
    json_object *rows = json_object_new_array();
    for (size_t i = 0; i < count; i++)
        (void)json_object_array_add(rows, json_object_get(entries[i].row));
    return rows;
}

/* --- CSV, as in RFC 4180 but with LF line ends --- */

/* A spreadsheet runs a cell as a formula if it begins with one of these characters, also after blanks. */
static bool is_formula(const char *text)
{
    text += strspn(text, " \t\n");
    return text[0] != '\0' && strchr("=+-@", text[0]) != NULL && !atl_double_from_text(text, &(double){0});
}

static void add_csv_cell(const char *given, bool is_first, struct atl_buf *out)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    cli_add_harmless(&text, given, "\n\t");
    const char *at = text.length > 0 ? text.data : "";
    const bool is_quoted = strpbrk(at, ",\"\n") != NULL;
    atl_buf_text(out, is_first ? "" : ",");
    atl_buf_text(out, is_quoted ? "\"" : "");
    atl_buf_text(out, is_formula(at) ? "'" : "");
    for (; *at != '\0'; at++) {
        atl_buf_text(out, *at == '"' ? "\"" : "");
        atl_buf_char(out, *at);
    }
    atl_buf_text(out, is_quoted ? "\"" : "");
}

static void add_csv_row(json_object *row, const char *const *columns, struct atl_buf *out)
{
    const int style = JSON_C_TO_STRING_PLAIN | JSON_C_TO_STRING_NOSLASHESCAPE;
    const bool is_object = json_object_is_type(row, json_type_object);
    for (size_t i = 0; is_object ? columns[i] != NULL : i == 0; i++) {
        json_object *value = is_object ? atl_json_get(row, columns[i]) : row;
        const bool is_text = value == NULL || json_object_is_type(value, json_type_string);
        add_csv_cell(is_text ? json_object_get_string(value) ?: ""
                             : json_object_to_json_string_ext(value, style),
                     i == 0, out);
    }
    atl_buf_char(out, '\n');
}

/* Returns the keys of all rows. They are borrowed. */
static const char **list_keys(json_object *rows, struct atl_arena *arena)
{
    size_t count = 1;
    for (size_t i = 0; i < atl_json_length(rows); i++)
        if (json_object_is_type(atl_json_at(rows, i), json_type_object))
            count += (size_t)json_object_object_length(atl_json_at(rows, i));
    const char **keys = atl_arena_array(arena, const char *, count);
    for (size_t i = 0; i < atl_json_length(rows); i++) {
        if (!json_object_is_type(atl_json_at(rows, i), json_type_object))
            continue;
        json_object_object_foreach(atl_json_at(rows, i), key, value)
        {
            (void)value;
            add_name(keys, key);
        }
    }
    return keys;
}

/* The columns of a list do not depend on its rows, so that a script can count them. */
static void add_csv(const struct cli_args *args, json_object *rows, struct atl_buf *out)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *const *columns = args->view.columns != NULL ? args->view.columns : default_columns(args);
    if (columns == NULL)
        columns = row_of(args) != NULL ? cli_view_all_columns(args, &arena) : list_keys(rows, &arena);
    for (size_t i = 0; !args->view.has_no_header && columns[i] != NULL; i++) {
        add_csv_cell(columns[i], i == 0, out);
        atl_buf_text(out, columns[i + 1] == NULL ? "\n" : "");
    }
    for (size_t i = 0; i < atl_json_length(rows); i++)
        add_csv_row(atl_json_at(rows, i), columns, out);
}

/* --- the answer --- */

static void keep_columns(json_object *rows, const char *const *columns)
{
    for (size_t i = 0; i < atl_json_length(rows); i++) {
        json_object *kept = json_object_new_object();
        for (size_t k = 0; columns[k] != NULL; k++)
            copy_member(kept, atl_json_at(rows, i), columns[k]);
        (void)json_object_array_put_idx(rows, i, kept);
    }
}

void cli_view_text(const struct cli_args *args, const char *json, const char *resources,
                   struct cli_table_options options, struct atl_buf *out)
{
    ATL_JSON_AT_EXIT json_object *data = json_tokener_parse(json);
    ATL_JSON_AT_EXIT json_object *rows = select_rows(args, data, resources);
    if (data != NULL && !json_object_is_type(data, json_type_array))
        (void)json_object_array_add(rows, json_object_get(data));
    if (args->output == CLI_OUTPUT_CSV) {
        add_csv(args, rows, out);
        return;
    }

    const bool is_table = args->output == CLI_OUTPUT_TABLE;
    for (size_t i = 0; is_table && kind_of(args) == LIST_GUESTS && i < atl_json_length(rows); i++)
        if (json_object_is_type(atl_json_at(rows, i), json_type_object))
            simplify_guest(args, atl_json_at(rows, i));
    if (!is_table && args->view.columns != NULL)
        keep_columns(rows, args->view.columns);
    options.columns = args->view.columns != NULL ? args->view.columns : default_columns(args);
    options.keeps_columns = args->view.columns != NULL && !args->view.has_all_columns;
    options.width = args->view.has_all_columns ? 0 : options.width;
    const char *text =
        json_object_to_json_string_ext(rows, JSON_C_TO_STRING_PLAIN | JSON_C_TO_STRING_NOSLASHESCAPE);
    (void)cli_answer_text(args, text, false, options, out, NULL); /* the text is JSON */
}
