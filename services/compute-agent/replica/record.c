/* Reads and writes the record of a guest's replicas in the tree. */
#include "atoll/replication/v1/replica.msg.h"
#include "replica/replica.h"
#include "tree/txn.h"

enum atl_code compute_replica_read_record(struct compute_guest_task *guest,
                                          struct compute_replica_record *ret_record, struct atl_error *err)
{
    struct atl_file file = {0};
    struct atl_error error = {0};
    const char *path = atl_replica_path(guest->vmid, guest->arena);
    struct atl_bus *bus = NULL;
    enum atl_code code = atl_task_bus(guest->task, &bus, &error);
    if (code == ATL_OK)
        code = atl_store_get_wait(bus, path, guest->arena, &file, &error);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return atl_fail_as(err, code, NULL, error.text, error.coding);
    *ret_record = (struct compute_replica_record){.exists = code == ATL_OK, .revision = file.revision};
    if (ret_record->exists)
        ret_record->data = atl_replica_read(file.bytes, file.size, guest->arena);
    if (ret_record->data == NULL) {
        ret_record->data = pb_replication_record_new(guest->arena);
        pb_replication_record_copy_owner(ret_record->data, guest->arena, guest->node);
    }
    return ATL_OK;
}

enum atl_code compute_replica_write_record(struct compute_guest_task *guest,
                                           struct compute_replica_record *record, struct atl_error *err)
{
    const char *path = atl_replica_path(guest->vmid, guest->arena);
    struct atl_bus *bus = NULL;
    char guest_path[COMPUTE_GUEST_PATH_MAX];
    size_t size = 0;
    pb_replication_record_set_container(record->data, guest->kind == &compute_ct_kind);
    const uint8_t *bytes = atl_replica_pack(record->data, guest->arena, &size);
    bool is_empty = record->data->n_replica == 0;
    if (is_empty && !record->exists)
        return ATL_OK;
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    compute_guest_path(guest->kind, record->data->owner, guest->vmid, guest_path);
    if (record->guest_revision != NULL)
        atl_txn_compare(&txn, guest_path, *record->guest_revision);
    else
        atl_txn_exists(&txn, guest_path);
    if (record->exists)
        atl_txn_compare(&txn, path, record->revision);
    else
        atl_txn_absent(&txn, path);
    if (is_empty)
        atl_txn_delete(&txn, path);
    else
        atl_txn_put(&txn, path, bytes, size);
    ATL_TRY(atl_task_bus(guest->task, &bus, err));
    ATL_TRY(atl_txn_send_wait(bus, &txn, 0, &record->revision, err));
    record->exists = !is_empty;
    return ATL_OK;
}
