/* Lets a program that config-store runs (oneshot.h) call the public methods of the cluster. The calls block.
 */
#ifndef ATL_SERVICE_CLIENT_H
#define ATL_SERVICE_CLIENT_H

#include "pure/codec.h"
#include "pure/json_read.h"
#include "service/oneshot.h"

struct atl_client {
    struct atl_oneshot *call;
    struct atl_arena *arena; /* gets the answers */
    const char *user;        /* or a token; NULL: root@pam */
};

/* Returns the user or token of the call or task, or root@pam if a service has called. */
const char *atl_client_caller(struct atl_oneshot *call);
/* method: "GET /nodes/{node}/status". Returns NULL if there is none. */
const struct atl_rpc *atl_client_route(const char *method);

/* Calls as config-store, unless the options have an assertion. ret_output may be NULL. */
ATL_MUST_CHECK enum atl_code atl_client_send(const struct atl_client *client, const struct atl_rpc *rpc,
                                             const ProtobufCMessage *input, struct atl_call_options options,
                                             const ProtobufCMessage **ret_output, struct atl_error *err);
/* Calls as the user, on the node that the path names. ret_output may be NULL. */
ATL_MUST_CHECK enum atl_code atl_client_call(const struct atl_client *client, const struct atl_rpc *rpc,
                                             const ProtobufCMessage *input,
                                             const ProtobufCMessage **ret_output, struct atl_error *err);
/* The same with the parameters and the answer of REST. The caller frees the data. */
ATL_MUST_CHECK enum atl_code atl_client_request(const struct atl_client *client, const struct atl_rpc *rpc,
                                                const struct atl_param *params, size_t count,
                                                json_object **ret_data, struct atl_error *err);

#endif
