/* Replication: a container that migrates to its replica sends only the difference, and leaves a replica. */
#include <string.h>

#include "core/guest/snapshots.h"
#include "replica/replica.h"

/* Without streams, a replica holds only the current state of a volume. */
static bool has_snapshots(const struct compute_ct_doc *doc)
{
    for (size_t i = 1; i < doc->count; i++)
        if (compute_snapshots_is_snapshot(&doc->sections[i]))
            return true;
    return false;
}

enum atl_code compute_replica_plan_ct_move(struct compute_ct_move_op *move_op, struct atl_error *err)
{
    struct compute_ct_task *ct = move_op->worker;
    struct compute_replica_record record = {0};
    size_t count = 0;
    size_t selected = 0;
    const struct compute_replica_disk *disks =
        compute_replica_ct_disks(ct->doc.now->config, &ct->arena, &count);
    move_op->replicated = atl_arena_array(&ct->arena, const char *, count + 1);
    ATL_TRY(compute_replica_read_record(&ct->guest, &record, err));
    const Atoll__Replication__V1__Replica *replica = atl_replica_find(record.data, move_op->target);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Replication__V1__ReplicaDisk *known = atl_replica_find_disk(replica, disks[i].volid);
        for (size_t k = 0; known != NULL && known->generation != NULL && k < move_op->count; k++) {
            struct compute_ct_move *move = &move_op->moves[k];
            if (!move->copy || strcmp(move->volid, disks[i].volid) != 0 ||
                strcmp(move->storage, move->to_storage) != 0 ||
                (move->stream == NULL && has_snapshots(&ct->doc)))
                continue;
            move->copy = false;
            move_op->replicated[selected++] = move->volid;
        }
    }
    return ATL_OK;
}

enum atl_code compute_replica_update_for_ct_move(struct compute_ct_move_op *move_op, struct atl_error *err)
{
    struct compute_replica_sync sync = {.guest = &move_op->worker->guest,
                                        .ct = move_op->worker,
                                        .target = move_op->target,
                                        .network = move_op->spec->network,
                                        .limit_kib_s = move_op->spec->limit_kib_s,
                                        .selected = move_op->replicated};
    if (move_op->replicated[0] == NULL)
        return compute_replica_discard(sync.guest, sync.target, err);
    ATL_TRY(compute_replica_sync(&sync, err));
    move_op->replica = atl_replica_find(sync.record.data, sync.target);
    return ATL_OK;
}

void compute_replica_finish_ct_move(struct compute_ct_move_op *move_op)
{
    if (move_op->replica != NULL)
        compute_replica_leave(&move_op->worker->guest, move_op->target, move_op->replica);
}
