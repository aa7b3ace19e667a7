/* Keeps the name and the folders of the node. */
#include "process/process.h"

#include <unistd.h>

#include "core/volume.h"

static char node_name[STORAGE_ID_MAX] = "node";
static char run_folder[STORAGE_PATH_MAX];
static char state_folder[STORAGE_PATH_MAX];

void storage_process_set_node(const char *node)
{
    (void)atl_copy(node_name, sizeof node_name, node);
}

const char *storage_process_node(void)
{
    return node_name;
}

void storage_process_set_folders(const char *run_dir, const char *state_dir)
{
    /* The copy cannot be cut: this folder also fits into a socket's path. */
    (void)atl_copy(run_folder, sizeof run_folder, run_dir);
    (void)atl_copy(state_folder, sizeof state_folder, state_dir);
}

const char *storage_process_run_dir(void)
{
    return run_folder;
}

const char *storage_process_state_dir(void)
{
    return state_folder;
}

void storage_close_fd(int *fd)
{
    if (*fd >= 0)
        (void)close(*fd);
    *fd = -1;
}
