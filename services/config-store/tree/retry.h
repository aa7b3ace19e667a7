/*
 * The edit-and-retry loop of config-store. A handler builds a transaction from the current tree. If another
 * node changes the same files first, the handler is called again on the newer tree.
 */
#ifndef CONFIG_TREE_RETRY_H
#define CONFIG_TREE_RETRY_H

#include "tree/store.h"

/* With two busy nodes, an attempt loses about every second race. */
constexpr int CONFIG_TRIES_MAX = 32;

/* Lives in the request's arena, so answering the request frees it. */
struct config_retry {
    struct config_store *store;
    struct atl_request *request;
    /* Calls config_retry_submit(), _enqueue() or _finish() and returns true; or answers and returns false. */
    bool (*attempt)(void *user);
    config_store_done_fn *done; /* gets the final result and answers the request */
    /* Decides which results lead to another attempt. NULL: every ATL_E_CONFLICT. */
    bool (*is_lost_race)(const struct config_store_result *result, void *user);
    void *user;
    unsigned int tries_max; /* 0: CONFIG_TRIES_MAX */
    bool is_idempotent;     /* records no request id, and also retries after the request's deadline */

    /* State, initially zero. */
    unsigned int lost_races;
    bool was_queued;
    bool has_turn;
};

/* Makes an attempt now. */
void config_retry_run(struct config_retry *retry);
/*
 * Makes an attempt when it is this change's turn in the change queue, which the store must have. The change
 * keeps its turn for all retries. Answers ATL_E_DEADLINE if the turn comes after the request's deadline.
 */
void config_retry_enqueue(struct config_retry *retry);
void config_retry_submit(struct config_retry *retry, const struct config_txn *txn);
/* Ends the change with this result, without writing. */
void config_retry_finish(struct config_retry *retry, const struct config_store_result *result);

#endif
