/* The Workers service: makes the calls of the workers, if core/workers/rights.h allows them. */
#include "atoll/bus/v1/oneshot.msg.h"
#include "atoll/store/v1/workers.atl.h"
#include "bus/handlers.h"
#include "bus/packed.h"
#include "identity/identity.h"
#include "io/log.h"
#include "pure/codec/codec.h"
#include "workers/workers.h"

static void on_passed_reply(const struct atl_reply *reply, void *user)
{
    struct atl_request *request = user;
    struct atl_error error = reply->error;
    if (reply->code != ATL_OK && reply->errors != NULL && reply->errors->count > 0)
        (void)atl_fail(&error, reply->code, NULL, "%s: %s", reply->errors->items[0].field,
                       reply->errors->items[0].text);

    auto answer = pb_bus_oneshot_answer();
    pb_bus_oneshot_answer_set_code(&answer, reply->code);
    if (reply->code == ATL_OK) {
        pb_bus_oneshot_answer_set_output(&answer, reply->packed, reply->packed_size);
    } else {
        pb_bus_oneshot_answer_set_reason(&answer, error.reason);
        pb_bus_oneshot_answer_set_field(&answer, error.field);
        pb_bus_oneshot_answer_set_text(&answer, error.text);
        pb_bus_oneshot_answer_set_coding(&answer, error.coding);
    }
    (void)atl_request_reply(request, &answer.base);
}

static enum atl_code pass_call(struct config_service *config, struct atl_request *request,
                               const Atoll__Store__V1__WorkerCall *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct atl_rpc *rpc = atl_contract_rpc(in->method);
    const ProtobufCMessage *input =
        rpc != NULL ? atl_unpack(rpc->input, in->input.data, in->input.len, arena) : NULL;
    if (input == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "config-store does not know %s; restart it", in->method);
    struct config_worker_facts facts;
    if (!config_worker_facts_of(config, request, &facts))
        return atl_fail(err, ATL_E_DENIED, NULL, "only a worker may call");
    if (config_worker_check_call(&facts, in, rpc, err) != ATL_OK) {
        atl_log(ATL_WARNING, "worker-refused", "%s",
                err->text); /* the worker may take the refusal for silence */
        return err->code;
    }

    /* The assertion is empty without a user, so that the call does not inherit that of its parent. */
    struct atl_call_options options = {.deadline = atl_request_remaining(request),
                                       .assertion = (const uint8_t *)"",
                                       .parent = request,
                                       .request_id = atl_request_id(request),
                                       .node = in->node};
    if (in->user != NULL || in->as_root) {
        struct atl_assertion caller;
        ATL_TRY(config_identity_name_caller(config, in->user ?: "root@pam", arena, &caller, err));
        options.assertion = config_identity_assert(config->identity, &caller, arena, &options.assertion_size);
    }
    atl_call_keep_packed(atl_bus_call(config->bus, rpc, input, &options, on_passed_reply, request));
    return ATL_OK;
}

ATL_HANDLERS(store_v1_Workers, struct config_service, .PassRepeatable_try = pass_call,
             .PassOnce_try = pass_call);

void config_serve_workers(struct config_service *config)
{
    ATL_SERVE(config->bus, store_v1_Workers, config);
}
