/* The keys of a store in a bucket, relative to its prefix. */
#ifndef BACKUP_CORE_S3_LAYOUT_H
#define BACKUP_CORE_S3_LAYOUT_H

#include "backup/format/key.h"
#include "backup/format/snapshot.h"

#define BACKUP_S3_CHUNKS    ".chunks/"
#define BACKUP_S3_CONTENT   ".cnt/"
#define BACKUP_S3_PROBES    ".probe/"
#define BACKUP_S3_OWNER     ".in-use"
#define BACKUP_S3_NAMESPACE ".namespace"

constexpr int BACKUP_S3_KEY_SIZE = 640;

struct backup_s3_key {
    char text[BACKUP_S3_KEY_SIZE];
};

/* The arguments are valid names. */
struct backup_s3_key backup_s3_chunk_key(const struct atl_pbs_digest *digest);
struct backup_s3_key backup_s3_file_key(const char *ns, const struct atl_pbs_snapshot *snapshot,
                                        const char *name);
struct backup_s3_key backup_s3_namespace_key(const char *ns);

enum backup_s3_kind {
    BACKUP_S3_IS_FOREIGN, /* Atoll neither reads nor removes it */
    BACKUP_S3_IS_CHUNK,
    BACKUP_S3_IS_MANIFEST,
    BACKUP_S3_IS_FILE, /* another file of a snapshot */
    BACKUP_S3_IS_NAMESPACE,
    BACKUP_S3_IS_PROBE,
};

struct backup_s3_name {
    struct atl_pbs_digest digest;
    char ns[ATL_PBS_NAMESPACE_SIZE];
    struct atl_pbs_snapshot snapshot;
};

/* Fills the parts of `name` that the kind has. Only a foreign key has blanks, control bytes or "/../". */
enum backup_s3_kind backup_s3_read_key(const char *key, struct backup_s3_name *name);

#endif
