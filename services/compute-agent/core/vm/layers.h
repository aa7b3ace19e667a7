/* Finds the layers of qcow2 chains in the XML of a domain. Pure. */
#ifndef COMPUTE_CORE_VM_LAYERS_H
#define COMPUTE_CORE_VM_LAYERS_H

#include "core/vm/disk_source.h"
#include "pure/base/arena.h"

/* True if a disk is a qcow2 image, which may have or get layers. */
bool compute_domain_has_qcow2(const struct atl_xml *domain);
/* True if a disk is a qcow2 image on a device, or has layers in a folder. */
bool compute_domain_has_layers(const struct atl_xml *domain);
/* Returns the target ("sda") of the disk that has this layer in its chain, or NULL. */
const char *compute_domain_target_of(const struct atl_xml *domain, const char *path);
/* Returns the snapshot that puts an existing layer on one disk, and leaves the other disks alone. */
const char *compute_layer_xml(const struct atl_xml *domain, const char *target,
                              const struct compute_volume *layer, struct atl_arena *arena);

#endif
