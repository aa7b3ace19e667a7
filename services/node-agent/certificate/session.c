/* Signed requests to an ACME server. */
#include <stdlib.h>

#include "certificate/acme.h"
#include "certificate/jws.h"
#include "pure/codec/json_write.h"
#include "pure/formats/json_read.h"
#include "task/wait.h"

constexpr int NONCE_TRIES = 10;
constexpr int HTTP_ERRORS = 300;
constexpr int RETRY_MAX_S = 30;

char *node_json_text(struct atl_oneshot *call, const char *json, const char *key)
{
    ATL_JSON_AT_EXIT json_object *object = atl_json_parse(json, strlen(json));
    return atl_json_trimmed(object, key, call->arena);
}

static enum atl_code send_request(struct node_acme *acme, const char *url, const char *body,
                                  struct node_response *ret_response, struct atl_error *err)
{
    struct atl_error why = {0};
    if (url == NULL)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the ACME server does not name the address for the next step");

    const struct node_request request = {
        .method = body != NULL ? "POST" : "GET",
        .url = url,
        .headers = (const char *const[]){"Content-Type: application/jose+json", NULL},
        .body = body,
        .proxy = acme->proxy};
    if (node_send_http(acme->call, &request, ret_response, &why) != ATL_OK)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot reach the ACME server: %s", why.text);
    acme->nonce = node_find_header(acme->call, ret_response, "Replay-Nonce");
    return ATL_OK;
}

enum atl_code node_acme_open(struct atl_oneshot *call, Atoll__Certificate__V1__Account *account,
                             struct node_acme *ret_acme, struct atl_error *err)
{
    struct node_response response;
    struct node_acme acme = {
        .call = call, .account = account, .proxy = node_read_datacenter(call)->http_proxy};
    ATL_TRY(send_request(&acme, account->directory, NULL, &response, err));
    if (response.status >= HTTP_ERRORS || node_json_text(call, response.body, "newNonce") == NULL)
        return atl_fail(err, ATL_E_UNAVAILABLE, "directory",
                        "the address is not an ACME directory (status %ld)", response.status);

    acme.directory = response.body;
    *ret_acme = acme;
    return ATL_OK;
}

static enum atl_code post_once(struct node_acme *acme, const char *url, const char *payload,
                               struct node_response *ret_response, struct atl_error *err)
{
    struct atl_oneshot *call = acme->call;
    const Atoll__Certificate__V1__Account *account = acme->account;
    if (acme->nonce == NULL)
        ATL_TRY(
            send_request(acme, node_json_text(call, acme->directory, "newNonce"), NULL, ret_response, err));
    if (acme->nonce == NULL || url == NULL)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the ACME server gave no nonce or no address for the next step");

    const char *signer =
        account->location != NULL
            ? atl_json_format(call->arena, "'kid':'%s'", account->location)
            : atl_json_format(call->arena, "'jwk':%s", node_public_jwk(account->jwk, call->arena));
    const char *header =
        atl_json_format(call->arena, "{'alg':'ES256','nonce':'%s','url':'%s',%s}", acme->nonce, url, signer);
    const char *body = node_sign(account->jwk, header, payload, call->arena);
    if (body == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the key of the ACME account is damaged");
    return send_request(acme, url, body, ret_response, err);
}

enum atl_code node_acme_post(struct node_acme *acme, const char *url, const char *payload,
                             struct node_response *ret_response, struct atl_error *err)
{
    int tries = 0;
    do {
        ATL_TRY(post_once(acme, url, payload, ret_response, err));
        if (ret_response->status < HTTP_ERRORS)
            return ATL_OK;
    } while (++tries < NONCE_TRIES && strstr(ret_response->body, "acme:error:badNonce") != NULL);
    const char *problem = node_describe_problem(ret_response->body, acme->call->arena);
    return atl_fail(err, ATL_E_STATE, NULL, "the ACME server refuses with status %ld: %s",
                    ret_response->status, problem ?: "no reason");
}

enum atl_code node_acme_wait(struct node_acme *acme, const char *url, const char *status, char **ret_body,
                             struct atl_error *err)
{
    struct atl_oneshot *call = acme->call;
    struct atl_wait wait = atl_task_wait(call->task, 5 * ATL_MINUTE, ATL_SECOND);
    do {
        struct node_response response;
        ATL_TRY(node_acme_post(acme, url, "", &response, err));
        const char *now = node_json_text(call, response.body, "status");
        const char *problem = node_describe_problem(response.body, call->arena);
        const char *pause = node_find_header(call, &response, "Retry-After");
        *ret_body = response.body;
        if (now != NULL && strcmp(now, status) == 0)
            return ATL_OK;
        if (now == NULL || (strcmp(now, "pending") != 0 && strcmp(now, "processing") != 0))
            return atl_fail(err, ATL_E_STATE, NULL, "the ACME server reports a failure: %s",
                            problem ?: "no reason");
        long seconds = pause != NULL ? strtol(pause, NULL, 10) : 1;
        wait.period = (seconds >= 1 && seconds <= RETRY_MAX_S ? seconds : RETRY_MAX_S) * ATL_SECOND;
    } while (atl_wait_pause(&wait));
    if (atl_task_stopped(call->task))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    return atl_fail(err, ATL_E_DEADLINE, NULL, "the ACME server has not decided within five minutes");
}
