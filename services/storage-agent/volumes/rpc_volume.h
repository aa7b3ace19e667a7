/* Shared functions of the Volumes service. */
#ifndef STORAGE_RPC_VOLUME_H
#define STORAGE_RPC_VOLUME_H

#include "atoll/storage/v1/volume.pb-c.h"
#include "storage.h"

/* Returns the description of a volume for a reply, in the arena. */
Atoll__Storage__V1__VolumeInfo *storage_volume_info_new(struct atl_arena *arena,
                                                        const struct storage_definition *storage,
                                                        const struct storage_volume *volume,
                                                        const struct storage_info *info, bool container);

#endif
