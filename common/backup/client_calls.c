/* The calls of a datastore's REST API: status, namespaces, snapshots and their attributes. */
#include <stdlib.h>
#include <string.h>

#include "backup/connection.h"
#include "backup/format/blob.h"
#include "backup/format/members.h"
#include "io/random.h"

static enum atl_code call_datastore(struct atl_pbs_client *client, const char *method, const char *path,
                                    const struct atl_buf *query, struct json_object **ret_data,
                                    struct atl_error *err)
{
    struct atl_pbs_call call = {.method = method, .path = path, .in_datastore = true, .query = query->data};
    return atl_pbs_client_call(client, &call, ret_data, err);
}

/* Sets *list also on failure. */
static enum atl_code call_for_list(struct atl_pbs_client *client, const char *method, const char *path,
                                   const struct atl_buf *query, struct json_object **list,
                                   struct atl_error *err)
{
    ATL_TRY(call_datastore(client, method, path, query, list, err));
    if (!json_object_is_type(*list, json_type_array))
        return atl_fail(err, ATL_E_IO, NULL, "the backup server did not answer '%s' with a list", path);
    return ATL_OK;
}

static const char *copy_text(struct atl_arena *arena, struct json_object *object, const char *name)
{
    const char *text = atl_pbs_json_get_text(object, name);
    return text ? atl_arena_strdup(arena, text) : NULL;
}

static uint64_t get_size(struct json_object *object, const char *name)
{
    int64_t value = atl_pbs_json_get_count(object, name);
    return value < 0 ? 0 : (uint64_t)value;
}

/* Lists leave out the entries for which this fails. */
static bool read_snapshot(struct json_object *entry, const char *time_name, struct atl_pbs_snapshot *snapshot)
{
    return atl_pbs_snapshot_init(snapshot, atl_pbs_json_get_text(entry, "backup-type"),
                                 atl_pbs_json_get_text(entry, "backup-id"),
                                 atl_pbs_json_get_count(entry, time_name), NULL) == ATL_OK;
}

enum atl_code atl_pbs_get_status(struct atl_pbs_client *client, struct atl_pbs_status *ret_status,
                                 struct atl_error *err)
{
    ATL_PBS_JSON_AT_EXIT struct json_object *data = NULL;
    ATL_TRY(call_datastore(client, "GET", "status", &(struct atl_buf){0}, &data, err));
    *ret_status =
        (struct atl_pbs_status){get_size(data, "total"), get_size(data, "used"), get_size(data, "avail")};
    return ATL_OK;
}

enum atl_code atl_pbs_list_namespaces(struct atl_pbs_client *client, struct atl_arena *arena,
                                      const char ***ret_names, size_t *ret_count, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf query = {0};
    ATL_PBS_JSON_AT_EXIT struct json_object *list = NULL;
    atl_pbs_query_add(&query, "parent", atl_pbs_client_repository(client)->ns);
    ATL_TRY(call_for_list(client, "GET", "namespace", &query, &list, err));
    size_t length = json_object_array_length(list), count = 0;
    const char **names = atl_arena_array(arena, const char *, length + 1);
    for (size_t i = 0; i < length; i++) {
        const char *name = copy_text(arena, json_object_array_get_idx(list, i), "ns");
        if (name && atl_pbs_namespace_valid(name))
            names[count++] = name;
    }
    *ret_names = names;
    *ret_count = count;
    return ATL_OK;
}

static bool has_namespace(struct atl_pbs_client *client, const char *ns)
{
    ATL_BUF_AT_EXIT struct atl_buf query = {0};
    ATL_PBS_JSON_AT_EXIT struct json_object *list = NULL;
    atl_pbs_query_add(&query, "parent", ns);
    atl_pbs_query_add_int(&query, "max-depth", 0);
    return call_for_list(client, "GET", "namespace", &query, &list, NULL) == ATL_OK &&
           json_object_array_length(list) > 0;
}

static enum atl_code create_namespace(struct atl_pbs_client *client, const char *ns, struct atl_error *err)
{
    if (has_namespace(client, ns))
        return ATL_OK;
    const char *slash = strrchr(ns, '/');
    ATL_FREE_AT_EXIT char *parent = slash ? atl_strndup(ns, (size_t)(slash - ns)) : NULL;
    if (parent)
        ATL_TRY(create_namespace(client, parent, err));
    ATL_BUF_AT_EXIT struct atl_buf query = {0};
    atl_pbs_query_add(&query, "name", slash ? slash + 1 : ns);
    atl_pbs_query_add(&query, "parent", parent);
    enum atl_code code = call_datastore(client, "POST", "namespace", &query, NULL, err);
    /* Another node may have created it meanwhile. */
    return code == ATL_E_INVALID && has_namespace(client, ns) ? ATL_OK : code;
}

enum atl_code atl_pbs_ensure_namespace(struct atl_pbs_client *client, struct atl_error *err)
{
    const char *ns = atl_pbs_client_repository(client)->ns;
    return ns ? create_namespace(client, ns, err) : ATL_OK;
}

static void read_files(struct json_object *list, struct atl_arena *arena, struct atl_pbs_snapshot_info *info)
{
    size_t length = list ? json_object_array_length(list) : 0;
    if (length > ATL_PBS_FILES_MAX + 2)
        length = ATL_PBS_FILES_MAX + 2;
    info->files = atl_arena_array(arena, struct atl_pbs_file, length + 1);
    for (size_t i = 0; i < length; i++) {
        struct json_object *entry = json_object_array_get_idx(list, i);
        const char *name = atl_pbs_json_get_text(entry, "filename");
        const char *mode = atl_pbs_json_get_text(entry, "crypt-mode");
        if (!name || !atl_pbs_name_valid(name))
            continue;
        struct atl_pbs_file *file = &info->files[info->file_count++];
        atl_copy(file->name, sizeof file->name, name);
        file->size = get_size(entry, "size");
        /* Only a manifest tells the server the mode of a file. */
        if ((mode && atl_pbs_crypt_mode_from_text(mode, &file->crypt_mode)) ||
            strcmp(name, ATL_PBS_MANIFEST_BLOB) == 0)
            info->finished = true;
        info->encrypted |= file->crypt_mode == ATL_PBS_CRYPT_ENCRYPT;
    }
}

static int compare_newest_first(const void *a, const void *b)
{
    const struct atl_pbs_snapshot *left = &((const struct atl_pbs_snapshot_info *)a)->snapshot;
    const struct atl_pbs_snapshot *right = &((const struct atl_pbs_snapshot_info *)b)->snapshot;
    if (left->time != right->time)
        return left->time > right->time ? -1 : 1;
    int order = strcmp(left->type, right->type);
    return order ? order : strcmp(left->id, right->id);
}

enum atl_code atl_pbs_list_snapshots(struct atl_pbs_client *client, const char *type, const char *id,
                                     struct atl_arena *arena, struct atl_pbs_snapshot_info **ret_snapshots,
                                     size_t *ret_count, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf query = {0};
    ATL_PBS_JSON_AT_EXIT struct json_object *list = NULL;
    atl_pbs_query_add_place(&query, client, NULL);
    atl_pbs_query_add(&query, "backup-type", type);
    atl_pbs_query_add(&query, "backup-id", id);
    ATL_TRY(call_for_list(client, "GET", "snapshots", &query, &list, err));
    size_t length = json_object_array_length(list), count = 0;
    struct atl_pbs_snapshot_info *snapshots =
        atl_arena_array(arena, struct atl_pbs_snapshot_info, length + 1);
    for (size_t i = 0; i < length; i++) {
        struct json_object *entry = json_object_array_get_idx(list, i);
        struct json_object *verification = atl_pbs_json_get(entry, "verification", json_type_object);
        struct atl_pbs_snapshot_info *info = &snapshots[count];
        if (!read_snapshot(entry, "backup-time", &info->snapshot))
            continue;
        info->size = get_size(entry, "size");
        info->is_protected = atl_pbs_json_get_flag(entry, "protected");
        info->owner = copy_text(arena, entry, "owner");
        info->comment = copy_text(arena, entry, "comment");
        info->identity = copy_text(arena, entry, ATL_PBS_IDENTITY);
        info->fingerprint = copy_text(arena, entry, "fingerprint");
        info->verify_state = copy_text(arena, verification, "state");
        info->verify_upid = copy_text(arena, verification, "upid");
        read_files(atl_pbs_json_get(entry, "files", json_type_array), arena, info);
        count++;
    }
    qsort(snapshots, count, sizeof *snapshots, compare_newest_first);
    *ret_snapshots = snapshots;
    *ret_count = count;
    return ATL_OK;
}

/* Gets an attribute, or sets it if `value` is not NULL. */
static enum atl_code call_attribute(struct atl_pbs_client *client, const struct atl_pbs_snapshot *snapshot,
                                    const char *name, const char *value, struct json_object **ret_data,
                                    struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf query = {0};
    atl_pbs_query_add_place(&query, client, snapshot);
    atl_pbs_query_add(&query, name, value);
    return call_datastore(client, value ? "PUT" : "GET", name, &query, ret_data, err);
}

enum atl_code atl_pbs_get_notes(struct atl_pbs_client *client, const struct atl_pbs_snapshot *snapshot,
                                struct atl_buf *notes, struct atl_error *err)
{
    ATL_PBS_JSON_AT_EXIT struct json_object *data = NULL;
    ATL_TRY(call_attribute(client, snapshot, "notes", NULL, &data, err));
    atl_buf_text(notes, json_object_is_type(data, json_type_string) ? json_object_get_string(data) : "");
    return ATL_OK;
}

enum atl_code atl_pbs_set_notes(struct atl_pbs_client *client, const struct atl_pbs_snapshot *snapshot,
                                const char *notes, struct atl_error *err)
{
    return call_attribute(client, snapshot, "notes", notes ? notes : "", NULL, err);
}

enum atl_code atl_pbs_set_protected(struct atl_pbs_client *client, const struct atl_pbs_snapshot *snapshot,
                                    bool is_protected, struct atl_error *err)
{
    return call_attribute(client, snapshot, "protected", is_protected ? "true" : "false", NULL, err);
}

enum atl_code atl_pbs_delete_snapshot(struct atl_pbs_client *client, const struct atl_pbs_snapshot *snapshot,
                                      struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf query = {0};
    atl_pbs_query_add_place(&query, client, snapshot);
    return call_datastore(client, "DELETE", "snapshots", &query, NULL, err);
}

enum atl_code atl_pbs_upload_log(struct atl_pbs_client *client, const struct atl_pbs_snapshot *snapshot,
                                 const struct atl_pbs_key *key, const char *text, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf query = {0};
    ATL_BUF_AT_EXIT struct atl_buf blob = {0};
    size_t length = strlen(text), skipped = length > ATL_PBS_DATA_MAX ? length - ATL_PBS_DATA_MAX : 0;
    uint8_t iv[ATL_PBS_IV_BYTES];
    atl_random_bytes_or_abort(iv, sizeof iv);
    struct atl_pbs_codec *codec = atl_pbs_codec_new(key);
    atl_pbs_blob_encode(codec, text + skipped, length - skipped, true, key ? iv : NULL, &blob);
    atl_pbs_codec_free(codec);
    atl_pbs_query_add_place(&query, client, snapshot);
    struct atl_pbs_call call = {"POST", "upload-backup-log", true, query.data, &blob};
    return atl_pbs_client_call(client, &call, NULL, err);
}
