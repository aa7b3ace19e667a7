/* Runs atoll-backup-image for a worker, and qemu-nbd for the images that are not raw. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/backup/v1/image.msg.h"
#include "backup/vm_backup.h"
#include "guest/crash.h"
#include "io/confine.h"
#include "io/fs.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "tool/qemu.h"

constexpr int FIRST_PASSED_FD = 3;
constexpr int ERRORS_MAX = 16384;
constexpr int LINE_MAX_BYTES = 4096;

static const atl_ns log_period = 5 * ATL_SECOND;

/* --- sockets --- */

const char *compute_vm_socket_path(struct compute_vm_task *worker, const char *name)
{
    return atl_arena_format(&worker->arena, "%s/qemu/%" PRIu32 "/%s", atl_task_run_dir(worker->task),
                            worker->spec->vmid, name);
}

/* --- the job --- */

struct atl_process_options compute_vm_helper_options(const char *program, const ProtobufCMessage *job,
                                                     struct atl_arena *arena)
{
    const char **argv = atl_arena_array(arena, const char *, 2);
    argv[0] = atl_process_sibling(program, arena);
    const ProtobufCBinaryData input = atl_pack(job, arena);
    return (struct atl_process_options){
        .argv = argv, .input = (const char *)input.data, .input_size = input.len, .capture = ERRORS_MAX};
}

struct atl_process_options compute_vm_mover_options(const Atoll__Backup__V1__ImageJob *job,
                                                    struct atl_arena *arena)
{
    return compute_vm_helper_options("atoll-backup-image", &job->base, arena);
}

void compute_vm_mover_init(struct compute_vm_mover *mover, struct compute_vm_task *worker, const char *action,
                           const Atoll__Backup__V1__BackupPlace *place)
{
    *mover = (struct compute_vm_mover){
        .worker = worker, .job = pb_backup_image_job_new(&worker->arena), .output_fd = -1};
    mover->job->action = atl_arena_strdup(&worker->arena, action);
    mover->job->place = atl_arena_copy(&worker->arena, place, sizeof *place);
    mover->job->contents = pb_backup_image_contents_new(&worker->arena);
}

static void close_passed(struct compute_vm_mover *mover)
{
    while (mover->fd_count > 0)
        (void)close(mover->fds[--mover->fd_count]);
}

void compute_vm_mover_done(struct compute_vm_mover *mover)
{
    if (mover->worker == NULL)
        return;
    atl_process_free(mover->main.process);
    for (size_t i = 0; i < mover->server_count; i++)
        atl_process_free(mover->servers[i].process);
    atl_watch_free(mover->watch);
    atl_close_ptr(&mover->output_fd);
    atl_buf_done(&mover->output);
    close_passed(mover);
    mover->worker = NULL;
}

int compute_vm_mover_pass(struct compute_vm_mover *mover, int fd)
{
    atl_assert(mover->fd_count < ATL_COUNT(mover->fds));
    mover->fds[mover->fd_count] = fd;
    return FIRST_PASSED_FD + (int)mover->fd_count++;
}

Atoll__Backup__V1__ImageDisk *compute_vm_mover_add_disk(struct compute_vm_mover *mover, const char *drive,
                                                        uint64_t size_bytes)
{
    struct atl_arena *arena = &mover->worker->arena;
    auto disk = pb_backup_image_disk_new(arena);
    disk->device = compute_backup_device(drive, arena);
    disk->size_bytes = size_bytes;
    pb_backup_image_contents_add_disk(mover->job->contents, arena, NULL, disk);
    return disk;
}

static void on_helper_ended(const struct atl_process_end *end, void *user)
{
    struct compute_vm_helper *helper = user;
    const char *text = end->errors ?: "";
    helper->process = NULL;
    if (end->signal != 0)
        (void)atl_fail(&helper->error, ATL_E_IO, NULL, "a helper process was ended by signal %d",
                       end->signal);
    else if (end->exit_status != 0)
        (void)atl_fail(&helper->error, ATL_E_IO, NULL, "%.*s", (int)strcspn(text, "\n"), text);
}

/* Snapshots arrive in large chunks, which are faster without the page cache. Archives have small clusters. */
static const char *write_option(const struct compute_vm_mover *mover, const char *path)
{
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);
    /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
    return fd >= 0 && mover->job->place->repository != NULL ? "--cache=none" : "--cache=writeback";
}

/* qemu-nbd gets a listening socket with one waiting connection, and exits when that connection ends. */
static enum atl_code start_server(struct compute_vm_mover *mover, Atoll__Backup__V1__ImageDisk *disk,
                                  const char *path, const char *format, bool writes, struct atl_error *err)
{
    struct compute_vm_task *worker = mover->worker;
    struct atl_arena *arena = &worker->arena;
    const char *run_dir = atl_task_run_dir(worker->task);
    const char *socket_path = compute_vm_note_path(run_dir, worker->spec->vmid, "nbd", arena);
    (void)mkdir(atl_arena_format(arena, "%s/qemu", run_dir), 0755); /* exists after the first start of a VM */
    ATL_CLOSE_AT_EXIT int listener = compute_vm_socket_listen(socket_path);
    int fd = listener >= 0 ? compute_vm_socket_connect(socket_path) : -1;
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot use the socket '%s': %s", socket_path, strerror(errno));
    (void)unlink(socket_path);
    pb_backup_image_disk_set_fd(disk, compute_vm_mover_pass(mover, fd));
    pb_backup_image_disk_set_nbd(disk, true);

    const char *bitmap = disk->bitmap != NULL ? atl_arena_format(arena, "--bitmap=%s", disk->bitmap) : NULL;
    const char *const *words = ATL_ARGS(atl_arena_format(arena, "--format=%s", format),
                                        atl_arena_format(arena, "--export-name=%s", disk->device),
                                        writes ? write_option(mover, path) : "--read-only", path,
                                        mover->job->in_place ? "--discard=unmap" : bitmap);
    struct atl_tool tool = atl_qemu_nbd(listener, words, arena);
    tool.grants[0] = (struct atl_tool_grant){atl_confine_option(format, writes), path};
    tool.death_signal = "KILL";
    /* Otherwise each request maps a new buffer, and faults in its pages. */
    const char *const env[] = {"GLIBC_TUNABLES=glibc.malloc.mmap_threshold=16777216:"
                               "glibc.malloc.trim_threshold=67108864:glibc.malloc.hugetlb=1",
                               NULL};
    tool.env = env;

    struct atl_process_options options = atl_tool_options(&tool, arena);
    options.capture = ERRORS_MAX;
    struct compute_vm_helper *server = &mover->servers[mover->server_count++];
    return atl_process_start(atl_task_loop(worker->task), &options, on_helper_ended, server, &server->process,
                             err);
}

enum atl_code compute_vm_mover_open_image(struct compute_vm_mover *mover, Atoll__Backup__V1__ImageDisk *disk,
                                          const char *path, const char *format, struct atl_error *err)
{
    bool writes = strcmp(mover->job->action, "backup") != 0;
    if (strcmp(format, "raw") != 0)
        return start_server(mover, disk, path, format, writes, err);
    const int write_mode = mover->job->in_place ? O_RDWR : O_WRONLY;
    int fd = open(path, (writes ? write_mode : O_RDONLY) | O_CLOEXEC);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", path, strerror(errno));
    pb_backup_image_disk_set_fd(disk, compute_vm_mover_pass(mover, fd));
    off_t end = writes ? (off_t)disk->size_bytes : lseek(fd, 0, SEEK_END);
    if (end <= 0)
        return atl_fail(err, ATL_E_IO, NULL, "'%s' has no size", path);
    disk->size_bytes = (uint64_t)end;
    return ATL_OK;
}

/* --- the running helper --- */

static void show_progress(struct compute_vm_mover *mover, const char *numbers)
{
    char *rest = NULL;
    double done_mib = (double)strtoull(numbers, &rest, 10) / (1 << 20);
    double total_mib = (double)strtoull(rest, NULL, 10) / (1 << 20);
    double share = done_mib < total_mib ? done_mib / total_mib : 1;
    atl_task_progress(mover->worker->task, share, "%.0f of %.0f MiB", done_mib, total_mib);
    if (atl_clock_monotonic() - mover->logged_at < log_period)
        return;
    mover->logged_at = atl_clock_monotonic();
    atl_task_log(mover->worker->task, "%3.0f%% (%.0f of %.0f MiB)", share * 100, done_mib, total_mib);
}

static void handle_line(struct compute_vm_mover *mover, const char *line)
{
    if (atl_text_begins(line, "log "))
        atl_task_log(mover->worker->task, "%s", line + 4);
    else if (atl_text_begins(line, "progress "))
        show_progress(mover, line + 9);
    else if (atl_text_begins(line, "count "))
        mover->read_bytes += strtoull(line + 6, NULL, 10);
    else if (strcmp(line, "ready") == 0)
        mover->is_ready = true;
    else if (strcmp(line, "untouched") == 0)
        mover->is_untouched = true;
}

static void on_output(void *user, unsigned int)
{
    struct compute_vm_mover *mover = user;
    char bytes[LINE_MAX_BYTES];
    ssize_t count = read(mover->output_fd, bytes, sizeof bytes);
    if (count <= 0 && (count == 0 || errno != EINTR))
        atl_watch_free(ATL_STEAL(mover->watch));
    for (ssize_t i = 0; i < count; i++) {
        if (bytes[i] != '\n' && mover->output.length < LINE_MAX_BYTES)
            atl_buf_char(&mover->output, bytes[i]);
        if (bytes[i] == '\n' && mover->output.length > 0) {
            handle_line(mover, mover->output.data);
            atl_buf_reset(&mover->output);
        }
    }
}

enum atl_code compute_vm_mover_start(struct compute_vm_mover *mover, struct atl_error *err)
{
    struct atl_loop *loop = atl_task_loop(mover->worker->task);
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a pipe: %s", strerror(errno));
    ATL_CLOSE_AT_EXIT int far_end = ends[1];
    struct atl_process_options options = compute_vm_mover_options(mover->job, &mover->worker->arena);
    options.stdout_fd = far_end;
    options.pass = mover->fds;
    options.pass_count = mover->fd_count;
    mover->output_fd = ends[0];
    mover->watch = atl_loop_fd(loop, mover->output_fd, ATL_READ, on_output, mover);
    mover->logged_at = atl_clock_monotonic();
    enum atl_code code =
        atl_process_start(loop, &options, on_helper_ended, &mover->main, &mover->main.process, err);
    close_passed(mover);
    return code;
}

static bool has_ended(void *user)
{
    const struct compute_vm_mover *mover = user;
    return mover->main.process == NULL && mover->watch == NULL;
}

/* The failure of a server explains that of the helper. */
static enum atl_code first_error(const struct compute_vm_mover *mover, struct atl_error *err)
{
    const struct atl_error *error = &mover->main.error;
    for (size_t i = 0; i < mover->server_count; i++)
        if (mover->servers[i].error.code != ATL_OK)
            error = &mover->servers[i].error;
    if (error->code == ATL_OK)
        return ATL_OK;
    return atl_fail_at(err, error->code, NULL, mover->job->place->volid, error->text, error->coding);
}

enum atl_code compute_vm_mover_step(struct compute_vm_mover *mover, struct atl_error *err)
{
    struct atl_loop *loop = atl_task_loop(mover->worker->task);
    (void)atl_loop_wait_for(loop, has_ended, mover, 100 * ATL_MS);
    if (mover->main.process == NULL) /* its last lines */
        (void)atl_loop_wait_for(loop, has_ended, mover, ATL_SECOND);
    if (mover->main.process != NULL && atl_task_stopped(mover->worker->task))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    return first_error(mover, err);
}

static bool are_images_closed(void *user)
{
    const struct compute_vm_mover *mover = user;
    for (size_t i = 0; i < mover->server_count; i++)
        if (mover->servers[i].process != NULL)
            return false;
    return true;
}

enum atl_code compute_vm_mover_close_images(struct compute_vm_mover *mover, struct atl_error *err)
{
    if (!atl_loop_wait_for(atl_task_loop(mover->worker->task), are_images_closed, mover, 10 * ATL_MINUTE))
        return atl_fail(err, ATL_E_DEADLINE, NULL, "qemu-nbd does not exit");
    return first_error(mover, err);
}

enum atl_code compute_vm_mover_fill(struct compute_vm_mover *mover, struct atl_error *err)
{
    ATL_TRY(compute_vm_mover_start(mover, err));
    enum atl_code code = ATL_OK;
    while (code == ATL_OK && mover->main.process != NULL) {
        code = compute_vm_mover_step(mover, err);
        compute_crash_at_step(mover->worker->task, "vm-restore-moving");
    }
    return code == ATL_OK ? compute_vm_mover_close_images(mover, err) : code;
}
