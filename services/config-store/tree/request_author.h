/* Finds the user behind a request that changes the tree. */
#ifndef CONFIG_TREE_REQUEST_AUTHOR_H
#define CONFIG_TREE_REQUEST_AUTHOR_H

#include "bus/bus.h"
#include "core/tree/author.h"

/* Returns the transaction with its author, who lives in the request's arena. */
struct config_txn config_txn_of_request(const struct config_txn *txn, struct atl_request *request);

#endif
