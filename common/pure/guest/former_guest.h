/*
 * What the record of a retired id (pure/access/retired.h) says about a guest that had the id: one
 * form-encoded line. It names the guest's backups in lists, and lets a restore give the guest its pool and
 * its jobs again.
 */
#ifndef ATL_PURE_FORMER_GUEST_H
#define ATL_PURE_FORMER_GUEST_H

#include "pure/access/retired.h"
#include "pure/codec/codec.h"

constexpr int ATL_FORMER_GUESTS_MAX = 8; /* of one id */

struct atl_former_guest { /* each text may be NULL */
    const char *type;     /* "qemu" or "lxc" */
    const char *identity;
    const char *name;
    const char *display_name;
    const char *pool;
    const char *owners; /* as in the record, separated by commas */
    int64_t since;      /* the previous guest with the id was deleted then; 0: none is known */
    int64_t time;       /* of the deletion */
    struct {
        struct atl_param *items; /* the kind and the settings of a Belonging (bin/v1/record.proto) */
        size_t count;
        size_t capacity;
    } jobs;
};

/* Reads the identity and the names from the file of a guest. */
struct atl_former_guest atl_former_guest_from_file(const char *type, const void *bytes, size_t size,
                                                   struct atl_arena *arena);
/* Skips what it does not understand. */
struct atl_former_guest atl_former_guest_read(const char *line, struct atl_arena *arena);
char *atl_former_guest_write(const struct atl_former_guest *guest, struct atl_arena *arena);

/* Returns the record's guests with this one as the last. It replaces an earlier line of its identity. */
struct atl_list atl_former_guests_add(const struct atl_retired *record, struct atl_former_guest guest,
                                      struct atl_arena *arena);

/* Returns "104-3fa2c9ab", or "104-qemu" without an identity. */
char *atl_former_guest_key(const struct atl_former_guest *guest, uint32_t vmid, struct atl_arena *arena);

/* The guest of a backup, as far as the rights on the backup depend on it. */
struct atl_backup_owner {
    uint32_t vmid;     /* 0: the backup names no guest */
    bool is_former;    /* the guest no longer has the id, so the rights on the id do not count */
    const char *pool;  /* of a former guest; may be NULL */
    const char *users; /* the recorded owners, separated by commas; may be NULL */
};

/*
 * Checks the right on a backup for a subject without Datastore.Allocate on its storage. is_restore: the
 * subject is restoring the backup under its own id, and the caller checks the right to do that. Errors:
 * ATL_E_DENIED.
 */
enum atl_code atl_backup_owner_check(const struct atl_backup_owner *owner, struct atl_subject *subject,
                                     bool is_restore, struct atl_error *err);

/* True if the guest of the backup and the guest `vmid` are in the same pool and have the same permissions. */
bool atl_backup_owner_matches(const struct atl_backup_owner *owner, const struct atl_acl *acl, uint32_t vmid);

#endif
