/* Reads the transports and states of block devices from sysfs; see reach.h. */
#include "drivers/reach.h"

#include <glob.h>
#include <stdlib.h>

#include "pure/base/buf.h"
#include "pure/base/text.h"

constexpr int LAYERS_MAX = 16;

static enum worker_reach read_link(const struct worker_call *call, const char *path, const char *folder)
{
    const struct worker_link link = {.path = path,
                                     .state = worker_read_attribute(call, folder, "state"),
                                     .transport = worker_read_attribute(call, folder, "transport")};
    return worker_reach_of_link(&link);
}

/* The kernel's own multipath of NVMe shows a disk below a subsystem, which links to its controllers. */
static enum worker_reach read_disk(const struct worker_call *call, const char *folder)
{
    glob_t found = {0};
    (void)glob(atl_arena_format(call->arena, "%s/device/nvme*/transport", folder), 0, NULL, &found);
    const size_t count = found.gl_pathc;
    enum worker_reach *paths = atl_arena_array(call->arena, enum worker_reach, count + 1);
    for (size_t i = 0; i < count; i++) {
        *strrchr(found.gl_pathv[i], '/') = '\0';
        paths[i] = read_link(call, "", found.gl_pathv[i]);
    }
    globfree(&found);
    if (count > 0)
        return worker_reach_of_stack(paths, count, true);
    return read_link(call, folder, atl_arena_format(call->arena, "%s/device", folder));
}

static enum worker_reach read_layer(const struct worker_call *call, const char *link, int depth)
{
    const bool is_partition = worker_read_attribute(call, link, "partition")[0] != '\0';
    ATL_FREE_AT_EXIT char *folder =
        realpath(is_partition ? atl_arena_format(call->arena, "%s/..", link) : link, NULL);
    if (folder == NULL)
        return WORKER_REACH_OFFLINE;
    if (depth == LAYERS_MAX)
        return WORKER_REACH_REMOTE;

    glob_t found = {0};
    (void)glob(atl_arena_format(call->arena, "%s/slaves/*", folder), 0, NULL, &found);
    const size_t count = found.gl_pathc;
    enum worker_reach *below = atl_arena_array(call->arena, enum worker_reach, count + 1);
    for (size_t i = 0; i < count; i++)
        below[i] = read_layer(call, found.gl_pathv[i], depth + 1);
    globfree(&found);
    const bool is_multipath = atl_text_begins(worker_read_attribute(call, folder, "dm/uuid"), "mpath-");
    return count > 0 || is_multipath ? worker_reach_of_stack(below, count, is_multipath)
                                     : read_disk(call, folder);
}

enum worker_reach worker_find_reach(const struct worker_call *call, const char *device)
{
    ATL_FREE_AT_EXIT char *real = realpath(device, NULL);
    if (real == NULL)
        return WORKER_REACH_OFFLINE;
    return read_layer(call, atl_arena_format(call->arena, "/sys/class/block/%s", atl_path_name(real)), 0);
}

const char *worker_list_by_reach(const struct worker_call *call, enum worker_reach least)
{
    ATL_BUF_AT_EXIT struct atl_buf names = {0};
    glob_t found = {0};
    (void)glob("/sys/class/block/*", 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (read_layer(call, found.gl_pathv[i], 0) >= least)
            atl_buf_printf(&names, "%s%s", names.length > 0 ? "|" : "", atl_path_name(found.gl_pathv[i]));
    globfree(&found);
    return atl_arena_strdup(call->arena, names.length > 0 ? names.data : "");
}
