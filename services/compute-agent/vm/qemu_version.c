/* Reads the version of the node's QEMU; see qemu_version.h. */
#include "vm/qemu_version.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/process.h"
#include "pure/base/text.h"
#include "tool/qemu.h"

/* "QEMU emulator version 7.2.22 (Debian ...)" -> "7.2.22" */
static const char *query_version(struct atl_arena *arena)
{
    const char *const *argv = ATL_QEMU(arena, "--version").argv;
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    const struct atl_process_options options = {.argv = argv, .capture = 4096, .timeout = 10 * ATL_SECOND};
    if (atl_process_run(&options, &output, NULL, NULL) != ATL_OK || output.data == NULL)
        return NULL;
    const char *at = strstr(output.data, "version ");
    if (at == NULL)
        return NULL;
    return atl_arena_strndup(arena, at + 8, strspn(at + 8, "0123456789."));
}

/* QEMU needs 25 ms to answer. A file keeps the answer until an upgrade replaces the program. */
const char *compute_read_qemu_version(const char *run_dir, struct atl_arena *arena)
{
    struct stat program;
    char saved[128];
    if (stat(ATL_QEMU_PATH, &program) != 0)
        return NULL;
    const char *path = atl_arena_format(arena, "%s/compute-agent/qemu-version", run_dir);
    const char *stamp = atl_arena_format(arena, "%llu %lld.%09ld ", (unsigned long long)program.st_ino,
                                         (long long)program.st_ctim.tv_sec, program.st_ctim.tv_nsec);
    if (atl_fs_read_text(path, saved, sizeof saved, NULL, NULL) == ATL_OK && atl_text_begins(saved, stamp))
        return atl_arena_strdup(arena, saved + strlen(stamp));
    const char *version = query_version(arena);
    if (version == NULL)
        return NULL;
    const char *text = atl_arena_format(arena, "%s%s", stamp, version);
    const struct atl_fs_replace_options options = {.temporary =
                                                       atl_arena_format(arena, "%s.%d", path, getpid())};
    (void)atl_fs_replace(path, text, strlen(text), &options, NULL); /* without it, the next task asks QEMU */
    return version;
}
