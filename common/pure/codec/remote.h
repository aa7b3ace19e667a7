/*
 * The request to the REST API of another cluster, and its answer. That cluster may run Proxmox VE, or an
 * older or newer Atoll. The results live in the arena.
 */
#ifndef ATL_PURE_REMOTE_H
#define ATL_PURE_REMOTE_H

#include "pure/codec/codec.h"

/* Returns "GET", "POST", "PUT" or "DELETE", or "" for a method without a path. */
const char *atl_remote_verb(const struct atl_rpc *rpc);

struct atl_remote_request {
    const char *path; /* below /api2/json */
    const char *form; /* the other parameters, for the query or the body; may be "" */
};

/*
 * Writes the request of a method that has a path. It does not validate the request.
 * Errors: ATL_E_INVALID a parameter of the path is missing, or would lead to another method.
 */
enum atl_code atl_remote_request_write(const struct atl_rpc *rpc, const ProtobufCMessage *input,
                                       struct atl_arena *arena, struct atl_remote_request *ret_request,
                                       struct atl_error *err);
/* Writes the same request from parameters, which may include some that the method lacks here. */
enum atl_code atl_remote_params_write(const struct atl_rpc *rpc, const struct atl_param *params, size_t count,
                                      struct atl_arena *arena, struct atl_remote_request *ret_request,
                                      struct atl_error *err);

/*
 * Reads the body of a successful answer, {"data":...}, into a message of `rpc->output`. It checks no limit,
 * pattern or closed set. Numbers and booleans may have any JSON type. A missing required field becomes "", 0
 * or an empty message, and every inlined message exists.
 *
 * A member that is unknown or does not fit stays with its message as text. A property string also keeps its
 * field or slot, with the parts that fit.
 *
 * Errors: ATL_E_STATE the data has another shape than the reply, or a row of a list has.
 */
enum atl_code atl_remote_reply_read(const struct atl_rpc *rpc, const char *body, size_t length,
                                    struct atl_arena *arena, const ProtobufCMessage **ret_reply,
                                    struct atl_error *err);

struct atl_params {
    struct atl_param *items;
    size_t count;
    size_t capacity;
};

/* Lists the members that stayed as text in a reply or a row. Those of an inlined message are in its holder.
 */
struct atl_params atl_remote_unread(const ProtobufCMessage *message, struct atl_arena *arena);
/* Lists all members as atl_params_encode() does, but each of those with its whole text. The message has only
 * plain values and property strings. Use this where settings are carried or compared. */
struct atl_params atl_remote_members(const struct atl_message *table, const ProtobufCMessage *message,
                                     struct atl_arena *arena);

#endif
