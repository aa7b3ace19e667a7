/* Methods that configure and test fence devices. */
#include <string.h>

#include "atoll/ha/v1/ha.msg.h"
#include "core/fence.h"
#include "crm.h"
#include "ha/paths.h"
#include "tree/txn.h"

/* --- reading --- */

enum atl_code crm_rpc_fencings(struct crm *crm, struct atl_request *request,
                               const Atoll__Ha__V1__ListFencingRequest *in, struct atl_error *err)
{
    (void)in;
    crm_warn(request, crm);
    struct crm_config config;
    Atoll__Ha__V1__ListFencingReply reply = pb_ha_list_fencing_reply();
    ATL_TRY(crm_read(crm, CRM_FENCE, atl_request_arena(request), &config, err));
    reply.entry = crm_fencings(&config, &reply.n_entry);
    for (size_t i = 0; i < reply.n_entry; i++)
        reply.entry[i]->digest = atl_arena_strdup(atl_request_arena(request), config.digest);
    return atl_request_reply(request, &reply.base);
}

/* Finds the node's section in ha/fence.cfg. */
static enum atl_code find_device(const struct crm *crm, const char *node, struct atl_arena *arena,
                                 struct crm_config *ret_config, Atoll__Ha__V1__Fencing **ret_device,
                                 struct atl_error *err)
{
    ATL_TRY(crm_read(crm, CRM_FENCE, arena, ret_config, err));
    *ret_device = (Atoll__Ha__V1__Fencing *)crm_config_find(ret_config, node);
    if (*ret_device == NULL)
        return atl_fail(err, ATL_E_ABSENT, "node", "node '%s' has no fence device", node);
    return ATL_OK;
}

enum atl_code crm_rpc_fencing(struct crm *crm, struct atl_request *request,
                              const Atoll__Ha__V1__NodeRequest *params, struct atl_error *err)
{
    crm_warn(request, crm);
    struct crm_config config;
    Atoll__Ha__V1__Fencing *device = NULL;
    ATL_TRY(find_device(crm, params->node, atl_request_arena(request), &config, &device, err));
    device->digest = config.digest;
    return atl_request_reply(request, &device->base);
}

/* --- changing --- */

static void write_password(const struct crm *crm, struct atl_txn *txn,
                           const Atoll__Ha__V1__SetFencingRequest *params, struct atl_arena *arena)
{
    const char *path = atl_arena_format(arena, ATL_HA_PRIVATE "%s.pw", params->node);
    if (params->password != NULL)
        atl_txn_put(txn, path, params->password, strlen(params->password));
    else if (crm_list_has(params->delete_, "password") && atl_tree_cache_get(crm->tree_cache, path) != NULL)
        atl_txn_delete(txn, path);
}

static enum atl_code check_device(const struct crm *crm, const Atoll__Ha__V1__SetFencingRequest *params,
                                  struct atl_errors *errors, struct atl_error *err)
{
    enum atl_code code = crm_need_node(crm, params->node, err);
    if (params->options != NULL)
        crm_fence_check(params->options, errors);
    if (params->password != NULL && strpbrk(params->password, "\r\n") != NULL)
        atl_errors_add(errors, "password", "the password must be a single line");
    if (params->password != NULL && crm_list_has(params->delete_, "password"))
        atl_errors_add(errors, "delete", "cannot set and delete 'password' in the same request");
    if (code == ATL_OK && errors->count > 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "%s", errors->items[0].text);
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

static enum atl_code set_device(struct atl_request *request, const ProtobufCMessage *input,
                                struct atl_txn *txn, void *user, struct atl_errors *errors,
                                struct atl_error *err)
{
    const Atoll__Ha__V1__SetFencingRequest *params = (const void *)input;
    struct crm *crm = user;
    struct atl_arena *arena = atl_request_arena(request);
    struct crm_config config;
    ATL_TRY(check_device(crm, params, errors, err));
    ATL_TRY(crm_read(crm, CRM_FENCE, arena, &config, err));
    const Atoll__Ha__V1__Fencing *device = (const void *)crm_config_find(&config, params->node);
    bool exists = device != NULL;
    if (!exists && params->agent == NULL) {
        atl_errors_add(errors, "agent", "missing: node '%s' has no fence device yet", params->node);
        return atl_fail(err, ATL_E_INVALID, NULL, "%s", errors->items[0].text);
    }
    ATL_TRY(check_password_kept(crm, params, device, arena, err));
    if (exists)
        ATL_TRY(crm_config_set(&config, params->node, &atl_msg_ha_v1_SetFencingRequest, input, errors, err));
    else
        ATL_TRY(
            crm_config_add(&config, "device", params->node, &atl_msg_ha_v1_SetFencingRequest, input, err));
    crm_write_config(crm, txn, &config);
    write_password(crm, txn, params, arena);
    return ATL_OK;
}

void crm_rpc_fencing_set(struct crm *crm, struct atl_request *request,
                         const Atoll__Ha__V1__SetFencingRequest *in)
{
    crm_edit(crm, request, &in->base, set_device);
}

static enum atl_code remove_device(struct atl_request *request, const ProtobufCMessage *input,
                                   struct atl_txn *txn, void *user, struct atl_errors *errors,
                                   struct atl_error *err)
{
    const Atoll__Ha__V1__NodeRequest *params = (const void *)input;
    struct crm *crm = user;
    struct atl_arena *arena = atl_request_arena(request);
    const char *path = atl_arena_format(arena, ATL_HA_PRIVATE "%s.pw", params->node);
    struct crm_config config;
    (void)errors;
    ATL_TRY(crm_read(crm, CRM_FENCE, arena, &config, err));
    ATL_TRY(crm_config_remove(&config, params->node, err));
    crm_write_config(crm, txn, &config);
    if (atl_tree_cache_get(crm->tree_cache, path) != NULL)
        atl_txn_delete(txn, path);
    return ATL_OK;
}

void crm_rpc_fencing_remove(struct crm *crm, struct atl_request *request,
                            const Atoll__Ha__V1__NodeRequest *in)
{
    crm_edit(crm, request, &in->base, remove_device);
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
    Atoll__Ha__V1__TestFencingReply reply = pb_ha_test_fencing_reply();
    fence_test->crm->fence_tests[fence_test->slot] = NULL;
    reply.node = atl_arena_strdup(arena, fence_test->node);
    reply.power = atl_arena_strdup(arena, crm_fence_power(result));
    if (strcmp(reply.power, "unknown") == 0)
        reply.message = atl_arena_strdup(arena, result->message);
    atl_request_reply(fence_test->request, &reply.base);
}

static enum atl_code test_device(struct crm *crm, struct atl_request *request, const char *node,
                                 struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct crm_config config;
    Atoll__Ha__V1__Fencing *device = NULL;
    struct fence_test *fence_test = atl_arena_new(arena, struct fence_test);
    *fence_test = (struct fence_test){.crm = crm, .request = request, .node = node};
    ATL_TRY(find_device(crm, node, arena, &config, &device, err));
    while (fence_test->slot < ATL_COUNT(crm->fence_tests) && crm->fence_tests[fence_test->slot] != NULL)
        fence_test->slot++;
    if (fence_test->slot == ATL_COUNT(crm->fence_tests))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%zu fence tests are already running, try again later",
                        fence_test->slot);
    return crm_fence_run(crm, device, "status", on_test_result, fence_test,
                         &crm->fence_tests[fence_test->slot], err);
}

enum atl_code crm_rpc_fencing_test(struct crm *crm, struct atl_request *request,
                                   const Atoll__Ha__V1__NodeRequest *params, struct atl_error *err)
{
    return test_device(crm, request, params->node, err);
}
