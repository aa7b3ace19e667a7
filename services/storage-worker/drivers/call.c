/* What all drivers need: replies, programs and private files. */
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/storage/v1/worker.atl.h"
#include "core/mounts.h"
#include "drivers/driver.h"
#include "io/fs.h"
#include "io/process.h"
#include "io/thread.h"
#include "io/wait.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/formats/lines.h"

constexpr atl_ns REPORT_PERIOD = ATL_SECOND;

static pthread_mutex_t output_lock = PTHREAD_MUTEX_INITIALIZER;
static bool has_replied;
static atl_ns reported_at;
static double reported_share;
static _Atomic atl_ns expected_until;

/* The caller has the lock. If the agent has given up, the driver still finishes its work. */
static void write_line(const Atoll__Storage__V1__WorkerReply *reply)
{
    ATL_BUF_AT_EXIT struct atl_buf line = {0};
    atl_json_encode(&atl_msg_storage_v1_WorkerReply, &reply->base, &line, NULL);
    atl_buf_char(&line, '\n');
    (void)atl_write_all(STDOUT_FILENO, line.data, line.length);
}

void worker_send(const Atoll__Storage__V1__WorkerReply *reply)
{
    (void)pthread_mutex_lock(&output_lock);
    write_line(reply);
    has_replied = true;
    (void)pthread_mutex_unlock(&output_lock);
}

void worker_restart_progress(void)
{
    if (atomic_load(&expected_until) != 0)
        worker_expect(0);
    (void)pthread_mutex_lock(&output_lock);
    has_replied = false;
    reported_share = 0;
    (void)pthread_mutex_unlock(&output_lock);
}

void worker_progress(double share)
{
    auto reply = pb_storage_worker_reply();
    const atl_ns now = atl_clock_monotonic();
    (void)pthread_mutex_lock(&output_lock);
    reported_share = share > reported_share ? share : reported_share;
    pb_storage_worker_reply_set_progress(&reply, reported_share);
    if (!has_replied && now - reported_at >= REPORT_PERIOD) {
        write_line(&reply);
        reported_at = now;
    }
    (void)pthread_mutex_unlock(&output_lock);
}

static void *keep_alive(void *)
{
    while (atl_wait_sleep(REPORT_PERIOD, NULL))
        if (atl_clock_monotonic() < atomic_load(&expected_until))
            worker_progress(0);
    return NULL;
}

void worker_expect(atl_ns time)
{
    pthread_t thread;
    if (atomic_exchange(&expected_until, atl_clock_monotonic() + time) == 0 &&
        atl_thread_start(&thread, keep_alive, NULL) == 0)
        (void)pthread_detach(thread);
}

/* --- programs --- */

enum atl_code worker_run(struct worker_call *call, const struct atl_tool *tool, char **ret_output,
                         struct atl_error *err)
{
    struct atl_error cause = {0};
    struct atl_tool own = *tool;
    own.quotes_cause_alone = true;
    if (own.stdin_fd == 0 && own.input == NULL)
        own.stdin_fd = call->lock; /* lvm closes all descriptors but its input */

    worker_expect(tool->timeout != 0 ? tool->timeout : INT64_MAX / 4);
    const enum atl_code code = atl_tool_run(&own, call->arena, ret_output, &cause);
    worker_expect(0);
    return code == ATL_OK ? code : atl_fail_as(err, ATL_E_IO, NULL, cause.text, cause.coding);
}

enum atl_code worker_scan(struct worker_call *call, const struct atl_tool *tool, enum worker_listing listing,
                          struct atl_error *err)
{
    char *output = NULL;
    ATL_TRY(worker_run(call, tool, &output, err));
    worker_findings_read(listing, output, call->arena, call->out);
    return ATL_OK;
}

/* --- files --- */

char *worker_private_path(const struct worker_call *call, const char *folder, const char *name)
{
    const char *path = atl_arena_format(call->arena, "%s/%s", call->run_dir, folder);
    (void)mkdir(path, 0700); /* the use of the file reports a failure */
    return atl_arena_format(call->arena, "%s/%s", path, name);
}

enum atl_code worker_write_secret(const struct worker_call *call, const char *ending, const char *text,
                                  const char **ret_path, struct atl_error *err)
{
    const char *path = worker_private_path(call, "secrets",
                                           atl_arena_format(call->arena, "%s:%s", call->in->storage, ending));
    const struct atl_fs_replace_options options = {
        .temporary = atl_arena_format(call->arena, "%s.%d", path, getpid())};
    *ret_path = path;
    return atl_fs_replace(path, text, strlen(text), &options, err);
}

const char *worker_read_attribute(const struct worker_call *call, const char *folder, const char *name)
{
    char text[512];
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", folder, name);
    (void)atl_fs_read_text(path, text, sizeof text, NULL, NULL); /* or it is empty */
    return atl_arena_strndup(call->arena, text, strcspn(text, "\n"));
}

const char *worker_find_mount(const struct worker_call *call, const char *path)
{
    ATL_BUF_AT_EXIT struct atl_buf table = {0};
    if (atl_fs_read("/proc/self/mounts", ATL_PROCESS_CAPTURE_MAX, NULL, &table, NULL) != ATL_OK)
        return NULL;
    return worker_mounts_find(table.data, path, call->arena);
}

/* --- replies --- */

Atoll__Storage__V1__WorkerVolume *worker_add_volume(struct worker_call *call, const char *name,
                                                    uint64_t size_bytes)
{
    auto volume = pb_storage_worker_volume_new(call->arena);
    pb_storage_worker_volume_copy_name(volume, call->arena, name);
    pb_storage_worker_volume_set_size_bytes(volume, size_bytes);
    pb_storage_worker_reply_add_volumes(call->out, call->arena, &call->volume_capacity, volume);
    return volume;
}

enum atl_code worker_require(const char *value, const char *setting, struct atl_error *err)
{
    return value != NULL ? ATL_OK
                         : atl_fail(err, ATL_E_INVALID, setting, "the setting '%s' is missing", setting);
}

enum atl_code worker_fail_stream_kind(const struct worker_call *call, struct atl_error *err)
{
    return atl_fail(err, ATL_E_INVALID, NULL, "the stream holds %s",
                    call->in->folder ? "a disk; give it a name that begins with vm-"
                                     : "a folder; give it a name that begins with subvol-");
}
