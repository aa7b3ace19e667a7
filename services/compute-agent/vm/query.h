/*
 * Conversations with the guest agent or the monitor of a VM. Each runs in a thread of the hypervisor pool,
 * one at a time per guest. The request is answered after 28 s at the latest, even if QEMU hangs.
 */
#ifndef COMPUTE_VM_QUERY_H
#define COMPUTE_VM_QUERY_H

#include <json-c/json.h>
#include <stdatomic.h>

#include "pure/base/buf.h"
#include "pure/formats/base64.h"
#include "vm/vm.h"

constexpr int COMPUTE_AGENT_TIMEOUT_S = 5;
constexpr int COMPUTE_AGENT_LONG_TIMEOUT_S = 20;

struct compute_query;

struct compute_query_type {
    /* Runs in a thread and leaves its result in the query. */
    enum atl_code (*run)(struct compute_query *query, struct atl_error *err);
    /* Runs in the loop after a successful run(), and answers the request. */
    void (*reply)(struct atl_request *request, const struct compute_query *query);
    bool is_monitor; /* needs no guest agent */
};

struct compute_query {
    struct compute_job job; /* must be first: callbacks cast the job */
    const struct compute_query_type *type;
    struct compute_vm_module *qemu; /* only for the loop */
    struct atl_request *request;    /* NULL once it is answered; only for the loop */
    atomic_bool abandoned;          /* nobody waits for the result */
    struct atl_arena arena;
    const ProtobufCMessage *input; /* a copy of the request's parameters */
    const char *name;              /* the last part of the method's path */
    const struct compute_driver *driver;
    void *handle;
    struct json_object *result; /* of the last agent command; NULL for JSON null */
    struct atl_buf data;
    bool truncated;
    struct atl_error refusal; /* an error of the agent that reply() handles */
};

/* Checks the guest and starts the conversation, or fails the request. */
void compute_query_begin(struct compute_vm_module *qemu, struct atl_request *request,
                         const ProtobufCMessage *input, uint32_t vmid, const struct compute_query_type *type);

/*
 * Sends guest-NAME to the agent and stores the returned value in query->result. arguments: a JSON object or
 * NULL. Errors: ATL_E_UNAVAILABLE the agent does not answer; ATL_E_ABSENT the VM is stopped; ATL_E_IO.
 */
enum atl_code compute_query_call(struct compute_query *query, const char *name, const char *arguments,
                                 int timeout_s, struct atl_error *err);

#endif
