/* Each thread takes the most urgent step: hashing a full group, else storing, else loading. */
#include "backup/pipeline.h"

#include <stdlib.h>

#include "backup/format/index.h"
#include "backup/format/lanes.h"
#include "io/thread.h"

/* These keep the processor busy while the target pauses. No load begins while WAITING_MAX chunks wait. */
constexpr int STORES_MAX = 16;
constexpr int WAITING_MAX = ATL_PBS_LANES + ATL_PBS_LANES / 2;

struct slot {
    struct slot *next;
    struct atl_pbs_chunk chunk;
    bool is_hashed;
};

struct queue {
    struct slot *first, *last;
    size_t count;
};

/* The transfer's lock guards the variable fields. */
struct run {
    const struct atl_pbs_pipeline *pipeline;
    struct atl_pbs_transfer *transfer;
    bool groups;
    size_t loading_max, storing_max;
    size_t next_item, loading_count, hashing_count, storing_count;
    struct queue spare, loaded, hashed;
};

static void push(struct queue *queue, struct slot *slot)
{
    slot->next = NULL;
    *(queue->count++ > 0 ? &queue->last->next : &queue->first) = slot;
    queue->last = slot;
}

static struct slot *pop(struct queue *queue)
{
    struct slot *slot = queue->first;
    queue->first = slot->next;
    queue->count--;
    return slot;
}

static bool run_step(struct run *run, atl_pbs_step_fn *step, struct slot *slot, struct atl_pbs_packer *packer)
{
    struct atl_error error = {0};
    enum atl_code code = step(run->pipeline->context, &slot->chunk, packer, &error);
    if (code != ATL_OK)
        atl_pbs_transfer_fail(run->transfer, code, &error);
    return code == ATL_OK;
}

/* This function and the next two release the lock while they work. */
static void store_slot(struct run *run, struct slot *slot, struct atl_pbs_packer *packer)
{
    struct atl_pbs_chunk *chunk = &slot->chunk;
    run->storing_count++;
    pthread_cond_broadcast(&run->transfer->changed); /* the queue has room for a load */
    pthread_mutex_unlock(&run->transfer->lock);
    if (!slot->is_hashed)
        chunk->digest = atl_pbs_digest_of(chunk->key, chunk->data.data, chunk->data.length);
    run_step(run, run->pipeline->store, slot, packer);
    pthread_mutex_lock(&run->transfer->lock);
    run->storing_count--;
    push(&run->spare, slot);
}

static void load_next(struct run *run, struct atl_pbs_packer *packer)
{
    struct slot *slot = run->spare.count > 0 ? pop(&run->spare) : atl_new0(struct slot);
    *slot = (struct slot){.chunk = {.item = run->next_item++, .data = slot->chunk.data}};
    atl_buf_reset(&slot->chunk.data);
    run->loading_count++;
    pthread_mutex_unlock(&run->transfer->lock);
    const bool has_data = run_step(run, run->pipeline->load, slot, packer) && slot->chunk.data.length > 0;
    pthread_mutex_lock(&run->transfer->lock);
    run->loading_count--;
    if (!has_data)
        push(&run->spare, slot);
    else if (run->groups && slot->chunk.data.length == ATL_PBS_CHUNK_BYTES)
        push(&run->loaded, slot);
    else
        store_slot(run, slot, packer);
}

/* Leaves a small last group to the threads that store it. */
static void hash_group(struct run *run)
{
    struct slot *slots[ATL_PBS_LANES];
    struct atl_pbs_lane lanes[ATL_PBS_LANES];
    size_t count = 0;
    for (; count < ATL_PBS_LANES && run->loaded.count > 0; count++) {
        slots[count] = pop(&run->loaded);
        lanes[count] =
            (struct atl_pbs_lane){.key = slots[count]->chunk.key, .data = slots[count]->chunk.data.data};
    }
    const bool is_useful = count >= ATL_PBS_LANES_USEFUL;
    if (is_useful) {
        run->hashing_count += count;
        pthread_mutex_unlock(&run->transfer->lock);
        atl_pbs_digest_lanes(lanes, count, ATL_PBS_CHUNK_BYTES);
        pthread_mutex_lock(&run->transfer->lock);
        run->hashing_count -= count;
    }
    for (size_t i = 0; i < count; i++) {
        slots[i]->chunk.digest = lanes[i].digest;
        slots[i]->is_hashed = is_useful;
        push(&run->hashed, slots[i]);
    }
    pthread_cond_broadcast(&run->transfer->changed);
}

/* Returns false if no step can begin now. */
static bool take_step(struct run *run, struct atl_pbs_packer *packer)
{
    const bool has_items = run->next_item < run->pipeline->count;
    const size_t waiting = run->loaded.count + run->hashing_count + run->hashed.count;
    if (run->loaded.count >= (has_items || run->loading_count > 0 ? ATL_PBS_LANES : 1))
        hash_group(run);
    else if (run->hashed.count > 0 && run->storing_count < run->storing_max)
        store_slot(run, pop(&run->hashed), packer);
    else if (has_items && run->loading_count < run->loading_max && waiting < WAITING_MAX)
        load_next(run, packer);
    else
        return false;
    return true;
}

static bool is_finished(const struct run *run)
{
    return run->next_item == run->pipeline->count &&
           run->loading_count + run->loaded.count + run->hashing_count + run->hashed.count == 0;
}

static void *run_thread(void *context)
{
    struct run *run = context;
    struct atl_pbs_transfer *transfer = run->transfer;
    ATL_CLEANUP(atl_pbs_packer_done) struct atl_pbs_packer packer = {0};
    pthread_mutex_lock(&transfer->lock);
    while (!transfer->failed && !is_finished(run))
        if (!take_step(run, &packer))
            pthread_cond_wait(&transfer->changed, &transfer->lock);
    pthread_cond_broadcast(&transfer->changed);
    pthread_mutex_unlock(&transfer->lock);
    return NULL;
}

static void free_slots(struct queue *queue)
{
    while (queue->count > 0) {
        struct slot *slot = pop(queue);
        atl_buf_done(&slot->chunk.data);
        free(slot);
    }
}

/* Each thread has buffers of its own, which few cores cannot keep busy. A disk needs many writes at once. */
static size_t count_default_stores(const struct atl_pbs_pipeline *pipeline)
{
    const size_t cores = pipeline->is_store_busy ? atl_core_count() : 0;
    return cores > 0 && 2 * cores + 4 < STORES_MAX ? 2 * cores + 4 : STORES_MAX;
}

enum atl_code atl_pbs_pipeline_run(const struct atl_pbs_pipeline *pipeline, struct atl_pbs_transfer *transfer,
                                   struct atl_error *err)
{
    struct run run = {
        .pipeline = pipeline,
        .transfer = transfer,
        .groups = pipeline->groups && atl_pbs_has_lanes(),
        .loading_max = pipeline->threads > 0 ? pipeline->threads : atl_pbs_count_default_threads(),
        .storing_max = pipeline->threads > 0 ? pipeline->threads : count_default_stores(pipeline)};
    const size_t threads = run.loading_max + (run.groups ? run.storing_max : 0);
    atl_pbs_transfer_start(transfer, threads, pipeline->count, run_thread, &run);
    enum atl_code code = atl_pbs_transfer_join(transfer, err);
    free_slots(&run.spare);
    free_slots(&run.loaded);
    free_slots(&run.hashed);
    return code;
}
