/* The folders that may become backup stores; see store_folder.h. */
#include "core/store_folder.h"

#include <string.h>

enum atl_code storage_check_store_folder(const char *path, struct atl_error *err)
{
    static const char *const system_folders[] = {"/bin",
                                                 "/boot",
                                                 "/dev",
                                                 "/etc",
                                                 "/lib",
                                                 "/lib32",
                                                 "/lib64",
                                                 "/libx32",
                                                 "/proc",
                                                 "/root",
                                                 "/run",
                                                 "/sbin",
                                                 "/sys",
                                                 "/usr",
                                                 "/var/lib/dpkg",
                                                 "/var/lib/libvirt",
                                                 "/var/lib/lxc",
                                                 "/var/lib/polkit-1",
                                                 "/var/lib/systemd",
                                                 "/var/spool"};
    if (strstr(path, "/.") != NULL)
        return atl_fail(err, ATL_E_INVALID, "path", "a store cannot lie in a hidden folder");
    for (size_t i = 0; i < ATL_COUNT(system_folders); i++) {
        size_t length = strlen(system_folders[i]);
        if (strncmp(path, system_folders[i], length) == 0 && (path[length] == '/' || path[length] == '\0'))
            return atl_fail(err, ATL_E_INVALID, "path",
                            "a store cannot lie in %s; choose a folder such as /srv/backup",
                            system_folders[i]);
    }
    return ATL_OK;
}
