/* Sessions of the web page: the gateway keeps the ticket in a cookie that scripts cannot read. */
#include <string.h>

#include "atoll/access/v1/access.msg.h"
#include "atoll/access/v1/openid.atl.h"
#include "gateway.h"

bool gateway_issues_ticket(const struct gateway_call *call)
{
    return call->match.rpc == &atl_rpc_access_v1_Access_Login ||
           call->match.rpc == &atl_rpc_access_v1_Openid_OpenidLogin;
}

static bool wants_cookie(const struct gateway_call *call)
{
    if (!gateway_issues_ticket(call))
        return false;
    const char *value = atl_http_head_find(&call->request->head, "atoll-session");
    return value != NULL && strcmp(value, "cookie") == 0;
}

bool gateway_cookie_is_renewal(const struct gateway_call *call)
{
    const char *password = gateway_params_find(&call->params, "password");
    return call->match.rpc == &atl_rpc_access_v1_Access_Login && wants_cookie(call) &&
           (password == NULL || password[0] == '\0');
}

void gateway_cookie_add_params(struct gateway_call *call)
{
    if (!wants_cookie(call))
        return;
    bool is_renewal = gateway_cookie_is_renewal(call);
    struct atl_param *items =
        atl_arena_array(&call->request->arena, struct atl_param, call->params.count + 2);
    size_t count = 0;
    for (size_t i = 0; i < call->params.count; i++) {
        const char *name = call->params.items[i].name;
        if (strcmp(name, "session") != 0 && !(is_renewal && strcmp(name, "password") == 0))
            items[count++] = call->params.items[i];
    }
    items[count++] = (struct atl_param){.name = "session", .value = "1"};
    if (is_renewal)
        items[count++] = (struct atl_param){.name = "password", .value = call->credential.value};
    call->params = (struct gateway_params){.items = items, .count = count};
}

const ProtobufCMessage *gateway_cookie_take_ticket(struct gateway_call *call, const ProtobufCMessage *output)
{
    struct atl_arena *arena = &call->request->arena;
    if (call->match.rpc == &atl_rpc_access_v1_Access_Logout)
        call->set_cookie = gateway_credential_cookie(NULL, arena);
    if (!wants_cookie(call) || ((const Atoll__Access__V1__LoginReply *)output)->need_tfa)
        return output;
    Atoll__Access__V1__LoginReply *reply = atl_arena_copy(arena, output, sizeof *reply);
    if (reply->ticket != NULL)
        call->set_cookie = gateway_credential_cookie(reply->ticket, arena);
    reply->ticket = NULL;
    return &reply->base;
}
