/* Indexes: the list of chunks of an image (fixed, .fidx) or of a stream (dynamic, .didx). Pure. */
#ifndef ATL_BACKUP_FORMAT_INDEX_H
#define ATL_BACKUP_FORMAT_INDEX_H

#include "backup/format/key.h"

constexpr int ATL_PBS_CHUNK_BYTES = 4 << 20; /* of the images that we write */
constexpr int ATL_PBS_INDEX_HEADER_BYTES = 4096;
constexpr int ATL_PBS_INDEX_COUNT_MAX = 1 << 24; /* 64 TiB in chunks of 4 MiB */
constexpr int ATL_PBS_INDEX_BYTES_MAX = ATL_PBS_INDEX_HEADER_BYTES + 40 * ATL_PBS_INDEX_COUNT_MAX;

/* An embedded value. All zero is an empty dynamic index. */
struct atl_pbs_index {
    bool fixed;
    uint8_t uuid[16];
    int64_t ctime;
    uint64_t size;       /* of the image or stream */
    uint64_t chunk_size; /* fixed only */
    size_t count;
    struct atl_pbs_digest *digests;
    uint64_t *ends; /* dynamic only: the offset behind each chunk */
    size_t capacity;
};

#define ATL_PBS_INDEX_AT_EXIT ATL_CLEANUP(atl_pbs_index_done)
void atl_pbs_index_done(struct atl_pbs_index *index);

/* Makes a fixed index with all digests zero. Errors: INVALID chunk size; LIMIT too many chunks. */
enum atl_code atl_pbs_index_init_fixed(struct atl_pbs_index *index, uint64_t size, uint64_t chunk_size,
                                       struct atl_error *err);
/* Appends to a dynamic index. Errors: INVALID `size` is not 1 to 16 MiB; LIMIT too many chunks. */
enum atl_code atl_pbs_index_append(struct atl_pbs_index *index, const struct atl_pbs_digest *digest,
                                   uint64_t size, struct atl_error *err);

/* Reads an index of either kind, and checks its checksum and offsets. Errors: INVALID, LIMIT. */
enum atl_code atl_pbs_index_decode(const void *bytes, size_t size, struct atl_pbs_index *ret_index,
                                   struct atl_error *err);
struct atl_pbs_file;
/* Like atl_pbs_index_decode(), and checks the kind, the size and the csum against an entry of a manifest. */
enum atl_code atl_pbs_index_decode_file(const struct atl_pbs_file *file, const struct atl_buf *bytes,
                                        struct atl_pbs_index *ret_index, struct atl_error *err);
void atl_pbs_index_encode(const struct atl_pbs_index *index, struct atl_buf *out); /* appends */
/* Computes the checksum that the header, the manifest and the protocol call csum. */
struct atl_pbs_digest atl_pbs_index_csum(const struct atl_pbs_index *index);

/* The offset and the length of a chunk; position < count. */
uint64_t atl_pbs_index_start(const struct atl_pbs_index *index, size_t position);
size_t atl_pbs_index_length(const struct atl_pbs_index *index, size_t position);
/* The position of the chunk that holds the byte at `offset`; `count` if offset >= size. */
size_t atl_pbs_index_find(const struct atl_pbs_index *index, uint64_t offset);

#endif
