/*
 * Moves a guest into the bin, for task workers (decision 0055). These functions block.
 *
 * One transaction replaces the guest's file with a placeholder and writes the record. From then on, each
 * interruption of a deletion or of a restore ends with compute_bin_settle(), which needs only the record.
 */
#ifndef COMPUTE_GUEST_TASK_BIN_H
#define COMPUTE_GUEST_TASK_BIN_H

#include "atoll/storage/v1/bin.pb-c.h"
#include "core/bin/text.h"
#include "guest/task.h"
#include "tree/bin.h"

struct compute_bin_deletion {
    const char *name; /* may be NULL */
    const char *lock; /* may be NULL */
    const char *const *volumes;
    size_t volume_count;
    bool is_for_good;
    bool takes_unreferenced;
    bool purges;
    bool is_rewritten; /* for compute_bin_foresee(): a restore writes as much again beside the volumes */
    bool is_copied;    /* for the same: the volumes stay, and the bin gets copies of them */
    bool needs_all_storages; /* for the same: it fails for an inactive storage, as the deletion does */
};

/*
 * Deletes the guest, whose file the caller has read, if the bin keeps it. Otherwise it changes nothing, and
 * leaves *ret_is_kept false. Errors: ATL_E_STATE the storage of a volume cannot be read now.
 */
enum atl_code compute_bin_delete(struct compute_guest_task *guest,
                                 const struct compute_bin_deletion *deletion, bool *ret_is_kept,
                                 struct atl_error *err);

/* Returns the line for compute_guest_retire() of a guest that skips the bin. Call it before it leaves its
 * jobs. */
char *compute_bin_describe_former(const struct compute_guest_task *guest, bool purges);

/* What compute_bin_delete() would decide. Everything lives in the guest's arena. */
struct compute_bin_verdict {
    enum atl_bin_fate fate; /* of the guest */
    int64_t expires;
    const char *const *volids; /* its own volumes, each once */
    const Atoll__Bin__V1__VolumeFacts *const *facts;
    size_t count;
};
/* Changes nothing. It examines the volumes also if the bin is off. */
enum atl_code compute_bin_foresee(struct compute_guest_task *guest,
                                  const struct compute_bin_deletion *deletion,
                                  struct compute_bin_verdict *ret_verdict, struct atl_error *err);

/* The volumes that a guest is about to lose. */
struct compute_bin_drop {
    const char *const *volumes;
    size_t volume_count;
    const char *before;   /* the file that names them; may be NULL */
    const char *setting;  /* where they were attached, if there is no such file */
    bool is_replaced;     /* another guest takes the id: one entry keeps the file and all volumes */
    const char *name;     /* of a replaced guest; may be NULL */
    const char *snapshot; /* a rollback to this snapshot replaces the guest's state; may be NULL */
    const struct compute_bin_copy *copies; /* with `snapshot`: one for each of the volumes */
    const char *const *changed;            /* with `snapshot`: the volumes that the rollback changes */
    size_t changed_count;
};
/*
 * Records the volumes that the bin keeps, before the guest's file stops naming them. From then on, their
 * removal does nothing. compute_bin_collect(), or else the agent, moves those that the file no longer names
 * into the bin.
 */
enum atl_code compute_bin_announce(struct compute_guest_task *guest, const struct compute_bin_drop *drop,
                                   struct atl_bin *ret_entries, struct atl_error *err);
/* Only warns of a failure. */
void compute_bin_collect(struct compute_guest_task *guest, const struct atl_bin *entries);

/* Removes the oldest states from before the guest's rollbacks; see atl_bin_find_surplus_state(). Only warns.
 */
void compute_bin_limit_states(struct compute_guest_task *guest);
/* Adds the state that a new one would displace to the preview. */
enum atl_code compute_bin_foresee_surplus(struct compute_guest_task *guest, struct atl_error *err);

/* task_bin_return.c. Marks the record as on its way back to this guest. It does not block. */
void compute_bin_begin_return(Atoll__Bin__V1__Record *record, const char *node, uint32_t vmid,
                              struct atl_arena *arena);
/* Gives each volume a free name among those of the guest. Write the record before the next step. */
enum atl_code compute_bin_find_places(struct compute_guest_task *guest, const struct atl_bin_entry *entry,
                                      struct atl_error *err);
enum atl_code compute_bin_move_volumes_out(struct compute_guest_task *guest,
                                           const struct atl_bin_entry *entry, struct atl_error *err);
/* Returns the guest's file with these names, and warns of all that it lacks. config: the entry's file, with
 * new addresses where they were taken. */
const char *compute_bin_compose_file(const struct compute_guest_task *guest,
                                     const Atoll__Bin__V1__Record *record, const char *config);

/* Returns the guest of an entry in transit. Its file is not read yet. */
struct compute_guest_task compute_bin_guest_of(struct atl_task *task, const Atoll__Bin__V1__Record *record,
                                               struct atl_arena *arena);
/* Reads the guest's file. Errors: ATL_E_ABSENT it is missing, or is not the entry's placeholder. */
enum atl_code compute_bin_read_placeholder(struct compute_guest_task *guest,
                                           const struct atl_bin_entry *entry, struct atl_error *err);
/* Writes the record, and the guest's file unless `text` is NULL. Errors: ATL_E_CONFLICT one has changed. */
enum atl_code compute_bin_write(struct compute_guest_task *guest, struct atl_bin_entry *entry,
                                const char *text, struct atl_error *err);
/* Moves all volumes of an entry in the state "moving" into the bin, and deletes its placeholder. */
enum atl_code compute_bin_settle(struct compute_guest_task *guest, struct atl_bin_entry *entry,
                                 struct atl_error *err);

/* Calls a method of BinVolumes once storage-agent has seen this revision. It waits for a restart of that
 * agent. */
enum atl_code compute_bin_call_storage(struct compute_guest_task *guest, const struct atl_rpc *rpc,
                                       const ProtobufCMessage *input, struct atl_revision revision,
                                       const ProtobufCMessage **ret_output, struct atl_error *err);
/* Returns a file of the tree, or "" if it is missing. */
enum atl_code compute_bin_read_text(const struct compute_guest_task *guest, const char *path,
                                    const char **ret_text, struct atl_error *err);

#endif
