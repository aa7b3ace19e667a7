/* The mail recipients of a backup report. Pure. */
#ifndef BACKUP_CORE_JOBS_MAIL_H
#define BACKUP_CORE_JOBS_MAIL_H

#include "atoll/backup/v1/vzdump.pb-c.h"
#include "pure/access/acl.h"

/*
 * Sets `recipient` and `mail_success` from the settings, and adds a warning for a user without an address.
 * Sets `notifies` if the report goes to the notification targets instead.
 */
void backup_mail_address(Atoll__Backup__V1__RunSpec *spec, const struct atl_acl *acl,
                         struct atl_arena *arena);

/* The title of a notification, in the form that tools for Proxmox VE know. result: "successful", "failed" or
 * "missed". */
char *backup_mail_title(bool is_test, const char *node, const char *result, struct atl_arena *arena);

#endif
