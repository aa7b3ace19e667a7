/* Archives on standard output and standard input: `vzdump --stdout`, `qmrestore -` and `pct restore VMID -`.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "atoll/backup/v1/vzdump.atl.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "cli.h"
#include "io/fs.h"
#include "pure/base/array.h"
#include "pure/base/number.h"

constexpr int BLOCK_BYTES = 1 << 20;

/* Static, because a signal handler removes them. */
static char folder[PATH_MAX];
static char file[PATH_MAX + 32];
static int pipe_fd = -1; /* keeps the pipe open until the task has ended */
static pid_t copier;

static void remove_files(void)
{
    if (file[0] != '\0')
        (void)unlink(file);
    if (folder[0] != '\0')
        (void)rmdir(folder);
}

static void on_signal(int number)
{
    remove_files();
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static struct atl_param *find_param(struct cli_args *args, const char *name)
{
    return ATL_FIND(args->params, args->count, name, name);
}

static bool is_set(struct cli_args *args, const char *name)
{
    const struct atl_param *param = find_param(args, name);
    bool value = false;
    return param != NULL && atl_bool_from_text(param->value, &value) && value;
}

static enum atl_code make_folder(const struct cli_args *args, const char *parent, const char *field,
                                 struct atl_error *err)
{
    char name[PATH_MAX];
    if (cli_is_remote(args) || args->no_follow)
        return atl_fail(
            err, ATL_E_INVALID, field,
            "an archive on standard input or output works only on the node, and not with --no-follow, "
            "--host or ATOLL_HOST");
    if (snprintf(name, sizeof name, "%s/atoll-archive-XXXXXX", parent) >= (int)sizeof name ||
        mkdtemp(name) == NULL || realpath(name, folder) == NULL)
        return atl_fail(err, ATL_E_IO, field, "cannot create a folder in '%s': %s", parent, strerror(errno));
    (void)signal(SIGINT, on_signal);
    (void)signal(SIGTERM, on_signal);
    (void)signal(SIGHUP, on_signal);
    return ATL_OK;
}

static bool start_copier(int input)
{
    char name[] = "cat";
    char *const argv[] = {name, NULL};
    posix_spawn_file_actions_t actions;
    if (posix_spawn_file_actions_init(&actions) != 0)
        return false;
    errno = posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
    if (errno == 0)
        errno = posix_spawn(&copier, "/bin/cat", &actions, NULL, argv, environ);
    bool started = errno == 0;
    (void)posix_spawn_file_actions_destroy(&actions);
    return started;
}

/* compute-agent writes the archive into a named pipe. The log goes to standard error. */
static enum atl_code open_output(struct cli_args *args, struct atl_error *err)
{
    if (isatty(STDOUT_FILENO))
        return atl_fail(err, ATL_E_INVALID, "stdout", "standard output is a terminal; redirect it");
    if (find_param(args, "storage") != NULL || find_param(args, "dumpdir") != NULL ||
        args->count == CLI_PARAMS_MAX)
        return atl_fail(err, ATL_E_INVALID, "stdout",
                        "--stdout cannot be combined with --storage or --dumpdir");
    ATL_TRY(make_folder(args, args->run_dir, "stdout", err));
    (void)snprintf(file, sizeof file, "%s/archive", folder);
    ATL_CLOSE_AT_EXIT int input =
        mkfifo(file, 0600) == 0 ? open(file, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
    pipe_fd = input >= 0 ? open(file, O_WRONLY | O_CLOEXEC) : -1;
    if (pipe_fd < 0 || fcntl(input, F_SETFL, 0) != 0 || !start_copier(input) ||
        dup2(STDERR_FILENO, STDOUT_FILENO) < 0)
        return atl_fail(err, ATL_E_IO, "stdout", "cannot create the pipe: %s", strerror(errno));
    args->params[args->count++] = (struct atl_param){"dumpdir", folder};
    return ATL_OK;
}

static const char *compression_suffix(const char *bytes, size_t size)
{
    static const char *const magics[][2] = {
        {"\x28\xb5\x2f\xfd", ".zst"}, {"\x1f\x8b", ".gz"}, {"\x89LZO", ".lzo"}};
    for (size_t i = 0; i < ATL_COUNT(magics); i++)
        if (size >= strlen(magics[i][0]) && memcmp(bytes, magics[i][0], strlen(magics[i][0])) == 0)
            return magics[i][1];
    return "";
}

/* A restore checks the whole archive before it touches a guest, so it needs a file. */
static enum atl_code store_input(const char *format, const char *field, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *block = atl_alloc0(BLOCK_BYTES);
    ssize_t size = isatty(STDIN_FILENO) ? 0 : atl_read_all(STDIN_FILENO, block, BLOCK_BYTES);
    if (size <= 0)
        return atl_fail(err, ATL_E_INVALID, field, "standard input has no archive");
    (void)snprintf(file, sizeof file, "%s/stdin.%s%s", folder, format,
                   compression_suffix(block, (size_t)size));
    ATL_CLOSE_AT_EXIT int fd = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    while (fd >= 0 && size > 0 && atl_write_all(fd, block, (size_t)size))
        size = atl_read_all(STDIN_FILENO, block, BLOCK_BYTES);
    if (size != 0)
        return atl_fail(err, ATL_E_IO, field,
                        "cannot copy standard input to '%s': %s; TMPDIR sets the folder", file,
                        strerror(errno));
    return ATL_OK;
}

static enum atl_code resolve_archive(struct cli_args *args, struct atl_param *archive, const char *format,
                                     struct atl_arena *arena, struct atl_error *err)
{
    const char *value = archive->value;
    char absolute[PATH_MAX];
    if (strcmp(value, "-") == 0) {
        const char *parent = getenv("TMPDIR");
        enum atl_code code = make_folder(args, parent ?: "/var/tmp", archive->name, err);
        args->reads_text[archive - args->params] = false;
        archive->value = file;
        return code == ATL_OK ? store_input(format, archive->name, err) : code;
    }
    if (cli_is_remote(args) || value[0] == '/' || value[0] == '@' || value[strcspn(value, ":/")] == ':')
        return ATL_OK;
    /* The agent does not know the working folder. */
    if (realpath(value, absolute) == NULL)
        return atl_fail(err, ATL_E_ABSENT, archive->name, "cannot read '%s': %s", value, strerror(errno));
    archive->value = atl_arena_strdup(arena, absolute);
    return ATL_OK;
}

enum atl_code cli_backup_begin(struct cli_args *args, struct atl_arena *arena, struct atl_error *err)
{
    const struct atl_rpc *rpc = args->command->rpc;
    struct atl_param *archive =
        find_param(args, rpc == &atl_rpc_lxc_v1_Lxc_Create ? "ostemplate" : "archive");
    if (rpc == &atl_rpc_backup_v1_Vzdump_CreateBackup && is_set(args, "stdout"))
        return open_output(args, err);
    if (rpc == &atl_rpc_qemu_v1_Qemu_Create && archive != NULL)
        return resolve_archive(args, archive, "vma", arena, err);
    if (rpc == &atl_rpc_lxc_v1_Lxc_Create && archive != NULL && is_set(args, "restore"))
        return resolve_archive(args, archive, "tar", arena, err);
    return ATL_OK;
}

enum atl_code cli_backup_end(enum atl_code code, struct atl_error *err)
{
    int status = 0;
    remove_files();
    if (pipe_fd >= 0)
        (void)close(pipe_fd);
    if (copier > 0 && code != ATL_OK)
        (void)kill(copier, SIGTERM);
    if (copier > 0 && (waitpid(copier, &status, 0) != copier || status != 0) && code == ATL_OK)
        return atl_fail(err, ATL_E_IO, "stdout", "cannot write the archive to standard output");
    return code;
}
