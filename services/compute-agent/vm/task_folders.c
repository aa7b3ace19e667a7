/* Lets QEMU's user reach the image files of a VM. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "io/fs.h"
#include "pure/base/text.h"
#include "vm/task.h"

constexpr int GROUPS_MAX = 256;

static bool is_member(const struct passwd *user, gid_t group)
{
    gid_t groups[GROUPS_MAX];
    int count = GROUPS_MAX;
    if (getgrouplist(user->pw_name, user->pw_gid, groups, &count) < 0)
        return false;
    while (count > 0 && groups[count - 1] != group)
        count--;
    return count > 0;
}

/* An access list may allow more than the mode, so only QEMU can judge such a folder. */
static bool is_closed(const char *folder, const struct passwd *user)
{
    struct stat about;
    if (user->pw_uid == 0 || stat(folder, &about) != 0)
        return false;
    if (about.st_uid == user->pw_uid)
        return (about.st_mode & S_IXUSR) == 0;
    if ((about.st_mode & (S_IXGRP | S_IXOTH)) == (S_IXGRP | S_IXOTH))
        return false;
    return (about.st_mode & (is_member(user, about.st_gid) ? S_IXGRP : S_IXOTH)) == 0 &&
           getxattr(folder, "system.posix_acl_access", NULL, 0) <= 0;
}

/* Proxmox VE lets only root enter these. The files in them keep their modes. */
static bool is_folder_of_guest(const char *folder)
{
    const char *name = atl_path_name(folder);
    const size_t length = strlen("/images/");
    return name[strspn(name, "0123456789")] == '\0' && (size_t)(name - folder) >= length &&
           atl_text_begins(name - length, "/images/");
}

static void open_folder(struct compute_vm_task *worker, const char *folder)
{
    struct stat about;
    ATL_CLOSE_AT_EXIT int fd = open(folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd >= 0 && fstat(fd, &about) == 0 && fchmod(fd, (about.st_mode & ALLPERMS) | S_IXGRP | S_IXOTH) == 0)
        atl_task_log(worker->task, "allowed QEMU's user to enter '%s'", folder);
    else
        atl_task_log(worker->task, "cannot let QEMU's user enter '%s': %s", folder, strerror(errno));
}

enum atl_code compute_vm_open_folders(struct compute_vm_task *worker, const char *path, struct atl_error *err)
{
    const struct passwd *user = getpwnam(worker->spec->qemu_user);
    ATL_FREE_AT_EXIT char *folder = realpath(path, NULL);
    if (user == NULL || folder == NULL || worker->driver != &compute_libvirt_driver)
        return ATL_OK;
    for (char *slash = strrchr(folder, '/'); slash != NULL && slash > folder; slash = strrchr(folder, '/')) {
        *slash = '\0';
        if (!is_closed(folder, user))
            continue;
        if (is_folder_of_guest(folder) && worker->guest.check == NULL)
            open_folder(worker, folder);
        if (is_folder_of_guest(folder))
            continue;
        const char *text =
            atl_arena_format(&worker->arena, "QEMU's user %s cannot enter '%s'; run: chmod go+x '%s'",
                             worker->spec->qemu_user, folder, folder);
        if (worker->guest.check != NULL)
            return atl_fail(err, ATL_E_DENIED, NULL, "%s", text);
        compute_guest_notice(&worker->guest, "%s", text); /* a file server may have rules of its own */
    }
    return ATL_OK;
}
