/*
 * Plans and checks the migration of a VM, and builds the domain XML for the target. Pure. See
 * decision 0011.
 */
#ifndef COMPUTE_CORE_MIGRATION_VM_H
#define COMPUTE_CORE_MIGRATION_VM_H

#include "core/vm/config.h"
#include "core/vm/processor.h"
#include "pure/formats/xml.h"

/* How a volume is migrated. Nodes exchange the texts of compute_move_to_text(), so these must not change. */
enum compute_move {
    COMPUTE_MOVE_NONE,     /* both nodes see it */
    COMPUTE_MOVE_COPY,     /* copied while it is not in use */
    COMPUTE_MOVE_MIRROR,   /* mirrored while the guest writes */
    COMPUTE_MOVE_RECREATE, /* filled on the target: cloud-init, and the TPM from QEMU's state */
};
const char *compute_move_to_text(enum compute_move move);

/* A volume that the guest's file names. Texts are borrowed from the file or live in the arena. */
struct compute_move_volume {
    const char *name;  /* "scsi0", "unused1", "efidisk0" */
    const char *volid; /* "local:100/vm-100-disk-0.qcow2"; or a path of the host */
    const char *storage;
    bool cdrom;
    bool cloudinit;
    bool unused;
    bool is_tpm;
    bool is_idle;           /* an EFI disk that the firmware does not use */
    bool is_memory;         /* of a snapshot */
    bool pending;           /* only the configuration of the next start names it */
    bool is_path;           /* a host file or device outside any storage */
    bool declared_shared;   /* the operator set `shared=1` on the drive */
    bool skips_replication; /* the drive has `replicate=0` */
    uint64_t declared_size; /* bytes according to the configuration; 0: unknown */
    /* reported by the source's storage-agent */
    bool shared;
    bool has_native_snapshots; /* its snapshots are not in files, so they stay on the storage */
    const char *stream; /* in this format they can travel after all; NULL: the target does not take it */
    const char *path;
    const char *format; /* "raw", "qcow2" */
    uint64_t size_bytes;
    uint64_t used_bytes;    /* allocated on disk; 0: unknown */
    const char *generation; /* of its replica on the target, which the migration uses; NULL: none */
    bool read_only;         /* with `generation`: the guest does not write it */
    /* the plan */
    enum compute_move move;
    bool by_stream; /* a stream copies it first, and a mirror sends only the later writes */
    bool as_raw;    /* the target cannot receive its format, so the copy is raw and has no snapshots */
    const char *to_storage;
};

/* All volumes and host files, each once: the drives, then the memory of snapshots. In the arena. */
struct compute_move_volume *compute_move_volumes(const struct compute_file *file, struct atl_arena *arena,
                                                 size_t *ret_count);

/* The snapshots that are copies next to the volume, such as those of an EFI disk; NULL-terminated. */
const char **compute_move_snapshots_beside(const struct compute_file *file, uint32_t vmid,
                                           const struct compute_move_volume *volume, struct atl_arena *arena);

struct compute_move_name {
    const char *from; /* NULL ends a list */
    const char *to;
};
/* Replaces volume ids everywhere in the file. It takes all of them at once, because the new id of one volume
 * may be the old id of another. */
void compute_move_rename(struct compute_file *file, const struct compute_move_name *names);

/* List the guest's local host devices ("hostpci0", "usb1") and its mapped devices; NULL-terminated. */
const char **compute_move_devices(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena);
const char **compute_move_mapped(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena);
/* Lists the bridges that the guest uses, without duplicates; NULL-terminated. */
const char **compute_move_bridges(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena);

/* Status of a storage on the target. */
struct compute_move_storage {
    const char *storage;
    const char *content;
    bool usable;
    const char *reason;         /* why it is unusable */
    const char *const *formats; /* NULL-terminated */
    uint64_t avail_bytes;       /* 0: unknown */
    const char *stream;         /* may be NULL */
};

struct compute_move_node {
    const char *accel; /* "kvm", "tcg" */
    const char *qemu_version;
    int64_t hardware_version;              /* the newest of the target */
    const Atoll__Qemu__V1__Processor *cpu; /* the guest's on the source, the offer of the target; or NULL */
};

struct compute_move_input {
    uint32_t vmid;
    const struct compute_file *file;
    bool running;
    bool online;
    bool force;
    bool with_local_disks;
    const char *storages; /* `targetstorage`, or NULL */
    struct compute_move_volume *volumes;
    size_t volume_count;
    struct compute_move_node source;
    /* reported by the target */
    struct compute_move_node target;
    const char *const *missing_bridges; /* NULL-terminated */
    const struct compute_move_storage *target_storages;
    size_t target_storage_count;
    bool runs_on_target;
    bool no_quorum;
};

/*
 * Sets move and to_storage of each volume. Adds errors for an invalid `targetstorage` and for volumes that
 * cannot migrate. Needs no data from the target.
 */
void compute_move_plan(struct compute_move_input *input, struct atl_arena *arena, struct atl_errors *errors);

/* Plans again, without the streams and formats that the target's storages do not take. */
void compute_move_match_streams(struct compute_move_input *input, struct atl_arena *arena,
                                struct atl_errors *errors);

/* Does the file have a snapshot? */
bool compute_move_has_snapshots(const struct compute_file *file);

/*
 * Plans the migration and adds the obstacles that no parameter and no target can remove. Local devices,
 * paths and CD images are left out, because GET migrate lists them separately.
 */
void compute_move_foresee(const struct compute_move_input *input, struct atl_arena *arena,
                          struct atl_errors *errors);

/* Adds an error for each obstacle, with its parameter or device name. Call compute_move_plan() first. */
void compute_move_check(const struct compute_move_input *input, struct atl_errors *errors);

/* --- the running guest ------------------------------------------------------------------------------------
 */

/* A replacement in the domain XML. `from` matches a whole value or, with `prefix`, its leading path. */
struct compute_move_text {
    const char *from;
    const char *to;
    bool prefix;
};

/* Converts the source's domain into one that waits for the migration. Applies `texts` to attributes and
 * elements. */
void compute_move_domain(struct atl_xml *domain, const struct compute_move_text *texts, size_t count,
                         struct atl_arena *arena);

/* Moves the sockets of a domain that another node has saved into run_dir, which ends with /qemu/VMID. */
void compute_move_set_run_dir(struct atl_xml *domain, const char *run_dir, struct atl_arena *arena);

/* Removes the backing chains from a domain, so that libvirt reads them from the images. */
void compute_move_drop_bases(struct atl_xml *domain);

/*
 * Returns the allowed downtime in ms after this many passes over the guest's memory. It grows from the
 * configured base_ms if the guest writes faster than the link can transfer.
 */
uint32_t compute_move_downtime(uint32_t base_ms, uint64_t rounds);

/*
 * Returns the bandwidth limit in bytes/s, or 0 for none: the lower of the guest's `migrate_speed` (MB/s) and
 * the request's limit. If the request gives none, `bwlimit: migration=KiB` in `datacenter` (the text of
 * datacenter.cfg, or NULL) applies. An explicit 0 in the request overrides it.
 */
uint64_t compute_move_limit(bool given, uint64_t limit_kib_s, int64_t speed_mb_s, const char *datacenter);

#endif
