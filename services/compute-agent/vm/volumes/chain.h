/*
 * Snapshots as layers (VolumeLayer in volume.proto) while QEMU has the disk open. Each function does nothing
 * for other volumes, and for a stopped guest.
 */
#ifndef COMPUTE_VM_VOLUMES_CHAIN_H
#define COMPUTE_VM_VOLUMES_CHAIN_H

#include "vm/volumes/operation.h"

/* Removes the disk's dirty bitmaps. libvirt would give the next layer empty ones with the same names. */
enum atl_code compute_vm_seal_layer(struct compute_vm_task *worker, const struct compute_disk *disk,
                                    struct atl_error *err);
/* Lets the guest write to the snapshot's new layer. */
enum atl_code compute_vm_switch_layer(struct compute_vm_task *worker, const char *volid,
                                      struct atl_error *err);
/*
 * Ends an interrupted merge, and drops a layer that QEMU does not use. The guest may continue only after
 * that.
 */
enum atl_code compute_vm_settle_layer(struct compute_vm_task *worker, const char *volid, const char *snapshot,
                                      struct atl_error *err);
/* Takes the snapshot's layer out of the chain, so that the storage can remove it. Settle the layer first. */
enum atl_code compute_vm_merge_layer(struct compute_vm_task *worker, const char *volid, const char *snapshot,
                                     struct atl_error *err);
/* True if QEMU has a disk that can have layers. */
bool compute_vm_has_layers(struct compute_vm_task *worker);

#endif
