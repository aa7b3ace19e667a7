/* The identity of a storage. */
#ifndef STORAGE_CORE_IDENTITY_H
#define STORAGE_CORE_IDENTITY_H

#include "core/config.h"

/* Digests the type and the settings that locate the data, and the node unless the storage is shared. */
void storage_identity(const struct storage_definition *storage, const char *node,
                      char ret_id[ATL_DIGEST_SIZE]);

#endif
