/* Moving a guest to another cluster: the worker on the target. */
#include "atoll/storage/v1/volume.msg.h"
#include "migration/module.h"
#include "migration/remote.h"
#include "pure/codec/guest_identity.h"

static enum atl_code receive_volume(struct compute_guest_task *task, struct compute_remote_guest *guest,
                                    const Atoll__Remote__V1__IncomingRequest *incoming, size_t index,
                                    struct atl_error *err)
{
    const Atoll__Remote__V1__Volume *volume = incoming->volume[index];
    auto request = pb_storage_receive_request();
    const ProtobufCMessage *output = NULL;
    request.storage = volume->storage;
    request.vmid = task->vmid;
    request.format = volume->format;
    request.size_bytes = volume->size;
    pb_storage_receive_request_set_purpose(&request, task->kind == &compute_vm_kind ? "images" : "rootdir");
    pb_storage_receive_request_set_used_bytes(&request, volume->used);
    pb_storage_receive_request_set_address(&request, incoming->ipv6 ? "::" : "0.0.0.0");
    if (guest->volumes[index].is_cloudinit)
        request.name =
            atl_arena_format(task->arena, "vm-%" PRIu32 "-cloudinit.%s", task->vmid, volume->format);
    ATL_TRY(atl_task_call(task->task, &atl_rpc_storage_v1_Volumes_Receive, &request.base, 0, task->arena,
                          &output, err));

    const Atoll__Storage__V1__ReceiveReply *reply = (const void *)output;
    struct atl_stream_offer offer;
    guest->volumes[index].new_volid = reply->volid;
    atl_task_log(task->task, "%s: volume '%s'", guest->volumes[index].name, reply->volid);
    ATL_TRY(atl_stream_offer_unpack(reply->offer, &offer, err));
    ATL_TRY(atl_task_write_note(task->task, COMPUTE_REMOTE_NOTE,
                                compute_remote_offer_to_text(index, &offer, task->arena), err));
    return compute_remote_wait_copy(task, guest, index, reply->job, err);
}

enum atl_code compute_guest_receive(struct compute_guest_task *task,
                                    const Atoll__Remote__V1__IncomingRequest *incoming, struct atl_error *err)
{
    struct compute_remote_guest guest;
    ATL_TRY(compute_remote_read(task->kind, incoming->config, task->arena, &guest, err));
    atl_assert(guest.volume_count == incoming->n_volume); /* the method checks it */
    for (size_t i = 0; i < guest.volume_count; i++)
        ATL_TRY(receive_volume(task, &guest, incoming, i, err));
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    compute_remote_write(&guest, NULL, &text);
    const char *identity =
        atl_guest_identity_read(incoming->config, strlen(incoming->config), task->vmid, task->arena);
    return compute_guest_write_with_identity(task, text.data ?: "", identity, err);
}
