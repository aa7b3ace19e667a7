/*
 * atoll-lxc-files: turns the files of a container into a stream for a backup, or a stream into its files.
 *
 * Standard input holds a FilesSpec, and standard output is the socket of backup/file_stream.h. Descriptor 3
 * is a socket for messages to the worker, and 4 is the container's lock. 5 is scratch space for the backup of
 * a running container, or the fanotify group of a live restore (live.h). The child that handles the files has
 * only the volumes below its root, the container's ids, no network and few capabilities. On failure, the
 * program prints one line on stderr.
 */
/*
 * Security of lxc-files. User: root; the child that reads the files has the container's ids, no network and
 * only its volumes. For a privileged container, it keeps CAP_SYS_ADMIN. Outside input: templates, and the
 * files of containers.
 */
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "ct/lxc-files/live.h"
#include "io/fs.h"
#include "pure/codec/codec.h"

constexpr int GIVEN_CONTROL_FD = 3;
constexpr int GIVEN_SCRATCH_FD = 5;
constexpr int NAMES_BYTES_MAX = 16 << 20;

struct files_op {
    const Atoll__Lxc__V1__FilesSpec *spec;
    struct atl_tar_options names;
};

static enum atl_code run_in_sandbox(void *user, struct atl_error *err)
{
    const struct files_op *op = user;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* the change of ids has cleared it */
    return op->spec->restore ? compute_ct_files_restore(op->spec, &op->names, err)
                             : compute_ct_files_save(op->spec, err);
}

static enum atl_code run_spec(struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    ProtobufCAllocator allocator = atl_arena_allocator(&arena);
    const Atoll__Lxc__V1__FilesSpec *spec =
        atl_fs_read_fd(STDIN_FILENO, COMPUTE_CT_SPEC_BYTES_MAX, &input)
            ? atoll__lxc__v1__files_spec__unpack(&allocator, input.length, (const uint8_t *)input.data)
            : NULL;
    if (spec == NULL || spec->n_volume == 0 || dup2(GIVEN_CONTROL_FD, COMPUTE_CT_CONTROL_FD) < 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "atoll-lxc-files is a helper of compute-agent");
    size_t size = 0;
    ATL_FREE_AT_EXIT char *users = compute_ct_file_read("/etc/passwd", NAMES_BYTES_MAX, &size);
    ATL_FREE_AT_EXIT char *groups = compute_ct_file_read("/etc/group", NAMES_BYTES_MAX, &size);
    struct files_op op = {.spec = spec, .names = {.users = users, .groups = groups}};
    if (spec->live) {
        op.names.references_max = ATL_FILE_STREAM_REFERENCES_MAX;
        return compute_ct_live_restore(spec, run_in_sandbox, &op, err);
    }
    ATL_TRY(compute_ct_files_mount(spec, err));
    const char *root = atl_arena_format(&arena, "%s%s", spec->folder, spec->restore ? "/rootfs" : "");
    return compute_ct_sandbox_run_for_backup(root, spec->map, spec->has_monitor ? GIVEN_SCRATCH_FD : -1,
                                             run_in_sandbox, &op, err);
}

int main(void)
{
    struct atl_error error = {0};
    (void)signal(SIGPIPE, SIG_IGN);
    (void)umask(022);
    if (run_spec(&error) == ATL_OK)
        return 0;
    (void)fprintf(stderr, "%s\n", error.text);
    return error.code == ATL_E_UNAVAILABLE ? ATL_FILE_STREAM_BROKEN : 1;
}
