/* The volumes in a container's file, and the rules for snapshots, clones, templates and moves. Pure. */
#ifndef COMPUTE_CORE_CT_SLOTS_H
#define COMPUTE_CORE_CT_SLOTS_H

#include "atoll/lxc/v1/volumes.pb-c.h"
#include "core/ct/doc.h"
#include "core/guest/snapshots.h"

/* A setting that names a volume of a storage. */
struct compute_ct_slot {
    const char *name; /* "rootfs", "mp0", "unused0"; NULL ends a list */
    char **volume;    /* points into the configuration */
    char **size;      /* likewise; NULL for an unused volume */
    bool repeated;    /* an earlier slot has the same volume */
};

/* List the slots, in the arena. Paths of the host are left out. _mounted() also leaves out unusedN. */
struct compute_ct_slot *compute_ct_slots(const Atoll__Lxc__V1__Config *config, struct atl_arena *arena);
struct compute_ct_slot *compute_ct_slots_mounted(const Atoll__Lxc__V1__Config *config,
                                                 struct atl_arena *arena);
/* Returns the volume of a slot, or NULL. */
char *compute_ct_slot_volume(const struct compute_ct_doc *doc, const char *name);

/* True if a current or pending mount of the volume has the option `quota`, which a folder lacks. */
bool compute_ct_volume_needs_image(const struct compute_ct_doc *doc, const char *volume);

/* Lists the volumes that any section names, NULL-terminated and without repetitions. */
char **compute_ct_doc_volumes(const struct compute_ct_doc *doc, size_t *ret_count);
/* Returns the first snapshot that has the volume, or NULL. */
const char *compute_ct_snapshot_of_volume(const struct compute_ct_doc *doc, const char *volume);
/* Replaces a volume id in the current and the pending settings. */
void compute_ct_replace_volume(struct compute_ct_doc *doc, const char *volume, const char *replacement);

/* The view is valid as long as doc stays at its address. */
struct compute_snapshots compute_ct_snapshots(struct compute_ct_doc *doc);
/* Both turn the container's volumes that lose their last mount point into unused volumes. */
void compute_ct_roll_back(struct compute_ct_doc *doc, const char *name);
void compute_ct_remove_snapshot(struct compute_ct_doc *doc, const char *name, uint32_t vmid);

/*
 * The methods run these checks for a quick answer, and the tasks repeat them. Each refuses a locked
 * container. Errors: ATL_E_STATE; ATL_E_INVALID with the parameter; those of core/guest/snapshots.h.
 */
enum atl_code compute_ct_check_snapshot(struct compute_ct_doc *doc, uint32_t vmid, const char *name,
                                        struct atl_error *err);
/* complete: refuse a snapshot that has a `snapstate`. */
enum atl_code compute_ct_check_has_snapshot(struct compute_ct_doc *doc, const char *name, bool complete,
                                            struct atl_error *err);
enum atl_code compute_ct_check_template(struct compute_ct_doc *doc, uint32_t vmid, bool running,
                                        struct atl_error *err);
/* target: the container of `target-vmid`, or NULL. */
enum atl_code compute_ct_check_move(const struct compute_ct_doc *doc, const struct compute_ct_doc *target,
                                    const Atoll__Lxc__V1__MoveVolumeRequest *request, bool running,
                                    struct atl_error *err);

/*
 * Builds the file of a clone in the arena of `source`. It still names the original volumes and has no MAC
 * addresses. A lock refuses only a clone of the current state.
 */
enum atl_code compute_ct_clone_doc(struct compute_ct_doc *source, const Atoll__Lxc__V1__CloneRequest *request,
                                   bool running, struct compute_ct_doc *ret_clone, struct atl_error *err);

/*
 * Removes the slot `name` and gives its volume, which is now called `volume`, to target as `target_name`. For
 * a running target, a mount point becomes pending. If the slot is occupied, the volume becomes unused.
 */
void compute_ct_give_volume(struct compute_ct_doc *doc, const char *name, struct compute_ct_doc *target,
                            const char *target_name, const char *volume, bool target_running);

/* Checks that a restore or a creation may replace a container. Errors: ATL_E_STATE. */
enum atl_code compute_ct_check_replace(const struct compute_ct_doc *doc, uint32_t vmid, bool running,
                                       bool passes_lock, struct atl_error *err);

#endif
