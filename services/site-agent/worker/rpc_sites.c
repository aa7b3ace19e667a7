/* Invites another cluster, and adds, changes and removes sites. */
#include "atoll/access/v1/access.msg.h"
#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/site/v1/site.msg.h"
#include "atoll/site/v1/view.msg.h"
#include "core/settings.h"
#include "io/random.h"
#include "pure/access/assertion.h"
#include "pure/access/site_proof.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "pure/formats/base64.h"
#include "worker/api.h"

/* --- the invitation --- */

static enum atl_code provide_key(struct atl_oneshot *call, char **ret_public_key, struct atl_error *err)
{
    struct atl_file file;
    ATL_TRY(atl_oneshot_read(call, ATL_SITE_KEY_FILE, &file, err));
    const char *key = file.bytes;
    if (atl_oneshot_is_absent(&file)) {
        char seed[ATL_KEY_SIZE];
        atl_random_bytes_or_abort(seed, sizeof seed);
        key = atl_base64_encode(seed, sizeof seed, call->arena);
        ATL_TRY(atl_oneshot_write(call, &file, key, err));
    }
    *ret_public_key = atl_site_proof_public_key(key, call->arena);
    return *ret_public_key != NULL
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL, ATL_SITE_KEY_FILE " is damaged; remove it");
}

static enum atl_code list_own_addresses(const struct site_api *here, char **ret_text, struct atl_error *err)
{
    const Atoll__Cluster__V1__GetStatusReply *status = NULL;
    struct atl_list addresses = {0};
    ATL_TRY(ATL_CALL(site_client(here), cluster_v1_Cluster_GetStatus,
                     pb_cluster_get_status_request_new(here->scratch), &status, err));
    for (size_t i = 0; i < status->n_entry && addresses.count < SITE_ADDRESSES_MAX; i++) {
        const char *address = status->entry[i]->ip ?: "";
        if (address[0] != '\0' && !atl_text_begins(address, "127."))
            atl_list_add(&addresses, address, here->call->arena);
    }
    *ret_text = atl_list_to_text(&addresses, here->call->arena);
    return addresses.count > 0 ? ATL_OK
                               : atl_fail(err, ATL_E_INVALID, "addresses",
                                          "the nodes know no address of their own; give one");
}

static enum atl_code grant_user(const struct site_api *here, const char *user, const char *path,
                                const char *role, struct atl_error *err)
{
    auto request = pb_access_update_acl_request();
    pb_access_update_acl_request_set_path(&request, path);
    pb_access_update_acl_request_set_users(&request, user);
    pb_access_update_acl_request_set_roles(&request, role);
    return ATL_CALL(site_client(here), access_v1_Access_UpdateAcl, &request, NULL, err);
}

/* The user has no password, so only the token can act as it. */
static enum atl_code create_account(const struct site_api *here, const char *user, char **ret_token,
                                    struct atl_error *err)
{
    const struct atl_client *client = site_client(here);
    auto query = pb_access_get_user_request();
    pb_access_get_user_request_set_userid(&query, user);
    if (ATL_CALL(client, access_v1_Access_GetUser, &query, NULL, NULL) == ATL_OK)
        return atl_fail(err, ATL_E_INVALID, "name",
                        "the user %s exists; choose another name, or delete that user to end its link", user);
    auto creation = pb_access_create_user_request();
    pb_access_create_user_request_set_userid(&creation, user);
    creation.comment = atl_arena_format(here->scratch, "Another site, invited by %s", here->person);
    ATL_TRY(ATL_CALL(client, access_v1_Access_CreateUser, &creation, NULL, err));

    const char *token = NULL;
    if (site_token_create(here, &(const struct site_token){.user = user, .name = "link"}, &token, err) !=
            ATL_OK ||
        grant_user(here, user, "/sites", "NoAccess", err) != ATL_OK ||
        grant_user(here, user, "/", "Administrator", err) != ATL_OK) {
        auto deletion = pb_access_delete_user_request();
        pb_access_delete_user_request_set_userid(&deletion, user);
        (void)ATL_CALL(client, access_v1_Access_DeleteUser, &deletion, NULL, NULL);
        return err->code;
    }
    *ret_token = atl_arena_strdup(here->call->arena, token);
    return ATL_OK;
}

static enum atl_code invite(struct atl_oneshot *call, const Atoll__Site__V1__InviteRequest *in,
                            struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const struct site_api here = site_api_of(call, &scratch, NULL);
    auto invitation = pb_site_invitation();
    struct site_addresses addresses;
    invitation.addresses = in->addresses;
    if (in->addresses == NULL)
        ATL_TRY(list_own_addresses(&here, &invitation.addresses, err));
    ATL_TRY(site_addresses_read(invitation.addresses, call->arena, &addresses, err));
    ATL_TRY(provide_key(call, &invitation.key, err));

    char random[ATL_UUID_SIZE];
    const char *name = in->name ?: atl_arena_strndup(call->arena, atl_random_uuid(random), 6);
    ATL_TRY(
        create_account(&here, atl_arena_format(call->arena, "site-%s@pve", name), &invitation.token, err));
    auto reply = pb_site_invite_reply_new(call->arena);
    reply->invitation = site_invitation_write(&invitation, call->arena);
    call->output = &reply->base;
    return ATL_OK;
}

/* --- the sites --- */

static enum atl_code use_invitation(struct atl_oneshot *call, const char *text, struct atl_change *change,
                                    struct atl_error *err)
{
    Atoll__Site__V1__Invitation *invitation = NULL;
    Atoll__Site__V1__Site *site = change->after;
    struct atl_file own;
    if (atl_message_given(change->table, change->input, "token"))
        return atl_fail(err, ATL_E_INVALID, "token", "give an invitation or a token, not both");
    ATL_TRY(site_invitation_read(text, call->arena, &invitation, err));
    ATL_TRY(atl_oneshot_read(call, ATL_SITE_KEY_FILE, &own, err));
    if (atl_text_is(atl_site_proof_public_key(own.bytes, call->arena), invitation->key))
        return atl_fail(err, ATL_E_INVALID, "invitation",
                        "this is an invitation of this cluster; use it on the other one");

    change->secret = invitation->token;
    site->key = invitation->key;
    site->authority = NULL;
    if (!atl_message_given(change->table, change->input, "addresses"))
        site->settings->addresses = invitation->addresses;
    return ATL_OK;
}

/* A new token must work. Other settings may change while the site is away. */
static enum atl_code check_site(struct atl_oneshot *call, struct atl_change *change, struct atl_error *err)
{
    auto probe = pb_site_probe_request();
    const char *invitation = atl_message_text(change->table, change->input, "invitation", call->arena);
    probe.site = change->after;
    if (strcmp(probe.site->site, SITE_LOCAL) == 0)
        return atl_fail(err, ATL_E_INVALID, "site", "the name '" SITE_LOCAL "' stands for this cluster");
    if (invitation != NULL)
        ATL_TRY(use_invitation(call, invitation, change, err));
    if (atl_text_is(change->secret, ""))
        return atl_fail(err, ATL_E_INVALID, "invitation",
                        "give the text of 'atoll site invite', or addresses and a token");

    struct site_addresses addresses;
    ATL_TRY(site_addresses_read(probe.site->settings->addresses, call->arena, &addresses, err));
    if (change->secret == NULL)
        return ATL_OK;
    change->secret = probe.token = site_token_read(change->secret, call->arena);
    if (probe.token == NULL)
        return atl_fail(err, ATL_E_INVALID, "token", "a token has the form USER@REALM!NAME=SECRET");

    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const struct site_api here = site_api_of(call, &scratch, NULL);
    const ProtobufCMessage *output = NULL;
    ATL_TRY(site_api_send(&here, NULL, ATL_REQUEST(site_v1_View_Probe, &probe), &output, err));
    const Atoll__Site__V1__Site *found = atl_repack(output, &atl_msg_site_v1_Site, call->arena);
    probe.site->type = found->type;
    probe.site->authority = found->authority;
    return ATL_OK;
}

/* A task does not name all sites that it uses, so each of these holds all links. */
static enum atl_code check_unused(struct atl_oneshot *call, struct atl_error *err)
{
    const struct site_api here = site_api_of(call, call->arena, NULL);
    const Atoll__Cluster__V1__ListTasksReply *tasks = NULL;
    ATL_TRY(ATL_CALL(site_client(&here), cluster_v1_Cluster_ListTasks,
                     pb_cluster_list_tasks_request_new(call->arena), &tasks, err));
    for (size_t i = 0; i < tasks->n_entry; i++) {
        struct atl_upid parts;
        struct site_progress progress = {0};
        const char *upid = tasks->entry[i]->upid ?: "";
        if (atl_upid_from_text(upid, &parts, NULL) == ATL_OK && atl_text_begins(parts.type, "site") &&
            site_task_poll(&here, upid, &progress, NULL) == ATL_OK && !progress.has_ended)
            return atl_fail(err, ATL_E_STATE, NULL, "the task %s may use the link; wait for its end", upid);
    }
    return ATL_OK;
}

static enum atl_code change_site(struct atl_oneshot *call, const void *in, struct atl_error *err)
{
    struct site_file sites;
    struct atl_change change = {.verb = call->rpc->verb,
                                .table = call->rpc->input,
                                .input = in,
                                .type = call->rpc->verb == ATL_POST ? "atoll" : NULL};
    ATL_TRY(site_file_read(call, &site_collection, &sites, err));
    ATL_TRY(atl_objects_change(&sites.objects, &change, err));
    ATL_TRY(change.after != NULL ? check_site(call, &change, err) : check_unused(call, err));

    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    return site_file_commit(call, &sites, &change, &txn, err);
}

ATL_ONESHOT(site_v1_Sites_Invite) = {.answer = invite};
ATL_ONESHOT(site_v1_Sites_Add) = {.answer_any = change_site};
ATL_ONESHOT(site_v1_Sites_Update) = {.answer_any = change_site};
ATL_ONESHOT(site_v1_Sites_Delete) = {.answer_any = change_site};
