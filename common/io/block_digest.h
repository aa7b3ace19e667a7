/* Reads a sparse file block by block, and computes a digest of each block. Link atl_block_digest. */
#ifndef ATL_IO_BLOCK_DIGEST_H
#define ATL_IO_BLOCK_DIGEST_H

#include <sys/types.h>

#include "pure/base/base.h"

/* SHA-256 of the block, padded with zeros at the end of the file. A block of zeros has a digest of zeros. */
struct atl_block_digest {
    uint8_t bytes[32];
};

struct atl_block_reader {
    int fd; /* borrowed; may have O_DIRECT */
    size_t block_bytes;
    uint8_t *block; /* the last block that was read, unless is_zero is set */
    bool is_zero;
    off_t data_at; /* the file has a hole from the last block up to here */
};

#define ATL_BLOCK_READER_AT_EXIT ATL_CLEANUP(atl_block_reader_done)
/* block_bytes: a multiple of 4096. */
void atl_block_reader_init(struct atl_block_reader *reader, int fd, size_t block_bytes);
void atl_block_reader_done(struct atl_block_reader *reader);
/* Call it with ascending numbers. Returns false with errno after an error. */
[[nodiscard]] bool atl_block_read(struct atl_block_reader *reader, uint64_t number,
                                  struct atl_block_digest *ret_digest);

/* size is not 0. */
bool atl_block_is_zero(const uint8_t *bytes, size_t size);

#endif
