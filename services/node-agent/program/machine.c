/* Files, locks and programs of the host. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "atoll/node/v1/host.msg.h"
#include "io/fs.h"
#include "io/process.h"
#include "io/wait.h"
#include "program/host.h"

enum { FILE_MAX_BYTES = 4 << 20, OUTPUT_MAX_BYTES = 8 << 20 };

enum atl_code node_read_file(struct node_agent *host, const char *path, char **ret_text,
                             struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf content = {0};
    enum atl_code code = atl_fs_read(path, FILE_MAX_BYTES, NULL, &content, err);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return code;
    *ret_text = atl_arena_strdup(host->arena, code == ATL_OK ? content.data : "");
    return ATL_OK;
}

char *node_read_optional(struct node_agent *host, const char *path)
{
    char *text = NULL;
    return node_read_file(host, path, &text, NULL) == ATL_OK ? text : atl_arena_strdup(host->arena, "");
}

enum atl_code node_write_file(const char *path, const char *text, mode_t mode, struct atl_error *err)
{
    const struct atl_fs_replace_options options = {.mode = mode,
                                                   .ignore_umask = true,
                                                   .keep_attributes = true,
                                                   .sync = true,
                                                   .sync_folder = true,
                                                   .allow_mount_point = true};
    return atl_fs_replace(path, text, strlen(text), &options, err);
}

struct atl_list node_list_folder(struct node_agent *host, const char *path)
{
    struct atl_list names = {0};
    DIR *folder = opendir(path);
    if (folder == NULL)
        return names;
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;)
        if (entry->d_name[0] != '.')
            atl_list_add(&names, atl_arena_strdup(host->arena, entry->d_name), host->arena);
    (void)closedir(folder);
    return names;
}

char *node_state_path(struct node_agent *host, const char *name)
{
    const char *folder = atl_arena_format(host->arena, "%s/compute-agent/host", host->state_dir);
    (void)mkdir(folder, 0700); /* the caller's access reports a failure */
    return atl_arena_format(host->arena, "%s/%s", folder, name);
}

enum atl_code node_lock(struct node_agent *host, const char *name, atl_ns timeout, int *ret_fd,
                        struct atl_error *err)
{
    const char *path = node_state_path(host, atl_arena_format(host->arena, "%s.lock", name));
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", path, strerror(errno));
    struct atl_wait wait = atl_wait_begin(timeout, 20 * ATL_MS);
    while (flock(fd, LOCK_EX | LOCK_NB) != 0)
        if (!atl_wait_pause(&wait))
            return atl_fail(err, ATL_E_CONFLICT, NULL,
                            "another operation changes the %s of this node; try again later", name);
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

enum atl_code node_run(struct node_agent *host, const char *const *argv, atl_ns timeout, char **ret_output,
                       struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    const struct atl_process_options options = {
        .argv = argv, .capture = OUTPUT_MAX_BYTES, .timeout = timeout};
    ATL_TRY(atl_process_run(&options, &output, NULL, err));
    *ret_output = atl_arena_strdup(host->arena, output.length > 0 ? output.data : "");
    return ATL_OK;
}

bool node_take_turn(struct node_agent *host, const char *name, int64_t period_s)
{
    struct stat last;
    const char *path = node_state_path(host, name);
    if (stat(path, &last) == 0 && llabs(atl_clock_wall_seconds() - last.st_mtime) < period_s)
        return false;
    return node_write_file(path, "", 0600, NULL) == ATL_OK;
}

bool node_is_installed(struct node_agent *host)
{
    return strstr(node_read_optional(host, "/proc/self/cgroup"), "/atoll-compute-agent.service") != NULL;
}

void node_answer_text(struct node_agent *host, const char *text)
{
    Atoll__Node__V1__HostText *reply = pb_node_host_text_new(host->arena);
    reply->text = atl_arena_strdup(host->arena, text);
    host->output = &reply->base;
}

void node_warn(struct node_agent *host, const char *text)
{
    if (host->task != NULL)
        atl_task_warn(host->task, "%s", text);
    else
        pb_node_host_answer_add_warning(&host->answer, host->arena, NULL,
                                        atl_arena_strdup(host->arena, text));
}
