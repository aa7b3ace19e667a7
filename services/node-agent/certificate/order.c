/* Orders, renews and revokes the ACME certificate of this node. */
#include <openssl/sha.h>

#include "atoll/certificate/v1/certificate.msg.h"
#include "atoll/node/v1/periodic.atl.h"
#include "certificate/acme.h"
#include "certificate/files.h"
#include "certificate/jws.h"
#include "io/fs.h"
#include "pure/codec/json_write.h"
#include "pure/formats/json_read.h"
#include "system/system.h"
#include "task/wait.h"

constexpr int DEFAULT_DELAY_S = 30;
constexpr int RETRY_PERIOD_S = 6 * 3600;

struct order {
    struct node_acme acme;
    Atoll__Certificate__V1__Account *account;
    struct node_domain domains[NODE_DOMAINS_MAX];
    const Atoll__Certificate__V1__Plugin *plugins[NODE_DOMAINS_MAX];
    size_t count;
};

static enum atl_code read_own_account(struct atl_oneshot *call, Atoll__Node__V1__NodeConfig **ret_config,
                                      Atoll__Certificate__V1__Account **ret_account, struct atl_error *err)
{
    struct atl_file file;
    ATL_TRY(node_read_config(call, call->node, ret_config, err));
    const Atoll__Node__V1__AcmeSetting *setting = (*ret_config)->acme;
    return node_read_account(call, setting != NULL && setting->account != NULL ? setting->account : "default",
                             &file, ret_account, err);
}

static enum atl_code plan_order(struct atl_oneshot *call, struct order *order, struct atl_error *err)
{
    Atoll__Node__V1__NodeConfig *config = NULL;
    struct node_pair served;
    ATL_TRY(node_read_pair(call, &served, err));
    ATL_TRY(read_own_account(call, &config, &order->account, err));
    ATL_TRY(node_list_domains(config, call->arena, order->domains, &order->count, err));

    for (size_t i = 0; i < order->count; i++) {
        ATL_TRY(node_read_plugin(call, order->domains[i].plugin, &order->plugins[i], err));
        if (order->domains[i].name[0] == '*' && strcmp(order->plugins[i]->type, "dns") != 0)
            return atl_fail(err, ATL_E_STATE, NULL, "the wildcard %s needs a DNS plugin",
                            order->domains[i].name);
    }
    return ATL_OK;
}

static enum atl_code ask_for_check(struct order *order, const char *authorization, const char *challenge,
                                   struct atl_error *err)
{
    struct node_response response;
    char *body = NULL;
    ATL_TRY(node_acme_post(&order->acme, challenge, "{}", &response, err));
    return node_acme_wait(&order->acme, authorization, "valid", &body, err);
}

static enum atl_code prove_by_dns(struct order *order, size_t index, const char *url, const char *challenge,
                                  const char *proof, struct atl_error *err)
{
    struct atl_oneshot *call = order->acme.call;
    const Atoll__Certificate__V1__PluginSettings *plugin = order->plugins[index]->settings;
    uint8_t digest[SHA256_DIGEST_LENGTH];
    const char *record = node_name_record(&order->domains[index], call->arena);
    const char *value = node_encode_base64url(SHA256((const uint8_t *)proof, strlen(proof), digest),
                                              sizeof digest, call->arena);
    int64_t delay_s = plugin->has_validation_delay ? plugin->validation_delay : DEFAULT_DELAY_S;
    ATL_TRY(node_change_record(call, plugin, true, record, value, err));
    atl_task_log(call->task, "added the record %s; waiting %" PRId64 " s for the name servers", record,
                 delay_s);

    enum atl_code code = atl_wait_sleep(delay_s * ATL_SECOND, atl_task_cancel(call->task))
                             ? ask_for_check(order, url, challenge, err)
                             : atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    struct atl_error why = {0};
    if (node_change_record(call, plugin, false, record, value, &why) != ATL_OK)
        atl_oneshot_warn(call, why.text);
    return code;
}

static enum atl_code authorize(struct order *order, const char *url, struct atl_error *err)
{
    struct atl_oneshot *call = order->acme.call;
    struct node_response response;
    ATL_TRY(node_acme_post(&order->acme, url, "", &response, err));

    const struct node_authorization found = node_parse_authorization(response.body, call->arena);
    size_t index = 0;
    while (index < order->count && strcmp(order->domains[index].name, found.name) != 0)
        index++;
    if (index == order->count)
        return atl_fail(err, ATL_E_STATE, NULL, "the ACME server asks about '%s', which is not in the order",
                        found.name);
    if (strcmp(found.status, "valid") == 0)
        return ATL_OK;

    bool uses_dns = strcmp(order->plugins[index]->type, "dns") == 0;
    const struct node_challenge *challenge = uses_dns ? &found.dns : &found.http;
    if (challenge->url == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the ACME server does not offer %s for %s",
                        uses_dns ? "dns-01" : "http-01", found.name);

    atl_task_log(call->task, "proving %s with %s", found.name, uses_dns ? "dns-01" : "http-01");
    const char *proof = atl_arena_format(call->arena, "%s.%s", challenge->token,
                                         node_thumbprint(order->account->jwk, call->arena));
    if (uses_dns)
        return prove_by_dns(order, index, url, challenge->url, proof, err);

    ATL_CLEANUP(node_stop_responder)
    struct node_responder responder = {
        .path = atl_arena_format(call->arena, "/.well-known/acme-challenge/%s", challenge->token),
        .text = proof};
    ATL_TRY(node_start_responder(&responder, err));
    return ask_for_check(order, url, challenge->url, err);
}

static enum atl_code place_order(struct order *order, const char **ret_url, struct atl_error *err)
{
    struct atl_oneshot *call = order->acme.call;
    struct node_response response;
    ATL_BUF_AT_EXIT struct atl_buf names = {0};
    for (size_t i = 0; i < order->count; i++)
        atl_json_add(&names, "%s{'type':'dns','value':'%s'}", i > 0 ? "," : "", order->domains[i].name);
    ATL_TRY(node_acme_post(&order->acme, node_json_text(call, order->acme.directory, "newOrder"),
                           atl_json_format(call->arena, "{'identifiers':[%s]}", names.data), &response, err));
    *ret_url = node_find_header(call, &response, "Location");

    ATL_JSON_AT_EXIT json_object *answer = atl_json_parse(response.body, strlen(response.body));
    json_object *item = NULL;
    for (size_t i = 0; i < order->count && (item = atl_json_item(answer, "authorizations", i)) != NULL; i++) {
        atl_task_progress(call->task, (double)i / (double)(order->count + 1), "name %zu of %zu", i + 1,
                          order->count);
        ATL_TRY(authorize(order, json_object_get_string(item), err));
    }
    return ATL_OK;
}

static enum atl_code fetch_certificate(struct order *order, const char *url, struct node_pair *ret_pair,
                                       struct atl_error *err)
{
    struct atl_oneshot *call = order->acme.call;
    struct node_response response;
    struct atl_list names = {0};
    struct atl_error why = {0};
    char *body = NULL;
    for (size_t i = 0; i < order->count; i++)
        atl_list_add(&names, order->domains[i].name, call->arena);
    ATL_TRY(node_acme_wait(&order->acme, url, "ready", &body, err));
    atl_task_progress(call->task, (double)order->count / (double)(order->count + 1),
                      "waiting for the certificate");

    const char *payload = atl_json_format(call->arena, "{'csr':'%s'}",
                                          node_create_request(&names, call->arena, &ret_pair->key));
    ATL_TRY(node_acme_post(&order->acme, node_json_text(call, body, "finalize"), payload, &response, err));
    ATL_TRY(node_acme_wait(&order->acme, url, "valid", &body, err));
    ATL_TRY(node_acme_post(&order->acme, node_json_text(call, body, "certificate"), "", &response, err));
    ret_pair->chain = response.body;
    if (node_check_pair(ret_pair, call->arena, &why) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL, "the ACME server sent an unusable certificate: %s", why.text);
    return ATL_OK;
}

static enum atl_code order_certificate(struct atl_oneshot *call, const void *, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    struct order order = {0};
    struct node_pair pair;
    const char *url = NULL;
    ATL_TRY(node_lock_certificates(call, &lock, err));
    ATL_TRY(plan_order(call, &order, err));
    ATL_TRY(node_acme_open(call, order.account, &order.acme, err));
    ATL_TRY(place_order(&order, &url, err));
    ATL_TRY(fetch_certificate(&order, url, &pair, err));
    ATL_TRY(node_install_custom(call, &pair, "acme", err));
    atl_task_log(call->task, "installed the certificate; the gateway loads it within a second");
    return ATL_OK;
}

static enum atl_code read_ordered(struct atl_oneshot *call,
                                  const Atoll__Certificate__V1__Certificate **ret_certificate,
                                  struct atl_error *err)
{
    *ret_certificate = node_read_active(call, "");
    if (*ret_certificate == NULL || strcmp((*ret_certificate)->origin, "acme") != 0)
        return atl_fail(err, ATL_E_ABSENT, NULL, "the node has no certificate from ACME; order one first");
    return ATL_OK;
}

static enum atl_code check_order(struct atl_oneshot *call, const Atoll__Certificate__V1__OrderRequest *in,
                                 struct atl_error *err)
{
    struct order order = {0};
    if (!in->force && node_read_spare(call, "") != NULL)
        return atl_fail(err, ATL_E_EXISTS, "force",
                        "the node already has an uploaded or ordered certificate; set force to replace it");
    return plan_order(call, &order, err);
}

static enum atl_code check_renewal(struct atl_oneshot *call, const Atoll__Certificate__V1__OrderRequest *in,
                                   struct atl_error *err)
{
    const Atoll__Certificate__V1__Certificate *active = NULL;
    struct order order = {0};
    ATL_TRY(read_ordered(call, &active, err));
    if (!in->force && !node_is_renewal_due(active->notbefore, active->notafter, atl_clock_wall_seconds()))
        return atl_fail(err, ATL_E_STATE, "force",
                        "more than a third of the certificate's lifetime is left; set force to renew it now");
    return plan_order(call, &order, err);
}

static enum atl_code check_revocation(struct atl_oneshot *call, const Atoll__Certificate__V1__NodeRequest *,
                                      struct atl_error *err)
{
    const Atoll__Certificate__V1__Certificate *active = NULL;
    return read_ordered(call, &active, err);
}

static enum atl_code revoke_certificate(struct atl_oneshot *call, const Atoll__Certificate__V1__NodeRequest *,
                                        struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    const Atoll__Certificate__V1__Certificate *active = NULL;
    Atoll__Node__V1__NodeConfig *config = NULL;
    Atoll__Certificate__V1__Account *account = NULL;
    struct node_acme acme;
    struct node_response response = {.body = atl_arena_strdup(call->arena, "")};
    ATL_TRY(node_lock_certificates(call, &lock, err));
    ATL_TRY(read_ordered(call, &active, err));
    ATL_TRY(read_own_account(call, &config, &account, err));
    ATL_TRY(node_acme_open(call, account, &acme, err));

    enum atl_code code = node_acme_post(&acme, node_json_text(call, acme.directory, "revokeCert"),
                                        atl_json_format(call->arena, "{'certificate':'%s'}",
                                                        node_encode_certificate(active->pem, call->arena)),
                                        &response, err);
    return code == ATL_OK || strstr(response.body, "acme:error:alreadyRevoked") != NULL
               ? node_restore_own(call, err)
               : code;
}

static enum atl_code check_certificates(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *,
                                        struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    const Atoll__Certificate__V1__Certificate *active = NULL;
    call->skips_task = true;
    if (node_lock_certificates(call, &lock, NULL) != ATL_OK)
        return ATL_OK; /* an order is running */

    ATL_TRY(node_finish_installation(call, err));
    call->skips_task = read_ordered(call, &active, NULL) != ATL_OK ||
                       !node_is_renewal_due(active->notbefore, active->notafter, atl_clock_wall_seconds()) ||
                       !node_take_turn(call, "certificate-ordered", RETRY_PERIOD_S);
    return call->skips_task ? node_renew_own(call, err) : ATL_OK;
}

ATL_ONESHOT(certificate_v1_Certificates_Order) = {.answer = check_order, .work_any = order_certificate};
ATL_ONESHOT(certificate_v1_Certificates_Renew) = {.answer = check_renewal, .work_any = order_certificate};
ATL_ONESHOT(certificate_v1_Certificates_Revoke) = {.answer = check_revocation, .work = revoke_certificate};
ATL_ONESHOT(node_v1_HostChores_RenewCertificate) = {.answer = check_certificates,
                                                    .work_any = order_certificate};
