/* The edit-and-retry loop of config-store. */
#include "tree/retry.h"

#include "tree/request_author.h"

static void end_turn(const struct config_retry *retry)
{
    if (retry->has_turn)
        config_change_queue_end(config_store_change_queue(retry->store), retry->lost_races > 0);
}

void config_retry_run(struct config_retry *retry)
{
    const struct config_retry copy = *retry; /* an attempt that answers the request frees *retry */
    if (!copy.attempt(copy.user))
        end_turn(&copy);
}

void config_retry_finish(struct config_retry *retry, const struct config_store_result *result)
{
    end_turn(retry);
    retry->done(result, retry->user);
}

static void on_turn(bool has_turn, void *user)
{
    struct config_retry *retry = user;
    retry->has_turn = has_turn;
    if (atl_request_remaining(retry->request) > 0) {
        config_retry_run(retry);
        return;
    }
    struct atl_error error;
    (void)atl_fail(&error, ATL_E_DEADLINE, NULL, "too many changes were queued before this one");
    end_turn(retry);
    atl_request_fail(retry->request, &error, NULL);
}

void config_retry_enqueue(struct config_retry *retry)
{
    retry->was_queued = true;
    config_change_queue_wait(config_store_change_queue(retry->store), on_turn, retry);
}

static void on_written(const struct config_store_result *result, void *user)
{
    struct config_retry *retry = user;
    unsigned int tries_max = retry->tries_max != 0 ? retry->tries_max : CONFIG_TRIES_MAX;
    bool is_lost = retry->is_lost_race != NULL ? retry->is_lost_race(result, retry->user)
                                               : result->code == ATL_E_CONFLICT;
    if (is_lost && ++retry->lost_races < tries_max &&
        (retry->is_idempotent || atl_request_remaining(retry->request) > 0))
        config_retry_run(retry);
    else
        config_retry_finish(retry, result);
}

void config_retry_submit(struct config_retry *retry, const struct config_txn *txn)
{
    const uint8_t *request_id = retry->is_idempotent ? NULL : atl_request_id(retry->request);
    const struct config_txn signed_txn = config_txn_of_request(txn, retry->request);
    config_store_txn(retry->store, &signed_txn, request_id, on_written, retry);
}
