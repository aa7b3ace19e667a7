/* The space that the mirror of a running VM's disk takes on its target, for moves, clones and migrations. */
#ifndef COMPUTE_VM_MIRROR_ROOM_H
#define COMPUTE_VM_MIRROR_ROOM_H

#include "vm/task.h"

/*
 * Call it before the volume of a mirror is created. If the storage is a thin pool that stores zeros, it
 * checks that the whole disk fits beside the worker's other mirrors, without the space of the bin. Errors:
 * ATL_E_LIMIT.
 */
enum atl_code compute_vm_claim_mirror_room(struct compute_vm_task *worker, const char *storage,
                                           uint64_t size_bytes, struct atl_error *err);
/* Fails before such a pool is full, because others may write to it too. It asks once a second. Errors:
 * ATL_E_LIMIT. */
enum atl_code compute_vm_watch_mirror_room(struct compute_vm_task *worker, struct atl_error *err);

/* Chooses the remedy for a new volume that is prepared. drive may be NULL. */
enum compute_mirror_remedy compute_vm_mirror_remedy(const Atoll__Qemu__V1__Drive *drive,
                                                    const struct compute_volume *volume);

#endif
