/* One run of a recovery plan. Its state is in the tree, so any node can repeat a run that was interrupted. */
#ifndef SITE_RECOVERY_RUN_H
#define SITE_RECOVERY_RUN_H

#include "core/recovery/guard.h"
#include "core/recovery/history.h"
#include "pure/codec/preview.h"
#include "worker/api.h"

#define SITE_PLAN_FOLDER ".state/recovery/%s/"

constexpr int SITE_REPORTS_KEPT = 20;

/* One guest in a run. Its texts are in the arena of the call. */
struct site_guest_run {
    Atoll__Recovery__V1__Member *member;
    Atoll__Recovery__V1__GuestReport *report;
    const Atoll__Recovery__V1__Group *group; /* NULL: none */
    int rank;                                /* the index of that group, or SITE_LAST_GROUP */
    unsigned int steps;                      /* those that are left */

    struct site_guest source, target;
    bool is_new;   /* the target lacked it before this run */
    bool has_copy; /* the target has a guest that the plan may overwrite */
    struct site_devices devices;
    struct site_devices old_mounts; /* those that the guest gets back from the one that it overwrites */
    struct site_mapping mapping;
    const char *backup;      /* its volume at the target */
    int64_t backup_time;     /* its time */
    const char *remedy;      /* for a restore that fails; may be NULL */
    const char *pool;        /* at the target; may be NULL */
    const char *target_pool; /* the present one of the guest there; may be NULL */
    const char *copied;      /* the backup that the copy equals, or NULL */
    const char *backup_task; /* of the last backup */
    const char *live_task;   /* of a live restore */
    int64_t down_since;
    struct atl_list lost_snapshots; /* of the guest that the run overwrites */

    /* The current step. */
    unsigned int turn; /* how often its function has run */
    bool goes_on;      /* the function sets this to run again */
    const struct site_api *task_api;
    const char *task; /* the function runs again when it has ended */
    double task_done;
    atl_ns began;
    atl_ns next_turn;
    int64_t check_pid;
};

struct site_run {
    struct atl_oneshot *call;
    const Atoll__Recovery__V1__Plan *plan;
    enum site_verb verb;
    const Atoll__Recovery__V1__RecoverRequest *options; /* never NULL */
    bool may_delete_snapshots;
    bool wants_fresh_backups;
    const char *only_guests;     /* NULL: all */
    struct atl_preview *preview; /* with it, the run ends after its survey, and writes nothing */

    struct atl_arena scratch; /* emptied between two turns */
    struct site_api here, there;
    bool site_is_atoll;      /* site_run_read_site() sets it */
    bool skips_start_checks; /* they are costly, so a periodic check repeats them only after a failure */
    const char *standby_tag;
    const char *write_storage; /* the source backs up to it */
    const char *read_storage;  /* the target restores from it */
    const char *site_storage;  /* the one of them that belongs to the other site */

    struct atl_file state_file;
    Atoll__Recovery__V1__State *state;
    bool has_lost_state; /* a save has failed, so the run must end */
    Atoll__Recovery__V1__Report *report;
    size_t note_capacity;
    size_t difference_capacity;
    struct site_needs needs; /* what the guests have at the source of the run */
    bool report_has_changed;

    struct site_guest_run *guest_runs; /* in the order of their start */
    size_t count;
    size_t step_count;        /* of all guests, for the progress */
    struct atl_list networks; /* of a rehearsal; each gets a bridge */
};

/* --- state.c --- */

#define SITE_RUN_AT_EXIT ATL_CLEANUP(site_run_done)
/* Reads the plan and its state into a zeroed run. Errors: ATL_E_ABSENT. */
enum atl_code site_run_open(struct site_run *run, struct atl_oneshot *call, const char *plan,
                            struct atl_error *err);
void site_run_done(struct site_run *run);
/* Returns the type of the task that works on the plan, or NULL. */
const char *site_run_find_owner(struct site_run *run);
/* Fails as site_run_claim() would, without waiting. Errors: ATL_E_CONFLICT. */
enum atl_code site_run_check_owner(struct site_run *run, struct atl_error *err);
/* Makes this task the owner. Errors: ATL_E_CONFLICT another run lasts. */
enum atl_code site_run_claim(struct site_run *run, struct atl_error *err);
/* Errors: ATL_E_CONFLICT another task has taken the plan over, so this one must not act any more. */
enum atl_code site_run_save(struct site_run *run, struct atl_error *err);
/* True if a guest is here, or on its way. */
bool site_run_has_moved(const struct site_run *run);

/* Returns NULL if there is no such report. */
Atoll__Recovery__V1__Report *site_report_read(struct site_run *run, uint32_t number);
void site_report_write(struct site_run *run);
ATL_PRINTF(2, 3) void site_report_note(struct site_run *run, const char *format, ...);
/* Adds a note that also causes a warning. Its text must stay the same while its cause lasts. */
ATL_PRINTF(2, 3) void site_report_difference(struct site_run *run, const char *format, ...);
/* Ends the run for this guest. */
void site_guest_run_fail(struct site_run *run, struct site_guest_run *guest_run, const char *text);

/* --- members.c, needs.c and carry.c --- */

/* vmid: its id at the site. Returns NULL if the plan has no such guest. */
const Atoll__Recovery__V1__Member *site_run_find_member(const struct site_run *run, uint32_t vmid);
/* Reads the guests and what they need from the site. Without an answer, the plan keeps what it knows. */
enum atl_code site_members_refresh(struct site_run *run, struct atl_error *err);
/* Returns the guests of an index that a plan could take. */
struct site_members site_members_read(const struct atl_map *guests, struct atl_arena *arena);
/* Reads what the guests at one site need. guests: its index. The result is in the arena of the call. */
enum atl_code site_needs_collect(struct site_run *run, const struct site_api *api,
                                 const struct atl_map *guests, struct site_needs *ret_needs,
                                 struct atl_error *err);
/*
 * Sets run->needs, and reports each difference that the run would leave at its target. Fails the guests that
 * would lose their firewall there, or join the pool of other users.
 */
enum atl_code site_needs_compare(struct site_run *run, struct atl_error *err);
/* Creates the objects that the target lacks, and updates those of the plan. A failure of one becomes a note.
 */
enum atl_code site_needs_carry(struct site_run *run, struct atl_error *err);
/* Renames the pools in the guest's own rules by pool-map. Call it only right after a restore. */
enum atl_code site_needs_map_rules(struct site_run *run, const struct site_guest *guest,
                                   struct atl_error *err);
/* Gives a guest that has arrived its pool and its permissions. A failure becomes a note. */
void site_needs_attach(struct site_run *run, const struct site_guest_run *guest_run);

/* --- claims.c --- */

/* Reports the guests that run at both sites, and the old guests without a lock. */
void site_claims_review(struct site_run *run);
/* Adds the guests that are here to the claims, in the transaction that removes their plan. */
enum atl_code site_claims_take_over(struct site_run *run, struct atl_txn *txn, struct atl_error *err);

/* --- setup.c --- */

/* Creates the stores, storages, key and jobs of a new plan, and names the sync job in it. It can be repeated.
 */
enum atl_code site_setup_create(struct site_run *run, const Atoll__Recovery__V1__CreateRequest *in,
                                struct atl_error *err);

/* --- survey.c --- */

/* Lists the guests of the run, with their steps. */
void site_run_list_guest_runs(struct site_run *run);
/* Finds the backup and the node of each guest, or fails that guest. It changes nothing. */
enum atl_code site_run_survey(struct site_run *run, struct atl_error *err);
/* True if the steps that are left overwrite a guest at the target. */
bool site_guest_run_overwrites(const struct site_guest_run *guest_run);
/* Returns the configuration in the guest's backup, and its text. ret_file may be NULL. */
enum atl_code site_guest_run_read_backup(const struct site_guest_run *guest_run, const char *node,
                                         struct site_guest_settings *ret_settings, const char **ret_file,
                                         struct atl_error *err);

/* --- driver.c --- */

/* A step is over when its function returns without site_guest_run_await() or `goes_on`. */
typedef enum atl_code site_step_fn(struct site_run *run, struct site_guest_run *guest_run,
                                   struct atl_error *err);
/* Lets the step go on when the task has ended. upid may be NULL, which fails the step. */
void site_guest_run_await(struct site_guest_run *guest_run, const struct site_api *api, const char *upid);

constexpr int SITE_ALL_GROUPS = -1;
/* Takes the guests of a group through their steps up to `last`. Only a stop of the task is an error. */
enum atl_code site_run_advance(struct site_run *run, int group, enum site_step last, struct atl_error *err);

/* --- source.c, target.c, checks.c and rehearsal.c --- */

site_step_fn site_step_rescue, site_step_backup_ahead, site_step_stop, site_step_backup, site_step_lock,
    site_step_switch;
site_step_fn site_step_restore, site_step_live_restore, site_step_release, site_step_start, site_step_finish;
site_step_fn site_step_verify, site_step_isolate;

/* Backs up all guests that are at the site. */
enum atl_code site_run_back_up(struct site_run *run, struct atl_error *err);
/* Backs up the guests that this run has brought back, under their own ids. A failure becomes a note. */
void site_run_back_up_returned(struct site_run *run);
/* Finds the old guest at a site that was lost. Its node is NULL if the site no longer has it. */
enum atl_code site_member_find_old(struct site_run *run, const Atoll__Recovery__V1__Member *member,
                                   const struct atl_map *guests, struct site_guest *ret_old,
                                   struct atl_error *err);
/* Stops and locks that guest. The caller saves the member. guests: the index of the site. */
enum atl_code site_member_fence(struct site_run *run, Atoll__Recovery__V1__Member *member,
                                const struct atl_map *guests, struct atl_error *err);

/* Creates the closed bridges. */
enum atl_code site_rehearsal_begin(struct site_run *run, struct atl_error *err);
/* Returns the setting of an interface on its closed bridge. */
const char *site_rehearsal_network(struct site_run *run, const struct site_device *device);
const char *site_rehearsal_tag(struct site_run *run);
/* Removes the copies and bridges, also those of an earlier run. */
enum atl_code site_rehearsal_remove(struct site_run *run, struct atl_error *err);

/* --- way_back.c and mounts.c --- */

/* Leads the storages of a return to the plan's namespace. Where they cannot have one, it adds a note. */
enum atl_code site_way_back_open(struct site_run *run, struct atl_error *err);
/* Removes the storages of that namespace, also those of an earlier run. */
enum atl_code site_way_back_close(struct site_run *run, struct atl_error *err);
/* Attaches guest_run->old_mounts. Call it only right after a restore, which has left them unused. */
enum atl_code site_guest_run_attach_old(const struct site_guest_run *guest_run, struct atl_error *err);

/* --- guests.c --- */

/* Lists the tasks of a guest. source: "active" or "all". type may be NULL. */
enum atl_code site_guest_list_tasks(const struct site_guest *guest, const char *source, const char *type,
                                    const Atoll__Task__V1__ListReply **ret_tasks, struct atl_error *err);
/* Reads the file of a guest of this cluster from the tree. */
enum atl_code site_guest_read_file(const struct site_guest *guest, struct atl_file *ret_file,
                                   struct atl_error *err);
/* Finds a task that works on the guest. *ret_upid is NULL if there is none. */
enum atl_code site_guest_find_task(const struct site_guest *guest, const char **ret_upid,
                                   struct atl_error *err);
/* Waits until there is none, such as one that an interrupted run has left. */
enum atl_code site_guest_wait_idle(const struct site_guest *guest, struct atl_error *err);
/* Locks a stopped guest, and marks it as a copy of the plan. */
enum atl_code site_guest_hold(struct site_run *run, const struct site_guest *guest, struct atl_error *err);
/* Removes that lock, and returns the tags. ret_tags may be NULL. Errors: ATL_E_CONFLICT the guest has another
 * lock. */
enum atl_code site_guest_unlock(struct site_run *run, const struct site_guest *guest, const char **ret_tags,
                                struct atl_error *err);
/* Returns the state that HA wants for the guest, or "" if it has no resource. */
enum atl_code site_guest_read_ha(const struct site_guest *guest, const char **ret_state,
                                 struct atl_error *err);
/* Creates the resource if it is missing, except for the state "ignored". */
enum atl_code site_guest_set_ha(const struct site_guest *guest, const char *state, struct atl_error *err);

/* --- storages.c --- */

enum atl_code site_storage_read(const struct site_api *api, const char *storage,
                                const Atoll__Storage__V1__Config **ret_config, struct atl_error *err);
/* Lists the backups on a storage. vmid 0: those of all guests. ret_backups may be NULL. */
enum atl_code site_storage_list_backups(const struct site_api *api, const char *node, const char *storage,
                                        uint32_t vmid,
                                        const Atoll__Storage__V1__ListContentReply **ret_backups,
                                        struct atl_error *err);

/* --- sync.c; these do nothing for a plan without a sync job --- */

/* For a return, sets the storage that leads to the other site's store. Errors: ATL_E_ABSENT. */
enum atl_code site_sync_check(struct site_run *run, struct atl_error *err);
enum atl_code site_sync_pull(struct site_run *run, struct atl_error *err);
/* Returns a text if the job fills another namespace than the plan reads, and otherwise NULL. */
const char *site_sync_find_mismatch(struct site_run *run);
/* Reports a job that fails, has no schedule, or fills another namespace than the plan reads. */
void site_sync_review(struct site_run *run);
/* Returns the schedule of the job, or NULL. */
enum atl_code site_sync_read_schedule(struct site_run *run, const char **ret_schedule, struct atl_error *err);
enum atl_code site_sync_pause(struct site_run *run, struct atl_error *err);
/* Gives the job its schedule back, and does not save the state. */
enum atl_code site_sync_resume(struct site_run *run, struct atl_error *err);
/* If the plan's storage leads to a bucket that one of the hosts has attached, reads its newest backups. */
enum atl_code site_sync_refresh(struct site_run *run, const struct site_hosts *hosts, struct atl_error *err);

/* --- preview.c --- */

/* Adds what the run would do after its survey. */
enum atl_code site_preview_run(struct site_run *run, struct atl_error *err);
/* Answers the preview of the plan's deletion. */
enum atl_code site_preview_deletion(struct atl_oneshot *call, const char *plan, struct atl_error *err);

/* --- verbs.c --- */

/* Returns the index of the site. */
enum atl_code site_run_read_site(struct site_run *run, struct atl_map *ret_guests, struct atl_error *err);
/* Stops and locks all old guests that need it. Fails if the site does not answer. */
enum atl_code site_run_fence(struct site_run *run, struct atl_error *err);
/* Does the work of run->verb, and writes its report. Outside a task, only a check is possible. */
enum atl_code site_run_perform(struct site_run *run, struct atl_error *err);
/* Answers the preview of a move, a recovery or a return. */
enum atl_code site_run_answer_preview(struct site_run *run, struct atl_error *err);

#endif
