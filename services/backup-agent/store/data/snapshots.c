/* Lists, reads, changes and removes snapshots; see datastore.h. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "backup/format/blob.h"
#include "core/store/marks.h"
#include "store/data/datastore.h"

#define PROTECTED ".protected"

enum atl_code backup_snapshot_list(const struct backup_store *store, const struct backup_ref *group,
                                   struct atl_arena *arena, struct backup_refs *ret_snapshots,
                                   struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *folder = backup_group_path(group, NULL);
    struct atl_list names;
    enum atl_code code = backup_folder_list(store->fd, folder, arena, &names, err);
    *ret_snapshots = (struct backup_refs){.items = atl_arena_array(arena, struct backup_ref, names.count + 1),
                                          .capacity = names.count + 1};
    for (size_t i = names.count; code == ATL_OK && i > 0; i--) {
        struct backup_ref ref = *group;
        if (atl_pbs_time_from_text(names.items[i - 1], &ref.snapshot.time))
            ret_snapshots->items[ret_snapshots->count++] = ref;
    }
    return code;
}

static bool has_file(const struct backup_store *store, const struct backup_ref *ref, const char *name)
{
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(ref, name);
    return backup_path_exists(store->fd, path);
}

bool backup_snapshot_is_finished(const struct backup_store *store, const struct backup_ref *ref)
{
    return has_file(store, ref, ATL_PBS_MANIFEST_BLOB);
}

bool backup_snapshot_is_protected(const struct backup_store *store, const struct backup_ref *ref)
{
    return has_file(store, ref, PROTECTED);
}

static enum atl_code fail_absent(const char *path, struct atl_error *err)
{
    return atl_fail(err, ATL_E_ABSENT, NULL, ATL_CODED("no-such-snapshot", "snapshot '%s' does not exist"),
                    path);
}

enum atl_code backup_snapshot_hold(const struct backup_store *store, const struct backup_ref *ref,
                                   int *ret_fd, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(ref, NULL);
    if (!backup_snapshot_is_finished(store, ref))
        return fail_absent(path, err);
    return backup_path_lock(store->fd, path, (struct backup_lock){false, BACKUP_LOCK_WAIT_MS}, ret_fd, err);
}

enum atl_code backup_snapshot_read(const struct backup_store *store, const struct backup_ref *ref,
                                   const char *name, struct atl_buf *bytes, struct atl_error *err)
{
    enum atl_pbs_file_kind kind = atl_pbs_file_kind_of(name);
    if (kind == ATL_PBS_FILE_OTHER)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not the name of a blob or an index", name);
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(ref, name);
    size_t max_bytes = kind == ATL_PBS_FILE_BLOB ? (size_t)ATL_PBS_BLOB_MAX : (size_t)ATL_PBS_INDEX_BYTES_MAX;
    return backup_file_read(store->fd, path, max_bytes, bytes, err);
}

enum atl_code backup_snapshot_read_manifest(const struct backup_store *store, const struct backup_ref *ref,
                                            struct atl_pbs_manifest *ret_manifest, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_TRY(backup_snapshot_read(store, ref, ATL_PBS_MANIFEST_BLOB, &bytes, err));
    return atl_pbs_manifest_decode(bytes.data, bytes.length, ret_manifest, err);
}

enum atl_code backup_file_check(const struct atl_pbs_file *file, const struct atl_buf *bytes,
                                struct atl_pbs_index *ret_index, struct atl_error *err)
{
    bool is_blob = atl_pbs_file_kind_of(file->name) == ATL_PBS_FILE_BLOB;
    struct atl_error why = {0};
    enum atl_code code = is_blob ? atl_pbs_blob_check(bytes->data, bytes->length, NULL, &why)
                                 : atl_pbs_index_decode(bytes->data, bytes->length, ret_index, &why);
    if (code != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is damaged: %s", file->name, why.text);
    struct atl_pbs_digest csum =
        is_blob ? atl_pbs_digest_of(NULL, bytes->data, bytes->length) : atl_pbs_index_csum(ret_index);
    if (!atl_pbs_digest_equal(&csum, &file->csum) ||
        file->size != (is_blob ? bytes->length : ret_index->size))
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' does not match the manifest", file->name);
    return ATL_OK;
}

static enum atl_code edit_manifest(const struct backup_store *store, const struct backup_ref *ref,
                                   const struct backup_snapshot_edit *edit, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *folder = backup_snapshot_path(ref, NULL);
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_TRY(backup_snapshot_read_manifest(store, ref, &manifest, err));
    if (edit->notes != NULL)
        backup_marks_set_notes(&manifest, edit->notes);
    if (edit->verify_state != NULL || edit->unverify)
        backup_marks_set_verified(&manifest, edit->verify_state, edit->verify_upid);
    ATL_TRY(atl_pbs_manifest_encode(&manifest, &bytes, err));
    return backup_file_replace(store->fd, folder, ATL_PBS_MANIFEST_BLOB, &bytes, err);
}

enum atl_code backup_snapshot_edit(const struct backup_store *store, const struct backup_ref *ref,
                                   const struct backup_snapshot_edit *edit, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *folder = backup_snapshot_path(ref, NULL);
    ATL_FREE_AT_EXIT char *mark = backup_snapshot_path(ref, PROTECTED);
    ATL_CLOSE_AT_EXIT int lock_fd = -1;
    ATL_TRY(backup_path_lock(store->fd, BACKUP_EDIT_LOCK, (struct backup_lock){true, -1}, &lock_fd, err));
    if (!backup_snapshot_is_finished(store, ref))
        return fail_absent(folder, err);
    if (edit->log != NULL && has_file(store, ref, ATL_PBS_LOG_BLOB))
        return atl_fail(err, ATL_E_EXISTS, NULL, "snapshot '%s' already has a log", folder);
    if (edit->log != NULL)
        ATL_TRY(backup_file_replace(store->fd, folder, ATL_PBS_LOG_BLOB, edit->log, err));
    if (edit->notes != NULL || edit->verify_state != NULL || edit->unverify)
        ATL_TRY(edit_manifest(store, ref, edit, err));
    if (edit->protect)
        ATL_TRY(backup_file_replace(store->fd, folder, PROTECTED, &(const struct atl_buf){0}, err));
    if (edit->unprotect && unlinkat(store->fd, mark, 0) != 0 && errno != ENOENT)
        ATL_TRY(backup_fail_errno(err, "remove", mark));
    return ATL_OK;
}

/* The rename must be durable before a garbage collection misses the snapshot and removes its chunks. */
enum atl_code backup_snapshot_move_away(const struct backup_store *store, const struct backup_ref *ref,
                                        const char *target, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *folder = backup_snapshot_path(ref, NULL);
    ATL_FREE_AT_EXIT char *group = backup_group_path(ref, NULL);
    ATL_CLOSE_AT_EXIT int snapshot_fd = -1;
    ATL_CLOSE_AT_EXIT int edit_fd = -1;
    enum atl_code code = backup_path_lock(store->fd, folder, (struct backup_lock){true, BACKUP_LOCK_WAIT_MS},
                                          &snapshot_fd, err);
    if (code == ATL_E_ABSENT)
        return fail_absent(folder, err);
    if (code == ATL_OK)
        code = backup_path_lock(store->fd, BACKUP_EDIT_LOCK, (struct backup_lock){true, -1}, &edit_fd, err);
    if (code != ATL_OK)
        return code;
    if (backup_snapshot_is_protected(store, ref))
        return atl_fail(err, ATL_E_STATE, NULL, "snapshot '%s' is protected", folder);
    if (renameat(store->fd, folder, store->fd, target) != 0)
        return backup_fail_errno(err, "remove", folder);
    code = backup_path_sync(store->fd, group, err);
    return code == ATL_E_ABSENT ? ATL_OK : code; /* another process has removed the empty group */
}

enum atl_code backup_snapshot_remove(const struct backup_store *store, const struct backup_ref *ref,
                                     struct atl_error *err)
{
    char name[BACKUP_UNIQUE_NAME_SIZE];
    backup_unique_name(name);
    ATL_FREE_AT_EXIT char *trash = atl_format(BACKUP_TRASH "/%s", name);
    ATL_TRY(backup_snapshot_move_away(store, ref, trash, err));
    backup_store_note_garbage(store);
    backup_folder_remove(store->fd, trash);
    backup_group_tidy(store, ref);
    return ATL_OK;
}
