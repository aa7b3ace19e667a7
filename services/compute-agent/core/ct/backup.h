/* The configuration of a container in a backup, and after a restore. Pure. */
#ifndef COMPUTE_CORE_CT_BACKUP_H
#define COMPUTE_CORE_CT_BACKUP_H

#include "atoll/lxc/v1/helper.pb-c.h"
#include "core/ct/doc.h"
#include "core/guest/journal.h"

/* Returns the current settings without lock, snapshots and pending changes, in the document's arena. */
char *compute_ct_current_config(const struct compute_ct_doc *doc);
/*
 * Returns the same for a backup: each volume that the backup includes has backup=1. In the settings of a
 * backup, a mount point without backup=1 therefore has no files.
 */
char *compute_ct_backup_config(const struct compute_ct_doc *doc);
/* True if a new backup includes the volume of a mount point. mp NULL: the root. */
bool compute_ct_backup_includes(const Atoll__Lxc__V1__Mp *mp);

/* Returns the mount point in a slot such as "mp0"; NULL for "rootfs". */
const Atoll__Lxc__V1__Mp *compute_ct_find_mp(const Atoll__Lxc__V1__Config *config, const char *slot);

/* Adds all ranges of the raw lxc.idmap lines to a map from compute_ct_map_build(), which may be NULL. */
void compute_ct_map_add_ranges(Atoll__Lxc__V1__IdMap *map, const struct compute_ct_doc *doc);

struct compute_ct_restore {
    const char *text; /* the configuration in the backup; not trusted */
    const Atoll__Lxc__V1__CreateRequest *request;
    const Atoll__Lxc__V1__Config *present; /* of the overwritten container; NULL: the id is free */
    bool keeps_raw;                        /* the caller may set raw lxc.* keys */
    const uint8_t *random;                 /* COMPUTE_CT_RANDOM bytes */
    const char *mac_prefix;
    /* True if a volume can return to the storage that it had. The other volumes go to `local`. May be NULL.
     */
    bool (*accepts)(const char *storage, void *user);
    void *user;
};

/*
 * Builds the file of a restored container. Its volumes are STORAGE:SIZE, host paths, those of the request,
 * or present ones that the backup lacks. The caller must check it like the settings of a creation.
 * ret_dropped: the keys of the lines that were left out, NULL-terminated. Errors: ATL_E_INVALID and
 * ATL_E_UNIMPLEMENTED, with the setting.
 */
enum atl_code compute_ct_restore_doc(const struct compute_ct_restore *restore, struct atl_arena *arena,
                                     struct compute_ct_doc *ret_doc, const char ***ret_dropped,
                                     struct atl_error *err);

/* Lists a line for each volume of the backup's configuration that does not come back with its files. */
char **compute_ct_restore_remarks(const struct compute_ct_restore *restore, struct atl_arena *arena,
                                  size_t *ret_count);

/* True if the volume in a slot of `old` must outlive the restore, because the backup may lack its files. */
bool compute_ct_restore_keeps(const Atoll__Lxc__V1__Config *old, const Atoll__Lxc__V1__Config *restored,
                              const char *slot);

/* Adds the snapshots of the old file that lie on volumes of the new one to the journal. */
void compute_ct_note_orphaned_snapshots(const struct compute_ct_doc *old, const struct compute_ct_doc *doc,
                                        Atoll__Guest__V1__Journal *journal);

/* Returns why the container cannot run during its restore, or NULL. kernel: the release, such as "6.1.0-9".
 */
const char *compute_ct_live_restore_obstacle(const Atoll__Lxc__V1__Config *config, const char *kernel);

/*
 * Gives `next`, from compute_ct_restore_doc(), the volumes of `present` for all slots that have files in the
 * backup. Returns NULL, or why that is not possible; `next` is then of no use.
 */
const char *compute_ct_reuse_volumes(const struct compute_ct_doc *present, uint32_t vmid,
                                     struct compute_ct_doc *next);

#endif
