/* Writes, describes, restores and serves a snapshot in a store. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/backup/v1/image.msg.h"
#include "backup/compare.h"
#include "backup/place.h"
#include "backup/reader.h"
#include "backup/writer.h"
#include "image.h"
#include "io/fs.h"

#define CONFIG_BLOB   BACKUP_IMAGE_CONFIG ".blob"
#define FIREWALL_BLOB "fw.conf.blob"
#define IMAGE_ENDING  ".img.fidx"

static_assert((int)BACKUP_IMAGE_CHUNK == (int)ATL_PBS_CHUNK_BYTES, "the flags of a disk describe chunks");

struct transfer {
    const struct backup_image_job *job;
    const struct backup_image_disk *disk;
    uint64_t before_bytes;           /* of the disks that are complete */
    double first_share, later_share; /* of the job's work: before and after this pass over the disks */
    _Atomic uint64_t written_bytes;
};

static const char *index_name(struct backup_image_job *job, const struct backup_image_disk *disk)
{
    return atl_arena_format(&job->arena, "%s" IMAGE_ENDING, disk->spec->device);
}

static bool on_progress(void *context, const struct atl_pbs_progress *progress)
{
    const struct transfer *transfer = context;
    double share =
        progress->total_bytes > 0 ? (double)progress->done_bytes / (double)progress->total_bytes : 1;
    const double total = (double)transfer->job->total_bytes;
    const double in_pass = (double)transfer->before_bytes + share * (double)transfer->disk->spec->size_bytes;
    backup_image_progress((uint64_t)(transfer->first_share * total +
                                     in_pass * (1 - transfer->first_share - transfer->later_share)),
                          transfer->job->total_bytes);
    return true;
}

static double mib(uint64_t bytes)
{
    return (double)bytes / (1 << 20);
}

/* --- backup --- */

static enum atl_code read_chunk(void *context, uint64_t offset, void *data, size_t size, bool *ret_zero,
                                struct atl_error *err)
{
    return backup_image_disk_read(((const struct transfer *)context)->disk, offset, data, size, ret_zero,
                                  err);
}

/* The disk, and the previous backup that its bitmap refers to. */
struct tail {
    const struct backup_image_disk *disk;
    const struct atl_pbs_index *previous;
    const struct atl_pbs_key *key;
    const bool *dirty;
};

/*
 * Shrinking an image and growing it again erases its end, and marks nothing in the bitmap. So this reads the
 * last chunk that is not dirty and has data in the previous backup. A cut that erases any such data also
 * erases that of this chunk. Errors: CONFLICT the chunk differs.
 */
static enum atl_code check_tail(const struct tail *tail, struct atl_error *err)
{
    const struct atl_pbs_index *index = tail->previous;
    ATL_FREE_AT_EXIT uint8_t *data = atl_alloc0(BACKUP_IMAGE_CHUNK);
    struct atl_pbs_digest zeros = {0};
    size_t zeros_size = 0;
    for (size_t i = index->count; i-- > 0;) {
        const size_t size = atl_pbs_index_length(index, i);
        if (size != zeros_size)
            zeros = atl_pbs_digest_of(tail->key, data, size);
        zeros_size = size;
        if (tail->dirty[i] || atl_pbs_digest_equal(&zeros, &index->digests[i]))
            continue;
        ATL_TRY(backup_image_disk_peek(tail->disk, atl_pbs_index_start(index, i), data, size, err));
        const struct atl_pbs_digest digest = atl_pbs_digest_of(tail->key, data, size);
        return atl_pbs_digest_equal(&digest, &index->digests[i]) ? ATL_OK : ATL_E_CONFLICT;
    }
    return ATL_OK;
}

/* Sets image->dirty if the disk has a bitmap that describes its changes since the previous backup. */
static enum atl_code find_changes(struct backup_image_job *job, struct atl_pbs_backup *backup,
                                  struct tail *tail, struct atl_pbs_image *image, struct atl_error *err)
{
    const struct atl_pbs_manifest *previous = atl_pbs_backup_previous(backup);
    if (tail->disk->spec->bitmap == NULL || previous == NULL || previous->snapshot.time != image->dirty_since)
        return ATL_OK;
    enum atl_code code = atl_pbs_backup_previous_index(backup, image->name, &tail->previous, err);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code;
    if (tail->previous->size != image->size || tail->previous->chunk_size != ATL_PBS_CHUNK_BYTES)
        return ATL_OK;
    code = backup_image_disk_changes(tail->disk, &job->arena, &tail->dirty, err);
    if (code == ATL_OK)
        code = check_tail(tail, err);
    if (code == ATL_OK)
        image->dirty = tail->dirty;
    if (code != ATL_E_CONFLICT)
        return code;
    backup_image_log("%s: the disk has changes that its bitmap lacks, as after shrinking the image",
                     tail->disk->spec->device);
    return ATL_OK;
}

static enum atl_code write_image(struct backup_image_job *job, struct atl_pbs_backup *backup,
                                 const struct atl_pbs_key *key, struct backup_image_disk *disk,
                                 uint64_t before_bytes, struct atl_error *err)
{
    struct transfer transfer = {.job = job, .disk = disk, .before_bytes = before_bytes};
    struct atl_pbs_written written = {0};
    struct atl_pbs_image image = {.name = index_name(job, disk),
                                  .size = disk->spec->size_bytes,
                                  .read = read_chunk,
                                  .dirty_since = disk->spec->base_time,
                                  .progress = on_progress,
                                  .context = &transfer};
    ATL_TRY(find_changes(job, backup, &(struct tail){.disk = disk, .key = key}, &image, err));
    if (image.dirty == NULL)
        ATL_TRY(backup_image_disk_map(disk, &job->arena, err));
    ATL_TRY(atl_pbs_backup_add_image(backup, &image, &written, err));
    ATL_TRY(backup_image_disk_release(disk, err));
    backup_image_count(written.progress.done_bytes);
    backup_image_log("%s: %s, read %.1f of %.1f MiB, sent %.1f MiB", disk->spec->device,
                     written.incremental ? "incremental" : "full", mib(written.progress.done_bytes),
                     mib(image.size), mib(written.progress.transferred_bytes));
    return ATL_OK;
}

static enum atl_code add_text(struct atl_pbs_backup *backup, const char *name, const char *text,
                              struct atl_error *err)
{
    return text != NULL ? atl_pbs_backup_add_blob(backup, name, text, strlen(text), err) : ATL_OK;
}

enum atl_code backup_image_store_write(struct backup_image_job *job, struct atl_error *err)
{
    ATL_PBS_PLACE_AT_EXIT struct atl_pbs_place place = {0};
    struct atl_pbs_backup *backup = NULL;
    uint64_t done_bytes = 0;
    enum atl_code code = atl_pbs_place_init(&place, job->spec->place, err);
    const struct atl_pbs_backup_options options = {.key = place.key,
                                                   .master_pubkey =
                                                       job->spec->place->repository->master_pubkey,
                                                   .limit_bytes_per_second = job->spec->limit_kib_s * 1024,
                                                   .threads = job->spec->workers,
                                                   .sends_all = job->spec->read_all};
    if (code == ATL_OK)
        code = atl_pbs_backup_begin(place.client, &place.snapshot, &options, &backup, err);
    if (code == ATL_OK)
        atl_pbs_backup_note_identity(backup, job->spec->contents->config);
    if (code == ATL_OK)
        code = add_text(backup, CONFIG_BLOB, job->spec->contents->config, err);
    if (code == ATL_OK)
        code = add_text(backup, FIREWALL_BLOB, job->spec->contents->firewall, err);
    for (size_t i = 0; code == ATL_OK && i < job->disk_count; i++) {
        code = write_image(job, backup, place.key, &job->disks[i], done_bytes, err);
        done_bytes += job->disks[i].spec->size_bytes;
    }
    if (code == ATL_OK)
        code = atl_pbs_backup_finish(backup, err);
    atl_pbs_backup_free(backup);
    return code;
}

/* --- reading; the reader lives until the process ends --- */

static enum atl_code open_reader(struct backup_image_job *job, struct atl_pbs_reader **ret_reader,
                                 struct atl_error *err)
{
    struct atl_pbs_place *place = atl_arena_new(&job->arena, struct atl_pbs_place);
    ATL_TRY(atl_pbs_place_init(place, job->spec->place, err));
    ATL_TRY(atl_pbs_reader_open(place->client, &place->snapshot, place->key, ret_reader, err));
    for (size_t i = 0; i < job->disk_count; i++) {
        const char *name = index_name(job, &job->disks[i]);
        const struct atl_pbs_file *file = atl_pbs_manifest_find(atl_pbs_reader_manifest(*ret_reader), name);
        if (file == NULL || file->size != job->disks[i].spec->size_bytes)
            return atl_fail(err, ATL_E_CONFLICT, NULL, "%s has changed in the snapshot", name);
    }
    return ATL_OK;
}

static enum atl_code read_text(struct atl_pbs_reader *reader, const char *name, struct atl_arena *arena,
                               char **ret_text, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (atl_pbs_manifest_find(atl_pbs_reader_manifest(reader), name) == NULL)
        return ATL_OK;
    enum atl_code code = atl_pbs_reader_get_blob(reader, name, &text, err);
    if (code == ATL_OK && text.length > BACKUP_IMAGE_TEXT_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "%s is too large", name);
    *ret_text = atl_arena_strdup(arena, code == ATL_OK && text.length > 0 ? text.data : "");
    return code;
}

enum atl_code backup_image_store_describe(struct backup_image_job *job,
                                          Atoll__Backup__V1__ImageContents *contents, struct atl_error *err)
{
    struct atl_pbs_reader *reader = NULL;
    size_t capacity = 0;
    ATL_TRY(open_reader(job, &reader, err));
    ATL_TRY(read_text(reader, CONFIG_BLOB, &job->arena, &contents->config, err));
    ATL_TRY(read_text(reader, FIREWALL_BLOB, &job->arena, &contents->firewall, err));
    const struct atl_pbs_manifest *manifest = atl_pbs_reader_manifest(reader);
    for (size_t i = 0; i < manifest->file_count; i++) {
        const struct atl_pbs_file *file = &manifest->files[i];
        const char *ending = strstr(file->name, IMAGE_ENDING);
        if (ending == NULL || strcmp(ending, IMAGE_ENDING) != 0)
            continue;
        auto disk = pb_backup_image_disk_new(&job->arena);
        disk->device = atl_arena_strndup(&job->arena, file->name, (size_t)(ending - file->name));
        disk->size_bytes = file->size;
        pb_backup_image_contents_add_disk(contents, &job->arena, &capacity, disk);
    }
    return ATL_OK;
}

static enum atl_code write_chunk(void *context, uint64_t offset, const void *data, size_t size,
                                 struct atl_error *err)
{
    struct transfer *transfer = context;
    const struct backup_image_disk *disk = transfer->disk;
    if (offset + size > disk->spec->size_bytes)
        return atl_fail(err, ATL_E_INVALID, NULL, "%s is larger than the manifest says", disk->spec->device);
    if (transfer->job->spec->in_place)
        ATL_TRY(backup_image_disk_overwrite(disk, offset, data, size, err));
    else if (data != NULL)
        ATL_TRY(backup_image_disk_write(disk, offset, data, size, err));
    if (data != NULL && atl_fs_is_flush_due(&transfer->written_bytes, size))
        ATL_TRY(backup_image_disk_flush(disk, err));
    return ATL_OK;
}

/* The snapshot of another program may have chunks of another size. */
static enum atl_code read_present(void *context, uint64_t offset, void *data, size_t size, bool *ret_zero,
                                  struct atl_error *err)
{
    const struct backup_image_disk *disk = ((const struct transfer *)context)->disk;
    if (offset + size > disk->spec->size_bytes)
        return atl_fail(err, ATL_E_INVALID, NULL, "%s is larger than the manifest says", disk->spec->device);
    *ret_zero = offset % BACKUP_IMAGE_CHUNK + size <= BACKUP_IMAGE_CHUNK &&
                !disk->has_data[offset / BACKUP_IMAGE_CHUNK];
    if (*ret_zero)
        return ATL_OK;
    ATL_TRY(backup_image_disk_peek(disk, offset, data, size, err));
    if (disk->nbd == NULL)
        (void)posix_fadvise(disk->spec->fd, (off_t)offset, (off_t)size, POSIX_FADV_DONTNEED);
    const uint8_t *bytes = data; /* a device reports no holes, and this test is faster than a digest */
    *ret_zero = bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0;
    return ATL_OK;
}

static enum atl_code compare_with_base(const struct backup_image_job *job, struct atl_pbs_reader *reader,
                                       const char *name, bool **ret_differs, struct atl_error *err)
{
    ATL_PBS_PLACE_AT_EXIT struct atl_pbs_place place = {0};
    struct atl_pbs_reader *present = NULL;
    ATL_TRY(atl_pbs_place_init(&place, job->spec->present, err));
    ATL_TRY(atl_pbs_reader_open(place.client, &place.snapshot, place.key, &present, err));
    const enum atl_code code = atl_pbs_compare_snapshots(reader, present, name, ret_differs, err);
    atl_pbs_reader_free(present);
    return code;
}

static enum atl_code find_differences(struct backup_image_job *job, struct atl_pbs_reader *reader,
                                      struct backup_image_disk *disk, struct transfer *transfer,
                                      bool **ret_differs, struct atl_error *err)
{
    const struct atl_pbs_comparison comparison = {
        .name = index_name(job, disk), .read = read_present, .progress = on_progress, .context = transfer};
    if (job->spec->present != NULL) {
        struct atl_error error = {0};
        if (compare_with_base(job, reader, comparison.name, ret_differs, &error) == ATL_OK) {
            backup_image_log("%s: compared the backup with '%s'", disk->spec->device,
                             job->spec->present->volid);
            return ATL_OK;
        }
        backup_image_log("%s: ignoring in-place-base: %s", disk->spec->device, error.text);
    }
    backup_image_log("%s: comparing the disk with the backup", disk->spec->device);
    if (disk->nbd == NULL) /* another node may have written to a shared disk */
        (void)posix_fadvise(disk->spec->fd, 0, 0, POSIX_FADV_DONTNEED);
    ATL_TRY(backup_image_disk_map(disk, &job->arena, err));
    return atl_pbs_compare_disk(reader, &comparison, ret_differs, err);
}

/* Finds the chunks that a disk lacks, and checks that the backup can deliver them. */
static enum atl_code check_differences(struct backup_image_job *job, struct atl_pbs_reader *reader,
                                       struct transfer *transfer, struct backup_image_disk *disk,
                                       bool **ret_differs, struct atl_error *err)
{
    ATL_TRY(find_differences(job, reader, disk, transfer, ret_differs, err));
    const struct atl_pbs_restore check = {.name = index_name(job, disk),
                                          .wanted = *ret_differs,
                                          .limit_bytes_per_second = job->spec->limit_kib_s * 1024};
    backup_image_log("%s: checking the chunks that differ", disk->spec->device);
    return atl_pbs_reader_restore(reader, &check, NULL, err);
}

/* differs NULL: all chunks. */
static enum atl_code restore_image(struct backup_image_job *job, struct atl_pbs_reader *reader,
                                   struct transfer *transfer, const bool *differs, struct atl_error *err)
{
    const struct backup_image_disk *disk = transfer->disk;
    struct atl_pbs_progress progress = {0};
    const struct atl_pbs_restore restore = {.name = index_name(job, disk),
                                            .write = write_chunk,
                                            .wanted = differs,
                                            .limit_bytes_per_second = job->spec->limit_kib_s * 1024,
                                            .progress = on_progress,
                                            .context = transfer};
    if (disk->nbd == NULL)
        atl_fs_bypass_cache(disk->spec->fd);
    ATL_TRY(atl_pbs_reader_restore(reader, &restore, &progress, err));
    ATL_TRY(backup_image_disk_flush(disk, err));
    backup_image_log("%s: fetched %" PRIu64 " bytes of %" PRIu64 " (%" PRIu64 " as stored)",
                     disk->spec->device, progress.done_bytes - progress.zero_bytes - progress.reused_bytes,
                     disk->spec->size_bytes, progress.transferred_bytes);
    return ATL_OK;
}

enum atl_code backup_image_store_restore(struct backup_image_job *job, struct atl_error *err)
{
    const bool is_in_place = job->spec->in_place;
    bool **differs = atl_arena_array(&job->arena, bool *, job->disk_count + 1);
    struct atl_pbs_reader *reader = NULL;
    enum atl_code code = open_reader(job, &reader, err);
    for (uint64_t i = 0, done_bytes = 0; code == ATL_OK && is_in_place && i < job->disk_count; i++) {
        struct transfer transfer = {
            .job = job, .disk = &job->disks[i], .before_bytes = done_bytes, .later_share = 0.5};
        code = check_differences(job, reader, &transfer, &job->disks[i], &differs[i], err);
        done_bytes += job->disks[i].spec->size_bytes;
    }
    if (code != ATL_OK && is_in_place)
        backup_image_report_untouched();
    for (uint64_t i = 0, done_bytes = 0; code == ATL_OK && i < job->disk_count; i++) {
        struct transfer transfer = {.job = job,
                                    .disk = &job->disks[i],
                                    .before_bytes = done_bytes,
                                    .first_share = is_in_place ? 0.5 : 0};
        code = restore_image(job, reader, &transfer, differs[i], err);
        done_bytes += job->disks[i].spec->size_bytes;
    }
    for (size_t i = 0; i < job->disk_count; i++)
        free(differs[i]);
    return code;
}

static enum atl_code read_view(void *context, size_t disk, uint64_t offset, void *data, size_t size,
                               struct atl_error *err)
{
    return atl_pbs_view_read(((struct atl_pbs_view **)context)[disk], offset, data, size, err);
}

static uint64_t find_chunk(void *context, size_t disk, uint64_t offset, bool *ret_is_hole)
{
    const struct atl_pbs_view *view = ((struct atl_pbs_view **)context)[disk];
    const struct atl_pbs_index *index = atl_pbs_view_index(view);
    if (offset >= index->size) { /* the read reports it */
        *ret_is_hole = false;
        return UINT64_MAX;
    }
    const size_t position = atl_pbs_index_find(index, offset);
    *ret_is_hole = atl_pbs_view_is_hole(view, position);
    return atl_pbs_index_start(index, position) + atl_pbs_index_length(index, position);
}

enum atl_code backup_image_store_serve(struct backup_image_job *job, struct atl_error *err)
{
    static const struct atl_pbs_view_options options = {.cache_chunks = 32, .read_ahead = 4};
    struct atl_pbs_reader *reader = NULL;
    struct atl_pbs_view **views = atl_arena_array(&job->arena, struct atl_pbs_view *, job->disk_count + 1);
    ATL_TRY(open_reader(job, &reader, err));
    for (size_t i = 0; i < job->disk_count; i++)
        ATL_TRY(atl_pbs_view_open(reader, index_name(job, &job->disks[i]), &options, &views[i], err));
    return backup_image_serve(job, read_view, find_chunk, views, err);
}
