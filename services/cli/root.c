/* The commands that only root on the node can run (proto/atoll/local/v1). */
#include <json-c/json.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "atoll/cluster/v1/cluster.atl.h"
#include "atoll/local/v1/local.atl.h"
#include "cli.h"
#include "io/process.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/base/upid.h"

bool cli_root_handles(const struct cli_args *args)
{
    static const char package[] = "atoll.local.";
    return atl_text_begins(args->command->rpc->name, package);
}

/* --- the transport --- */

/* Returns the fingerprint of the node's certificate, or "". */
static const char *fingerprint_of(const struct cli_transport *transport, const char *node,
                                  struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct atl_errors errors = {0};
    struct atl_error error = {0};
    const char *found = NULL;
    if (node == NULL || transport->call(transport->self, &atl_rpc_cluster_v1_Cluster_ListNodes, NULL, 0,
                                        &json, &errors, &error) != ATL_OK)
        return "";
    json_object *rows = json_tokener_parse(json.data);
    for (size_t i = 0; json_object_is_type(rows, json_type_array) && i < json_object_array_length(rows);
         i++) {
        const char *row = json_object_to_json_string(json_object_array_get_idx(rows, i));
        const char *name = cli_json_text(row, "node", arena);
        if (name != NULL && strcmp(name, node) == 0)
            found = cli_json_text(row, "ssl_fingerprint", arena);
    }
    (void)json_object_put(rows);
    return found ?: "";
}

static void keep_open(void *)
{
}

static enum atl_code refuse_host(const struct cli_args *args, struct atl_error *err)
{
    return atl_fail(err, ATL_E_INVALID, "host", "this command works only as root on the node itself, %s",
                    args->host_is_inherited ? "and ATOLL_HOST does not lead to a cluster with this machine"
                                            : "without --host");
}

enum atl_code cli_root_open(const struct cli_args *args, const struct cli_transport *transport,
                            struct cli_transport *ret_local, struct atl_error *err)
{
    if (args->site != NULL)
        return atl_fail(err, ATL_E_INVALID, "site",
                        "this command works only as root on the node itself, without --site");
    if (args->host == NULL) {
        *ret_local = *transport;
        ret_local->close = keep_open;
        return ATL_OK;
    }
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct cli_transport local = {0};
    if (!args->host_is_inherited || access(atl_arena_format(&arena, "%s/bus", args->run_dir), F_OK) != 0 ||
        cli_local_open(args, &local, NULL) != ATL_OK)
        return refuse_host(args, err);
    const char *node = local.own_node(local.self);
    const char *own = fingerprint_of(&local, node, &arena);
    if (own[0] == '\0' || strcmp(own, fingerprint_of(transport, node, &arena)) != 0) {
        local.close(local.self);
        return refuse_host(args, err);
    }
    *ret_local = local;
    return ATL_OK;
}

/* --- tasks --- */

struct report {
    const char *separator; /* between the lines of the log */
    size_t lines;
};

/* Scripts take the whole output for the result, so it has no status line. */
static void print_line(const char *line, void *user)
{
    struct report *report = user;
    const enum atl_log_line kind = atl_log_line_read(line, &line);
    if (kind == ATL_LINE_WARNING)
        cli_warn(line);
    if (kind != ATL_LINE_PLAIN)
        return;
    if (report->separator == NULL)
        (void)puts(line);
    else
        (void)printf("%s%s", report->lines > 0 ? report->separator : "", line);
    report->lines++;
}

static enum atl_code follow_task(const struct cli_args *args, const struct cli_transport *local,
                                 const char *upid, struct atl_error *err)
{
    struct report report = {0};
    const char *pretty = cli_args_value(args, "pretty");
    bool is_pretty = false;
    if (args->command->rpc == &atl_rpc_local_v1_Qemu_Showcmd)
        report.separator =
            pretty != NULL && atl_bool_from_text(pretty, &is_pretty) && is_pretty ? " \\\n  " : " ";
    enum atl_code code = cli_task_read(local, upid, print_line, &report, err);
    if (report.separator != NULL && report.lines > 0)
        (void)putchar('\n');
    if (code != ATL_OK || report.lines > 0 || !isatty(STDOUT_FILENO))
        return code;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    cli_confirm_done(args, "null", &text);
    (void)fputs(text.data, stdout);
    return ATL_OK;
}

/* --- commands --- */

static enum atl_code check_options(struct cli_args *args, const struct cli_transport *local,
                                   struct atl_arena *arena, struct atl_error *err)
{
    const struct atl_rpc *rpc = args->command->rpc;
    const char *own = args->node != NULL ? local->own_node(local->self) : NULL;
    if (own != NULL && strcmp(args->node, own) != 0 && strcmp(args->node, "localhost") != 0)
        return atl_fail(err, ATL_E_INVALID, "node", "this command does not reach other nodes; run it on '%s'",
                        args->node);
    if (args->no_follow && (rpc->flags & ATL_R_TASK) != 0)
        return atl_fail(err, ATL_E_INVALID, "no-follow",
                        "this command must follow its task; omit --no-follow");
    if (rpc->input != &atl_msg_local_v1_MountRequest || cli_args_value(args, "process") != NULL)
        return ATL_OK;
    return cli_args_add(args, "process",
                        atl_arena_format(arena, "%d:%" PRIu64, getpid(), atl_process_started(getpid())), err);
}

static enum atl_code run_local(struct cli_args *args, const struct cli_transport *local,
                               struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    const struct atl_rpc *rpc = args->command->rpc;
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    ATL_TRY(check_options(args, local, arena, err));
    if (cli_volume_handles(rpc))
        return cli_volume_run(args, local, arena, errors, err);
    ATL_TRY(local->call(local->self, rpc, args->params, args->count, &json, errors, err));
    if ((rpc->flags & ATL_R_TASK) != 0)
        return follow_task(args, local, cli_upid_of(arena, json.data), err);
    if (rpc == &atl_rpc_local_v1_Lxc_Exec)
        return cli_container_exec(args, json.data, arena, err);
    if (rpc->output == &atl_msg_local_v1_Entrance)
        return cli_container_copy(args, json.data, arena, err);
    return cli_print_answer(args, json.data, err);
}

enum atl_code cli_root_run(struct cli_args *args, const struct cli_transport *transport,
                           struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    struct cli_transport local = {0};
    ATL_TRY(cli_root_open(args, transport, &local, err));
    atl_assert(local.call != NULL);
    enum atl_code code = run_local(args, &local, arena, errors, err);
    local.close(local.self);
    return code;
}

bool cli_root_find_path(const struct cli_args *args, const struct cli_transport *transport,
                        struct atl_buf *ret_json)
{
    const struct atl_param volume = {"volume", cli_args_value(args, "volume")};
    struct cli_transport local = {0};
    struct atl_errors errors = {0};
    struct atl_error error = {0};
    if (volume.value == NULL || args->node != NULL ||
        cli_root_open(args, transport, &local, &error) != ATL_OK)
        return false;
    atl_assert(local.call != NULL);
    atl_buf_reset(ret_json);
    enum atl_code code =
        local.call(local.self, &atl_rpc_local_v1_Storage_Path, &volume, 1, ret_json, &errors, &error);
    local.close(local.self);
    return code == ATL_OK;
}
