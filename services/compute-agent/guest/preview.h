/* The parts of previews (task/preview.h) that VMs and containers share. */
#ifndef COMPUTE_GUEST_PREVIEW_H
#define COMPUTE_GUEST_PREVIEW_H

#include "compute.h"
#include "core/guest/reverts.h"
#include "core/guest/snapshots.h"
#include "guest/task_bin.h"
#include "task/preview.h" /* IWYU pragma: export */

/* For the agent. Answers the preview of a stop or a shutdown that nothing refuses. */
void compute_preview_reply_stop(const struct compute_agent *compute, struct atl_request *request,
                                const struct compute_guest_kind *kind, uint32_t vmid);

/* --- for workers (task_preview.c). These functions block. --- */

/* Adds a change that needs only the guest's id, such as "stop". */
void compute_preview_add_change(const struct compute_guest_task *guest, const char *code);

/* A guest that is deleted or replaced. Its file has been read. */
struct compute_preview_loss {
    struct compute_bin_deletion deletion; /* has the volumes that go */
    struct compute_snapshots snapshots;
    bool runs;
    bool is_replaced;
    const char *cause; /* why the bin is not even asked; may be NULL */
};
/* Says what the bin keeps, what backups have, and what is lost. */
enum atl_code compute_preview_add_loss(struct compute_guest_task *guest,
                                       const struct compute_preview_loss *loss, struct atl_error *err);

/* The same for a restore, with its changes. rules: the firewall's file in the backup; may be NULL. */
enum atl_code compute_preview_add_restore(struct compute_guest_task *guest,
                                          const struct compute_preview_loss *loss,
                                          const struct compute_reverts *reverts, const char *rules,
                                          bool starts, struct atl_error *err);

/* The same for volumes that a guest loses by a change of its settings. deletion: has only the volumes. */
enum atl_code compute_preview_add_drop(struct compute_guest_task *guest,
                                       const struct compute_preview_loss *loss, struct atl_error *err);

/* --- the search in backups (task_preview_backups.c) --- */

struct compute_saved_guest {
    int64_t time;   /* of the newest backup that can be read; 0: none */
    int64_t *times; /* for each volume, of the newest backup that has it; 0: none */
};
/* Compares the volumes with the guest's newest backups. The preview names what cannot be read. */
struct compute_saved_guest compute_preview_search_backups(struct compute_guest_task *guest,
                                                          const char *const *volumes, size_t count);

#endif
