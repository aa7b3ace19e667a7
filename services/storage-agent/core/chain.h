/*
 * Names and sizes of the layers of a qcow2 chain.
 *
 * The volume itself is the lowest layer. Each snapshot adds the device layer-NUMBER.SNAPSHOT.VOLUME, which
 * takes the writes from then on. No layer is ever renamed, so QEMU's paths stay valid. For a raw volume, a
 * device of that name is a copy. In a folder, the layer is the file FILE@layer-NUMBER.SNAPSHOT.qcow2.
 */
#ifndef STORAGE_CORE_CHAIN_H
#define STORAGE_CORE_CHAIN_H

#include "core/volume.h"

constexpr int STORAGE_LAYERS_MAX = 32;
constexpr int STORAGE_SNAPSHOT_NAME_MAX = 41;

struct storage_layer {
    struct storage_volume device;
    uint32_t number;                          /* 0: the volume itself */
    char snapshot[STORAGE_SNAPSHOT_NAME_MAX]; /* empty for the volume itself */
};

/* True if storages of this type can have qcow2 images on their devices. */
bool storage_type_has_chains(const char *type);

/* Returns false if the name is too long. */
bool storage_layer_name(const struct storage_volume *volume, uint32_t number, const char *snapshot,
                        struct storage_layer *ret_layer);
/* Returns false unless the device is the volume or one of its layers. */
bool storage_layer_read(const struct storage_volume *volume, const char *device,
                        struct storage_layer *ret_layer);

/* The size of a device that holds a full image with its tables and bitmaps. */
uint64_t storage_layer_device_bytes(uint64_t image_bytes);
/* Estimates the reverse. It is exact for multiples of 4 MiB on LVM's default extents. */
uint64_t storage_layer_image_bytes(uint64_t device_bytes);

#endif
