/*
 * Edit-and-retry for requests that change the tree. An edit builds a transaction from the tree cache and
 * sends it. After a conflict it starts again 50 ms later, up to 20 attempts and within the request's
 * deadline. The reply is delayed until the cache contains the change, so that the caller's next request sees
 * it. For the request of a preview, config-store only checks the transaction.
 *
 * Call all functions from the loop's thread.
 */
#ifndef ATL_TREE_EDIT_H
#define ATL_TREE_EDIT_H

#include "tree/cache.h"
#include "tree/txn.h"

struct atl_edits;

struct atl_edits *atl_edits_new(struct atl_bus *bus, struct atl_tree_cache *tree_cache);
/* Call it before freeing the cache. Pending requests end when the bus is closed. */
void atl_edits_free(struct atl_edits **edits);
/* Call it after each batch of changes to the cache. */
void atl_edits_on_cache_update(struct atl_edits *edits);

/* Builds the transaction from the current cache, with a compare for every file that it depends on. A
 * transaction without operations succeeds at once. An error ends the edit. */
typedef enum atl_code atl_edit_fn(struct atl_request *request, const ProtobufCMessage *input,
                                  struct atl_txn *txn, void *user, struct atl_errors *errors,
                                  struct atl_error *err);

struct atl_edit {
    struct atl_request *request;
    const ProtobufCMessage *input;  /* the request's parameters */
    const ProtobufCMessage *output; /* the reply; must live as long as the request */
    atl_edit_fn *make;
    void *user;

    /* The remaining callbacks may be NULL. This one adds warnings to a successful reply. */
    void (*warn)(struct atl_request *request, void *user);
    /* Receives the result of the last transaction, before the edit waits for the cache. */
    atl_txn_fn *on_result;
    /* Replaces `output` and `warn`: it must answer the request. On success, error and errors are NULL. */
    void (*finish)(const struct atl_error *error, const struct atl_errors *errors, void *user);
    /* Called instead of `finish` if atl_edits_free() discards the edit. */
    void (*discard)(void *user);
};
/* Copies the edit and starts it. The request may be answered before this function returns. */
void atl_edit_begin(struct atl_edits *edits, const struct atl_edit *edit);

#endif
