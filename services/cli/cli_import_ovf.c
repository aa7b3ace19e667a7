/* `qm importovf`: turns an OVF file into the parameters of a new VM. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "cli.h"
#include "core/cli_link.h"
#include "core/cli_ovf.h"

/* An archive from elsewhere must not name a file of this node through a link. */
static enum atl_code find_image(const char *manifest, const char *name, struct atl_arena *arena,
                                const char **ret_path, struct atl_error *err)
{
    const char *slash = strrchr(manifest, '/');
    const char *given =
        atl_arena_format(arena, "%.*s.", slash != NULL ? (int)(slash + 1 - manifest) : 0, manifest);
    char folder[PATH_MAX];
    char path[PATH_MAX];
    if (realpath(given, folder) == NULL ||
        realpath(atl_arena_format(arena, "%s/%s", folder, name), path) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "manifest", "cannot read the disk image '%s': %s", name,
                        strerror(errno));
    const size_t length = strcmp(folder, "/") == 0 ? 0 : strlen(folder);
    if (strncmp(path, folder, length) != 0 || path[length] != '/')
        return atl_fail(err, ATL_E_INVALID, "manifest", "the disk image '%s' leads out of '%s'", name,
                        folder);
    if (strchr(path, ',') != NULL)
        return atl_fail(err, ATL_E_INVALID, "manifest", "the path '%s' must not contain a comma", path);
    *ret_path = atl_arena_strdup(arena, path);
    return ATL_OK;
}

static enum atl_code add_disk(struct cli_args *args, const struct cli_ovf_disk *disk, struct atl_arena *arena,
                              struct atl_error *err)
{
    const char *format = cli_link_value(args, "format");
    const char *path = NULL;
    enum atl_code code = disk->file != NULL
                             ? find_image(cli_link_value(args, "manifest"), disk->file, arena, &path, err)
                             : ATL_OK;
    if (code != ATL_OK)
        return code;
    return cli_args_add(args, disk->drive,
                        atl_arena_format(arena, "%s:%" PRIu64 "%s%s%s%s", cli_link_value(args, "storage"),
                                         disk->size_gib, path != NULL ? ",import-from=" : "",
                                         path != NULL ? path : "", format != NULL ? ",format=" : "",
                                         format != NULL ? format : ""),
                        err);
}

enum atl_code cli_import_ovf(struct cli_args *args, struct atl_arena *arena, struct atl_error *err)
{
    const char *manifest = cli_link_value(args, "manifest");
    const char *suffix = strrchr(manifest, '.');
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_error cause = {0};
    struct cli_ovf ovf;
    if (suffix != NULL && strcmp(suffix, ".ova") == 0)
        return atl_fail(err, ATL_E_INVALID, "manifest", "unpack '%s' with tar -xf, and give the .ovf file",
                        manifest);
    enum atl_code code = cli_input_read(manifest, &text, err);
    if (code != ATL_OK)
        return code;
    if (cli_ovf_read(text.length > 0 ? text.data : "", arena, &ovf, &cause) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, "manifest", "%s: %s", manifest, cause.text);
    for (size_t i = 0; code == ATL_OK && i < ovf.setting_count; i++)
        if (cli_args_value(args, ovf.settings[i].name) == NULL)
            code = cli_args_add(args, ovf.settings[i].name, ovf.settings[i].value, err);
    for (size_t i = 0; code == ATL_OK && i < ovf.disk_count; i++)
        code = add_disk(args, &ovf.disks[i], arena, err);
    return code;
}
