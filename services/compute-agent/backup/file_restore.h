/* Single-file restore: the sessions with atoll-backup-browse, one for each open backup. */
#ifndef COMPUTE_BACKUP_FILE_RESTORE_H
#define COMPUTE_BACKUP_FILE_RESTORE_H

#include "atoll/backup/v1/file_restore.pb-c.h"
#include "compute.h"

constexpr int COMPUTE_FILE_SESSIONS_MAX = 4;

struct compute_file_restore {
    struct compute_agent *compute;
    struct compute_file_session *sessions[COMPUTE_FILE_SESSIONS_MAX];
};

extern const struct compute_module compute_file_restore_module;

/* Passes the question to a session for this backup, and later answers the request. Borrows the messages. */
void compute_file_session_submit(struct compute_file_restore *module, struct atl_request *request,
                                 Atoll__Backup__V1__BackupPlace *place,
                                 Atoll__Backup__V1__BrowseRequest *question);
void compute_file_sessions_close(struct compute_file_restore *module);

#endif
