/* The client side of a call, from its start to its callback. */
#include <stdlib.h>
#include <string.h>

#include "atoll/bus/v1/bus.msg.h"
#include "bus/internal.h"
#include "bus/packed.h"
#include "io/current_task.h"
#include "pure/base/reason.h"
#include "pure/codec/newer.h"

/* --- finishing --- */

static void leave_parent(struct atl_call *call)
{
    if (call->parent == NULL)
        return;
    if (call->previous_child != NULL)
        call->previous_child->next_child = call->next_child;
    else
        call->parent->children = call->next_child;
    if (call->next_child != NULL)
        call->next_child->previous_child = call->previous_child;
    call->parent = NULL;
}

void atl_bus_call_free(struct atl_call *call)
{
    atl_bus_peer_remove_call(call);
    leave_parent(call);
    atl_timer_free(call->timer);
    atl_bus_map_remove(&call->bus->calls, &call->node);
    if (call->local_previous != NULL)
        call->local_previous->local_next = call->local_next;
    else if (call->bus->local == call)
        call->bus->local = call->local_next;
    if (call->local_next != NULL)
        call->local_next->local_previous = call->local_previous;
    if (call->peer != NULL) {
        call->peer->calls--;
        call->peer->bytes -= call->size;
    }
    (void)zmq_msg_close(&call->payload); /* fails only for uninitialised messages */
    free(call->assertion);
    free(call->task);
    free(call->failed);
    free(call);
}

/* Frees the call and runs its callback. */
static void finish_call(struct atl_call *call, struct atl_reply *reply)
{
    atl_reply_fn *fn = call->fn;
    void *user = call->user;
    atl_bus_call_free(call);
    fn(reply, user);
}

static void finish_error(struct atl_call *call, const struct atl_error *error)
{
    struct atl_bus *bus = call->bus;
    struct atl_arena *arena = atl_bus_arena_acquire(bus);
    struct atl_reply reply = {.code = error->code, .sent = call->ever_sent, .error = *error, .arena = arena};
    finish_call(call, &reply);
    atl_bus_arena_release(bus, arena);
}

static void send_cancel(struct atl_call *call)
{
    if (call->state != ATL_BUS_SENT || call->peer->socket == NULL)
        return;
    atl_bus_header cancel = pb_bus_header();
    pb_bus_header_set_version(&cancel, ATL_BUS_VERSION);
    pb_bus_header_set_kind(&cancel, ATOLL__BUS__V1__HEADER__KIND__CANCEL);
    pb_bus_header_set_request_id(&cancel, call->node.id, ATL_REQUEST_ID_SIZE);
    zmq_msg_t header;
    zmq_msg_t payload;
    atl_bus_header_pack(&cancel, &header);
    (void)zmq_msg_init(&payload);
    (void)atl_bus_send(call->peer->socket, call->peer->watch, NULL, &header,
                       &payload); /* if this fails, the deadline ends the request */
    (void)zmq_msg_close(&header);
    (void)zmq_msg_close(&payload);
}

void atl_call_cancel(struct atl_call *call)
{
    send_cancel(call);
    atl_bus_call_free(call);
}

void atl_bus_call_abort(struct atl_call *call)
{
    struct atl_error error;
    (void)atl_fail(&error, ATL_E_CANCELLED, NULL, "%s was cancelled", call->rpc->name);
    send_cancel(call);
    finish_error(call, &error);
}

/* Moves the call to another instance of the service. Returns false if that is not possible. */
static bool try_next_instance(struct atl_call *call, bool surely_not_executed)
{
    bool may_resend = surely_not_executed || !call->ever_sent || (call->rpc->flags & ATL_R_IDEMPOTENT);
    if (!call->any || !may_resend || atl_clock_monotonic() >= call->deadline)
        return false;
    struct atl_bus_peer *next = atl_bus_any(call, call->peer->service);
    if (next == NULL)
        return false;
    atl_bus_peer_remove_call(call);
    call->peer->calls--;
    call->peer->bytes -= call->size;
    call->peer = next;
    next->calls++;
    next->bytes += call->size;
    call->not_before = 0;
    call->grace_end = atl_clock_monotonic() + ATL_BUS_GRACE;
    atl_bus_peer_queue(next, call);
    return true;
}

void atl_bus_call_unavailable(struct atl_call *call, const char *why)
{
    call->peer->failed_at = atl_clock_monotonic();
    if (try_next_instance(call, false))
        return;
    struct atl_error error;
    if (call->failed != NULL)
        error = *call->failed;
    else
        (void)atl_fail(&error, ATL_E_UNAVAILABLE, NULL, "%s %s", call->peer->label, why);
    finish_error(call, &error);
}

static void on_timeout(void *user)
{
    struct atl_call *call = user;
    struct atl_error error;
    call->timer = NULL; /* a one-shot timer frees itself */
    if (call->failed != NULL) {
        error = *call->failed;
    } else {
        (void)atl_fail(&error, ATL_E_DEADLINE, NULL, "%s did not answer %s in time", call->peer->label,
                       call->rpc->name);
        send_cancel(call);
        if (call->any) /* the next calls prefer another instance */
            call->peer->failed_at = atl_clock_monotonic();
    }
    finish_error(call, &error);
}

/* --- replies --- */

bool atl_bus_call_retry(struct atl_call *call, bool surely_not_executed)
{
    atl_ns now = atl_clock_monotonic();
    bool may_resend = surely_not_executed || (call->rpc->flags & ATL_R_IDEMPOTENT);
    atl_ns pause = surely_not_executed ? (20 * ATL_MS) << (2 * call->retries) : 0;
    if (!may_resend || call->retries >= ATL_BUS_RETRIES_MAX || now + pause >= call->deadline)
        return false;
    call->retries++;
    atl_bus_peer_remove_call(call);
    call->not_before = pause > 0 ? now + pause : 0;
    call->grace_end = now + pause + ATL_BUS_GRACE;
    atl_bus_peer_queue_first(call->peer, call);
    return true;
}

static void fill_errors(struct atl_reply *reply, const struct atl_rpc *rpc, const atl_bus_header *header)
{
    char newer[ATL_NEWER_MAX];
    if (header->message != NULL)
        (void)atl_fail_as(&reply->error, reply->code, header->field, header->message, header->coding);
    else
        (void)atl_fail(&reply->error, reply->code, header->field, "%s", atl_code_to_text(reply->code));
    reply->error.reason = atl_reason_from_number(header->reason);
    if (atl_newer_name(rpc->input, reply->error.field, newer))
        (void)atl_copy(reply->error.field, sizeof reply->error.field, newer);
    if (header->n_errors == 0)
        return;
    struct atl_errors *errors = atl_arena_new(reply->arena, struct atl_errors);
    for (size_t i = 0; i < header->n_errors; i++)
        if (header->errors[i]->field != NULL && header->errors[i]->text != NULL)
            atl_errors_add_as(errors, header->errors[i]->field, header->errors[i]->text,
                              header->errors[i]->coding);
    reply->errors = errors;
}

static struct atl_coded_texts read_coded_texts(const atl_bus_header *header, struct atl_arena *arena)
{
    struct atl_coded_texts coded = {0};
    for (size_t i = 0; i < header->n_coded; i++)
        atl_coded_texts_add(&coded, header->coded[i]->text, header->coded[i]->coding, arena);
    return coded;
}

/* Saves the error and retries. The saved error is reported if the retry cannot be sent. */
static bool retry_after_unavailable(struct atl_call *call, const atl_bus_header *header, bool not_executed)
{
    free(call->failed);
    call->failed = atl_new0(struct atl_error);
    (void)atl_fail_as(call->failed, ATL_E_UNAVAILABLE, header->field,
                      header->message ?: atl_code_to_text(ATL_E_UNAVAILABLE), header->coding);
    return try_next_instance(call, not_executed) || (not_executed && atl_bus_call_retry(call, true));
}

void atl_bus_call_answered(struct atl_call *call, const atl_bus_header *header, zmq_msg_t *payload,
                           struct atl_arena *arena)
{
    bool not_executed = header->has_not_executed && header->not_executed;
    struct atl_reply reply = {.code =
                                  header->status < ATL_CODES ? (enum atl_code)header->status : ATL_E_UNKNOWN,
                              .arena = arena,
                              .packed = zmq_msg_data(payload),
                              .packed_size = zmq_msg_size(payload)};
    if (reply.code == ATL_E_UNAVAILABLE && retry_after_unavailable(call, header, not_executed))
        return;
    reply.sent = !not_executed || call->retries > 0;
    reply.warnings = header->warnings;
    reply.warning_count =
        header->n_warnings < ATL_REPLY_WARNINGS_MAX ? header->n_warnings : ATL_REPLY_WARNINGS_MAX;
    reply.coded = read_coded_texts(header, arena);
    reply.revision = atl_revision_from_message(header->revision);
    if (reply.code != ATL_OK) {
        fill_errors(&reply, call->rpc, header);
    } else if (!call->keeps_packed) {
        reply.output = atl_unpack(call->rpc->output, reply.packed, reply.packed_size, arena);
        if (reply.output == NULL)
            reply.code = atl_fail(&reply.error, ATL_E_INTERNAL, NULL, "%s sent an invalid reply to %s",
                                  call->peer->label, call->rpc->name);
    }
    finish_call(call, &reply);
}

void atl_call_keep_packed(struct atl_call *call)
{
    call->keeps_packed = true;
}

/* --- starting --- */

static void fill_request(struct atl_call *call, atl_bus_header *header, Atoll__Bus__V1__Revision *revision)
{
    *header = pb_bus_header();
    pb_bus_header_set_version(header, ATL_BUS_VERSION);
    pb_bus_header_set_kind(header, ATOLL__BUS__V1__HEADER__KIND__REQUEST);
    pb_bus_header_set_request_id(header, call->node.id, ATL_REQUEST_ID_SIZE);
    pb_bus_header_set_method(header, call->rpc->name);
    pb_bus_header_set_sent_at_ns(header, atl_clock_boot());
    pb_bus_header_set_remaining_ns(header, call->deadline - atl_clock_monotonic());
    header->action = call->action[0] != '\0' ? call->action : NULL;
    if (call->assertion_size > 0)
        pb_bus_header_set_assertion(header, call->assertion, call->assertion_size);
    header->on_behalf_task = call->task;
    if (atl_revision_is_zero(call->min_revision))
        return;
    *revision = atl_revision_to_message(call->min_revision);
    header->min_revision = revision;
}

bool atl_bus_call_send(struct atl_call *call)
{
    if (call->peer->socket == NULL || !call->peer->connected)
        return false;
    atl_bus_header header;
    Atoll__Bus__V1__Revision revision;
    zmq_msg_t frame;
    fill_request(call, &header, &revision);
    atl_bus_header_pack(&header, &frame);
    bool sent = atl_bus_send(call->peer->socket, call->peer->watch, NULL, &frame, &call->payload);
    (void)zmq_msg_close(&frame);
    if (sent) { /* the reply to this attempt replaces the saved error */
        call->ever_sent = true;
        free(call->failed);
        call->failed = NULL;
    }
    call->connection = call->peer->connection;
    return sent;
}

static void fail_later(struct atl_call *call, const struct atl_error *error)
{
    call->failed = atl_new0(struct atl_error);
    *call->failed = *error;
    atl_timer_free(call->timer);
    call->timer = atl_loop_timer(call->bus->loop, 0, 0, on_timeout, call);
    call->local_next = call->bus->local;
    if (call->bus->local != NULL)
        call->bus->local->local_previous = call;
    call->bus->local = call;
}

static enum atl_code check_call(const struct atl_call *call, struct atl_error *err)
{
    if (call->size > ATL_BUS_MESSAGE_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "%s: the request is larger than %d bytes", call->rpc->name,
                        ATL_BUS_MESSAGE_MAX);
    if (call->peer == NULL)
        return atl_fail(err, ATL_E_LIMIT, NULL,
                        "%s: too many services are called (limit: %d local, %d remote)", call->rpc->name,
                        ATL_BUS_PEERS_MAX, ATL_BUS_REMOTE_PEERS_MAX);
    if (call->parent != NULL && call->parent->cancelled)
        return atl_fail(err, ATL_E_CANCELLED, NULL, "%s: the parent request was cancelled", call->rpc->name);
    if (call->deadline <= atl_clock_monotonic())
        return atl_fail(err, ATL_E_DEADLINE, NULL, "%s: no time is left for the call", call->rpc->name);
    const char *unknown = atl_bus_peer_unknown(call->peer);
    if (unknown != NULL)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s %s", call->peer->label, unknown);
    if (call->peer->calls > ATL_BUS_CALLS_MAX ||
        (call->peer->bytes > ATL_BUS_CALL_BYTES && call->peer->bytes > call->size))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "too many calls to %s are in flight, try again later",
                        call->peer->label);
    return ATL_OK;
}

static void attach_to_parent(struct atl_call *call, struct atl_request *parent)
{
    call->parent = parent;
    call->next_child = parent->children;
    if (parent->children != NULL)
        parent->children->previous_child = call;
    parent->children = call;
    if (parent->deadline < call->deadline)
        call->deadline = parent->deadline;
}

static void apply_options(struct atl_call *call, const struct atl_call_options *options)
{
    const uint8_t *assertion = options->assertion;
    call->assertion_size = options->assertion_size;
    const char *task = options->task;
    call->min_revision = options->min_revision;
    if (options->parent != NULL) {
        if (assertion == NULL)
            assertion = atl_request_assertion(options->parent, &call->assertion_size);
        if (task == NULL)
            task = options->parent->header->on_behalf_task;
    }
    if (assertion == NULL)
        call->assertion_size = 0;
    if (call->assertion_size > 0) {
        call->assertion = atl_alloc0(call->assertion_size);
        memcpy(call->assertion, assertion, call->assertion_size);
    }
    if (task != NULL)
        call->task = atl_strdup(task);
    const char *inherited = options->parent != NULL ? options->parent->principal.action : NULL;
    (void)atl_copy(call->action, sizeof call->action, options->action ?: inherited ?: atl_current_action() ?: "");
}

static void find_peer(struct atl_call *call, const struct atl_call_options *options)
{
    const char *service = options->service ?: call->rpc->service->server;
    call->any = options->node != NULL && strcmp(options->node, ATL_ANY_NODE) == 0;
    call->peer = call->any ? atl_bus_any(call, service) : atl_bus_peer(call->bus, service, options->node);
    if (call->any || options->node == NULL || call->peer == NULL || !call->rpc->service->has_deputies)
        return;
    call->any = true;
    call->tried[call->tried_count++] = call->peer;
}

static struct atl_call *start_call(struct atl_bus *bus, const struct atl_rpc *rpc, zmq_msg_t *payload,
                                   const struct atl_call_options *options, atl_reply_fn *fn, void *user)
{
    static const struct atl_call_options none = {0};
    if (options == NULL)
        options = &none;
    struct atl_call *call = atl_new0(struct atl_call);
    call->bus = bus;
    call->rpc = rpc;
    call->fn = fn;
    call->user = user;
    (void)zmq_msg_init(&call->payload);
    int rc = zmq_msg_move(&call->payload, payload);
    atl_assert(rc == 0);
    call->size = zmq_msg_size(&call->payload);
    if (options->request_id != NULL)
        memcpy(call->node.id, options->request_id, ATL_REQUEST_ID_SIZE);
    else
        atl_bus_new_id(bus, call->node.id);
    atl_ns now = atl_clock_monotonic();
    atl_ns span = options->deadline > 0 ? options->deadline : rpc->deadline_ms * ATL_MS;
    call->deadline = now + span;
    apply_options(call, options);
    if (options->parent != NULL)
        attach_to_parent(call, options->parent);
    call->grace_end = now + ATL_BUS_GRACE;
    atl_bus_map_add(&bus->calls, &call->node);
    find_peer(call, options);
    if (call->peer != NULL) {
        call->peer->calls++;
        call->peer->bytes += call->size;
    }
    struct atl_error error;
    if (check_call(call, &error) != ATL_OK) {
        fail_later(call, &error);
        return call;
    }
    call->timer = atl_loop_timer(bus->loop, call->deadline - now, 0, on_timeout, call);
    atl_bus_peer_queue(call->peer, call);
    return call;
}

struct atl_call *atl_bus_call(struct atl_bus *bus, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                              const struct atl_call_options *options, atl_reply_fn *fn, void *user)
{
    atl_assert(input->descriptor == rpc->input->descriptor);
    zmq_msg_t payload;
    atl_bus_message_pack(input, &payload);
    return start_call(bus, rpc, &payload, options, fn, user);
}

struct atl_call *atl_bus_call_packed(struct atl_bus *bus, const struct atl_rpc *rpc, const void *packed,
                                     size_t size, const struct atl_call_options *options, atl_reply_fn *fn,
                                     void *user)
{
    zmq_msg_t payload;
    int rc = zmq_msg_init_size(&payload, size);
    atl_assert(rc == 0); /* fails only when out of memory */
    if (size > 0)
        memcpy(zmq_msg_data(&payload), packed, size);
    return start_call(bus, rpc, &payload, options, fn, user);
}

/* --- waiting --- */

struct wait_op {
    const struct atl_rpc *rpc;
    const struct atl_call_options *options; /* may be NULL */
    struct atl_arena *arena;
    const ProtobufCMessage *output;
    struct atl_error error;
    enum atl_code code;
    bool done;
};

static void on_wait_reply(const struct atl_reply *reply, void *user)
{
    struct wait_op *op = user;
    op->done = true;
    op->code = reply->code;
    op->error = reply->error;
    for (size_t i = 0; i < reply->warning_count && op->options != NULL && op->options->on_warning != NULL;
         i++)
        op->options->on_warning(reply->warnings[i], op->options->warning_user);
    if (reply->code == ATL_OK) /* unpack again, into memory that outlives the callback */
        op->output = atl_unpack(op->rpc->output, reply->packed, reply->packed_size, op->arena);
}

enum atl_code atl_bus_call_wait(struct atl_bus *bus, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                                const struct atl_call_options *options, struct atl_arena *arena,
                                const ProtobufCMessage **ret_output, struct atl_error *err)
{
    struct wait_op op = {.rpc = rpc, .options = options, .arena = arena};
    (void)atl_bus_call(bus, rpc, input, options, on_wait_reply, &op); /* ends at the deadline at the latest */
    (void)atl_loop_wait(bus->loop, &op.done, ATL_NO_TIMEOUT);
    if (op.code != ATL_OK) {
        if (err != NULL)
            *err = op.error;
        return op.code;
    }
    *ret_output = op.output;
    return ATL_OK;
}
