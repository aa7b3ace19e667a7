/*
 * Reads one snapshot, from a server or from the folder of a store. Checks the manifest's signature, each
 * file's checksum and each chunk's digest.
 *
 * All functions block and are thread-safe. Errors: as in session.h; ABSENT no such file; INVALID damaged
 * data, with the names of the file and the chunk; DENIED the key is missing or wrong; and those of callbacks.
 */
#ifndef ATL_BACKUP_READER_H
#define ATL_BACKUP_READER_H

#include "backup/progress.h"
#include "backup/session.h"

/* The source of the stored bytes. The get functions are thread-safe and replace the content of `bytes`. */
struct atl_pbs_source {
    enum atl_code (*get_file)(void *context, const char *name, struct atl_buf *bytes, struct atl_error *err);
    enum atl_code (*get_chunk)(void *context, const struct atl_pbs_digest *digest, struct atl_buf *bytes,
                               struct atl_error *err);
    void (*close)(void *context); /* may be NULL */
    void *context;
    /* Gives each chunk a number that follows the order of the store's disk. May be NULL, and may fail. */
    bool (*locate)(void *context, const struct atl_pbs_digest *digests, size_t count, uint64_t *ret_places);
};

/* The source for a snapshot in the folder of a store. `ns` may be NULL. Errors: ABSENT, INVALID. */
enum atl_code atl_pbs_source_from_folder(const char *store, const char *ns,
                                         const struct atl_pbs_snapshot *snapshot,
                                         struct atl_pbs_source *ret_source, struct atl_error *err);

struct atl_pbs_reader;
/* Opens a snapshot on a server. The key is copied and may be NULL. The client is borrowed. */
enum atl_code atl_pbs_reader_open(struct atl_pbs_client *client, const struct atl_pbs_snapshot *snapshot,
                                  const struct atl_pbs_key *key, struct atl_pbs_reader **ret_reader,
                                  struct atl_error *err);
/* Takes the source, also on failure. */
enum atl_code atl_pbs_reader_open_source(const struct atl_pbs_source *source,
                                         const struct atl_pbs_snapshot *snapshot,
                                         const struct atl_pbs_key *key, struct atl_pbs_reader **ret_reader,
                                         struct atl_error *err);
void atl_pbs_reader_free(struct atl_pbs_reader *reader); /* accepts NULL */

const struct atl_pbs_manifest *atl_pbs_reader_manifest(const struct atl_pbs_reader *reader);
/* Replaces the content of `data` with a small file, such as "qemu-server.conf.blob". */
enum atl_code atl_pbs_reader_get_blob(struct atl_pbs_reader *reader, const char *name, struct atl_buf *data,
                                      struct atl_error *err);
enum atl_code atl_pbs_reader_get_index(struct atl_pbs_reader *reader, const char *name,
                                       struct atl_pbs_index *ret_index, struct atl_error *err);

struct atl_pbs_restore {
    const char *name; /* of a fixed or dynamic index */
    /* Receives each chunk once. `data` is NULL for a chunk of zeros in a fixed index. NULL: only checks them.
     */
    enum atl_code (*write)(void *context, uint64_t offset, const void *data, size_t size,
                           struct atl_error *err);
    /*
     * true: `write` runs for one chunk at a time, in order, but on any thread. false: several threads call it
     * at once in the order of the store's disk, and equal chunks are fetched once.
     */
    bool in_order;
    const bool *wanted;              /* for each chunk, unless in_order; NULL: all */
    uint64_t limit_bytes_per_second; /* holes do not count; 0: none */
    unsigned threads;                /* 0: by the number of cores */
    atl_pbs_progress_fn *progress;   /* may be NULL */
    void *context;
};
/* Reads a whole image or stream in parallel. `ret_progress` may be NULL. */
enum atl_code atl_pbs_reader_restore(struct atl_pbs_reader *reader, const struct atl_pbs_restore *restore,
                                     struct atl_pbs_progress *ret_progress, struct atl_error *err);

struct atl_pbs_view_options {
    unsigned cache_chunks; /* 0: 16 */
    /* Threads that fetch the next chunks when reads are sequential; 0: none. Use about 4 to read a whole
     * stream. */
    unsigned read_ahead;
};

/* Random access to an image or stream, with a cache of chunks. Free it before the reader. */
struct atl_pbs_view;
enum atl_code atl_pbs_view_open(struct atl_pbs_reader *reader, const char *name,
                                const struct atl_pbs_view_options *options, /* may be NULL */
                                struct atl_pbs_view **ret_view, struct atl_error *err);
void atl_pbs_view_free(struct atl_pbs_view *view); /* accepts NULL */
const struct atl_pbs_index *atl_pbs_view_index(const struct atl_pbs_view *view);
/* Whether the chunk at this position of a fixed index has only zeros. Fetches nothing. */
bool atl_pbs_view_is_hole(const struct atl_pbs_view *view, size_t position);
/* Reads exactly `size` bytes. Errors: RANGE beyond the end. */
enum atl_code atl_pbs_view_read(struct atl_pbs_view *view, uint64_t offset, void *data, size_t size,
                                struct atl_error *err);

#endif
