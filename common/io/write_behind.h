/* Writes a file system's new data to the disk while the caller fills it, so that the final sync has less to
 * do. */
#ifndef ATL_IO_WRITE_BEHIND_H
#define ATL_IO_WRITE_BEHIND_H

#include <pthread.h>

#include "pure/base/base.h"

/* All zero is valid. */
struct atl_write_behind {
    bool is_running;
    int folder;
    int stop_fd;
    int error;
    pthread_t thread;
};

/* Acts only on ext4, where the gain was measured. The folder must stay open until the stop. */
void atl_write_behind_start(struct atl_write_behind *behind, int folder);
/* Returns 0, or the errno of a failed sync. A later sync may not report that failure again. */
[[nodiscard]] int atl_write_behind_stop(struct atl_write_behind *behind);

#endif
