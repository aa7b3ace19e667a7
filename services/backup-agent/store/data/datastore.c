/* The root of a store, its namespaces and its groups; see datastore.h. */
#include "store/data/datastore.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "atoll/datastore/v1/datastore.atl.h"
#include "core/store/rights.h"
#include "io/random.h"
#include "pure/base/array.h"
#include "pure/codec/codec.h"

static const char *const types[] = {"ct", "host", "vm"};

enum atl_code backup_store_create(const char *path, struct atl_error *err)
{
    static const char *const folders[] = {".chunks", BACKUP_SESSIONS, BACKUP_TRASH};
    static const char *const files[] = {".lock", BACKUP_GC_LOCK, BACKUP_SWEEP_LOCK, BACKUP_EDIT_LOCK};
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return backup_fail_errno(err, "open", path);
    for (size_t i = 0; i < ATL_COUNT(folders); i++)
        ATL_TRY(backup_folder_make(fd, folders[i], err));
    const struct atl_fs_write_options options = {
        .folder_fd = &fd, .open_flags = O_CREAT, .mode = BACKUP_FILE_MODE};
    for (size_t i = 0; i < ATL_COUNT(files); i++)
        ATL_TRY(atl_fs_write(files[i], "", 0, &options, err));
    return backup_path_sync(fd, ".atoll", err);
}

enum atl_code backup_store_init(struct backup_store *store, const char *path, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open the store '%s': %s", path, strerror(errno));
    if (!backup_path_exists(fd, BACKUP_EDIT_LOCK))
        return atl_fail(err, ATL_E_IO, NULL, "'%s' holds no store; is its file system mounted?", path);
    ATL_TRY(backup_chunks_in_folder.open(fd, &store->chunks, err));
    store->driver = &backup_chunks_in_folder;
    store->fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

void backup_store_done(struct backup_store *store)
{
    if (store->driver != NULL) {
        store->driver->close(store->chunks);
        close(store->fd);
    }
    *store = (struct backup_store){0};
}

void backup_store_note_garbage(const struct backup_store *store)
{
    if (store->garbage_marker == NULL)
        return;
    /* If this fails, the next collection comes later. */
    ATL_CLOSE_AT_EXIT int fd = open(store->garbage_marker, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    (void)fd;
}

Atoll__Datastore__V1__Store *backup_store_read_bucket_status(const struct backup_store *store,
                                                             struct atl_arena *arena)
{
    constexpr int STATUS_BYTES_MAX = 4096;
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    if (backup_file_read(store->fd, ".atoll/" BACKUP_S3_STATUS, STATUS_BYTES_MAX, &bytes, NULL) != ATL_OK)
        return NULL;
    return (void *)atl_unpack(&atl_msg_datastore_v1_Store, bytes.data, bytes.length, arena);
}

enum atl_code backup_store_usage(const struct backup_store *store, struct backup_usage *ret_usage,
                                 struct atl_error *err)
{
    if (backup_path_exists(store->fd, ".atoll/" BACKUP_S3_STATUS)) {
        *ret_usage = (struct backup_usage){0};
        return ATL_OK;
    }
    struct statvfs status;
    if (fstatvfs(store->fd, &status) != 0)
        return backup_fail_errno(err, "measure", ".");
    *ret_usage = (struct backup_usage){.total_bytes = status.f_blocks * status.f_frsize,
                                       .used_bytes = (status.f_blocks - status.f_bfree) * status.f_frsize,
                                       .available_bytes = status.f_bavail * status.f_frsize};
    return ATL_OK;
}

void backup_unique_name(char ret_name[BACKUP_UNIQUE_NAME_SIZE])
{
    struct atl_pbs_digest random;
    atl_random_bytes_or_abort(&random, sizeof random);
    atl_pbs_digest_to_text(&random, ret_name);
    ret_name[24] = '\0';
}

char *backup_namespace_path(const char *ns)
{
    struct atl_buf path = {0};
    atl_pbs_namespace_to_path(ns, &path);
    if (path.length == 0)
        atl_buf_text(&path, "./");
    return atl_buf_steal(&path);
}

char *backup_group_path(const struct backup_ref *ref, const char *file)
{
    struct atl_buf path = {0};
    atl_pbs_namespace_to_path(ref->ns, &path);
    atl_buf_printf(&path, "%s/%s", ref->snapshot.type, ref->snapshot.id);
    if (file != NULL)
        atl_buf_printf(&path, "/%s", file);
    return atl_buf_steal(&path);
}

char *backup_snapshot_path(const struct backup_ref *ref, const char *file)
{
    char time[ATL_PBS_TIME_TEXT_SIZE];
    atl_pbs_time_to_text(ref->snapshot.time, time);
    ATL_FREE_AT_EXIT char *rest = file != NULL ? atl_format("%s/%s", time, file) : atl_strdup(time);
    return backup_group_path(ref, rest);
}

enum atl_code backup_namespace_need(const struct backup_store *store, const char *ns, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = backup_namespace_path(ns);
    if (backup_path_exists(store->fd, path))
        return ATL_OK;
    return atl_fail(err, ATL_E_ABSENT, "ns", "namespace '%s' does not exist", ns);
}

/* Lists the folder `name` in the folder of a namespace. */
static enum atl_code list_in(const struct backup_store *store, const char *ns, const char *name,
                             struct atl_arena *arena, struct atl_list *ret_names, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *base = backup_namespace_path(ns);
    return backup_folder_list(store->fd, atl_arena_format(arena, "%s%s", base, name), arena, ret_names, err);
}

enum atl_code backup_namespace_list(const struct backup_store *store, const struct backup_scope *scope,
                                    struct atl_arena *arena, struct atl_list *ret_names,
                                    struct atl_error *err)
{
    *ret_names = (struct atl_list){0};
    enum atl_code code = backup_namespace_need(store, scope->ns, err);
    atl_list_append(ret_names, scope->ns, arena);
    for (size_t i = 0; code == ATL_OK && i < ret_names->count; i++) {
        const char *parent = ret_names->items[i];
        struct atl_list children = {0};
        if (backup_namespace_depth(parent) - backup_namespace_depth(scope->ns) < scope->max_depth)
            code = list_in(store, parent, "ns", arena, &children, err);
        for (size_t k = 0; k < children.count; k++) {
            const char *ns = backup_namespace_join(parent, children.items[k], arena);
            if (atl_pbs_namespace_valid(ns))
                atl_list_append(ret_names, ns, arena);
        }
    }
    return code;
}

enum atl_code backup_namespace_create(const struct backup_store *store, const char *ns, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = backup_namespace_path(ns);
    return backup_folder_make(store->fd, path, err);
}

enum atl_code backup_namespace_remove(const struct backup_store *store, const char *ns, struct atl_error *err)
{
    static const char *const folders[] = {"ct", "host", "vm", "ns", ""};
    ATL_FREE_AT_EXIT char *base = backup_namespace_path(ns);
    for (size_t i = 0; i < ATL_COUNT(folders); i++) {
        ATL_FREE_AT_EXIT char *path = atl_format("%s%s", base, folders[i]);
        if (unlinkat(store->fd, path, AT_REMOVEDIR) == 0 || errno == ENOENT)
            continue;
        if (errno == ENOTEMPTY || errno == EEXIST)
            return atl_fail(err, ATL_E_STATE, "ns", "namespace '%s' is not empty", ns);
        return backup_fail_errno(err, "remove", path);
    }
    return ATL_OK;
}

static enum atl_code add_groups(const struct backup_store *store, const struct backup_scope *scope,
                                struct atl_arena *arena, struct backup_refs *groups, struct atl_error *err)
{
    struct atl_list ids;
    ATL_TRY(list_in(store, scope->ns, scope->type, arena, &ids, err));
    for (size_t i = 0; i < ids.count; i++) {
        struct backup_ref group = {.ns = scope->ns};
        if ((scope->id != NULL && strcmp(scope->id, ids.items[i]) != 0) ||
            atl_pbs_snapshot_init(&group.snapshot, scope->type, ids.items[i], 1, NULL) != ATL_OK)
            continue;
        ATL_PUSH(arena, groups, group);
    }
    return ATL_OK;
}

enum atl_code backup_group_list(const struct backup_store *store, const struct backup_scope *scope,
                                struct atl_arena *arena, struct backup_refs *ret_groups,
                                struct atl_error *err)
{
    struct atl_list names;
    *ret_groups = (struct backup_refs){0};
    ATL_TRY(backup_namespace_list(store, scope, arena, &names, err));
    for (size_t i = 0; i < names.count; i++) {
        for (size_t k = 0; k < ATL_COUNT(types); k++) {
            const struct backup_scope part = {.ns = names.items[i], .type = types[k], .id = scope->id};
            if (scope->type == NULL || strcmp(scope->type, types[k]) == 0)
                ATL_TRY(add_groups(store, &part, arena, ret_groups, err));
        }
    }
    return ATL_OK;
}

const char *backup_group_read(const struct backup_store *store, const struct backup_ref *group,
                              const char *file, struct atl_arena *arena)
{
    ATL_FREE_AT_EXIT char *path = backup_group_path(group, file);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (backup_file_read(store->fd, path, BACKUP_NOTES_BYTES_MAX, &text, NULL) != ATL_OK)
        return "";
    size_t length = strcmp(file, "owner") == 0 ? strcspn(text.data, "\n") : strlen(text.data);
    return atl_arena_strndup(arena, text.data, length);
}

enum atl_code backup_group_write(const struct backup_store *store, const struct backup_ref *group,
                                 const char *file, const char *text, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *folder = backup_group_path(group, NULL);
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_CLOSE_AT_EXIT int lock_fd = -1;
    atl_buf_printf(&bytes, "%s%s", text, strcmp(file, "owner") == 0 ? "\n" : "");
    if (bytes.length > BACKUP_NOTES_BYTES_MAX)
        return atl_fail(err, ATL_E_LIMIT, "notes", "the notes are longer than 64 KiB");
    ATL_TRY(backup_path_lock(store->fd, BACKUP_EDIT_LOCK, (struct backup_lock){true, -1}, &lock_fd, err));
    return backup_file_replace(store->fd, folder, file, &bytes, err);
}

void backup_group_tidy(const struct backup_store *store, const struct backup_ref *group)
{
    ATL_FREE_AT_EXIT char *folder = backup_group_path(group, NULL);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLOSE_AT_EXIT int lock_fd = -1;
    struct atl_list names;
    if (backup_path_lock(store->fd, folder, (struct backup_lock){true, 0}, &lock_fd, NULL) == ATL_OK &&
        backup_folder_list(store->fd, folder, &arena, &names, NULL) == ATL_OK &&
        names.count == (atl_list_has(&names, "owner") ? 1 : 0))
        backup_folder_remove(store->fd, folder);
}

enum atl_code backup_group_remove(const struct backup_store *store, const struct backup_ref *group,
                                  struct backup_removed *removed, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *folder = backup_group_path(group, NULL);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLOSE_AT_EXIT int lock_fd = -1;
    struct backup_refs snapshots = {0};
    uint64_t kept = 0;
    enum atl_code code =
        backup_path_lock(store->fd, folder, (struct backup_lock){true, BACKUP_LOCK_WAIT_MS}, &lock_fd, err);
    if (code == ATL_OK)
        code = backup_snapshot_list(store, group, &arena, &snapshots, err);
    for (size_t i = 0; code == ATL_OK && i < snapshots.count; i++) {
        code = backup_snapshot_remove(store, &snapshots.items[i], err);
        removed->snapshots += code == ATL_OK;
        kept += code == ATL_E_STATE;
        if (code == ATL_E_STATE || code == ATL_E_ABSENT)
            code = ATL_OK;
    }
    removed->protected_snapshots += kept;
    if (code == ATL_OK && kept == 0) {
        backup_folder_remove(store->fd, folder);
        removed->groups++;
    }
    return code;
}
