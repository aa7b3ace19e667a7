/* The files of a fleet in the tree. */
#include <string.h>

#include "client/inventory.h"
#include "pure/codec/pack.h"

const char *fleet_path(struct atl_arena *arena, const char *name, const char *file)
{
    return atl_arena_format(arena, FLEET_FOLDER "%s/%s", name, file);
}

const char *fleet_member_path(struct atl_arena *arena, const char *name, uint32_t number)
{
    return atl_arena_format(arena, FLEET_FOLDER "%s/member-%04" PRIu32, name, number);
}

void fleet_txn_compare(struct atl_txn *txn, const char *path, struct atl_revision revision)
{
    if (atl_revision_equal(revision, (struct atl_revision){0}))
        atl_txn_absent(txn, path);
    else
        atl_txn_compare(txn, path, revision);
}

void fleet_txn_put(struct atl_txn *txn, const char *path, struct atl_revision revision,
                   const ProtobufCMessage *message)
{
    fleet_txn_compare(txn, path, revision);
    if (message == NULL) {
        atl_txn_delete(txn, path);
        return;
    }
    const ProtobufCBinaryData bytes = atl_pack(message, &txn->arena);
    atl_txn_put(txn, path, bytes.data, bytes.len);
}

void fleet_txn_put_settings(struct atl_txn *txn, const struct fleet_inventory *inventory)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_objects_write(&inventory->fleets, &text);
    atl_oneshot_put(txn, &inventory->file, text.data ?: "");
}

void fleet_txn_put_head(struct atl_txn *txn, const struct fleet *fleet)
{
    fleet->head->passes++;
    fleet_txn_put(txn, fleet_path(&txn->arena, fleet->settings->fleet, "head"), fleet->head_revision,
                  &fleet->head->base);
}

void fleet_txn_put_member(struct atl_txn *txn, const struct fleet *fleet, const struct fleet_member *member)
{
    fleet_txn_put(txn, fleet_member_path(&txn->arena, fleet->settings->fleet, member->record->number),
                  member->revision, &member->record->base);
}

enum atl_code fleet_store_member(struct atl_oneshot *call, const struct fleet *fleet,
                                 const struct fleet_member *member, struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    fleet_txn_put_member(&txn, fleet, member);
    return atl_oneshot_commit(call, &txn, err);
}

enum atl_code fleet_reread_member(struct atl_oneshot *call, const char *name, struct fleet_member *member,
                                  struct atl_error *err)
{
    struct atl_file file;
    ATL_TRY(atl_oneshot_read(call, fleet_member_path(call->arena, name, member->record->number), &file, err));
    Atoll__Fleet__V1__Record *record =
        (void *)atl_unpack(&atl_msg_fleet_v1_Record, file.bytes, file.size, call->arena);
    if (record == NULL || strcmp(record->mark, member->record->mark) != 0)
        return atl_fail(err, ATL_E_ABSENT, NULL, "%s has left the fleet", member->record->name);
    member->record = record;
    member->revision = file.revision;
    return ATL_OK;
}
