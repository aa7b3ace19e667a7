/* Selects the guests and volumes of a backup. Pure. */
#ifndef BACKUP_CORE_JOBS_SELECTION_H
#define BACKUP_CORE_JOBS_SELECTION_H

#include "atoll/backup/v1/jobs.pb-c.h"
#include "pure/access/acl.h"

struct backup_guest {
    uint32_t vmid;
    const char *kind; /* "qemu" or "lxc" */
    const char *node; /* NULL: the guest does not exist */
    const char *text; /* its file, borrowed */
    size_t size;
};

struct backup_guests {
    struct backup_guest *items;
    size_t count;
    size_t capacity;
};

/* Adds the guest of a file in the tree, and ignores other paths. Sort the list afterwards. */
void backup_guests_add(struct backup_guests *guests, const char *path, const char *text, size_t size,
                       struct atl_arena *arena);
void backup_guests_sort(struct backup_guests *guests);

/* True for the temporary guest of a test restore. */
bool backup_guest_is_temporary(const struct backup_guest *guest);
/* Returns the value of an option of the guest, or NULL. */
char *backup_guest_option(const struct backup_guest *guest, const char *option, struct atl_arena *arena);
/* Returns the name or hostname of the guest, or NULL. */
char *backup_guest_name(const struct backup_guest *guest, struct atl_arena *arena);
/* Returns the guest with its volumes, and says why each is included or not. */
Atoll__Backup__V1__IncludedGuest *backup_guest_volumes(const struct backup_guest *guest,
                                                       struct atl_arena *arena);
/*
 * Lists the data that a backup of the guest lacks although nobody has excluded it: "mp0,unused1" for a mount
 * of the host and an unused volume. Returns NULL if there is none.
 */
char *backup_guest_omissions(const struct backup_guest *guest, struct atl_arena *arena);
/* True for a persistent volume of Kubernetes that none of the guests has, so that no backup includes it. */
bool backup_is_lone_claim(const struct backup_guests *guests, const char *volid);

/* True for `all` and `exclude`. */
bool backup_selects_all(const Atoll__Backup__V1__VzdumpOptions *options);
bool backup_selection_given(const Atoll__Backup__V1__VzdumpOptions *options);
/* Errors: ATL_E_INVALID the options contradict each other. */
enum atl_code backup_selection_check(const Atoll__Backup__V1__VzdumpOptions *options, struct atl_error *err);

/* Returns the selected guests of all nodes, by id. The list includes named guests that do not exist. */
struct backup_guests backup_select(const struct backup_guests *all,
                                   const Atoll__Backup__V1__VzdumpOptions *options, const struct atl_acl *acl,
                                   struct atl_arena *arena);

#endif
