/* atoll-config-mount: the part of config-fs that needs root. It mounts the folder and then becomes the
 * service. */
/* Security of config-mount. User: root. Outside input: none. */
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <mntent.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "io/fs.h"

#define TYPE "fuse.atoll"

static const char usage[] =
    "usage: atoll-config-mount [--also-in NAMESPACE] FOLDER COMMAND...\n"
    "       atoll-config-mount --clean FOLDER\n\n"
    "Mounts FOLDER and runs COMMAND with the option --device, or with --not-mounted if it cannot.\n\n"
    "  --also-in NAMESPACE  show the mount in this mount namespace too\n"
    "  --clean              remove the mount of a service that has ended, and its folder\n";

enum owner { NOBODY, ATOLL, STRANGER };

static enum owner find_top_mount(const char *folder)
{
    enum owner owner = NOBODY;
    FILE *table = setmntent("/proc/self/mounts", "re");
    if (table == NULL)
        return STRANGER;
    for (const struct mntent *line = getmntent(table); line != NULL; line = getmntent(table))
        if (strcmp(line->mnt_dir, folder) == 0)
            owner = strcmp(line->mnt_type, TYPE) == 0 ? ATOLL : STRANGER;
    (void)endmntent(table);
    return owner;
}

static bool is_dead_mount(const char *folder)
{
    struct statfs figures;
    return find_top_mount(folder) == ATOLL && statfs(folder, &figures) != 0 &&
           (errno == ENOTCONN || errno == ECONNABORTED);
}

/* Without the folder, a script fails instead of writing to the disk. rmdir() also ends the mount in other
 * namespaces. */
static void remove_dead_mount(const char *folder)
{
    if (is_dead_mount(folder) && umount2(folder, MNT_DETACH | UMOUNT_NOFOLLOW) == 0)
        (void)rmdir(folder);
}

static int stop_at_file(const char *, const struct stat *, int type, struct FTW *)
{
    return type != FTW_D;
}

static enum atl_code check_folder(const char *folder, struct atl_error *err)
{
    if (access("/usr/bin/pmxcfs", F_OK) == 0)
        return atl_fail(err, ATL_E_STATE, NULL, "Proxmox VE is installed (/usr/bin/pmxcfs)");
    if (find_top_mount(folder) != NOBODY)
        return atl_fail(err, ATL_E_STATE, NULL, "another file system is mounted on %s", folder);
    if (nftw(folder, stop_at_file, 8, FTW_PHYS) > 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%s holds files; move it away and restart the service",
                        folder);
    return ATL_OK;
}

static enum atl_code mount_folder(const char *folder, int *ret_device, struct atl_error *err)
{
    remove_dead_mount(folder);
    ATL_TRY(check_folder(folder, err));
    ATL_CLOSE_AT_EXIT int device = open("/dev/fuse", O_RDWR | O_CLOEXEC);
    if (device < 0 || fcntl(device, F_SETFD, 0) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open /dev/fuse: %s", strerror(errno));
    ATL_FREE_AT_EXIT char *options =
        atl_format("fd=%d,rootmode=40000,user_id=0,group_id=0,default_permissions,allow_other", device);
    bool is_new = mkdir(folder, 0755) == 0;
    if (mount("/dev/fuse", folder, TYPE, MS_NOSUID | MS_NODEV | MS_NOEXEC | MS_NOATIME, options) == 0) {
        *ret_device = ATL_STEAL_FD(device);
        return ATL_OK;
    }
    enum atl_code code = atl_fail(err, ATL_E_IO, NULL, "cannot mount %s: %s", folder, strerror(errno));
    if (is_new)
        (void)rmdir(folder);
    return code;
}

/* The process stays in the other namespace. */
static void copy_mount(const char *folder, const char *namespace)
{
    ATL_CLOSE_AT_EXIT int target = open(namespace, O_RDONLY | O_CLOEXEC);
    ATL_CLOSE_AT_EXIT int copy = open_tree(AT_FDCWD, folder, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    if (target < 0 || copy < 0 || setns(target, CLONE_NEWNS) != 0) {
        perror(namespace);
        return;
    }
    if (is_dead_mount(folder))
        (void)umount2(folder, MNT_DETACH | UMOUNT_NOFOLLOW);
    if (find_top_mount(folder) != NOBODY ||
        move_mount(copy, "", AT_FDCWD, folder, MOVE_MOUNT_F_EMPTY_PATH) != 0)
        (void)fprintf(stderr, "atoll-config-mount: cannot mount %s in %s\n", folder, namespace);
}

static int run_service(char **words, int count, char *option)
{
    ATL_FREE_AT_EXIT char **command = atl_alloc0((count + 2) * sizeof *command);
    memcpy(command, words, count * sizeof *command);
    command[count] = option;
    (void)execvp(command[0], command);
    perror(command[0]);
    return 1;
}

int main(int argc, char **argv)
{
    if (argc == 3 && strcmp(argv[1], "--clean") == 0) {
        remove_dead_mount(argv[2]);
        return 0;
    }
    int first = argc > 1 && strcmp(argv[1], "--also-in") == 0 ? 3 : 1;
    if (argc < first + 2 || argv[first][0] != '/') {
        (void)fputs(usage, stderr);
        return 2;
    }
    struct atl_error error = {0};
    int device = -1;
    bool is_mounted = mount_folder(argv[first], &device, &error) == ATL_OK;
    if (is_mounted && first > 1)
        copy_mount(argv[first], argv[2]);
    ATL_FREE_AT_EXIT char *option =
        is_mounted ? atl_format("--device=/dev/fd/%d", device) : atl_format("--not-mounted=%s", error.text);
    return run_service(argv + first + 1, argc - first - 1, option);
}
