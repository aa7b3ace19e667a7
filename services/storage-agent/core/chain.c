/* Names and sizes of the layers of a qcow2 chain. */
#include "core/chain.h"

#include <stdio.h>
#include <string.h>

#include "pure/base/text.h"
#include "pure/storage/storage_types.h"

#define PREFIX "layer-"

constexpr int TABLES_SHARE = 2048;
constexpr int RESERVE_BYTES = 2 << 20;
constexpr int EXTENT_BYTES = 4 << 20;
constexpr int NUMBER_DIGITS_MAX = 9;

bool storage_type_has_chains(const char *type)
{
    return atl_storage_type_of(type)->kind == ATL_STORAGE_GROUP;
}

/* A volume's name cannot contain '@'. AppArmor lets libvirt read the headers of files with this ending. */
static const char *ending_of(const struct storage_volume *volume)
{
    return volume->is_plain ? volume->file : "qcow2";
}

bool storage_layer_name(const struct storage_volume *volume, uint32_t number, const char *snapshot,
                        struct storage_layer *ret_layer)
{
    struct storage_layer layer = {.device = *volume, .number = number};
    if (snprintf(layer.device.file, sizeof layer.device.file, "%s%s" PREFIX "%" PRIu32 ".%s.%s",
                 volume->is_plain ? "" : volume->file, volume->is_plain ? "" : "@", number, snapshot,
                 ending_of(volume)) >= (int)sizeof layer.device.file ||
        !atl_copy(layer.snapshot, sizeof layer.snapshot, snapshot))
        return false;
    (void)atl_copy(layer.device.name, sizeof layer.device.name, layer.device.file); /* it is larger */
    *ret_layer = layer;
    return true;
}

bool storage_layer_read(const struct storage_volume *volume, const char *device,
                        struct storage_layer *ret_layer)
{
    char snapshot[STORAGE_SNAPSHOT_NAME_MAX] = "";
    uint32_t number = 0;
    if (strcmp(device, volume->file) == 0) {
        *ret_layer = (struct storage_layer){.device = *volume};
        return true;
    }
    const size_t file_length = strlen(volume->file);
    if (!volume->is_plain && (strncmp(device, volume->file, file_length) != 0 || device[file_length] != '@'))
        return false;
    const char *at = volume->is_plain ? device : device + file_length + 1;
    if (!atl_text_begins(at, PREFIX))
        return false;
    at += strlen(PREFIX);
    const size_t digits = strspn(at, "0123456789");
    if (digits == 0 || digits > NUMBER_DIGITS_MAX || at[0] == '0' || at[digits] != '.')
        return false;
    for (; *at != '.'; at++)
        number = number * 10 + (uint32_t)(*at - '0');
    const size_t length = strcspn(++at, ".");
    if (length == 0 || length >= sizeof snapshot || at[length] != '.' ||
        strcmp(at + length + 1, ending_of(volume)) != 0)
        return false;
    memcpy(snapshot, at, length);
    return storage_layer_name(volume, number, snapshot, ret_layer);
}

uint64_t storage_layer_device_bytes(uint64_t image_bytes)
{
    return (image_bytes + image_bytes / TABLES_SHARE + RESERVE_BYTES + 511) / 512 * 512;
}

uint64_t storage_layer_image_bytes(uint64_t device_bytes)
{
    const uint64_t rest = device_bytes > RESERVE_BYTES ? device_bytes - RESERVE_BYTES : 0;
    const uint64_t most = rest - rest / (TABLES_SHARE + 1);
    return most >= EXTENT_BYTES ? most / EXTENT_BYTES * EXTENT_BYTES : most;
}
