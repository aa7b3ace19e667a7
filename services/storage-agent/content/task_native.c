/* The tasks "volexport" and "volimport" for the formats zfs and btrfs: streams of the storage's own program.
 */
#include <errno.h>
#include <string.h>

#include "content/volume_tasks.h"
#include "core/history.h"
#include "drivers/device.h"
#include "transfer/pump.h"

/* Errors: ATL_E_IO, also if the reader has ended. */
static enum atl_code relay(struct storage_stream *stream, int from, int to, struct atl_error *err)
{
    for (uint64_t done = 0;;) {
        const ssize_t got = atl_read_all(from, stream->block, STORAGE_STREAM_BLOCK_BYTES);
        if (got == 0)
            return ATL_OK;
        if (got < 0 || !atl_write_all(to, stream->block, (size_t)got))
            return atl_fail(err, ATL_E_IO, NULL, "cannot %s the stream: %s", got < 0 ? "read" : "write",
                            strerror(errno));
        done += (uint64_t)got;
        ATL_TRY(storage_stream_report(stream, done, err));
    }
}

static enum atl_code export_snapshot(struct storage_stream *stream, const char *snapshot,
                                     struct atl_error *err)
{
    struct storage_pump pump = {.storage = stream->target.storage,
                                .call = {.volume = stream->volume.file,
                                         .snapshot = snapshot,
                                         .with_snapshots = stream->job->with_snapshots}};
    ATL_TRY(storage_pump_start(&pump, ATL_VERB_EXPORT, true, err));
    return storage_pump_end(&pump, relay(stream, pump.fd, stream->fd, err), false, err);
}

enum atl_code storage_export_native(struct storage_stream *stream, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int claim = -1;
    if (stream->job->snapshot != NULL)
        return export_snapshot(stream, stream->job->snapshot, err);
    enum atl_code code = device_begin_move(stream->target.storage, &stream->volume, &claim, err);
    if (code == ATL_OK)
        code = export_snapshot(stream, STORAGE_MOVE_SNAPSHOT, err);
    device_end_move(stream->target.storage, &stream->volume, claim);
    return code;
}

/* The snapshots of the sender's transfers and replicas mean nothing here. */
static enum atl_code drop_snapshots(const struct storage_stream *stream, const char *draft,
                                    struct atl_error *err)
{
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    ATL_TRY(device_describe(stream->target.storage, draft, stream->arena, &found, err));
    for (size_t i = 0; i < found->n_snapshots; i++)
        if (!stream->job->with_snapshots || storage_snapshot_is_hidden(found->snapshots[i]))
            ATL_TRY(device_drop_snapshot(stream->target.storage, draft, found->snapshots[i], err));
    return ATL_OK;
}

enum atl_code storage_import_native(struct storage_stream *stream, const struct storage_slot *slot,
                                    struct atl_error *err)
{
    struct storage_pump pump = {.storage = stream->target.storage,
                                .call = {.volume = slot->temporary,
                                         .snapshot = stream->job->snapshot,
                                         .folder = slot->volume.format == STORAGE_SUBVOL}};
    ATL_TRY(storage_pump_start(&pump, ATL_VERB_IMPORT, false, err));
    enum atl_code code = relay(stream, stream->fd, pump.fd, err);
    code = storage_pump_end(&pump, code, code == ATL_E_IO, err);
    return code == ATL_OK ? drop_snapshots(stream, slot->temporary, err) : code;
}
