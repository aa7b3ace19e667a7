/* Decides which folders may become backup stores. */
#ifndef STORAGE_CORE_STORE_FOLDER_H
#define STORAGE_CORE_STORE_FOLDER_H

#include "core/config.h"

struct storage_store_rules {
    const struct storage_config *config;
    const char *state_dir;
};

/*
 * backup-agent's user will own the folder, so it must not be a place from which the system or Atoll reads
 * programs or settings. path is absolute and has no links. Errors: ATL_E_INVALID, for the parameter "path".
 */
enum atl_code storage_check_store_folder(const struct storage_store_rules *rules, const char *path,
                                         struct atl_error *err);

#endif
