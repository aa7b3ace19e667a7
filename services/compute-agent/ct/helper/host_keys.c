/* Gives a new container its own SSH host keys. Everybody who has the template knows the keys in it. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "core/ct/helper_spec.h"
#include "core/ct/setup.h"
#include "ct/helper/fill.h"
#include "io/fs.h"
#include "io/process.h"
#include "pure/base/arena.h"

static const char *const types[] = {"ed25519", "ecdsa", "rsa"};

struct key_file {
    const char *path; /* in the container */
    const char *text;
    mode_t mode;
};

static int open_in_root(int root, const char *path)
{
    const struct open_how how = {.flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT};
    return (int)syscall(SYS_openat2, root, path, &how, sizeof how);
}

static bool has_ssh_folder(const char *root_path)
{
    ATL_CLOSE_AT_EXIT int root = open(root_path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    ATL_CLOSE_AT_EXIT int folder = open_in_root(root, "etc/ssh/");
    return folder >= 0;
}

static const char *take_file(const char *path, struct atl_arena *arena)
{
    size_t size = 0;
    ATL_FREE_AT_EXIT char *text = compute_ct_file_read(path, COMPUTE_CT_FILE_BYTES, &size);
    (void)unlink(path); /* may not exist */
    return atl_arena_copy_text(arena, text);
}

/* Also asks the agent for the next one; see ct/spare_key.c. */
static bool take_spare_key(const char *folder, const char *path, struct atl_arena *arena)
{
    const char *spare = atl_arena_format(arena, "%s/../" COMPUTE_CT_SPARE_KEY, folder);
    const struct atl_fs_write_options options = {.open_flags = O_CREAT, .mode = 0600};
    (void)atl_fs_write(atl_arena_format(arena, "%s.wanted", spare), "", 0, &options, NULL);
    return rename(spare, path) == 0;
}

/* The host's ssh-keygen does it, because no program of a template may run here. Fills two entries. */
static enum atl_code generate_key(const Atoll__Lxc__V1__UnpackSpec *spec, const char *type,
                                  struct atl_arena *arena, struct key_file *files, struct atl_error *err)
{
    const char *path = atl_arena_format(arena, "%s/host-key", spec->folder);
    const char *public_path = atl_arena_format(arena, "%s.pub", path);
    const char *comment = atl_arena_format(arena, "root@%s", spec->setup->hostname);
    const char *const argv[] = {"ssh-keygen", "-q", "-t", type, "-N", "", "-C", comment, "-f", path, NULL};
    const char *const relabel[] = {"ssh-keygen", "-q", "-c", "-C", comment, "-f", path, NULL};
    struct atl_error cause = {0};
    (void)unlink(path); /* left by a crash */
    const bool is_spare = strcmp(type, "rsa") == 0 && take_spare_key(spec->folder, path, arena);
    const struct atl_process_options options = {
        .argv = is_spare ? relabel : argv, .capture = 4096, .timeout = 5 * ATL_MINUTE};
    enum atl_code code = atl_process_run(&options, NULL, NULL, &cause);
    files[0] = (struct key_file){atl_arena_format(arena, "/etc/ssh/ssh_host_%s_key", type),
                                 take_file(path, arena), 0600};
    files[1] = (struct key_file){atl_arena_format(arena, "%s.pub", files[0].path),
                                 take_file(public_path, arena), 0644};
    if (code == ATL_OK && files[0].text != NULL && files[1].text != NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL, "cannot generate SSH host keys (Debian package openssh-client): %s",
                    cause.text);
}

static bool is_ignored_key(const char *path)
{
    ATL_FREE_AT_EXIT char *private_path = atl_format("%.*s", (int)strcspn(path, "."), path);
    return compute_ct_file_is_ignored(path) || compute_ct_file_is_ignored(private_path);
}

static enum atl_code replace_keys(void *user, struct atl_error *err)
{
    glob_t old = {0};
    if (glob("/etc/ssh/ssh_host_*_key*", GLOB_NOSORT, NULL, &old) == 0) {
        for (size_t i = 0; i < old.gl_pathc; i++)
            if (!is_ignored_key(old.gl_pathv[i]))
                (void)unlink(old.gl_pathv[i]); /* a real error fails the write below */
    }
    globfree(&old);
    for (const struct key_file *file = user; file->path != NULL; file++) {
        const struct atl_fs_replace_options options = {.mode = file->mode, .ignore_umask = true};
        if (!is_ignored_key(file->path) &&
            atl_fs_replace(file->path, file->text, strlen(file->text), &options, NULL) != ATL_OK)
            return atl_fail(err, ATL_E_IO, NULL, "cannot write '%s' in the container: %s", file->path,
                            strerror(errno));
    }
    return ATL_OK;
}

enum atl_code compute_ct_renew_host_keys(const Atoll__Lxc__V1__UnpackSpec *spec, const char *root,
                                         struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct key_file files[2 * ATL_COUNT(types) + 1] = {0};
    if (spec->setup == NULL || !spec->setup->first || strcmp(spec->setup->ostype, "unmanaged") == 0 ||
        !has_ssh_folder(root))
        return ATL_OK;
    for (size_t i = 0; i < ATL_COUNT(types); i++)
        ATL_TRY(generate_key(spec, types[i], &arena, &files[2 * i], err));
    return compute_ct_sandbox_run(root, spec->map, -1, replace_keys, files, err);
}
