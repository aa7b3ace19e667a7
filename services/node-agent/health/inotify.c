/* Counts the use of inotify in /proc. Processes may end meanwhile, so a missing file is not an error. */
#include "health/inotify.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/nsfs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/fs.h"
#include "pure/base/arena.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

struct inotify_user {
    uid_t uid;
    struct node_inotify_use use;
};

struct inotify_users {
    struct inotify_user *items;
    size_t count;
    size_t capacity;
};

static int64_t count_watches(const char *pid, const char *descriptor)
{
    ATL_FREE_AT_EXIT char *path = atl_format("/proc/%s/fdinfo/%s", pid, descriptor);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return 0;
    int64_t count = 0;
    for (char line[512]; fgets(line, sizeof line, file) != NULL;)
        count += atl_text_begins(line, "inotify ");
    (void)fclose(file);
    return count;
}

static struct node_inotify_use measure_process(const char *pid)
{
    struct node_inotify_use use = {0};
    ATL_FREE_AT_EXIT char *path = atl_format("/proc/%s/fd", pid);
    DIR *folder = opendir(path);
    if (folder == NULL)
        return use;
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        char target[32] = "";
        if (readlinkat(dirfd(folder), entry->d_name, target, sizeof target - 1) < 0 ||
            strcmp(target, "anon_inode:inotify") != 0)
            continue;
        use.instances++;
        use.watches += count_watches(pid, entry->d_name);
    }
    (void)closedir(folder);
    return use;
}

/*
 * The kernel charges the use in a user namespace to the owner of that namespace, so all unprivileged
 * containers share the limits of root. NS_GET_PARENT fails for our own namespace.
 */
static uid_t find_charged_user(const char *pid)
{
    ATL_FREE_AT_EXIT char *folder = atl_format("/proc/%s", pid);
    ATL_FREE_AT_EXIT char *path = atl_format("/proc/%s/ns/user", pid);
    struct stat process = {0};
    (void)stat(folder, &process);
    uid_t user = process.st_uid;
    for (int space = open(path, O_RDONLY | O_CLOEXEC); space >= 0;) {
        const int parent = ioctl(space, NS_GET_PARENT);
        if (parent >= 0)
            (void)ioctl(space, NS_GET_OWNER_UID, &user);
        (void)close(space);
        space = parent;
    }
    return user;
}

static struct node_inotify_use *find_use(struct inotify_users *users, uid_t uid, struct atl_arena *arena)
{
    for (size_t i = 0; i < users->count; i++)
        if (users->items[i].uid == uid)
            return &users->items[i].use;
    ATL_PUSH(arena, users, (struct inotify_user){.uid = uid});
    return &users->items[users->count - 1].use;
}

enum atl_code node_measure_inotify(struct node_inotify_use *ret_use, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct inotify_users users = {0};
    struct node_inotify_use highest = {0};
    DIR *processes = opendir("/proc");
    if (processes == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "cannot list /proc: %s", strerror(errno));
    for (const struct dirent *entry; (entry = readdir(processes)) != NULL;) {
        if (entry->d_name[0] < '1' || entry->d_name[0] > '9')
            continue;
        const struct node_inotify_use own = measure_process(entry->d_name);
        if (own.instances == 0)
            continue;
        struct node_inotify_use *total = find_use(&users, find_charged_user(entry->d_name), &arena);
        total->instances += own.instances;
        total->watches += own.watches;
        highest.instances = total->instances > highest.instances ? total->instances : highest.instances;
        highest.watches = total->watches > highest.watches ? total->watches : highest.watches;
    }
    (void)closedir(processes);
    *ret_use = highest;
    return ATL_OK;
}
