/* Fetches and checks the chunks of one index. For the reader's files only. */
#ifndef ATL_BACKUP_FETCH_H
#define ATL_BACKUP_FETCH_H

#include <stdatomic.h>

#include "backup/reader.h"
#include "backup/transfer.h"

struct atl_pbs_reader {
    struct atl_pbs_source source;
    const struct atl_pbs_key *key; /* NULL, or the address of key_value */
    struct atl_pbs_key key_value;
    struct atl_pbs_manifest manifest;
};

/* An index of a snapshot. Constant after _init. */
struct atl_pbs_archive {
    struct atl_pbs_reader *reader;
    const struct atl_pbs_file *file;
    struct atl_pbs_index index;
    struct atl_pbs_digest zero_digest, last_zero_digest; /* fixed indexes only */
};
enum atl_code atl_pbs_archive_init(struct atl_pbs_archive *archive, struct atl_pbs_reader *reader,
                                   const char *name, struct atl_error *err);
bool atl_pbs_archive_is_hole(const struct atl_pbs_archive *archive, size_t position);

/* Replaces the content of `data`. */
enum atl_code atl_pbs_archive_fetch(const struct atl_pbs_archive *archive, size_t position,
                                    struct atl_pbs_packer *packer, struct atl_buf *data,
                                    struct atl_error *err);

/* The two halves of atl_pbs_archive_fetch(). Between them, the caller hashes the data with *ret_key. */
enum atl_code atl_pbs_archive_fetch_unchecked(const struct atl_pbs_archive *archive, size_t position,
                                              struct atl_pbs_packer *packer, struct atl_buf *data,
                                              const struct atl_pbs_key **ret_key, struct atl_error *err);
enum atl_code atl_pbs_archive_check(const struct atl_pbs_archive *archive, size_t position,
                                    const struct atl_pbs_digest *actual, struct atl_error *err);

#endif
