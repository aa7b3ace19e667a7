/* Syncs a file system from a thread; see write_behind.h. */
#include "io/write_behind.h"

#include <errno.h>
#include <linux/magic.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "io/thread.h"

constexpr int FIRST_PAUSE_MS = 50;
constexpr int LAST_PAUSE_MS = 5000;

/* A sync also burdens other guests. So the pauses grow, and the kernel's own writeback takes over long work.
 */
static void *sync_repeatedly(void *user)
{
    struct atl_write_behind *behind = user;
    struct pollfd stop = {.fd = behind->stop_fd, .events = POLLIN};
    for (int pause_ms = FIRST_PAUSE_MS;
         pause_ms < LAST_PAUSE_MS && behind->error == 0 && poll(&stop, 1, pause_ms) == 0;
         pause_ms += pause_ms / 8)
        behind->error = syncfs(behind->folder) == 0 ? 0 : errno;
    return NULL;
}

void atl_write_behind_start(struct atl_write_behind *behind, int folder)
{
    struct statfs info;
    *behind = (struct atl_write_behind){.folder = folder};
    if (fstatfs(folder, &info) != 0 || info.f_type != EXT4_SUPER_MAGIC)
        return;
    behind->stop_fd = eventfd(0, EFD_CLOEXEC);
    if (behind->stop_fd < 0)
        return;
    behind->is_running = atl_thread_start(&behind->thread, sync_repeatedly, behind) == 0;
    if (!behind->is_running)
        (void)close(behind->stop_fd);
}

int atl_write_behind_stop(struct atl_write_behind *behind)
{
    if (!behind->is_running)
        return 0;
    (void)eventfd_write(behind->stop_fd, 1); /* the counter is 0, so this cannot fail */
    (void)pthread_join(behind->thread, NULL);
    (void)close(behind->stop_fd);
    behind->is_running = false;
    return behind->error;
}
