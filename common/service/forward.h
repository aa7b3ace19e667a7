/*
 * Serves the methods of a worker on the bus by running its program for each call (service/oneshot.h), starts
 * their tasks, and calls the periodic ones. The contract says which these are (pure/codec/workers.h). Callers
 * keep the name of the resident service, whichever release they have.
 */
#ifndef ATL_SERVICE_FORWARD_H
#define ATL_SERVICE_FORWARD_H

#include "atoll/bus/v1/oneshot.pb-c.h"
#include "pure/codec/workers.h"
#include "service/service.h"

struct atl_forwarder;

struct atl_forwarder_options {
    const struct atl_worker *worker; /* its program lies beside this one */
    const char *launcher;            /* the path of atoll-worker-launch, if the worker has its own user */
    struct atl_loop *loop;
    struct atl_bus *bus;
    const char *node;
    const char *run_dir;
    const char *state_dir;
    /* Sets the rights of the caller. request NULL: the service itself calls. May be NULL. */
    void (*grant)(const struct atl_request *request, Atoll__Bus__V1__OneshotCall *call, void *user);
    /* Starts a task, and answers the request unless that is NULL. */
    enum atl_code (*start_task)(struct atl_request *request, const struct atl_task_start *start, void *user,
                                struct atl_error *err);
    /* Judges the conditions of a periodic method that is due. May be NULL. */
    bool (*allows_work)(const struct atl_work *work, void *user);
    void *user;
};

/* The options are copied; what they point to is borrowed. */
struct atl_forwarder *atl_forwarder_new(const struct atl_forwarder_options *options);
/* Kills the running calls, without callbacks. Tasks continue. */
void atl_forwarder_free(struct atl_forwarder **forwarder);

/* True if a running call has this assertion. */
bool atl_forwarder_runs_for(const struct atl_forwarder *forwarder, const uint8_t *assertion, size_t size);

/* output is borrowed. It is NULL after a failure, and if the call has started a task. */
typedef void atl_forwarder_fn(const ProtobufCMessage *output, const struct atl_error *error, void *user);
/* Calls a method for the service itself. Calls `done` exactly once, possibly before it returns. */
void atl_forwarder_call(struct atl_forwarder *forwarder, const struct atl_rpc *rpc,
                        const ProtobufCMessage *input, atl_forwarder_fn *done, void *user);

#endif
