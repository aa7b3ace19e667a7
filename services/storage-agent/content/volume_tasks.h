/* Copies, exports and imports of single volumes: the methods and their tasks. */
#ifndef STORAGE_CONTENT_VOLUME_TASKS_H
#define STORAGE_CONTENT_VOLUME_TASKS_H

#include "atoll/local/v1/local.atl.h"
#include "atoll/storage/v1/job.pb-c.h"
#include "atoll/storage/v1/storage.atl.h"
#include "storage.h"

/* rpc_copy.c, rpc_stream.c */
void storage_rpc_copy_volume(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Storage__V1__CopyContentRequest *in);
void storage_rpc_export(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Local__V1__ExportRequest *in);
void storage_rpc_import_stream(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Local__V1__ImportRequest *in);
/* rpc_tunnel.c */
void storage_serve_tunnel(struct storage_agent *agent);
/* Errors: ATL_E_INVALID the storage takes no such volume, or its name has no owner or has a base. */
enum atl_code storage_check_new_disk(const struct storage_definition *storage,
                                     const struct storage_volume *volume, const char *field,
                                     struct atl_error *err);

/* task_copy.c, task_export.c, task_import.c */
atl_task_fn storage_copy_task, storage_export_task, storage_import_task;

/* --- meter.c --- */

struct storage_meter {
    struct atl_task *task;
    uint64_t total_bytes; /* 0: unknown */
    atl_ns logged_at;
};
/* Sets the task's progress, and logs it every few seconds. Errors: ATL_E_CANCELLED the task was stopped. */
enum atl_code storage_meter_report(struct storage_meter *meter, uint64_t done_bytes, struct atl_error *err);

/* --- stream.c: a stream is the size of the volume in 8 bytes, little-endian, and then its data --- */

constexpr int STORAGE_STREAM_BLOCK_BYTES = 1 << 20;

struct storage_stream {
    struct atl_arena *arena;
    const Atoll__Storage__V1__StreamJob *job;
    struct storage_target target;
    struct storage_volume volume;
    enum storage_format format; /* of the data; STORAGE_SUBVOL: a tar archive */
    struct storage_meter meter;
    int fd;      /* the file or the pipe of the command */
    int command; /* its connection, which ends with it */
    uint8_t *block;
    const char *imported; /* the new volume, once it exists */
};

/* Converts "raw+size" and the other names, which the codec has checked. */
enum storage_format storage_stream_format(const char *text);

/* True for "zfs" and "btrfs". These streams have no size before their data. */
bool storage_stream_is_native(const char *text);

typedef enum atl_code storage_stream_fn(struct storage_stream *stream, struct atl_error *err);
/* Waits for the command to pass its descriptor, finds the storage, and calls fn. */
enum atl_code storage_stream_run(struct atl_task *task, storage_stream_fn *fn, struct atl_error *err);
/* Like storage_meter_report(). It also fails if the command has ended. */
enum atl_code storage_stream_report(struct storage_stream *stream, uint64_t done_bytes,
                                    struct atl_error *err);

/* import_draft.c. The task records its draft, and the agent calls the second function for each ended task. */
enum atl_code storage_import_note_draft(const struct storage_stream *stream, const struct storage_slot *slot,
                                        struct atl_error *err);
void storage_import_task_ended(struct storage_agent *agent, const struct atl_task_info *info);

/* task_native.c. The import fills a slot that was reserved for a stream. */
storage_stream_fn storage_export_native;
enum atl_code storage_import_native(struct storage_stream *stream, const struct storage_slot *slot,
                                    struct atl_error *err);

#endif
