/* Starts the backup of a container, and reads the configuration in such a backup. */
#include "backup/ct_backup.h"

#include <string.h>

#include "atoll/backup/v1/files.msg.h"
#include "ct/ct.h"
#include "ct/file_calls.h"
#include "ct/hooks.h"
#include "guest/ha.h"
#include "io/process.h"
#include "pure/codec/pack.h"

constexpr int CONTENTS_BYTES_MAX = 2 << 20;
constexpr int DESCRIBE_LIMIT_S = 25;
constexpr int READERS_MAX = 32;

void compute_ct_backup_start(struct compute_agent *compute, struct atl_request *request,
                             const Atoll__Backup__V1__GuestBackup *backup)
{
    struct compute_ct_module *module = compute_module_state(compute, &compute_ct_module);
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Backup__V1__GuestBackup copy = *backup;
    struct atl_error error = {0};
    struct compute_ct_doc doc;
    bool is_managed = false;
    enum atl_code code = compute_ct_load_doc(module, backup->vmid, arena, &doc, &error);
    if (code == ATL_OK &&
        !compute_guest_lock_is(compute_ct_doc_lock(&doc), "backup")) /* the cache may be late */
        code = compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&doc), &error);
    if (code == ATL_OK && strcmp(backup->mode, "stop") == 0 &&
        compute_ct_refresh_guest(module, backup->vmid) != NULL)
        code = compute_ha_check_removal(compute, &compute_ct_kind, backup->vmid, true, &is_managed, &error);
    if (is_managed)
        code = atl_fail(&error, ATL_E_STATE, "mode",
                        "HA manages CT %" PRIu32 "; use the mode snapshot or suspend", backup->vmid);
    if (code != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, backup->vmid, arena);
    spec->backup = &copy;
    spec->has_timeout_s = true;
    spec->timeout_s = 60 * (int64_t)(backup->has_stopwait_minutes ? backup->stopwait_minutes : 10);
    compute_backup_task_reply(compute, request, "vzbackup", backup->vmid, backup->user, &spec->base);
}

/* --- the configuration in a backup --- */

struct describe_op {
    const struct compute_ct_module *module;
    ProtobufCBinaryData job; /* in the request's arena */
    struct atl_request *request;
    const char *volid;
    compute_ct_contents_fn *fn;
    void *user;
};

static unsigned int reader_count;

static void on_described(const struct atl_process_end *end, void *user)
{
    const struct describe_op *op = user;
    reader_count--;
    struct atl_error error = {0};
    const Atoll__Backup__V1__FilesContents *contents =
        end->exit_status == 0 ? (const void *)atl_unpack(&atl_msg_backup_v1_FilesContents, end->output,
                                                         end->output_size, atl_request_arena(op->request))
                              : NULL;
    if (contents != NULL && contents->config != NULL) {
        op->fn(contents, op->user);
        return;
    }
    const char *reason = end->timed_out ? "got timeout" : end->errors;
    (void)atl_fail(&error, ATL_E_IO, NULL, "cannot read the backup '%s': %.*s", op->volid,
                   (int)strcspn(reason, "\n"), reason);
    atl_request_fail(op->request, &error, NULL);
}

static void start_reader(int fd, const char *cause, void *user)
{
    struct describe_op *op = user;
    struct atl_request *request = op->request;
    struct atl_arena *arena = atl_request_arena(request);
    const struct compute_ct_module *module = op->module;
    struct atl_error error = {0};
    if (cause != NULL && fd < 0) {
        (void)atl_fail(&error, ATL_E_ABSENT, NULL, "cannot read the backup '%s': %s", op->volid, cause);
        atl_request_fail(request, &error, NULL);
        return;
    }
    const char *const argv[] = {atl_arena_format(arena, "%s/atoll-backup-files", module->host.helper_dir),
                                NULL};
    const struct atl_process_options options = {.argv = argv,
                                                .input = (const char *)op->job.data,
                                                .input_size = op->job.len,
                                                .capture = CONTENTS_BYTES_MAX,
                                                .pass = &fd,
                                                .pass_count = fd >= 0 ? 1 : 0,
                                                .timeout = DESCRIBE_LIMIT_S * ATL_SECOND};
    struct atl_process *process = NULL;
    enum atl_code code =
        reader_count < READERS_MAX
            ? atl_process_start(module->compute->loop, &options, on_described, op, &process, &error)
            : atl_fail(&error, ATL_E_UNAVAILABLE, NULL, "too many backups are being opened; try again");
    if (code == ATL_OK)
        reader_count++;
    else
        atl_request_fail(request, &error, NULL);
}

void compute_ct_backup_describe(struct compute_agent *compute, struct atl_request *request,
                                const Atoll__Backup__V1__BackupPlace *place, compute_ct_contents_fn *fn,
                                void *user)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Backup__V1__BackupPlace copy = *place;
    auto job = pb_backup_files_job();
    pb_backup_files_job_set_action(&job, "describe");
    job.place = &copy;
    struct describe_op *op = atl_arena_new(arena, struct describe_op);
    *op = (struct describe_op){.module = compute_module_state(compute, &compute_ct_module),
                               .request = request,
                               .volid = atl_arena_strdup(arena, place->volid),
                               .job = atl_pack(&job.base, arena),
                               .fn = fn,
                               .user = user};
    if (place->path != NULL)
        compute_ct_open_file(op->module, request, place->path, start_reader, op);
    else
        start_reader(-1, NULL, op);
}

static enum atl_code open_module(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    *ret_self = compute;
    return ATL_OK;
}

/* A restore under a free id is a creation. */
static enum atl_code restore_container(struct atl_task *task, struct atl_error *err)
{
    const Atoll__Lxc__V1__TaskSpec *spec = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__lxc__v1__task_spec, &spec, err));
    return spec->reserved != NULL ? compute_ct_task_create(task, err) : compute_ct_task_restore(task, err);
}

static const struct atl_task_type tasks[] = {{"vzbackup", compute_ct_task_backup},
                                             {"vzrestore", restore_container},
                                             {"vzrestore-preview", compute_ct_preview_restore}};

static void attach_module(void)
{
    compute_ct_hooks.start_restore = compute_ct_start_restore;
    compute_ct_hooks.restore_new = compute_ct_restore_new;
}

const struct compute_module compute_ct_backup_module = {.name = "ct-backup",
                                                        .attach = attach_module,
                                                        .open = open_module,
                                                        .tasks = tasks,
                                                        .task_count = ATL_COUNT(tasks)};
