/* Transactions of high availability. */
#include "ha/txn.h"
#include "atoll/store/v1/store.msg.h"

struct atl_ha_txn atl_ha_txn_begin(struct atl_arena *arena)
{
    return (struct atl_ha_txn){.arena = arena, .request = pb_store_txn_request_new(arena)};
}

void atl_ha_txn_compare(struct atl_ha_txn *txn, const char *path, const Atoll__Bus__V1__Revision *revision)
{
    Atoll__Store__V1__TxnRequest *request = txn->request;
    auto compare = pb_store_compare_new(txn->arena);
    compare->path = atl_arena_strdup(txn->arena, path);
    if (revision == NULL) {
        pb_store_compare_set_absent(compare, true);
    } else {
        compare->revision = atl_arena_new(txn->arena, Atoll__Bus__V1__Revision);
        *compare->revision = *revision;
    }
    pb_store_txn_request_add_compare(request, txn->arena, &txn->compares, compare);
}

static Atoll__Store__V1__Operation *add_operation(struct atl_ha_txn *txn, const char *kind, const char *path)
{
    Atoll__Store__V1__TxnRequest *request = txn->request;
    auto operation = pb_store_operation_new(txn->arena);
    operation->kind = atl_arena_strdup(txn->arena, kind);
    operation->path = atl_arena_strdup(txn->arena, path);
    pb_store_txn_request_add_operation(request, txn->arena, &txn->operations, operation);
    return operation;
}

void atl_ha_txn_put(struct atl_ha_txn *txn, const char *path, const ProtobufCMessage *content)
{
    Atoll__Store__V1__Operation *operation = add_operation(txn, "put", path);
    size_t size = protobuf_c_message_get_packed_size(content);
    uint8_t *packed = atl_arena_alloc(txn->arena, size);
    pb_store_operation_set_content(operation, packed, protobuf_c_message_pack(content, packed));
}

void atl_ha_txn_delete(struct atl_ha_txn *txn, const char *path)
{
    (void)add_operation(txn, "delete", path);
}

void atl_ha_txn_rename(struct atl_ha_txn *txn, const char *path, const char *to)
{
    add_operation(txn, "rename", path)->to = atl_arena_strdup(txn->arena, to);
}
