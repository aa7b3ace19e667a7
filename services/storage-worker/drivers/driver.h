/*
 * The drivers of atoll-storage-driver. The program serves one request at a time, so a driver may block.
 * docs/reference/storage-plugins.md describes the verbs; a built-in driver keeps the same rules as a plugin.
 */
#ifndef WORKER_DRIVERS_DRIVER_H
#define WORKER_DRIVERS_DRIVER_H

#include "atoll/storage/v1/worker.msg.h"
#include "core/findings.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"
#include "pure/storage/worker_verb.h"
#include "tool/tool.h"

struct worker_call {
    Atoll__Storage__V1__WorkerRequest *in;
    enum atl_worker_verb verb; /* of `in` */
    const Atoll__Storage__V1__Config *settings;
    Atoll__Storage__V1__WorkerReply *out;
    struct atl_arena *arena;
    const char *node;       /* NULL: storage-worker has not started this program */
    const char *run_dir;    /* RUN/storage-worker */
    const char *state_dir;  /* STATE/storage-worker */
    const char *credential; /* NULL: the storage has none */
    int lock; /* >0: the lock of a shared storage, which stays held while a process has this file */
    int pipe; /* send, receive: carries the stream */
    size_t volume_capacity;    /* of out->volumes */
    const char *group_devices; /* lvm: those of the volume group; NULL: not known yet */
    atl_ns group_checked_at;
};

/* The quota of a new copy leaves this much free, because a container writes its host name before it starts.
 */
constexpr int WORKER_QUOTA_ROOM_BYTES = 1 << 20;

typedef enum atl_code worker_verb_fn(struct worker_call *call, struct atl_error *err);

/* A driver is a list of these. A row without a function ends it. */
struct worker_verb {
    enum atl_worker_verb verb;
    worker_verb_fn *fn;
};

extern const struct worker_verb worker_nfs[], worker_cifs[], worker_glusterfs[], worker_cephfs[],
    worker_lvm[], worker_lvmthin[], worker_rbd[];
extern const struct worker_verb worker_iscsi[], worker_iscsidirect[], worker_zfspool[], worker_zfs[],
    worker_btrfs[], worker_secrets[];
/* Returns NULL if the type of the storage lacks the verb. */
worker_verb_fn *worker_find_verb(const struct worker_call *call);

/* Passes the request to the storage's plugin, which answers it. */
worker_verb_fn worker_call_plugin;

/* --- call.c --- */

void worker_send(const Atoll__Storage__V1__WorkerReply *reply);
/* Call it before each further request. */
void worker_restart_progress(void);
/* Reports a share from 0 to 1. The agent gives up on a driver that is silent for ten seconds. */
void worker_progress(double share);
/* Keeps the agent waiting for at most this time. For a step that has a time limit of its own. */
void worker_expect(atl_ns time);

/*
 * Runs the program, keeps the agent waiting, and lets the program hold the storage's lock. ret_output may be
 * NULL. Errors: ATL_E_IO, with the program's message.
 */
enum atl_code worker_run(struct worker_call *call, const struct atl_tool *tool, char **ret_output,
                         struct atl_error *err);
/* Runs the tool, and adds what it lists to the reply. */
enum atl_code worker_scan(struct worker_call *call, const struct atl_tool *tool, enum worker_listing listing,
                          struct atl_error *err);

/* Returns the path of a file in a folder of RUN that only root can read, and creates that folder. */
char *worker_private_path(const struct worker_call *call, const char *folder, const char *name);
/*
 * Runs the function while no other driver works on the volume, or on the status of the storage if `volume` is
 * NULL. An earlier driver may still work, although the agent has given up on it. Errors:
 * ATL_REASON_CHANGE_IN_PROGRESS; ATL_E_IO for the status.
 */
enum atl_code worker_run_locked(struct worker_call *call, const char *storage, const char *volume,
                                worker_verb_fn *fn, struct atl_error *err);
/* Writes a secret of the storage to such a file, because the arguments of a program are public. */
enum atl_code worker_write_secret(const struct worker_call *call, const char *ending, const char *text,
                                  const char **ret_path, struct atl_error *err);
/* Returns a short file of sysfs without its line end, or "". */
const char *worker_read_attribute(const struct worker_call *call, const char *folder, const char *name);
/* Returns the type of the file system that is mounted at the path, or NULL. */
const char *worker_find_mount(const struct worker_call *call, const char *path);

Atoll__Storage__V1__WorkerVolume *worker_add_volume(struct worker_call *call, const char *name,
                                                    uint64_t size_bytes);
/* For a stream that holds a folder in place of an image, or the reverse. */
enum atl_code worker_fail_stream_kind(const struct worker_call *call, struct atl_error *err);
/* Fails if a setting that the driver needs is NULL. */
enum atl_code worker_require(const char *value, const char *setting, struct atl_error *err);

#endif
