/*
 * Clones a VM or a container. The method has reserved the new id with a locked file, which the last step
 * replaces. So the source needs no journal, and the caller undoes a failure by removing the new guest.
 */
#ifndef COMPUTE_OPERATION_CLONE_H
#define COMPUTE_OPERATION_CLONE_H

#include "guest/task_volumes.h"

struct compute_clone;
typedef enum atl_code compute_clone_step_fn(struct compute_clone *clone, struct atl_error *err);

struct compute_clone_volume {
    const char *name; /* of the setting; NULL ends a list */
    char *volid;
    void *setting; /* for the kind */
    bool stays;    /* the clone uses this volume itself, such as an ISO image */
};

struct compute_clone_hooks {
    compute_clone_step_fn *hold_source; /* makes the new settings, and keeps the source from changing */
    struct compute_clone_volume *(*volumes)(struct compute_clone *clone); /* of the new settings */
    /* The target node cannot reach a storage, and `cause` says which. NULL: the clone fails. */
    enum atl_code (*use_replica)(struct compute_clone *clone, const struct atl_error *cause,
                                 struct atl_error *err);
    compute_clone_step_fn *begin_copies; /* may be NULL */
    /* Adds the purpose to the request, links or copies the volume, and puts it into the new settings. */
    enum atl_code (*add_volume)(struct compute_clone *clone, const struct compute_clone_volume *volume,
                                Atoll__Storage__V1__CopyVolumeRequest *request, struct atl_error *err);
    /* Makes sure that the copies belong to one moment, and writes the text of the new file. */
    enum atl_code (*complete)(struct compute_clone *clone, struct atl_buf *text, struct atl_error *err);
};

/* Each kind embeds it as its first member. Pointers are borrowed. */
struct compute_clone {
    const struct compute_clone_hooks *hooks;
    struct compute_guest_task *guest; /* the new one */
    const char *target;               /* NULL: this node */
    char *snapname, *storage;         /* each may be NULL */
    uint64_t limit_kib_s;

    bool may_exist; /* even after an error, the new file may have been written */
};

enum atl_code compute_clone_run(struct compute_clone *clone, struct atl_error *err);
/* Errors: ATL_E_STATE the target node does not share the storage of the clone's volume. */
enum atl_code compute_clone_check_shared(struct compute_clone *clone,
                                         const struct compute_clone_volume *volume, struct atl_error *err);

#endif
