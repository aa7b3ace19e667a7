/* Lets one driver at a time change a volume, the disks or the daemons of Ceph. */
#include <unistd.h>

#include "drivers/driver.h"
#include "io/fs.h"
#include "io/lock.h"
#include "io/wait.h"

constexpr atl_ns STATUS_LOCK_TIMEOUT = 8 * ATL_SECOND;
constexpr atl_ns VOLUME_LOCK_TIMEOUT = 30 * ATL_SECOND;

enum atl_code worker_run_locked(struct worker_call *call, const char *storage, const char *volume,
                                worker_verb_fn *fn, struct atl_error *err)
{
    const atl_ns timeout = volume != NULL ? VOLUME_LOCK_TIMEOUT : STATUS_LOCK_TIMEOUT;
    const char *path =
        worker_private_path(call, "locks", atl_arena_format(call->arena, "%.50s:%s", storage, volume ?: ""));
    struct atl_wait wait = atl_wait_begin(timeout, 10 * ATL_MS);
    ATL_CLOSE_AT_EXIT int fd = atl_lock_removable(path, false);
    while (fd < 0 && atl_wait_pause(&wait)) {
        worker_progress(0);
        fd = atl_lock_removable(path, false);
    }
    if (fd < 0 && volume != NULL)
        return atl_fail_for(err, ATL_REASON_CHANGE_IN_PROGRESS, NULL,
                            "an earlier change of '%s' has not ended", volume);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "it has not answered an earlier request");
    const enum atl_code code = fn(call, err);
    (void)unlink(path);
    return code;
}
