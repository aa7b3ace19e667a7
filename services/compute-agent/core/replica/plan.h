/* Decides which disks of a guest a replication run sends, and how. Pure. */
#ifndef COMPUTE_CORE_REPLICA_PLAN_H
#define COMPUTE_CORE_REPLICA_PLAN_H

#include "atoll/replication/v1/replica.pb-c.h"
#include "core/ct/doc.h"
#include "core/vm/config.h"

#define COMPUTE_REPLICA_BITMAP "atoll-replica-" /* followed by the generation at which it began */

enum compute_replica_writer {
    COMPUTE_REPLICA_QEMU,   /* QEMU writes the volume, and tracks the changes */
    COMPUTE_REPLICA_TPM,    /* swtpm writes it */
    COMPUTE_REPLICA_NOBODY, /* the guest only reads it */
    COMPUTE_REPLICA_KERNEL, /* it is the file system of a container */
};

enum compute_replica_method {
    COMPUTE_REPLICA_UNCHANGED,
    COMPUTE_REPLICA_DIFFERENCE, /* the blocks of a dirty bitmap, or a stream between two snapshots */
    COMPUTE_REPLICA_COMPARE,    /* the blocks with other digests than in the replica */
    COMPUTE_REPLICA_WHOLE,
};

struct compute_replica_disk {
    const char *name; /* "scsi0", "rootfs" */
    char *volid;
    enum compute_replica_writer writer;
    bool has_iothread;
    /* reported by the storage-agent and the file system */
    const char *path;
    const char *format;
    bool has_streams;   /* a generation is a snapshot of the storage */
    bool has_since;     /* with streams: the volume still has the snapshot of known->generation */
    bool is_device;     /* without streams; nothing tells when it was written */
    bool has_snapshots; /* a device, whose storage takes snapshots at once */
    uint64_t size_bytes;
    uint64_t used_bytes;
    int held_fd; /* tells the file from a later one with its name; of a device: its image; 0: none */
    char *stamp; /* NULL while the guest may write the volume */
    const Atoll__Replication__V1__ReplicaDisk *known; /* what the target has, or NULL */
    /* reported by QEMU */
    const char *node;
    uint64_t node_bytes; /* less than size_bytes if the guest has only a slice */
    bool has_bitmap;     /* a usable one, since known->generation */
    uint64_t dirty_bytes;
    const char **carried; /* bitmaps of backups that a migration takes along; NULL-terminated, or NULL */
    /* the run */
    enum compute_replica_method method;
    const char *image;   /* the staged image; NULL: none */
    const char *scratch; /* of a device: the id of the volume that is `image` */
};

/* Lists the volumes that replication includes if their storage is local, each once, in the arena. */
struct compute_replica_disk *compute_replica_disks(const Atoll__Qemu__V1__Config *config,
                                                   struct atl_arena *arena, size_t *ret_count);

struct compute_replica_disk *compute_replica_ct_disks(const Atoll__Lxc__V1__Config *config,
                                                      struct atl_arena *arena, size_t *ret_count);
/* Explains why this local volume of the guest cannot be replicated, in the arena. The text is NULL if it can.
 */
struct atl_coded_text compute_replica_obstacle(const struct compute_replica_disk *disk, uint32_t vmid,
                                               struct atl_arena *arena);

/* Returns the generation from which the run sends the difference, or NULL. */
char *compute_replica_since(const struct compute_replica_disk *disk);
/* An image has whole sectors, but TPM state has any size. */
uint64_t compute_replica_staged_size(const struct compute_replica_disk *disk);

/* Returns the data that the staged image needs room for: an estimate in a folder, and a limit on a device. */
uint64_t compute_replica_needed_bytes(const struct compute_replica_disk *disk);

/* True if the replica has the content of the original with this stamp. Both may be NULL. */
bool compute_replica_is_current(const Atoll__Replication__V1__ReplicaDisk *known, const char *stamp);
/* *ret_reason explains COMPUTE_REPLICA_WHOLE, for the log. */
enum compute_replica_method compute_replica_choose(const struct compute_replica_disk *disk,
                                                   const char **ret_reason);

/* True for a bitmap of replication that no replica in the record (may be NULL) needs. */
bool compute_replica_bitmap_is_obsolete(const char *bitmap, const Atoll__Replication__V1__Record *record,
                                        const char *volid);

#endif
