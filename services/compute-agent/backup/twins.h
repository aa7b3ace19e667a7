/* Finds the guests of this node that have an identifier which a restored guest brings along. */
#ifndef COMPUTE_BACKUP_TWINS_H
#define COMPUTE_BACKUP_TWINS_H

#include "atoll/backup/v1/place.pb-c.h"
#include "compute.h"

/* Returns the id of another guest than `vmid` whose configuration has this text, or 0. */
uint32_t compute_backup_find_twin(const struct compute_agent *compute, uint32_t vmid, const char *text);

/* `mac` is the address of the interface net`index`, or NULL. */
void compute_backup_warn_about_mac(const struct compute_agent *compute, struct atl_request *request,
                                   uint32_t vmid, uint32_t index, const char *mac);

/* True if the backup is of a guest that had this id in this cluster. */
bool compute_backup_revives(const Atoll__Backup__V1__BackupPlace *place, uint32_t vmid);

/* A restore, for the decision on the identity. */
struct compute_backup_return {
    uint32_t origin;    /* the id in the name of the backup; 0: none */
    const char *config; /* in the backup */
    uint32_t vmid;
    bool is_unique;
    const struct atl_file *replaced; /* NULL: the id is free */
};
/* Returns the identity that the restored guest claims, or NULL. Warns unless it replaces the same guest. */
char *compute_backup_choose_identity(struct atl_request *request,
                                     const struct compute_backup_return *restore);

#endif
