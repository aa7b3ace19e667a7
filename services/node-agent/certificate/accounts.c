/* ACME accounts and directories. */
#include "atoll/certificate/v1/certificate.msg.h"
#include "certificate/acme.h"
#include "certificate/jws.h"
#include "pure/codec/json_write.h"
#include "pure/config/references.h"
#include "pure/formats/json_read.h"

#define FOLDER "priv/acme/"

enum atl_code node_read_account(struct atl_oneshot *call, const char *name, struct atl_file *ret_file,
                                Atoll__Certificate__V1__Account **ret_account, struct atl_error *err)
{
    ProtobufCMessage *message = NULL;
    ATL_TRY(atl_oneshot_read(call, atl_arena_format(call->arena, FOLDER "%s", name), ret_file, err));
    if (ret_file->size == 0)
        return atl_fail(err, ATL_E_ABSENT, "name",
                        "ACME account '%s' does not exist; 'atoll certificate account create' creates one",
                        name);

    enum atl_code code = atl_json_decode(&atl_msg_certificate_v1_Account, ret_file->bytes, ret_file->size,
                                         call->arena, &message, NULL);
    Atoll__Certificate__V1__Account *account = (void *)message;
    if (code != ATL_OK || account->jwk == NULL || account->location == NULL ||
        node_thumbprint(account->jwk, call->arena) == NULL)
        return atl_fail(
            err, ATL_E_STATE, "name",
            "Atoll cannot read the ACME account '%s'; deactivate it with force, and register again", name);
    *ret_account = account;
    return ATL_OK;
}

static enum atl_code save_account(struct atl_oneshot *call, const struct atl_file *file,
                                  Atoll__Certificate__V1__Account *account, const char *answer,
                                  struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_JSON_AT_EXIT json_object *object = atl_json_parse(answer, strlen(answer));
    if (object == NULL || account->location == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the answer of the ACME server is not an account");
    account->account =
        atl_arena_strdup(call->arena, json_object_to_json_string_ext(object, JSON_C_TO_STRING_PLAIN));
    atl_json_encode(&atl_msg_certificate_v1_Account, &account->base, &text, NULL);
    return atl_oneshot_write(call, file, text.data, err);
}

static enum atl_code list_accounts(struct atl_oneshot *call, const Atoll__Certificate__V1__ClusterRequest *,
                                   struct atl_error *err)
{
    struct atl_file *files = NULL;
    size_t count = 0;
    ATL_TRY(atl_oneshot_list(call, FOLDER, &files, &count, err));

    auto list = pb_certificate_account_list_new(call->arena);
    for (size_t i = 0; i < count; i++) {
        auto row = pb_certificate_account_row_new(call->arena);
        row->name = atl_arena_strdup(call->arena, files[i].path + strlen(FOLDER));
        if (strchr(row->name, '.') == NULL && row->name[0] != '_')
            pb_certificate_account_list_add_entry(list, call->arena, NULL, row);
    }
    call->output = &list->base;
    return ATL_OK;
}

static enum atl_code get_account(struct atl_oneshot *call, const Atoll__Certificate__V1__AccountRequest *in,
                                 struct atl_error *err)
{
    struct atl_file file;
    Atoll__Certificate__V1__Account *account = NULL;
    ATL_TRY(node_read_account(call, in->name, &file, &account, err));
    account->jwk = NULL;
    call->output = &account->base;
    return ATL_OK;
}

static enum atl_code open_directory(struct atl_oneshot *call, const char *url, struct node_acme *ret_acme,
                                    Atoll__Certificate__V1__Meta **ret_meta, struct atl_error *err)
{
    auto account = pb_certificate_account_new(call->arena);
    account->directory = atl_arena_strdup(call->arena, url ?: NODE_LETS_ENCRYPT);
    ATL_TRY(node_acme_open(call, account, ret_acme, err));

    ATL_JSON_AT_EXIT json_object *directory =
        atl_json_parse(ret_acme->directory, strlen(ret_acme->directory));
    json_object *object = atl_json_get(directory, "meta");
    json_object *item = NULL;
    auto meta = pb_certificate_meta_new(call->arena);
    size_t capacity = 0;
    meta->terms_of_service = atl_json_trimmed(object, "termsOfService", call->arena);
    meta->website = atl_json_trimmed(object, "website", call->arena);
    pb_certificate_meta_set_external_account_required(
        meta, atl_json_number(object, "externalAccountRequired") != 0);
    for (size_t i = 0; (item = atl_json_item(object, "caaIdentities", i)) != NULL; i++)
        pb_certificate_meta_add_caa_identities(meta, call->arena, &capacity,
                                               atl_arena_strdup(call->arena, json_object_get_string(item)));
    *ret_meta = meta;
    return ATL_OK;
}

static enum atl_code get_meta(struct atl_oneshot *call, const Atoll__Certificate__V1__DirectoryRequest *in,
                              struct atl_error *err)
{
    struct node_acme acme;
    Atoll__Certificate__V1__Meta *meta = NULL;
    ATL_TRY(open_directory(call, in->directory, &acme, &meta, err));
    if (call->rpc == &atl_rpc_certificate_v1_Acme_GetMeta)
        call->output = &meta->base;
    else if (meta->terms_of_service != NULL)
        node_answer_text(call, meta->terms_of_service);
    return ATL_OK;
}

static enum atl_code list_directories(struct atl_oneshot *call,
                                      const Atoll__Certificate__V1__ClusterRequest *, struct atl_error *)
{
    static const char *const known[][2] = {
        {"Let's Encrypt V2", NODE_LETS_ENCRYPT},
        {"Let's Encrypt V2 Staging", "https://acme-staging-v02.api.letsencrypt.org/directory"}};
    auto list = pb_certificate_directory_list_new(call->arena);
    for (size_t i = 0; i < ATL_COUNT(known); i++) {
        auto row = pb_certificate_directory_new(call->arena);
        row->name = atl_arena_strdup(call->arena, known[i][0]);
        row->url = atl_arena_strdup(call->arena, known[i][1]);
        pb_certificate_directory_list_add_entry(list, call->arena, NULL, row);
    }
    call->output = &list->base;
    return ATL_OK;
}

static char *format_contact(struct atl_oneshot *call, const char *addresses)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const struct atl_list list = atl_list_from_text(addresses, call->arena);
    for (size_t i = 0; i < list.count; i++)
        atl_json_add(&out, "%s'mailto:%s'", i > 0 ? "," : "", list.items[i]);
    return atl_json_format(call->arena, "'contact':[%s]", out.length > 0 ? out.data : "");
}

static enum atl_code read_free_place(struct atl_oneshot *call,
                                     const Atoll__Certificate__V1__RegisterRequest *in,
                                     struct atl_file *ret_file, struct atl_error *err)
{
    call->task_id = atl_arena_strdup(call->arena, in->name ?: "default");
    ATL_TRY(atl_oneshot_read(call, atl_arena_format(call->arena, FOLDER "%s", call->task_id), ret_file, err));
    if (ret_file->size > 0)
        return atl_fail(err, ATL_E_EXISTS, "name", "the ACME account '%s' already exists", call->task_id);
    return ATL_OK;
}

static enum atl_code check_register(struct atl_oneshot *call,
                                    const Atoll__Certificate__V1__RegisterRequest *in, struct atl_error *err)
{
    struct atl_file file;
    return read_free_place(call, in, &file, err);
}

static char *bind_account(struct atl_oneshot *call, const Atoll__Certificate__V1__RegisterRequest *in,
                          const char *url, const char *jwk)
{
    char *secret = atl_arena_strdup(call->arena, in->eab_hmac_key);
    secret[strcspn(secret, "=")] = '\0';
    for (char *at = secret; (at = strpbrk(at, "+/")) != NULL;)
        *at = *at == '+' ? '-' : '_';
    const char *header =
        atl_json_format(call->arena, "{'alg':'HS256','kid':'%s','url':'%s'}", in->eab_kid, url);
    return node_sign(atl_json_format(call->arena, "{'kty':'oct','k':'%s'}", secret), header,
                     node_public_jwk(jwk, call->arena), call->arena);
}

static enum atl_code register_account(struct atl_oneshot *call,
                                      const Atoll__Certificate__V1__RegisterRequest *in,
                                      struct atl_error *err)
{
    struct atl_file file;
    struct node_acme acme;
    struct node_response response;
    Atoll__Certificate__V1__Meta *meta = NULL;
    ATL_TRY(read_free_place(call, in, &file, err));
    ATL_TRY(open_directory(call, in->directory, &acme, &meta, err));
    if (meta->terms_of_service != NULL && in->tos_url == NULL)
        return atl_fail(err, ATL_E_INVALID, "tos_url",
                        "read the terms at %s, and pass that address as tos_url to agree",
                        meta->terms_of_service);
    if (meta->external_account_required && in->eab_kid == NULL)
        return atl_fail(err, ATL_E_INVALID, "eab-kid", "the authority requires eab-kid and eab-hmac-key");

    const char *url = node_json_text(call, acme.directory, "newAccount");
    acme.account->jwk = node_create_jwk(call->arena);
    acme.account->tos = in->tos_url;
    const char *binding =
        in->eab_kid != NULL && url != NULL ? bind_account(call, in, url, acme.account->jwk) : "";
    if (binding == NULL)
        return atl_fail(err, ATL_E_INVALID, "eab-hmac-key", "the key must be at least 32 bytes in base64");

    const char *payload =
        atl_json_format(call->arena, "{%s,'termsOfServiceAgreed':%s%s%s}", format_contact(call, in->contact),
                        atl_json_bool(in->tos_url != NULL),
                        binding[0] != '\0' ? ",\"externalAccountBinding\":" : "", binding);
    ATL_TRY(node_acme_post(&acme, url, payload, &response, err));
    acme.account->location = node_find_header(call, &response, "Location");
    return save_account(call, &file, acme.account, response.body, err);
}

static enum atl_code check_update(struct atl_oneshot *call,
                                  const Atoll__Certificate__V1__UpdateAccountRequest *in,
                                  struct atl_error *err)
{
    struct atl_file file;
    Atoll__Certificate__V1__Account *account = NULL;
    call->task_id = in->name;
    return node_read_account(call, in->name, &file, &account, err);
}

static enum atl_code post_to_account(struct atl_oneshot *call, Atoll__Certificate__V1__Account *account,
                                     const char *payload, struct node_response *ret_response,
                                     struct atl_error *err)
{
    struct node_acme acme;
    ATL_TRY(node_acme_open(call, account, &acme, err));
    return node_acme_post(&acme, account->location, payload, ret_response, err);
}

static enum atl_code update_account(struct atl_oneshot *call,
                                    const Atoll__Certificate__V1__UpdateAccountRequest *in,
                                    struct atl_error *err)
{
    struct atl_file file;
    struct node_response response;
    Atoll__Certificate__V1__Account *account = NULL;
    ATL_TRY(node_read_account(call, in->name, &file, &account, err));
    ATL_TRY(post_to_account(
        call, account,
        in->contact != NULL ? atl_arena_format(call->arena, "{%s}", format_contact(call, in->contact)) : "",
        &response, err));
    return save_account(call, &file, account, response.body, err);
}

/* config-store would refuse only after the authority has closed the account. */
static enum atl_code check_unused(struct atl_oneshot *call, const char *name, struct atl_error *err)
{
    struct atl_users users = {0};
    struct atl_file *files = NULL;
    size_t count = 0;
    ATL_TRY(atl_oneshot_list(call, "nodes/*/config", &files, &count, err));
    for (size_t i = 0; i < count; i++)
        atl_users_add_file(&users,
                           atl_linked_file_read(files[i].path, files[i].bytes, files[i].size, call->arena),
                           ATL_OBJECT_ACME_ACCOUNT, name);
    return atl_users_check(&users, ATL_OBJECT_ACME_ACCOUNT, name, err);
}

static enum atl_code check_deactivate(struct atl_oneshot *call,
                                      const Atoll__Certificate__V1__DeactivateRequest *in,
                                      struct atl_error *err)
{
    struct atl_file file;
    Atoll__Certificate__V1__Account *account = NULL;
    call->task_id = in->name;
    enum atl_code code = node_read_account(call, in->name, &file, &account, err);
    if (code != ATL_OK && (code != ATL_E_STATE || !in->force))
        return code;
    return check_unused(call, in->name, err);
}

static enum atl_code deactivate(struct atl_oneshot *call, const Atoll__Certificate__V1__DeactivateRequest *in,
                                struct atl_error *err)
{
    struct atl_file file = {0};
    struct node_response response;
    Atoll__Certificate__V1__Account *account = NULL;
    enum atl_code code = node_read_account(call, in->name, &file, &account, err);
    if (code == ATL_OK)
        code = post_to_account(call, account, "{\"status\":\"deactivated\"}", &response, err);
    if (code != ATL_OK && (!in->force || file.size == 0))
        return code;

    if (code != ATL_OK)
        atl_oneshot_warn(call, err->text);
    return atl_oneshot_write(call, &file, NULL, err);
}

ATL_ONESHOT(certificate_v1_Acme_ListAccounts) = {.answer = list_accounts};
ATL_ONESHOT(certificate_v1_Acme_GetAccount) = {.answer = get_account};
ATL_ONESHOT(certificate_v1_Acme_GetMeta) = {.answer = get_meta};
ATL_ONESHOT(certificate_v1_Acme_GetTerms) = {.answer = get_meta};
ATL_ONESHOT(certificate_v1_Acme_ListDirectories) = {.answer = list_directories};
ATL_ONESHOT(certificate_v1_Acme_RegisterAccount) = {.answer = check_register, .work = register_account};
ATL_ONESHOT(certificate_v1_Acme_UpdateAccount) = {.answer = check_update, .work = update_account};
ATL_ONESHOT(certificate_v1_Acme_Deactivate) = {.answer = check_deactivate, .work = deactivate};
