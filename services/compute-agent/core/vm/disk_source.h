/* Tells libvirt where the data of a disk is. Starts, hotplug, mirrors and migrations all use this. Pure. */
#ifndef COMPUTE_CORE_VM_DISK_SOURCE_H
#define COMPUTE_CORE_VM_DISK_SOURCE_H

#include "core/vm/domxml.h"

/* The attribute `type` of the element `disk`. */
const char *compute_disk_source_type(const struct compute_volume *volume);
/* Writes the element `source`. keeps_owner: libvirt must not change the owner of the file. */
void compute_disk_source_write(const struct compute_volume *volume, bool keeps_owner,
                               struct compute_xml *xml);

/*
 * Writes the lower layers of a chain on devices. libvirt would find them, but its helper for AppArmor may not
 * read a device, and would leave them out of the VM's profile.
 */
void compute_disk_layers_write(const struct compute_volume *volume, struct compute_xml *xml);

/* Rounds a size up for direct I/O: QEMU cannot write to a raw file that ends inside a block. */
uint64_t compute_disk_direct_size(const char *format, uint64_t size_bytes);

/* The name under which libvirt has the key of the volume's storage. */
char *compute_disk_secret_usage(const char *volid, struct atl_arena *arena);

/* Does a disk of the domain have this volume, as a file, a device or a network source? */
bool compute_domain_names_volume(const struct atl_xml *domain, const char *volid, const char *path);

/* Returns libvirt's number for the new volume of the disk's mirror, or 0. target: such as "sda". */
unsigned long compute_domain_mirror_index(const struct atl_xml *domain, const char *target);

/* Does the disk with the volume's drive name reach its data as this node would: by that path, or the network?
 */
bool compute_domain_has_source(const struct atl_xml *domain, const struct compute_volume *volume);
/*
 * Gives the disk with the volume's drive name that volume as its source. A file that has the path and the
 * format already stays as it is.
 */
void compute_domain_set_source(struct atl_xml *domain, const struct compute_volume *volume,
                               struct atl_arena *arena);

/* Read and replace an attribute of a drive's <driver>. If the driver lacks it, they return NULL and change
 * nothing. */
const char *compute_domain_driver_value(const struct atl_xml *domain, const char *drive, const char *name);
void compute_domain_set_driver_value(struct atl_xml *domain, const char *drive, const char *name,
                                     const char *value, struct atl_arena *arena);

#endif
