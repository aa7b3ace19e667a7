/* The audit log: one line for each request that may change something. */
#include <stdio.h>

#include "atoll/access/v1/audit.atl.h"
#include "gateway.h"
#include "http/core/h1.h"
#include "io/log.h"
#include "pure/codec/audit.h"
#include "pure/codec/preview.h"
#include "pure/formats/url.h"

constexpr atl_ns RECORD_DEADLINE = 10 * ATL_SECOND;

constexpr int RECORDS_MAX = 1024;

/* Copies text with every byte that is not visible ASCII replaced: it comes from outside. */
static const char *sanitize_text(const char *text, char *to, size_t size)
{
    size_t at = 0;
    for (; *text != '\0' && at + 1 < size; text++)
        to[at++] = *text > ' ' && *text <= '~' ? *text : '?';
    to[at] = '\0';
    return to;
}

/* Only the reason of a 401 is logged. Other reasons may quote a parameter. */
static const char *outcome_text(int status, const char *reason)
{
    switch (status) {
    case 200:
        return "OK";
    case 400:
        return "invalid parameters";
    case 401:
        return reason;
    case 403:
        return "permission denied";
    case 499:
        return "the client left before the answer";
    default:
        return atl_http_status_phrase(status);
    }
}

static const char *result_of(const struct gateway_call *call, int status)
{
    switch (status) {
    case 200:
        return call->is_challenged ? "challenged" : "ok";
    case 400:
        return "invalid";
    case 403:
        return "denied";
    case 499:
        return "abandoned";
    default:
        return "failed";
    }
}

static void on_recorded(const struct atl_reply *reply, void *user)
{
    (void)reply; /* the journal has the entry in any case */
    ((struct gateway *)user)->audit_calls--;
}

/* Another site names the person for whom it uses its token. Returns NULL for other requests. */
static char *find_person(const struct gateway_call *call)
{
    const char *header = atl_http_head_find(&call->request->head, "atoll-person");
    if (header == NULL || call->credential.kind != GATEWAY_TOKEN || call->user == NULL)
        return NULL;
    char *person = atl_url_unescape(atl_arena_strdup(&call->request->arena, header));
    (void)sanitize_text(person, person, GATEWAY_USER_MAX);
    return person;
}

/* Sends the entry to config-store. Strangers get half of the room, so that a flood hides no change. */
static void record(const struct gateway_call *call, int status, const char *path)
{
    struct gateway *gateway = call->gateway;
    bool is_stranger = call->user == NULL || status == 401 || (gateway_is_login(call) && status != 200);
    if (gateway->audit_calls >= (is_stranger ? RECORDS_MAX / 2 : RECORDS_MAX))
        return;
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const struct atl_audited request = {
        .rpc = call->match.rpc,
        .input = gateway_is_login(call) ? NULL : call->input,
        .action = atl_arena_format(&arena, "%s %s", call->request->head.method, path),
        .user = call->user ?: "-",
        .address = call->request->peer,
        .result = is_stranger ? "refused" : result_of(call, status)};
    const struct atl_call_options options = {.deadline = RECORD_DEADLINE, .node = ATL_ANY_NODE};
    Atoll__Access__V1__AuditEntry *entry = atl_audit_entry(&request, &arena);
    entry->person = find_person(call);
    gateway->audit_calls++;
    (void)atl_bus_call(gateway->options.bus, &atl_rpc_access_v1_Audit_AddAuditEntry, &entry->base, &options,
                       on_recorded, gateway);
}

void gateway_audit(const struct gateway_call *call, int status, const char *reason)
{
    const bool only_reads = call->verb == ATL_GET ||
                            (call->match.rpc != NULL &&
                             atl_preview_is_chosen(call->match.rpc, call->params.items, call->params.count));
    if (only_reads && (status != 401 || call->credential.kind == GATEWAY_NO_CREDENTIAL))
        return;
    char path[512];
    char user[GATEWAY_USER_MAX];
    char code[16];
    (void)snprintf(code, sizeof code, "%d", status);
    const struct atl_log_field fields[] = {
        {"ATOLL_USER", sanitize_text(call->user ?: "-", user, sizeof user)},
        {"ATOLL_PEER", call->request->peer},
        {"ATOLL_STATUS", code},
    };
    const char *result = status == 499 ? "abandoned" : "failed";
    const char *success = call->is_challenged ? "needs a second factor" : "succeeded";
    enum atl_level level = status == 401 || status == 403 ? ATL_WARNING : ATL_INFO;
    atl_log_event(level, "audit", fields, ATL_COUNT(fields), "%s %s for user %s from %s: %s %s: %d %s",
                  gateway_is_login(call) ? "login" : "request", status == 200 ? success : result, user,
                  call->request->peer, call->request->head.method,
                  sanitize_text(call->api_path, path, sizeof path), status, outcome_text(status, reason));
    record(call, status, path);
}
