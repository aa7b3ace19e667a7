/* The parts of atoll-backup-image. All functions block. */
#ifndef BACKUP_MOVER_IMAGE_IMAGE_H
#define BACKUP_MOVER_IMAGE_IMAGE_H

#include "atoll/backup/v1/image.pb-c.h"
#include "io/process.h"
#include "pure/base/arena.h"

#define BACKUP_IMAGE_CONFIG   "qemu-server.conf"
#define BACKUP_IMAGE_FIREWALL "qemu-server.fw"
constexpr int BACKUP_IMAGE_CHUNK = 4 << 20;
constexpr int BACKUP_IMAGE_TEXT_MAX = 512 << 10;

struct nbd_handle;

/* A disk of the guest: the source of a backup, or the target of a restore. */
struct backup_image_disk {
    const Atoll__Backup__V1__ImageDisk *spec;
    struct nbd_handle *nbd; /* NULL: a raw image */
    bool *has_data;         /* for each chunk; NULL: unknown */
};

struct backup_image_job {
    const Atoll__Backup__V1__ImageJob *spec;
    struct atl_arena arena;
    int archive; /* -1 for a snapshot in a store */
    struct backup_image_disk *disks;
    size_t disk_count;
    uint64_t total_bytes;
};

/* --- report.c --- */

ATL_PRINTF(1, 2) void backup_image_log(const char *format, ...);
void backup_image_progress(uint64_t done_bytes, uint64_t total_bytes);
/* Reports that a backup has read so many more bytes of the disks. */
void backup_image_count(uint64_t read_bytes);
/* Tells that a restore in place has failed before its first write. */
void backup_image_report_untouched(void);
/* Prints the error, if there is one, and ends the process. */
[[noreturn]] void backup_image_exit(const struct atl_error *error);
/* Counts the bytes, and sleeps as long as the job's limit requires. For one thread. */
void backup_image_throttle(const struct backup_image_job *job, size_t size);

/* --- disk.c; several threads may read and write at once --- */

enum atl_code backup_image_disk_open(struct backup_image_disk *disk, struct atl_error *err);
/* Fills has_data. Call it before the first read. */
enum atl_code backup_image_disk_map(struct backup_image_disk *disk, struct atl_arena *arena,
                                    struct atl_error *err);
/* Reads a chunk, and leaves it readable. */
enum atl_code backup_image_disk_peek(const struct backup_image_disk *disk, uint64_t offset, void *data,
                                     size_t size, struct atl_error *err);
/* Returns one flag for each chunk, from the disk's bitmap. */
enum atl_code backup_image_disk_changes(const struct backup_image_disk *disk, struct atl_arena *arena,
                                        const bool **ret_dirty, struct atl_error *err);
/* Reads a chunk, which can be read only once. If it is known to be zero, only *ret_zero is set. */
enum atl_code backup_image_disk_read(const struct backup_image_disk *disk, uint64_t offset, void *data,
                                     size_t size, bool *ret_zero, struct atl_error *err);
/* Tells QEMU that the backup needs nothing more of this disk. Errors: ATL_E_IO the scratch space has failed.
 */
enum atl_code backup_image_disk_release(const struct backup_image_disk *disk, struct atl_error *err);
/* The disk must be new: zeros are not written. */
enum atl_code backup_image_disk_write(const struct backup_image_disk *disk, uint64_t offset,
                                      const uint8_t *data, size_t size, struct atl_error *err);
/* For a disk that has data. data NULL: zeros. Blocks of zeros become holes where the disk allows it. */
enum atl_code backup_image_disk_overwrite(const struct backup_image_disk *disk, uint64_t offset,
                                          const uint8_t *data, size_t size, struct atl_error *err);
enum atl_code backup_image_disk_flush(const struct backup_image_disk *disk, struct atl_error *err);
/* Waits for the running NBD request and blocks all later ones. An unread reply would stall QEMU. */
void backup_image_disks_halt(void);

/* --- stream.c: the job's archive, behind a compressor if it has one --- */

struct backup_image_stream {
    int fd;
    struct atl_loop *loop; /* NULL without a compressor */
    struct atl_process *process;
    const char *program;
    bool has_ended;
    struct atl_error error;
};
enum atl_code backup_image_stream_open(struct backup_image_stream *stream, const struct backup_image_job *job,
                                       bool writes, struct atl_error *err);
/* Waits for the compressor and returns its error. */
enum atl_code backup_image_stream_close(struct backup_image_stream *stream, struct atl_error *err);

/* --- the actions, for archives (vma_write.c, vma_read.c) and for stores (store.c) --- */

typedef enum atl_code backup_image_action_fn(struct backup_image_job *job, struct atl_error *err);
backup_image_action_fn backup_image_vma_write, backup_image_vma_restore, backup_image_vma_serve;
backup_image_action_fn backup_image_store_write, backup_image_store_restore, backup_image_store_serve;

/* The contents live in the job's arena. */
enum atl_code backup_image_vma_describe(struct backup_image_job *job,
                                        Atoll__Backup__V1__ImageContents *contents, struct atl_error *err);
enum atl_code backup_image_store_describe(struct backup_image_job *job,
                                          Atoll__Backup__V1__ImageContents *contents, struct atl_error *err);

/* --- serve.c --- */

/* Reads from the backup of the job's disk with this index. Several threads call it at once. */
typedef enum atl_code backup_image_read_fn(void *context, size_t disk, uint64_t offset, void *data,
                                           size_t size, struct atl_error *err);
/* Returns the end of the chunk or cluster at an offset of such a disk. A hole has only zeros. */
typedef uint64_t backup_image_extent_fn(void *context, size_t disk, uint64_t offset, bool *ret_is_hole);
/* The action `serve`. Returns only after an error. */
enum atl_code backup_image_serve(const struct backup_image_job *job, backup_image_read_fn *read_backup,
                                 backup_image_extent_fn *find_extent, void *context, struct atl_error *err);

#endif
