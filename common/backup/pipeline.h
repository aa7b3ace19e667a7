/* Runs the chunks of a transfer through three steps on several threads: load, hash and store. */
#ifndef ATL_BACKUP_PIPELINE_H
#define ATL_BACKUP_PIPELINE_H

#include "backup/transfer.h"

struct atl_pbs_chunk {
    size_t item;                   /* from 0 to count - 1 */
    struct atl_buf data;           /* `load` fills it; if it stays empty, the item is finished */
    const struct atl_pbs_key *key; /* `load` sets the key of the digest, or leaves NULL */
    size_t fetched_bytes;          /* for the callbacks */
    struct atl_pbs_digest digest;  /* for `store` */
};

/* Several threads call a step at once. The packer belongs to the calling thread. */
typedef enum atl_code atl_pbs_step_fn(void *context, struct atl_pbs_chunk *chunk,
                                      struct atl_pbs_packer *packer, struct atl_error *err);

struct atl_pbs_pipeline {
    size_t count;
    unsigned threads; /* the most loads at once, and the most stores; 0: the defaults */
    /*
     * true: whole chunks wait for each other, so that one thread can hash many at once. false: a thread
     * stores its chunk before it loads another. That suits steps that wait for a turn or a speed limit.
     */
    bool groups;
    bool is_store_busy;            /* `store` uses the processor, and waits little for its target */
    atl_pbs_step_fn *load, *store; /* loads begin in the order of the items */
    void *context;
};

/* Blocks until all items are finished, or until the transfer has failed. Returns its first error. */
enum atl_code atl_pbs_pipeline_run(const struct atl_pbs_pipeline *pipeline, struct atl_pbs_transfer *transfer,
                                   struct atl_error *err);

#endif
