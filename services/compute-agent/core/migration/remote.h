/* Prepares a guest's file for another cluster, and for this one when it arrives. Pure. */
#ifndef COMPUTE_CORE_MIGRATION_REMOTE_H
#define COMPUTE_CORE_MIGRATION_REMOTE_H

#include "core/ct/doc.h"
#include "core/guest/guest.h"
#include "core/vm/config.h"

struct compute_remote_volume {
    const char *name; /* "scsi0", "rootfs" */
    const char *volid;
    bool is_cloudinit;
    const char *new_volid; /* the target sets it */
};

/* A guest's file of either kind. Everything lives in the arena. */
struct compute_remote_guest {
    const struct compute_guest_kind *kind;
    struct atl_arena *arena;
    struct compute_file vm;
    struct compute_ct_doc ct;
    struct compute_remote_volume *volumes;
    size_t volume_count;
};

/*
 * Parses the file and lists its volumes. Errors: ATL_E_STATE the guest cannot leave its cluster: it is a
 * template, or has snapshots, a CD image, a path or a device of the host. The error names the setting.
 */
enum atl_code compute_remote_read(const struct compute_guest_kind *kind, const char *text,
                                  struct atl_arena *arena, struct compute_remote_guest *ret_guest,
                                  struct atl_error *err);

const char *compute_remote_lock(const struct compute_remote_guest *guest);

/* Returns pointers to the bridge names of all interfaces, including pending ones; NULL-terminated. */
char ***compute_remote_bridges(const struct compute_remote_guest *guest);

/* Writes the file with this lock (NULL: none), and with each new_volid that is set. Sets volid to it. */
void compute_remote_write(struct compute_remote_guest *guest, const char *lock, struct atl_buf *out);

#endif
