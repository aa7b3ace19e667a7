/* The state that all threads of a process share: its node, its folders and the way to storage-worker. */
#ifndef STORAGE_PROCESS_PROCESS_H
#define STORAGE_PROCESS_PROCESS_H

#include "pure/base/base.h"

/* Name of this node, part of the names of temporary files; set once at the start. */
void storage_process_set_node(const char *node);
const char *storage_process_node(void);
/* The node's folders; set once at the start. */
void storage_process_set_folders(const char *run_dir, const char *state_dir);
const char *storage_process_run_dir(void);
const char *storage_process_state_dir(void);
void storage_close_fd(int *fd); /* sets it to -1; -1 is fine */

#endif
