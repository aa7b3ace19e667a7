/* The shared state of the threads of one transfer: the first error, the progress and the speed limit. */
#ifndef ATL_BACKUP_TRANSFER_H
#define ATL_BACKUP_TRANSFER_H

#include <stdatomic.h>

#include "backup/format/blob.h"
#include "backup/progress.h"
#include "io/thread.h"

constexpr int ATL_PBS_THREADS_MAX = 64;

struct atl_pbs_transfer {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    atomic_bool failed;
    struct atl_error error;
    struct atl_pbs_progress progress;
    atl_pbs_progress_fn *on_progress;
    void *context;
    struct atl_threads threads;
};

/* The buffers with which one thread encodes or decodes blobs. All zero is valid. */
struct atl_pbs_packer {
    struct atl_pbs_codec *codec;
    struct atl_buf blob;
};
void atl_pbs_packer_done(struct atl_pbs_packer *packer);

size_t atl_pbs_count_default_threads(void);

void atl_pbs_transfer_init(struct atl_pbs_transfer *transfer, atl_pbs_progress_fn *on_progress,
                           void *context);
void atl_pbs_transfer_done(struct atl_pbs_transfer *transfer);
/* Starts `count` threads (0: by the number of cores), but at most `useful`. Fails the transfer if none
 * starts. */
void atl_pbs_transfer_start(struct atl_pbs_transfer *transfer, size_t count, size_t useful,
                            void *(*run)(void *), void *context);
/* Waits for the threads, and returns the first error. */
enum atl_code atl_pbs_transfer_join(struct atl_pbs_transfer *transfer, struct atl_error *err);

/* The functions below take the lock. */
void atl_pbs_transfer_fail(struct atl_pbs_transfer *transfer, enum atl_code code,
                           const struct atl_error *error);
enum atl_code atl_pbs_transfer_check(struct atl_pbs_transfer *transfer, struct atl_error *err);
/* Counts a chunk and runs the callback. A chunk that is not zero and has no transferred bytes was reused. */
void atl_pbs_transfer_count(struct atl_pbs_transfer *transfer, uint64_t size, bool zero,
                            uint64_t transferred_bytes);

struct atl_pbs_throttle {
    uint64_t bytes_per_second; /* 0: no limit */
    _Atomic atl_ns paid_until;
};
/* Sleeps until the limit allows these bytes, or until one of the flags is set. */
void atl_pbs_throttle_wait(struct atl_pbs_throttle *throttle, size_t size, const atomic_bool *stop,
                           const atomic_bool *other_stop);

#endif
