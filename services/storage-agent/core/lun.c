/* The volumes of iSCSI storages. */
#include "core/lun.h"

#include <string.h>

#include "pure/storage/storage_types.h"
#include "pure/storage/volid.h"

bool storage_volume_of_lun(const char *name, struct storage_volume *ret_volume)
{
    struct storage_volume volume = {.content = STORAGE_IMAGES, .format = STORAGE_RAW, .is_plain = true};
    if (!atl_volid_is_lun_name(name) || !atl_copy(volume.file, sizeof volume.file, name))
        return false;
    (void)atl_copy(volume.name, sizeof volume.name, name); /* it is larger */
    *ret_volume = volume;
    return true;
}

bool storage_volume_is_lun(const struct storage_volume *volume)
{
    return atl_volid_is_lun_name(volume->name);
}

bool storage_type_has_luns(const char *type)
{
    return atl_storage_type_of(type)->kind == ATL_STORAGE_LUNS;
}
