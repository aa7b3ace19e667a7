/* The methods of bin.proto. */
#include "atoll/bin/v1/record.msg.h"
#include "atoll/storage/v1/bin.msg.h"
#include "bus/handlers.h"
#include "content/alias.h"
#include "drivers/bin.h"
#include "drivers/bin_volume.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"
#include "transfer/copy_job.h"
#include "volumes/bin.h"

/* --- Examine --- */

struct examine_op {
    Atoll__Bin__V1__VolumeFacts *facts;
    const struct storage_uses *aliases;
    uint64_t bin_bytes;
};

/* taken_bytes: the most that the volume can hold. */
static void measure_volume(struct storage_job *job, Atoll__Bin__V1__VolumeFacts *facts, uint64_t taken_bytes)
{
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_CLOSE_AT_EXIT int device = -1;
    struct storage_info info = {0};
    if (job->driver->inspect(job->storage, &job->volume, &info, NULL) != ATL_OK)
        return; /* a damaged image can be kept too */
    /* A thin pool reports the use of a volume only while that is active. */
    const bool is_thin = atl_storage_type_of(job->storage->type_name)->shares_blocks;
    if (is_thin && info.used_bytes == 0 &&
        job->driver->open(job->storage, &job->volume, &device, NULL) == ATL_OK)
        (void)job->driver->inspect(job->storage, &job->volume, &info, NULL); /* a failure leaves it alone */
    info.used_bytes = info.held_bytes ?: info.used_bytes;
    if (info.used_bytes == 0 && job->volume.format == STORAGE_SUBVOL &&
        job->driver->open(job->storage, &job->volume, &folder, NULL) == ATL_OK)
        info.used_bytes = storage_folder_copy_measure(folder);
    /* The size of a thin device or of a sparse file says nothing about the space that its removal frees. */
    const bool is_measured = info.used_bytes > 0 || is_thin || info.file_bytes > 0;
    const uint64_t bytes = is_measured ? info.used_bytes : info.size_bytes;
    pb_bin_volume_facts_set_used_bytes(facts, bytes < taken_bytes ? bytes : taken_bytes);
    const struct storage_volume linked = storage_volume_with_base(&job->volume, info.backing);
    if (linked.parent[0] != '\0')
        pb_bin_volume_facts_copy_parent(facts, &job->arena, linked.parent);
}

static void examine_volume(struct storage_job *job)
{
    const struct examine_op *op = job->extra;
    Atoll__Bin__V1__VolumeFacts *facts = op->facts;
    struct storage_usage usage = {0};
    job->code = job->driver->activate(job->storage, &job->err);
    if (job->code == ATL_OK)
        job->code = job->driver->read_usage(job->storage, &usage, &job->err);
    if (job->code != ATL_OK)
        return;
    const enum atl_code code = storage_bin_volume_find(job->storage, &job->volume, &job->err);
    pb_bin_volume_facts_set_is_missing(facts, code == ATL_E_ABSENT);
    job->code = facts->is_missing ? ATL_OK : code;
    if (code != ATL_OK)
        return;

    const uint64_t taken = usage.used_bytes;
    pb_bin_volume_facts_set_is_foreign(facts, storage_alias_find(job, op->aliases) != NULL);
    pb_bin_volume_facts_set_can_rename(facts, storage_bin_volume_can_rename(job->storage, &job->volume));
    pb_bin_volume_facts_set_wipes(facts, usage.wipes || storage_settings(job->storage)->saferemove);
    pb_bin_volume_facts_set_copy_shares_blocks(
        facts, job->storage->type->shares_blocks || (storage_access_of(job->storage) == STORAGE_SUBVOLUMES &&
                                                     job->volume.format == STORAGE_SUBVOL));
    pb_bin_volume_facts_set_is_shared(facts, job->storage->shared);
    pb_bin_volume_facts_set_storage_total_bytes(facts, storage_bin_capacity(job->storage, &usage));
    pb_bin_volume_facts_set_storage_used_bytes(facts, taken > op->bin_bytes ? taken - op->bin_bytes : 0);
    measure_volume(job, facts, storage_bin_frees_late(job->storage) ? UINT64_MAX : taken);
}

static void list_clones(struct storage_job *job, const struct atl_bin *bin,
                        Atoll__Bin__V1__VolumeFacts *facts)
{
    const struct atl_bin_place place = {job->storage->id, job->agent->node};
    size_t capacity = 0;
    for (size_t i = 0; job->volume.base && i < bin->count; i++) {
        const Atoll__Bin__V1__Record *record = bin->items[i].record;
        for (size_t k = 0; k < record->n_volume; k++)
            if (atl_bin_volume_is_at(record, record->volume[k], place) &&
                atl_bin_depends_on(bin, record->volume[k], job->volume.name))
                pb_bin_volume_facts_add_clone(facts, &job->arena, &capacity,
                                              atl_arena_strdup(&job->arena, record->volume[k]->kept));
    }
}

static void rpc_examine(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__ExamineRequest *in)
{
    struct storage_job *job = storage_job_of_disk(agent, request, &in->base, in->volid);
    if (job == NULL)
        return;
    struct examine_op *op = atl_arena_new(&job->arena, struct examine_op);
    op->facts = pb_bin_volume_facts_new(&job->arena);
    job->output = &op->facts->base;
    if (job->volume.vmid != in->guest || job->storage->entry->imported ||
        storage_job_find_use(job, false) != NULL) {
        pb_bin_volume_facts_set_is_foreign(op->facts, true);
        storage_job_end(job);
        return;
    }

    const struct atl_bin *bin = storage_bin_keeper_entries(agent->bin_keeper);
    op->bin_bytes = atl_bin_bytes_at(bin, (struct atl_bin_place){job->storage->id, agent->node});
    op->aliases = storage_alias_candidates(job);
    list_clones(job, bin, op->facts);
    job->extra = op;
    storage_job_submit(job, examine_volume);
}

/* --- the renames --- */

struct bin_op {
    const Atoll__Storage__V1__BinRequest *in;
    Atoll__Storage__V1__BinReply *reply;
    struct storage_volume kept;
    bool is_in_use; /* a guest names job->volume */
    enum atl_code (*act)(struct storage_job *job, const struct bin_op *op);
};

static enum atl_code move_in(struct storage_job *job, const struct bin_op *op)
{
    bool existed = false;
    if (op->is_in_use)
        return storage_bin_volume_find(job->storage, &op->kept, &job->err);
    const enum atl_code code = storage_bin_volume_rename(job->storage, &job->volume, &op->kept, &job->err);
    if (code == ATL_E_EXISTS) /* the volume is in the bin, and another one has its old name */
        return storage_bin_volume_find(job->storage, &op->kept, &job->err);
    if (code != ATL_E_UNIMPLEMENTED || op->in->volume->place != NULL)
        return code;
    ATL_TRY(job->driver->remove(job->storage, &job->volume, &existed, &job->err));
    return atl_fail(&job->err, ATL_E_ABSENT, NULL, "it was removed, because %s",
                    atl_bin_fate_to_text(ATL_BIN_CANNOT_RENAME));
}

static enum atl_code move_out(struct storage_job *job, const struct bin_op *op)
{
    ATL_TRY(storage_bin_volume_rename(job->storage, &op->kept, &job->volume, &job->err));
    return storage_bin_volume_relink(job->storage, &job->volume, &job->err);
}

/* Returns the volume's own name with the id of its new owner, without the base of a linked clone. */
static const char *renumber_volume(const struct storage_volume *volume, uint32_t vmid,
                                   struct atl_arena *arena)
{
    const char *folder = volume->is_plain ? "" : atl_arena_format(arena, "%" PRIu32 "/", vmid);
    if (!storage_volume_names_owner(volume))
        return atl_arena_format(arena, "%s:%s%s", volume->storage, folder, volume->file);
    const char *owner = strchr(volume->file, '-');
    return atl_arena_format(arena, "%s:%s%.*s-%" PRIu32 "%s", volume->storage, folder,
                            (int)(owner - volume->file), volume->file, vmid, strchr(owner + 1, '-'));
}

/* Errors: ATL_E_EXISTS. */
static enum atl_code check_free(struct storage_job *job, const struct bin_op *op,
                                const struct storage_volume *volume)
{
    for (size_t i = 0; i < op->in->n_taken; i++)
        if (atl_volid_same(op->in->taken[i], storage_volume_to_text(volume, &job->arena)))
            return ATL_E_EXISTS;
    const enum atl_code code = storage_bin_volume_find(job->storage, volume, &job->err);
    return code == ATL_E_ABSENT ? ATL_OK : code ?: ATL_E_EXISTS;
}

static enum atl_code find_place(struct storage_job *job, const struct bin_op *op)
{
    struct storage_volume place;
    struct storage_volume base;
    ATL_TRY(storage_bin_volume_find(job->storage, &op->kept, &job->err));
    ATL_TRY(storage_volume_parse(renumber_volume(&job->volume, op->in->vmid, &job->arena), NULL, &place,
                                 &job->err));
    enum atl_code code = check_free(job, op, &place);
    for (uint32_t disk = 0; code == ATL_E_EXISTS && disk < STORAGE_DISKS_MAX; disk++) {
        struct storage_plan plan = {.volume = place, .next_free = true};
        storage_plan_name(&plan, disk);
        place = plan.volume;
        if (job->volume.base)
            ATL_TRY(storage_volume_as_base(&plan.volume, &place, &job->err));
        code = check_free(job, op, &place);
    }
    if (code == ATL_E_EXISTS)
        return atl_fail(&job->err, code, NULL, "storage '%s' has no free name for a disk", job->storage->id);
    ATL_TRY(code);

    if (op->in->volume->parent != NULL) {
        const struct storage_volume clone = place;
        ATL_TRY(storage_volume_parse_name(op->in->volume->parent, NULL, &base, &job->err));
        ATL_TRY(storage_bin_volume_find(job->storage, &base, &job->err));
        ATL_TRY(storage_volume_link(&base, &clone, &place, &job->err));
    }
    pb_storage_bin_reply_set_place(op->reply, storage_volume_to_text(&place, &job->arena));
    return ATL_OK;
}

/* The request of a killed task may still run when the next task sends its own. */
static void act_under_lock(struct storage_job *job)
{
    const struct bin_op *op = job->extra;
    ATL_CLEANUP(storage_bin_volume_unlock) struct storage_bin_volume_lock lock = {0};
    job->code = storage_bin_volume_lock(op->kept.file, &lock, &job->err);
    if (job->code == ATL_OK)
        job->code = job->driver->activate(job->storage, &job->err);
    if (job->code == ATL_OK)
        job->code = op->act(job, op);
}

static void start_bin_job(struct storage_agent *agent, struct atl_request *request, struct bin_op given,
                          const char *volid)
{
    struct storage_job *job = storage_job_new(agent, request, &given.in->base, NULL);
    if (job == NULL)
        return;
    struct bin_op *op = atl_arena_copy(&job->arena, &given, sizeof given);
    if (storage_job_volume(job, NULL, volid, "volid") == ATL_OK)
        job->code = storage_bin_volume_of(op->in->volume, &op->kept, &job->err);
    if (job->code == ATL_E_ABSENT) /* the volume is not missing: its storage may return */
        job->code = job->err.code = ATL_E_STATE;
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    op->reply = pb_storage_bin_reply_new(&job->arena);
    op->is_in_use = op->act == move_in && storage_job_find_use(job, true) != NULL;
    if (op->act == move_in && !op->is_in_use)
        storage_copies_stop_streams(agent->copies, &job->volume, NULL);
    job->output = &op->reply->base;
    job->extra = op;
    storage_job_submit(job, act_under_lock);
}

static void rpc_move_in(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__BinRequest *in)
{
    start_bin_job(agent, request, (struct bin_op){.in = in, .act = move_in},
                  in->volume->place ?: in->volume->volid);
}

static void rpc_find_place(struct storage_agent *agent, struct atl_request *request,
                           const Atoll__Storage__V1__BinRequest *in)
{
    start_bin_job(agent, request, (struct bin_op){.in = in, .act = find_place}, in->volume->volid);
}

static void rpc_move_out(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Storage__V1__BinRequest *in)
{
    start_bin_job(agent, request, (struct bin_op){.in = in, .act = move_out}, in->volume->place ?: "");
}

ATL_HANDLERS(storage_v1_BinVolumes, struct storage_agent, .Examine = rpc_examine, .MoveIn = rpc_move_in,
             .FindPlace = rpc_find_place, .MoveOut = rpc_move_out, .Overwrite = storage_rpc_overwrite,
             .RestoreFiles = storage_rpc_restore_files);

void storage_serve_bin(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, storage_v1_BinVolumes, agent);
}
