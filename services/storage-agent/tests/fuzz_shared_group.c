/* Names of devices, sizes and lock files that other nodes and tools have written. */
#include <string.h>

#include "core/chain.h"
#include "core/lock.h"
#include "core/plan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A layer has exactly one name, and belongs to one volume. */
static void check_device(const char *device)
{
    struct storage_volume volume;
    struct storage_volume other;
    struct storage_layer layer;
    const bool are_named = storage_volume_of_plain("vm-100-disk-1", &volume) &&
                           storage_volume_of_plain("vm-100-disk-1.qcow2", &other);
    atl_assert(are_named);
    if (strchr(device, '@') != NULL)
        atl_assert(storage_volume_of_file(STORAGE_IMAGES, 100, "vm-100-disk-1.qcow2", &volume));
    if (!storage_layer_read(&volume, device, &layer))
        return;
    atl_assert(strcmp(layer.device.file, device) == 0);
    atl_assert((layer.number == 0) == (layer.snapshot[0] == '\0'));
    atl_assert(!storage_layer_read(&other, device, &layer));
}

static void check_size(const uint8_t *data, size_t size)
{
    uint64_t bytes = 0;
    memcpy(&bytes, data, size < sizeof bytes ? size : sizeof bytes);
    atl_assert(storage_layer_image_bytes(bytes) <= bytes);
    bytes %= STORAGE_SIZE_MAX;
    atl_assert(storage_layer_device_bytes(bytes) > bytes);
}

/* The bytes serve as each of the files. */
static void check_lock(const uint8_t *data, size_t size, struct atl_arena *arena)
{
    ProtobufCAllocator allocator = atl_arena_allocator(arena);
    const Atoll__Storage__V1__StorageLock *held =
        atoll__storage__v1__storage_lock__unpack(&allocator, size, data);
    const struct storage_fencing fencing = {
        .lock = atoll__ha__v1__node_lock__unpack(&allocator, size, data),
        .heartbeat = atoll__ha__v1__heartbeat__unpack(&allocator, size, data),
        .record = atoll__ha__v1__node_record__unpack(&allocator, size, data)};
    const bool is_fenced = fencing.record != NULL && fencing.record->fenced;
    if (held != NULL && storage_lock_is_available(held, "n1", fencing.record))
        atl_assert(is_fenced || strcmp(held->node, "n1") == 0);
    if (storage_node_is_watched(&fencing, "boot"))
        atl_assert(!is_fenced);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    check_device(atl_arena_strndup(&arena, (const char *)data, size));
    check_size(data, size);
    check_lock(data, size, &arena);
    return 0;
}
