/*
 * The record of a retired id: retired/ID in the tree. Backups, volumes, replicas and jobs name their guest
 * only by its id, so the next guest with that id would get them. The record exists while any of them does.
 *
 *     time: 1790000000
 *     owners: anna@pve,ben@pve
 *     storages: local,vault
 *     guest: type=qemu&name=shop&time=1790000000
 *
 * compute-agent writes it when it deletes a guest. storage-agent writes it for the other ids without a guest,
 * and removes it. It may come late, so `nextid` and the creations of tenants also search the storages.
 */
#ifndef ATL_PURE_RETIRED_H
#define ATL_PURE_RETIRED_H

#include "pure/access/acl.h"

#define ATL_RETIRED_FOLDER "retired/"

struct atl_retired {
    int64_t time;             /* backups up to this time are those of the deleted guest */
    struct atl_list owners;   /* the users who had VM.Allocate on it, or who allocated its first volume */
    struct atl_list storages; /* where it may have left something */
    struct atl_list guests;   /* the lines of pure/guest/former_guest.h, oldest first */
};

char *atl_retired_path(uint32_t vmid, struct atl_arena *arena);
/* Returns the id in the path of a record, or 0. */
uint32_t atl_retired_vmid(const char *path);

/* Skips the lines that it does not understand. text may be NULL. */
struct atl_retired atl_retired_read(const char *text, struct atl_arena *arena);
char *atl_retired_write(const struct atl_retired *retired, struct atl_arena *arena);

/* Lists the owners of a guest that still exists. */
struct atl_list atl_retired_owners(const struct atl_acl *acl, uint32_t vmid, struct atl_arena *arena);

/*
 * Checks that the subject may give the id to a new guest: as a former owner, with Datastore.Allocate on the
 * storages, or because it can already read the id's backups and volumes. Errors: ATL_E_DENIED.
 */
enum atl_code atl_retired_check(const struct atl_retired *retired, uint32_t vmid, struct atl_subject *subject,
                                struct atl_arena *arena, struct atl_error *err);

#endif
