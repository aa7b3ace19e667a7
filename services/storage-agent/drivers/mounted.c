/* Storages that storage-worker mounts. */
#include "drivers/mounted.h"

#include <pthread.h>

#include "files/files.h"
#include "worker/worker.h"

enum atl_code storage_mounted_enter(const struct storage_definition *storage, struct atl_error *err)
{
    ATL_TRY(storage_health_read(storage, STORAGE_FRESH, NULL, err));
    files_use_root(true);
    return ATL_OK;
}

void storage_mounted_leave(void)
{
    files_use_root(false);
}

static enum atl_code mounted_activate(const struct storage_definition *storage, struct atl_error *err)
{
    return storage_health_read(storage, STORAGE_LAST, NULL, err);
}

static enum atl_code mounted_read_usage(const struct storage_definition *storage,
                                        struct storage_usage *ret_usage, struct atl_error *err)
{
    const enum atl_code code = storage_health_read(storage, STORAGE_LAST, ret_usage, err);
    ret_usage->has_snapshots = ret_usage->has_clones =
        (storage_formats_of(storage->type->formats) & 1U << STORAGE_QCOW2) != 0;
    return code;
}

static struct storage_driver driver;

static void make_driver(void)
{
    driver = *storage_driver_dir_with_chains();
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
