/* The replication jobs in replication.cfg, and when they run. Pure; results live in the arena. */
#ifndef BACKUP_CORE_REPLICATION_JOBS_H
#define BACKUP_CORE_REPLICATION_JOBS_H

#include "atoll/replication/v1/replication.pb-c.h"
#include "pure/config/collection.h"
#include "pure/formats/calendar.h"

#define BACKUP_REPLICATION_CFG      "replication.cfg"
#define BACKUP_REPLICATION_SCHEDULE "*/15"

struct backup_replication_job {
    uint32_t vmid;
    uint32_t number;
    Atoll__Replication__V1__JobSection *section; /* id, target and settings are not NULL */
};

struct backup_replication_config {
    struct atl_objects file;             /* also has the sections that are not valid jobs */
    struct backup_replication_job *jobs; /* as read, sorted by guest and number */
    size_t count;
};

/* Splits "100-0". Returns false for other texts, and for a number with leading zeros. */
bool backup_replication_parse_id(const char *id, uint32_t *ret_vmid, uint32_t *ret_number);

/* Errors: ATL_E_STATE the file is not text. */
enum atl_code backup_replication_read(const char *text, size_t size, struct atl_arena *arena,
                                      struct backup_replication_config *ret_config, struct atl_error *err);
/* Returns NULL if there is no such job. */
struct backup_replication_job *backup_replication_find(const struct backup_replication_config *config,
                                                       const char *id);

/* guest_node: where the guest is. Errors: ATL_E_EXISTS; ATL_E_INVALID, with the parameter. */
enum atl_code backup_replication_add(struct backup_replication_config *config,
                                     const Atoll__Replication__V1__CreateJobRequest *params,
                                     const char *guest_node, struct atl_error *err);
/* Errors: ATL_E_CONFLICT another digest; ATL_E_INVALID, with the parameter. */
enum atl_code backup_replication_change(struct backup_replication_config *config,
                                        struct backup_replication_job *job,
                                        const Atoll__Replication__V1__UpdateJobRequest *params,
                                        struct atl_error *err);
void backup_replication_remove(struct backup_replication_config *config,
                               const struct backup_replication_job *job);

/*
 * Makes the job follow its guest, and returns whether it changed. A guest on the target reverses the job.
 * guest_node NULL: the guest was deleted, so the job is marked for removal.
 */
bool backup_replication_follow(struct backup_replication_job *job, const char *guest_node,
                               struct atl_arena *arena);

/* state: of the job, or NULL. Returns false if the job will not run. *ret_time may lie in the past. */
bool backup_replication_next(const struct backup_replication_job *job,
                             const Atoll__Replication__V1__JobState *state, int64_t now, atl_zone_fn *zone,
                             int64_t *ret_time);

/*
 * Returns how far the replica may lag before HA no longer starts the guest from it: four runs of the schedule
 * from `since` on, and at least an hour. Returns 0, which means no limit, if the schedule has no such runs.
 */
int64_t backup_replication_max_age_s(const struct backup_replication_job *job, int64_t since,
                                     atl_zone_fn *zone);

/* Records a run that has ended. error is borrowed; NULL means success. */
void backup_replication_record(Atoll__Replication__V1__JobState *state, int64_t started, double duration_s,
                               char *error);

#endif
