/* The rules of a backup session: which chunks are known, which indexes are open, which files are complete. */
#ifndef BACKUP_CORE_STORE_UPLOAD_H
#define BACKUP_CORE_STORE_UPLOAD_H

#include "backup/format/digest_map.h"
#include "backup/format/index.h"
#include "backup/format/manifest.h"
#include "core/store/request.h"

constexpr int BACKUP_OPEN_INDEXES_MAX = 256;

struct backup_open_index {
    char name[ATL_PBS_NAME_SIZE];
    struct atl_pbs_index index;
    uint64_t appended;
    bool reused; /* it began as a copy of the previous index */
};

/* An embedded value. All zero is a new session. The errors are INVALID and LIMIT. */
struct backup_upload {
    struct atl_pbs_digest_map known; /* to the size of the plain data */
    struct backup_open_index *open[BACKUP_OPEN_INDEXES_MAX];
    struct atl_pbs_file *files;
    size_t file_count;
    size_t name_count;  /* files and open indexes */
    size_t entry_count; /* of all indexes */
};

void backup_upload_done(struct backup_upload *upload);
void backup_upload_know_index(struct backup_upload *upload, const struct atl_pbs_index *index);

/* POST /fixed_index and /dynamic_index. Takes `previous`, the index for reuse-csum; it may be NULL. */
enum atl_code backup_upload_open(struct backup_upload *upload, struct backup_request *request, bool fixed,
                                 struct atl_pbs_index *previous, unsigned int *ret_wid,
                                 struct atl_error *err);
/* Checks the parameter wid. */
enum atl_code backup_upload_find(struct backup_upload *upload, struct backup_request *request, bool fixed,
                                 size_t *ret_slot, struct atl_error *err);
/* PUT /fixed_index and /dynamic_index. */
enum atl_code backup_upload_append(struct backup_upload *upload, struct backup_request *request, bool fixed,
                                   struct atl_error *err);
/* POST /fixed_close and /dynamic_close. The caller stores and releases ret_closed->index. */
enum atl_code backup_upload_close(struct backup_upload *upload, struct backup_request *request, bool fixed,
                                  struct backup_open_index *ret_closed, struct atl_error *err);
enum atl_code backup_upload_add_blob(struct backup_upload *upload, const char *name,
                                     const struct atl_buf *blob, struct atl_error *err);
/* POST /finish: the manifest must name this snapshot, and only files of this session. */
enum atl_code backup_upload_check(const struct backup_upload *upload, const struct atl_pbs_manifest *manifest,
                                  const struct atl_pbs_snapshot *snapshot, struct atl_error *err);

#endif
