/* See mounted.h. */
#include "drivers/mounted.h"

#include <linux/capability.h>
#include <pthread.h>
#include <sys/fsuid.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "worker/worker.h"

static _Thread_local bool is_root;

static void become_root(void)
{
    if (is_root || geteuid() == 0)
        return;
    (void)setfsuid(0); /* after a failure the server refuses the access */
    is_root = true;
}

enum atl_code storage_mounted_enter(const struct storage_definition *storage, struct atl_error *err)
{
    const enum atl_code code = storage_health_read(storage, STORAGE_FRESH, NULL, err);
    if (code == ATL_OK)
        become_root();
    return code;
}

bool storage_mounted_adopt(int fd)
{
    if (fchown(fd, geteuid(), (gid_t)-1) == 0)
        return true;
    if (is_root)
        return false;
    become_root();
    const bool is_adopted = fchown(fd, geteuid(), (gid_t)-1) == 0;
    storage_mounted_leave();
    return is_adopted;
}

/* The kernel takes the capabilities for files away from a thread that leaves the file system user 0. */
void storage_mounted_leave(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
    if (!is_root || syscall(SYS_capget, &header, sets) != 0)
        return;
    (void)setfsuid(geteuid());
    const long result = syscall(SYS_capset, &header, sets);
    atl_assert(result == 0);
    is_root = false;
}

static enum atl_code mounted_activate(const struct storage_definition *storage, struct atl_error *err)
{
    return storage_health_read(storage, STORAGE_LAST, NULL, err);
}

static enum atl_code mounted_read_usage(const struct storage_definition *storage,
                                        struct storage_usage *ret_usage, struct atl_error *err)
{
    const enum atl_code code = storage_health_read(storage, STORAGE_LAST, ret_usage, err);
    ret_usage->has_snapshots = ret_usage->has_clones = (storage->type->formats & 1U << STORAGE_QCOW2) != 0;
    return code;
}

static struct storage_driver driver;

static void make_driver(void)
{
    driver = storage_driver_dir;
    driver.replicas = NULL;
    driver.set_up = storage_driver_dir.activate;
    driver.activate = mounted_activate;
    driver.read_usage = mounted_read_usage;
}

const struct storage_driver *storage_driver_mounted(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, make_driver);
    return &driver;
}
