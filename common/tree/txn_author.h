/*
 * Transactions that name their user, for the record of changes. config-store reads the user from the
 * assertion or from the UPID. A task's transactions need none of this: they always carry its UPID.
 */
#ifndef ATL_TREE_TXN_AUTHOR_H
#define ATL_TREE_TXN_AUTHOR_H

#include "tree/txn.h"

/* All parts may be empty. They are copied. */
struct atl_txn_author {
    ProtobufCBinaryData assertion;
    const char *task;
    const char *action;
};

/* Returns the caller of a request, borrowed from it. request may be NULL. */
struct atl_txn_author atl_txn_author_of(const struct atl_request *request);

/* Like atl_txn_send() and atl_txn_send_wait(). */
void atl_txn_send_as(struct atl_bus *bus, struct atl_txn_author author, const struct atl_txn *txn,
                     atl_ns deadline, atl_txn_fn *fn, void *user);
enum atl_code atl_txn_send_wait_as(struct atl_bus *bus, struct atl_txn_author author,
                                   const struct atl_txn *txn, atl_ns deadline,
                                   struct atl_revision *ret_revision, struct atl_error *err);

#endif
