/* Checks the folders and devices that a container takes from the host. */
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ct/helper/helper.h"

enum atl_code compute_ct_check_bind(const Atoll__Lxc__V1__Mount *mount, struct atl_error *err)
{
    if (access(mount->source, F_OK) == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "%s: %s %s", mount->slot, mount->source,
                    errno == ENOENT ? "does not exist" : "is not accessible");
}

enum atl_code compute_ct_find_device(const Atoll__Lxc__V1__Device *device, struct stat *ret_info,
                                     struct atl_error *err)
{
    if (stat(device->path, ret_info) == 0 && (S_ISCHR(ret_info->st_mode) || S_ISBLK(ret_info->st_mode)))
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "%s: the host has no device '%s'", device->slot, device->path);
}
