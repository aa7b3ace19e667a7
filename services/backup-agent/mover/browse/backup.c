/* Opens a backup, finds its disks and file archives, and reads their bytes. */
#include <string.h>
#include <unistd.h>

#include "browse.h"
#include "io/process.h"

constexpr atl_ns UNPACK_TIME = 24 * ATL_HOUR;

bool backup_browse_is_tar(const struct backup_browse *browse)
{
    return browse->message->format[0] == 't';
}

/* These two hold firmware state, not file systems. */
static bool has_files(const char *disk)
{
    return !strstr(disk, "efidisk") && !strstr(disk, "tpmstate") && strcmp(disk, "vmstate") != 0;
}

static enum atl_code unpack_archive(const struct backup_browse *browse, struct atl_error *err)
{
    const char *ending = strchr(browse->message->format, '.'), *program = "zstd";
    if (ending && strcmp(ending, ".zst") != 0)
        program = strcmp(ending, ".gz") == 0 ? "gzip" : "lzop";
    const struct atl_process_options options = {
        .argv = (const char *const[]){program, "-d", "-c", NULL},
        .stdin_fd = browse->files.archive,
        .stdout_fd = browse->files.plain_archive,
        .capture = 4096,
        .timeout = UNPACK_TIME,
    };
    struct atl_error cause = {0};
    if (atl_process_run(&options, NULL, NULL, &cause) != ATL_OK)
        return atl_fail(err, ATL_E_IO, NULL, "cannot decompress %s: %s", browse->message->volid, cause.text);
    return ATL_OK;
}

static enum atl_code open_vma(struct backup_browse *browse, struct atl_error *err)
{
    bool is_compressed = browse->files.plain_archive >= 0;
    if (is_compressed)
        ATL_TRY(unpack_archive(browse, err));
    ATL_TRY(atl_vma_image_open(is_compressed ? browse->files.plain_archive : browse->files.archive,
                               &browse->vma, err));
    browse->parts = atl_arena_array(&browse->arena, struct backup_browse_part, ATL_VMA_SLOTS);
    for (unsigned int i = 0; i < ATL_VMA_SLOTS; i++) {
        const struct atl_vma_device *device = &atl_vma_image_header(browse->vma)->devices[i];
        if (device->name && atl_pbs_name_valid(device->name) && has_files(device->name))
            browse->parts[browse->part_count++] =
                (struct backup_browse_part){device->name, device->size_bytes, true, i, NULL};
    }
    return ATL_OK;
}

/* The caller holds the lock, or no other thread runs yet. */
static enum atl_code connect_reader(struct backup_browse *browse, struct atl_error *err)
{
    const struct atl_pbs_place *place = &browse->place;
    return browse->reader
               ? ATL_OK
               : atl_pbs_reader_open(place->client, &place->snapshot, place->key, &browse->reader, err);
}

void backup_browse_read_parts(struct backup_browse *browse)
{
    const struct atl_pbs_manifest *manifest = atl_pbs_reader_manifest(browse->reader);
    browse->parts = atl_arena_array(&browse->arena, struct backup_browse_part, manifest->file_count + 1);
    for (size_t i = 0; i < manifest->file_count; i++) {
        const struct atl_pbs_file *file = &manifest->files[i];
        bool is_disk = atl_pbs_file_kind_of(file->name) == ATL_PBS_FILE_FIXED;
        if (is_disk ? has_files(file->name) : strstr(file->name, "pxar.didx") != NULL)
            browse->parts[browse->part_count++] = (struct backup_browse_part){
                atl_arena_strdup(&browse->arena, file->name), file->size, is_disk, 0, NULL};
    }
}

static enum atl_code open_snapshot(struct backup_browse *browse, struct atl_error *err)
{
    ATL_TRY(atl_pbs_place_init(&browse->place, browse->message, err));
    ATL_TRY(connect_reader(browse, err));
    backup_browse_read_parts(browse);
    return ATL_OK;
}

enum atl_code backup_browse_open(struct backup_browse *browse, struct atl_error *err)
{
    if (browse->is_open || backup_browse_is_tar(browse))
        return ATL_OK;
    enum atl_code code = browse->message->repository ? open_snapshot(browse, err) : open_vma(browse, err);
    browse->is_open = code == ATL_OK;
    browse->is_spent = code != ATL_OK;
    return code;
}

struct backup_browse_part *backup_browse_find(struct backup_browse *browse, const char *path)
{
    for (size_t i = 0; i < browse->part_count; i++)
        if (backup_browse_path_below(path, browse->parts[i].name))
            return &browse->parts[i];
    return NULL;
}

static enum atl_code read_snapshot(struct backup_browse *browse, struct backup_browse_part *part,
                                   uint64_t offset, void *bytes, size_t size, struct atl_error *err)
{
    static const struct atl_pbs_view_options options = {.read_ahead = 2};
    ATL_TRY(connect_reader(browse, err));
    if (!part->view)
        ATL_TRY(atl_pbs_view_open(browse->reader, part->name, &options, &part->view, err));
    return atl_pbs_view_read(part->view, offset, bytes, size, err);
}

enum atl_code backup_browse_read(struct backup_browse *browse, struct backup_browse_part *part,
                                 uint64_t offset, void *bytes, size_t size, struct atl_error *err)
{
    pthread_mutex_lock(&browse->lock);
    enum atl_code code = browse->vma ? atl_vma_image_read(browse->vma, part->device, offset, bytes, size, err)
                                     : read_snapshot(browse, part, offset, bytes, size, err);
    if (code != ATL_OK && browse->read_error.code == ATL_OK)
        browse->read_error = *err;
    pthread_mutex_unlock(&browse->lock);
    return code;
}

void backup_browse_release(struct backup_browse *browse)
{
    pthread_mutex_lock(&browse->lock);
    for (size_t i = 0; i < browse->part_count; i++)
        atl_pbs_view_free(ATL_STEAL(browse->parts[i].view));
    atl_pbs_reader_free(ATL_STEAL(browse->reader));
    pthread_mutex_unlock(&browse->lock);
}
