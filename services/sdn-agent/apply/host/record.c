/* The files that a change of the host's network writes; see host.h. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "apply/host/host.h"
#include "atoll/network/v1/network.msg.h"
#include "io/fs.h"
#include "io/log.h"
#include "pure/codec/pack.h"

#define STATUS_FILE "status"
constexpr int MARK_MAX = 128;
constexpr int STATUS_MAX = 4096;

const char *sdn_run_path(const struct sdn_call *call, const char *name)
{
    return atl_arena_format(call->arena, "%s/%s", call->run_folder, name);
}

const char *sdn_state_path(const struct sdn_call *call, const char *name)
{
    return atl_arena_format(call->arena, "%s/%s", call->state_folder, name);
}

const char *sdn_mark_read(const struct sdn_call *call, const char *name)
{
    char *text = atl_arena_alloc(call->arena, MARK_MAX);
    (void)atl_fs_read_text(sdn_run_path(call, name), text, MARK_MAX, NULL, NULL);
    return text;
}

enum atl_code sdn_mark_write(const struct sdn_call *call, const char *name, const char *text,
                             struct atl_error *err)
{
    const char *path = sdn_run_path(call, name);
    const struct atl_fs_replace_options options = {.temporary =
                                                       atl_arena_format(call->arena, "%s.%d", path, getpid()),
                                                   .mode = 0644,
                                                   .ignore_umask = true};
    return text != NULL ? atl_fs_replace(path, text, strlen(text), &options, err)
                        : sdn_host_file_remove(path, err);
}

enum atl_code sdn_host_file_write(const struct sdn_call *call, const char *path, const char *text,
                                  struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *target = realpath(path, NULL);
    struct stat st;
    const bool has_model = stat(call->interfaces, &st) == 0;
    if (target != NULL)
        path = target;
    const struct atl_fs_replace_options options = {.temporary = atl_arena_format(call->arena, "%s.tmp", path),
                                                   .mode = has_model ? st.st_mode & 0666 : 0644,
                                                   .ignore_umask = true,
                                                   .keep_attributes = true,
                                                   .sync = true,
                                                   .sync_folder = true};
    ATL_TRY(atl_fs_replace(path, text, strlen(text), &options, err));
    /* sdn-agent may read a private file through its group. */
    if (has_model && chown(path, (uid_t)-1, st.st_gid) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot set the group of '%s': %s", path, strerror(errno));
    return ATL_OK;
}

enum atl_code sdn_host_file_remove(const char *path, struct atl_error *err)
{
    if (unlink(path) != 0)
        return errno == ENOENT
                   ? ATL_OK
                   : atl_fail(err, ATL_E_IO, NULL, "cannot remove '%s': %s", path, strerror(errno));
    const char *slash = strrchr(path, '/');
    ATL_FREE_AT_EXIT char *folder =
        slash != NULL ? atl_format("%.*s/", (int)(slash - path), path) : atl_strdup(".");
    ATL_CLOSE_AT_EXIT int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0)
        (void)fsync(fd);
    return ATL_OK;
}

/* In the file, `remaining` holds the deadline. */
void sdn_status_write(const struct sdn_call *call, const char *state, const char *reason, atl_ns deadline)
{
    auto status = pb_network_change_status();
    struct atl_error err = {0};
    pb_network_change_status_set_state(&status, state);
    pb_network_change_status_set_reason(&status, reason);
    pb_network_change_status_set_time(&status, atl_clock_wall_seconds());
    if (deadline != 0)
        pb_network_change_status_set_remaining(&status, deadline);
    const ProtobufCBinaryData bytes = atl_pack(&status.base, call->arena);
    if (atl_fs_replace(sdn_state_path(call, STATUS_FILE), bytes.data, bytes.len, NULL, &err) != ATL_OK)
        atl_log(ATL_WARNING, "status-not-written", "%s", err.text);
}

Atoll__Network__V1__ChangeStatus *sdn_status_read(const struct sdn_call *call)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    Atoll__Network__V1__ChangeStatus *status = NULL;
    if (atl_fs_read(sdn_state_path(call, STATUS_FILE), STATUS_MAX, NULL, &bytes, NULL) == ATL_OK)
        status = (void *)atl_unpack(&atl_msg_network_v1_ChangeStatus, bytes.data, bytes.length, call->arena);
    if (status == NULL || status->state == NULL) {
        status = pb_network_change_status_new(call->arena);
        pb_network_change_status_set_state(status, "none");
    }
    const atl_ns left = status->remaining - atl_clock_monotonic();
    status->remaining = left > 0 ? (left + ATL_SECOND - 1) / ATL_SECOND : 0;
    return status;
}
