/* DELETE /access/ticket: ends the caller's session on all nodes. */
#include <string.h>

#include "identity/identity.h"
#include "identity/rpc_users.h"
#include "pure/access/logouts.h"
#include "tree/file_edit.h"

static bool end_session(struct config_edit *edit, const void *)
{
    const struct atl_principal *principal = atl_request_principal(edit->request);
    size_t size = 0;
    const char *list = config_text_ahead(edit->config, ATL_LOGOUTS_FILE, &size);
    struct atl_buf updated = {0};
    edit->urgent = true;
    if (atl_logouts_add(list, size, principal->session, atl_clock_wall_seconds(), &updated)) {
        config_edit_file(edit, ATL_LOGOUTS_FILE, &updated);
        config_edit_finish(edit);
        return true;
    }
    /* The list is full. A logout must not fail, so it ends all sessions of the user. */
    atl_buf_done(&updated);
    atl_acl_add_user(edit->acl, principal->user)->stamp = config_new_stamp();
    return config_edit_finish_users(edit);
}

enum atl_code config_handle_logout(struct config_service *config, struct atl_request *request,
                                   const Atoll__Access__V1__LogoutRequest *, struct atl_error *err)
{
    if (atl_request_principal(request)->session == 0)
        return atl_fail(err, ATL_E_STATE, NULL, "no session to end: the request carries no ticket");
    config_edit_run(config, request, end_session, NULL);
    return ATL_OK;
}
