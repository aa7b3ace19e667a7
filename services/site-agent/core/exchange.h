/* The text of a request to a site, and of its answer. */
#ifndef SITE_CORE_EXCHANGE_H
#define SITE_CORE_EXCHANGE_H

#include "atoll/site/v1/view.pb-c.h"
#include "core/rights.h"

constexpr int SITE_STATUS_AWAY = 595;
constexpr int SITE_STATUS_BROKEN = 596;

/* Writes the call for site-agent. The caller adds the site and the person. */
Atoll__Site__V1__Call *site_call_new(const struct atl_rpc *rpc, const ProtobufCMessage *input,
                                     struct atl_arena *arena);
/* Errors: ATL_E_INVALID. */
enum atl_code site_request_read(const Atoll__Site__V1__Call *call, struct atl_arena *arena,
                                struct site_request *ret_request, struct atl_error *err);

struct site_target {
    const char *path; /* below /api2/json, with its query */
    const char *body; /* NULL: none */
    bool needs_new_connection;
};

/* Builds the path from the method that was checked, so that the site cannot take it for another. Errors:
 * ATL_E_INVALID. */
enum atl_code site_request_write(const Atoll__Site__V1__Call *call, const struct site_request *request,
                                 struct atl_arena *arena, struct site_target *ret_target,
                                 struct atl_error *err);

/* The body ends with a NUL that is not counted. */
Atoll__Site__V1__Answer *site_answer_new(unsigned int status, const char *body, struct atl_arena *arena);
Atoll__Site__V1__Answer *site_answer_failure(unsigned int status, const char *message,
                                             struct atl_arena *arena);
/* Returns an answer that is a JSON object, and has a message unless its status is 200. */
Atoll__Site__V1__Answer *site_answer_read(long status, const char *reason, const char *body,
                                          struct atl_arena *arena);
/*
 * Replaces *data with the answer's data, or returns its failure.
 * Errors: ATL_E_UNAVAILABLE no answer; ATL_E_UNIMPLEMENTED; ATL_E_DENIED; ATL_E_STATE any other refusal.
 */
enum atl_code site_answer_data(const Atoll__Site__V1__Answer *answer, json_object **data,
                               struct atl_error *err);
/*
 * Returns the typed reply to a request, or the failure as site_answer_data() does. A site that refuses the
 * parameter `wait` of a task's status gives ATL_E_UNIMPLEMENTED.
 */
enum atl_code site_answer_reply(const Atoll__Site__V1__Answer *answer, const struct atl_rpc *rpc,
                                const ProtobufCMessage *input, struct atl_arena *arena,
                                const ProtobufCMessage **ret_reply, struct atl_error *err);
/* Returns the task that the answer names, or NULL. */
const char *site_answer_task(const Atoll__Site__V1__Answer *answer, struct atl_arena *arena);

#endif
