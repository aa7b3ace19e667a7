/*
 * Volume copies as background jobs: imports, and transfers to and from other nodes. Callers poll them with
 * ImportWait (volume.proto). A failed job leaves no files behind.
 */
#ifndef STORAGE_COPY_JOB_H
#define STORAGE_COPY_JOB_H

#include <stdatomic.h>

#include "storage.h"
#include "stream/stream.h"
#include "tool/qemu_img.h"

enum storage_copy_state { STORAGE_COPY_RUNNING, STORAGE_COPY_DONE, STORAGE_COPY_FAILED };

struct storage_copy {
    struct atl_pool_job pool_job; /* must be the first member */
    struct storage_copy *next;
    struct storage_copies *copies;
    char id[33];
    struct storage_config config; /* in arena; storage points into it */
    struct atl_arena arena;
    const struct storage_definition *storage;
    const struct storage_driver *driver; /* the driver of `storage` */
    struct storage_slot slot;            /* the new volume; fd -1 and no name: none */
    int source;                          /* source descriptor, or -1 */
    enum storage_format source_format;
    char *probed_name;                      /* in arena: source name if its format was probed, or NULL */
    uint64_t size_bytes;                    /* as the guest sees it */
    void (*act)(struct storage_copy *copy); /* runs in a thread; on failure, sets err and cleans up */
    const char *title;                      /* for the log; NULL: "copy" */
    void *op;                               /* in arena: more input of act() */
    uint32_t import_vmid;                   /* StopImports for this guest cancels the job; 0: none */
    bool is_moving;                         /* to or from another node */
    bool flattens;                          /* the sent volume is a linked clone */
    bool converts;                          /* an image is sent as raw, or a folder is received as an image */
    bool makes_base;                        /* the received volume is that of a template */
    bool runs_unpolled;                     /* needs no polling, because the caller polls the sending node */
    struct atl_stream_offer offer;          /* to another node */
    struct atl_stream_server *server;       /* from another node */
    /* A transfer by the storage's own streams; the texts live in the arena. */
    const char *stream_end;             /* the last snapshot; NULL: another kind of transfer */
    const char *stream_since;           /* the target has this snapshot; may be NULL */
    _Atomic uint64_t sent_snapshots[2]; /* hashes of the names that the current stream needs */
    uint64_t limit_bytes_s;
    int stop;             /* eventfd that interrupts waits for the other node */
    atomic_uint progress; /* 0..10000 */
    atomic_bool cancel;
    enum storage_copy_state state;
    struct atl_error err;
    atl_ns polled_at;
    atl_ns ended_at;
    struct storage_waiter *waiters;
};

/* Creates and lists a job on this storage. On failure, returns NULL and sets err (ATL_E_LIMIT: too many). */
struct storage_copy *storage_copy_new(struct storage_agent *agent, const char *storage,
                                      struct atl_error *err);
/* Discards the partial volume and frees the job. */
void storage_copy_abandon(struct storage_copy *copy);
/* Submits the job to the pool. Errors: ATL_E_UNAVAILABLE the queue is full; the caller still owns the job. */
enum atl_code storage_copy_start(struct storage_copy *copy, struct atl_pool *pool,
                                 void (*act)(struct storage_copy *copy), struct atl_error *err);
/* Returns the conversion into the slot, which becomes descriptor 4. The caller adds the source. */
struct atl_qemu_img storage_copy_conversion(const struct storage_copy *copy);
/* Cancels the transfers that keep the storage from deleting this snapshot (NULL: any) of the volume. */
void storage_copies_stop_streams(struct storage_copies *copies, const struct storage_volume *volume,
                                 const char *snapshot);
/* Counts the running transfers to and from other nodes. */
size_t storage_copies_moving(const struct storage_copies *copies);
/* True if a job that is not needed should leave its place to others. */
bool storage_copies_are_busy(const struct storage_copies *copies);

/*
 * Checks the image at copy->source and sets size_bytes. Blocks. name is used in errors.
 * Errors: ATL_E_INVALID the image is invalid or depends on another file.
 */
enum atl_code storage_copy_read_source(struct storage_copy *copy, const char *name, struct atl_error *err);

#endif
