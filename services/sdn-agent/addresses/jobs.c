/* Runs the work on outside servers in a thread pool, and retries it. A server gets one request at a time. */
#include <stdlib.h>
#include <string.h>

#include "addresses/state.h"
#include "io/log.h"
#include "pure/base/backoff.h"
#include "pure/base/fnv.h"

constexpr atl_ns FIRST_RETRY = ATL_SECOND;
constexpr atl_ns LONGEST_RETRY = 64 * ATL_SECOND;
constexpr atl_ns FOREIGN_TIME = 60 * ATL_SECOND;
constexpr int THREADS = 4;
constexpr int FOREIGN_MAX = 1 << 17;

struct sdn_address_job *sdn_address_job_find(const struct sdn_addresses *addresses, const char *path)
{
    struct sdn_address_job *job = addresses->jobs;
    while (job != NULL && strcmp(job->path, path) != 0)
        job = job->next;
    return job;
}

static void keep_foreign(struct sdn_addresses *addresses, const struct sdn_reservations *found)
{
    struct atl_arena *arena = &addresses->foreign_arena;
    struct sdn_reservations *foreign = &addresses->foreign;
    const struct sdn_reservations *own = sdn_addresses_reservations(addresses);
    if (found->count == 0)
        return;
    const char *zone = atl_arena_strdup(arena, found->items[0].zone);
    for (size_t i = 0; i < found->count && (i == 0 || foreign->count < FOREIGN_MAX); i++) {
        const struct sdn_reservation entry = sdn_reservation_of(zone, &found->items[i].address);
        if (i == 0 || sdn_reservations_find(own, zone, &entry.address) == NULL) /* the first was refused */
            sdn_reservations_add(foreign, &entry, arena);
    }
    sdn_reservations_index(foreign, arena);
    if (addresses->foreign_until <= atl_clock_monotonic())
        addresses->foreign_until = atl_clock_monotonic() + FOREIGN_TIME;
}

static void note_failure(struct sdn_address_job *job, const struct atl_error *error)
{
    if (strcmp(error->text, job->error.text) != 0)
        atl_log(ATL_WARNING, "address-failed", "%s: %s", job->path + strlen(SDN_ADDRESSES_FOLDER),
                error->text);
    job->error = *error;
    job->failed_at = atl_clock_monotonic();
    job->retry_at = job->failed_at + atl_backoff(FIRST_RETRY, job->failures++, LONGEST_RETRY);
}

static void run_job(struct atl_pool_job *pool_job)
{
    sdn_address_attempt_run(((struct sdn_address_job *)pool_job)->attempt);
}

static void on_job_done(struct atl_pool_job *pool_job)
{
    struct sdn_address_job *job = (struct sdn_address_job *)pool_job;
    const struct sdn_reservations *foreign = NULL;
    const struct atl_error *error = sdn_address_attempt_result(job->attempt, &foreign);
    job->is_running = false;
    job->has_succeeded = error->code == ATL_OK;
    if (!job->addresses->is_closing && !job->has_succeeded) {
        note_failure(job, error);
        keep_foreign(job->addresses, foreign);
    }
    sdn_address_attempt_free(&job->attempt);
    job->addresses->is_outdated = true;
    sdn_addresses_schedule(job->addresses, 0);
}

/* Claims have a lane of their own, because guests wait for them. */
static uint32_t lane_of(const struct sdn_address_change *change, struct atl_arena *arena)
{
    const struct sdn_reservation *own = change->before;
    const bool uses_dns = (change->work & (SDN_PUBLISH | SDN_UNPUBLISH)) != 0;
    const char *lane = uses_dns ? atl_arena_format(arena, "%s %s", own->dns, own->reversedns)
                                : atl_arena_format(arena, "%s/%d", own->ipam, own->state == SDN_CLAIMED);
    return (uint32_t)atl_fnv64_text(ATL_FNV64_INIT, lane);
}

static void start_job(struct sdn_address_job *job, const struct sdn_address_change *change, uint32_t lane)
{
    struct sdn_addresses *addresses = job->addresses;
    struct atl_error error = {0};
    size_t running = 0;
    for (const struct sdn_address_job *other = addresses->jobs; other != NULL; other = other->next) {
        running += other->is_running;
        if (running == THREADS || (other->is_running && other->lane == lane))
            return; /* the end of that job causes a new plan */
    }
    if (addresses->pool == NULL)
        addresses->pool = atl_pool_new(&(const struct atl_pool_options){
            .loop = addresses->sdn->loop, .threads = THREADS, .queue_max = THREADS});
    job->job = (struct atl_pool_job){.run = run_job, .done = on_job_done};
    job->lane = lane;
    job->attempt = sdn_address_attempt_new(addresses, change);
    job->is_running = atl_pool_add(addresses->pool, &job->job, &error) == ATL_OK;
    if (job->is_running)
        return;
    sdn_address_attempt_free(&job->attempt);
    note_failure(job, &error);
    sdn_addresses_schedule(addresses, FIRST_RETRY);
}

bool sdn_address_job_advance(struct sdn_addresses *addresses, const struct sdn_address_change *change)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *path = sdn_reservation_path(change->before, &arena);
    const uint64_t hash = atl_fnv64_text(change->work, sdn_reservation_to_text(change->before, &arena));
    struct sdn_address_job *job = sdn_address_job_find(addresses, path);
    if (job == NULL) {
        job = atl_new0(struct sdn_address_job);
        job->next = addresses->jobs;
        job->addresses = addresses;
        job->path = atl_strdup(path);
        addresses->jobs = job;
    }
    job->is_wanted = true;
    if (job->is_running)
        return false;
    if (job->hash != hash || !atl_revision_equal(job->revision, change->before->revision))
        *job = (struct sdn_address_job){.next = job->next,
                                        .addresses = addresses,
                                        .path = job->path,
                                        .hash = hash,
                                        .revision = change->before->revision,
                                        .is_wanted = true};
    const atl_ns now = atl_clock_monotonic();
    if (!job->has_succeeded && now < job->retry_at)
        sdn_addresses_schedule(addresses, job->retry_at - now);
    else if (!job->has_succeeded)
        start_job(job, change, lane_of(change, &arena));
    return job->has_succeeded;
}

void sdn_address_jobs_sweep(struct sdn_addresses *addresses)
{
    for (struct sdn_address_job **link = &addresses->jobs; *link != NULL;) {
        struct sdn_address_job *job = *link;
        if (job->is_running || (job->is_wanted && !addresses->is_closing)) {
            job->is_wanted = false;
            link = &job->next;
            continue;
        }
        *link = job->next;
        free(job->path);
        free(job);
    }
}

void sdn_address_jobs_close(struct sdn_addresses *addresses)
{
    if (addresses->pool != NULL)
        (void)atl_pool_free(&addresses->pool); /* it has no timeout, but each attempt has */
    sdn_address_jobs_sweep(addresses);
}
