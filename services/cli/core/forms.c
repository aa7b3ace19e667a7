/* Output formats of qm, pct and the other links. */
#include "core/forms.h"

#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>

#include "core/data.h"
#include "core/units.h"
#include "pure/formats/json_read.h"
#include "pure/storage/worker_error.h"

#define MEMBERS_TITLE "\nMembership information\n----------------------\n"

constexpr int COLUMNS_MAX = 7;
constexpr int SNAPSHOT_NAME_WIDTH = 27;

enum cell_format {
    TEXT,
    WORD, /* without blanks, which would shift the columns for awk */
    VM_STATUS,
    MEMBER, /* a node, marked if it is offline or this one */
    NUMBER, /* 0 if missing */
    MIB,
    GIB, /* with two decimals */
    KIB,
    SHARE, /* a fraction, shown in percent */
    STATE, /* storage state, from `enabled` and `active` */
};

struct column {
    const char *title;
    const char *key;
    int width; /* negative: left-aligned */
    enum cell_format cell_format;
};

static const struct {
    enum cli_form form;
    struct column columns[COLUMNS_MAX]; /* the first column sorts the rows; see also fit_widths() */
} layouts[] = {
    {CLI_FORM_QM_LIST,
     {{"VMID", "vmid", 10, NUMBER},
      {"NAME", "name", -20, WORD},
      {"STATUS", "status", -10, VM_STATUS},
      {"MEM(MB)", "maxmem", -10, MIB},
      {"BOOTDISK(GB)", "maxdisk", 12, GIB},
      {"PID", "pid", -10, NUMBER}}},
    {CLI_FORM_PCT_LIST,
     {{"VMID", "vmid", -10, NUMBER},
      {"Status", "status", -10, TEXT},
      {"Lock", "lock", -12, TEXT},
      {"Name", "name", -20, TEXT}}},
    {CLI_FORM_PVESM_STATUS,
     {{"Name", "storage", -1, TEXT},
      {"Type", "type", 10, TEXT},
      {"Status", "active", 10, STATE},
      {"Total (KiB)", "total", 15, KIB},
      {"Used (KiB)", "used", 15, KIB},
      {"Available (KiB)", "avail", 15, KIB},
      {"%", "used_fraction", 8, SHARE}}},
    {CLI_FORM_PVESM_LIST,
     {{"Volid", "volid", -5, TEXT},
      {"Format", "format", -7, TEXT},
      {"Type", "content", -9, TEXT},
      {"Size", "size", 1, NUMBER},
      {"VMID", "vmid", 0, TEXT}}},
    {CLI_FORM_PVECM_NODES,
     {{"Nodeid", "nodeid", 10, NUMBER}, {"Votes", "quorum_votes", 10, NUMBER}, {"Name", "node", -4, MEMBER}}},
};

static const char *text_of(json_object *row, const char *key)
{
    const char *text = json_object_get_string(json_object_object_get(row, key));
    return text ?: "";
}

/* The `status` of a paused virtual machine is "running"; `qmpstatus` has its real state. */
static const char *status_of(json_object *row)
{
    const char *exact = text_of(row, "qmpstatus");
    return exact[0] != '\0' ? exact : text_of(row, "status");
}

static bool is_on(json_object *row, const char *key)
{
    return json_object_get_int(json_object_object_get(row, key)) != 0;
}

static const char *mark_of_member(json_object *row)
{
    if (is_on(row, "offline"))
        return " (offline)";
    return is_on(row, "local") ? " (local)" : "";
}

static void cell_text(const struct column *column, json_object *row, struct atl_buf *cell)
{
    json_object *value = json_object_object_get(row, column->key);
    double number = json_object_get_double(value);
    switch (column->cell_format) {
    case NUMBER:
        atl_buf_text(cell, value != NULL ? json_object_get_string(value) : "0");
        break;
    case VM_STATUS:
        atl_buf_text(cell, status_of(row));
        break;
    case MEMBER:
        atl_buf_printf(cell, "%s%s", text_of(row, column->key), mark_of_member(row));
        break;
    case MIB:
        atl_buf_printf(cell, "%.0f", number / (1 << 20));
        break;
    case GIB:
        atl_buf_printf(cell, "%.2f", number / (1 << 30));
        break;
    case KIB:
        atl_buf_printf(cell, "%.0f", number / 1024);
        break;
    case SHARE:
        atl_buf_printf(cell, "%.2f%%", 100 * number);
        break;
    case STATE:
        atl_buf_text(cell, value != NULL && json_object_get_int(value) != 0 ? "active"
                           : json_object_object_get(row, "enabled") != NULL && !is_on(row, "enabled")
                               ? "disabled"
                               : "inactive");
        break;
    default:
        atl_buf_text(cell, text_of(row, column->key));
    }
    const bool is_word = column->cell_format == WORD || column->cell_format == VM_STATUS;
    for (size_t i = 0; i < cell->length; i++)
        if ((unsigned char)cell->data[i] <= ' ' || cell->data[i] == 0x7f)
            cell->data[i] = is_word ? '-' : ' ';
}

static void print_row(const struct column *columns, json_object *row, struct atl_buf *out)
{
    for (size_t i = 0; i < COLUMNS_MAX && columns[i].title != NULL; i++) {
        ATL_BUF_AT_EXIT struct atl_buf cell = {0};
        if (row != NULL)
            cell_text(&columns[i], row, &cell);
        if (row != NULL && columns[i].width == 0 && cell.length == 0)
            continue;
        atl_buf_printf(out, "%s%*s", i > 0 ? " " : "", columns[i].width,
                       row == NULL         ? columns[i].title
                       : cell.data ?: "");
    }
    atl_buf_char(out, '\n');
}

/* Returns the length of the longest text in a column, including the title. */
static int needed_width(const struct column *column, const char *title, json_object *list, size_t count)
{
    size_t longest = strlen(title);
    for (size_t i = 0; i < count; i++) {
        ATL_BUF_AT_EXIT struct atl_buf cell = {0};
        cell_text(column, json_object_array_get_idx(list, i), &cell);
        if (cell.length > longest)
            longest = cell.length;
    }
    return (int)longest;
}

/* The volumes and their sizes get the room that they need. A storage's name gets one blank more. */
static void fit_widths(enum cli_form form, struct column *columns, json_object *list, size_t count)
{
    constexpr int SIZE_COLUMN = 3;
    if (form == CLI_FORM_PVESM_STATUS)
        columns[0].width = -needed_width(&columns[0], "", list, count) - 1;
    if (form != CLI_FORM_PVESM_LIST)
        return;
    columns[0].width = -needed_width(&columns[0], columns[0].title, list, count);
    columns[SIZE_COLUMN].width = needed_width(&columns[SIZE_COLUMN], columns[SIZE_COLUMN].title, list, count);
}

static void print_rows(enum cli_form form, const struct column *layout, json_object *list,
                       const struct cli_table_options *options, struct atl_buf *out)
{
    const size_t width = options->width;
    struct column columns[COLUMNS_MAX];
    memcpy(columns, layout, sizeof columns);
    size_t count = json_object_is_type(list, json_type_array) ? json_object_array_length(list) : 0;
    if (count == 0 && (form == CLI_FORM_QM_LIST || form == CLI_FORM_PCT_LIST))
        return;
    cli_data_sort(list, columns[0].key);
    fit_widths(form, columns, list, count);
    size_t used = 0;
    size_t shown = 0;
    for (; shown < COLUMNS_MAX && columns[shown].title != NULL; shown++)
        used += (size_t)abs(columns[shown].width) + (shown > 0);
    for (size_t i = 0; width > 0 && used > width && i < shown; i++)
        columns[i].width =
            (columns[i].width < 0 ? -1 : 1) * needed_width(&columns[i], columns[i].title, list, count);
    if (!options->has_no_header)
        print_row(columns, NULL, out);
    for (size_t i = 0; i < count; i++)
        print_row(columns, json_object_array_get_idx(list, i), out);
}

void cli_form_escape(const char *value, bool is_free_text, struct atl_buf *out)
{
    for (const char *at = value; *at != '\0'; at++) {
        unsigned char byte = (unsigned char)*at;
        if (byte < 0x20 || byte == 0x7f || (is_free_text && (byte > 0x7f || byte == '%' || byte == ':')))
            atl_buf_printf(out, "%%%02X", byte);
        else
            atl_buf_char(out, *at);
    }
}

/* Appends "key: value" as one line. */
static void print_setting(const char *key, const char *value, struct atl_buf *out)
{
    atl_buf_printf(out, "%s: ", key);
    cli_form_escape(value, strcmp(key, "description") == 0, out);
    atl_buf_char(out, '\n');
}

/* A container's raw LXC settings are pairs of key and value. */
static void print_pairs(json_object *pairs, struct atl_buf *out)
{
    for (size_t i = 0; i < json_object_array_length(pairs); i++) {
        json_object *pair = json_object_array_get_idx(pairs, i);
        if (!json_object_is_type(pair, json_type_array))
            continue;
        const char *key = json_object_get_string(json_object_array_get_idx(pair, 0));
        const char *value = json_object_get_string(json_object_array_get_idx(pair, 1));
        if (key != NULL && value != NULL)
            print_setting(key, value, out);
    }
}

static void print_keys(json_object *object, struct atl_buf *out)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    json_object *pairs = atl_json_member(object, "lxc", json_type_array);
    for (const struct cli_member *at = cli_data_members(object, &arena); at->key != NULL; at++)
        if (strcmp(at->key, "digest") != 0 && (pairs == NULL || at->value != pairs))
            print_setting(at->key, json_object_get_string(at->value) ?: "", out);
    if (pairs != NULL)
        print_pairs(pairs, out);
}

/* Appends a guest's status. A tab indents the members of an object. */
static void print_details(json_object *object, int depth, struct atl_buf *out)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (const struct cli_member *at = cli_data_members(object, &arena); at->key != NULL; at++) {
        if (at->value == NULL || (depth == 0 && (strcmp(at->key, "cpu") == 0 || strcmp(at->key, "ha") == 0)))
            continue;
        for (int i = 0; i < depth; i++)
            atl_buf_char(out, '\t');
        if (!json_object_is_type(at->value, json_type_object)) {
            print_setting(at->key, json_object_get_string(at->value), out);
            continue;
        }
        atl_buf_printf(out, "%s:\n", at->key);
        print_details(at->value, depth + 1, out);
    }
}

static void print_pending(json_object *row, struct atl_buf *out)
{
    json_object *value = json_object_object_get(row, "value");
    json_object *pending = json_object_object_get(row, "pending");
    const char *key = text_of(row, "key");
    if (strcmp(key, "digest") == 0)
        return;
    if (value != NULL) {
        atl_buf_text(out, is_on(row, "delete") ? "del " : "cur ");
        print_setting(key, json_object_get_string(value), out);
    }
    if (pending != NULL) {
        atl_buf_text(out, "new ");
        print_setting(key, json_object_get_string(pending), out);
    }
}

static void print_votes(json_object *cluster, struct atl_buf *out)
{
    const bool has_witness = text_of(cluster, "witness")[0] != '\0';
    atl_buf_printf(out,
                   "Cluster information\n-------------------\nName:             %s\nConfig Version:   %s\n\n"
                   "Quorum information\n------------------\nNodes:            %s\nQuorate:          %s\n",
                   text_of(cluster, "name"), text_of(cluster, "version"), text_of(cluster, "nodes"),
                   is_on(cluster, "quorate") ? "Yes" : "No");
    if (has_witness)
        atl_buf_printf(out, "Witness:          %s (%s)\n", text_of(cluster, "witness"),
                       is_on(cluster, "witness-votes") ? "voting" : "NOT voting");

    atl_buf_printf(out,
                   "\nVotequorum information\n----------------------\nExpected votes:   %s\n"
                   "Total votes:      %s\nQuorum:           %s\nFlags:            %s%s\n",
                   text_of(cluster, "expected-votes"), text_of(cluster, "votes"),
                   text_of(cluster, "needed-votes"), is_on(cluster, "quorate") ? "Quorate " : "",
                   has_witness ? "Qdevice " : "");
}

/* The first row is the cluster. */
static void print_cluster(json_object *rows, struct atl_buf *out)
{
    print_votes(json_object_array_get_idx(rows, 0), out);
    atl_buf_text(out, MEMBERS_TITLE "    Nodeid      Votes Name\n");
    for (size_t i = 1; i < json_object_array_length(rows); i++) {
        json_object *row = json_object_array_get_idx(rows, i);
        if (is_on(row, "online"))
            atl_buf_printf(out, "0x%08x %10s %s%s\n",
                           (unsigned)json_object_get_int(json_object_object_get(row, "nodeid")),
                           text_of(row, "votes"), text_of(row, "ip"), is_on(row, "local") ? " (local)" : "");
    }
}

/* Scripts tell a node without a cluster by the failure of pvecm. */
static bool lacks_cluster(enum cli_form form, json_object *rows)
{
    if (form != CLI_FORM_PVECM_STATUS && form != CLI_FORM_PVECM_NODES)
        return false;
    if (!json_object_is_type(rows, json_type_array) || json_object_array_length(rows) == 0)
        return true;
    return form == CLI_FORM_PVECM_STATUS &&
           strcmp(text_of(json_object_array_get_idx(rows, 0), "type"), "cluster") != 0;
}

/* Appends an HA resource or group as its file has it. */
static void print_section(json_object *row, struct atl_buf *out)
{
    const bool is_resource = text_of(row, "sid")[0] != '\0';
    const char *id_key = is_resource ? "sid" : "group";
    if (!json_object_is_type(row, json_type_object))
        return;

    atl_buf_printf(out, "%s%s\n", is_resource ? "" : "group: ", text_of(row, id_key));
    json_object_object_foreach(row, key, value)
    {
        if (strcmp(key, id_key) == 0 || strcmp(key, "type") == 0 || strcmp(key, "digest") == 0)
            continue;
        atl_buf_printf(out, "\t%s ", key);
        cli_form_escape(json_object_get_string(value) ?: "", false, out);
        atl_buf_char(out, '\n');
    }
    atl_buf_char(out, '\n');
}

static void print_each(enum cli_form form, json_object *rows, struct atl_buf *out)
{
    size_t count = json_object_is_type(rows, json_type_array) ? json_object_array_length(rows) : 0;
    if (form == CLI_FORM_PENDING)
        cli_data_sort(rows, "key");
    if (form == CLI_FORM_PVEAM_LIST)
        atl_buf_printf(out, "%-60s %-6s\n", "NAME", "SIZE");
    for (size_t i = 0; i < count; i++) {
        json_object *row = json_object_array_get_idx(rows, i);
        if (form == CLI_FORM_PENDING)
            print_pending(row, out);
        else if (form == CLI_FORM_SECTIONS)
            print_section(row, out);
        else if (form == CLI_FORM_PVEAM_AVAILABLE)
            atl_buf_printf(out, "%-15s %s\n", text_of(row, "section"), text_of(row, "template"));
        else if (form == CLI_FORM_PVEAM_LIST)
            atl_buf_printf(out, "%-60s %.2fMB\n", text_of(row, "volid"),
                           json_object_get_double(json_object_object_get(row, "size")) / (1 << 20));
        else if (form == CLI_FORM_CHILDREN)
            atl_buf_printf(out, "%s        %s\n", text_of(row, "capabilities"), text_of(row, "name"));
        else
            atl_buf_printf(out, "%s %s\n", text_of(row, "type"), text_of(row, "status"));
    }
}

/* --- snapshots --- */

struct tree {
    json_object *rows;
    bool *is_printed;
    const struct cli_table_options *options;
};

/* The present state has no time, and comes last. */
static int by_time(const void *a, const void *b)
{
    json_object *left = *(json_object *const *)a;
    json_object *right = *(json_object *const *)b;
    const uint64_t left_time = (uint64_t)json_object_get_int64(json_object_object_get(left, "snaptime")) - 1;
    const uint64_t right_time =
        (uint64_t)json_object_get_int64(json_object_object_get(right, "snaptime")) - 1;
    if (left_time != right_time)
        return left_time < right_time ? -1 : 1;
    return strcmp(text_of(left, "name"), text_of(right, "name"));
}

static void print_snapshot(const struct tree *tree, size_t index, int depth, struct atl_buf *out)
{
    static const struct atl_field a_time = {.kind = ATL_KIND_INT, .unit = ATL_UNIT_TIME};
    json_object *row = json_object_array_get_idx(tree->rows, index);
    const char *description = text_of(row, "description");
    ATL_BUF_AT_EXIT struct atl_buf time = {0};
    cli_value_text(tree->options, &a_time, json_object_object_get(row, "snaptime"), &time);
    atl_buf_printf(out, "%*s`-> %-*s %-23s ", depth, "",
                   depth < SNAPSHOT_NAME_WIDTH ? SNAPSHOT_NAME_WIDTH - depth : 0, text_of(row, "name"),
                   time.length > 0 ? time.data : "");
    if (description[0] == '\0' || description[0] == '\n')
        description = "no-description";
    for (; *description != '\0' && *description != '\n'; description++)
        atl_buf_char(out, (unsigned char)*description < ' ' || *description == 0x7f ? ' ' : *description);
    atl_buf_char(out, '\n');
    tree->is_printed[index] = true;
    for (size_t i = 0; i < json_object_array_length(tree->rows); i++)
        if (!tree->is_printed[i] &&
            strcmp(text_of(json_object_array_get_idx(tree->rows, i), "parent"), text_of(row, "name")) == 0)
            print_snapshot(tree, i, depth + 1, out);
}

static void print_snapshots(json_object *rows, const struct cli_table_options *options, struct atl_buf *out)
{
    if (!json_object_is_type(rows, json_type_array))
        return;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const size_t count = json_object_array_length(rows);
    const struct tree tree = {rows, atl_arena_array(&arena, bool, count + 1), options};
    json_object_array_sort(rows, by_time);
    for (size_t i = 0; i < count; i++)
        if (text_of(json_object_array_get_idx(rows, i), "parent")[0] == '\0')
            print_snapshot(&tree, i, 0, out);
    for (size_t i = 0; i < count; i++) /* an edited file may name a parent that does not exist */
        if (!tree.is_printed[i])
            print_snapshot(&tree, i, 0, out);
}

/* --- other forms --- */

/* `pveversion` of the node's status is "pve-manager/9.0.0/atoll-VERSION". */
static void print_version(json_object *status, bool is_verbose, struct atl_buf *out)
{
    const char *whole = text_of(status, "pveversion");
    const char *kernel = text_of(json_object_object_get(status, "current-kernel"), "release");
    const char *slash = strchr(whole, '/');
    if (!is_verbose || slash == NULL) {
        atl_buf_printf(out, "%s (running kernel: %s)\n", whole, kernel);
        return;
    }
    const int length = (int)strcspn(slash + 1, "/");
    const char *own = strstr(whole, "/atoll-");
    atl_buf_printf(out, "proxmox-ve: %.*s (running kernel: %s)\npve-manager: %.*s (running version: %s)\n",
                   length, slash + 1, kernel, length, slash + 1, slash + 1);
    if (own != NULL)
        atl_buf_printf(out, "atoll: %s\n", own + strlen("/atoll-"));
}

/* A command such as ping has an empty result, and prints nothing. */
static void print_result(json_object *data, struct atl_buf *out)
{
    if (data != NULL && (!json_object_is_type(data, json_type_object) || json_object_object_length(data) > 0))
        cli_data_json(data, out);
}

static void print_other(enum cli_form form, json_object *data, struct atl_buf *out)
{
    if (form == CLI_FORM_PATH || form == CLI_FORM_TICKET)
        atl_buf_printf(out, "%s\n", text_of(data, form == CLI_FORM_PATH ? "path" : "ticket"));
    else if (form == CLI_FORM_TEXT && data != NULL)
        atl_buf_text(out, json_object_get_string(data));
    else if (form == CLI_FORM_CREATED)
        atl_buf_printf(out, "successfully created '%s'\n", json_object_get_string(data) ?: "");
    else if (form == CLI_FORM_DETAILS)
        print_details(data, 0, out);
    else if (form == CLI_FORM_STORAGE)
        print_keys(atl_json_get(data, "config"), out);
    else if (form == CLI_FORM_PLUGINS)
        atl_buf_printf(out, "APIVER %d\nAPIAGE 0\n", ATL_WORKER_VERSION);
    else
        print_each(form, data, out);
}

bool cli_form_has_text(enum cli_form form)
{
    return form != CLI_FORM_NONE && form != CLI_FORM_OVF && form != CLI_FORM_MACHINE &&
           form != CLI_FORM_MONITOR && form != CLI_FORM_PRUNE && form != CLI_FORM_TOKEN &&
           form != CLI_FORM_FACTORS && form != CLI_FORM_CERTIFICATES;
}

enum atl_code cli_form_print(enum cli_form form, const char *json, const struct cli_table_options *options,
                             struct atl_buf *out, struct atl_error *err)
{
    json_object *data = json_tokener_parse(json);
    if (data == NULL && strcmp(json, "null") != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the answer is not JSON");
    if (lacks_cluster(form, data)) {
        (void)json_object_put(data);
        return atl_fail(err, ATL_E_STATE, NULL, "this node is not in a cluster");
    }
    if (form == CLI_FORM_PVECM_NODES)
        atl_buf_text(out, MEMBERS_TITLE);

    const struct column *columns = NULL;
    for (size_t i = 0; i < ATL_COUNT(layouts); i++)
        if (layouts[i].form == form)
            columns = layouts[i].columns;
    if (columns != NULL)
        print_rows(form, columns, data, options, out);
    else if (form == CLI_FORM_KEYS)
        print_keys(data, out);
    else if (form == CLI_FORM_STATUS)
        atl_buf_printf(out, "status: %s\n", status_of(data));
    else if (form == CLI_FORM_PVECM_STATUS)
        print_cluster(data, out);
    else if (form == CLI_FORM_JSON || form == CLI_FORM_AGENT)
        print_result(form == CLI_FORM_AGENT ? json_object_object_get(data, "result") : data, out);
    else if (form == CLI_FORM_SNAPSHOTS)
        print_snapshots(data, options, out);
    else if (form == CLI_FORM_VERSION || form == CLI_FORM_VERSIONS)
        print_version(data, form == CLI_FORM_VERSIONS, out);
    else
        print_other(form, data, out);
    (void)json_object_put(data);
    return ATL_OK;
}
