/* Reads what a Ceph cluster says about its images and its monitors. */
#ifndef WORKER_CORE_RBD_H
#define WORKER_CORE_RBD_H

#include "atoll/storage/v1/worker.pb-c.h"
#include "pure/base/arena.h"

struct worker_rbd_usage {
    uint64_t stored_bytes;
    uint64_t avail_bytes; /* without regard to the quota */
    uint64_t quota_bytes; /* 0: none */
};

/* Returns the space of a pool and the warnings about it, in the arena. */
Atoll__Storage__V1__WorkerStatus *worker_rbd_judge(const struct worker_rbd_usage *usage,
                                                   struct atl_arena *arena);

/* Reads the JSON of "osd pool ls detail". True if Ceph holds back the writes to this pool. */
bool worker_rbd_is_full(const char *json, const char *pool);

struct worker_rbd_header {
    bool has_size;
    uint64_t size_bytes;
    int64_t ctime;
    int64_t parent_pool;
    char *parent_id; /* NULL: the image is not a clone */
};

/* The keys that a list needs from the object rbd_header.ID. */
constexpr int WORKER_RBD_HEADER_KEYS = 3;
extern const char *const worker_rbd_header_keys[WORKER_RBD_HEADER_KEYS];

/* Adds one value to the header. Returns false if the value has an unknown encoding. */
bool worker_rbd_header_read(struct worker_rbd_header *header, const char *key, const uint8_t *value,
                            size_t size, struct atl_arena *arena);

/* Reads a text, such as the content of the object rbd_id.NAME. Returns NULL if it is cut. */
char *worker_rbd_text_read(const uint8_t *value, size_t size, struct atl_arena *arena);
/* Reads the name in a value snapshot_ID of a header. Returns NULL if Ceph may have made it for itself. */
char *worker_rbd_snapshot_read(const uint8_t *value, size_t size, struct atl_arena *arena);

struct worker_monitors {
    const char *fsid;
    const char *addresses; /* IP:PORT, divided by commas */
    bool is_v2;            /* the protocol at these addresses */
};

/* Reads the JSON of "mon dump". Returns false unless all monitors speak one protocol. */
bool worker_monitors_read(const char *json, struct atl_arena *arena, struct worker_monitors *ret_monitors);

/* True if the text can be one word or one option in a request to the kernel's rbd driver. */
bool worker_krbd_word_ok(const char *text);

/* Returns the IP address in a client's address, such as "v1:192.0.2.1:0/77", or in the first of a list. */
const char *worker_ceph_host(const char *address, struct atl_arena *arena);

struct worker_ceph_node {
    const char *name;
    const char *host; /* as Ceph sees it */
};

/* Returns the name of the node at this host. NULL: there is none, or several share it, as behind NAT. */
const char *worker_ceph_find_node(const struct worker_ceph_node *nodes, size_t count, const char *host);

#endif
