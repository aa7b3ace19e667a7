/* The one table of QEMU's versions: which settings are safe and fastest, and which faults need a remedy. */
#ifndef COMPUTE_CORE_VM_QEMU_VERSIONS_H
#define COMPUTE_CORE_VM_QEMU_VERSIONS_H

#include "pure/base/base.h"

struct compute_qemu_traits {
    bool io_uring_is_safe;     /* otherwise a request that must be repeated can stay in the queue for good */
    bool qcow2_unmaps_safely;  /* otherwise detect-zeroes=unmap can destroy a write to the same cluster */
    bool sata_trims_safely;    /* otherwise TRIM can deadlock QEMU during a snapshot, backup or migration */
    bool emulation_moves_live; /* otherwise a migration without KVM can lose writes to the memory */
    bool mirrors_block_late;   /* a mirror can switch to write-blocking after its first copy */
};

/* version: "10.0.13". NULL and any other text get the traits of the oldest QEMU, which are safe for all. */
struct compute_qemu_traits compute_qemu_traits_of(const char *version);

/* Where the data of a disk lies, as far as QEMU's settings depend on that. */
enum compute_disk_medium {
    COMPUTE_SPARSE_FILE,
    COMPUTE_ALLOCATED_FILE,
    COMPUTE_CIFS_FILE,
    COMPUTE_DEVICE,       /* LVM-thin, a zvol or a LUN */
    COMPUTE_SLOW_DEVICE,  /* thick LVM, krbd, or a device of an unknown kind; io_uring can hang on these */
    COMPUTE_NETWORK_DISK, /* a library of QEMU reaches it */
};

/* These return libvirt's words. is_direct: the cache mode bypasses the page cache. */
const char *compute_qemu_choose_aio(const struct compute_qemu_traits *traits, enum compute_disk_medium medium,
                                    bool is_direct);
const char *compute_qemu_choose_zeroes(const struct compute_qemu_traits *traits, const char *format,
                                       bool discards);

/* What a mirror of a running VM's disk does with the holes of that disk. */
enum compute_mirror_remedy {
    COMPUTE_MIRROR_PLAIN,    /* they stay holes */
    COMPUTE_MIRROR_DISCARDS, /* they stay holes only while the target accepts discards */
    COMPUTE_MIRROR_FILLS,    /* QEMU writes zeros, so the target needs room for the whole disk */
};

struct compute_mirror_target {
    const char *format;
    bool allocates_zeros; /* a device, or a file that must stay fully allocated */
    bool discards;        /* these two are settings of the disk */
    bool detects_zeroes;
};
enum compute_mirror_remedy compute_qemu_choose_remedy(const struct compute_mirror_target *target);

#endif
