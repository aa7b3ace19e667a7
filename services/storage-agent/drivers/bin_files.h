/*
 * Moves backups and files into the bin, and back (pure/guest/bin.h). All functions block, and work in a
 * thread or in a task.
 *
 * A backup stays where it is, because a backup server cannot rename one. Its record hides it, and the keeper
 * removes it with the record. A file gets a hidden name, so that a new file can take its name.
 */
#ifndef STORAGE_DRIVERS_BIN_FILES_H
#define STORAGE_DRIVERS_BIN_FILES_H

#include "core/prune.h"
#include "drivers/driver.h"
#include "pure/codec/preview.h"
#include "tree/bin.h"

/* One deletion on one storage. The texts are borrowed. */
struct storage_bin_deletion {
    const struct storage_definition *storage;
    const struct storage_driver *driver;
    uint32_t days;
    bool is_for_good;
    bool gives_way;
    const char *task;   /* the UPID, which names the user */
    const char *action; /* NULL: that of this process */
};

/* Says whether the bin keeps this many bytes. A storage that cannot be read counts as having room. */
enum atl_bin_fate storage_bin_judge_files(const struct storage_bin_deletion *deletion, uint64_t bytes);
/* Completes the item of a preview with that answer. */
void storage_bin_describe_fate(const struct storage_bin_deletion *deletion, enum atl_bin_fate fate,
                               struct atl_preview_item *item);

/* Returns the size of those that are marked for removal. */
uint64_t storage_bin_marked_bytes(const struct storage_backup *backups, size_t count);
/*
 * Hides the backups that are marked for removal, in one entry for each guest. The list must be sorted by
 * guest. Adds the ids of the entries to `ids`. Errors: those of the driver's removal, if it would refuse.
 */
enum atl_code storage_bin_keep_backups(const struct storage_bin_deletion *deletion,
                                       const struct storage_backup *backups, size_t count,
                                       struct atl_arena *arena, struct atl_list *ids, struct atl_error *err);

/* Moves a file into the bin, and returns the id of its entry. Errors: ATL_E_ABSENT. */
enum atl_code storage_bin_keep_file(const struct storage_bin_deletion *deletion,
                                    const struct storage_volume *volume, uint64_t bytes,
                                    struct atl_arena *arena, const char **ret_id, struct atl_error *err);
/* Gives the backups or the file of an entry back, and deletes its record. Errors: ATL_E_EXISTS; ATL_E_ABSENT.
 */
enum atl_code storage_bin_release_files(const struct storage_bin_deletion *deletion,
                                        struct atl_bin_entry *entry, struct atl_error *err);

#endif
