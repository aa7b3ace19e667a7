/* Methods that configure and test fence devices. */
#include <string.h>

#include "atoll/ha/v1/ha.msg.h"
#include "core/fence.h"
#include "crm.h"
#include "tree/txn.h"

/* --- changing --- */

static enum atl_code check_device(const struct crm *crm, const Atoll__Ha__V1__SetFencingRequest *params,
                                  struct atl_errors *errors, struct atl_error *err)
{
    enum atl_code code = crm_need_node(crm, params->node, err);
    if (params->options != NULL)
        crm_fence_check(params->options, errors);
    if (params->password != NULL && strpbrk(params->password, "\r\n") != NULL)
        atl_errors_add(errors, "password", "the password must be a single line");
    if (code == ATL_OK && errors->count > 0)
        return atl_fail_as(err, ATL_E_INVALID, NULL, errors->items[0].text, errors->items[0].coding);
    return code;
}

/* The stored password goes only to the device for which it was given. */
static enum atl_code check_password_kept(const struct crm *crm,
                                         const Atoll__Ha__V1__SetFencingRequest *params,
                                         const Atoll__Ha__V1__Fencing *device, struct atl_arena *arena,
                                         struct atl_error *err)
{
    if (params->password != NULL || crm_list_has(params->delete_, "password") ||
        crm_fence_password(crm, params->node, arena) == NULL)
        return ATL_OK;
    if (params->agent != NULL &&
        (device == NULL || device->agent == NULL || strcmp(params->agent, device->agent) != 0))
        return atl_fail(err, ATL_E_INVALID, "password", "give it again to change agent");
    const bool sets_options = params->options != NULL || crm_list_has(params->delete_, "options");
    if (sets_options && (device == NULL || !crm_fence_same_access(device->options, params->options)))
        return atl_fail(err, ATL_E_INVALID, "password", "give it again to change options");
    return ATL_OK;
}

/* Checks a PUT, which also adds the device if the node has none. */
static enum atl_code prepare_device(const struct atl_objects *config, struct atl_change *change,
                                    struct atl_txn *, struct atl_error *err)
{
    if (change->verb != ATL_PUT)
        return ATL_OK;
    const Atoll__Ha__V1__SetFencingRequest *params = (const void *)change->input;
    ATL_TRY(check_device(change->user, params, change->errors, err));

    const Atoll__Ha__V1__Fencing *device = atl_objects_get(config, params->node);
    if (device == NULL && params->agent == NULL)
        return atl_fail(err, ATL_E_INVALID, "agent", "missing: node '%s' has no fence device yet",
                        params->node);
    if (device == NULL)
        change->verb = ATL_POST;
    return check_password_kept(change->user, params, device, config->arena, err);
}

void crm_rpc_fencings(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct atl_collection_server server = {.collection = &crm_files[CRM_FENCE],
                                                 .before = prepare_device};
    crm_answer(user, server, request, input);
}

/* --- testing --- */

struct fence_test {
    struct crm *crm;
    struct atl_request *request;
    const char *node;
    size_t slot;
};

static void on_test_result(const struct crm_fence_result *result, void *user)
{
    struct fence_test *fence_test = user; /* in the request's arena */
    struct atl_arena *arena = atl_request_arena(fence_test->request);
    auto reply = pb_ha_test_fencing_reply();
    fence_test->crm->fence_tests[fence_test->slot] = NULL;
    reply.node = atl_arena_strdup(arena, fence_test->node);
    reply.power = atl_arena_strdup(arena, crm_fence_power(result));
    if (strcmp(reply.power, "unknown") == 0)
        reply.message = atl_arena_strdup(arena, result->message);
    (void)atl_request_reply(fence_test->request, &reply.base);
}

static enum atl_code test_device(struct crm *crm, struct atl_request *request, const char *node,
                                 struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_objects config;
    struct atl_section *device = NULL;
    struct fence_test *fence_test = atl_arena_new(arena, struct fence_test);
    *fence_test = (struct fence_test){.crm = crm, .request = request, .node = node};
    ATL_TRY(crm_read(crm, CRM_FENCE, arena, &config, err));
    ATL_TRY(atl_objects_require(&config, node, &device, err));

    while (fence_test->slot < ATL_COUNT(crm->fence_tests) && crm->fence_tests[fence_test->slot] != NULL)
        fence_test->slot++;
    if (fence_test->slot == ATL_COUNT(crm->fence_tests))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%zu fence tests are already running, try again later",
                        fence_test->slot);
    return crm_fence_run(crm, (const void *)device->message, "status", on_test_result, fence_test,
                         &crm->fence_tests[fence_test->slot], err);
}

enum atl_code crm_rpc_fencing_test(struct crm *crm, struct atl_request *request,
                                   const Atoll__Ha__V1__NodeRequest *params, struct atl_error *err)
{
    return test_device(crm, request, params->node, err);
}
