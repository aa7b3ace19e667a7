/* The volumes of iSCSI storages. They have plain names and no owner: "lun1", "0.0.1.scsi-36001405abc". */
#ifndef STORAGE_CORE_LUN_H
#define STORAGE_CORE_LUN_H

#include "core/volume.h"

/* Returns false if the name is not that of a LUN. */
bool storage_volume_of_lun(const char *name, struct storage_volume *ret_volume);
bool storage_volume_is_lun(const struct storage_volume *volume);
/* True if all volumes of this storage type are LUNs. */
bool storage_type_has_luns(const char *type);

#endif
