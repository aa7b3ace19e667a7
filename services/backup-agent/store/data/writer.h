/*
 * Writes one snapshot. It stays in a session folder until the commit moves it into its group in one step.
 * All functions block. The chunk functions are thread-safe among each other.
 */
#ifndef BACKUP_STORE_WRITER_H
#define BACKUP_STORE_WRITER_H

#include "backup/format/blob.h"
#include "store/data/datastore.h"

struct backup_writer;

struct backup_writer_options {
    const char *user; /* owns a new group */
    bool any_owner;   /* otherwise the user must own an existing group */
    bool repairs; /* the snapshot exists; the commit replaces its files, and keeps its notes and protection */
    /* Called for each chunk that _read_base() and _commit() look up, which can take hours; may be NULL. */
    void (*on_lookup)(void *lookup_user);
    void *lookup_user;
};

/* Errors: ABSENT the namespace; CONFLICT another writer; DENIED another owner; INVALID the time; IO. */
enum atl_code backup_writer_begin(const struct backup_store *store, const struct backup_ref *ref,
                                  const struct backup_writer_options *options,
                                  struct backup_writer **ret_writer, struct atl_error *err);
/* Discards the snapshot unless it was committed. Accepts NULL. */
void backup_writer_free(struct backup_writer *writer);

/*
 * Checks that a repair writes the same backup again. A repair must call it before the commit. Any manifest
 * may replace a damaged one. Errors: CONFLICT the manifests list different files.
 */
enum atl_code backup_writer_check_original(const struct backup_writer *writer,
                                           const struct atl_pbs_manifest *manifest, struct atl_error *err);

/* The time of the snapshot that serves as the base; 0 if there is none, or if it failed verification. */
int64_t backup_writer_base_time(const struct backup_writer *writer);
/* Reads a file of the base. For an index, fills ret_index and fails unless all its chunks exist. */
enum atl_code backup_writer_read_base(struct backup_writer *writer, const char *name, struct atl_buf *bytes,
                                      struct atl_pbs_index *ret_index, struct atl_error *err);

/* The state of one thread that checks chunks. All zero is valid. */
struct backup_checker {
    struct atl_pbs_codec *codec;
    struct atl_buf blob, data;
};
void backup_checker_done(struct backup_checker *checker);
/* Checks the CRC, and the digest unless the blob is encrypted. ret_size is then 0. Errors: INVALID. */
enum atl_code backup_chunk_check(struct backup_checker *checker, const struct atl_pbs_digest *digest,
                                 const struct atl_buf *blob, size_t *ret_size, struct atl_error *err);
/*
 * Reads and checks a suspect chunk under the sweep lock, because a backup may have replaced it. Errors:
 * INVALID it is damaged, and now marked bad; ABSENT; IO.
 */
enum atl_code backup_chunk_recheck(const struct backup_store *store, struct backup_checker *checker,
                                   const struct atl_pbs_digest *digest, size_t *ret_size,
                                   struct atl_error *err);

/*
 * Checks and stores a chunk with `size` bytes of plain data. Keeps an intact chunk that already exists. An
 * encrypted chunk with the digest of a plain one is a forgery, and the commit then fails too.
 */
enum atl_code backup_writer_put_chunk(struct backup_writer *writer, struct backup_checker *checker,
                                      const struct atl_pbs_digest *digest, size_t size,
                                      const struct atl_buf *blob, struct atl_error *err);
/* Keeps an existing chunk from being collected. Errors: ABSENT; IO. */
enum atl_code backup_writer_claim_chunk(struct backup_writer *writer, const struct atl_pbs_digest *digest,
                                        struct atl_error *err);

/* Stores a file with a valid name. `index` is the decoded file, or NULL for a blob. */
enum atl_code backup_writer_put_file(struct backup_writer *writer, const char *name,
                                     const struct atl_buf *bytes, const struct atl_pbs_index *index,
                                     struct atl_error *err);
/*
 * Makes the snapshot visible and durable, without the manifest's verification state. Fails if a chunk is
 * missing, or if anything could not be written before.
 */
enum atl_code backup_writer_commit(struct backup_writer *writer, struct atl_pbs_manifest *manifest,
                                   struct atl_error *err);

#endif
