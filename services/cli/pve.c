/* `atoll import pve`, `report` and `status`, and `atoll export pve`. The local files travel as a tar archive.
 */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/export/v1/pve.atl.h"
#include "atoll/import/v1/pve.atl.h"
#include "cli.h"
#include "core/report.h"
#include "io/fs.h"
#include "io/process.h"
#include "pure/base/number.h"
#include "pure/formats/base64.h"

constexpr int PART_BYTES = 120 << 10;
constexpr int SOURCE_BYTES_MAX = 256 << 20;

struct pve_op {
    struct cli_args *args;
    const struct cli_transport *transport;
    struct atl_arena *arena;
    struct atl_errors *errors;
    struct atl_error *err;
};

bool cli_pve_handles(const struct cli_args *args)
{
    const struct atl_rpc *rpc = args->command->rpc;
    if (strcmp(args->noun, "api") == 0)
        return false;
    return rpc == &atl_rpc_import_v1_Pve_Import || rpc == &atl_rpc_export_v1_Pve_Export ||
           (cli_wants_table(args) &&
            (rpc == &atl_rpc_import_v1_Pve_GetReport || rpc == &atl_rpc_import_v1_Pve_GetStatus));
}

static enum atl_code call(const struct pve_op *op, const struct atl_rpc *rpc, const struct atl_param *params,
                          size_t count, json_object **ret_data)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    ATL_TRY(op->transport->call(op->transport->self, rpc, params, count, &json, op->errors, op->err));
    *ret_data = json_tokener_parse(json.data);
    return ATL_OK;
}

static enum atl_code set_param(const struct pve_op *op, const char *name, const char *value)
{
    for (size_t i = 0; i < op->args->count; i++) {
        if (strcmp(op->args->params[i].name, name) != 0)
            continue;
        op->args->params[i].value = value;
        return ATL_OK;
    }
    return cli_args_add(op->args, name, value, op->err);
}

/* --- the source --- */

struct packer {
    struct atl_buf *bytes;
    struct atl_error *err;
    enum atl_code code;
};

static bool on_packed(const uint8_t *bytes, size_t size, void *user)
{
    struct packer *packer = user;
    atl_buf_add(packer->bytes, bytes, size);
    return packer->bytes->length <= SOURCE_BYTES_MAX;
}

/* tar ends with 1 if a file has changed meanwhile, as the dot files of a mounted /etc/pve do. */
static void on_tar_end(const struct atl_process_end *end, void *user)
{
    struct packer *packer = user;
    if (end->cancelled)
        packer->code = atl_fail(packer->err, ATL_E_LIMIT, "source", "the source is larger than %d MiB",
                                SOURCE_BYTES_MAX >> 20);
    else if (end->exit_status != 0 && end->exit_status != 1)
        packer->code = atl_fail(packer->err, ATL_E_INVALID, "source", "cannot read the source: %.*s",
                                (int)strcspn(end->errors, "\n"), end->errors);
}

static enum atl_code pack(const struct pve_op *op, const char *folder, const char *first, const char *second,
                          struct atl_buf *bytes)
{
    struct packer packer = {.bytes = bytes, .err = op->err};
    const struct atl_process_options options = {
        .argv = (const char *const[]){"tar", "-czf", "-", "--", first, second, NULL},
        .dir = folder,
        .capture = 4096,
        .on_output = on_packed,
        .timeout = 10 * ATL_MINUTE};
    ATL_TRY(atl_process_wait(&options, on_tar_end, &packer, op->err));
    return packer.code;
}

/* The newest changes of a config.db are in the file beside it. */
static enum atl_code read_source(const struct pve_op *op, const char *given, struct atl_buf *bytes)
{
    const char *name = strcmp(given, "-") == 0 ? "/dev/stdin" : given;
    struct stat info;
    if (stat(name, &info) != 0)
        return atl_fail(op->err, ATL_E_INVALID, "source",
                        "cannot read '%s': %s; a running cluster needs --token", given, strerror(errno));
    ATL_FREE_AT_EXIT char *path = realpath(name, NULL);
    if (path != NULL && S_ISDIR(info.st_mode))
        return pack(op, path, ".", NULL, bytes);
    const char *log = path != NULL ? atl_arena_format(op->arena, "%s-wal", path) : NULL;
    if (log != NULL && access(log, F_OK) == 0)
        return pack(op, "/", path + 1, log + 1, bytes);
    ATL_TRY(atl_fs_read(name, SOURCE_BYTES_MAX, NULL, bytes, op->err));
    return bytes->length == 0 ? atl_fail(op->err, ATL_E_INVALID, "source", "'%s' is empty", given) : ATL_OK;
}

static enum atl_code upload_source(const struct pve_op *op)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    const char *name = cli_args_value(op->args, "source");
    const char *id = NULL;
    ATL_TRY(read_source(op, name, &bytes));
    enum atl_code code = ATL_OK;
    for (size_t at = 0; at < bytes.length && code == ATL_OK; at += PART_BYTES) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        ATL_JSON_AT_EXIT json_object *reply = NULL;
        const size_t size = bytes.length - at < PART_BYTES ? bytes.length - at : PART_BYTES;
        const struct atl_param params[] = {{"data", atl_base64_encode(bytes.data + at, size, &arena)},
                                           {"offset", atl_arena_format(&arena, "%zu", at)},
                                           {"upload", id}};
        code = call(op, &atl_rpc_import_v1_Pve_Upload, params, ATL_COUNT(params) - (id == NULL), &reply);
        id = atl_arena_strdup(op->arena, atl_json_text(reply, "upload"));
        if (bytes.length > PART_BYTES)
            cli_file_progress(&(const struct cli_file){.name = name, .size = bytes.length}, at + size);
    }
    return code == ATL_OK ? set_param(op, "source", id) : code;
}

/* --- the report --- */

/* Joins the pages of a report. `upid` may be NULL. */
static enum atl_code read_report(const struct pve_op *op, const char *upid, json_object **ret_report)
{
    enum atl_code code = call(op, &atl_rpc_import_v1_Pve_GetReport, &(const struct atl_param){"upid", upid},
                              upid != NULL, ret_report);
    json_object *entries = atl_json_member(*ret_report, "entries", json_type_array);
    for (size_t known = 0; code == ATL_OK && known < atl_json_length(entries) &&
                           (int64_t)atl_json_length(entries) < cli_report_count(*ret_report, NULL);) {
        ATL_JSON_AT_EXIT json_object *page = NULL;
        known = atl_json_length(entries);
        const struct atl_param params[] = {{"upid", atl_json_text(*ret_report, "upid")},
                                           {"start", atl_arena_format(op->arena, "%zu", known)}};
        code = call(op, &atl_rpc_import_v1_Pve_GetReport, params, ATL_COUNT(params), &page);
        for (size_t i = 0; atl_json_item(page, "entries", i) != NULL; i++)
            (void)json_object_array_add(entries, json_object_get(atl_json_item(page, "entries", i)));
    }
    return code;
}

static enum atl_code print_report(const struct pve_op *op, json_object *report, const char *level)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (!cli_wants_table(op->args))
        return cli_print_answer(
            op->args, json_object_to_json_string_ext(report, JSON_C_TO_STRING_NOSLASHESCAPE), op->err);
    cli_report_text(report, level, &text);
    (void)fputs(text.length > 0 ? text.data : "", stdout);
    (void)fflush(stdout);
    return ATL_OK;
}

static enum atl_code print_status(const struct pve_op *op)
{
    ATL_JSON_AT_EXIT json_object *status = NULL;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TRY(call(op, &atl_rpc_import_v1_Pve_GetStatus, NULL, 0, &status));
    cli_report_status_text(status, &text);
    (void)fputs(text.data, cli_wants_table(op->args) ? stdout : stderr);
    return ATL_OK;
}

/* --- the import --- */

static void print_log_line(const char *line, void *)
{
    (void)fprintf(stderr, "%s\n", line);
}

static enum atl_code run_task(const struct pve_op *op, bool is_dry, json_object **ret_report)
{
    ATL_JSON_AT_EXIT json_object *answer = NULL;
    ATL_TRY(set_param(op, "dry-run", is_dry ? "1" : "0"));
    ATL_TRY(call(op, &atl_rpc_import_v1_Pve_Import, op->args->params, op->args->count, &answer));
    const char *upid = answer != NULL ? json_object_get_string(answer) : "";
    if (op->args->no_follow)
        return cli_print_answer(op->args, json_object_to_json_string(answer), op->err);
    if (is_dry)
        ATL_TRY(cli_task_wait(op->transport, upid, op->err));
    else
        ATL_TRY(cli_task_read(op->transport, upid, print_log_line, NULL, op->err));
    return read_report(op, upid, ret_report);
}

static enum atl_code carry_out(const struct pve_op *op, json_object *plan)
{
    ATL_JSON_AT_EXIT json_object *report = NULL;
    const bool is_shown = cli_wants_table(op->args);
    const char *question = cli_args_value(op->args, "token") != NULL
                               ? "Shut these guests down on the source, and move them?"
                               : "Import this?";
    if (is_shown && isatty(STDIN_FILENO))
        ATL_TRY(cli_ask(question, op->err));
    ATL_TRY(run_task(op, false, &report));
    /* The import finds missing volumes only after it has added their storages. */
    if (!is_shown || cli_report_count(report, "warning") != cli_report_count(plan, "warning"))
        ATL_TRY(print_report(op, report, "warning"));
    return print_status(op);
}

static enum atl_code run_import(const struct pve_op *op)
{
    ATL_JSON_AT_EXIT json_object *plan = NULL;
    const char *dry_run = cli_args_value(op->args, "dry-run");
    bool is_dry = false;
    if (dry_run != NULL && !atl_bool_from_text(dry_run, &is_dry))
        return atl_fail(op->err, ATL_E_INVALID, "dry-run", "--dry-run must be 0 or 1");
    ATL_TRY(cli_params_read(op->args, op->arena, op->err));
    if (cli_args_value(op->args, "token") == NULL)
        ATL_TRY(upload_source(op));
    ATL_TRY(run_task(op, is_dry || !op->args->no_follow, &plan));
    if (op->args->no_follow)
        return ATL_OK;
    const bool has_errors = cli_report_count(plan, "error") > 0;
    const bool ends = is_dry || has_errors || atl_json_number(plan, "changes") == 0;
    enum atl_code code = ATL_OK;
    if (ends || cli_wants_table(op->args))
        code = print_report(op, plan, NULL);
    if (has_errors)
        return atl_fail(op->err, ATL_E_STATE, NULL, "nothing was imported: %s",
                        atl_json_text(atl_json_item(plan, "entries", 0), "text"));
    if (ends && cli_wants_table(op->args))
        (void)puts(is_dry ? "This was a dry run; nothing was changed." : "There is nothing to import.");
    return code != ATL_OK || ends ? code : carry_out(op, plan);
}

/* --- the export --- */

static enum atl_code check_folder(const struct pve_op *op, const char *path)
{
    DIR *folder = opendir(path);
    size_t count = 0;
    if (folder == NULL)
        return errno == ENOENT
                   ? ATL_OK
                   : atl_fail(op->err, ATL_E_INVALID, "folder", "cannot use '%s': %s", path, strerror(errno));
    for (const struct dirent *entry; count == 0 && (entry = readdir(folder)) != NULL;)
        count += strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
    (void)closedir(folder);
    return count == 0 ? ATL_OK : atl_fail(op->err, ATL_E_INVALID, "folder", "'%s' is not empty", path);
}

static enum atl_code download_export(const struct pve_op *op, struct atl_buf *bytes)
{
    for (;;) {
        ATL_JSON_AT_EXIT json_object *part = NULL;
        const size_t before = bytes->length;
        ATL_TRY(call(op, &atl_rpc_export_v1_Pve_Read,
                     &(const struct atl_param){"offset", atl_arena_format(op->arena, "%zu", before)}, 1,
                     &part));
        if (!atl_base64_decode(atl_json_text(part, "data"), bytes) || bytes->length == before)
            return atl_fail(op->err, ATL_E_CONFLICT, NULL, "another export has replaced this one");
        if ((int64_t)bytes->length >= atl_json_number(part, "size"))
            return ATL_OK;
    }
}

static enum atl_code run_export(const struct pve_op *op)
{
    ATL_JSON_AT_EXIT json_object *upid = NULL;
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    const char *folder = cli_args_value(op->args, "folder");
    ATL_TRY(check_folder(op, folder));
    ATL_TRY(call(op, &atl_rpc_export_v1_Pve_Export, NULL, 0, &upid));
    ATL_TRY(cli_task_follow(op->transport, upid != NULL ? json_object_get_string(upid) : "", op->err));
    ATL_TRY(download_export(op, &bytes));
    if (mkdir(folder, 0700) != 0 && errno != EEXIST)
        return atl_fail(op->err, ATL_E_INVALID, "folder", "cannot create '%s': %s", folder, strerror(errno));
    const struct atl_process_options options = {
        .argv = (const char *const[]){"tar", "--no-same-owner", "-xmzf", "-", NULL},
        .dir = folder,
        .input = bytes.data,
        .input_size = bytes.length,
        .capture = 4096,
        .timeout = 10 * ATL_MINUTE};
    return atl_process_run(&options, NULL, NULL, op->err);
}

enum atl_code cli_pve_run(struct cli_args *args, const struct cli_transport *transport,
                          struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    const struct pve_op op = {
        .args = args, .transport = transport, .arena = arena, .errors = errors, .err = err};
    const struct atl_rpc *rpc = args->command->rpc;
    ATL_JSON_AT_EXIT json_object *report = NULL;
    if (rpc == &atl_rpc_import_v1_Pve_Import)
        return run_import(&op);
    if (rpc == &atl_rpc_export_v1_Pve_Export)
        return run_export(&op);
    if (rpc == &atl_rpc_import_v1_Pve_GetStatus)
        return print_status(&op);
    if (args->count > 0)
        ATL_TRY(call(&op, rpc, args->params, args->count, &report));
    else
        ATL_TRY(read_report(&op, NULL, &report));
    return print_report(&op, report, NULL);
}
