/* Plans and checks the migration of a container: lists its volumes and finds obstacles. Pure. */
#ifndef COMPUTE_CORE_MIGRATION_CT_H
#define COMPUTE_CORE_MIGRATION_CT_H

#include "core/ct/doc.h"

/* A volume or folder of the host that the file names. Texts live in the file's arena. */
struct compute_ct_move {
    const char *name;     /* "rootfs", "mp0", "unused1" */
    const char *volid;    /* "local:101/vm-101-disk-0.raw", or a path of the host */
    bool declared_shared; /* the operator set `shared=1` */
    /* reported by storage-agent */
    bool shared;
    const char *format; /* NULL: not queried */
    const char *stream; /* it travels in this format with its snapshots; NULL: it does not */
    uint64_t size_bytes;
    uint64_t used_bytes;
    /* the plan */
    const char *storage; /* NULL: a path */
    bool copy;
    bool as_image; /* a folder becomes an image of size_bytes */
    const char *to_storage;
    /* the result */
    const char *to_volid; /* NULL: unchanged */
};

/* Lists the volumes of the current configuration, pending changes and snapshots, without duplicates. */
struct compute_ct_move *compute_ct_moves(const struct compute_ct_doc *doc, size_t *ret_count);

/* True for a volume that storage-agent manages, false for a host path. */
bool compute_ct_move_is_volume(const struct compute_ct_move *move);

/* Decides which volumes to copy, and to which storages. Needs no data from the target. */
void compute_ct_move_plan(uint32_t vmid, const char *map, struct compute_ct_move *moves, size_t count,
                          struct atl_arena *arena, struct atl_errors *errors);

/* Status of a storage on the target, for the content type `rootdir`. */
struct compute_ct_move_storage {
    const char *storage;
    bool usable;
    const char *reason;         /* why it is unusable */
    const char *const *formats; /* NULL-terminated */
    uint64_t avail_bytes;       /* 0: unknown */
    const char *stream;         /* may be NULL */
    bool takes_snapshots;       /* as copies */
    bool packs_folders;         /* it receives a folder as an image */
};
struct compute_ct_move_target {
    const char *const *missing_bridges;
    size_t missing_count;
    bool running;          /* a guest with this id runs on the target */
    bool other_hypervisor; /* the target uses another container driver */
    const struct compute_ct_move_storage *storages;
    size_t storage_count;
};
/* Chooses the folders that must become images. */
void compute_ct_move_match_formats(struct compute_ct_move *moves, size_t count,
                                   const struct compute_ct_move_target *target);

/* Adds an error for each obstacle to the migration, with its device or parameter name. */
void compute_ct_move_check(const struct compute_ct_doc *doc, const struct compute_ct_move *moves,
                           size_t count, const struct compute_ct_move_target *target,
                           struct atl_errors *errors);

/* Lists the snapshots of a copied volume that need a transfer of their own; NULL-terminated. */
const char **compute_ct_move_snapshots(const struct compute_ct_doc *doc, const struct compute_ct_move *move);

/* Lists the bridges that the guest uses, without duplicates; NULL-terminated. */
const char **compute_ct_move_bridges(const struct compute_ct_doc *doc);

/* Prepares the file for the target: replaces the volume ids and sizes, and removes the lock. */
void compute_ct_move_rewrite(struct compute_ct_doc *doc, const struct compute_ct_move *moves, size_t count);

#endif
