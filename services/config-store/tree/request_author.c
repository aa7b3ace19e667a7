/* An agent names its user by the assertion or the task. It has verified them, and it may write the files
 * anyway. */
#include "tree/request_author.h"

#include <string.h>

#include "pure/access/assertion.h"
#include "pure/base/upid.h"

static const char *join_token_to(const char *user, const char *token, struct atl_arena *arena)
{
    return token != NULL ? atl_arena_format(arena, "%s!%s", user, token) : user;
}

static const char *user_behind(struct atl_request *request)
{
    const struct atl_principal *principal = atl_request_principal(request);
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_assertion claims;
    struct atl_upid task;
    size_t size = 0;
    const uint8_t *assertion = atl_request_assertion(request, &size);
    if (principal->user != NULL)
        return join_token_to(principal->user, principal->token, arena);
    if (size > 0 && atl_assertion_read(assertion, size, arena, &claims, NULL) == ATL_OK)
        return join_token_to(claims.user, claims.token, arena);
    if (principal->task != NULL && atl_upid_from_text(principal->task, &task, NULL) == ATL_OK)
        return atl_arena_strdup(arena, task.user);

    /* Only root can call from the command line, or write in /etc/pve. */
    const bool is_root =
        strcmp(principal->service, "cli") == 0 || strcmp(principal->service, "config-fs") == 0;
    return is_root ? "root@pam" : NULL;
}

struct config_txn config_txn_of_request(const struct config_txn *txn, struct atl_request *request)
{
    const struct atl_principal *principal = atl_request_principal(request);
    struct config_txn result = *txn;
    if (!config_txn_needs_author(txn))
        return result;

    const struct config_author author = {.node = principal->node,
                                         .service = principal->service,
                                         .user = user_behind(request),
                                         .task = principal->task,
                                         .action = principal->action};
    result.author = atl_arena_copy(atl_request_arena(request), &author, sizeof author);
    return result;
}
