/* Selects the files of a backup and merges them in a restore. */
#include "core/cluster/backup.h"

#include <string.h>

#include "core/migrations/migrations.h"
#include "core/tree/backup_keys.h"
#include "pure/base/text.h"
#include "pure/formats/stored_format.h"

constexpr int NAME_MAX_BYTES = 64;

bool config_backup_covers(const char *path)
{
    static const char *const excluded[] = {".state/", "corosync.conf", "authkey.pub", "priv/authkey.key",
                                           "priv/csrf.key"};
    if (atl_text_is(path, ATL_STORED_FORMAT_FILE) || atl_text_is(path, CONFIG_ORIGIN_FILE))
        return true;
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

enum atl_code config_backup_select(const struct config_tree *tree, struct config_tree *ret_tree,
                                   struct atl_error *err)
{
    config_tree_init(ret_tree, tree->epoch);
    ret_tree->number = tree->number;
    return copy_files(tree, true, ret_tree, err);
}

enum atl_code config_backup_merge(struct config_restore *restore, struct config_tree *ret_tree,
                                  struct atl_error *err)
{
    const struct config_tree *saved = restore->saved;
    const struct config_tree *now = restore->now;
    struct config_ops ops = {.arena = restore->arena};
    config_tree_init(ret_tree, (saved->epoch > now->epoch ? saved->epoch : now->epoch) + 1);
    ret_tree->number = saved->number > now->number ? saved->number : now->number;
    ATL_TRY(config_format_check(saved, config_format_of(now), "the backup", err));
    ATL_TRY(copy_files(saved, true, ret_tree, err));
    ATL_TRY(copy_files(now, false, ret_tree, err));
    ATL_TRY(config_migrate_tree(ret_tree, config_format_of(now), restore->fill_random, err));

    config_backup_keys_carry(now, ret_tree, &ops);
    /* A tree with another origin, as on a new installation, has never had these accounts. */
    if (!restore->revives_accounts &&
        atl_text_is(config_tree_text(saved, CONFIG_ORIGIN_FILE), config_tree_text(now, CONFIG_ORIGIN_FILE)))
        restore->revoked = config_keep_revocations(ret_tree, now, &ops);
    return config_ops_apply(&ops, ret_tree, err);
}

static bool outlasts_restore(const char *path)
{
    return !config_backup_covers(path) || config_is_backup_key(path) || config_holds_credentials(path) ||
           atl_text_is(path, ATL_STORED_FORMAT_FILE);
}

/* Returns the next file from `at` on that a restore takes from the present tree, or NULL. */
static const struct config_file *next_lasting(const struct config_tree *tree, size_t *at)
{
    while (*at < tree->count && !outlasts_restore(tree->files[*at]->path))
        (*at)++;
    return *at < tree->count ? tree->files[(*at)++] : NULL;
}

bool config_backup_rest_same(const struct config_tree *one, const struct config_tree *other)
{
    size_t i = 0;
    size_t k = 0;
    for (;;) {
        const struct config_file *a = next_lasting(one, &i);
        const struct config_file *b = next_lasting(other, &k);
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
