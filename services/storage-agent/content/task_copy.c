/* The task "volcopy". For a disk it starts a job of the agent, as a clone or a migration does. It copies a
 * file itself. */
#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "content/volume_tasks.h"

constexpr int WAIT_MS = 500;

struct copy_op {
    struct atl_arena *arena;
    const Atoll__Storage__V1__CopyVolumeJob *job;
    struct storage_target from;
    struct storage_target to;
    struct storage_volume source;
    struct storage_volume target;
    struct storage_info info;
    struct storage_meter meter;
};

/* --- disks --- */

static enum atl_code call_agent(struct copy_op *op, const char *node, const struct atl_rpc *rpc,
                                const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                                struct atl_error *err)
{
    const struct atl_task_call call = {.rpc = rpc, .input = input, .node = node, .to_the_end = true};
    return atl_task_call_at(op->meter.task, &call, op->arena, ret_output, err);
}

static void cancel_job(struct copy_op *op, const char *node, char *job)
{
    auto request = pb_storage_import_cancel_request();
    const ProtobufCMessage *output = NULL;
    request.job = job; /* after a failure, the job ends with its timeout */
    (void)call_agent(op, node, &atl_rpc_storage_v1_Volumes_ImportCancel, &request.base, &output, NULL);
}

static enum atl_code wait_for_job(struct copy_op *op, char *job, struct atl_error *err)
{
    auto request = pb_storage_import_wait_request();
    enum atl_code code = ATL_OK;
    request.job = job;
    pb_storage_import_wait_request_set_wait_ms(&request, WAIT_MS);
    while (code == ATL_OK) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const ProtobufCMessage *output = NULL;
        code = atl_task_call(op->meter.task, &atl_rpc_storage_v1_Volumes_ImportWait, &request.base, 0, &arena,
                             &output, err);
        if (code != ATL_OK)
            break;
        const Atoll__Storage__V1__ImportWaitReply *reply = (const void *)output;
        if (strcmp(reply->state, "running") != 0)
            return strcmp(reply->state, "done") == 0 ? ATL_OK
                                                     : atl_fail(err, ATL_E_IO, NULL, "%s", reply->error);
        code = storage_meter_report(
            &op->meter, (uint64_t)(reply->done_percent / 100 * (double)op->meter.total_bytes), err);
    }
    cancel_job(op, NULL, job);
    return code;
}

static const char *purpose_of(const struct copy_op *op)
{
    return op->target.format != STORAGE_SUBVOL && storage_supports_content(op->to.storage, STORAGE_IMAGES)
               ? "images"
               : "rootdir";
}

static enum atl_code copy_disk(struct copy_op *op, const char **ret_volid, struct atl_error *err)
{
    auto request = pb_storage_copy_volume_request();
    const ProtobufCMessage *output = NULL;
    request.volid = op->job->volid;
    request.storage = op->target.storage;
    request.vmid = op->target.vmid;
    request.name = op->target.file;
    pb_storage_copy_volume_request_set_purpose(&request, purpose_of(op));
    pb_storage_copy_volume_request_set_format(&request, storage_format_to_text(op->target.format));
    ATL_TRY(call_agent(op, NULL, &atl_rpc_storage_v1_Volumes_Copy, &request.base, &output, err));
    const Atoll__Storage__V1__VolumeJob *started = (const void *)output;
    *ret_volid = started->volid;
    return wait_for_job(op, started->job, err);
}

/* Receive takes the next free name if the given one exists. */
static enum atl_code send_to_receiver(struct copy_op *op, const Atoll__Storage__V1__ReceiveReply *receiver,
                                      struct atl_error *err)
{
    auto request = pb_storage_send_request();
    const ProtobufCMessage *output = NULL;
    if (strcmp(receiver->volid, op->job->target) != 0)
        return atl_fail(err, ATL_E_EXISTS, "target",
                        "node '%s' cannot create '%s': it exists, or the storage has other names",
                        op->job->target_node, op->job->target);
    request.volid = op->job->volid;
    request.offer = receiver->offer;
    request.target_storage = op->target.storage;
    ATL_TRY(call_agent(op, NULL, &atl_rpc_storage_v1_Volumes_Send, &request.base, &output, err));
    return wait_for_job(op, ((const Atoll__Storage__V1__SendReply *)output)->job, err);
}

static enum atl_code send_disk(struct copy_op *op, struct atl_error *err)
{
    auto request = pb_storage_receive_request();
    const ProtobufCMessage *output = NULL;
    request.storage = op->target.storage;
    request.vmid = op->target.vmid;
    request.name = op->target.file;
    request.size_bytes = op->info.size_bytes;
    pb_storage_receive_request_set_used_bytes(&request, op->info.used_bytes);
    pb_storage_receive_request_set_purpose(&request, purpose_of(op));
    pb_storage_receive_request_set_format(&request, storage_format_to_text(op->target.format));
    ATL_TRY(call_agent(op, op->job->target_node, &atl_rpc_storage_v1_Volumes_Receive, &request.base, &output,
                       err));
    const Atoll__Storage__V1__ReceiveReply *receiver = (const void *)output;
    enum atl_code code = send_to_receiver(op, receiver, err);
    if (code != ATL_OK)
        cancel_job(op, op->job->target_node, receiver->job);
    return code;
}

/* --- ISO images, templates and files to import --- */

static enum atl_code copy_bytes(struct copy_op *op, int from, int to, struct atl_error *err)
{
    uint8_t *block = atl_arena_alloc(op->arena, STORAGE_STREAM_BLOCK_BYTES);
    for (uint64_t done = 0;;) {
        const ssize_t got = atl_read_all(from, block, STORAGE_STREAM_BLOCK_BYTES);
        if (got < 0 || !atl_write_all(to, block, (size_t)got))
            return storage_folder_copy_fail(err, op->source.name);
        if (got == 0)
            break;
        done += (uint64_t)got;
        ATL_TRY(storage_meter_report(&op->meter, done, err));
    }
    return ATL_OK;
}

/* The commit would replace a file. */
static enum atl_code check_free(const struct copy_op *op, struct atl_error *err)
{
    if (op->to.driver->inspect(op->to.storage, &op->target, &(struct storage_info){0}, NULL) == ATL_E_ABSENT)
        return ATL_OK;
    return atl_fail(err, ATL_E_EXISTS, "target", "volume '%s' already exists", op->job->target);
}

static enum atl_code copy_file(struct copy_op *op, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int from = -1;
    struct storage_slot slot = {.fd = -1};
    ATL_TRY(op->to.driver->activate(op->to.storage, err));
    ATL_TRY(check_free(op, err));
    ATL_TRY(op->from.driver->open(op->from.storage, &op->source, &from, err));
    ATL_TRY(op->to.driver->begin_download(op->to.storage, &slot, err));
    slot.volume = op->target;
    op->meter.total_bytes = (uint64_t)lseek(from, 0, SEEK_END);
    enum atl_code code = lseek(from, 0, SEEK_SET) == 0 ? copy_bytes(op, from, slot.fd, err)
                                                       : storage_folder_copy_fail(err, op->source.name);
    if (code == ATL_OK)
        code = check_free(op, err);
    if (code == ATL_OK)
        code = op->to.driver->commit(op->to.storage, &slot, err);
    op->to.driver->discard(op->to.storage, &slot);
    return code;
}

static enum atl_code find_ends(struct copy_op *op, struct atl_error *err)
{
    struct atl_task *task = op->meter.task;
    ATL_TRY(storage_volume_parse(op->job->volid, "volume", &op->source, err));
    ATL_TRY(storage_volume_parse(op->job->target, "target", &op->target, err));
    ATL_TRY(storage_task_target(task, op->job->storage_cfg, op->source.storage, op->arena, &op->from, err));
    ATL_TRY(storage_task_target(task, op->job->storage_cfg, op->target.storage, op->arena, &op->to, err));
    ATL_TRY(op->from.driver->activate(op->from.storage, err));
    return op->from.driver->inspect(op->from.storage, &op->source, &op->info, err);
}

enum atl_code storage_copy_task(struct atl_task *task, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct copy_op op = {.arena = &arena, .meter.task = task};
    ATL_TRY(ATL_TASK_SPEC(task, atoll__storage__v1__copy_volume_job, &op.job, err));
    const char *volid = op.job->target;
    ATL_TRY(find_ends(&op, err));
    op.meter.total_bytes = op.info.size_bytes > 0 ? op.info.size_bytes : op.info.used_bytes;
    if (op.job->target_node != NULL)
        ATL_TRY(send_disk(&op, err));
    else
        ATL_TRY(op.target.vmid != 0 ? copy_disk(&op, &volid, err) : copy_file(&op, err));
    atl_task_log(task, "copied '%s' to '%s'", op.job->volid, volid);
    return ATL_OK;
}
