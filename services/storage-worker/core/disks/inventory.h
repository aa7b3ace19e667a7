/* Decides which disks a node has, what is on them, and who uses them. */
#ifndef WORKER_CORE_DISKS_INVENTORY_H
#define WORKER_CORE_DISKS_INVENTORY_H

#include "atoll/disk/v1/disk.msg.h"
#include "atoll/disk/v1/job.msg.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

#define WORKER_LSBLK_COLUMNS                                                                                 \
    "NAME,KNAME,TYPE,SIZE,FSTYPE,LABEL,PTTYPE,PARTTYPENAME,MOUNTPOINT,MODEL,SERIAL,VENDOR,WWN,ROTA,TRAN,RO"

/* Texts about devices, which have the kernel's names: /dev/sdb1, /dev/dm-3. */
struct worker_labels {
    Atoll__Disk__V1__Label *items;
    size_t count;
    size_t capacity;
};
void worker_labels_add(struct worker_labels *labels, const char *device, const char *text,
                       struct atl_arena *arena);

struct worker_disk_facts {
    const char *lsblk;                     /* its JSON, with whole paths and sizes in bytes */
    struct worker_labels links;            /* in /dev/disk/by-id */
    struct worker_labels users;            /* "guest 100 uses it" */
    struct worker_labels trial_disks;      /* loop devices that count as disks */
    const Atoll__Disk__V1__Groups *groups; /* may be NULL */
    char *const *storage_groups;
    size_t storage_group_count;
};

/* Lists each disk, followed by its partitions. Errors: ATL_E_IO. */
enum atl_code worker_disks_read(const struct worker_disk_facts *facts, struct atl_arena *arena,
                                Atoll__Disk__V1__DiskList *ret_disks, struct atl_error *err);
/* Adds what `blkid --output=export` has found on the device. Changes the report. */
void worker_disk_add_probe(Atoll__Disk__V1__Disk *disk, char *report, struct atl_arena *arena);
/* Lets each disk show what the probes have found on its partitions. */
void worker_disks_share_probes(const Atoll__Disk__V1__DiskList *disks);
Atoll__Disk__V1__Disk *worker_disks_find(const Atoll__Disk__V1__DiskList *disks, const char *device);
/* True if the device is the disk or one of its partitions. */
bool worker_disk_covers(const Atoll__Disk__V1__Disk *disk, const Atoll__Disk__V1__Disk *device);
/* Returns the path that stays the same, if the disk has one. */
char *worker_disk_path(const Atoll__Disk__V1__Disk *disk);

/* Errors: ATL_E_CONFLICT it is in use or, with `needs_empty`, has data. */
enum atl_code worker_disk_check(const Atoll__Disk__V1__Disk *disk, bool needs_empty, struct atl_error *err);

#endif
