/*
 * Disk space of the etcd members: polls the alarms, defragments one member at a time from one node at a time,
 * and clears the space alarm when enough is free.
 */
#include <stdlib.h>
#include <string.h>

#include "core/tree/space.h"
#include "io/log.h"
#include "tree/drivers/etcd_internal.h"

constexpr atl_ns SPACE_EVERY = 10 * ATL_MINUTE;
constexpr atl_ns SPACE_SOON = ATL_SECOND; /* delay after a defragmentation or an alarm */
constexpr atl_ns DEFRAG_TIMEOUT = 60 * ATL_SECOND;
#define LOCK "/atoll/defragmentation"
constexpr int LOCK_SECONDS = 90;

struct etcd_space {
    struct config_etcd_backend *backend;
    char *endpoints[ATL_GRPC_ENDPOINTS_MAX];
    size_t count;
    char *next[ATL_GRPC_ENDPOINTS_MAX]; /* endpoints for the next round */
    size_t next_count;                  /* 0: unchanged */
    bool tls;
    char *files[4];          /* copies of the fields of atl_grpc_tls */
    struct atl_timer *timer; /* NULL: a round is running */
    bool soon;               /* the next round has been brought forward */
    struct atl_etcd_call *call;
    /* state of a round */
    struct atl_grpc *member; /* channel to a single member */
    struct config_space_member members[ATL_GRPC_ENDPOINTS_MAX];
    int64_t defragmented_at[ATL_GRPC_ENDPOINTS_MAX]; /* compacted revision at that time; 0: never */
    size_t at;
    int64_t lease; /* holds the lock; 0: none */
    struct atl_etcd_call *alarm_call;
    uint64_t full[ATL_GRPC_ENDPOINTS_MAX]; /* members with a space alarm */
    size_t full_count;
    bool corrupt;
};

static void end_round(struct etcd_space *space, atl_ns again);

/* --- the alarms --------------------------------------------------------------------------------------- */

static void on_disarmed(const struct atl_etcd_answer *answer, void *user)
{
    struct etcd_space *space = user;
    (void)answer; /* the poll below shows the result */
    space->call = NULL;
    if (space->alarm_call != NULL)
        atl_etcd_cancel(space->alarm_call); /* its answer may be outdated */
    space->alarm_call = NULL;
    config_etcd_space_poll_alarms(space);
    end_round(space, SPACE_SOON);
}

/* Each round clears the alarm of one member. */
static void disarm_alarm(struct etcd_space *space)
{
    Etcd__AlarmRequest request = ETCD__ALARM_REQUEST__INIT;
    request.action = ETCD__ALARM_REQUEST__ACTION__DEACTIVATE;
    request.alarm = ETCD__ALARM_TYPE__NOSPACE;
    request.member_id = space->full[space->full_count - 1];
    space->call = atl_etcd_call(space->backend->channel, ATL_ETCD_ALARM, &request.base,
                                CONFIG_ETCD_CALL_TIMEOUT, on_disarmed, space);
}

static void on_timer(void *user);

void config_etcd_space_hurry(struct etcd_space *space)
{
    if (space->timer == NULL)
        return; /* a round is running */
    config_etcd_compact(space->backend, space->backend->applied_revision);
    if (space->soon)
        return; /* frequent calls must not keep postponing the round */
    atl_timer_free(space->timer);
    space->timer = atl_loop_timer(space->backend->loop, SPACE_SOON, 0, on_timer, space);
    space->soon = true;
}

static void on_alarms(const struct atl_etcd_answer *answer, void *user)
{
    struct etcd_space *space = user;
    const Etcd__AlarmResponse *alarms = (const void *)answer->message;
    space->alarm_call = NULL;
    if (alarms == NULL)
        return;
    size_t before = space->full_count;
    bool corrupt = false;
    space->full_count = 0;
    for (size_t i = 0; i < alarms->n_alarms; i++) {
        corrupt |= alarms->alarms[i]->alarm == ETCD__ALARM_TYPE__CORRUPT;
        if (alarms->alarms[i]->alarm == ETCD__ALARM_TYPE__NOSPACE &&
            space->full_count < ATL_COUNT(space->full))
            space->full[space->full_count++] = alarms->alarms[i]->member_id;
    }
    if (corrupt && !space->corrupt)
        atl_log(ATL_ERROR, "store-corrupt",
                "etcd reports that the data of one member differs from the others");
    if (space->full_count > 0 && before == 0)
        atl_log(ATL_ERROR, "store-alarm", "etcd is out of space and rejects changes; freeing space");
    if (space->full_count == 0 && before > 0)
        atl_log(ATL_NOTICE, "store-alarm-over", "etcd accepts changes again");
    space->corrupt = corrupt;
    if (space->full_count > 0)
        config_etcd_space_hurry(space);
}

void config_etcd_space_poll_alarms(struct etcd_space *space)
{
    Etcd__AlarmRequest request = ETCD__ALARM_REQUEST__INIT;
    if (space->alarm_call == NULL)
        space->alarm_call = atl_etcd_call(space->backend->channel, ATL_ETCD_ALARM, &request.base,
                                          CONFIG_ETCD_CALL_TIMEOUT, on_alarms, space);
}

void config_etcd_space_alarms(const struct etcd_space *space, bool *ret_no_space, bool *ret_corrupt)
{
    *ret_no_space = space->full_count > 0;
    *ret_corrupt = space->corrupt;
}

/* --- a round ------------------------------------------------------------------------------------------ */

static void end_round(struct etcd_space *space, atl_ns again)
{
    atl_grpc_free(&space->member);
    space->timer = atl_loop_timer(space->backend->loop, again, 0, on_timer, space);
}

static bool connect_to(struct etcd_space *space, size_t at)
{
    const char *endpoint = space->endpoints[at];
    const struct atl_grpc_tls tls = {.ca_file = space->files[0],
                                     .cert_file = space->files[1],
                                     .key_file = space->files[2],
                                     .name = space->files[3]};
    const struct atl_grpc_options options = {.loop = space->backend->loop,
                                             .endpoints = &endpoint,
                                             .endpoint_count = 1,
                                             .tls = space->tls ? &tls : NULL,
                                             .connect_timeout = ATL_SECOND,
                                             .backoff_max = ATL_SECOND,
                                             .seed = space->backend->options.seed};
    atl_grpc_free(&space->member);
    return atl_grpc_new(&options, &space->member, NULL) == ATL_OK;
}

static void on_unlocked(const struct atl_etcd_answer *answer, void *user)
{
    struct etcd_space *space = user;
    (void)answer; /* after a failure, the lock expires */
    space->call = NULL;
    space->lease = 0;
    end_round(space, SPACE_SOON);
}

static void release_lock(struct etcd_space *space)
{
    Etcd__LeaseRevokeRequest request = ETCD__LEASE_REVOKE_REQUEST__INIT;
    if (space->lease == 0) {
        end_round(space, SPACE_SOON);
        return;
    }
    request.id = space->lease;
    space->call = atl_etcd_call(space->backend->channel, ATL_ETCD_LEASE_REVOKE, &request.base,
                                CONFIG_ETCD_CALL_TIMEOUT, on_unlocked, space);
}

static void on_defragmented(const struct atl_etcd_answer *answer, void *user)
{
    struct etcd_space *space = user;
    const struct config_space_member *member = &space->members[space->at];
    space->call = NULL;
    if (answer->code == ATL_OK) {
        space->defragmented_at[space->at] = space->backend->compacted;
        atl_log(ATL_NOTICE, "store-defragmented",
                "defragmented etcd at %s; its previous size was %" PRIu64 " bytes",
                space->endpoints[space->at], member->bytes);
    } else {
        atl_log(ATL_WARNING, "defragmentation-failed", "etcd at %s: %s; trying again later",
                space->endpoints[space->at], answer->error.text);
    }
    release_lock(space);
}

static void defragment_member(struct etcd_space *space)
{
    Etcd__DefragmentRequest request = ETCD__DEFRAGMENT_REQUEST__INIT;
    if (!connect_to(space, space->at))
        release_lock(space);
    else
        space->call = atl_etcd_call(space->member, ATL_ETCD_DEFRAGMENT, &request.base, DEFRAG_TIMEOUT,
                                    on_defragmented, space);
}

static void on_locked(const struct atl_etcd_answer *answer, void *user)
{
    struct etcd_space *space = user;
    const Etcd__TxnResponse *txn = (const void *)answer->message;
    space->call = NULL;
    if (txn != NULL && txn->succeeded)
        defragment_member(space);
    else
        release_lock(space); /* another node holds the lock */
}

static void on_lease(const struct atl_etcd_answer *answer, void *user)
{
    struct etcd_space *space = user;
    const Etcd__LeaseGrantResponse *grant = (const void *)answer->message;
    space->call = NULL;
    if (grant == NULL || grant->id == 0) {
        end_round(space, SPACE_EVERY);
        return;
    }
    space->lease = grant->id;
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct config_etcd_txn txn;
    config_etcd_txn_init(&txn, &arena);
    (void)config_etcd_txn_compare(&txn, config_etcd_text(LOCK), 0);
    config_etcd_txn_put(&txn, config_etcd_text(LOCK), config_etcd_text(space->endpoints[space->at]),
                        space->lease);
    space->call = atl_etcd_call(space->backend->channel, ATL_ETCD_TXN, &txn.request.base,
                                CONFIG_ETCD_CALL_TIMEOUT, on_locked, space);
}

/* Runs when the status of all members is known. */
static void choose_action(struct etcd_space *space)
{
    struct config_etcd_backend *backend = space->backend;
    bool stopped = space->full_count > 0;
    int chosen = config_space_choose(space->members, space->count, stopped || backend->full);
    if (chosen < 0 && stopped &&
        config_space_is_ample(space->members, space->count, backend->options.quota_bytes)) {
        disarm_alarm(space);
        return;
    }
    if (chosen < 0) {
        end_round(space, stopped ? CONFIG_ETCD_UPKEEP_EVERY : backend->options.space_every);
        return;
    }
    space->at = (size_t)chosen;
    if (stopped) { /* a full etcd cannot store the lock, and has no writes that the pause could delay */
        defragment_member(space);
        return;
    }
    Etcd__LeaseGrantRequest request = ETCD__LEASE_GRANT_REQUEST__INIT;
    request.ttl = LOCK_SECONDS;
    space->call = atl_etcd_call(backend->channel, ATL_ETCD_LEASE_GRANT, &request.base,
                                CONFIG_ETCD_CALL_TIMEOUT, on_lease, space);
}

static void query_member(struct etcd_space *space);

static void on_status(const struct atl_etcd_answer *answer, void *user)
{
    struct etcd_space *space = user;
    const Etcd__StatusResponse *status = (const void *)answer->message;
    struct config_space_member *member = &space->members[space->at];
    space->call = NULL;
    *member = (struct config_space_member){.answered = false};
    if (status != NULL && status->db_size >= 0 && status->db_size_in_use >= 0 && status->header != NULL)
        *member = (struct config_space_member){.answered = status->leader != 0,
                                               .leads = status->leader == status->header->member_id,
                                               .bytes = (uint64_t)status->db_size,
                                               .used = (uint64_t)status->db_size_in_use,
                                               .compacted = space->full_count > 0 &&
                                                            space->defragmented_at[space->at] !=
                                                                space->backend->compacted};
    space->at++;
    if (space->at < space->count)
        query_member(space);
    else
        choose_action(space);
}

static void query_member(struct etcd_space *space)
{
    Etcd__StatusRequest request = ETCD__STATUS_REQUEST__INIT;
    if (!connect_to(space, space->at)) {
        end_round(space, space->backend->options.space_every);
        return;
    }
    space->call = atl_etcd_call(space->member, ATL_ETCD_STATUS, &request.base, CONFIG_ETCD_CALL_TIMEOUT,
                                on_status, space);
}

static void free_all(char **texts, size_t count)
{
    for (size_t i = 0; i < count; i++)
        free(texts[i]);
}

void config_etcd_space_set_members(struct etcd_space *space, const char *const *endpoints, size_t count)
{
    atl_assert(count > 0);
    atl_assert(count <= ATL_COUNT(space->next));
    free_all(space->next, space->next_count);
    for (size_t i = 0; i < count; i++)
        space->next[i] = atl_strdup(endpoints[i]);
    space->next_count = count;
}

static void apply_member_list(struct etcd_space *space)
{
    if (space->next_count == 0)
        return;
    free_all(space->endpoints, space->count);
    memcpy(space->endpoints, space->next, sizeof space->next);
    space->count = space->next_count;
    space->next_count = 0;
    memset(space->defragmented_at, 0, sizeof space->defragmented_at);
}

static void on_timer(void *user)
{
    struct etcd_space *space = user;
    space->timer = NULL;
    space->soon = false;
    space->at = 0;
    apply_member_list(space);
    query_member(space);
}

/* --- start and end ------------------------------------------------------------------------------------ */

static char *copy_text(const char *text)
{
    return text != NULL ? atl_strdup(text) : NULL;
}

struct etcd_space *config_etcd_space_new(struct config_etcd_backend *backend)
{
    const struct config_shared_options *options = &backend->options;
    struct etcd_space *space = atl_new0(struct etcd_space);
    space->backend = backend;
    space->count = options->endpoint_count;
    for (size_t i = 0; i < space->count; i++)
        space->endpoints[i] = atl_strdup(options->endpoints[i]);
    space->tls = options->tls != NULL;
    if (space->tls) {
        space->files[0] = copy_text(options->tls->ca_file);
        space->files[1] = copy_text(options->tls->cert_file);
        space->files[2] = copy_text(options->tls->key_file);
        space->files[3] = copy_text(options->tls->name);
    }
    if (backend->options.space_every == 0)
        backend->options.space_every = SPACE_EVERY;
    space->timer = atl_loop_timer(backend->loop, backend->options.space_every, 0, on_timer, space);
    return space;
}

void config_etcd_space_free(struct etcd_space **pointer)
{
    struct etcd_space *space = *pointer;
    *pointer = NULL;
    if (space == NULL)
        return;
    if (space->call != NULL)
        atl_etcd_cancel(space->call);
    if (space->alarm_call != NULL)
        atl_etcd_cancel(space->alarm_call);
    atl_timer_free(space->timer);
    atl_grpc_free(&space->member);
    free_all(space->endpoints, space->count);
    free_all(space->next, space->next_count);
    for (size_t i = 0; i < ATL_COUNT(space->files); i++)
        free(space->files[i]);
    free(space);
}
