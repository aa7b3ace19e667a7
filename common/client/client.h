/*
 * Calls the public methods of a cluster with their typed messages. The functions block.
 *
 *     Atoll__Pool__V1__ListPoolsRequest request = pb_pool_list_pools_request();
 *     const Atoll__Pool__V1__ListPoolsReply *pools = NULL;
 *     ATL_TRY(ATL_CALL(client, pool_v1_Pools_ListPools, &request, &pools, err));
 */
#ifndef ATL_CLIENT_CLIENT_H
#define ATL_CLIENT_CLIENT_H

#include "atoll/task/v1/common.atl.h"
#include "atoll/task/v1/task.atl.h"
#include "method_types.h"
#include "pure/codec/codec.h"
#include "task/task.h"

struct atl_client;

/* The way to a cluster. client/bus.h and client/service.h have those to the own cluster. */
struct atl_transport {
    /* Makes one call with a deadline, and returns a message of `rpc->output` in the client's arena. */
    enum atl_code (*call)(const struct atl_client *client, const struct atl_rpc *rpc,
                          const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                          struct atl_error *err);
};

/* All members are borrowed. */
struct atl_client {
    const struct atl_transport *transport;
    void *link;              /* the state of the transport */
    struct atl_arena *arena; /* gets the answers */
    const char *user;        /* or a token; NULL: root@pam */
};

/*
 * Calls a method, such as pool_v1_Pools_ListPools. The compiler checks the types of the request and the
 * reply. ret_reply is the address of a pointer to the reply, or NULL. Each optional text and inlined message
 * of the reply may be NULL.
 */
#define ATL_CALL(client, method, request, ret_reply, err)                                                    \
    atl_client_call(client, ATL_REQUEST(method, request), (const ATL_OUTPUT_##method **){ret_reply}, err)
/* Expands to the two arguments `rpc` and `input` of a function. The compiler checks the request's type. */
#define ATL_REQUEST(method, request) &atl_rpc_##method, &((const ATL_INPUT_##method *){request})->base

/* Calls a method that is chosen at run time. An assertion checks the request, and nothing the reply. */
enum atl_code atl_client_call(const struct atl_client *client, const struct atl_rpc *rpc,
                              const ProtobufCMessage *input, void *ret_reply, struct atl_error *err);
/* Calls a method that answers with a task. *ret_upid is NULL if it has started none. ret_upid may be NULL. */
enum atl_code atl_client_start_task(const struct atl_client *client, const struct atl_rpc *rpc,
                                    const ProtobufCMessage *input, const char **ret_upid,
                                    struct atl_error *err);

/* Asks the node of the task, and does not wait. */
enum atl_code atl_client_read_task(const struct atl_client *client, const char *upid,
                                   const Atoll__Task__V1__GetStatusReply **ret_status, struct atl_error *err);

struct atl_client_wait {
    struct atl_task *own_task; /* shows the progress, and its stop ends the wait; may be NULL */
    atl_ns patience;           /* how long the node may be silent; 0: the first silence ends the wait */
    bool tolerates_errors;     /* each error of the status method counts as silence */
    bool passes_stop;          /* a stop of the own task also stops the other one */
    bool awaits_stop;          /* with passes_stop: the wait lasts until the other task has ended */

    /* Runs before each request. A failure acts as a stop of the own task, with this error. May be NULL. */
    enum atl_code (*go_on)(void *user, struct atl_error *err);
    /* Runs after each answer, also the last. The client's arena lasts until it returns. May be NULL. */
    void (*on_status)(void *user, const struct atl_client *client);
    void *user;
};

/*
 * Waits for the end of a task, without a time limit. It notices a stop within a second, and leaves nothing in
 * the arena. A task that has only warned is a success.
 * Errors: ATL_E_STATE the task has failed, with its exit status; ATL_E_CANCELLED the own task was stopped;
 * ATL_E_UNAVAILABLE with tolerates_errors, the patience has ended; otherwise those of the status method.
 */
enum atl_code atl_client_wait_task(const struct atl_client *client, const char *upid,
                                   struct atl_client_wait options, struct atl_error *err);

#endif
