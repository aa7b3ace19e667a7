/*
 * The chunk storage of a store: a table of functions, and its implementation for a folder.
 *
 * A new chunk is first staged under the name of a session, and becomes visible only when it is durable. All
 * functions block and are thread-safe. Errors: ABSENT no such chunk; IO.
 */
#ifndef BACKUP_STORE_CHUNKS_H
#define BACKUP_STORE_CHUNKS_H

#include "backup/format/key.h"

constexpr int BACKUP_CHUNK_PREFIXES = 65536;
constexpr int BACKUP_CHUNK_GOOD = -1;

struct backup_digests {
    struct atl_pbs_digest *items;
    size_t count;
    size_t capacity;
};
void backup_digests_add(struct backup_digests *digests, const struct atl_pbs_digest *digest);
void backup_digests_done(struct backup_digests *digests);

/* `bad_number` is BACKUP_CHUNK_GOOD, or the number of a copy that was marked bad. */
typedef void backup_chunk_fn(const struct atl_pbs_digest *digest, int bad_number, void *user);

/* The drivers of a bucket (../s3/driver.c) have only close, locate, read and perhaps mark_bad. */
struct backup_chunk_driver {
    enum atl_code (*open)(int store_fd, void **ret_self, struct atl_error *err);
    void (*close)(void *self);
    /* Reading in the order of the positions is fastest. A replaced chunk has another position. */
    enum atl_code (*locate)(void *self, const struct atl_pbs_digest *digest, uint64_t *ret_position,
                            struct atl_error *err);
    enum atl_code (*measure)(void *self, const struct atl_pbs_digest *digest, uint64_t *ret_bytes,
                             struct atl_error *err);
    /* Replaces the content of `blob`. Also fails with INVALID: the medium cannot return the chunk. */
    enum atl_code (*read)(void *self, const struct atl_pbs_digest *digest, struct atl_buf *blob,
                          struct atl_error *err);
    enum atl_code (*stage)(void *self, const char *session, const struct atl_pbs_digest *digest,
                           const struct atl_buf *blob, struct atl_error *err);
    /* Makes the data of staged chunks durable. */
    enum atl_code (*settle)(void *self, const char *session, const struct backup_digests *digests,
                            struct atl_error *err);
    /* Makes a settled chunk visible. It replaces an existing chunk. */
    enum atl_code (*publish)(void *self, const char *session, const struct atl_pbs_digest *digest,
                             struct atl_error *err);
    /* Makes the names of visible chunks durable. */
    enum atl_code (*flush)(void *self, const struct backup_digests *digests, struct atl_error *err);
    /* Removes the chunks that a session has staged and not published. */
    void (*discard)(void *self, const char *session);
    /* Lists the chunks with these 16 bits at the start of the digest. */
    enum atl_code (*list)(void *self, unsigned int prefix, backup_chunk_fn *fn, void *user,
                          struct atl_error *err);
    enum atl_code (*remove)(void *self, const struct atl_pbs_digest *digest, int bad_number,
                            uint64_t *ret_bytes, struct atl_error *err);
    /* Hides a chunk from locate() and read(), but keeps its bytes. */
    enum atl_code (*mark_bad)(void *self, const struct atl_pbs_digest *digest, struct atl_error *err);
};

extern const struct backup_chunk_driver backup_chunks_in_folder;

#endif
