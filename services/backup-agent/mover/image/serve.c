/* Serves the disks of a backup with NBD. QEMU uses them as backing images in a live restore. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "backup/nbd_server.h"
#include "image.h"

struct source {
    const struct backup_image_job *job;
    backup_image_read_fn *read_backup;
    backup_image_extent_fn *find_extent;
    void *context;
};

/* A backup that cannot be read ends the process, and with it the restore. */
static bool read_export(void *context, size_t index, uint64_t offset, void *data, size_t size)
{
    const struct source *source = context;
    struct atl_error error = {0};
    if (source->read_backup(source->context, index, offset, data, size, &error) != ATL_OK)
        backup_image_exit(&error);
    return true;
}

static uint64_t find_export_extent(void *context, size_t index, uint64_t offset, bool *ret_is_hole)
{
    const struct source *source = context;
    return source->find_extent(source->context, index, offset, ret_is_hole);
}

static enum atl_code restore_disk(const struct source *source, size_t index, struct atl_error *err)
{
    const struct backup_image_disk *disk = &source->job->disks[index];
    ATL_FREE_AT_EXIT uint8_t *data = atl_alloc0(BACKUP_IMAGE_CHUNK);
    enum atl_code code = ATL_OK;
    for (uint64_t at = 0; code == ATL_OK && at < disk->spec->size_bytes; at += BACKUP_IMAGE_CHUNK) {
        uint64_t rest = disk->spec->size_bytes - at;
        size_t size = rest < BACKUP_IMAGE_CHUNK ? (size_t)rest : BACKUP_IMAGE_CHUNK;
        code = source->read_backup(source->context, index, at, data, size, err);
        if (code == ATL_OK)
            code = backup_image_disk_write(disk, at, data, size, err);
    }
    if (code == ATL_OK)
        code = backup_image_disk_flush(disk, err);
    (void)shutdown(disk->spec->fd, SHUT_RDWR); /* qemu-nbd must release the image; fails for a raw one */
    return code;
}

enum atl_code backup_image_serve(const struct backup_image_job *job, backup_image_read_fn *read_backup,
                                 backup_image_extent_fn *find_extent, void *context, struct atl_error *err)
{
    /* The threads of the server outlive this function. */
    static struct atl_arena arena;
    static struct source source;
    static struct atl_nbd_server server;
    struct atl_nbd_export *exports = atl_arena_array(&arena, struct atl_nbd_export, job->disk_count + 1);
    source = (struct source){job, read_backup, find_extent, context};
    server = (struct atl_nbd_server){exports, job->disk_count, read_export, find_export_extent, &source};
    for (size_t i = 0; i < job->disk_count; i++) {
        const Atoll__Backup__V1__ImageDisk *disk = job->disks[i].spec;
        exports[i] = (struct atl_nbd_export){disk->has_fd ? NULL : disk->device, disk->size_bytes};
        if (disk->has_fd)
            ATL_TRY(restore_disk(&source, i, err));
    }
    (void)dprintf(STDOUT_FILENO, "ready\n");
    for (;;) {
        const int fd = accept4(job->spec->listener, NULL, NULL, SOCK_CLOEXEC);
        if (fd < 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot accept a connection of QEMU: %s", strerror(errno));
        ATL_TRY(atl_nbd_server_add(&server, fd, err));
    }
}
