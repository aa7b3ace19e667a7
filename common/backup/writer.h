/*
 * Writes one snapshot: small files, images and streams, and then the manifest.
 *
 * All functions block. Several images and streams of one backup may be written at once, from different
 * threads. After any error, free the backup; the server then discards it. Errors: as in session.h, and those
 * of callbacks.
 */
#ifndef ATL_BACKUP_WRITER_H
#define ATL_BACKUP_WRITER_H

#include "backup/progress.h"
#include "backup/session.h"

struct atl_pbs_backup_options {
    const struct atl_pbs_key *key;   /* copied; NULL: no encryption */
    const char *master_pubkey;       /* PEM; may be NULL; used only with a key */
    uint64_t limit_bytes_per_second; /* of the data that is read, for the whole backup; 0: none */
    unsigned threads;                /* for each image or stream; 0: by the number of cores */
    bool sends_all; /* ignores the previous snapshot, so that the server can replace damaged chunks */
};

struct atl_pbs_backup;
/* The client is borrowed until the backup is freed. */
enum atl_code atl_pbs_backup_begin(struct atl_pbs_client *client, const struct atl_pbs_snapshot *snapshot,
                                   const struct atl_pbs_backup_options *options,
                                   struct atl_pbs_backup **ret_backup, struct atl_error *err);
/* Writes the manifest and commits the snapshot. */
enum atl_code atl_pbs_backup_finish(struct atl_pbs_backup *backup, struct atl_error *err);
void atl_pbs_backup_cancel(struct atl_pbs_backup *backup); /* from any thread */
void atl_pbs_backup_free(struct atl_pbs_backup *backup);   /* accepts NULL */

/* Repeats the identity from the guest's configuration in the manifest, where a store can read it. */
void atl_pbs_backup_note_identity(struct atl_pbs_backup *backup, const char *config);

/* The verified manifest of the group's last snapshot. NULL if there is none, or if it has another key or
 * none. */
const struct atl_pbs_manifest *atl_pbs_backup_previous(const struct atl_pbs_backup *backup);
/*
 * An index of that snapshot, checked against its manifest; borrowed from the backup. Its chunks count as
 * known. Errors: ABSENT no usable index exists; the backup can go on.
 */
enum atl_code atl_pbs_backup_previous_index(struct atl_pbs_backup *backup, const char *name,
                                            const struct atl_pbs_index **ret_index, struct atl_error *err);

/* Adds a small file. `name` ends with ".blob". Errors: LIMIT more than 16 MiB. */
enum atl_code atl_pbs_backup_add_blob(struct atl_pbs_backup *backup, const char *name, const void *data,
                                      size_t size, struct atl_error *err);

struct atl_pbs_image {
    const char *name; /* such as "drive-scsi0.img.fidx" */
    uint64_t size;
    /*
     * Reads one chunk. Several threads call it at once, with roughly rising offsets. It may set *ret_zero
     * instead of filling `data`.
     */
    enum atl_code (*read)(void *context, uint64_t offset, void *data, size_t size, bool *ret_zero,
                          struct atl_error *err);
    /*
     * NULL, or one flag for each chunk of ATL_PBS_CHUNK_BYTES: it has changed since the snapshot of the time
     * `dirty_since`. The writer uses the flags only if that is the previous snapshot, with the same key and
     * image size. Otherwise it reads everything.
     */
    const bool *dirty;
    int64_t dirty_since;
    atl_pbs_progress_fn *progress; /* may be NULL */
    void *context;
};

struct atl_pbs_written {
    struct atl_pbs_progress progress;
    bool incremental; /* the dirty flags were used */
    struct atl_pbs_digest csum;
};

/* Writes a whole image. `ret_written` may be NULL. */
enum atl_code atl_pbs_backup_add_image(struct atl_pbs_backup *backup, const struct atl_pbs_image *image,
                                       struct atl_pbs_written *ret_written, struct atl_error *err);

struct atl_pbs_stream_options {
    const char *name;              /* such as "root.pxar.didx" */
    size_t average_chunk_bytes;    /* see chunker.h; 0: 4 MiB */
    atl_pbs_progress_fn *progress; /* may be NULL */
    void *context;
};

/* A stream belongs to one thread. Other threads hash, compress and upload its chunks. */
struct atl_pbs_stream;
enum atl_code atl_pbs_stream_open(struct atl_pbs_backup *backup, const struct atl_pbs_stream_options *options,
                                  struct atl_pbs_stream **ret_stream, struct atl_error *err);
enum atl_code atl_pbs_stream_write(struct atl_pbs_stream *stream, const void *data, size_t size,
                                   struct atl_error *err);
/*
 * Ends the current chunk, and appends the chunks `first` to `first + count - 1` of an index from
 * atl_pbs_backup_previous_index().
 */
enum atl_code atl_pbs_stream_splice(struct atl_pbs_stream *stream, const struct atl_pbs_index *previous,
                                    size_t first, size_t count, struct atl_error *err);
/* Completes the stream and adds it to the manifest. `ret_written` may be NULL. */
enum atl_code atl_pbs_stream_finish(struct atl_pbs_stream *stream, struct atl_pbs_written *ret_written,
                                    struct atl_error *err);
void atl_pbs_stream_free(struct atl_pbs_stream *stream); /* always, before the backup; accepts NULL */

#endif
