/* The task "volimport": creates a volume from a stream. The volume appears only if the stream is complete. */
#include <endian.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "content/volume_tasks.h"
#include "tools/folder_tar.h"
#include "tools/run.h"

constexpr int HOLE_BYTES = 64 << 10;
constexpr int TAR_END_BYTES = 1024;

static enum atl_code fail_short(struct atl_error *err)
{
    return atl_fail(err, ATL_E_INVALID, NULL, "the stream ends too early");
}

/* Only the last block is short. */
static enum atl_code read_block(struct storage_stream *stream, uint64_t done_bytes, size_t *ret_size,
                                struct atl_error *err)
{
    const ssize_t got = atl_read_all(stream->fd, stream->block, STORAGE_STREAM_BLOCK_BYTES);
    if (got < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the stream: %s", strerror(errno));
    *ret_size = (size_t)got;
    return storage_stream_report(stream, done_bytes, err);
}

static size_t count_last_zeros(const uint8_t *bytes, size_t size)
{
    size_t count = 0;
    if (size > 0 && bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0)
        return size;
    while (count < size && bytes[size - 1 - count] == 0)
        count++;
    return count;
}

/* --- folders --- */

/* An archive that lacks its end mark gets the same error as any other short stream. */
static enum atl_code feed_archive(struct storage_stream *stream, int to, struct atl_error *err)
{
    uint64_t last_zeros = 0;
    size_t size = 1;
    for (uint64_t done = 0; size > 0; done += size) {
        ATL_TRY(read_block(stream, done, &size, err));
        const size_t zeros = count_last_zeros(stream->block, size);
        last_zeros = zeros == size ? last_zeros + zeros : zeros;
        if (!atl_write_all(to, stream->block, size))
            return ATL_OK; /* the result of tar decides */
    }
    return last_zeros >= TAR_END_BYTES ? ATL_OK : fail_short(err);
}

static enum atl_code import_folder(struct storage_stream *stream, const struct storage_slot *slot,
                                   struct atl_error *err)
{
    struct storage_archive *archive = NULL;
    int to = -1;
    ATL_TRY(stream->job->is_foreign
                ? storage_archive_unpack_foreign(slot->fd, stream->job->any_owner, &archive, &to, err)
                : storage_archive_unpack(slot->fd, NULL, &archive, &to, err));
    enum atl_code code = feed_archive(stream, to, err);
    const enum atl_code unpacked = storage_archive_end(&archive, code == ATL_OK ? err : NULL);
    return code == ATL_OK ? unpacked : code;
}

/* --- images --- */

static bool write_block(const struct storage_slot *slot, const uint8_t *bytes, size_t size)
{
    const bool has_holes = slot->device_bytes == 0 || slot->is_zeroed;
    for (size_t at = 0; at < size; at += HOLE_BYTES) {
        const size_t part = size - at < HOLE_BYTES ? size - at : HOLE_BYTES;
        const bool is_hole = has_holes && count_last_zeros(bytes + at, part) == part;
        if (is_hole ? lseek(slot->fd, (off_t)part, SEEK_CUR) < 0 : !atl_write_all(slot->fd, bytes + at, part))
            return false;
    }
    return true;
}

static enum atl_code write_data(struct storage_stream *stream, const struct storage_slot *slot,
                                uint64_t size_bytes, struct atl_error *err)
{
    const bool is_raw = stream->format == STORAGE_RAW;
    uint64_t done = 0;
    stream->meter.total_bytes = is_raw ? size_bytes : 0;
    for (size_t size = 1; size > 0; done += size) {
        ATL_TRY(read_block(stream, done, &size, err));
        if (is_raw && done + size > size_bytes)
            return atl_fail(err, ATL_E_INVALID, NULL, "the stream has more than its %" PRIu64 " bytes",
                            size_bytes);
        if (!write_block(slot, stream->block, size))
            return storage_folder_copy_fail(err, slot->volume.name);
    }
    if (is_raw && done < size_bytes)
        return fail_short(err);
    if (slot->device_bytes == 0 &&
        ftruncate(slot->fd, (off_t)(is_raw ? storage_size_round(done) : done)) != 0)
        return storage_folder_copy_fail(err, slot->volume.name);
    return ATL_OK;
}

/* QEMU would read a backing file from this node. The check finds an image that was cut off. */
static enum atl_code check_image(const struct storage_stream *stream, const struct storage_slot *slot,
                                 struct atl_error *err)
{
    struct storage_image image = {0};
    struct atl_error cause = {0};
    ATL_TRY(storage_read_image(slot->fd, stream->format, &image, err));
    if (image.has_external_files)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the image depends on another file; flatten it with qemu-img convert first");
    const struct atl_qemu_img job = {.command = ATL_IMG_CHECK,
                                     .image = "/proc/self/fd/3",
                                     .format = storage_format_to_text(stream->format)};
    const struct storage_run run = {
        .qemu_img = &job, .fds = &slot->fd, .fd_count = 1, .good_status = ATL_IMG_ONLY_LEAKS};
    if (storage_run(&run, &cause) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "the image is damaged or incomplete: %s", cause.text);
    return ATL_OK;
}

static enum atl_code import_image(struct storage_stream *stream, const struct storage_slot *slot,
                                  uint64_t size_bytes, struct atl_error *err)
{
    if (stream->format != STORAGE_RAW && slot->device_bytes != 0)
        return atl_fail(err, ATL_E_INVALID, "format", "storage '%s' imports only raw+size",
                        slot->volume.storage);
    ATL_TRY(write_data(stream, slot, size_bytes, err));
    return stream->format != STORAGE_RAW ? check_image(stream, slot, err) : ATL_OK;
}

/* --- the volume --- */

static enum atl_code reserve_volume(const struct storage_stream *stream, const char *name,
                                    uint64_t size_bytes, struct storage_slot *ret_slot, struct atl_error *err)
{
    const struct storage_alloc_options options = {
        .vmid = stream->volume.vmid,
        .purpose = stream->format == STORAGE_SUBVOL ? STORAGE_FOR_ROOTDIR : STORAGE_FOR_IMAGES,
        .format = storage_format_to_text(stream->format),
        .name = name,
        .size_bytes = size_bytes};
    struct storage_plan plan;
    const enum atl_code code = storage_plan_alloc(stream->target.storage, &options, &plan, err);
    plan.is_streamed = storage_stream_is_native(stream->job->format);
    return code == ATL_OK ? stream->target.driver->reserve(stream->target.storage, &plan, ret_slot, err)
                          : code;
}

static enum atl_code read_size(const struct storage_stream *stream, uint64_t *ret_bytes,
                               struct atl_error *err)
{
    uint64_t header = 0;
    if (atl_read_all(stream->fd, &header, sizeof header) != sizeof header)
        return fail_short(err);
    *ret_bytes = le64toh(header);
    if (*ret_bytes > STORAGE_SIZE_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the stream does not begin with a size; pvesm export writes such a stream");
    return ATL_OK;
}

static enum atl_code fill_slot(struct storage_stream *stream, const struct storage_slot *slot,
                               uint64_t size_bytes, struct atl_error *err)
{
    ATL_TRY(storage_import_note_draft(stream, slot, err));
    if (storage_stream_is_native(stream->job->format))
        return storage_import_native(stream, slot, err);
    return stream->format == STORAGE_SUBVOL ? import_folder(stream, slot, err)
                                            : import_image(stream, slot, size_bytes, err);
}

static enum atl_code import_volume(struct storage_stream *stream, struct atl_error *err)
{
    const bool is_native = storage_stream_is_native(stream->job->format);
    struct storage_slot slot = {.fd = -1};
    uint64_t size_bytes = 1; /* a native stream determines it */
    enum atl_code code = is_native ? ATL_OK : read_size(stream, &size_bytes, err);
    if (code == ATL_OK)
        code = reserve_volume(stream, stream->volume.file, size_bytes, &slot, err);
    if (code == ATL_E_EXISTS && stream->job->allow_rename)
        code = reserve_volume(stream, NULL, size_bytes, &slot, err);
    if (code != ATL_OK)
        return code;
    const char *volid = storage_volume_to_text(&slot.volume, stream->arena);
    code = fill_slot(stream, &slot, size_bytes, err);
    if (code == ATL_OK)
        code = stream->target.driver->commit(stream->target.storage, &slot, err);
    if (code != ATL_OK) {
        stream->target.driver->discard(stream->target.storage, &slot);
        return code;
    }
    atl_task_log(stream->meter.task, "successfully imported '%s'", volid);
    stream->imported = volid;
    return ATL_OK;
}

enum atl_code storage_import_task(struct atl_task *task, struct atl_error *err)
{
    return storage_stream_run(task, import_volume, err);
}
