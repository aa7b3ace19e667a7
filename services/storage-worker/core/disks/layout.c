/* How disks are arranged: the groups of a ZFS pool, and the mount of a folder. */
#include "core/disks/layout.h"

#include <string.h>

#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

static const struct level {
    const char *name;
    const char *word; /* begins a group */
    size_t least;
    size_t parity;
} levels[] = {{"single", NULL, 1, 0},    {"mirror", "mirror", 2, 0}, {"raid10", "mirror", 4, 0},
              {"raidz", "raidz1", 3, 0}, {"raidz2", "raidz2", 4, 0}, {"raidz3", "raidz3", 5, 0},
              {"draid", "draid1", 3, 1}, {"draid2", "draid2", 4, 2}, {"draid3", "draid3", 5, 3}};

static enum atl_code check_level(const struct level *level, const Atoll__Disk__V1__Job *job,
                                 struct atl_error *err)
{
    const bool is_data = job->role == NULL || strcmp(job->role, "data") == 0;
    const size_t least = job->draid != NULL ? level->parity + job->draid->data + job->draid->spares : 0;
    if (job->draid != NULL && level->parity == 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "draid-config needs a dRAID level");
    if (job->n_devices < level->least || job->n_devices < least)
        return atl_fail(err, ATL_E_INVALID, NULL, "devices: %s needs at least %zu disks", level->name,
                        least > level->least ? least : level->least);
    if (level->word == NULL && is_data && job->n_devices > 1)
        return atl_fail(err, ATL_E_INVALID, NULL, "devices: single takes exactly one disk");
    if (strcmp(level->name, "raid10") == 0 && job->n_devices % 2 != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "devices: raid10 needs an even number of disks");
    return ATL_OK;
}

enum atl_code worker_pool_command(const char *const *first, const Atoll__Disk__V1__Job *job,
                                  struct atl_arena *arena, const char ***ret_argv, struct atl_error *err)
{
    const struct level *level = NULL;
    size_t count = 0;
    for (size_t i = 0; job->raidlevel != NULL && i < ATL_COUNT(levels); i++)
        level = strcmp(levels[i].name, job->raidlevel) == 0 ? &levels[i] : level;
    if (level == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "raidlevel: unknown level");
    if (check_level(level, job, err) != ATL_OK)
        return ATL_E_INVALID;
    while (first[count] != NULL)
        count++;
    const char **argv = *ret_argv = atl_arena_array(arena, const char *, count + 2 + 2 * job->n_devices);
    memcpy(argv, first, count * sizeof *argv);
    if (job->role != NULL && strcmp(job->role, "data") != 0)
        argv[count++] = job->role;
    const char *word = job->draid == NULL
                           ? level->word
                           : atl_arena_format(arena, "%s:%" PRIu32 "d:%" PRIu32 "s", level->word,
                                              job->draid->data, job->draid->spares);
    for (size_t i = 0; i < job->n_devices; i++) {
        if (word != NULL && (i == 0 || (i % 2 == 0 && strcmp(level->name, "raid10") == 0)))
            argv[count++] = word;
        argv[count++] = job->devices[i];
    }
    return ATL_OK;
}

/* See systemd-escape(1). The hyphen is the only character of a storage's name that needs it. */
char *worker_mount_unit_name(const char *name, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_buf_text(&text, "mnt-pve-");
    for (; *name != '\0'; name++)
        if (*name == '-')
            atl_buf_text(&text, "\\x2d");
        else
            atl_buf_char(&text, *name);
    return atl_arena_format(arena, "%s.mount", text.data);
}

char *worker_mount_unit_write(const char *name, const char *uuid, const char *filesystem,
                              struct atl_arena *arena)
{
    return atl_arena_format(arena,
                            "[Unit]\nDescription=Atoll: the disk of folder %s\n\n"
                            "[Mount]\nWhat=/dev/disk/by-uuid/%s\nWhere=" WORKER_FOLDERS
                            "/%s\nType=%s\nOptions=defaults\n\n"
                            "[Install]\nWantedBy=multi-user.target\n",
                            name, uuid, name, filesystem);
}

Atoll__Disk__V1__Folder *worker_mount_unit_read(const void *bytes, size_t size, struct atl_arena *arena)
{
    static const char *const keys[] = {"What", "Where", "Type", "Options"};
    auto folder = pb_disk_folder_new(arena);
    char **values[] = {&folder->device, &folder->path, &folder->type, &folder->options};
    struct atl_lines lines;
    if (atl_lines_init(&lines, bytes, size, arena, NULL) != ATL_OK)
        return NULL;
    for (size_t i = 0; i < ATL_COUNT(keys); i++)
        *values[i] = atl_arena_strdup(arena, "");
    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        const char *key = atl_text_trim(strsep(&line, "="));
        for (size_t i = 0; line != NULL && i < ATL_COUNT(keys); i++)
            if (strcmp(key, keys[i]) == 0)
                *values[i] = atl_text_trim(line);
    }
    if (!atl_text_begins(folder->device, "/dev/") ||
        strncmp(folder->path, WORKER_FOLDERS "/", sizeof WORKER_FOLDERS) != 0)
        return NULL;
    folder->name = folder->path + sizeof WORKER_FOLDERS;
    return folder->name[0] != '\0' && strchr(folder->name, '/') == NULL ? folder : NULL;
}
