/* The REST calls that decode the content of a snapshot. The server has no key, so they need plain data. */
#include <fcntl.h>
#include <json-c/json.h>
#include <locale.h>
#include <string.h>

#include "atoll/backup/v1/file_restore.msg.h"
#include "mover/browse/browse.h"
#include "store/server/server.h"

constexpr int PIECE_BYTES = 1 << 20;

struct content {
    struct backup_access *access;
    struct backup_call *call;
    struct backup_ref ref;
    int snapshot_fd;
    struct backup_browse browse;
};

static void content_done(struct content *content)
{
    backup_browse_release(&content->browse);
    atl_arena_done(&content->browse.arena);
    atl_close_ptr(&content->browse.files.spool);
    atl_close_ptr(&content->snapshot_fd);
}

static enum atl_code get_file(void *context, const char *name, struct atl_buf *bytes, struct atl_error *err)
{
    const struct content *content = context;
    return backup_snapshot_read(&content->access->store, &content->ref, name, bytes, err);
}

static enum atl_code get_chunk(void *context, const struct atl_pbs_digest *digest, struct atl_buf *bytes,
                               struct atl_error *err)
{
    const struct backup_store *store = &((const struct content *)context)->access->store;
    return store->driver->read(store->chunks, digest, bytes, err);
}

/* The reader reports a missing key as DENIED, which would look like a missing permission. */
static enum atl_code explain(enum atl_code code, struct backup_call *call)
{
    if (code != ATL_E_DENIED)
        return code;
    return atl_fail(&call->error, ATL_E_INVALID, NULL,
                    "the content is encrypted; read it with a client that has the key");
}

/* Call content_done() in any case. */
static enum atl_code content_init(struct content *content, struct backup_access *access,
                                  struct backup_call *call)
{
    *content = (struct content){.access = access,
                                .call = call,
                                .snapshot_fd = -1,
                                .browse = {.files.spool = -1, .lock = PTHREAD_MUTEX_INITIALIZER}};
    const struct atl_pbs_source source = {.get_file = get_file, .get_chunk = get_chunk, .context = content};
    call->is_binary = true;
    ATL_TRY(backup_access_find(access, call, true, BACKUP_RIGHT_ADMIN, &content->ref));
    ATL_TRY(backup_snapshot_hold(&access->store, &content->ref, &content->snapshot_fd, &call->error));
    ATL_TRY(explain(atl_pbs_reader_open_source(&source, &content->ref.snapshot, NULL, &content->browse.reader,
                                               &call->error),
                    call));
    backup_browse_read_parts(&content->browse);
    return ATL_OK;
}

static enum atl_code send_bytes(void *user, const void *bytes, size_t size, struct atl_error *err)
{
    const struct content *content = user;
    if (backup_call_stream(content->access->connection, bytes, size))
        return ATL_OK;
    return atl_fail(err, ATL_E_CANCELLED, NULL, "the client has left");
}

static enum atl_code send_index(struct content *content, const char *name, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *piece = atl_alloc0(PIECE_BYTES);
    const struct atl_pbs_view_options options = {.cache_chunks = 4};
    struct atl_pbs_view *view = NULL;
    enum atl_code code = atl_pbs_view_open(content->browse.reader, name, &options, &view, err);
    uint64_t end = code == ATL_OK ? atl_pbs_view_index(view)->size : 0;
    for (uint64_t at = 0; code == ATL_OK && at < end; at += PIECE_BYTES) {
        size_t size = end - at < PIECE_BYTES ? (size_t)(end - at) : PIECE_BYTES;
        code = atl_pbs_view_read(view, at, piece, size, err);
        if (code == ATL_OK)
            code = send_bytes(content, piece, size, err);
    }
    atl_pbs_view_free(view);
    return code;
}

enum atl_code backup_rest_download_index(struct backup_access *access, const char *name,
                                         struct backup_call *call)
{
    ATL_CLEANUP(content_done) struct content content;
    ATL_TRY(content_init(&content, access, call));
    return explain(send_index(&content, name, &call->error), call);
}

/* With archive-name, the paths of the request and of the answer begin inside that archive. */
struct selection {
    const char *archive; /* or "" */
    const char *path;    /* begins with the archive; "" is the top */
};

static enum atl_code read_selection(struct backup_call *call, struct selection *ret_selection)
{
    struct backup_request *request = &call->request;
    const char *archive = backup_param_text(request, "archive-name", "");
    const char *filepath = backup_param_need_text(request, "filepath");
    const char *path = "";
    enum atl_code code = backup_params_check(request, &call->error);
    if (code == ATL_OK && archive[0] != '\0' && !atl_pbs_name_valid(archive))
        code =
            atl_fail(&call->error, ATL_E_INVALID, "archive-name", "archive-name is not the name of a file");
    if (code == ATL_OK && strcmp(filepath, "root") != 0)
        code = backup_browse_path_decode(filepath, &request->arena, &path, &call->error);
    *ret_selection = (struct selection){archive, backup_namespace_join(archive, path, &request->arena)};
    return code;
}

static bool is_archive(const struct backup_browse_part *part)
{
    return part != NULL && !part->is_disk && strstr(part->name, ".ppxar.") == NULL;
}

static enum atl_code explain_path(enum atl_code code, const struct content *content, const char *path)
{
    struct backup_call *call = content->call;
    if (code != ATL_E_ABSENT || content->browse.read_error.code != ATL_OK)
        return explain(code, call);
    return atl_fail(&call->error, code, "filepath", "the archives of the snapshot have no '/%s' of this kind",
                    backup_browse_readable(path, &call->request.arena));
}

static enum atl_code list_entries(struct backup_browse *browse, struct backup_browse_listing *listing,
                                  struct atl_error *err)
{
    static const struct atl_pxar_entry folder = {.kind = ATL_PXAR_FOLDER};
    if (is_archive(backup_browse_find(browse, listing->folder)))
        return backup_browse_pxar_tree.list(browse, listing, err);
    if (listing->folder[0] != '\0')
        return ATL_E_ABSENT;
    for (size_t i = 0; i < browse->part_count; i++)
        if (is_archive(&browse->parts[i]))
            ATL_TRY(backup_browse_listing_add(listing, browse->parts[i].name, &folder, err));
    return ATL_OK;
}

static struct json_object *describe_row(const Atoll__Backup__V1__FileListRow *row, const char *archive,
                                        struct atl_arena *arena)
{
    struct json_object *object = json_object_new_object();
    const char *filepath = row->filepath;
    const char *path = NULL;
    if (archive[0] != '\0' && backup_browse_path_decode(filepath, arena, &path, NULL) == ATL_OK)
        filepath = backup_browse_base64(path + strlen(archive), arena);
    backup_json_text(object, "filepath", filepath);
    backup_json_text(object, "text", row->text);
    backup_json_text(object, "type", row->type);
    backup_json_flag(object, "leaf", row->leaf);
    if (row->has_size)
        backup_json_number(object, "size", row->size);
    if (row->has_mtime)
        backup_json_number(object, "mtime", row->mtime);
    return object;
}

/* Reads the archives and not catalog.pcat1, because split archives have no catalog. */
enum atl_code backup_rest_list_catalog(struct backup_access *access, struct backup_call *call)
{
    struct atl_arena *arena = &call->request.arena;
    ATL_CLEANUP(content_done) struct content content;
    struct selection selection;
    ATL_TRY(content_init(&content, access, call));
    ATL_TRY(read_selection(call, &selection));
    struct backup_browse_listing listing = {
        .arena = arena, .folder = selection.path, .reply = pb_backup_file_list_reply_new(arena)};
    enum atl_code code = list_entries(&content.browse, &listing, &call->error);
    if (code != ATL_OK)
        return explain_path(code, &content, selection.path);
    struct json_object *list = json_object_new_array();
    for (size_t i = 0; i < listing.reply->n_rows; i++)
        json_object_array_add(list, describe_row(listing.reply->rows[i], selection.archive, arena));
    call->is_binary = false;
    return backup_call_reply(call, list);
}

enum atl_code backup_rest_download_files(struct backup_access *access, struct backup_call *call)
{
    bool tar = backup_param_flag(&call->request, "tar", false);
    ATL_CLEANUP(content_done) struct content content;
    struct selection selection;
    ATL_TRY(content_init(&content, access, call));
    ATL_TRY(read_selection(call, &selection));
    const struct backup_browse_download download = {.tree = &backup_browse_pxar_tree,
                                                    .path = selection.path,
                                                    .tar = tar,
                                                    .write = send_bytes,
                                                    .user = &content};
    (void)setlocale(LC_CTYPE, "C.UTF-8"); /* for the names in the archive */
    /* Only hard links need this file, and they report its absence. */
    content.browse.files.spool = openat(access->store.fd, ".atoll", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    enum atl_code code = is_archive(backup_browse_find(&content.browse, selection.path))
                             ? backup_browse_download(&content.browse, &download, &call->error)
                             : ATL_E_ABSENT;
    return explain_path(code, &content, selection.path);
}
