/* The server side of a request: checks, authorization, the handler call and the reply. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/bus/v1/bus.msg.h"
#include "bus/behalf.h"
#include "bus/internal.h"
#include "bus/packed.h"
#include "io/log.h"
#include "pure/codec/codec_rows.h"
#include "pure/codec/newer.h"
#include "pure/codec/pack.h"
#include "pure/codec/preview.h"

/* --- answering --- */

static void send_to_waiters(struct atl_request *request, zmq_msg_t *header, zmq_msg_t *payload)
{
    for (unsigned int i = 0; i < request->waiter_count;
         i++) /* a disconnected or slow caller loses the reply */
        (void)atl_bus_send(request->port->socket, request->port->watch, &request->waiters[i], header,
                           payload);
}

void atl_bus_note_write(struct atl_bus *bus, struct atl_revision revision)
{
    if (!atl_revision_reached(bus->written, revision))
        bus->written = revision;
}

static void set_revision(struct atl_bus *bus, atl_bus_header *reply, Atoll__Bus__V1__Revision *revision)
{
    if (bus->guard.revision == NULL)
        return;
    const struct atl_revision cached = bus->guard.revision(bus->guard.self);
    const bool lags = bus->written.epoch == cached.epoch && bus->written.number > cached.number;
    *revision = atl_revision_to_message(lags ? bus->written : cached);
    reply->revision = revision;
}

static void reply_init(atl_bus_header *reply, const atl_bus_header *request, enum atl_code code)
{
    *reply = pb_bus_header();
    pb_bus_header_set_version(reply, ATL_BUS_VERSION);
    pb_bus_header_set_kind(reply, ATOLL__BUS__V1__HEADER__KIND__REPLY);
    pb_bus_header_set_request_id(reply, request->request_id.data, request->request_id.len);
    pb_bus_header_set_status(reply, code);
}

static void set_warnings(const struct atl_request *request, atl_bus_header *reply)
{
    for (size_t i = 0; i < request->coded.count; i++) {
        auto coded = pb_bus_coded_text_new(request->arena);
        pb_bus_coded_text_set_text(coded, request->coded.items[i].text);
        pb_bus_coded_text_set_coding(coded, request->coded.items[i].coding);
        pb_bus_header_add_coded(reply, request->arena, NULL, coded);
    }

    reply->warnings = request->warnings;
    reply->n_warnings = request->warning_count;
    if (request->warning_count <= ATL_REPLY_WARNINGS_MAX)
        return;
    reply->n_warnings = ATL_REPLY_WARNINGS_MAX;
    reply->warnings[ATL_REPLY_WARNINGS_MAX - 1] =
        atl_arena_format(request->arena, "%zu more warnings are not shown",
                         request->warning_count - ATL_REPLY_WARNINGS_MAX + 1);
}

/* start: a header from reply_init(). */
static void pack_error(struct atl_bus *bus, const atl_bus_header *start, const struct atl_error *error,
                       const struct atl_errors *fields, zmq_msg_t *ret_frame)
{
    atl_bus_header reply = *start;
    Atoll__Bus__V1__Revision revision;
    Atoll__Bus__V1__FieldError items[ATL_ERRORS_MAX];
    Atoll__Bus__V1__FieldError *pointers[ATL_ERRORS_MAX];
    set_revision(bus, &reply, &revision);
    pb_bus_header_set_field(&reply, error->field[0] != '\0' ? error->field : NULL);
    pb_bus_header_set_message(&reply, error->text);
    pb_bus_header_set_coding(&reply, error->coding[0] != '\0' ? error->coding : NULL);
    pb_bus_header_set_reason(&reply, error->reason);
    reply.has_not_executed = reply.not_executed;
    for (size_t i = 0; fields != NULL && i < fields->count; i++) {
        items[i] = pb_bus_field_error();
        pb_bus_field_error_set_field(&items[i], fields->items[i].field);
        pb_bus_field_error_set_text(&items[i], fields->items[i].text);
        pb_bus_field_error_set_coding(&items[i], fields->items[i].coding);
        pointers[i] = &items[i];
        reply.n_errors = i + 1;
        reply.errors = pointers;
    }
    atl_bus_header_pack(&reply, ret_frame);
}

void atl_bus_refuse(struct atl_bus_port *port, const struct atl_bus_identity *to,
                    const atl_bus_header *request, const struct atl_error *error,
                    const struct atl_errors *fields)
{
    zmq_msg_t header;
    zmq_msg_t payload;
    atl_bus_header reply;
    reply_init(&reply, request, error->code);
    reply.not_executed = true;
    pack_error(port->bus, &reply, error, fields, &header);
    (void)zmq_msg_init(&payload);
    (void)atl_bus_send(port->socket, port->watch, to, &header,
                       &payload); /* the caller may have disconnected */
    (void)zmq_msg_close(&header);
    (void)zmq_msg_close(&payload);
}

static bool should_cache_reply(const struct atl_request *request, enum atl_code code)
{
    return request->state != ATL_BUS_WAITING && (request->method->rpc->flags & ATL_R_IDEMPOTENT) == 0 &&
           code != ATL_E_CANCELLED && code != ATL_E_UNAVAILABLE;
}

/* Sends the reply, caches it if needed, and frees the request. */
static void send_reply(struct atl_request *request, enum atl_code code, zmq_msg_t *header, zmq_msg_t *payload)
{
    if (request->state != ATL_BUS_ABANDONED)
        send_to_waiters(request, header, payload);
    if (should_cache_reply(request, code))
        atl_bus_reply_cache_add(&request->port->done, request->header->request_id.data, request->fingerprint,
                                header, payload, atl_clock_monotonic());
    (void)zmq_msg_close(header);
    (void)zmq_msg_close(payload);
    atl_bus_request_free(request);
}

void atl_request_explain(struct atl_request *request, const char *text, const char *coding)
{
    atl_coded_texts_add(&request->coded, text, coding, request->arena);
}

void atl_request_warn(struct atl_request *request, const char *format, ...)
{
    struct atl_error line;
    va_list args;
    va_start(args, format);
    atl_coded_vformat(line.text, sizeof line.text, line.coding, format, args);
    va_end(args);
    (void)atl_fail_as(&line, ATL_E_UNKNOWN, NULL, line.text, line.coding); /* replaces control bytes */
    atl_request_explain(request, line.text, line.coding);
    if (request->warnings == NULL)
        request->warnings = atl_arena_array(request->arena, char *, ATL_REPLY_WARNINGS_MAX);
    for (size_t i = 0; i < request->warning_count && i < ATL_REPLY_WARNINGS_MAX; i++)
        if (strcmp(request->warnings[i], line.text) == 0)
            return;
    if (request->warning_count < ATL_REPLY_WARNINGS_MAX)
        request->warnings[request->warning_count] = atl_arena_strdup(request->arena, line.text);
    request->warning_count++;
}

static void free_frame(void *bytes, void *)
{
    free(bytes);
}

static void move_to_frame(struct atl_buf *bytes, zmq_msg_t *ret_frame)
{
    const size_t size = bytes->length;
    int rc = zmq_msg_init_data(ret_frame, atl_buf_steal(bytes), size, free_frame, NULL);
    atl_assert(rc == 0); /* fails only when out of memory */
}

/* output NULL: `rows` has its bytes. */
static void send_payload(struct atl_request *request, const ProtobufCMessage *output, size_t size,
                         struct atl_buf *rows)
{
    atl_bus_header reply;
    Atoll__Bus__V1__Revision revision;
    zmq_msg_t header;
    zmq_msg_t payload;
    reply_init(&reply, request->header, ATL_OK);
    set_warnings(request, &reply);
    set_revision(request->port->bus, &reply, &revision);
    atl_bus_header_pack(&reply, &header);
    if (output == NULL)
        move_to_frame(rows, &payload);
    else
        atl_bus_message_pack_sized(output, size, &payload);
    send_reply(request, ATL_OK, &header, &payload);
}

static enum atl_code send_output(struct atl_request *request, const ProtobufCMessage *output,
                                 struct atl_buf *rows)
{
    atl_assert(request->state != ATL_BUS_WAITING);
    const size_t size = output == NULL ? rows->length : protobuf_c_message_get_packed_size(output);
    if (size > ATL_BUS_MESSAGE_MAX) {
        struct atl_error error;
        (void)atl_fail(&error, ATL_E_LIMIT, NULL, "the answer is larger than %d bytes", ATL_BUS_MESSAGE_MAX);
        atl_request_fail(request, &error, NULL);
        return ATL_OK;
    }
    send_payload(request, output, size, rows);
    return ATL_OK;
}

/* Returns a copy of the preview with the identities of its items, and with its digest. */
static const ProtobufCMessage *seal_preview(const struct atl_request *request,
                                            const ProtobufCMessage *preview)
{
    const struct atl_guard *guard = &request->port->bus->guard;
    ProtobufCMessage *sealed = atl_repack(preview, request->method->rpc->output, request->arena);
    if (guard->identify != NULL)
        guard->identify(guard->self, sealed, request->arena);
    return sealed;
}

enum atl_code atl_request_reply(struct atl_request *request, const ProtobufCMessage *output)
{
    atl_assert(output->descriptor == request->method->rpc->output->descriptor);
    if (atl_rpc_is_preview(request->method->rpc))
        output = seal_preview(request, output);
    ATL_BUF_AT_EXIT struct atl_buf rows = {0};
    return send_output(request, atl_rows_pack(request->method->rpc->output, output, &rows) ? NULL : output,
                       &rows);
}

void atl_request_reply_packed(struct atl_request *request, struct atl_buf *packed)
{
    (void)send_output(request, NULL, packed);
}

void atl_request_fail(struct atl_request *request, const struct atl_error *error,
                      const struct atl_errors *fields)
{
    atl_assert(error->code != ATL_OK);
    const Atoll__Preview__V1__Preview *refusal =
        request->state == ATL_BUS_SERVED && atl_rpc_is_preview(request->method->rpc)
            ? atl_preview_refusal(error, request->arena)
            : NULL;
    if (refusal != NULL) {
        atl_request_explain(request, error->text, error->coding);
        (void)atl_request_reply(request, &refusal->base);
        return;
    }

    zmq_msg_t header;
    zmq_msg_t payload;
    atl_bus_header reply;
    reply_init(&reply, request->header, error->code);
    reply.not_executed = request->state == ATL_BUS_WAITING;
    set_warnings(request, &reply);
    pack_error(request->port->bus, &reply, error, fields, &header);
    (void)zmq_msg_init(&payload);
    send_reply(request, error->code, &header, &payload);
}

/* --- cancellation and timeouts --- */

void atl_bus_request_cancel(struct atl_request *request)
{
    if (request->cancelled)
        return;
    request->cancelled = true;
    bool is_freed = false;
    /* cppcheck-suppress autoVariables ; reset below unless the request is freed */
    request->is_freed = &is_freed;
    while (!is_freed && request->children != NULL) /* their callbacks may answer the request */
        atl_bus_call_abort(request->children);
    if (is_freed)
        return;
    request->is_freed = NULL;
    if (request->state == ATL_BUS_WAITING) {
        atl_bus_request_free(request); /* there is no other reference to it */
        return;
    }
    if (request->on_cancel != NULL)
        request->on_cancel(request, request->cancel_user);
}

void atl_bus_request_free(struct atl_request *request)
{
    struct atl_bus_port *port = request->port;
    while (request->children != NULL) { /* child calls continue without a parent */
        struct atl_call *call = request->children;
        request->children = call->next_child;
        call->parent = NULL;
        call->next_child = NULL;
        call->previous_child = NULL;
    }
    atl_timer_free(request->hold_timer);
    if (request->is_freed != NULL)
        *request->is_freed = true;
    for (struct atl_bus_cursor *cursor = port->cursors; cursor != NULL; cursor = cursor->outer)
        if (cursor->next == request)
            cursor->next = request->next;
    if (request->previous != NULL)
        request->previous->next = request->next;
    else
        port->requests = request->next;
    if (request->next != NULL)
        request->next->previous = request->previous;
    if (request->state == ATL_BUS_ABANDONED) {
        port->abandoned--;
    } else {
        port->served--;
        port->bytes -= request->size;
    }
    atl_bus_arena_release(port->bus, request->arena);
}

static void abandon_request(struct atl_request *request)
{
    struct atl_error error;
    zmq_msg_t header;
    zmq_msg_t payload;
    (void)atl_fail(&error, ATL_E_DEADLINE, NULL, "%s did not finish in time", request->method->rpc->name);
    atl_bus_header reply;
    reply_init(&reply, request->header, error.code);
    pack_error(request->port->bus, &reply, &error, NULL, &header);
    (void)zmq_msg_init(&payload);
    send_to_waiters(request, &header, &payload);
    (void)zmq_msg_close(&header);
    (void)zmq_msg_close(&payload);
    atl_log(ATL_ERROR, "bus-abandoned", "%s, called by %s, missed its deadline; the caller gets an error",
            request->method->rpc->name, request->port->label);
    request->state = ATL_BUS_ABANDONED;
    request->port->abandoned++;
    request->port->served--;
    request->port->bytes -= request->size;
}

void atl_bus_request_tick(struct atl_request *request)
{
    atl_ns now = atl_clock_monotonic();
    if (request->state == ATL_BUS_WAITING && now < request->deadline) {
        atl_bus_request_advance(request); /* the cache may have become frozen */
        return;
    }
    if (request->state == ATL_BUS_ABANDONED || now < request->deadline)
        return;
    if (request->state == ATL_BUS_WAITING) {
        struct atl_error error;
        (void)atl_fail(&error, ATL_E_DEADLINE, NULL, "timed out waiting for the current configuration");
        atl_request_fail(request, &error, NULL);
        return;
    }
    if (now >= request->deadline + ATL_BUS_ANSWER_GRACE)
        abandon_request(request);
    else
        atl_bus_request_cancel(request);
}

/* --- admission --- */

static bool is_listed(const char *const *list, const char *name)
{
    for (; list != NULL && *list != NULL; list++)
        if (strcmp(*list, name) == 0 || strcmp(*list, "*") == 0)
            return true;
    return false;
}

/* Checks whether the calling service may call this method at all. */
static enum atl_code check_caller(const struct atl_request *request, struct atl_error *err)
{
    const struct atl_rpc *rpc = request->method->rpc;
    const char *caller = request->port->caller;
    bool is_listed_caller = is_listed(rpc->callers, caller);
    bool speaks_for_users = strcmp(caller, "api-gateway") == 0 || strcmp(caller, "cli") == 0;
    bool signs_for_users = strcmp(caller, "config-store") == 0;
    if (request->header->assertion.len == 0) {
        if (is_listed_caller || (speaks_for_users && rpc->perm != NULL && rpc->perm->world))
            return ATL_OK;
        if (rpc->perm != NULL && speaks_for_users)
            return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "%s needs a user who is logged in", rpc->name);
        return atl_fail(err, ATL_E_DENIED, NULL, "%s may not call %s", caller, rpc->name);
    }
    if (request->header->assertion.len > ATL_BUS_ASSERTION_MAX)
        return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL, "the assertion is larger than %d bytes",
                        ATL_BUS_ASSERTION_MAX);
    if (!speaks_for_users && !signs_for_users && !is_listed_caller && request->header->on_behalf_task == NULL)
        return atl_fail(err, ATL_E_DENIED, NULL, "%s may not call %s for a user", caller, rpc->name);
    return ATL_OK;
}

/* The checks that depend on the tree. ATL_E_CONFLICT: the cache is too old, retry later. */
static enum atl_code authorize_request(struct atl_request *request, struct atl_error *err)
{
    const struct atl_bus *bus = request->port->bus;
    const struct atl_rpc *rpc = request->method->rpc;
    const ProtobufCBinaryData *assertion = &request->header->assertion;
    struct atl_action action;
    struct atl_principal principal = {
        .service = request->port->caller,
        .action = atl_action_from_tag(request->header->action, &action) ? request->header->action : NULL,
        .node = request->port->node,
        .task = request->header->on_behalf_task};
    bool is_listed_caller = is_listed(rpc->callers, request->port->caller);
    bool world = rpc->perm != NULL && rpc->perm->world && bus->guard.admit == NULL;
    /*
     * A method without a permission needs no user, so an assertion inherited from a parent request is
     * ignored.
     */
    if ((is_listed_caller && (assertion->len == 0 || rpc->perm == NULL)) || (world && assertion->len == 0)) {
        request->principal = principal;
        return ATL_OK;
    }
    if (bus->guard.admit == NULL)
        return atl_fail(err, ATL_E_DENIED, NULL, "this service cannot verify users");
    ATL_TRY(bus->guard.admit(bus->guard.self, rpc, request->input, assertion->data, assertion->len,
                             request->arena, &principal, err));
    request->principal = principal;
    return ATL_OK;
}

static bool has_min_revision(const struct atl_request *request)
{
    const Atoll__Bus__V1__Revision *required = request->header->min_revision;
    const struct atl_bus *bus = request->port->bus;
    if (required == NULL || bus->guard.revision == NULL)
        return true;
    return atl_revision_reached(bus->guard.revision(bus->guard.self), atl_revision_from_message(required));
}

static bool same_identity(const struct atl_bus_identity *a, const struct atl_bus_identity *b)
{
    return a->size == b->size && memcmp(a->bytes, b->bytes, a->size) == 0;
}

/*
 * Returns ATL_E_CONFLICT if the request must wait for a newer cache. A frozen cache cannot advance: writes
 * are then rejected, and reads use the cached permissions. A caller with a newer assertion must authenticate
 * again.
 */
static enum atl_code authorize_or_wait(struct atl_request *request, struct atl_error *err)
{
    const struct atl_guard *guard = &request->port->bus->guard;
    enum atl_code code = has_min_revision(request) ? authorize_request(request, err) : ATL_E_CONFLICT;
    if (code == ATL_E_CONFLICT && guard->catch_up != NULL)
        guard->catch_up(guard->self);
    if (code != ATL_E_CONFLICT || guard->frozen == NULL || !guard->frozen(guard->self))
        return code;
    if (request->method->rpc->verb != ATL_GET)
        return atl_fail_for(
            err, ATL_REASON_NO_QUORUM, NULL,
            ATL_CODED("no-quorum", "the cluster has no quorum: the configuration can be read, not changed"));
    code = authorize_request(request, err);
    if (code != ATL_E_CONFLICT)
        return code;
    return atl_fail(err, ATL_E_UNAUTHENTICATED, NULL,
                    "the user's assertion is newer than this node's copy of the tree");
}

/* Finds a request with the same id that is already being served. */
static struct atl_request *find_served(struct atl_request *request)
{
    for (struct atl_request *other = request->port->requests; other != NULL; other = other->next) {
        bool same = other != request && other->state != ATL_BUS_WAITING &&
                    memcmp(other->header->request_id.data, request->header->request_id.data,
                           ATL_REQUEST_ID_SIZE) == 0;
        /* A cancelled request stays cancelled, but an idempotent method runs again. */
        if (same && !(other->cancelled && (other->method->rpc->flags & ATL_R_IDEMPOTENT)))
            return other;
    }
    return NULL;
}

static bool join_request(struct atl_request *request, struct atl_request *served)
{
    const struct atl_bus_identity *identity = &request->waiters[0];
    if (served->fingerprint != request->fingerprint || served->state == ATL_BUS_ABANDONED)
        return false;
    for (unsigned int i = 0; i < served->waiter_count; i++)
        if (same_identity(&served->waiters[i], identity))
            return true;
    if (served->waiter_count == ATL_BUS_WAITERS_MAX) { /* assume that the oldest connection has broken */
        memmove(&served->waiters[0], &served->waiters[1], sizeof served->waiters - sizeof served->waiters[0]);
        served->waiter_count--;
    }
    served->waiters[served->waiter_count++] = *identity;
    return true;
}

/* If the request id is already known, handles and frees the request and returns true. */
static bool handle_duplicate(struct atl_request *request)
{
    struct atl_bus_port *port = request->port;
    struct atl_error error = {0};
    struct atl_request *served = find_served(request);
    struct atl_bus_cached_reply *done =
        atl_bus_reply_cache_find(&port->done, request->header->request_id.data, atl_clock_monotonic());
    if (served == NULL && done == NULL)
        return false;
    if (served != NULL && join_request(request, served)) {
        atl_bus_request_free(request);
        return true;
    }
    if (served == NULL && done->fingerprint == request->fingerprint) {
        send_to_waiters(request, &done->header, &done->payload);
        atl_bus_request_free(request);
        return true;
    }
    if (served != NULL && served->state == ATL_BUS_ABANDONED)
        (void)atl_fail(&error, ATL_E_DEADLINE, NULL, "%s has not finished yet", request->method->rpc->name);
    else
        (void)atl_fail(&error, ATL_E_INVALID, NULL, "this request id was used for another request");
    atl_request_fail(request, &error, NULL);
    return true;
}

void atl_bus_request_advance(struct atl_request *request)
{
    atl_assert(request->state == ATL_BUS_WAITING);
    struct atl_error error = {0};
    enum atl_code code = authorize_or_wait(request, &error);
    if (code == ATL_E_CONFLICT)
        return;
    if (code != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    const char *user = request->principal.user ?: "";
    request->fingerprint = atl_bus_hash(request->fingerprint, user, strlen(user) + 1);
    const char *token = request->principal.token; /* a token may have fewer rights than its user */
    if (token != NULL)
        request->fingerprint = atl_bus_hash(request->fingerprint, token, strlen(token));
    if (handle_duplicate(request))
        return;
    request->state = ATL_BUS_SERVED;
    request->method->fn(request, request->input, request->method->user);
}

/* --- arrival --- */

static enum atl_code check_time(struct atl_request *request, struct atl_error *err)
{
    const atl_bus_header *header = request->header;
    atl_ns now = atl_clock_boot();
    atl_ns remaining = header->has_remaining_ns ? header->remaining_ns : 0;
    if (remaining > ATL_BUS_LONGEST_CALL)
        remaining = ATL_BUS_LONGEST_CALL;
    atl_ns age = 0;
    if (header->has_sent_at_ns && request->port->node != NULL) /* another machine's clock */
        age = atl_bus_age(request->port->ages, &request->waiters[0], header->sent_at_ns, now);
    else if (header->has_sent_at_ns && header->sent_at_ns >= 0 && header->sent_at_ns < now)
        age = now - header->sent_at_ns; /* a send time in the future does not extend the deadline */
    if (remaining <= age)
        return atl_fail(err, ATL_E_DEADLINE, NULL,
                        "the request arrived after its deadline and was not executed");
    request->deadline = atl_clock_monotonic() + remaining - age;
    return ATL_OK;
}

static enum atl_code check_space(const struct atl_bus_port *port, size_t size, struct atl_error *err)
{
    if (port->served >= ATL_BUS_SERVED_MAX || port->abandoned >= ATL_BUS_ABANDONED_MAX ||
        (port->served > 0 && port->bytes + size > ATL_BUS_SERVED_BYTES))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                        "too many requests from %s are in progress, try again later", port->label);
    if (size > ATL_BUS_MESSAGE_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the request is larger than %d bytes", ATL_BUS_MESSAGE_MAX);
    return ATL_OK;
}

/* The checks that do not need the tree. */
static enum atl_code check_request(struct atl_request *request, zmq_msg_t *payload, struct atl_errors *fields,
                                   struct atl_error *err)
{
    const atl_bus_header *header = request->header;
    if (header->version != ATL_BUS_VERSION)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL,
                        "version %" PRIu32 " of the bus protocol is not supported", header->version);
    const char *name = header->method ?: "";
    request->method = atl_bus_method(request->port->bus, name);
    if (request->method == NULL && request->port->bus->starting)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s is starting", request->port->bus->service);
    if (request->method == NULL || request->method->fn == NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "method '%s' is not implemented by %s", name,
                        request->port->bus->service);
    ATL_TRY(check_time(request, err));
    ATL_TRY(check_space(request->port, request->size, err));
    ATL_TRY(check_caller(request, err));
    const struct atl_message *table = request->method->rpc->input;
    request->input = atl_unpack(table, zmq_msg_data(payload), request->size, request->arena);
    if (request->input == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the request is not a valid %s", table->name);
    char newer[ATL_NEWER_MAX];
    if (request->method->rpc->perm != NULL && atl_newer_find(request->input, newer))
        return atl_fail(err, ATL_E_UNIMPLEMENTED, newer,
                        "node '%s' runs an older version that does not know this; upgrade it first",
                        request->port->bus->node);
    enum atl_code code = table->count > 0 ? atl_validate(table, request->input, fields) : ATL_OK;
    if (code != ATL_OK)
        return atl_fail(err, code, fields->count > 0 ? fields->items[0].field : NULL,
                        "Parameter verification failed.");
    return ATL_OK;
}

static void link_request(struct atl_request *request)
{
    struct atl_bus_port *port = request->port;
    request->next = port->requests;
    if (port->requests != NULL)
        port->requests->previous = request;
    port->requests = request;
    port->served++;
    port->bytes += request->size;
    atl_bus_server_tick_start(port->bus);
}

void atl_bus_request_new(struct atl_bus_port *port, const struct atl_bus_identity *from,
                         const atl_bus_header *header, zmq_msg_t *payload, struct atl_arena *arena)
{
    struct atl_request *request = atl_arena_new(arena, struct atl_request);
    *request =
        (struct atl_request){.port = port, .arena = arena, .header = header, .size = zmq_msg_size(payload)};
    request->waiters[0] = *from;
    request->waiter_count = 1;
    port->total++;
    struct atl_error error = {0};
    struct atl_errors fields;
    fields.count = 0;
    fields.dropped = 0;
    if (check_request(request, payload, &fields, &error) != ATL_OK) {
        atl_bus_refuse(port, from, header, &error, &fields);
        atl_bus_arena_release(port->bus, arena);
        return;
    }
    atl_assert(request->method != NULL && request->input != NULL);
    request->fingerprint = atl_bus_hash(0, header->method, strlen(header->method));
    if (!(request->method->rpc->flags & ATL_R_IDEMPOTENT))
        request->fingerprint = atl_bus_hash(request->fingerprint, zmq_msg_data(payload), request->size);
    link_request(request);
    atl_bus_request_advance(request);
}

/* --- functions for handlers --- */

struct atl_arena *atl_request_arena(struct atl_request *request)
{
    return request->arena;
}

const struct atl_principal *atl_request_principal(const struct atl_request *request)
{
    return &request->principal;
}

void atl_request_act_for(struct atl_request *request, const char *owner)
{
    atl_assert(request->principal.user == NULL);
    char *rest = atl_arena_strdup(request->arena, owner);
    request->principal.user = strsep(&rest, "!");
    request->principal.token = rest;
}

const struct atl_rpc *atl_request_rpc(const struct atl_request *request)
{
    return request->method->rpc;
}

const uint8_t *atl_request_id(const struct atl_request *request)
{
    return request->header->request_id.data;
}

atl_ns atl_request_remaining(const struct atl_request *request)
{
    atl_ns remaining = request->deadline - atl_clock_monotonic();
    return remaining > 0 ? remaining : 0;
}

const uint8_t *atl_request_assertion(const struct atl_request *request, size_t *ret_size)
{
    *ret_size = request->header->assertion.len;
    return request->header->assertion.len > 0 ? request->header->assertion.data : NULL;
}

void atl_request_on_cancel(struct atl_request *request, void (*fn)(struct atl_request *, void *), void *user)
{
    request->on_cancel = fn;
    request->cancel_user = user;
    if (request->cancelled && fn != NULL)
        fn(request, user);
}

static void end_hold(struct atl_request *request, void *user)
{
    atl_timer_free(ATL_STEAL(request->hold_timer));
    request->on_cancel = NULL;
    request->on_hold_end(request, request->cancelled, user);
}

static void on_hold_timeout(void *user)
{
    struct atl_request *request = user;
    request->hold_timer = NULL;
    end_hold(request, request->cancel_user);
}

void atl_request_hold(struct atl_request *request, atl_ns timeout_ns, atl_hold_fn *fn, void *user)
{
    atl_timer_free(ATL_STEAL(request->hold_timer));
    request->on_hold_end = fn;
    if (fn != NULL)
        request->hold_timer =
            atl_loop_timer(request->port->bus->loop, timeout_ns, 0, on_hold_timeout, request);
    atl_request_on_cancel(request, fn != NULL ? end_hold : NULL, user);
}
