/* The module of backup-agent that manages the backup stores of the node. README.md has the design. */
#ifndef BACKUP_STORE_MODULE_H
#define BACKUP_STORE_MODULE_H

#include "backup.h"

extern const struct backup_module backup_store_module;

#endif
