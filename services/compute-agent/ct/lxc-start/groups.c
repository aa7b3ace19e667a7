/*
 * Gives init its further groups in an unprivileged container. liblxc 5.0 and 6.0.4 apply lxc.init.groups only
 * without an id map, and no hook runs in init's own process. That process is a copy of this program, so this
 * file replaces the setresuid() with which liblxc gives up root just before it executes init.
 */
#include <dlfcn.h>
#include <grp.h>
#include <lxc/lxccontainer.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ct/lxc-start/start.h"

constexpr int INIT_GROUPS_MAX = 256;
constexpr int GID_TEXT_BYTES = 11;

static gid_t init_groups[INIT_GROUPS_MAX];
static size_t init_group_count;

enum atl_code compute_ct_read_init_groups(struct lxc_container *container, struct atl_error *err)
{
    char text[INIT_GROUPS_MAX * GID_TEXT_BYTES] = "";
    const int length = container->get_config_item(container, "lxc.init.groups", text, sizeof text);
    char *rest = length > 0 ? text : NULL;
    while (rest != NULL && init_group_count < INIT_GROUPS_MAX)
        init_groups[init_group_count++] = (gid_t)strtoul(strsep(&rest, ","), NULL, 10);
    if (rest != NULL)
        return atl_fail(err, ATL_E_LIMIT, NULL, "lxc.init.groups has more than %d groups", INIT_GROUPS_MAX);
    return ATL_OK;
}

int setresuid(uid_t ruid, uid_t euid, uid_t suid)
{
    int (*of_libc)(uid_t, uid_t, uid_t) = NULL;
    const void *symbol = dlsym(RTLD_NEXT, "setresuid");
    atl_assert(symbol != NULL);
    memcpy(&of_libc, &symbol, sizeof of_libc);

    const bool init_leaves_root = getpid() == 1 && euid != 0;
    if (init_leaves_root && isatty(STDOUT_FILENO)) /* programs open /dev/stdout by its name */
        (void)!fchown(STDOUT_FILENO, euid, (gid_t)-1);
    if (init_leaves_root && init_group_count > 0 && setgroups(init_group_count, init_groups) != 0)
        return -1;
    return of_libc(ruid, euid, suid);
}
