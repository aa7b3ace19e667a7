/* The logs that failed backups leave in a folder of archives. */
#ifndef ATL_BACKUP_FAILED_LOGS_H
#define ATL_BACKUP_FAILED_LOGS_H

/*
 * Call it with the file name of an archive that is being removed. It removes the older logs of the same guest
 * that have no archive, as far as it can. Blocks.
 */
void atl_backup_remove_failed_logs(int folder_fd, const char *archive);

#endif
