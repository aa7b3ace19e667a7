/* Folders as archives; see folder_tar.h. */
#include "tools/folder_tar.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "io/thread.h"
#include "tools/run.h"

struct storage_archive {
    pthread_t thread;
    const char *action; /* the argument of atoll-storage-tar */
    int folder;
    int tar_fd; /* tar's end of the pipe, closed when it has ended */
    int caller_fd;
    const atomic_bool *cancel;
    struct atl_error err;
};

static void *run_tar(void *user)
{
    struct storage_archive *archive = user;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *const argv[] = {atl_process_sibling("atoll-storage-tar", &arena), archive->action, NULL};
    const int fds[] = {archive->tar_fd, archive->folder};
    const struct storage_run tar = {.argv = argv,
                                    .fds = fds,
                                    .fd_count = ATL_COUNT(fds),
                                    .cancel = archive->cancel,
                                    .keeps_capabilities = true};
    enum atl_code code = storage_run(&tar, &archive->err);
    atl_assert((code == ATL_OK) == (archive->err.code == ATL_OK));
    (void)close(archive->tar_fd); /* the caller sees end of file */
    return NULL;
}

static enum atl_code start_thread(struct storage_archive *archive, struct storage_archive **ret_archive,
                                  int *ret_fd, struct atl_error *err)
{
    int error = atl_thread_start(&archive->thread, run_tar, archive);
    if (error != 0) {
        (void)close(archive->tar_fd);
        (void)close(archive->caller_fd);
        free(archive);
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot start a thread for tar: %s", strerror(error));
    }
    *ret_fd = archive->caller_fd;
    *ret_archive = archive;
    return ATL_OK;
}

static struct storage_archive *archive_new(int folder, const atomic_bool *cancel, const char *action)
{
    struct storage_archive *archive = atl_new0(struct storage_archive);
    archive->folder = folder;
    archive->cancel = cancel;
    archive->action = action;
    return archive;
}

static enum atl_code fail_pipe(struct atl_error *err)
{
    return atl_fail(err, ATL_E_LIMIT, NULL, "cannot create a pipe for tar: %s", strerror(errno));
}

enum atl_code storage_archive_pack(int folder, const atomic_bool *cancel,
                                   struct storage_archive **ret_archive, int *ret_fd, struct atl_error *err)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0)
        return fail_pipe(err);
    struct storage_archive *archive = archive_new(folder, cancel, "pack");
    archive->caller_fd = ends[0];
    archive->tar_fd = ends[1];
    return start_thread(archive, ret_archive, ret_fd, err);
}

static enum atl_code start_unpacking(int folder, const atomic_bool *cancel, const char *action,
                                     struct storage_archive **ret_archive, int *ret_fd, struct atl_error *err)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0)
        return fail_pipe(err);
    struct storage_archive *archive = archive_new(folder, cancel, action);
    archive->caller_fd = ends[1];
    archive->tar_fd = ends[0];
    return start_thread(archive, ret_archive, ret_fd, err);
}

enum atl_code storage_archive_unpack(int folder, const atomic_bool *cancel,
                                     struct storage_archive **ret_archive, int *ret_fd, struct atl_error *err)
{
    return start_unpacking(folder, cancel, "unpack", ret_archive, ret_fd, err);
}

enum atl_code storage_archive_unpack_foreign(int folder, bool any_owner, struct storage_archive **ret_archive,
                                             int *ret_fd, struct atl_error *err)
{
    return start_unpacking(folder, NULL, any_owner ? "receive" : "receive-unprivileged", ret_archive, ret_fd,
                           err);
}

enum atl_code storage_archive_end(struct storage_archive **pointer, struct atl_error *err)
{
    struct storage_archive *archive = *pointer;
    *pointer = NULL;
    (void)close(archive->caller_fd); /* tar sees end of file or a broken pipe */
    int error = pthread_join(archive->thread, NULL);
    atl_assert(error == 0);
    enum atl_code code = archive->err.code;
    if (code != ATL_OK && err != NULL)
        *err = archive->err;
    free(archive);
    return code;
}
