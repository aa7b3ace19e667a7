/* Files, locks and programs of the host. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "atoll/cluster/v1/options.msg.h"
#include "atoll/node/v1/host.msg.h"
#include "io/fs.h"
#include "io/lock.h"
#include "io/process.h"
#include "io/wait.h"
#include "program/host.h"
#include "pure/formats/digest.h"

constexpr int FILE_MAX_BYTES = 4 << 20;
constexpr int OUTPUT_MAX_BYTES = 8 << 20;

enum atl_code node_read_file(struct atl_oneshot *call, const char *path, char **ret_text,
                             struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf content = {0};
    enum atl_code code = atl_fs_read(path, FILE_MAX_BYTES, NULL, &content, err);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return code;
    *ret_text = atl_arena_strdup(call->arena, code == ATL_OK ? content.data : "");
    return ATL_OK;
}

char *node_read_optional(struct atl_oneshot *call, const char *path)
{
    char *text = NULL;
    return node_read_file(call, path, &text, NULL) == ATL_OK ? text : atl_arena_strdup(call->arena, "");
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

struct atl_list node_list_folder(struct atl_oneshot *call, const char *path)
{
    struct atl_list names = {0};
    DIR *folder = opendir(path);
    if (folder == NULL)
        return names;
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;)
        if (entry->d_name[0] != '.')
            atl_list_add(&names, atl_arena_strdup(call->arena, entry->d_name), call->arena);
    (void)closedir(folder);
    return names;
}

char *node_state_path(struct atl_oneshot *call, const char *name)
{
    const char *folder = atl_arena_format(call->arena, "%s/compute-agent/host", call->state_dir);
    (void)mkdir(folder, 0700); /* a failure shows when the caller uses the path */
    return atl_arena_format(call->arena, "%s/%s", folder, name);
}

enum atl_code node_lock(struct atl_oneshot *call, const char *name, atl_ns timeout, int *ret_fd,
                        struct atl_error *err)
{
    const char *path = node_state_path(call, atl_arena_format(call->arena, "%s.lock", name));
    const enum atl_code code = atl_lock_file(path, atl_wait_begin(timeout, 20 * ATL_MS), ret_fd, err);
    if (code == ATL_E_CONFLICT)
        return atl_fail(err, code, NULL, "another operation changes the %s of this node; try again later",
                        name);
    return code;
}

enum atl_code node_run(struct atl_oneshot *call, const char *const *argv, atl_ns timeout, char **ret_output,
                       struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    const struct atl_process_options options = {
        .argv = argv, .capture = OUTPUT_MAX_BYTES, .timeout = timeout};
    ATL_TRY(atl_process_run(&options, &output, NULL, err));
    *ret_output = atl_arena_strdup(call->arena, output.length > 0 ? output.data : "");
    return ATL_OK;
}

bool node_take_turn(struct atl_oneshot *call, const char *name, int64_t period_s)
{
    struct stat last;
    const char *path = node_state_path(call, name);
    if (stat(path, &last) == 0 && llabs(atl_clock_wall_seconds() - last.st_mtime) < period_s)
        return false;
    return node_write_file(path, "", 0600, NULL) == ATL_OK;
}

/* It includes the start time of process 1, because a node in a namespace restarts without its kernel. */
char *node_identify_boot(struct atl_oneshot *call)
{
    return atl_arena_format(call->arena, "%.36s %" PRIu64,
                            node_read_optional(call, "/proc/sys/kernel/random/boot_id"),
                            atl_process_started(1));
}

bool node_is_installed(struct atl_oneshot *call)
{
    return strstr(node_read_optional(call, "/proc/self/cgroup"), "/atoll-compute-agent.service") != NULL;
}

void node_answer_text(struct atl_oneshot *call, const char *text)
{
    auto reply = pb_node_host_text_new(call->arena);
    reply->text = atl_arena_strdup(call->arena, text);
    call->output = &reply->base;
}

const Atoll__Cluster__V1__Datacenter *node_read_datacenter(struct atl_oneshot *call)
{
    struct atl_error error = {0};
    struct atl_file file;
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (atl_oneshot_read(call, "datacenter.cfg", &file, &error) != ATL_OK ||
        atl_guest_decode(&atl_msg_cluster_v1_Datacenter, file.bytes, file.size, call->arena, &sections,
                         &count, NULL) != ATL_OK)
        return pb_cluster_datacenter_new(call->arena);
    return (const void *)sections[0].message;
}

char *node_digest(struct atl_oneshot *call, const char *text)
{
    char *digest = atl_arena_alloc(call->arena, ATL_DIGEST_SIZE);
    atl_digest(text, strlen(text), digest);
    return digest;
}

enum atl_code node_check_digest(const char *text, const char *expected, struct atl_error *err)
{
    char digest[ATL_DIGEST_SIZE];
    atl_digest(text, strlen(text), digest);
    return atl_digest_check(digest, expected, err);
}
