/* The mail recipients of a backup report. Pure. */
#ifndef BACKUP_CORE_JOBS_MAIL_H
#define BACKUP_CORE_JOBS_MAIL_H

#include "atoll/backup/v1/vzdump.pb-c.h"
#include "pure/acl.h"

/*
 * Sets `recipient` and `mail_success` from the settings, and adds a warning for a user without an address.
 * Without mailto, the failures of a job go to the address of root@pam, or to the local user root.
 */
void backup_mail_address(Atoll__Backup__V1__RunSpec *spec, const struct atl_acl *acl,
                         struct atl_arena *arena);

#endif
