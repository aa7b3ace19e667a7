/* Saves the latest inputs of an HA core to disk. */
#include "ha/save.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "atoll/ha/v1/state.msg.h"
#include "io/fs.h"
#include "io/log.h"
#include "io/loop.h"

constexpr atl_ns LAST_EVERY = ATL_MINUTE;

/* Returns the slot after the newest file, so that the rotation continues after a restart. */
static unsigned int find_next(const char *folder)
{
    unsigned int newest = ATL_HA_SAVED - 1;
    struct timespec when = {0};
    for (unsigned int i = 0; i < ATL_HA_SAVED; i++) {
        ATL_FREE_AT_EXIT char *path = atl_format("%s/view-%02u.pb", folder, i);
        struct stat info;
        if (stat(path, &info) != 0)
            continue;
        if (info.st_mtim.tv_sec > when.tv_sec ||
            (info.st_mtim.tv_sec == when.tv_sec && info.st_mtim.tv_nsec > when.tv_nsec)) {
            when = info.st_mtim;
            newest = i;
        }
    }
    return (newest + 1) % ATL_HA_SAVED;
}

void atl_ha_save(struct atl_ha_saver *saver, const Atoll__Ha__V1__ManagerView *manager,
                 const Atoll__Ha__V1__LrmView *lrm, bool decided)
{
    struct timespec now = {0};
    if (!decided && saver->last != 0 && atl_clock_boot() - saver->last < LAST_EVERY)
        return;
    auto saved = pb_ha_saved();
    (void)clock_gettime(CLOCK_REALTIME, &now);
    pb_ha_saved_set_manager(&saved, manager);
    pb_ha_saved_set_lrm(&saved, lrm);
    pb_ha_saved_set_wall_ms(&saved, (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000);
    size_t size = protobuf_c_message_get_packed_size(&saved.base);
    ATL_FREE_AT_EXIT uint8_t *bytes = atl_alloc0(size + 1);
    (void)protobuf_c_message_pack(&saved.base, bytes);
    if (!saver->known)
        saver->next = find_next(saver->folder);
    saver->known = true;
    ATL_FREE_AT_EXIT char *path = decided ? atl_format("%s/view-%02u.pb", saver->folder, saver->next)
                                          : atl_format("%s/view-last.pb", saver->folder);
    const struct atl_fs_replace_options options = {.mode = 0640};
    struct atl_error err = {0};
    bool failed = atl_fs_replace(path, bytes, size, &options, &err) != ATL_OK;
    if (failed && !saver->failed)
        atl_log(ATL_WARNING, "view-not-kept", "cannot save the input of the decision: %s", err.text);
    saver->failed = failed;
    if (decided)
        saver->next = (saver->next + 1) % ATL_HA_SAVED;
    else
        saver->last = atl_clock_boot();
}
