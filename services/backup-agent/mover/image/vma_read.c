/* Describes, restores and serves a VMA archive. */
#include <errno.h>
#include <string.h>

#include "atoll/backup/v1/image.msg.h"
#include "backup/vma_image.h"
#include "image.h"
#include "io/fs.h"

struct reader {
    struct backup_image_job *job;
    struct backup_image_stream stream;
    struct atl_vma_header header;
    const struct backup_image_disk *targets[ATL_VMA_SLOTS]; /* NULL: the device is skipped */
};

/* *ret_end, if given, reports an end before the first byte, which is then no error. */
static enum atl_code read_bytes(struct reader *reader, void *bytes, size_t size, bool *ret_end,
                                struct atl_error *err)
{
    ssize_t count = atl_read_all(reader->stream.fd, bytes, size);
    if (count < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the archive: %s", strerror(errno));
    if ((size_t)count == size)
        return ATL_OK;
    enum atl_code code = backup_image_stream_close(&reader->stream, err); /* verifies the checksum */
    if (code == ATL_OK && (count > 0 || ret_end == NULL))
        return atl_fail(err, ATL_E_INVALID, NULL, "the archive is incomplete");
    if (ret_end != NULL)
        *ret_end = true;
    return code;
}

static enum atl_code open_reader(struct backup_image_job *job, struct reader **ret_reader,
                                 struct atl_error *err)
{
    struct reader *reader = *ret_reader = atl_arena_new(&job->arena, struct reader);
    uint8_t prefix[ATL_VMA_PREFIX];
    size_t size = 0;
    reader->job = job;
    ATL_TRY(backup_image_stream_open(&reader->stream, job, false, err));
    ATL_TRY(read_bytes(reader, prefix, sizeof prefix, NULL, err));
    ATL_TRY(atl_vma_header_size(prefix, &size, err));
    uint8_t *bytes = memcpy(atl_arena_alloc(&job->arena, size), prefix, sizeof prefix);
    ATL_TRY(read_bytes(reader, bytes + sizeof prefix, size - sizeof prefix, NULL, err));
    return atl_vma_header_read(bytes, size, &reader->header, err);
}

static char *find_text(const struct atl_vma_header *header, const char *name, struct atl_arena *arena)
{
    for (const struct atl_vma_file *file = header->files; file < header->files + ATL_VMA_SLOTS; file++)
        if (file->name != NULL && strcmp(file->name, name) == 0)
            return atl_arena_strndup(arena, (const char *)file->data,
                                     strnlen((const char *)file->data, file->size));
    return NULL;
}

enum atl_code backup_image_vma_describe(struct backup_image_job *job,
                                        Atoll__Backup__V1__ImageContents *contents, struct atl_error *err)
{
    struct reader *reader = NULL;
    size_t capacity = 0;
    ATL_TRY(open_reader(job, &reader, err));
    contents->config = find_text(&reader->header, BACKUP_IMAGE_CONFIG, &job->arena);
    contents->firewall = find_text(&reader->header, BACKUP_IMAGE_FIREWALL, &job->arena);
    for (size_t i = 1; i < ATL_VMA_SLOTS; i++) {
        const struct atl_vma_device *device = &reader->header.devices[i];
        if (device->name == NULL)
            continue;
        auto disk = pb_backup_image_disk_new(&job->arena);
        disk->device = atl_arena_strdup(&job->arena, device->name);
        disk->size_bytes = device->size_bytes;
        pb_backup_image_contents_add_disk(contents, &job->arena, &capacity, disk);
    }
    return ATL_OK;
}

static enum atl_code find_device(const struct atl_vma_header *header, const struct backup_image_disk *disk,
                                 unsigned int *ret_id, struct atl_error *err)
{
    *ret_id = atl_vma_find_device(header, disk->spec->device);
    if (*ret_id == 0 || header->devices[*ret_id].size_bytes != disk->spec->size_bytes)
        return atl_fail(err, ATL_E_CONFLICT, NULL, "%s has changed in the archive", disk->spec->device);
    return ATL_OK;
}

/* --- restore --- */

/* Blocks that follow each other both in the extent and on the disk. */
struct run {
    const struct backup_image_disk *disk;
    uint64_t offset;
    const uint8_t *data;
    size_t size;
};

static enum atl_code write_run(const struct run *run, struct atl_error *err)
{
    if (run->disk == NULL || run->offset >= run->disk->spec->size_bytes)
        return ATL_OK;
    uint64_t rest = run->disk->spec->size_bytes - run->offset;
    return backup_image_disk_write(run->disk, run->offset, run->data,
                                   run->size < rest ? run->size : (size_t)rest, err);
}

static enum atl_code write_extent(const struct reader *reader, const struct atl_vma_extent *extent,
                                  const uint8_t *data, struct atl_error *err)
{
    constexpr int BLOCKS = ATL_VMA_CLUSTER / ATL_VMA_BLOCK;
    struct run run = {0};
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < extent->count * BLOCKS; i++) {
        const struct atl_vma_cluster *cluster = &extent->clusters[i / BLOCKS];
        uint64_t offset = (uint64_t)cluster->number * ATL_VMA_CLUSTER + i % BLOCKS * ATL_VMA_BLOCK;
        if ((cluster->mask >> i % BLOCKS & 1U) == 0)
            continue;
        if (run.disk != reader->targets[cluster->device] || run.offset + run.size != offset) {
            code = write_run(&run, err);
            run = (struct run){reader->targets[cluster->device], offset, data, 0};
        }
        run.size += ATL_VMA_BLOCK;
        data += ATL_VMA_BLOCK;
    }
    return code == ATL_OK ? write_run(&run, err) : code;
}

static enum atl_code restore_extents(struct reader *reader, struct atl_error *err)
{
    ATL_CLEANUP(atl_vma_coverage_done) struct atl_vma_coverage coverage = {0};
    uint8_t *bytes = atl_arena_alloc(&reader->job->arena, ATL_VMA_EXTENT_MAX);
    uint64_t done_bytes = 0;
    uint64_t total_bytes = 0;
    for (size_t i = 1; i < ATL_VMA_SLOTS; i++)
        total_bytes += atl_vma_cluster_count(&reader->header.devices[i]) * ATL_VMA_CLUSTER;
    for (;;) {
        struct atl_vma_extent extent = {0};
        bool is_end = false;
        ATL_TRY(read_bytes(reader, bytes, ATL_VMA_EXTENT_HEAD, &is_end, err));
        if (is_end)
            return atl_vma_coverage_check(&coverage, &reader->header, err);
        ATL_TRY(atl_vma_extent_read(&reader->header, bytes, &extent, err));
        ATL_TRY(atl_vma_coverage_add(&coverage, &reader->header, &extent, err));
        ATL_TRY(read_bytes(reader, bytes, extent.data_size, NULL, err));
        ATL_TRY(write_extent(reader, &extent, bytes, err));
        done_bytes += extent.count * ATL_VMA_CLUSTER;
        backup_image_progress(done_bytes, total_bytes);
        backup_image_throttle(reader->job, extent.data_size);
    }
}

enum atl_code backup_image_vma_restore(struct backup_image_job *job, struct atl_error *err)
{
    struct reader *reader = NULL;
    ATL_TRY(open_reader(job, &reader, err));
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < job->disk_count; i++) {
        unsigned int id = 0;
        code = find_device(&reader->header, &job->disks[i], &id, err);
        reader->targets[id] = &job->disks[i];
    }
    if (code == ATL_OK)
        code = restore_extents(reader, err);
    for (size_t i = 0; code == ATL_OK && i < job->disk_count; i++)
        code = backup_image_disk_flush(&job->disks[i], err);
    return code;
}

/* --- serve --- */

struct served {
    struct atl_vma_image *image;
    unsigned int *ids;
};

static enum atl_code read_served(void *context, size_t disk, uint64_t offset, void *data, size_t size,
                                 struct atl_error *err)
{
    const struct served *served = context;
    return atl_vma_image_read(served->image, served->ids[disk], offset, data, size, err);
}

static uint64_t find_cluster(void *context, size_t disk, uint64_t offset, bool *ret_is_hole)
{
    const struct served *served = context;
    *ret_is_hole = atl_vma_image_is_hole(served->image, served->ids[disk], offset);
    return (offset / ATL_VMA_CLUSTER + 1) * ATL_VMA_CLUSTER;
}

enum atl_code backup_image_vma_serve(struct backup_image_job *job, struct atl_error *err)
{
    struct served *served = atl_arena_new(&job->arena, struct served);
    served->ids = atl_arena_array(&job->arena, unsigned int, job->disk_count + 1);
    ATL_TRY(atl_vma_image_open(job->archive, &served->image, err));
    for (size_t i = 0; i < job->disk_count; i++)
        ATL_TRY(find_device(atl_vma_image_header(served->image), &job->disks[i], &served->ids[i], err));
    return backup_image_serve(job, read_served, find_cluster, served, err);
}
