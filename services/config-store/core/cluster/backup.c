/* Selects the files of a backup and merges them in a restore. */
#include "core/cluster/backup.h"

#include <string.h>

enum { NAME_MAX_BYTES = 64 };

bool config_backup_covers(const char *path)
{
    static const char *const excluded[] = {".state/", "corosync.conf", "authkey.pub", "priv/authkey.key",
                                           "priv/csrf.key"};
    for (size_t i = 0; i < ATL_COUNT(excluded); i++)
        if (config_path_below(path, excluded[i]))
            return false;
    return true;
}

static enum atl_code copy_files(const struct config_tree *from, bool covered, struct config_tree *to,
                                struct atl_error *err)
{
    for (size_t i = 0; i < from->count; i++) {
        const struct config_file *file = from->files[i];
        if (config_backup_covers(file->path) == covered)
            ATL_TRY(config_tree_load(to, file->path, file->bytes, file->size, file->number, err));
    }
    return ATL_OK;
}

enum atl_code config_backup_merge(const struct config_tree *saved, const struct config_tree *now,
                                  struct config_tree *ret_tree, struct atl_error *err)
{
    config_tree_init(ret_tree, (saved->epoch > now->epoch ? saved->epoch : now->epoch) + 1);
    ret_tree->number = saved->number > now->number ? saved->number : now->number;
    ATL_TRY(copy_files(saved, true, ret_tree, err));
    return copy_files(now, false, ret_tree, err);
}

/* Returns the next file from `at` on that a backup excludes, or NULL. */
static const struct config_file *next_excluded(const struct config_tree *tree, size_t *at)
{
    while (*at < tree->count && config_backup_covers(tree->files[*at]->path))
        (*at)++;
    return *at < tree->count ? tree->files[(*at)++] : NULL;
}

bool config_backup_rest_same(const struct config_tree *one, const struct config_tree *other)
{
    size_t i = 0;
    size_t k = 0;
    for (;;) {
        const struct config_file *a = next_excluded(one, &i);
        const struct config_file *b = next_excluded(other, &k);
        if (a == NULL || b == NULL)
            return a == NULL && b == NULL;
        if (strcmp(a->path, b->path) != 0 || a->number != b->number)
            return false;
    }
}

bool config_backup_name_valid(const char *name)
{
    size_t length = strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-");
    return length > 0 && length <= NAME_MAX_BYTES && name[length] == '\0' && name[0] != '.';
}
