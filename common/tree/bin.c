/* The records of the bin in the tree; see bin.h. */
#include "tree/bin.h"

#include "atoll/bin/v1/record.msg.h"
#include "atoll/store/v1/store.msg.h"
#include "io/random.h"
#include "pure/base/array.h"
#include "pure/codec/pack.h"
#include "pure/config/cluster_options.h"

struct bin_reader {
    struct atl_bin bin;
    struct atl_arena *arena;
};

static void add_record(const char *path, const struct atl_file *file, void *user)
{
    struct bin_reader *reader = user;
    const struct atl_bin_entry entry = {atl_bin_read(path, file->bytes, file->size, reader->arena),
                                        file->revision};
    if (entry.record != NULL)
        ATL_PUSH(reader->arena, &reader->bin, entry);
}

struct atl_bin atl_bin_from_cache(const struct atl_tree_cache *cache, struct atl_arena *arena)
{
    struct bin_reader reader = {.arena = arena};
    atl_tree_cache_each(cache, ATL_BIN_FOLDER, add_record, &reader);
    return reader.bin;
}

uint32_t atl_bin_days_from_cache(const struct atl_tree_cache *cache)
{
    const struct atl_file *options = atl_tree_cache_get(cache, "datacenter.cfg");
    return atl_cluster_bin_days(options != NULL ? options->bytes : NULL);
}

Atoll__Bin__V1__Record *atl_bin_new_record(struct atl_bin_origin origin, struct atl_arena *arena)
{
    uint32_t random = 0;
    atl_random_bytes_or_abort(&random, sizeof random);
    auto record = pb_bin_record_new(arena);
    record->id = atl_bin_make_id(origin.vmid, random, arena);
    atl_bin_set_state(record, ATL_BIN_KEPT);
    pb_bin_record_set_type(record, origin.type);
    record->vmid = origin.vmid;
    pb_bin_record_set_node(record, origin.node);
    record->time = atl_clock_wall_seconds();
    record->expires = atl_bin_expiry(record->time, origin.days);
    pb_bin_record_set_deletion(record, origin.task);
    return record;
}

enum atl_code atl_bin_list_wait(struct atl_bus *bus, struct atl_arena *arena, struct atl_bin *ret_bin,
                                struct atl_error *err)
{
    struct bin_reader reader = {.arena = arena};
    auto request = pb_store_list_request();
    const char *const prefix = ATL_BIN_FOLDER;
    pb_store_list_request_set_prefix(&request, &prefix, 1);
    for (bool has_more = true; has_more;) {
        const ProtobufCMessage *output = NULL;
        ATL_TRY(
            atl_bus_call_wait(bus, &atl_rpc_store_v1_Store_List, &request.base, NULL, arena, &output, err));
        const Atoll__Store__V1__ListReply *reply = (const void *)output;
        for (size_t i = 0; i < reply->n_file; i++) {
            const Atoll__Store__V1__File *listed = reply->file[i];
            const struct atl_file file = {.bytes = (const char *)listed->content.data,
                                          .size = listed->content.len,
                                          .revision = atl_revision_from_message(listed->revision)};
            add_record(listed->path, &file, &reader);
            request.after = listed->path;
        }
        has_more = reply->more && reply->n_file > 0;
    }
    *ret_bin = reader.bin;
    return ATL_OK;
}

enum atl_code atl_bin_get_wait(struct atl_bus *bus, const char *id, struct atl_arena *arena,
                               struct atl_bin_entry *ret_entry, struct atl_error *err)
{
    struct atl_file file = {0};
    const char *path = atl_bin_path(id, arena);
    ATL_TRY(atl_store_get_wait(bus, path, arena, &file, err));
    *ret_entry = (struct atl_bin_entry){atl_bin_read(path, file.bytes, file.size, arena), file.revision};
    if (ret_entry->record != NULL)
        return ATL_OK;
    (void)atl_fail(err, ATL_E_IO, NULL, "'%s' is not a record of the bin", path);
    return ATL_E_IO;
}

void atl_bin_put(struct atl_txn *txn, const struct atl_bin_entry *entry)
{
    const char *path = atl_bin_path(entry->record->id, &txn->arena);
    const ProtobufCBinaryData bytes = atl_pack(&entry->record->base, &txn->arena);
    if (atl_revision_is_zero(entry->revision))
        atl_txn_absent(txn, path);
    else
        atl_txn_compare(txn, path, entry->revision);
    if (atl_bin_state_of(entry->record) == ATL_BIN_REMOVING && entry->record->n_volume == 0)
        atl_txn_delete(txn, path);
    else
        atl_txn_put(txn, path, bytes.data, bytes.len);
}

enum atl_code atl_bin_write_wait(struct atl_bus *bus, struct atl_bin_entry *entry, struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_bin_put(&txn, entry);
    return atl_txn_send_wait(bus, &txn, 0, &entry->revision, err);
}
