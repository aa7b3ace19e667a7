/* Transfers a volume and its snapshots in the storage's own format; see wire.h. */
#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/history.h"
#include "drivers/device.h"
#include "pure/base/fnv.h"
#include "transfer/pump.h"
#include "transfer/wire.h"

static struct storage_pump pump_for(const struct storage_copy *copy, const char *volume,
                                    const struct storage_history *history, size_t index)
{
    return (struct storage_pump){.storage = copy->storage,
                                 .call = {.volume = volume,
                                          .snapshot = history->names[index],
                                          .since = index > 0 ? history->names[index - 1] : NULL}};
}

/* --- sending --- */

static enum atl_code send_history(struct storage_wire *wire, const char *text, struct atl_error *err)
{
    uint64_t length = 0;
    ATL_CLOSE_AT_EXIT int fd = memfd_create("history", MFD_CLOEXEC);
    if (fd < 0 || pwrite(fd, text, strlen(text), 0) != (ssize_t)strlen(text))
        return atl_fail(err, ATL_E_IO, NULL, "cannot list the snapshots: %s", strerror(errno));
    ATL_TRY(storage_wire_send_pipe(wire, fd, &length, err));
    return storage_wire_send_end(wire, length, err);
}

static enum atl_code send_snapshot(struct storage_wire *wire, struct storage_pump *pump,
                                   struct atl_error *err)
{
    const char *since = pump->call.since;
    uint64_t length = 0;
    atomic_store(&wire->copy->sent_snapshots[0], atl_fnv64_text(ATL_FNV64_INIT, pump->call.snapshot));
    atomic_store(&wire->copy->sent_snapshots[1], atl_fnv64_text(ATL_FNV64_INIT, since ?: ""));
    ATL_TRY(storage_pump_start(pump, ATL_VERB_SEND, true, err));
    enum atl_code code =
        storage_pump_end(pump, storage_wire_send_pipe(wire, pump->fd, &length, err), false, err);
    atomic_store(&wire->copy->sent_snapshots[0], 0);
    return code == ATL_OK ? storage_wire_send_end(wire, length, err) : code;
}

static enum atl_code send_snapshots(struct storage_wire *wire, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_copy *copy = wire->copy;
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    struct storage_history history = {0};
    ATL_TRY(device_describe(copy->storage, copy->slot.volume.file, &arena, &found, err));
    ATL_TRY(storage_history_plan(found->snapshots, found->n_snapshots, copy->stream_since, copy->stream_end,
                                 &arena, &history, err));
    wire->expected_bytes = found->used_bytes;
    enum atl_code code = send_history(wire, storage_history_write(&history, &arena), err);
    for (size_t i = history.kept; code == ATL_OK && i < history.count; i++) {
        struct storage_pump pump = pump_for(copy, copy->slot.volume.file, &history, i);
        code = send_snapshot(wire, &pump, err);
    }
    copy->size_bytes = wire->sent;
    return code;
}

enum atl_code storage_wire_send_streams(struct storage_wire *wire, struct atl_error *err)
{
    const struct storage_copy *copy = wire->copy;
    ATL_CLOSE_AT_EXIT int claim = -1;
    if (strcmp(copy->stream_end, STORAGE_MOVE_SNAPSHOT) != 0)
        return send_snapshots(wire, err);
    enum atl_code code = device_begin_move(copy->storage, &copy->slot.volume, &claim, err);
    if (code == ATL_OK)
        code = send_snapshots(wire, err);
    device_end_move(copy->storage, &copy->slot.volume, claim);
    return code;
}

/* --- receiving --- */

static enum atl_code receive_history(struct storage_wire *wire, struct atl_arena *arena,
                                     struct storage_history *ret_history, struct atl_error *err)
{
    uint64_t length = 0;
    ATL_CLOSE_AT_EXIT int fd = memfd_create("history", MFD_CLOEXEC);
    if (fd < 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot store the list of snapshots: %s", strerror(errno));
    wire->sink = fd;
    ATL_TRY(storage_wire_receive(wire, STORAGE_HISTORY_MAX_BYTES, &length, err));
    char *text = atl_arena_array(arena, char, length + 1);
    if (pread(fd, text, length, 0) != (ssize_t)length)
        return atl_fail(err, ATL_E_INVALID, NULL, "received an incomplete list of snapshots");
    return storage_history_read(text, wire->copy->stream_since, wire->copy->stream_end, arena, ret_history,
                                err);
}

/* The source has deleted these, or a run has sent them without committing them. */
static enum atl_code drop_snapshots(const struct storage_copy *copy, const struct storage_history *history,
                                    struct atl_arena *arena, struct atl_error *err)
{
    const Atoll__Storage__V1__WorkerVolume *found = NULL;
    ATL_TRY(device_describe(copy->storage, copy->slot.temporary, arena, &found, err));
    for (size_t i = 0; i < found->n_snapshots; i++)
        if (storage_history_drops(history, found->snapshots[i]))
            ATL_TRY(device_drop_snapshot(copy->storage, copy->slot.temporary, found->snapshots[i], err));
    return ATL_OK;
}

static enum atl_code receive_snapshot(struct storage_wire *wire, struct storage_pump *pump,
                                      struct atl_error *err)
{
    uint64_t length = 0;
    pump->call.folder = wire->copy->slot.volume.format == STORAGE_SUBVOL;
    pump->call.size_bytes = wire->copy->size_bytes;
    ATL_TRY(storage_pump_start(pump, ATL_VERB_RECEIVE, false, err));
    wire->sink = pump->fd;
    enum atl_code code = storage_wire_receive(wire, STORAGE_WIRE_LENGTH_MAX, &length, err);
    return storage_pump_end(pump, code, code == ATL_E_IO, err);
}

enum atl_code storage_wire_receive_streams(struct storage_wire *wire, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct storage_copy *copy = wire->copy;
    struct storage_history history = {0};
    ATL_TRY(receive_history(wire, &arena, &history, err));
    if (history.kept > 0)
        ATL_TRY(drop_snapshots(copy, &history, &arena, err));
    for (size_t i = history.kept; i < history.count; i++) {
        struct storage_pump pump = pump_for(copy, copy->slot.temporary, &history, i);
        ATL_TRY(receive_snapshot(wire, &pump, err));
    }
    if (copy->slot.is_replica)
        return ATL_OK;
    return device_drop_snapshot(copy->storage, copy->slot.temporary, STORAGE_MOVE_SNAPSHOT, err);
}
