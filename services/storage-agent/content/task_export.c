/* The task "volexport": writes a volume as a stream. */
#include <endian.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "content/volume_tasks.h"
#include "pure/codec/json_write.h"
#include "tools/folder_tar.h"
#include "tools/run.h"

static enum atl_code write_out(const struct storage_stream *stream, const void *bytes, size_t size,
                               struct atl_error *err)
{
    return atl_write_all(stream->fd, bytes, size)
               ? ATL_OK
               : atl_fail(err, ATL_E_IO, NULL, "cannot write the stream: %s", strerror(errno));
}

static enum atl_code write_stream(struct storage_stream *stream, uint64_t size_bytes, int from,
                                  struct atl_error *err)
{
    const uint64_t header = htole64(size_bytes);
    ATL_TRY(write_out(stream, &header, sizeof header, err));
    for (uint64_t done = 0;;) {
        const ssize_t got = atl_read_all(from, stream->block, STORAGE_STREAM_BLOCK_BYTES);
        if (got <= 0)
            return got == 0 ? ATL_OK : storage_folder_copy_fail(err, stream->volume.name);
        done += (uint64_t)got;
        ATL_TRY(write_out(stream, stream->block, (size_t)got, err));
        ATL_TRY(storage_stream_report(stream, done, err));
    }
    return ATL_OK;
}

static enum atl_code export_folder(struct storage_stream *stream, int folder, uint64_t size_bytes,
                                   struct atl_error *err)
{
    struct storage_archive *archive = NULL;
    int from = -1;
    ATL_TRY(storage_archive_pack(folder, NULL, &archive, &from, err));
    enum atl_code code = write_stream(stream, size_bytes, from, err);
    const enum atl_code packed = storage_archive_end(&archive, code == ATL_OK ? err : NULL);
    return code == ATL_OK ? packed : code;
}

/* A raw snapshot may have another size than its volume. */
static enum atl_code export_file(struct storage_stream *stream, int from, uint64_t size_bytes,
                                 struct atl_error *err)
{
    const off_t end = lseek(from, 0, SEEK_END);
    if (end < 0 || lseek(from, 0, SEEK_SET) != 0)
        return storage_folder_copy_fail(err, stream->volume.name);
    stream->meter.total_bytes = (uint64_t)end;
    return write_stream(stream, stream->format == STORAGE_RAW ? (uint64_t)end : size_bytes, from, err);
}

/* qemu-img cannot write to a pipe, so a sparse file on the volume's storage takes the data first. */
static enum atl_code convert_to_raw(const struct storage_stream *stream, const struct storage_source *source,
                                    struct storage_slot *slot, struct atl_error *err)
{
    ATL_TRY(stream->target.driver->begin_download(stream->target.storage, slot, err));
    const char *backing =
        source->base_fd < 0
            ? ""
            : atl_json_format(stream->arena,
                              ",'backing':{'driver':'%s','file':{'filename':'/proc/self/fd/5'}}",
                              storage_format_to_text(source->base_format));
    const char *image =
        atl_json_format(stream->arena, "json:{'driver':'%s','file':{'filename':'/proc/self/fd/3'}%s}",
                        storage_format_to_text(stream->volume.format), backing);
    const struct atl_qemu_img job = {.command = ATL_IMG_CONVERT,
                                     .image = image,
                                     .name = source->snapshot,
                                     .target = "/proc/self/fd/4",
                                     .target_format = "raw"};
    const int fds[] = {source->fd, slot->fd, source->base_fd};
    const struct storage_run run = {.qemu_img = &job, .fds = fds, .fd_count = source->base_fd >= 0 ? 3 : 2};
    return storage_run(&run, err);
}

/* The stream must not depend on another file. */
static enum atl_code export_image(struct storage_stream *stream, const struct storage_source *source,
                                  uint64_t size_bytes, struct atl_error *err)
{
    const struct storage_driver *driver = stream->target.driver;
    const bool converts = stream->format != stream->volume.format;
    struct storage_slot slot = {.fd = -1};
    struct storage_image image = {0};
    atomic_uint progress = 0;
    if (stream->format != STORAGE_RAW)
        ATL_TRY(storage_read_image(source->fd, stream->format, &image, err));
    if (!converts && !image.has_external_files)
        return export_file(stream, source->fd, size_bytes, err);
    if (converts ? driver->begin_download == NULL : (source->base_fd < 0 || driver->flatten == NULL))
        return atl_fail(err, ATL_E_INVALID, "format",
                        "cannot export '%s' as %s; copy it to a raw volume first", stream->volume.name,
                        stream->job->format);
    enum atl_code code =
        converts ? convert_to_raw(stream, source, &slot, err)
                 : driver->flatten(stream->target.storage, &stream->volume,
                                   &(const struct storage_folder_copy){.progress = &progress}, &slot, err);
    if (code == ATL_OK)
        code = export_file(stream, slot.fd, size_bytes, err);
    driver->discard(stream->target.storage, &slot);
    return code;
}

/* The agent cannot see the descriptors of a task, so the task's process holds the volume. */
static enum atl_code export_volume(struct storage_stream *stream, struct atl_error *err)
{
    const struct storage_driver *driver = stream->target.driver;
    const struct storage_definition *storage = stream->target.storage;
    struct storage_preparation hold = {
        .snapshot = stream->job->snapshot, .holder_pid = (uint32_t)getpid(), .arena = stream->arena};
    struct storage_source source = {.fd = -1, .base_fd = -1};
    struct storage_info info = {0};
    enum atl_code code = driver->inspect(storage, &stream->volume, &info, err);
    if (code == ATL_OK && storage_stream_is_native(stream->job->format))
        return storage_export_native(stream, err);
    if (code == ATL_OK && stream->volume.is_plain)
        code = driver->prepare(storage, &stream->volume, &hold, err);
    if (code == ATL_OK)
        code = driver->open_source(storage, &stream->volume, stream->job->snapshot, &source, err);
    if (code == ATL_OK)
        code = stream->format == STORAGE_SUBVOL ? export_folder(stream, source.fd, info.size_bytes, err)
                                                : export_image(stream, &source, info.size_bytes, err);
    storage_close_fd(&source.fd);
    storage_close_fd(&source.base_fd);
    return code;
}

enum atl_code storage_export_task(struct atl_task *task, struct atl_error *err)
{
    return storage_stream_run(task, export_volume, err);
}
