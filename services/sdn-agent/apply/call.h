/*
 * One request to atoll-network-apply. Each runs in a process of its own, as root, so a verb may block.
 *
 * To add a verb, give RootRequest a field (root.proto), write the function in a file of its own, and add it
 * to the table in verbs.c.
 */
#ifndef SDN_APPLY_CALL_H
#define SDN_APPLY_CALL_H

#include "pure/base/buf.h"
#include "pure/codec/codec.h"

struct sdn_call {
    const char *node;
    const char *run_dir;      /* the node's RUN */
    const char *run_folder;   /* RUN/network-apply, which all can read */
    const char *state_folder; /* STATE/network-apply, for root only */
    const char *interfaces;   /* the host's file */
    struct atl_arena *arena;
    int connection;                 /* -1: no caller waits */
    const ProtobufCMessage *result; /* a verb may set it; must live in the arena */
};

/* `input` is the verb's field of RootRequest, validated. */
typedef enum atl_code sdn_verb_fn(struct sdn_call *call, const ProtobufCMessage *input,
                                  struct atl_error *err);

struct sdn_verb {
    const char *name; /* of the field in RootRequest */
    sdn_verb_fn *fn;
    const char
        *lock; /* verbs with the same lock run one at a time, and wait up to 30 s for it; may be NULL */
};

/* Returns NULL for an unknown verb. */
const struct sdn_verb *sdn_verb_find(const char *name);

/* Reads the request from call->connection, runs its verb and answers. */
void sdn_call_serve(struct sdn_call *call);

/* Sends a line to the caller's on_log. A caller that has gone is ignored. */
ATL_PRINTF(2, 3) void sdn_call_log(struct sdn_call *call, const char *format, ...);

/* Locks RUN/network-apply/NAME.lock until *ret_fd is closed. Errors: ATL_E_CONFLICT timeout; ATL_E_IO. */
enum atl_code sdn_call_lock(const struct sdn_call *call, const char *name, atl_ns timeout, int *ret_fd,
                            struct atl_error *err);

#endif
