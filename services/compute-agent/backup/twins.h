/* Compares the guest that a restore brings with the guests of the cluster: its owner, its identity, its
 * addresses. */
#ifndef COMPUTE_BACKUP_TWINS_H
#define COMPUTE_BACKUP_TWINS_H

#include "atoll/backup/v1/place.pb-c.h"
#include "compute.h"
#include "core/guest/twins.h" /* IWYU pragma: export */
#include "pure/guest/former_guest.h"

/* The result borrows from the place. */
struct atl_backup_owner compute_backup_owner_of(const Atoll__Backup__V1__BackupPlace *place);
/* Checks that the caller may read a backup on a storage. restored_id 0: no restore. Errors: ATL_E_DENIED. */
enum atl_code compute_backup_check_reader(const struct compute_agent *compute, struct atl_request *request,
                                          const Atoll__Backup__V1__BackupPlace *place, uint32_t restored_id,
                                          struct atl_error *err);

/* Returns the id of another guest of this node than `vmid` whose configuration has this text, or 0. */
uint32_t compute_backup_find_twin(const struct compute_agent *compute, uint32_t vmid, const char *text);

/* Looks for the guests of all nodes that have the addresses of `nics`. The struct is copied. */
struct compute_twin_search {
    const struct compute_agent *compute;
    struct atl_request *request; /* gets the error if the search fails */
    uint32_t vmid;               /* of the restored guest */
    struct compute_nics nics;    /* gets the results */
    void (*then)(void *user);
    void *user;
};
void compute_backup_search_twins(const struct compute_twin_search *search);

/*
 * Takes the addresses that the search has found away from the restored interfaces, and warns. given: the
 * interfaces of the request, which stay as they are. keeps_all: the request has unique=0. Returns whether it
 * has disconnected an interface, because the guest is a copy beside its original.
 */
bool compute_backup_avoid_twins(struct atl_request *request, struct compute_nics searched,
                                struct compute_nics restored, struct compute_nics given, bool keeps_all);

/* True if the backup is of a guest that had this id in this cluster. */
bool compute_backup_revives(const Atoll__Backup__V1__BackupPlace *place, uint32_t vmid);

/* A restore, for the decision on the identity. */
struct compute_backup_return {
    struct atl_backup_owner origin;
    const char *config; /* in the backup */
    uint32_t vmid;
    bool is_unique;
    bool allows_other;               /* the request has other-guest, or repeats an unfinished restore */
    const struct atl_file *replaced; /* NULL: the id is free */
};
/* Refuses to give the data of one tenant to another without the parameter other-guest. Errors: ATL_E_INVALID.
 */
enum atl_code compute_backup_check_replaced(const struct compute_agent *compute,
                                            const struct compute_backup_return *restore,
                                            struct atl_error *err);
/* Returns the identity that the restored guest claims, or NULL. Warns unless it replaces the same guest. */
char *compute_backup_choose_identity(struct atl_request *request,
                                     const struct compute_backup_return *restore);

#endif
