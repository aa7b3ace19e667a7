/* Reads the configuration in a backup for a request, and the method that shows it. */
#include <string.h>

#include "atoll/backup/v1/config.msg.h"
#include "atoll/backup/v1/image.msg.h"
#include "atoll/backup/v1/place.msg.h"
#include "backup/ct_backup.h"
#include "backup/twins.h"
#include "backup/vm_backup.h"
#include "pure/codec/guest_identity.h"
#include "pure/codec/pack.h"
#include "pure/storage/archive_name.h"

constexpr int READERS_MAX = 32;
constexpr int OUTPUT_MAX = 2 << 20;

struct contents_op { /* in the request's arena */
    struct compute_agent *compute;
    struct atl_request *request;
    const char *field;
    uint32_t restored_id; /* 0: no restore */
    bool only_locates;
    const Atoll__Backup__V1__BackupPlace *place;
    struct atl_process *process;
    compute_vm_contents_fn *fn;
    compute_ct_contents_fn *container_fn; /* NULL: the backup of a container is an error */
    void *user;
    struct atl_error error;
};

static unsigned int reader_count;

static void fail_request(struct contents_op *op)
{
    atl_request_fail(op->request, &op->error, NULL);
}

static void on_reader_ended(const struct atl_process_end *end, void *user)
{
    struct contents_op *op = user;
    const Atoll__Backup__V1__ImageContents *contents = NULL;
    reader_count--;
    atl_request_on_cancel(op->request, NULL, NULL);
    if (end->exit_status == 0 && !end->truncated)
        contents = (const void *)atl_unpack(&atl_msg_backup_v1_ImageContents, end->output, end->output_size,
                                            atl_request_arena(op->request));
    if (contents != NULL && contents->config != NULL) {
        op->fn(op->place, contents, op->user);
        return;
    }
    const char *cause = end->timed_out ? "got timeout" : end->errors;
    (void)atl_fail(&op->error, ATL_E_IO, op->field, "cannot read '%s': %.*s", op->place->volid,
                   (int)strcspn(cause, "\n"), cause);
    fail_request(op);
}

static void on_cancelled(struct atl_request *, void *user)
{
    struct contents_op *op = user;
    reader_count--;
    atl_process_free(op->process);
    (void)atl_fail(&op->error, ATL_E_CANCELLED, NULL, "the request was cancelled");
    fail_request(op);
}

static enum atl_code start_reader(struct contents_op *op, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    bool is_vm = op->place->kind != NULL && strcmp(op->place->kind, "qemu") == 0;
    if (op->only_locates) {
        op->fn(op->place, NULL, op->user);
        return ATL_OK;
    }
    if (!is_vm && op->container_fn != NULL) {
        compute_ct_backup_describe(op->compute, op->request, op->place, op->container_fn, op->user);
        return ATL_OK;
    }
    if (!is_vm)
        return atl_fail(err, ATL_E_INVALID, op->field, "'%s' is not the backup of a virtual machine",
                        op->place->volid);
    if (reader_count == READERS_MAX)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "too many backups are being opened; try again");
    auto job = pb_backup_image_job();
    job.action = atl_arena_strdup(arena, "describe");
    job.place = atl_arena_copy(arena, op->place, sizeof *op->place);
    struct atl_process_options options = compute_vm_mover_options(&job, arena);
    options.capture = OUTPUT_MAX;
    options.timeout = 25 * ATL_SECOND;
    ATL_TRY(atl_process_start(op->compute->loop, &options, on_reader_ended, op, &op->process, err));
    reader_count++;
    atl_request_on_cancel(op->request, on_cancelled, op);
    return ATL_OK;
}

static enum atl_code require(const struct contents_op *op, const char *path, const char *privilege,
                             struct atl_error *err)
{
    const char *const any[] = {privilege, NULL};
    return atl_authorizer_require(op->compute->authorizer, atl_request_principal(op->request), path, any,
                                  err);
}

static const char *storage_path(const struct contents_op *op, const char *volid)
{
    return atl_arena_format(atl_request_arena(op->request), "/storage/%.*s", (int)strcspn(volid, ":"), volid);
}

static void on_located(const struct atl_reply *reply, void *user)
{
    struct contents_op *op = user;
    struct atl_arena *arena = atl_request_arena(op->request);
    if (reply->code != ATL_OK && op->only_locates) {
        op->fn(NULL, NULL, op->user);
        return;
    }
    if (reply->code != ATL_OK) {
        (void)atl_fail_as(&op->error, reply->code, op->field, reply->error.text, reply->error.coding);
        fail_request(op);
        return;
    }
    op->place = atl_repack(reply->output, &atl_msg_backup_v1_BackupPlace, arena);
    if (compute_backup_check_reader(op->compute, op->request, op->place, op->restored_id, &op->error) !=
            ATL_OK ||
        start_reader(op, &op->error) != ATL_OK)
        fail_request(op);
}

static enum atl_code locate_volume(struct contents_op *op, const char *volid, struct atl_error *err)
{
    static const char *const any[] = {"Datastore.AllocateSpace", "Datastore.Allocate", NULL};
    char storage[101];
    if (!compute_volume_storage(volid, storage, sizeof storage))
        return atl_fail(err, ATL_E_INVALID, op->field, "'%s' is neither a volume nor an absolute path",
                        volid);
    ATL_TRY(atl_authorizer_require(op->compute->authorizer, atl_request_principal(op->request),
                                   storage_path(op, volid), any, err));
    auto locate = pb_backup_locate_request();
    locate.volid = atl_arena_strdup(atl_request_arena(op->request), volid);
    (void)atl_bus_call(op->compute->bus, &atl_rpc_backup_v1_BackupPlaces_Locate, &locate.base,
                       &(const struct atl_call_options){.deadline = 25 * ATL_SECOND}, on_located, op);
    return ATL_OK;
}

static enum atl_code locate_file(struct contents_op *op, const char *path, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    struct atl_archive_name name;
    if (require(op, "/", "Sys.Modify", NULL) != ATL_OK)
        return atl_fail(err, ATL_E_DENIED, op->field,
                        "Permission check failed (/, Sys.Modify): %s is a path, not a volume", op->field);
    if (!atl_archive_name_parse(strrchr(path, '/') + 1, &name))
        return atl_fail(
            err, ATL_E_INVALID, op->field,
            "the name '%s' does not end in .vma or .tar, optionally followed by .zst, .gz or .lzo", path);
    auto place = pb_backup_backup_place_new(arena);
    place->volid = place->path = atl_arena_strdup(arena, path);
    place->format = atl_arena_strdup(arena, name.format);
    place->kind = atl_arena_strdup(arena, name.kind);
    op->place = place;
    return start_reader(op, err);
}

static void read_contents(const struct contents_op *settings, const char *archive)
{
    struct contents_op *op = atl_arena_copy(atl_request_arena(settings->request), settings, sizeof *settings);
    if ((archive[0] == '/' ? locate_file : locate_volume)(op, archive, &op->error) != ATL_OK)
        fail_request(op);
}

void compute_vm_read_contents(struct compute_agent *compute, struct atl_request *request,
                              uint32_t restored_id, const char *archive, compute_vm_contents_fn *fn,
                              void *user)
{
    const struct contents_op op = {.compute = compute,
                                   .request = request,
                                   .field = "archive",
                                   .restored_id = restored_id,
                                   .fn = fn,
                                   .user = user};
    read_contents(&op, archive);
}

void compute_vm_locate_base(struct compute_agent *compute, struct atl_request *request, uint32_t restored_id,
                            const char *volid, compute_vm_contents_fn *fn, void *user)
{
    const struct contents_op op = {.compute = compute,
                                   .request = request,
                                   .field = "in-place-base",
                                   .restored_id = restored_id,
                                   .only_locates = true,
                                   .fn = fn,
                                   .user = user};
    read_contents(&op, volid);
}

static void reply_for_vm(const Atoll__Backup__V1__BackupPlace *,
                         const Atoll__Backup__V1__ImageContents *contents, void *request)
{
    auto reply = pb_backup_extract_config_reply();
    struct atl_arena *arena = atl_request_arena(request);
    reply.value =
        compute_backup_mask_config(atl_guest_identity_write(contents->config, NULL, 0, arena), arena);
    (void)atl_request_reply(request, &reply.base);
}

static void reply_for_container(const Atoll__Backup__V1__FilesContents *contents, void *request)
{
    auto reply = pb_backup_extract_config_reply();
    reply.value = atl_guest_identity_write(contents->config, NULL, 0, atl_request_arena(request));
    (void)atl_request_reply(request, &reply.base);
}

void compute_vm_extract_config(struct compute_agent *compute, struct atl_request *request,
                               const Atoll__Backup__V1__ExtractConfigRequest *in)
{
    const struct contents_op op = {.compute = compute,
                                   .request = request,
                                   .field = "volume",
                                   .fn = reply_for_vm,
                                   .container_fn = reply_for_container,
                                   .user = request};
    read_contents(&op, in->volume);
}
