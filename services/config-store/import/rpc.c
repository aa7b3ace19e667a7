/* Receives uploads, starts the tasks, and returns their reports and exports. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/export/v1/pve.msg.h"
#include "atoll/import/v1/pve.msg.h"
#include "bus/handlers.h"
#include "cluster/cluster.h"
#include "core/import/files.h"
#include "core/import/holds.h"
#include "import/import.h"
#include "io/fs.h"
#include "io/process.h"
#include "io/random.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/formats/base64.h"
#include "task/request.h"

constexpr int PART_BYTES = 120 << 10;
constexpr int ENTRIES_MAX = 5000;
constexpr int KEPT_S = 3600;
constexpr atl_ns SWEEP_PERIOD = 10 * ATL_MINUTE;

const char *const config_import_task_types[] = {"pveimport", "pveconfirm", "pvecancel", "pveexport", NULL};

struct config_imports {
    struct config_service *config;
    char *folder;
    char *program;
    struct atl_timer *sweep_timer;
};

static const char *path_of(const struct config_imports *imports, struct atl_request *request,
                           const char *name, const char *id)
{
    return atl_arena_format(atl_request_arena(request), "%s/%s%s", imports->folder, name, id);
}

/* Uploads and exports hold secrets, so they do not stay. */
static void remove_files(const struct config_imports *imports, bool with_uploads)
{
    DIR *folder = opendir(imports->folder);
    if (folder == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        struct stat info;
        if (strcmp(entry->d_name, CONFIG_IMPORT_REPORT) == 0 ||
            fstatat(dirfd(folder), entry->d_name, &info, 0) != 0)
            continue;
        if (atl_clock_wall_seconds() - info.st_mtime > KEPT_S ||
            (with_uploads && atl_text_begins(entry->d_name, CONFIG_IMPORT_UPLOAD)))
            (void)unlinkat(dirfd(folder), entry->d_name, 0); /* the next sweep tries again */
    }
    (void)closedir(folder);
}

static void on_sweep(void *user)
{
    remove_files(user, false);
}

static enum atl_code write_part(const char *path, const Atoll__Import__V1__UploadRequest *in,
                                const struct atl_buf *bytes, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = open(path, O_WRONLY | O_CLOEXEC | (in->upload == NULL ? O_CREAT : 0), 0600);
    struct stat info;
    if (fd < 0 && errno == ENOENT)
        return atl_fail(err, ATL_E_INVALID, "upload",
                        "the upload has expired, or another one has replaced it");
    if (fd >= 0 && fstat(fd, &info) == 0 && in->offset > (uint64_t)info.st_size)
        return atl_fail(err, ATL_E_INVALID, "offset", "the upload has only %lld bytes",
                        (long long)info.st_size);
    if (in->offset + bytes->length > CONFIG_SOURCE_BYTES_MAX)
        return atl_fail(err, ATL_E_LIMIT, "data", "an upload may have %d MiB", CONFIG_SOURCE_BYTES_MAX >> 20);
    if (fd < 0 || !atl_fs_write_at(fd, in->offset, bytes->data, bytes->length))
        return atl_fail(err, ATL_E_IO, NULL, "cannot store the upload: %s", strerror(errno));
    return ATL_OK;
}

static enum atl_code handle_upload(struct config_imports *imports, struct atl_request *request,
                                   const Atoll__Import__V1__UploadRequest *in, struct atl_error *err)
{
    auto reply = pb_import_upload_reply();
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    char id[ATL_UUID_SIZE];
    if (!atl_base64_decode(in->data, &bytes) || bytes.length == 0)
        return atl_fail(err, ATL_E_INVALID, "data", "is empty, or is not base64");
    if (in->upload == NULL)
        remove_files(imports, true);
    reply.upload = in->upload ?: atl_random_uuid(id);
    ATL_TRY(write_part(path_of(imports, request, CONFIG_IMPORT_UPLOAD, reply.upload), in, &bytes, err));
    return atl_request_reply(request, &reply.base);
}

static void start_task(const struct config_imports *imports, struct atl_request *request, const char *type,
                       Atoll__Import__V1__Work work)
{
    const char *id = work.request != NULL && work.request->dry_run ? "dry-run" : "";
    work.folder = imports->folder;
    atl_task_reply(config_cluster_task_runner(imports->config->cluster), request,
                   (struct atl_task_start){.type = type, .id = id, .spec = &work.base});
}

static void handle_import(struct config_imports *imports, struct atl_request *request,
                          const Atoll__Import__V1__ImportRequest *params)
{
    Atoll__Import__V1__ImportRequest in = *params;
    auto work = pb_import_work();
    if (in.token == NULL && (strchr(in.source, '/') != NULL ||
                             access(path_of(imports, request, CONFIG_IMPORT_UPLOAD, in.source), R_OK) != 0)) {
        config_refuse(
            request, ATL_E_INVALID, "source",
            "this node has no such upload; upload the file again, or give token for a running cluster");
        return;
    }
    work.request = &in;
    start_task(imports, request, "pveimport", work);
}

static void handle_confirm(struct config_imports *imports, struct atl_request *request,
                           const Atoll__Import__V1__ConfirmRequest *params)
{
    Atoll__Import__V1__ConfirmRequest in = *params;
    auto work = pb_import_work();
    work.confirm = &in;
    start_task(imports, request, "pveconfirm", work);
}

static void handle_cancel(struct config_imports *imports, struct atl_request *request,
                          const Atoll__Import__V1__StatusRequest *)
{
    start_task(imports, request, "pvecancel", pb_import_work());
}

static void handle_export(struct config_imports *imports, struct atl_request *request,
                          const Atoll__Export__V1__ExportRequest *)
{
    start_task(imports, request, "pveexport", pb_import_work());
}

static void handle_status(struct config_imports *imports, struct atl_request *request,
                          const Atoll__Import__V1__StatusRequest *)
{
    const struct config_holds holds =
        config_holds_read(config_store_tree(imports->config->store), atl_request_arena(request));
    const Atoll__Import__V1__Status status = config_holds_count(&holds);
    (void)atl_request_reply(request, &status.base);
}

static enum atl_code handle_report(struct config_imports *imports, struct atl_request *request,
                                   const Atoll__Import__V1__ReportRequest *in, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    Atoll__Import__V1__Report *report = NULL;
    if (atl_fs_read(path_of(imports, request, CONFIG_IMPORT_REPORT, ""), CONFIG_SOURCE_BYTES_MAX, NULL,
                    &bytes, NULL) == ATL_OK)
        report = (void *)atl_unpack(&atl_msg_import_v1_Report, bytes.data, bytes.length,
                                    atl_request_arena(request));
    if (report == NULL || (in->upid != NULL && strcmp(in->upid, report->upid) != 0))
        return atl_fail(err, ATL_E_ABSENT, NULL, "this node has no report of %s",
                        in->upid != NULL ? "that task" : "an import");
    size_t seen = 0;
    size_t kept = 0;
    for (size_t i = 0; i < report->n_entries && kept < (in->has_limit ? in->limit : ENTRIES_MAX); i++)
        if ((in->level == NULL || strcmp(in->level, report->entries[i]->level) == 0) && seen++ >= in->start)
            report->entries[kept++] = report->entries[i];
    report->n_entries = kept;
    return atl_request_reply(request, &report->base);
}

static enum atl_code handle_read(struct config_imports *imports, struct atl_request *request,
                                 const Atoll__Export__V1__ReadRequest *in, struct atl_error *err)
{
    auto reply = pb_export_read_reply();
    ATL_CLOSE_AT_EXIT int fd =
        open(path_of(imports, request, CONFIG_IMPORT_EXPORT, ""), O_RDONLY | O_CLOEXEC);
    char *bytes = atl_arena_alloc(atl_request_arena(request), PART_BYTES);
    struct stat info = {0};
    const ssize_t size =
        fd >= 0 && fstat(fd, &info) == 0 ? pread(fd, bytes, PART_BYTES, (off_t)in->offset) : -1;
    if (size < 0)
        return atl_fail(err, ATL_E_ABSENT, NULL, "this node has no export; an export expires after an hour");
    reply.data = atl_base64_encode(bytes, (size_t)size, atl_request_arena(request));
    reply.size = (uint64_t)info.st_size;
    return atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(import_v1_Pve, struct config_imports, .Import = handle_import, .Upload_try = handle_upload,
             .GetReport_try = handle_report, .GetStatus = handle_status, .Confirm = handle_confirm,
             .Cancel = handle_cancel);

ATL_HANDLERS(export_v1_Pve, struct config_imports, .Export = handle_export, .Read_try = handle_read);

struct config_imports *config_imports_new(struct config_service *config)
{
    struct config_imports *imports = atl_new0(struct config_imports);
    imports->config = config;
    imports->folder = atl_format("%s/import", config->program->state_dir);
    imports->program = atl_process_sibling_dup("atoll-import-pve");
    imports->sweep_timer = atl_loop_timer(config->loop, SWEEP_PERIOD, SWEEP_PERIOD, on_sweep, imports);
    (void)mkdir(imports->folder, 0700); /* if this fails, the first write reports it */
    ATL_SERVE(config->bus, import_v1_Pve, imports);
    ATL_SERVE(config->bus, export_v1_Pve, imports);
    return imports;
}

void config_imports_free(struct config_imports **pointer)
{
    struct config_imports *imports = ATL_STEAL(*pointer);
    if (imports == NULL)
        return;
    atl_timer_free(imports->sweep_timer);
    free(imports->folder);
    free(imports->program);
    free(imports);
}

const char *config_imports_program(const struct config_imports *imports, const char *type)
{
    for (const char *const *known = config_import_task_types; *known != NULL; known++)
        if (strcmp(*known, type) == 0)
            return imports->program;
    return NULL;
}
