/* Starts atoll-storage-files for each connection of storage-agent; see services/storage-agent/files/files.h.
 */
#ifndef WORKER_FILES_SOCKET_H
#define WORKER_FILES_SOCKET_H

#include "service/service.h"

struct worker_files;

/* driver: the path of a program in the same folder. Call worker_files_close() also after a failure. */
enum atl_code worker_files_open(struct atl_program *program, const char *driver,
                                struct worker_files **ret_files, struct atl_error *err);
/* Running helpers finish their work. Accepts NULL. */
void worker_files_close(struct worker_files *files);

#endif
