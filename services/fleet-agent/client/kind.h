/* What a kind of fleet supplies, and the job in which its steps run. */
#ifndef FLEET_CLIENT_KIND_H
#define FLEET_CLIENT_KIND_H

#include "client/inventory.h"

/* The task that builds or removes one member. The record and the guest are read again before each step. */
struct fleet_job {
    struct atl_oneshot *call;
    const struct fleet_kind *kind;
    const Atoll__Fleet__V1__Fleet *settings;
    struct fleet_api owner;
    bool is_deleting; /* the whole fleet */
    uint32_t turn;
    struct fleet_member member;
    struct atl_guest_config config; /* of the guest; zero if it has none */
};

/*
 * A step may block, and must be repeatable. If it fails with a silence (fleet_is_silence()), a later job
 * repeats it. Any other error, also a time limit, is a failure of the member.
 */
typedef enum atl_code fleet_step_fn(struct fleet_job *job, struct atl_error *err);

/* Each function may be NULL. */
struct fleet_kind {
    const char *type;
    fleet_step_fn *configure; /* before the first start */
    fleet_step_fn *prepare;   /* once the guest runs */
    fleet_step_fn *drain;     /* before the guest is stopped and deleted; it may have failed, or not run */
    fleet_step_fn *forget;    /* after the guest is gone, or if it never existed */

    /* Sets is_serial, is_apart, is_held, is_urgent or a problem. The leader calls it in each pass, so it only
     * reads the cache. */
    void (*shape)(struct fleet_inventory *inventory, struct fleet *fleet);
    /* Runs every half minute in a process of its own. It may retire members. */
    enum atl_code (*inspect)(struct fleet_inventory *inventory, struct fleet *fleet, struct atl_error *err);
};

/* Stores the fields of the record that belong to the job. Errors: ATL_E_CANCELLED another job has the member.
 */
enum atl_code fleet_job_save(struct fleet_job *job, struct atl_error *err);
/* Reads the record, applies `change` and stores it, again after a conflict. It deletes the record if `change`
 * is NULL. */
enum atl_code fleet_job_change(struct fleet_job *job,
                               bool (*change)(Atoll__Fleet__V1__Record *record, const void *user),
                               const void *user, struct atl_error *err);
/* For long steps. Errors: ATL_E_CANCELLED the task was stopped, the phase has changed, or another job has the
 * member. */
enum atl_code fleet_job_check(const struct fleet_job *job, struct atl_error *err);

#endif
