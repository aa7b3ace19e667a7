/*
 * The one loop that starts the repairs of interrupted operations (decision 0062).
 *
 * The loop looks at a guest when the agent starts, when a task of the guest fails, when its file has a lock,
 * and when a module asks for it. Each finder then says whether the guest has an unfinished operation of its
 * kind, and which task would settle it. A finder only reads; core/guest/repairs.h decides when that task
 * starts.
 */
#ifndef COMPUTE_GUEST_REPAIRS_H
#define COMPUTE_GUEST_REPAIRS_H

#include "guest/guest.h"
#include "guest/guest_info.h"

/* What the loop knows about one guest. Everything is borrowed for the call of a finder. */
struct compute_survey {
    struct compute_agent *compute;
    struct atl_arena *arena;
    uint32_t vmid;                         /* 0: work that belongs to no guest */
    const char *id;                        /* the same as a text */
    const struct compute_guest_kind *kind; /* NULL: this node has no such guest */
    const struct atl_file *file;
    const char *lock;
    struct atl_revision locked_since;  /* the file has had a lock at least since this revision */
    atl_ns rested;                     /* the time for which the file has not changed */
    const struct atl_task_info *tasks; /* of the guest, newest first; without those that only wait or watch */
    size_t task_count;
    bool has_active_task;
    bool is_unsettled; /* an earlier finder has found an operation, living or not */
};

struct compute_repair {
    const char *operation; /* for users: "rollback" */
    const char *origin;    /* the interrupted task, or another text that changes with each new case */
    const char *type; /* of the task; NULL: the loop deletes the guest's file, which is only a reservation */
    const ProtobufCMessage *spec;
    struct atl_tasks *spool; /* NULL: that of the listed tasks */
};

enum compute_finding {
    COMPUTE_FOUND_NOTHING,
    COMPUTE_FOUND_LIVING,     /* an operation that may still end by itself; the loop looks again */
    COMPUTE_FOUND_UNFINISHED, /* *ret_repair settles it */
};
typedef enum compute_finding compute_finder_fn(void *self, const struct compute_survey *survey,
                                               struct compute_repair *ret_repair);

/* The order in which the repairs of one guest run. */
enum compute_finder {
    COMPUTE_FINDER_CAPTURE, /* first, because the guest may be frozen */
    COMPUTE_FINDER_VM_CREATION,
    COMPUTE_FINDER_CT_CREATION,
    COMPUTE_FINDER_VM_MIGRATION,
    COMPUTE_FINDER_CT_MIGRATION,
    COMPUTE_FINDER_VM_OPERATION,
    COMPUTE_FINDER_CT_OPERATION,
    COMPUTE_FINDER_VM_CHANGE,
    COMPUTE_FINDER_BIN, /* after the operations, because their repair may bring the old volumes back */
    COMPUTE_FINDER_ADOPTION,
    COMPUTE_FINDER_TEST_RESTORE,
    COMPUTE_FINDERS
};

/* Open it before the modules, and close it after the spool. Never returns NULL. */
struct compute_repairs *compute_repairs_open(struct compute_agent *compute);
void compute_repairs_close(struct compute_repairs **repairs);

void compute_repairs_add_finder(struct compute_agent *compute, enum compute_finder place,
                                compute_finder_fn *fn, void *self);
/* Makes the loop look at each guest of this table that has a lock. */
void compute_repairs_follow(struct compute_agent *compute, const struct compute_guest_kind *kind,
                            struct compute_guest_info_table *infos);
/* Makes the loop look at this guest soon. */
void compute_repairs_watch(struct compute_agent *compute, uint32_t vmid);
/* Call it for each task that ends, in any spool, and before the modules learn of it. */
void compute_repairs_task_ended(struct compute_agent *compute, const struct atl_task_info *info);
/* Returns whether the loop has looked at all guests once. Until then, no lock counts as stale. */
bool compute_repairs_have_begun(const struct compute_agent *compute);

/* --- for finders --- */

/* Returns whether the guest has had another task since this one ended. A clean-up counts unless it has
 * failed. */
bool compute_survey_has_moved_on(const struct compute_survey *survey, const struct atl_task_info *task);
/* Returns the revision of the guest's file as a text, for an `origin`. */
const char *compute_survey_revision(const struct compute_survey *survey);

#endif
