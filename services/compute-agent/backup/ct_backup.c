/* Starts the backup of a container. */
#include "backup/backup.h"

void compute_ct_backup_start(struct compute_agent *compute, struct atl_request *request,
                             const Atoll__Backup__V1__GuestBackup *backup)
{
    struct atl_error error = {0};
    (void)compute;
    (void)atl_fail(&error, ATL_E_UNIMPLEMENTED, NULL, "guest %" PRIu32 " cannot be backed up yet",
                   backup->vmid);
    atl_request_fail(request, &error, NULL);
}

static enum atl_code open_module(struct compute_agent *compute, void **ret_self, struct atl_error *err)
{
    (void)err;
    *ret_self = compute;
    return ATL_OK;
}

const struct compute_module compute_ct_backup_module = {.name = "ct-backup", .open = open_module};
