/*
 * Calls atoll-network-apply from sdn-agent's loop or from a task worker.
 *
 * A verb that has started runs to its end, even after the timeout or a cancellation of the call.
 */
#ifndef SDN_APPLY_CLIENT_H
#define SDN_APPLY_CLIENT_H

#include "atoll/network/v1/root.pb-c.h"
#include "io/loop.h"
#include "pure/codec/codec.h"

struct sdn_apply_op;

struct sdn_apply_options {
    const char *run_dir;
    const Atoll__Network__V1__RootRequest *request; /* copied */
    atl_ns timeout;                                 /* must be positive */
    const struct atl_message *result_type;          /* NULL: the verb has no result */
    void (*on_log)(const char *line, void *user);   /* may be NULL; must not cancel the call */
    void *user;                                     /* for on_log and the callback of sdn_apply_start() */
};

/*
 * `result` is NULL after a failure, and without a result_type. Both arguments are for the callback only.
 * Errors: those of the verb; ATL_E_DEADLINE; ATL_E_UNAVAILABLE the program is down, busy or was killed.
 */
typedef void sdn_apply_fn(const struct atl_error *error, const ProtobufCMessage *result, void *user);

/* Never returns NULL. The loop later calls fn once, with error->code ATL_OK on success, and frees the call.
 */
struct sdn_apply_op *sdn_apply_start(struct atl_loop *loop, const struct sdn_apply_options *options,
                                     sdn_apply_fn *fn);
/* Frees the call without a callback. Do not call it in or after the callback. Accepts NULL. */
void sdn_apply_cancel(struct sdn_apply_op *op);

/* Blocks. The result lives in the arena; both may be NULL without a result_type. */
enum atl_code sdn_apply_wait(const struct sdn_apply_options *options, struct atl_arena *arena,
                             const ProtobufCMessage **ret_result, struct atl_error *err);

#endif
