/* Builds the transactions of high availability in an arena. Pure. */
#ifndef ATL_HA_TXN_H
#define ATL_HA_TXN_H

#include "atoll/store/v1/store.pb-c.h"
#include "pure/base/arena.h"

struct atl_ha_txn {
    struct atl_arena *arena;               /* borrowed; holds the whole request */
    Atoll__Store__V1__TxnRequest *request; /* grows with each call */
    size_t compares;                       /* capacity of request->compare */
    size_t operations;                     /* capacity of request->operation */
};

struct atl_ha_txn atl_ha_txn_begin(struct atl_arena *arena);

/* Requires that the file is unchanged since `revision` (copied). NULL: the file must not exist. */
void atl_ha_txn_compare(struct atl_ha_txn *txn, const char *path, const Atoll__Bus__V1__Revision *revision);

/* The path is copied, the content packed. */
void atl_ha_txn_put(struct atl_ha_txn *txn, const char *path, const ProtobufCMessage *content);
void atl_ha_txn_delete(struct atl_ha_txn *txn, const char *path);
void atl_ha_txn_rename(struct atl_ha_txn *txn, const char *path, const char *to);

#endif
