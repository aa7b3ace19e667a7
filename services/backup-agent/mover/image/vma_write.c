/* Backs up the disks into a VMA archive. */
#include <errno.h>
#include <string.h>

#include "backup/format/vma.h"
#include "image.h"
#include "io/fs.h"
#include "io/random.h"

struct writer {
    struct backup_image_job *job;
    struct backup_image_stream stream;
    struct atl_vma_header header;
    struct atl_vma_extent extent;
    uint64_t done_bytes;
    uint64_t stored_bytes;
    uint8_t packed[ATL_VMA_EXTENT_MAX];
    uint8_t chunk[BACKUP_IMAGE_CHUNK];
};

static enum atl_code write_bytes(struct writer *writer, const void *bytes, size_t size, struct atl_error *err)
{
    if (atl_write_all(writer->stream.fd, bytes, size))
        return ATL_OK;
    (void)atl_fail(err, ATL_E_IO, NULL, "cannot write the archive: %s", strerror(errno));
    (void)backup_image_stream_close(&writer->stream, err); /* the compressor knows the cause */
    return ATL_E_IO;
}

static struct atl_vma_file text_file(const char *name, const char *text)
{
    return text != NULL ? (struct atl_vma_file){name, (const uint8_t *)text, strlen(text)}
                        : (struct atl_vma_file){0};
}

static enum atl_code write_header(struct writer *writer, struct atl_error *err)
{
    const struct backup_image_job *job = writer->job;
    struct atl_vma_header *header = &writer->header;
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    if (job->disk_count >= ATL_VMA_SLOTS || !atl_random_bytes(header->uuid, sizeof header->uuid))
        return atl_fail(err, ATL_E_INTERNAL, NULL, "cannot build the header of the archive");
    header->time = job->spec->place->time;
    header->files[0] = text_file(BACKUP_IMAGE_CONFIG, job->spec->contents->config);
    header->files[1] = text_file(BACKUP_IMAGE_FIREWALL, job->spec->contents->firewall);
    for (size_t i = 0; i < job->disk_count; i++)
        header->devices[i + 1] =
            (struct atl_vma_device){job->disks[i].spec->device, job->disks[i].spec->size_bytes};
    ATL_TRY(atl_vma_header_write(header, &bytes, err));
    return write_bytes(writer, bytes.data, bytes.length, err);
}

static enum atl_code write_extent(struct writer *writer, struct atl_error *err)
{
    size_t size = writer->extent.data_size;
    if (writer->extent.count == 0)
        return ATL_OK;
    atl_vma_extent_write(&writer->header, &writer->extent, writer->packed);
    writer->extent = (struct atl_vma_extent){0};
    writer->stored_bytes += size;
    return write_bytes(writer, writer->packed, ATL_VMA_EXTENT_HEAD + size, err);
}

static enum atl_code write_chunk(struct writer *writer, size_t index, uint64_t offset, struct atl_error *err)
{
    const struct backup_image_disk *disk = &writer->job->disks[index];
    uint64_t rest = disk->spec->size_bytes - offset;
    size_t size = rest < BACKUP_IMAGE_CHUNK ? (size_t)rest : BACKUP_IMAGE_CHUNK;
    bool is_zero = false;
    memset(writer->chunk + size, 0, BACKUP_IMAGE_CHUNK - size);
    enum atl_code code = backup_image_disk_read(disk, offset, writer->chunk, size, &is_zero, err);
    for (size_t at = 0; code == ATL_OK && at < size; at += ATL_VMA_CLUSTER) {
        atl_vma_extent_add(&writer->extent, writer->packed + ATL_VMA_EXTENT_HEAD, (uint8_t)(index + 1),
                           (uint32_t)((offset + at) / ATL_VMA_CLUSTER), is_zero ? NULL : writer->chunk + at);
        if (writer->extent.count == ATL_VMA_EXTENT_CLUSTERS)
            code = write_extent(writer, err);
    }
    writer->done_bytes += size;
    backup_image_progress(writer->done_bytes, writer->job->total_bytes);
    backup_image_throttle(writer->job, is_zero ? 0 : size);
    return code;
}

static enum atl_code write_disk(struct writer *writer, size_t index, struct atl_error *err)
{
    struct backup_image_disk *disk = &writer->job->disks[index];
    ATL_TRY(backup_image_disk_map(disk, &writer->job->arena, err));
    for (uint64_t at = 0; at < disk->spec->size_bytes; at += BACKUP_IMAGE_CHUNK)
        ATL_TRY(write_chunk(writer, index, at, err));
    return backup_image_disk_release(disk, err);
}

enum atl_code backup_image_vma_write(struct backup_image_job *job, struct atl_error *err)
{
    struct writer *writer = atl_arena_new(&job->arena, struct writer);
    writer->job = job;
    ATL_TRY(backup_image_stream_open(&writer->stream, job, true, err));
    ATL_TRY(write_header(writer, err));
    for (size_t i = 0; i < job->disk_count; i++)
        ATL_TRY(write_disk(writer, i, err));
    ATL_TRY(write_extent(writer, err));
    ATL_TRY(backup_image_stream_close(&writer->stream, err));
    backup_image_count(job->total_bytes);
    backup_image_log("the disks have %.1f MiB, of which %.1f MiB are not zero",
                     (double)job->total_bytes / (1 << 20), (double)writer->stored_bytes / (1 << 20));
    return ATL_OK;
}
