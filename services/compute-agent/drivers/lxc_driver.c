/* The list of container drivers, and the function table of the LXC driver. */
#include "drivers/lxc_driver.h"

#include <dirent.h>
#include <string.h>

#include "pure/base/array.h"

static enum atl_code real_open(const char *run_dir, bool, uint32_t, struct compute_ct_host *ret_host,
                               struct atl_error *err)
{
    return compute_ct_host_probe(run_dir, ret_host, err);
}

static void real_close(struct compute_ct_host *host)
{
    (void)host; /* holds nothing */
}

/* Each running container has a folder named after its id. Some folders may be stale. */
static size_t real_list(const struct compute_ct_host *host, struct atl_arena *arena, uint32_t **ret_ids)
{
    uint32_t *ids = NULL;
    size_t count = 0;
    size_t capacity = 0;
    DIR *folder = opendir(host->run_dir);
    if (folder == NULL)
        return 0; /* no container has run since the boot */
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        uint64_t vmid = compute_ct_number(entry->d_name);
        if (vmid < 100 || vmid > 999999999)
            continue;
        ATL_APPEND(arena, ids, count, &capacity, (uint32_t)vmid);
    }
    (void)closedir(folder); /* read-only */
    *ret_ids = ids;
    return count;
}

const struct compute_ct_driver compute_ct_real_driver = {
    .name = "lxc",
    .start_program = "atoll-lxc-start",
    .open = real_open,
    .close = real_close,
    .list = real_list,
    .running = compute_ct_running,
    .start = compute_ct_start_wait,
    .stop = compute_ct_stop_wait,
    .shutdown = compute_ct_shutdown_wait,
    .freeze = compute_ct_freeze,
    .limits = compute_ct_limits_apply,
    .unpack = compute_ct_unpack_wait,
    .grow = compute_ct_grow_wait,
    .grow_check = compute_ct_grow_check_wait,
    .grow_undo = compute_ct_grow_undo_wait,
    .hotplug = compute_ct_hotplug_wait,
    .quiesce = compute_ct_quiesce_wait,
    .frozen_wait = compute_ct_frozen_wait,
    .clean = compute_ct_clean,
    .cpu_load = compute_ct_cpu_load,
    .use = compute_ct_usage,
    .space = compute_ct_space_wait,
    .interfaces = compute_ct_interfaces,
};
