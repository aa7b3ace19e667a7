/* Creates and deletes the API tokens of links and moves. */
#include "atoll/access/v1/access.msg.h"
#include "io/random.h"
#include "worker/api.h"

struct site_token site_token_for_move(const char *owner, int64_t life_s, struct atl_arena *arena)
{
    char random[ATL_UUID_SIZE];
    return (struct site_token){.user = atl_arena_strndup(arena, owner, strcspn(owner, "!")),
                               .name = atl_arena_format(arena, "move-%.8s", atl_random_uuid(random)),
                               .life_s = life_s};
}

enum atl_code site_token_create(const struct site_api *api, const struct site_token *token,
                                const char **ret_text, struct atl_error *err)
{
    auto request = pb_access_create_token_request();
    const Atoll__Access__V1__CreateTokenReply *reply = NULL;
    pb_access_create_token_request_set_userid(&request, token->user);
    pb_access_create_token_request_set_tokenid(&request, token->name);
    pb_access_create_token_request_set_privsep(&request, token->is_separate);
    if (token->life_s != 0)
        pb_access_create_token_request_set_expire(&request, atl_clock_wall_seconds() + token->life_s);
    ATL_TRY(ATL_CALL(site_client(api), access_v1_Access_CreateToken, &request, &reply, err));
    *ret_text = atl_arena_format(api->scratch, "%s!%s=%s", token->user, token->name, reply->value ?: "");
    return ATL_OK;
}

enum atl_code site_token_delete(const struct site_api *api, const struct site_token *token)
{
    auto request = pb_access_delete_token_request();
    pb_access_delete_token_request_set_userid(&request, token->user);
    pb_access_delete_token_request_set_tokenid(&request, token->name);
    return ATL_CALL(site_client(api), access_v1_Access_DeleteToken, &request, NULL, NULL);
}
