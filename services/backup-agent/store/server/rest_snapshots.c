/* The REST calls about snapshots. */
#include <json-c/json.h>
#include <string.h>
#include <sys/stat.h>

#include "core/store/marks.h"
#include "store/server/server.h"

static void add_file(struct json_object *files, const char *name, const char *mode, uint64_t size)
{
    struct json_object *row = json_object_new_object();
    backup_json_text(row, "filename", name);
    backup_json_text(row, "crypt-mode", mode);
    backup_json_number(row, "size", (int64_t)size);
    json_object_array_add(files, row);
}

/* Lists the files of the manifest, the manifest itself and the log. */
static struct json_object *list_files(const struct backup_store *store, const struct backup_ref *ref,
                                      const struct atl_pbs_manifest *manifest)
{
    static const char *const unlisted[] = {ATL_PBS_MANIFEST_BLOB, ATL_PBS_LOG_BLOB};
    struct json_object *files = json_object_new_array();
    for (size_t i = 0; i < manifest->file_count; i++)
        add_file(files, manifest->files[i].name, atl_pbs_crypt_mode_to_text(manifest->files[i].crypt_mode),
                 manifest->files[i].size);
    for (size_t i = 0; i < ATL_COUNT(unlisted); i++) {
        ATL_FREE_AT_EXIT char *path = backup_snapshot_path(ref, unlisted[i]);
        const char *mode = manifest->is_signed ? "sign-only" : "none";
        struct stat status;
        if (fstatat(store->fd, path, &status, 0) == 0 && atl_pbs_manifest_find(manifest, unlisted[i]) == NULL)
            add_file(files, unlisted[i], i == 0 ? mode : NULL, (uint64_t)status.st_size);
    }
    return files;
}

static void add_marks(struct json_object *row, const struct atl_pbs_manifest *manifest)
{
    struct backup_marks marks = backup_marks_read(manifest);
    ATL_FREE_AT_EXIT char *comment = atl_strndup(marks.notes, strcspn(marks.notes, "\n"));
    backup_json_number(row, "size", (int64_t)(marks.size & INT64_MAX));
    backup_json_text(row, "comment", comment);
    if (marks.identity[0] != '\0')
        backup_json_text(row, ATL_PBS_IDENTITY, marks.identity);
    if (manifest->has_fingerprint) {
        char fingerprint[ATL_PBS_FINGERPRINT_TEXT_SIZE];
        atl_pbs_fingerprint_to_text(&manifest->fingerprint, fingerprint);
        backup_json_text(row, "fingerprint", fingerprint);
    }
    if (marks.verify_state[0] != '\0') {
        struct json_object *verification = json_object_new_object();
        backup_json_text(verification, "state", marks.verify_state);
        backup_json_text(verification, "upid", marks.verify_upid);
        json_object_object_add(row, "verification", verification);
    }
}

static struct json_object *describe_snapshot(const struct backup_store *store, const struct backup_ref *ref,
                                             const char *owner)
{
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    struct json_object *row = backup_json_group(ref);
    backup_json_number(row, "backup-time", ref->snapshot.time);
    backup_json_text(row, "owner", owner);
    backup_json_flag(row, "protected", backup_snapshot_is_protected(store, ref));
    if (backup_snapshot_read_manifest(store, ref, &manifest, NULL) == ATL_OK)
        add_marks(row, &manifest);
    json_object_object_add(row, "files", list_files(store, ref, &manifest));
    return row;
}

enum atl_code backup_rest_list_snapshots(struct backup_access *access, struct backup_call *call)
{
    struct backup_refs groups;
    struct json_object *list = json_object_new_array();
    enum atl_code code = backup_rest_select_groups(access, call, &groups);
    for (size_t i = 0; code == ATL_OK && i < groups.count; i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const char *owner = backup_group_read(&access->store, &groups.items[i], "owner", &arena);
        struct backup_refs snapshots;
        code = backup_snapshot_list(&access->store, &groups.items[i], &arena, &snapshots, &call->error);
        for (size_t k = 0; k < snapshots.count; k++)
            json_object_array_add(list, describe_snapshot(&access->store, &snapshots.items[k], owner));
    }
    (void)backup_call_reply(call, list);
    return code;
}

enum atl_code backup_rest_delete_snapshot(struct backup_access *access, struct backup_call *call)
{
    struct backup_ref ref;
    ATL_TRY(backup_access_find(access, call, true, BACKUP_RIGHT_ADMIN, &ref));
    ATL_TRY(backup_access_need(access, ref.ns, BACKUP_RIGHT_ADMIN, call));
    return backup_snapshot_remove(&access->store, &ref, &call->error);
}

static enum atl_code find_manifest(struct backup_access *access, struct backup_call *call,
                                   struct backup_ref *ret_ref, struct atl_pbs_manifest *ret_manifest)
{
    ATL_TRY(backup_access_find(access, call, true, BACKUP_RIGHT_LIST, ret_ref));
    return backup_snapshot_read_manifest(&access->store, ret_ref, ret_manifest, &call->error);
}

enum atl_code backup_rest_list_files(struct backup_access *access, struct backup_call *call)
{
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    struct backup_ref ref;
    ATL_TRY(find_manifest(access, call, &ref, &manifest));
    return backup_call_reply(call, list_files(&access->store, &ref, &manifest));
}

enum atl_code backup_rest_get_notes(struct backup_access *access, struct backup_call *call)
{
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    struct backup_ref ref;
    ATL_TRY(find_manifest(access, call, &ref, &manifest));
    return backup_call_reply(call, json_object_new_string(backup_marks_read(&manifest).notes));
}

enum atl_code backup_rest_set_notes(struct backup_access *access, struct backup_call *call)
{
    const struct backup_snapshot_edit edit = {.notes = backup_param_need_text(&call->request, "notes")};
    struct backup_ref ref;
    ATL_TRY(backup_access_find(access, call, true, BACKUP_RIGHT_ADMIN, &ref));
    if (strlen(edit.notes) > BACKUP_NOTES_BYTES_MAX)
        ATL_TRY(atl_fail(&call->error, ATL_E_LIMIT, "notes", "the notes are longer than 64 KiB"));
    return backup_snapshot_edit(&access->store, &ref, &edit, &call->error);
}

enum atl_code backup_rest_get_protected(struct backup_access *access, struct backup_call *call)
{
    struct backup_ref ref;
    ATL_TRY(backup_access_find(access, call, true, BACKUP_RIGHT_LIST, &ref));
    return backup_call_reply(call,
                             json_object_new_boolean(backup_snapshot_is_protected(&access->store, &ref)));
}

/* An owner may protect a snapshot. Lifting the protection lets a prune remove it, so it needs more. */
enum atl_code backup_rest_set_protected(struct backup_access *access, struct backup_call *call)
{
    (void)backup_param_need_text(&call->request, "protected");
    bool protect = backup_param_flag(&call->request, "protected", true);
    const struct backup_snapshot_edit edit = {.protect = protect, .unprotect = !protect};
    struct backup_ref ref;
    ATL_TRY(backup_access_find(access, call, true, BACKUP_RIGHT_ADMIN, &ref));
    if (!protect && !backup_snapshot_is_protected(&access->store, &ref))
        return ATL_OK;
    if (!protect)
        ATL_TRY(backup_access_need(access, ref.ns, BACKUP_RIGHT_ADMIN, call));
    return backup_snapshot_edit(&access->store, &ref, &edit, &call->error);
}

enum atl_code backup_rest_download(struct backup_access *access, struct backup_call *call)
{
    const char *name = backup_param_need_text(&call->request, "file-name");
    struct backup_ref ref;
    call->is_binary = true;
    ATL_TRY(backup_access_find(access, call, true, BACKUP_RIGHT_ADMIN, &ref));
    return backup_snapshot_read(&access->store, &ref, name, &call->reply, &call->error);
}

enum atl_code backup_rest_download_decoded(struct backup_access *access, struct backup_call *call)
{
    const char *name = backup_param_need_text(&call->request, "file-name");
    enum atl_pbs_file_kind kind = atl_pbs_file_kind_of(name);
    if (kind != ATL_PBS_FILE_BLOB && kind != ATL_PBS_FILE_OTHER)
        return backup_rest_download_index(access, name, call);
    ATL_TRY(backup_rest_download(access, call));
    ATL_BUF_AT_EXIT struct atl_buf blob = call->reply;
    call->reply = (struct atl_buf){0};
    struct atl_pbs_codec *codec = atl_pbs_codec_new(NULL);
    enum atl_code code = atl_pbs_blob_decode(codec, blob.data, blob.length, &call->reply, &call->error);
    atl_pbs_codec_free(codec);
    return code == ATL_E_DENIED ? ATL_E_INVALID : code;
}

enum atl_code backup_rest_upload_log(struct backup_access *access, struct backup_call *call)
{
    const struct backup_snapshot_edit edit = {.log = &call->body};
    struct backup_ref ref;
    ATL_TRY(backup_access_find(access, call, true, BACKUP_RIGHT_ADMIN, &ref));
    ATL_TRY(atl_pbs_blob_check(call->body.data, call->body.length, NULL, &call->error));
    return backup_snapshot_edit(&access->store, &ref, &edit, &call->error);
}
