/*
 * Crash points of cluster creation, join, removal and secret rotation: one between any two persistent steps.
 * Tests kill the process at each point and then repeat the operation.
 *
 * They are inactive unless the environment has ATOLL_CRASH_FILE, which only the supervisor can set. It names
 * a file in the state folder of config-store or the witness. io/crash.h describes its content.
 */
#ifndef CONFIG_CLUSTER_CRASH_H
#define CONFIG_CLUSTER_CRASH_H

#include "cluster/node_files.h"

/* Returns ATOLL_CRASH_FILE, which is NULL outside tests. */
const char *config_crash_file(void);

/* Kills the process if the crash file names this point. */
void config_crash_at(const struct config_node_files *node_files, const char *point);

#endif
