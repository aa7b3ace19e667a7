/* The space that a mirror takes on its target; see mirror_room.h. */
#include "vm/mirror_room.h"

#include <string.h>

#include "guest/task_volumes.h"
#include "pure/storage/storage_types.h"

/* A thin pool that gets the zeros of one or more mirrors. */
struct compute_mirror_room {
    struct compute_mirror_room *next;
    const char *storage;
    uint64_t spare_bytes; /* its free space after all these mirrors */
    atl_ns checked_at;
};

/* A thick volume has its space from its creation on, and Ceph drops the zeros. */
static bool stores_zeros(const Atoll__Storage__V1__CheckReply *status)
{
    const struct atl_storage_type *type = atl_storage_type_of(status->type);
    const bool is_thick = type->kind == ATL_STORAGE_GROUP && !type->is_plugin;
    return atl_storage_kind_has_devices(type->kind) && !is_thick && !type->is_ceph &&
           (status->thin || type->shares_blocks);
}

enum atl_code compute_vm_claim_mirror_room(struct compute_vm_task *worker, const char *storage,
                                           uint64_t size_bytes, struct atl_error *err)
{
    const Atoll__Storage__V1__CheckReply *status = NULL;
    ATL_TRY(compute_guest_check_storage(&worker->guest, storage, NULL, &status, err));
    if (!status->has_free_bytes || !stores_zeros(status))
        return ATL_OK;
    struct compute_mirror_room *room = worker->mirror_rooms;
    while (room != NULL && strcmp(room->storage, storage) != 0)
        room = room->next;
    if (room == NULL) {
        room = atl_arena_new(&worker->arena, struct compute_mirror_room);
        *room = (struct compute_mirror_room){.next = worker->mirror_rooms,
                                             .storage = atl_arena_strdup(&worker->arena, storage),
                                             .spare_bytes = status->free_bytes};
        worker->mirror_rooms = room;
    }
    if (size_bytes >= room->spare_bytes)
        return atl_fail(err, ATL_E_LIMIT, NULL,
                        "not enough space on storage '%s': the copy of a running VM's disk takes its full "
                        "size there, %" PRIu64 " MiB, and %" PRIu64
                        " MiB are free; stop the VM, so that the copy stays thin",
                        storage, size_bytes >> 20, room->spare_bytes >> 20);
    room->spare_bytes -= size_bytes;
    return ATL_OK;
}

enum atl_code compute_vm_watch_mirror_room(struct compute_vm_task *worker, struct atl_error *err)
{
    static const uint64_t floor_max = UINT64_C(4) << 30;
    for (struct compute_mirror_room *room = worker->mirror_rooms; room != NULL; room = room->next) {
        const Atoll__Storage__V1__CheckReply *status = NULL;
        if (atl_clock_monotonic() - room->checked_at < ATL_SECOND)
            continue;
        ATL_TRY(compute_guest_check_storage(&worker->guest, room->storage, NULL, &status, err));
        room->checked_at = atl_clock_monotonic();
        if (status->has_free_bytes && status->free_bytes < floor_max &&
            status->free_bytes <= room->spare_bytes / 2)
            return atl_fail(err, ATL_E_LIMIT, NULL,
                            "storage '%s' is running out of space: %" PRIu64 " MiB are free", room->storage,
                            status->free_bytes >> 20);
    }
    return ATL_OK;
}

enum compute_mirror_remedy compute_vm_mirror_remedy(const Atoll__Qemu__V1__Drive *drive,
                                                    const struct compute_volume *volume)
{
    return compute_qemu_choose_remedy(&(const struct compute_mirror_target){
        .format = volume->format,
        .allocates_zeros = volume->block || volume->medium == COMPUTE_ALLOCATED_FILE,
        .discards = drive == NULL || atl_text_is(drive->discard, "on"),
        .detects_zeroes = drive == NULL || !drive->has_detect_zeroes || drive->detect_zeroes});
}
