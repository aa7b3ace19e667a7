/* The commands of atoll-recover. */
#ifndef BACKUP_RECOVER_RECOVER_H
#define BACKUP_RECOVER_RECOVER_H

#include "backup/reader.h"

struct backup_recover {
    const char *store;
    struct atl_pbs_key *keys;
    size_t key_count;
    const char *passphrase; /* may be NULL */
    char **operands;        /* behind the store; ends with NULL */
};

/* A snapshot in the store, and its manifest. The signature is not checked. */
struct backup_recover_snapshot {
    struct atl_pbs_source source;
    struct atl_pbs_snapshot name;
    struct atl_pbs_manifest manifest;
};

/* `path` is the folder of the snapshot below the store, such as "ns/lab/vm/100/2026-01-31T11:00:00Z". */
enum atl_code backup_recover_snapshot_init(struct backup_recover_snapshot *snapshot, const char *store,
                                           const char *path, struct atl_error *err);
void backup_recover_snapshot_done(struct backup_recover_snapshot *snapshot);
/* Opens such a snapshot for reading, with all checks. Errors: DENIED none of the keys is its key. */
enum atl_code backup_recover_open(const struct backup_recover *recover, const char *path,
                                  struct atl_pbs_reader **ret_reader, struct atl_error *err);
/* Reads and checks every file of one snapshot. */
enum atl_code backup_recover_check(const struct backup_recover *recover, const char *path,
                                   struct atl_error *err);

typedef enum atl_code backup_recover_fn(const struct backup_recover *recover, struct atl_error *err);
backup_recover_fn backup_recover_list, backup_recover_files, backup_recover_verify, backup_recover_key;
backup_recover_fn backup_recover_restore, backup_recover_extract;

#endif
