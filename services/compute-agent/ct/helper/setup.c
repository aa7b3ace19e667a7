/* Writes the guest's system files from inside its root. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/lxc/v1/helper.msg.h"
#include "core/ct/setup.h"
#include "ct/helper/helper.h"
#include "io/fs.h"

/* Replaces the file atomically. A symbolic link is replaced, never followed. */
static bool replace_file(const struct compute_ct_file *file, const char *text)
{
    ATL_FREE_AT_EXIT char *temporary = atl_format("%s.atoll-new", file->path);
    const struct atl_fs_replace_options options = {
        .temporary = temporary, .mode = file->mode, .ignore_umask = true, .keep_attributes = true};
    return atl_fs_replace(file->path, text, strlen(text), &options, NULL) == ATL_OK;
}

bool compute_ct_file_is_ignored(const char *path)
{
    const char *name = strrchr(path, '/') + 1;
    ATL_FREE_AT_EXIT char *marker = atl_format("%.*s.pve-ignore.%s", (int)(name - path), path, name);
    struct stat status;
    return lstat(marker, &status) == 0;
}

static bool update_file(const Atoll__Lxc__V1__Setup *setup, const struct compute_ct_file *file,
                        struct atl_arena *arena)
{
    size_t size = 0;
    if (compute_ct_file_is_ignored(file->path))
        return true;
    struct stat copy;
    if (file->copy != NULL && lstat(file->copy, &copy) == 0 && S_ISREG(copy.st_mode) &&
        unlink(file->copy) != 0)
        return false;
    ATL_FREE_AT_EXIT char *old = compute_ct_file_read(file->path, COMPUTE_CT_FILE_BYTES, &size);
    if (old == NULL && file->only_existing)
        return true;
    if (old != NULL && strlen(old) != size)
        return true; /* contains a NUL: not a text file */
    const char *text = compute_ct_setup_text(setup, file->path, old, arena);
    if (text == NULL)
        return true;
    if (file->folder != NULL)
        (void)mkdir(file->folder, file->secret ? 0700 : 0755); /* a real error fails the write below */
    return replace_file(file, text);
}

bool compute_ct_file_exists(const char *path)
{
    return access(path, F_OK) == 0;
}

const char *compute_ct_make_folder(const char *path, struct atl_arena *arena)
{
    struct stat info;
    for (size_t length = 1; length <= strlen(path); length++)
        if (path[length] == '/' || path[length] == '\0')
            (void)mkdir(atl_arena_strndup(arena, path, length), 0755); /* most of them exist */
    ATL_FREE_AT_EXIT char *real = realpath(path, NULL);
    return real != NULL && stat(real, &info) == 0 && S_ISDIR(info.st_mode) ? atl_arena_strdup(arena, real)
                                                                           : NULL;
}

/* Creates root's home folder if it is missing. A real error fails the write of the file. */
static void move_to_home(struct compute_ct_file *file, struct atl_arena *arena)
{
    size_t size = 0;
    ATL_FREE_AT_EXIT char *passwd = compute_ct_file_read("/etc/passwd", COMPUTE_CT_FILE_BYTES, &size);
    const char *home = compute_ct_setup_move_home(file, passwd ?: "", arena);
    for (const char *slash = home; (slash = strchr(slash + 1, '/')) != NULL && slash[1] != '\0';) {
        ATL_FREE_AT_EXIT char *parent = atl_format("%.*s", (int)(slash - home), home);
        if (mkdir(parent, 0755) != 0 && errno != EEXIST)
            return;
    }
    (void)mkdir(home, 0700);
}

enum atl_code compute_ct_setup_apply(const Atoll__Lxc__V1__Setup *given, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Lxc__V1__Setup probed = *given;
    const Atoll__Lxc__V1__Setup *setup = &probed;
    pb_lxc_setup_copy_network(&probed, &arena,
                              compute_ct_setup_network(given->ostype, compute_ct_file_exists));
    pb_lxc_setup_set_systemd(&probed, compute_ct_file_exists("/lib/systemd/system/container-getty@.service"));
    struct compute_ct_file files[COMPUTE_CT_FILES_MAX];
    size_t count = compute_ct_setup_files(setup, &arena, files);
    for (size_t i = 0; i < count; i++) {
        if (files[i].is_in_home)
            move_to_home(&files[i], &arena);
        if (update_file(setup, &files[i], &arena))
            continue;
        if (files[i].secret)
            return atl_fail(err, ATL_E_IO, NULL, "cannot write '%s' in the container: %s", files[i].path,
                            strerror(errno));
        if (errno != ENOENT) /* a system without that folder has no use for the file */
            (void)fprintf(stderr, "<4>cannot write '%s' in the container: %s\n", files[i].path,
                          strerror(errno));
    }
    return ATL_OK;
}
