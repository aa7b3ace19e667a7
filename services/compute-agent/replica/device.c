/*
 * Replication: the staged image of a device. It lies on a scratch volume of the same storage.
 *
 * A running guest's QEMU may not open that volume, and it would keep a passed descriptor while the guest is
 * paused. So it writes through qemu-nbd, which ends with this worker.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "guest/task_volumes.h"
#include "io/confine.h"
#include "io/fs.h"
#include "io/process.h"
#include "replica/replica.h"
#include "tool/qemu.h"
#include "tool/qemu_img.h"
#include "vm/qmp.h"
#include "vm/sockets.h"

enum atl_code compute_replica_create_image(struct compute_replica_sync *sync,
                                           struct compute_replica_disk *disk, struct atl_error *err)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    ATL_TRY(compute_guest_prepare_volume(sync->guest, disk->scratch, NULL, &info, err));
    ATL_CLOSE_AT_EXIT int fd = open(info->path, O_RDWR | O_CLOEXEC);
    if (fd < 0 || !compute_replica_image_write_empty(fd, compute_replica_staged_size(disk)))
        return atl_fail(err, ATL_E_IO, NULL, "cannot write '%s': %s", disk->scratch, strerror(errno));
    disk->held_fd = ATL_STEAL_FD(fd);
    disk->image = info->path;
    return ATL_OK;
}

/* A thin pool that fills between two checks reports only EIO. */
enum atl_code compute_replica_fail_staging(const struct compute_replica_disk *disk, struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "%s: cannot stage the changed blocks: %s%s", disk->name,
                    strerror(errno),
                    disk->scratch != NULL && errno == EIO ? "; the disk's storage may be full" : "");
}

/* The descriptor is older than all writes, so it reports each page that the storage has rejected. */
enum atl_code compute_replica_measure_image(const struct compute_replica_disk *disk, uint64_t *ret_bytes,
                                            struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char *output = NULL;
    if (fdatasync(disk->held_fd) != 0)
        return compute_replica_fail_staging(disk, err);

    const struct atl_qemu_img job = {.command = ATL_IMG_MEASURE, .image = disk->image, .format = "qcow2"};
    struct atl_tool tool = atl_qemu_img(&job, &arena);
    tool.grants[0] = (struct atl_tool_grant){ATL_CONFINE_READ, disk->image};
    ATL_TRY(atl_tool_run(&tool, &arena, &output, err));

    COMPUTE_JSON_AT_EXIT struct json_object *report = json_tokener_parse(output);
    *ret_bytes = compute_json_number(report, "image-end-offset");
    if (*ret_bytes == 0)
        return atl_fail(err, ATL_E_IO, NULL, "%s: qemu-img does not report the size of the staged image",
                        disk->name);
    return ATL_OK;
}

/* --- the server --- */

static void on_server_ended(const struct atl_process_end *end, void *user)
{
    struct compute_replica_server *server = user;
    server->process = NULL;
    server->has_failed = end->exit_status != 0;
}

enum atl_code compute_replica_start_server(struct compute_vm_task *worker, const char *image,
                                           struct compute_replica_server *server, int *ret_fd,
                                           struct atl_error *err)
{
    const char *path =
        compute_vm_note_path(atl_task_run_dir(worker->task), worker->spec->vmid, "staged", &worker->arena);
    ATL_CLOSE_AT_EXIT int listener = compute_vm_socket_listen(path);
    ATL_CLOSE_AT_EXIT int fd = listener >= 0 ? compute_vm_socket_connect(path) : -1;
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot use the socket '%s': %s", path, strerror(errno));
    (void)unlink(path);

    struct atl_tool tool = atl_qemu_nbd(
        listener, ATL_ARGS("--format=qcow2", "--cache=unsafe", "--detect-zeroes=on", image), &worker->arena);
    tool.grants[0] = (struct atl_tool_grant){ATL_CONFINE_WRITE, image};
    tool.death_signal = "KILL";
    struct atl_process_options options = atl_tool_options(&tool, &worker->arena);
    options.capture = 0; /* its messages go to the task's log */
    ATL_TRY(atl_process_start(atl_task_loop(worker->task), &options, on_server_ended, server,
                              &server->process, err));
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

static bool has_ended(void *user)
{
    return ((const struct compute_replica_server *)user)->process == NULL;
}

enum atl_code compute_replica_wait_server(struct compute_vm_task *worker,
                                          struct compute_replica_server *server, struct atl_error *err)
{
    if (!atl_loop_wait_for(atl_task_loop(worker->task), has_ended, server, 10 * ATL_MINUTE))
        return atl_fail(err, ATL_E_DEADLINE, NULL, "qemu-nbd does not exit");
    return server->has_failed ? atl_fail(err, ATL_E_IO, NULL, "qemu-nbd could not stage the changed blocks")
                              : ATL_OK;
}
