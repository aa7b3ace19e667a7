/* The habits of programs that write files, and the limits of files. */
#include "core/names.h"

#include <string.h>

bool fs_path_is_draft(const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *rest = atl_text_after(slash != NULL ? slash + 1 : path, "sed");
    return rest != NULL && strlen(rest) == 6 && strpbrk(rest, ".-_") == NULL;
}

size_t fs_path_bytes_max(const char *path)
{
    if (strcmp(path, "user.cfg") == 0 || strcmp(path, "priv/shadow.cfg") == 0 ||
        strcmp(path, "priv/token.cfg") == 0)
        return 7680 << 10;
    return strcmp(path, "firewall/cluster.fw") == 0 ? 4 << 20 : 1 << 20;
}

bool fs_unlink_is_replacement(const char *program)
{
    return strcmp(program, "mv") == 0 || strcmp(program, "install") == 0 || strcmp(program, "cp") == 0 ||
           strcmp(program, "tar") == 0 || strcmp(program, "git") == 0;
}

bool fs_rename_is_replacement(const char *program, const char *from, const char *to)
{
    const char *suffix = atl_text_after(to, from);
    return suffix != NULL &&
           (strcmp(suffix, "~") == 0 || strcmp(program, "sed") == 0 || strcmp(program, "perl") == 0);
}
