/* Shared functions of atoll-backup-files. All of them block. */
#ifndef BACKUP_MOVER_FILES_FILES_H
#define BACKUP_MOVER_FILES_FILES_H

#include "atoll/backup/v1/files.pb-c.h"
#include "backup/file_stream.h"
#include "backup/place.h"
#include "backup/reader.h"
#include "backup/writer.h"

/* The files of a container's snapshot. */
#define BACKUP_FILES_CONFIG   "pct.conf.blob"
#define BACKUP_FILES_FIREWALL "fw.conf.blob"
#define BACKUP_FILES_PLAIN    "root.pxar.didx"
#define BACKUP_FILES_CATALOG  "catalog.pcat1.didx"
#define BACKUP_FILES_METADATA "root.mpxar.didx"
#define BACKUP_FILES_PAYLOAD  "root.ppxar.didx"
#define BACKUP_FILES_STAMPS                                                                                  \
    "root.stamps.didx" /* key records: stamp -> payload offset; only Atoll reads them */

constexpr int BACKUP_FILES_BUFFER_BYTES = 1 << 20;
constexpr int BACKUP_FILES_TEXT_MAX = 512 << 10;

/* --- archive.c: tar archives --- */

/* These two replace the process with a compressor or a decompressor, and return only an error. */
enum atl_code backup_files_compress(const Atoll__Backup__V1__FilesJob *job, int stream_fd, int archive_fd,
                                    struct atl_error *err);
enum atl_code backup_files_decompress(int archive_fd, int stream_fd, struct atl_error *err);
/* A buffer's data stays NULL if the backup lacks the file. */
enum atl_code backup_files_describe_archive(int archive_fd, struct atl_buf *config, struct atl_buf *firewall,
                                            struct atl_error *err);

/* --- store_read.c and store_write.c: snapshots of a backup server --- */

enum atl_code backup_files_describe_snapshot(const struct atl_pbs_place *place, struct atl_buf *config,
                                             struct atl_buf *firewall, bool *ret_is_split,
                                             struct atl_error *err);
/* is_live: sends references, and then answers requests until the stream ends. */
enum atl_code backup_files_read_snapshot(const struct atl_pbs_place *place, bool is_live, int stream_fd,
                                         struct atl_error *err);
/* For a restore in place of a split archive; see backup/file_stream.h. */
enum atl_code backup_files_send_differences(const struct atl_pbs_place *place, int stream_fd,
                                            struct atl_error *err);
/* Sets *has_reused if the snapshot relies on the previous one, also on failure. */
enum atl_code backup_files_write_snapshot(const Atoll__Backup__V1__FilesJob *job,
                                          const struct atl_pbs_place *place, int stream_fd, bool *has_reused,
                                          struct atl_error *err);

/*
 * --- reuse.c: copies ranges of the previous payload stream ---
 *
 * Whole chunks are only named again. The parts of chunks at the ends of a range are downloaded. So the new
 * stream has the bytes that reading all files would give, and no remains of deleted files.
 */
struct backup_files_reuse {
    const struct atl_pbs_index *index; /* NULL: nothing to reuse */
    struct atl_pbs_reader *reader;
    struct atl_pbs_view *payload;
    struct atl_pbs_view *stamps;
    uint64_t start; /* of the range that is not copied yet */
    uint64_t end;
};
/* Prints the reason if the previous snapshot is not usable. */
void backup_files_reuse_init(struct backup_files_reuse *reuse, const struct atl_pbs_place *place,
                             struct atl_pbs_backup *backup);
void backup_files_reuse_done(struct backup_files_reuse *reuse);
/* Sends the stamps and their end mark; see backup/file_stream.h. */
enum atl_code backup_files_reuse_send(const struct backup_files_reuse *reuse, int stream_fd,
                                      struct atl_error *err);
/* Appends a range to the stream. It may stay pending until _flush(). Errors: ATL_E_INVALID no such range. */
enum atl_code backup_files_reuse_add(struct backup_files_reuse *reuse, struct atl_pbs_stream *stream,
                                     uint64_t offset, uint64_t size, struct atl_error *err);
enum atl_code backup_files_reuse_flush(struct backup_files_reuse *reuse, struct atl_pbs_stream *stream,
                                       struct atl_error *err);

/* Reads and checks all chunks of a snapshot that has separate streams for metadata and contents. */
enum atl_code backup_files_check_snapshot(const struct atl_pbs_place *place, struct atl_error *err);

#endif
