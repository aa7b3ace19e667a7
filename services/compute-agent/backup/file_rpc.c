/* The service FileRestore: finds the backup, checks the permission, and passes the request to a session. */
#include <stdlib.h>
#include <string.h>

#include "atoll/backup/v1/file_restore.msg.h"
#include "atoll/backup/v1/place.msg.h"
#include "backup/file_restore.h"
#include "backup/twins.h"
#include "bus/handlers.h"

/* Lives in the request's arena. */
struct locate_op {
    struct compute_file_restore *module;
    struct atl_request *request;
    const char *storage;
    Atoll__Backup__V1__BrowseRequest question;
};

static void on_located(const struct atl_reply *reply, void *user)
{
    struct locate_op *op = user;
    struct atl_error error = reply->error;
    if (reply->code != ATL_OK) {
        atl_request_fail(op->request, &error, NULL);
        return;
    }
    Atoll__Backup__V1__BackupPlace place = *(const Atoll__Backup__V1__BackupPlace *)reply->output;
    if (compute_backup_check_reader(op->module->compute, op->request, &place, 0, &error) != ATL_OK)
        atl_request_fail(op->request, &error, NULL);
    else
        compute_file_session_submit(op->module, op->request, &place, &op->question);
}

static void locate_backup(struct locate_op op, const char *volume)
{
    struct atl_arena *arena = atl_request_arena(op.request);
    auto locate = pb_backup_locate_request();
    size_t length = strcspn(volume, ":/");
    bool has_storage = volume[length] == ':';
    if (has_storage && (length != strlen(op.storage) || strncmp(volume, op.storage, length) != 0)) {
        struct atl_error error = {0};
        (void)atl_fail(&error, ATL_E_INVALID, "volume", "the volume is not on storage '%s'", op.storage);
        atl_request_fail(op.request, &error, NULL);
        return;
    }
    locate.volid = atl_arena_format(arena, "%s:%s", op.storage, has_storage ? volume + length + 1 : volume);
    (void)atl_bus_call(op.module->compute->bus, &atl_rpc_backup_v1_BackupPlaces_Locate, &locate.base,
                       &(struct atl_call_options){0}, on_located, atl_arena_copy(arena, &op, sizeof op));
}

static void handle_list(struct compute_file_restore *module, struct atl_request *request,
                        const Atoll__Backup__V1__FileListRequest *in)
{
    struct locate_op op = {module, request, in->storage, pb_backup_browse_request()};
    op.question.filepath = in->filepath;
    locate_backup(op, in->volume);
}

static void handle_download(struct compute_file_restore *module, struct atl_request *request,
                            const Atoll__Backup__V1__FileDownloadRequest *in)
{
    struct locate_op op = {module, request, in->storage, pb_backup_browse_request()};
    op.question.filepath = in->filepath;
    pb_backup_browse_request_set_download(&op.question, true);
    pb_backup_browse_request_set_tar(&op.question, in->tar);
    locate_backup(op, in->volume);
}

ATL_HANDLERS(backup_v1_FileRestore, struct compute_file_restore, .ListFiles = handle_list,
             .DownloadFile = handle_download);

static enum atl_code open_module(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    struct compute_file_restore *module = atl_new0(struct compute_file_restore);
    module->compute = compute;
    ATL_SERVE(compute->bus, backup_v1_FileRestore, module);
    *ret_self = module;
    return ATL_OK;
}

static void close_module(void *self)
{
    compute_file_sessions_close(self);
    free(self);
}

const struct compute_module compute_file_restore_module = {
    .name = "files", .open = open_module, .close = close_module};
