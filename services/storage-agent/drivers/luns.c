/* The driver for iSCSI storages: devices that exist on the target. */
#include "drivers/luns.h"

#include <pthread.h>

#include "core/lun.h"
#include "drivers/device.h"

/* No guest owns a LUN. */
static enum atl_code luns_list(const struct storage_definition *storage, enum storage_content content,
                               uint32_t vmid, storage_list_fn *fn, void *user, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_worker_call call = {.verb = ATL_VERB_LIST, .arena = &arena};
    if (vmid != 0 || (content != STORAGE_CONTENTS && content != STORAGE_IMAGES))
        return ATL_OK;
    ATL_TRY(storage_worker_call(storage, &call, err));
    for (size_t i = 0; i < call.reply->n_volumes; i++) {
        const Atoll__Storage__V1__WorkerVolume *found = call.reply->volumes[i];
        struct storage_volume volume;
        if (found->name != NULL && storage_volume_of_lun(found->name, &volume) &&
            atl_copy(volume.storage, sizeof volume.storage, storage->id) &&
            !fn(&volume, &(const struct storage_info){.size_bytes = found->size_bytes}, user))
            break;
    }
    return ATL_OK;
}

/* With `content none`, the LUNs are for a volume group. A guest would overwrite it. */
static enum atl_code luns_prepare(const struct storage_definition *storage,
                                  const struct storage_volume *volume,
                                  struct storage_preparation *preparation, struct atl_error *err)
{
    if (!storage_supports_content(storage, STORAGE_IMAGES))
        return atl_fail(err, ATL_E_INVALID, NULL, "storage '%s' does not support content type 'images'",
                        storage->id);
    return storage_driver_device.prepare(storage, volume, preparation, err);
}

static enum atl_code refuse(const struct storage_definition *storage, const char *verb, struct atl_error *err)
{
    return atl_fail(err, ATL_E_INVALID, NULL,
                    "storage '%s' only offers the LUNs of its target; %s the LUN on the server", storage->id,
                    verb);
}

static enum atl_code luns_alloc(const struct storage_definition *storage, const struct storage_plan *,
                                const struct storage_fs_options *, struct storage_volume *,
                                struct atl_error *err)
{
    return refuse(storage, "create", err);
}

static enum atl_code luns_reserve(const struct storage_definition *storage, const struct storage_plan *,
                                  struct storage_slot *, struct atl_error *err)
{
    return refuse(storage, "create", err);
}

static enum atl_code luns_remove(const struct storage_definition *storage, const struct storage_volume *,
                                 bool *ret_existed, struct atl_error *err)
{
    *ret_existed = true;
    return refuse(storage, "remove", err);
}

static enum atl_code luns_rename(const struct storage_definition *storage,
                                 const struct storage_volume *volume, const struct storage_volume *,
                                 struct atl_error *err)
{
    return atl_fail(err, ATL_E_INVALID, NULL, "'%s:%s' is a LUN, which has no owner", storage->id,
                    volume->name);
}

static enum atl_code luns_find_name(const struct storage_definition *storage, struct storage_plan *plan,
                                    struct atl_error *err)
{
    return luns_rename(storage, &plan->volume, NULL, err);
}

/* Succeeds if the LUN has grown on the server, so that the guest learns its size. A listing reads the sizes
 * again. */
static enum atl_code luns_grow(const struct storage_definition *storage, const struct storage_volume *volume,
                               uint64_t size_bytes, uint64_t *ret_size, struct atl_error *err)
{
    struct storage_info info = {0};
    enum atl_code code =
        storage_worker_call(storage, &(struct storage_worker_call){.verb = ATL_VERB_LIST}, err);
    if (code == ATL_OK)
        code = storage_driver_device.inspect(storage, volume, &info, err);
    *ret_size = info.size_bytes;
    return code == ATL_OK && info.size_bytes < size_bytes ? refuse(storage, "first grow", err) : code;
}

static struct storage_driver driver;

static void make_driver(void)
{
    driver = storage_driver_device;
    driver.replicas = NULL;
    driver.list = luns_list;
    driver.prepare = luns_prepare;
    driver.alloc = luns_alloc;
    driver.reserve = luns_reserve;
    driver.remove = luns_remove;
    driver.grow = luns_grow;
    driver.find_name = luns_find_name;
    driver.rename = driver.make_base = luns_rename;
}

const struct storage_driver *storage_driver_luns(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, make_driver);
    return &driver;
}
