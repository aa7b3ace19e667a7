/* The driver for volume groups and plugins: the device driver, with shared groups and chains. */
#include "drivers/group.h"

#include <pthread.h>

#include "drivers/chain.h"
#include "worker/lock.h"

/* Overwriting takes long, so it runs before the removal and without the lock. */
enum atl_code storage_group_remove(const struct storage_definition *storage,
                                   const struct storage_volume *volume, bool *ret_existed,
                                   struct atl_error *err)
{
    struct storage_usage usage = {0};
    struct atl_error cause = {0};
    enum atl_code code = storage_health_read(storage, STORAGE_LAST, &usage, &cause);
    if (code == ATL_OK && usage.wipes && volume->base)
        code = storage_worker_call(
            storage, &(struct storage_worker_call){.verb = ATL_VERB_UNPROTECT, .volume = volume->file},
            &cause);
    if (code == ATL_OK && usage.wipes)
        code = storage_worker_call(
            storage, &(struct storage_worker_call){.verb = ATL_VERB_WIPE, .volume = volume->file}, &cause);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return atl_fail_as(err, code, NULL, cause.text, cause.coding);
    return storage_driver_device.remove(storage, volume, ret_existed, err);
}

/* A storage that has failed must not keep the other nodes waiting. */
static void group_tidy(const struct storage_definition *storage)
{
    if (storage->shared)
        storage_lock_tidy(storage);
    storage_driver_device.tidy(storage);
}

static struct storage_driver driver;

static void make_driver(void)
{
    driver = storage_driver_device;
    chain_extend_driver(&driver);
    driver.sweep = driver.tidy = group_tidy;
}

const struct storage_driver *storage_driver_group(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, make_driver);
    return &driver;
}
