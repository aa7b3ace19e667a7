/* The threads, the first error, the progress and the speed limit of a transfer. */
#include "backup/transfer.h"

#include "io/wait.h"

constexpr int DEFAULT_THREADS_MAX = 16;
constexpr atl_ns THROTTLE_STEP = 50 * ATL_MS;

void atl_pbs_packer_done(struct atl_pbs_packer *packer)
{
    atl_pbs_codec_free(packer->codec);
    atl_buf_done(&packer->blob);
}

void atl_pbs_transfer_init(struct atl_pbs_transfer *transfer, atl_pbs_progress_fn *on_progress, void *context)
{
    *transfer = (struct atl_pbs_transfer){.on_progress = on_progress, .context = context};
    pthread_mutex_init(&transfer->lock, NULL);
    pthread_cond_init(&transfer->changed, NULL);
}

void atl_pbs_transfer_done(struct atl_pbs_transfer *transfer)
{
    atl_assert(transfer->threads.count == 0);
    pthread_cond_destroy(&transfer->changed);
    pthread_mutex_destroy(&transfer->lock);
}

/* More threads than cores, because each thread also waits for the disk and the server. */
size_t atl_pbs_count_default_threads(void)
{
    size_t cores = atl_core_count();
    size_t count = cores > 0 ? 2 * cores + 2 : SIZE_MAX;
    return count < DEFAULT_THREADS_MAX ? count : DEFAULT_THREADS_MAX;
}

void atl_pbs_transfer_start(struct atl_pbs_transfer *transfer, size_t count, size_t useful,
                            void *(*run)(void *), void *context)
{
    if (count == 0)
        count = atl_pbs_count_default_threads();
    count = count < useful ? count : useful;
    atl_threads_grow(&transfer->threads, count < ATL_PBS_THREADS_MAX ? count : ATL_PBS_THREADS_MAX, run,
                     context);
    if (transfer->threads.count == 0 && useful > 0)
        atl_pbs_transfer_fail(transfer, ATL_E_LIMIT, &(struct atl_error){.text = "cannot start a thread"});
}

enum atl_code atl_pbs_transfer_join(struct atl_pbs_transfer *transfer, struct atl_error *err)
{
    (void)atl_threads_join(&transfer->threads, 0);
    return atl_pbs_transfer_check(transfer, err);
}

void atl_pbs_transfer_fail(struct atl_pbs_transfer *transfer, enum atl_code code,
                           const struct atl_error *error)
{
    pthread_mutex_lock(&transfer->lock);
    if (!transfer->failed) {
        transfer->error = *error;
        transfer->error.code = code;
        transfer->failed = true;
    }
    pthread_cond_broadcast(&transfer->changed);
    pthread_mutex_unlock(&transfer->lock);
}

enum atl_code atl_pbs_transfer_check(struct atl_pbs_transfer *transfer, struct atl_error *err)
{
    if (!transfer->failed)
        return ATL_OK;
    if (err)
        *err = transfer->error; /* never changes again */
    return transfer->error.code;
}

void atl_pbs_transfer_count(struct atl_pbs_transfer *transfer, uint64_t size, bool zero,
                            uint64_t transferred_bytes)
{
    pthread_mutex_lock(&transfer->lock);
    transfer->progress.done_bytes += size;
    transfer->progress.zero_bytes += zero ? size : 0;
    transfer->progress.reused_bytes += !zero && transferred_bytes == 0 ? size : 0;
    transfer->progress.transferred_bytes += transferred_bytes;
    bool go_on = transfer->failed || !transfer->on_progress ||
                 transfer->on_progress(transfer->context, &transfer->progress);
    pthread_mutex_unlock(&transfer->lock);
    if (!go_on)
        atl_pbs_transfer_fail(transfer, ATL_E_CANCELLED,
                              &(struct atl_error){.text = "the transfer was cancelled"});
}

void atl_pbs_throttle_wait(struct atl_pbs_throttle *throttle, size_t size, const atomic_bool *stop,
                           const atomic_bool *other_stop)
{
    if (throttle->bytes_per_second == 0)
        return;
    atl_ns cost = (atl_ns)(size * (uint64_t)ATL_SECOND / throttle->bytes_per_second);
    atl_ns now = atl_clock_monotonic(), before = throttle->paid_until, until;
    do
        until = (before > now ? before : now) + cost;
    while (!atomic_compare_exchange_weak(&throttle->paid_until, &before, until));
    struct atl_wait wait = atl_wait_begin(until - now, THROTTLE_STEP);
    wait.cancel = stop;
    while (!*other_stop && atl_wait_pause(&wait)) {
    }
}
