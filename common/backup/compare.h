/*
 * Finds the chunks of an image in a snapshot that a disk lacks. No chunk is fetched. The result suits
 * atl_pbs_restore.wanted; free it with free(). The functions block. Errors: as in reader.h.
 */
#ifndef ATL_BACKUP_COMPARE_H
#define ATL_BACKUP_COMPARE_H

#include "backup/reader.h"

struct atl_pbs_comparison {
    const char *name; /* of a fixed index */
    /* Reads from the disk, or only sets *ret_zero. Several threads call it at once. */
    enum atl_code (*read)(void *context, uint64_t offset, void *data, size_t size, bool *ret_zero,
                          struct atl_error *err);
    atl_pbs_progress_fn *progress; /* may be NULL */
    void *context;
};
enum atl_code atl_pbs_compare_disk(struct atl_pbs_reader *reader, const struct atl_pbs_comparison *comparison,
                                   bool **ret_differs, struct atl_error *err);

/* For a disk that equals the image in `present`. Errors: CONFLICT the two have different sizes or keys. */
enum atl_code atl_pbs_compare_snapshots(struct atl_pbs_reader *reader, struct atl_pbs_reader *present,
                                        const char *name, bool **ret_differs, struct atl_error *err);

#endif
