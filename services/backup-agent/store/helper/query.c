/* Answers the agent's questions about the folders of stores. */
#include <string.h>
#include <unistd.h>

#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "core/store/marks.h"
#include "pure/codec/pack.h"
#include "store/helper/helper.h"
#include "store/work/bin.h"

constexpr int JOB_BYTES_MAX = 1 << 20;

static enum atl_code print_message(const ProtobufCMessage *message, struct atl_error *err)
{
    ATL_FREE_AT_EXIT uint8_t *bytes = atl_alloc0(protobuf_c_message_get_packed_size(message) + 1);
    if (!atl_write_all(STDOUT_FILENO, bytes, protobuf_c_message_pack(message, bytes)))
        return backup_fail_errno(err, "write to", "standard output");
    return ATL_OK;
}

enum atl_code backup_print_provider(const struct backup_s3_query *query, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const ProtobufCMessage *answer = NULL;
    ATL_TRY(backup_s3_answer_query(query, &arena, &answer, err));
    return print_message(answer, err);
}

enum atl_code backup_print_usage(char *const *paths, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto reply = pb_datastore_list_reply();
    for (; *paths != NULL; paths++) {
        BACKUP_STORE_AT_EXIT struct backup_store store = {0};
        auto row = pb_datastore_store_new(&arena);
        struct backup_usage usage;
        struct atl_error error = {0};
        pb_datastore_list_reply_add_entry(&reply, &arena, NULL, row);
        if (backup_store_init(&store, *paths, &error) != ATL_OK ||
            backup_store_usage(&store, &usage, &error) != ATL_OK) {
            pb_datastore_store_copy_error(row, &arena, error.text);
            continue;
        }
        const Atoll__Datastore__V1__Store *bucket = backup_store_read_bucket_status(&store, &arena);
        if (bucket != NULL) {
            *row = *bucket;
            continue;
        }
        pb_datastore_store_set_total(row, usage.total_bytes);
        pb_datastore_store_set_used(row, usage.used_bytes);
        pb_datastore_store_set_avail(row, usage.available_bytes);
    }
    return print_message(&reply.base, err);
}

static Atoll__Datastore__V1__Snapshot *describe_snapshot(const struct backup_store *store,
                                                         const struct backup_ref *ref,
                                                         struct atl_arena *arena)
{
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(ref, NULL);
    auto row = pb_datastore_snapshot_new(arena);
    pb_datastore_snapshot_copy_snapshot(row, arena, path);
    pb_datastore_snapshot_set_ns(row, ref->ns);
    pb_datastore_snapshot_set_time(row, ref->snapshot.time);
    pb_datastore_snapshot_set_protected(row, backup_snapshot_is_protected(store, ref));
    row->group = atl_arena_format(arena, "%s/%s", ref->snapshot.type, ref->snapshot.id);
    if (backup_snapshot_read_manifest(store, ref, &manifest, NULL) != ATL_OK)
        return row;
    struct backup_marks marks = backup_marks_read(&manifest);
    pb_datastore_snapshot_set_size(row, marks.size);
    pb_datastore_snapshot_set_encrypted(row, marks.encrypted);
    if (marks.verify_state[0] != '\0')
        pb_datastore_snapshot_copy_verification(row, arena, marks.verify_state);
    if (marks.notes[0] != '\0')
        row->comment = atl_arena_strndup(arena, marks.notes, strcspn(marks.notes, "\n"));
    return row;
}

static enum atl_code list_snapshots(const struct backup_store *store, struct atl_arena *arena,
                                    Atoll__Datastore__V1__SnapshotsReply *reply, struct atl_error *err)
{
    const struct backup_scope all = {.ns = "", .max_depth = ATL_PBS_NAMESPACE_DEPTH_MAX};
    struct backup_refs groups;
    size_t capacity = 0;
    BACKUP_LEDGER_FILE_AT_EXIT struct backup_ledger_file ledger = {0};
    ATL_TRY(backup_ledger_file_init(&ledger, store->fd, err));
    ATL_TRY(backup_group_list(store, &all, arena, &groups, err));
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < groups.count; i++) {
        const char *owner = backup_group_read(store, &groups.items[i], "owner", arena);
        struct backup_refs snapshots;
        code = backup_snapshot_list(store, &groups.items[i], arena, &snapshots, err);
        for (size_t k = 0; k < snapshots.count; k++) {
            Atoll__Datastore__V1__Snapshot *row = describe_snapshot(store, &snapshots.items[k], arena);
            row->locked_until = backup_ledger_file_find_lock(&ledger, &snapshots.items[k]);
            row->has_locked_until = row->locked_until != 0;
            pb_datastore_snapshot_set_owner(row, owner);
            pb_datastore_snapshots_reply_add_entry(reply, arena, &capacity, row);
        }
    }
    return code;
}

enum atl_code backup_print_snapshots(const struct backup_store *store, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    auto reply = pb_datastore_snapshots_reply();
    ATL_TRY(list_snapshots(store, &arena, &reply, err));
    return print_message(&reply.base, err);
}

struct foreseen_prune {
    const struct backup_store *store;
    struct backup_ledger_file *ledger;
    struct atl_arena *arena;
    Atoll__Datastore__V1__SnapshotsReply *reply;
    size_t capacity;
};

static enum atl_code note_removal(void *user, const struct backup_ref *ref, struct atl_error *)
{
    struct foreseen_prune *op = user;
    if (backup_ledger_file_find_lock(op->ledger, ref) >= atl_clock_wall_seconds())
        return ATL_OK;
    Atoll__Datastore__V1__Snapshot *row = describe_snapshot(op->store, ref, op->arena);
    pb_datastore_snapshot_copy_ns(row, op->arena, ref->ns);
    pb_datastore_snapshots_reply_add_entry(op->reply, op->arena, &op->capacity, row);
    return ATL_OK;
}

/* Runs the prune itself, with a removal that only takes notes. */
static enum atl_code list_pruned(const struct backup_store *store, const Atoll__Datastore__V1__Job *job,
                                 struct atl_arena *arena, Atoll__Datastore__V1__SnapshotsReply *reply,
                                 struct atl_error *err)
{
    BACKUP_LEDGER_FILE_AT_EXIT struct backup_ledger_file ledger = {};
    struct foreseen_prune op = {.store = store, .ledger = &ledger, .arena = arena, .reply = reply};
    ATL_TRY(backup_ledger_file_init(&ledger, store->fd, err));
    return backup_prune_for_job(
        &(struct backup_work){.store = store, .is_quiet = true, .remove_snapshot = note_removal, .user = &op},
        job, err);
}

enum atl_code backup_print_foresight(struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    ATL_BUF_AT_EXIT struct atl_buf input = {};
    BACKUP_STORE_AT_EXIT struct backup_store store = {};
    auto foresight = pb_datastore_foresight();
    const Atoll__Datastore__V1__Job *job =
        atl_fs_read_fd(STDIN_FILENO, JOB_BYTES_MAX, &input)
            ? (const void *)atl_unpack(&atl_msg_datastore_v1_Job, input.data, input.length, &arena)
            : NULL;
    if (job == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "standard input has no valid job");
    ATL_TRY(backup_store_init(&store, job->store->path, err));
    foresight.snapshots = pb_datastore_snapshots_reply_new(&arena);
    foresight.is_almost_full = backup_bin_lacks_room(&store);
    ATL_TRY(job->prune != NULL ? list_pruned(&store, job, &arena, foresight.snapshots, err)
                               : list_snapshots(&store, &arena, foresight.snapshots, err));
    return print_message(&foresight.base, err);
}
