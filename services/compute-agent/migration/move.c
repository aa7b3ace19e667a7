/* VM migration: messages between the two workers, and shared helpers. */
#include "migration/move.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/migrate.atl.h"
#include "atoll/qemu/v1/migrate.msg.h"
#include "guest/handover.h"
#include "guest/task_volumes.h"

constexpr int HEADER_SIZE = 4;
constexpr int MESSAGE_MAX = 4 << 20;

static const atl_ns send_timeout = 20 * ATL_SECOND;

/* --- messages --- */

void compute_move_link_done(struct compute_move_link *link)
{
    atl_stream_close(&link->stream);
    free(link->bytes);
    *link = (struct compute_move_link){0};
}

enum atl_code compute_move_send_message(struct compute_move_link *link, enum compute_move_step step,
                                        Atoll__Qemu__V1__MigrationMessage *message, struct atl_error *err)
{
    pb_qemu_migration_message_set_kind(message, compute_move_step_to_text(step));
    size_t size = protobuf_c_message_get_packed_size(&message->base);
    if (size > MESSAGE_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the guest's description is too large");
    if (link->stream == NULL)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the other node is not connected");

    ATL_FREE_AT_EXIT uint8_t *bytes = atl_alloc0(HEADER_SIZE + size);
    for (unsigned int i = 0; i < HEADER_SIZE; i++)
        bytes[i] = (uint8_t)(size >> (8 * (HEADER_SIZE - 1 - i)));
    (void)protobuf_c_message_pack(&message->base, bytes + HEADER_SIZE);
    return atl_stream_write(link->stream, bytes, HEADER_SIZE + size, atl_clock_monotonic() + send_timeout,
                            err);
}

/* Reads until `size` bytes of the message have arrived. */
static enum atl_code read_until(struct compute_move_link *link, size_t size, atl_ns deadline,
                                struct atl_error *err)
{
    while (link->got < size) {
        size_t got = 0;
        ATL_TRY(
            atl_stream_read(link->stream, link->bytes + link->got, size - link->got, deadline, &got, err));
        if (got == 0)
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the other node has ended the migration");
        link->got += got;
    }
    return ATL_OK;
}

enum atl_code compute_move_receive_message(struct compute_move_link *link, atl_ns deadline,
                                           struct atl_arena *arena,
                                           const Atoll__Qemu__V1__MigrationMessage **ret_message,
                                           struct atl_error *err)
{
    if (link->stream == NULL)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the other node is not connected");

    if (link->bytes == NULL)
        link->bytes = atl_alloc0(HEADER_SIZE + MESSAGE_MAX);
    ATL_TRY(read_until(link, HEADER_SIZE, deadline, err));
    link->size = 0;
    for (unsigned int i = 0; i < HEADER_SIZE; i++)
        link->size = link->size << 8 | link->bytes[i];
    if (link->size > MESSAGE_MAX)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "invalid message from the other node");

    ATL_TRY(read_until(link, HEADER_SIZE + link->size, deadline, err));
    link->got = 0;
    *ret_message = (const Atoll__Qemu__V1__MigrationMessage *)atl_unpack(
        &atl_msg_qemu_v1_MigrationMessage, link->bytes + HEADER_SIZE, link->size, arena);
    return *ret_message != NULL
               ? ATL_OK
               : atl_fail(err, ATL_E_UNAVAILABLE, NULL, "invalid message from the other node");
}

/* --- handover --- */

bool compute_move_locked(const struct atl_file *file, struct atl_arena *arena)
{
    struct compute_file data;
    return compute_file_read(file->bytes, file->size, arena, &data, NULL) == ATL_OK &&
           compute_guest_lock_is(data.main->state->lock, "migrate");
}

void compute_move_handover_init(struct compute_vm_task *worker, const char *source, const char *target,
                                struct compute_handover *handover)
{
    *handover = (struct compute_handover){
        .task = worker->task, .arena = &worker->arena, .locked = compute_move_locked};
    compute_handover_init(handover, &compute_vm_kind, source, target, worker->spec->vmid);
}

enum atl_code compute_move_unlock(struct compute_vm_task *worker, struct atl_error *err)
{
    enum atl_code code = compute_vm_read_config(worker, err);
    if (code == ATL_E_ABSENT)
        return ATL_OK; /* it was removed */
    if (code != ATL_OK || !compute_move_locked(&worker->guest.file, &worker->arena))
        return code;
    worker->file.main->state->lock = NULL;
    return compute_vm_write_config(worker, err);
}

/* --- volumes --- */

enum atl_code compute_move_own_volumes(struct compute_vm_task *worker, const char ***ret_volumes,
                                       struct atl_error *err)
{
    const Atoll__Storage__V1__ListOfGuestReply *reply = NULL;
    ATL_TRY(compute_guest_list_volumes(&worker->guest, &reply, err));
    const char **volumes = atl_arena_array(&worker->arena, const char *, reply->n_volume + 1);
    size_t count = 0;
    for (size_t i = 0; i < reply->n_volume; i++)
        if (!(reply->volume[i]->has_shared && reply->volume[i]->shared))
            volumes[count++] = reply->volume[i]->volid;

    volumes[count] = NULL;
    *ret_volumes = volumes;
    return ATL_OK;
}

/* --- host information --- */

const char *compute_move_accel(struct compute_vm_task *worker)
{
    return strcmp(worker->spec->accel, "auto") == 0 ? compute_vm_accelerator(worker) : worker->spec->accel;
}
