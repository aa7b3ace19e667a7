/* A whole tree in one SQLite file. */
#include "cluster/tree_file.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "core/cluster/backup.h"
#include "io/loop.h"
#include "tree/drivers/backend.h"

static enum atl_code write_tree(const struct config_node_files *node_files, const char *name,
                                const struct config_tree *tree, struct atl_error *err)
{
    void *file = NULL;
    const struct config_backend_options options = {.state_dir = node_files->dir, .name = name};
    ATL_TRY(config_backend_sqlite.open(&options, &file, err));
    struct config_backend_change *changes = atl_alloc0((tree->count + 1) * sizeof *changes);
    for (size_t i = 0; i < tree->count; i++)
        changes[i] = (struct config_backend_change){.path = tree->files[i]->path,
                                                    .bytes = tree->files[i]->bytes,
                                                    .size = tree->files[i]->size,
                                                    .number = tree->files[i]->number};
    const struct config_backend_commit commit = {
        .changes = changes, .change_count = tree->count, .number = tree->number, .epoch = tree->epoch};
    enum atl_code code = config_backend_sqlite.commit(file, &commit, err);
    if (code == ATL_OK)
        code = config_sqlite_checkpoint(file, err);
    config_backend_sqlite.close(file);
    free(changes);
    return code;
}

struct read_op {
    struct config_tree *tree;
};

static void on_loaded_revision(void *user, uint64_t epoch, uint64_t number)
{
    struct read_op *read_op = user;
    config_tree_init(read_op->tree, epoch);
    read_op->tree->number = number;
}

static enum atl_code on_loaded_file(void *user, const struct config_backend_change *file,
                                    struct atl_error *err)
{
    struct read_op *read_op = user;
    return config_tree_load(read_op->tree, file->path, file->bytes, file->size, file->number, err);
}

static void on_loaded_request(void *, const struct config_backend_request *request)
{
    (void)request; /* old requests are not restored */
}

enum atl_code config_tree_file_read(const struct config_node_files *node_files, const char *name,
                                    struct config_tree *tree, struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct read_op read_op = {.tree = tree};
    const struct config_backend_sink sink = {.user = &read_op,
                                             .revision = on_loaded_revision,
                                             .file = on_loaded_file,
                                             .request = on_loaded_request};
    void *file = NULL;
    if (access(config_node_files_path(node_files, name, &arena), R_OK) !=
        0) /* opening would create the file */
        return atl_fail(err, ATL_E_ABSENT, "file", "cannot find '%s/%s'", node_files->dir, name);
    ATL_TRY(config_backend_sqlite.open(
        &(const struct config_backend_options){.state_dir = node_files->dir, .name = name}, &file, err));
    enum atl_code code = config_backend_sqlite.load(file, &sink, err);
    config_backend_sqlite.close(file);
    if (code == ATL_OK && tree->number == 0) /* SQLite opens an empty file as an empty database */
        return atl_fail(err, ATL_E_INVALID, "file",
                        "'%s/%s' holds no configuration: it is damaged or not a backup", node_files->dir,
                        name);
    return code;
}

static void remove_log(const struct config_node_files *node_files, const char *name)
{
    static const char *const ends[] = {"-wal", "-shm", "-journal"};
    for (size_t i = 0; i < ATL_COUNT(ends); i++) {
        char *path ATL_FREE_AT_EXIT = atl_format("%s%s", name, ends[i]);
        config_node_files_remove(node_files, path);
    }
}

void config_tree_file_remove(const struct config_node_files *node_files, const char *name)
{
    config_node_files_remove(node_files, name);
    remove_log(node_files, name);
}

static enum atl_code compare_trees(const struct config_tree *one, const struct config_tree *other,
                                   struct atl_error *err)
{
    bool same = one->count == other->count;
    for (size_t i = 0; same && i < one->count; i++)
        same = strcmp(one->files[i]->path, other->files[i]->path) == 0 &&
               one->files[i]->size == other->files[i]->size &&
               memcmp(one->files[i]->bytes, other->files[i]->bytes, one->files[i]->size) == 0;
    return same ? ATL_OK : atl_fail(err, ATL_E_IO, NULL, "the data read back differs from the data written");
}

/* Reads the file without its log, as a copy of it would be read. */
static enum atl_code verify_file(const struct config_node_files *node_files, const char *name,
                                 const struct config_tree *tree, struct atl_error *err)
{
    struct config_tree again = {.epoch = 0};
    remove_log(node_files, name);
    enum atl_code code = config_tree_file_read(node_files, name, &again, err);
    if (code == ATL_OK)
        code = compare_trees(tree, &again, err);
    config_tree_done(&again);
    return code;
}

enum atl_code config_tree_file_write(const struct config_node_files *node_files, const char *name,
                                     const struct config_tree *tree, struct atl_error *err)
{
    char *draft ATL_FREE_AT_EXIT = atl_format("%s.new", name);
    char *folder ATL_FREE_AT_EXIT = atl_format("%s/" CONFIG_BACKUP_FOLDER, node_files->dir);
    (void)mkdir(folder, 0700);                  /* if this fails, the write reports it */
    config_tree_file_remove(node_files, draft); /* left by an interrupted write */
    enum atl_code code = write_tree(node_files, draft, tree, err);
    if (code == ATL_OK)
        code = verify_file(node_files, draft, tree, err);
    if (code == ATL_OK)
        code = config_node_files_rename(node_files, draft, name, err);
    config_tree_file_remove(node_files, draft);
    return code == ATL_OK ? verify_file(node_files, name, tree, err) : code;
}

enum atl_code config_tree_file_back_up(const struct config_node_files *node_files, const char *name,
                                       const struct config_tree *tree, struct atl_error *err)
{
    struct config_tree covered = {.epoch = 0};
    char *path ATL_FREE_AT_EXIT = atl_format(CONFIG_BACKUP_FOLDER "%s", name);
    enum atl_code code = config_backup_select(tree, &covered, err);
    if (code == ATL_OK)
        code = config_tree_file_write(node_files, path, &covered, err);
    config_tree_done(&covered);
    return code;
}

const char *config_tree_file_name(const char *reason, const struct config_node_files *node_files,
                                  struct atl_arena *arena)
{
    for (time_t now = atl_clock_wall_seconds();; now++) {
        struct tm parts;
        char stamp[32];
        (void)strftime(stamp, sizeof stamp, "%Y%m%d-%H%M%S", gmtime_r(&now, &parts));
        const char *name = atl_arena_format(arena, "%s-%s", reason, stamp);
        if (access(atl_arena_format(arena, "%s/" CONFIG_BACKUP_FOLDER "%s", node_files->dir, name), F_OK) !=
            0)
            return name;
    }
}
