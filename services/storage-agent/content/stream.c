/* What the tasks of `pvesm export` and `pvesm import` share; see volume_tasks.h. */
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

#include "atoll/remote/v1/tunnel.msg.h"
#include "content/volume_tasks.h"
#include "drivers/bin.h"
#include "io/handover.h"

enum storage_format storage_stream_format(const char *text)
{
    enum storage_format format = STORAGE_SUBVOL;
    ATL_FREE_AT_EXIT char *name = atl_format("%.*s", (int)strcspn(text, "+"), text);
    return storage_format_from_text(name, &format) && format != STORAGE_TAR ? format : STORAGE_SUBVOL;
}

bool storage_stream_is_native(const char *text)
{
    return strchr(text, '+') == NULL;
}

/* The clean-up of a tunnel that has ended may have missed the volume, so the task removes it again. */
static enum atl_code answer_tunnel(struct storage_stream *stream, enum atl_code code, struct atl_error *err)
{
    auto answer = pb_remote_imported();
    if (code == ATL_OK)
        pb_remote_imported_set_volid(&answer, stream->imported);
    else
        answer.error = err->text;
    uint8_t *bytes = atl_arena_alloc(stream->arena, protobuf_c_message_get_packed_size(&answer.base));
    const size_t size = protobuf_c_message_pack(&answer.base, bytes);
    if (send(stream->command, bytes, size, MSG_NOSIGNAL | MSG_DONTWAIT) >= 0 || code != ATL_OK)
        return code;
    struct storage_volume volume;
    bool existed = false;
    ATL_TRY(storage_volume_parse(stream->imported, NULL, &volume, err));
    ATL_TRY(storage_bin_remove_clones(stream->target.storage, &volume, err));
    ATL_TRY(stream->target.driver->remove(stream->target.storage, &volume, &existed, err));
    return atl_fail(err, ATL_E_CANCELLED, NULL, "the tunnel has ended, so '%s' was removed",
                    stream->imported);
}

enum atl_code storage_stream_run(struct atl_task *task, storage_stream_fn *fn, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_stream stream = {.arena = &arena,
                                    .meter.task = task,
                                    .fd = -1,
                                    .command = -1,
                                    .block = atl_arena_alloc(&arena, STORAGE_STREAM_BLOCK_BYTES)};
    ATL_TRY(ATL_TASK_SPEC(task, atoll__storage__v1__stream_job, &stream.job, err));
    stream.format = storage_stream_format(stream.job->format);
    enum atl_code code = atl_handover_accept(
        atl_handover_path(atl_task_run_dir(task), "storage-agent", atl_task_upid(task), &arena),
        &stream.command, &stream.fd, err);
    if (code == ATL_OK)
        code = storage_volume_parse(stream.job->volid, "volume", &stream.volume, err);
    if (code == ATL_OK)
        code = storage_task_target(task, stream.job->storage_cfg, stream.volume.storage, &arena,
                                   &stream.target, err);
    if (storage_stream_is_native(stream.job->format))
        stream.format = stream.volume.format;
    if (code == ATL_OK)
        code = stream.target.driver->activate(stream.target.storage, err);
    if (code == ATL_OK)
        code = fn(&stream, err);
    if (stream.job->is_foreign && stream.command >= 0)
        code = answer_tunnel(&stream, code, err);
    storage_close_fd(&stream.fd);
    storage_close_fd(&stream.command);
    return code;
}

enum atl_code storage_stream_report(struct storage_stream *stream, uint64_t done_bytes, struct atl_error *err)
{
    if (poll(&(struct pollfd){.fd = stream->command, .events = POLLIN}, 1, 0) > 0)
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the command has ended");
    return storage_meter_report(&stream->meter, done_bytes, err);
}
