/* The file that arms the crash points of a cluster's operations. */
#include "cluster/crash.h"

#include <stdlib.h>

#include "io/crash.h"

const char *config_crash_file(void)
{
    return getenv("ATOLL_CRASH_FILE");
}

void config_crash_at(const struct config_node_files *node_files, const char *point)
{
    atl_assert(point != NULL);
    atl_crash_at(node_files->dir, node_files->crash_file, point);
}
