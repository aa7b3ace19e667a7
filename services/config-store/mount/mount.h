/* What config-store does for config-fs, which serves /etc/pve. */
#ifndef CONFIG_MOUNT_MOUNT_H
#define CONFIG_MOUNT_MOUNT_H

#include "config.h"

void config_serve_mount(struct config_service *config);
/* Applies core/mount/guard.h to a transaction of config-fs. */
enum atl_code config_mount_guard_txn(const struct config_service *config, struct config_txn *txn,
                                     struct atl_arena *arena, struct atl_error *err);

#endif
