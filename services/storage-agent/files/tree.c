/* Folders and temporary names, for the drivers and for copies. */
#include "files/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "core/volume.h"
#include "files/client.h"
#include "files/files.h"
#include "io/fs.h"
#include "io/thread.h"
#include "process/process.h"

enum atl_code files_fail(struct atl_error *err, const char *what, const char *name)
{
    enum atl_code code = ATL_E_IO;
    if (errno == ENOSPC || errno == EDQUOT || errno == EFBIG)
        code = ATL_E_LIMIT;
    if (errno == ENOENT)
        code = ATL_E_ABSENT;
    if (errno == EEXIST)
        code = ATL_E_EXISTS;
    return atl_fail(err, code, NULL, "%s '%s': %s", what, name, strerror(errno));
}

DIR *files_stream(int fd)
{
    int own = files_openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    DIR *stream = own >= 0 ? fdopendir(own) : NULL;
    if (stream == NULL && own >= 0)
        (void)close(own);
    return stream;
}

void files_temporary_name(char *name, size_t size)
{
    static atomic_uint counter;
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    (void)snprintf(name, size, ".atoll-%s-%llx%lx%x", storage_process_node(), (unsigned long long)now.tv_sec,
                   (unsigned long)now.tv_nsec, atomic_fetch_add(&counter, 1));
}

/*
 * Clears the flags immutable and append-only, which a privileged container can set. Returns whether the file
 * or folder had one. Keeps errno.
 */
static bool unlock_entry(int folder, const char *name)
{
    constexpr int LOCKS = FS_IMMUTABLE_FL | FS_APPEND_FL;
    const int cause = errno;
    struct stat st;
    int flags = 0;
    const bool has_flags = files_stat(folder, name, &st) == 0 && (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode));
    const int fd =
        has_flags ? files_openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0) : -1;
    const bool is_unlocked = fd >= 0 && ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && (flags & LOCKS) != 0 &&
                             ioctl(fd, FS_IOC_SETFLAGS, &(int){flags & ~LOCKS}) == 0;
    if (fd >= 0)
        (void)close(fd);
    errno = cause;
    return is_unlocked;
}

/* A locked folder fails with EPERM here too, so it is unlocked before it is moved or entered. */
static int unlink_even_locked(int folder, const char *name)
{
    const int result = files_unlinkat(folder, name, 0);
    return result < 0 && errno == EPERM && unlock_entry(folder, name) ? files_unlinkat(folder, name, 0)
                                                                      : result;
}

/*
 * Empties one folder of the heap, a flat temporary folder: deletes files and moves subfolders into the heap
 * under a number. Any depth thus needs two descriptors per thread, and no name is resolved twice.
 */
static enum atl_code empty_folder(int heap, const char *name, atomic_uint *next, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = files_openat(heap, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
    DIR *stream = fd >= 0 ? files_stream(fd) : NULL;
    if (stream == NULL)
        return files_fail(err, "cannot read folder", name);
    enum atl_code code = ATL_OK;
    const struct dirent *entry = NULL;
    while (code == ATL_OK && (entry = readdir(stream)) != NULL) {
        char number[16];
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        if (unlink_even_locked(fd, entry->d_name) == 0 || errno == ENOENT)
            continue;
        if (errno != EISDIR && errno != EPERM) {
            code = files_fail(err, "cannot remove", entry->d_name);
            break;
        }
        (void)snprintf(number, sizeof number, "%u", atomic_fetch_add(next, 1));
        if (files_renameat(fd, entry->d_name, heap, number) < 0)
            code = files_fail(err, "cannot remove", entry->d_name);
    }
    (void)closedir(stream);
    if (code == ATL_OK && files_unlinkat(heap, name, AT_REMOVEDIR) < 0)
        code = files_fail(err, "cannot remove folder", name);
    return code;
}

/* The folders of one depth, which several threads empty. */
struct layer {
    int heap;
    atomic_uint taken;
    unsigned int end;
    atomic_uint next; /* the first free number, from `end` on */
    atomic_bool has_failed;
    struct atl_error error; /* of the thread that has set has_failed */
};

static void *empty_layer(void *user)
{
    struct layer *layer = user;
    struct atl_error error = {0};
    unsigned int index = 0;
    while (!atomic_load(&layer->has_failed) && (index = atomic_fetch_add(&layer->taken, 1)) < layer->end) {
        char number[16];
        (void)snprintf(number, sizeof number, "%u", index);
        if (empty_folder(layer->heap, number, &layer->next, &error) != ATL_OK &&
            !atomic_exchange(&layer->has_failed, true))
            layer->error = error;
    }
    return NULL;
}

static enum atl_code empty_heap(int heap, struct atl_error *err)
{
    constexpr int THREADS_MAX = 4;
    for (unsigned int first = 0, end = 1; first < end;) {
        struct layer layer = {.heap = heap, .taken = first, .end = end, .next = end};
        struct atl_threads threads = {0};
        atl_threads_grow(&threads, (end - first < THREADS_MAX ? end - first : THREADS_MAX) - 1, empty_layer,
                         &layer);
        (void)empty_layer(&layer);
        (void)atl_threads_join(&threads, 0);
        if (atomic_load(&layer.has_failed))
            return atl_fail_as(err, layer.error.code, NULL, layer.error.text, layer.error.coding);
        first = end;
        end = atomic_load(&layer.next);
    }
    return ATL_OK;
}

static enum atl_code remove_by_heap(int fd, const char *name, const char *heap_name, struct atl_error *err)
{
    if (files_mkdirat(fd, heap_name, 0700) < 0)
        return files_fail(err, "cannot create folder", heap_name);
    ATL_CLOSE_AT_EXIT int heap =
        files_openat(fd, heap_name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
    if (heap < 0 || files_renameat(fd, name, heap, "0") < 0) {
        enum atl_code code = files_fail(err, "cannot remove folder", name);
        (void)files_unlinkat(fd, heap_name, AT_REMOVEDIR);
        return code;
    }
    ATL_TRY(empty_heap(heap, err));
    if (files_unlinkat(fd, heap_name, AT_REMOVEDIR) < 0)
        ATL_TRY(files_fail(err, "cannot remove folder", heap_name));
    return ATL_OK;
}

/* Removes a file or an empty folder; a folder with content is opened instead. A mount point is an error. */
static enum atl_code remove_or_open(int fd, const char *name, int *ret_child, struct atl_error *err)
{
    if (unlink_even_locked(fd, name) == 0 || errno == ENOENT)
        return ATL_OK;
    if ((errno == EISDIR || errno == EPERM) && files_unlinkat(fd, name, AT_REMOVEDIR) == 0)
        return ATL_OK;
    if (errno == ENOTEMPTY || errno == EEXIST)
        *ret_child = files_openat(fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
    return *ret_child >= 0 ? ATL_OK : files_fail(err, "cannot remove", name);
}

/* Removes the entries of a folder up to the first one that has content. The folder must have an entry. */
static enum atl_code remove_leaves(int fd, int *ret_child, struct atl_error *err)
{
    DIR *stream = files_stream(fd);
    enum atl_code code = ATL_OK;
    const struct dirent *entry = NULL;
    bool any = false;
    while (stream != NULL && code == ATL_OK && *ret_child < 0 && (entry = readdir(stream)) != NULL) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        any = true;
        code = remove_or_open(fd, entry->d_name, ret_child, err);
    }
    if (stream != NULL)
        (void)closedir(stream);
    return any ? code : atl_fail(err, ATL_E_IO, NULL, "cannot read a folder of the volume");
}

/* Empties one innermost folder, which needs no free space. *ret_removed: nothing was left to empty. */
static enum atl_code prune_innermost(int fd, const char *name, bool *ret_removed, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int child = -1;
    enum atl_code code = remove_or_open(fd, name, &child, err);
    *ret_removed = child < 0;
    while (code == ATL_OK && child >= 0) {
        ATL_CLOSE_AT_EXIT int folder = ATL_STEAL_FD(child);
        code = remove_leaves(folder, &child, err);
    }
    return code;
}

enum atl_code files_remove_tree(int fd, const char *name, struct atl_error *err)
{
    struct files_call call = files_call_of(FILES_REMOVE_TREE, &fd, 1);
    pb_storage_files_request_set_name(&call.request, name);
    if (files_need_helper())
        return files_ask_for_code(&call, err);
    char heap_name[STORAGE_ID_MAX + 64];
    files_temporary_name(heap_name, sizeof heap_name);
    (void)unlock_entry(fd, name);
    enum atl_code code = remove_by_heap(fd, name, heap_name, err);
    if (code != ATL_E_LIMIT)
        return code;
    /* A full file system has no space for the heap. Fall back to slower, repeated walks from the top. */
    const char *rest = files_exists(fd, heap_name) ? heap_name : name;
    bool is_removed = false;
    do
        code = prune_innermost(fd, rest, &is_removed, err);
    while (code == ATL_OK && !is_removed);
    return code;
}
