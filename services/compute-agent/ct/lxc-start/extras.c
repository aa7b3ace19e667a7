/* Settings for liblxc that depend on the host at the time of the start: lxcfs, and the hook for a reboot. */
#include <lxc/lxccontainer.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ct/lxc-start/start.h"
#include "drivers/lxc.h"
#include "io/file_probe.h"
#include "pure/base/arena.h"

/* Asks lxcfs only once, because a start must not wait twice for one that hangs. */
bool compute_ct_has_lxcfs(void)
{
    static bool is_known;
    static bool answers;
    if (!is_known)
        answers = atl_file_probe_wait(ATL_LXCFS "/proc/uptime", 2 * ATL_SECOND) == ATL_OK;
    is_known = true;
    return answers;
}

void compute_ct_add_extras(const Atoll__Lxc__V1__StartSpec *spec, struct lxc_container *container)
{
    static const char *const files[] = {
        "proc/cpuinfo", "proc/diskstats", "proc/loadavg", "proc/meminfo",
        "proc/stat",    "proc/swaps",     "proc/uptime",  "sys/devices/system/cpu/online"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char self[256] = "";
    const bool has_lxcfs = compute_ct_has_lxcfs();
    for (size_t i = 0; has_lxcfs && i < ATL_COUNT(files); i++)
        (void)container->set_config_item(/* the entry is valid */
                                         container, "lxc.mount.entry",
                                         atl_arena_format(&arena, ATL_LXCFS "/%s %s none bind,optional 0 0",
                                                          files[i], files[i]));
    (void)unlink(atl_arena_format(&arena, "%s/" COMPUTE_CT_CHANGED, spec->folder)); /* left by the last run */
    (void)unlink(atl_arena_format(&arena, "%s/" COMPUTE_CT_REBOOTS, spec->folder));
    if (readlink("/proc/self/exe", self, sizeof self - 1) > 0)
        (void)container->set_config_item(container, "lxc.hook.post-stop", /* otherwise liblxc reboots it */
                                         atl_arena_format(&arena, "%s --stopped %s", self, spec->folder));
}

bool compute_ct_may_reboot(const char *folder)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *changed = atl_arena_format(&arena, "%s/" COMPUTE_CT_CHANGED, folder);
    const char *target = getenv("LXC_TARGET");
    if (access(changed, F_OK) != 0)
        return true;
    return target == NULL || strcmp(target, "reboot") != 0 ||
           rename(changed, atl_arena_format(&arena, "%s/" COMPUTE_CT_REBOOTS, folder)) != 0;
}
