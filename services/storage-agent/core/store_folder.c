/* The folders that may become backup stores; see store_folder.h. */
#include "core/store_folder.h"

#include <string.h>

static bool lies_in(const char *path, const char *folder)
{
    size_t length = strlen(folder);
    return strncmp(path, folder, length) == 0 && (path[length] == '/' || path[length] == '\0');
}

/* Returns the folder of the system that contains the path, or NULL. */
static const char *find_system_folder(const struct storage_store_rules *rules, const char *path,
                                      struct atl_arena *arena)
{
    static const char *const system_folders[] = {"/bin",   "/boot",  "/dev",    "/etc",  "/lib",
                                                 "/lib32", "/lib64", "/libx32", "/proc", "/root",
                                                 "/run",   "/sbin",  "/sys",    "/usr",  "/var/spool"};
    static const char *const state_folders[] = {"compute-agent", "config-store",  "libexec",
                                                "sdn-agent",     "storage-agent", "tasks"};
    for (size_t i = 0; i < ATL_COUNT(system_folders); i++)
        if (lies_in(path, system_folders[i]))
            return system_folders[i];
    for (size_t i = 0; i < ATL_COUNT(state_folders); i++) {
        const char *folder = atl_arena_format(arena, "%s/%s", rules->state_dir, state_folders[i]);
        if (lies_in(path, folder))
            return folder;
    }
    for (size_t i = 0; i < rules->config->count; i++) {
        const struct storage_definition *storage = &rules->config->storages[i];
        for (size_t k = 0; storage->path != NULL && k < STORAGE_CONTENTS; k++) {
            const char *folder = storage->dirs[k] != NULL
                                     ? atl_arena_format(arena, "%s/%s", storage->path, storage->dirs[k])
                                     : NULL;
            if (folder != NULL && lies_in(path, folder))
                return folder;
        }
    }
    return lies_in(path, "/var/lib") && !lies_in(path, rules->state_dir) ? "/var/lib" : NULL;
}

enum atl_code storage_check_store_folder(const struct storage_store_rules *rules, const char *path,
                                         struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (strstr(path, "/.") != NULL)
        return atl_fail(err, ATL_E_INVALID, "path", "a store cannot lie in a hidden folder");
    const char *folder = find_system_folder(rules, path, &arena);
    if (folder != NULL)
        return atl_fail(
            err, ATL_E_INVALID, "path",
            ATL_CODED("store-folder", "a store cannot lie in %s; choose a folder such as /srv/backup"),
            folder);
    return ATL_OK;
}
