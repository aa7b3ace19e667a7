/* The state of a backup that its images and streams share. For the writer's files only. */
#ifndef ATL_BACKUP_WRITER_STATE_H
#define ATL_BACKUP_WRITER_STATE_H

#include "backup/format/blob.h"
#include "backup/format/digest_map.h"
#include "backup/transfer.h"
#include "backup/writer.h"

struct atl_pbs_backup {
    struct atl_pbs_session *session;
    const struct atl_pbs_key *key; /* NULL, or the address of key_value */
    struct atl_pbs_key key_value;
    unsigned threads;
    struct atl_pbs_throttle throttle;
    struct atl_pbs_manifest previous; /* all zero: none */
    struct atl_pbs_transfer state;    /* the first error of the whole backup, and the lock for the rest */
    struct atl_pbs_manifest manifest;
    struct atl_pbs_index *previous_indexes; /* one for each file of `previous`; no digests: not loaded */
    struct atl_pbs_digest_map known;
};

/* Uploads `data` unless the server has the chunk. packer->blob is then the uploaded blob, or empty. */
enum atl_code atl_pbs_backup_put_chunk(struct atl_pbs_backup *backup, const struct atl_pbs_upload *upload,
                                       struct atl_pbs_packer *packer, const struct atl_buf *data,
                                       const struct atl_pbs_digest *digest, struct atl_error *err);
/* Ends the whole backup with this error, unless it has one. Returns the first error, also in *error. */
enum atl_code atl_pbs_backup_fail(struct atl_pbs_backup *backup, enum atl_code code, struct atl_error *error);
/* Adds a closed index to the manifest. */
enum atl_code atl_pbs_backup_add_index(struct atl_pbs_backup *backup, const char *name,
                                       const struct atl_pbs_index *index, struct atl_pbs_digest *ret_csum,
                                       struct atl_error *err);

#endif
