/* Receiving a guest from Proxmox VE. proto/atoll/remote/v1/tunnel.proto describes the parts. */
#ifndef COMPUTE_MIGRATION_MTUNNEL_H
#define COMPUTE_MIGRATION_MTUNNEL_H

#include <poll.h>

#include "atoll/remote/v1/tunnel.pb-c.h"
#include "compute.h"
#include "core/migration/control.h"
#include "guest/task.h"

#define COMPUTE_MTUNNEL_TICKET_PREFIX "PVETUNNEL:"
constexpr int COMPUTE_MTUNNEL_TICKET_LENGTH = sizeof COMPUTE_MTUNNEL_TICKET_PREFIX - 1 + 32;
constexpr int COMPUTE_MTUNNEL_VOLUMES_MAX = 512;

/* --- the agent (rpc_mtunnel.c, rpc_mtunnel_admit.c) --- */

/* Errors: ATL_E_DENIED the caller may not allocate there. */
enum atl_code compute_mtunnel_check_storage(const struct compute_agent *compute, struct atl_request *request,
                                            const char *storage, struct atl_error *err);
/* bridge may be NULL. Errors: ATL_E_INVALID the node lacks it. */
enum atl_code compute_mtunnel_find_bridge(const struct compute_agent *compute,
                                          const struct compute_guest_kind *kind, const char *field,
                                          const char *bridge, struct atl_error *err);
enum atl_code compute_mtunnel_admit(struct compute_agent *compute, struct atl_request *request,
                                    const Atoll__Remote__V1__AdmitRequest *in, struct atl_error *err);

/* --- the worker --- */

/* One volume on its way from a WebSocket to a task of storage-agent. The descriptors are -1 without one. */
struct compute_mtunnel_import {
    bool is_open; /* from disk-import until the source has the result */
    bool has_snapshots;
    bool is_raw; /* the header of the stream gives its length */
    bool has_source;
    char name[256];
    int source;  /* the connection from the gateway */
    int sink;    /* the pipe to the task; closed at the end of the stream */
    int command; /* the task ends when it closes, and sends its result here */
    uint8_t header[COMPUTE_CONTROL_HEADER_BYTES];
    uint64_t received_bytes;
    uint8_t *block; /* bytes that the pipe has not taken yet */
    size_t block_start;
    size_t block_end;
    atl_ns first_query_at; /* 0: none yet */
    atl_ns logged_at;
    const Atoll__Remote__V1__Imported *result; /* NULL: none yet */
};

struct compute_mtunnel {
    struct compute_guest_task guest; /* its file is the reservation */
    const Atoll__Remote__V1__Tunnel *spec;
    int control; /* -1 until the source connects */
    struct compute_control_times times;
    struct compute_mtunnel_import import;
    atl_ns query_until; /* a query-disk-import waits until then; 0: none does */
    Atoll__Remote__V1__Imported *volumes[COMPUTE_MTUNNEL_VOLUMES_MAX];
    size_t volume_count;
    struct atl_buf config; /* the checked file; empty: none yet */
    bool has_arrived;      /* the guest stays, whatever happens */
    bool may_have_arrived; /* the write of its file has an unknown result */
    bool has_started;
    bool is_removed;
    struct atl_error refusal; /* the first one */
};

/* mtunnel_commands.c. Both return an error only if the tunnel must end. */
enum atl_code compute_mtunnel_run_line(struct compute_mtunnel *tunnel, const char *line, size_t length,
                                       struct atl_arena *arena, struct atl_error *err);
/* Answers a waiting query-disk-import if the result is there or the time is over. */
enum atl_code compute_mtunnel_answer_query(struct compute_mtunnel *tunnel, struct atl_error *err);
/* Removes the reservation and all new volumes, unless the guest has arrived. The agent retries a failure. */
enum atl_code compute_mtunnel_remove_guest(struct compute_mtunnel *tunnel, struct atl_error *err);

/* mtunnel_import.c */
constexpr int COMPUTE_MTUNNEL_IMPORT_FDS = 3;
/* Connects to the task that storage-agent has started. */
enum atl_code compute_mtunnel_import_begin(struct compute_mtunnel *tunnel,
                                           const Atoll__Remote__V1__ImportReply *started,
                                           struct atl_error *err);
/* Takes the connection if the import waits for one. */
void compute_mtunnel_import_attach(struct compute_mtunnel *tunnel, int *fd);
void compute_mtunnel_import_watch(const struct compute_mtunnel *tunnel,
                                  struct pollfd ret_fds[COMPUTE_MTUNNEL_IMPORT_FDS]);
/* Handles what poll() has found. Errors: ATL_E_INVALID bytes have followed the end of the stream. */
enum atl_code compute_mtunnel_import_step(struct compute_mtunnel *tunnel,
                                          const struct pollfd fds[COMPUTE_MTUNNEL_IMPORT_FDS],
                                          struct atl_error *err);
/* The source has asked for the result; see compute_control_is_stream_over(). */
void compute_mtunnel_import_note_query(struct compute_mtunnel *tunnel);
/* Closes everything. A task that still runs then leaves no volume. */
void compute_mtunnel_import_close(struct compute_mtunnel *tunnel);

#endif
