/* `pvesm export` and `pvesm import`: opens the file, and passes it to the task. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/local/v1/local.atl.h"
#include "cli.h"
#include "io/fs.h"
#include "io/handover.h"
#include "io/wait.h"
#include "pure/base/reason.h"
#include "pure/base/text.h"
#include "pure/base/upid.h"

bool cli_volume_handles(const struct atl_rpc *rpc)
{
    return rpc == &atl_rpc_local_v1_Storage_Export || rpc == &atl_rpc_local_v1_Storage_Import;
}

/* Standard output may carry the stream. Scripts read the new volume's id there. */
static void print_line(const char *line, void *)
{
    if (atl_log_line_read(line, NULL) != ATL_LINE_RESULT)
        (void)fprintf(atl_reason_has_phrase(line, ATL_PHRASE_VOLUME_IMPORTED) ? stdout : stderr, "%s\n",
                      line);
}

/* An export keeps a file that exists, but writes to a pipe or a device. */
static enum atl_code open_file(const char *name, bool exports, int *ret_fd, bool *ret_is_new,
                               struct atl_error *err)
{
    struct stat st;
    const int standard = exports ? STDOUT_FILENO : STDIN_FILENO;
    if (strcmp(name, "-") == 0 && isatty(standard))
        return atl_fail(err, ATL_E_INVALID, "filename", "standard %s is a terminal; redirect it",
                        exports ? "output" : "input");
    const bool is_new = exports && strcmp(name, "-") != 0 && (stat(name, &st) != 0 || S_ISREG(st.st_mode));
    const int flags = (exports ? O_WRONLY : O_RDONLY) | (is_new ? O_CREAT | O_EXCL : 0);
    *ret_fd =
        strcmp(name, "-") == 0 ? fcntl(standard, F_DUPFD_CLOEXEC, 0) : open(name, flags | O_CLOEXEC, 0600);
    *ret_is_new = is_new && *ret_fd >= 0;
    return *ret_fd >= 0
               ? ATL_OK
               : atl_fail(err, ATL_E_INVALID, "filename", "cannot open '%s': %s", name, strerror(errno));
}

static enum atl_code run_task(const struct cli_args *args, const struct cli_transport *local, int fd,
                              struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    ATL_TRY(local->call(local->self, args->command->rpc, args->params, args->count, &json, errors, err));
    const char *upid = cli_upid_of(arena, json.data);
    const char *path = atl_handover_path(args->run_dir, "storage-agent", upid, arena);
    ATL_CLOSE_AT_EXIT int connection = atl_handover_send(path, fd);
    for (struct atl_wait wait = atl_wait_begin(ATL_MINUTE, 10 * ATL_MS);
         connection < 0 && atl_wait_pause(&wait);)
        connection = atl_handover_send(path, fd);
    if (connection < 0)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the task %s has not started within a minute", upid);
    return cli_task_read(local, upid, print_line, NULL, err);
}

enum atl_code cli_volume_run(const struct cli_args *args, const struct cli_transport *local,
                             struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    const char *name = cli_args_value(args, "filename");
    ATL_CLOSE_AT_EXIT int fd = -1;
    bool is_new = false;
    if (name == NULL)
        return atl_fail(err, ATL_E_INVALID, "filename", "give a filename, or - for a pipe");
    enum atl_code code =
        open_file(name, args->command->rpc == &atl_rpc_local_v1_Storage_Export, &fd, &is_new, err);
    if (code == ATL_OK)
        code = run_task(args, local, fd, arena, errors, err);
    if (code == ATL_OK && is_new && fsync(fd) != 0)
        code = atl_fail(err, ATL_E_IO, "filename", "cannot write '%s': %s", name, strerror(errno));
    if (code != ATL_OK && is_new)
        (void)unlink(name); /* the error is reported already */
    return code;
}
