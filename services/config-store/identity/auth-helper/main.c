/*
 * atoll-auth-helper: talks to directories and OpenID providers and verifies WebAuthn, so that config-store
 * neither waits for them nor loads their libraries. It reads one packed HelperRequest from standard input and
 * writes one HelperReply.
 */
/*
 * Security of auth-helper. User: atoll-config. Outside input: answers of directories, OpenID providers and
 * security keys.
 */
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "atoll/access/v1/realms.msg.h"
#include "identity/auth-helper/helper.h"
#include "io/fs.h"
#include "pure/codec/codec.h"
#include "pure/codec/pack.h"

constexpr int REQUEST_BYTES_MAX = 1 << 18;

static const struct {
    const char *name;
    config_auth_job_fn *fn;
} jobs[] = {
    {"ldap-check", config_ldap_check},       {"ldap-login", config_ldap_login},
    {"ldap-list", config_ldap_list},         {"openid-discover", config_provider_discover},
    {"openid-login", config_provider_login}, {"key-register", config_key_register},
    {"key-verify", config_key_verify},
};

static enum atl_code run_job(struct config_auth_job *job, struct atl_error *err)
{
    uint8_t *bytes = atl_arena_alloc(job->arena, REQUEST_BYTES_MAX);
    ssize_t size = atl_read_all(STDIN_FILENO, bytes, REQUEST_BYTES_MAX);
    const Atoll__Access__V1__HelperRequest *request =
        size > 0 ? (const void *)atl_unpack(&atl_msg_access_v1_HelperRequest, bytes, (size_t)size, job->arena)
                 : NULL;
    if (request == NULL || request->job == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "atoll-auth-helper cannot read its request");
    job->request = request;
    if (request->realm != NULL)
        job->server = request->realm->settings->server;
    for (size_t i = 0; i < ATL_COUNT(jobs); i++)
        if (strcmp(jobs[i].name, request->job) == 0)
            return jobs[i].fn(job, err);
    return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "atoll-auth-helper has no job '%s'", request->job);
}

int main(void)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct config_auth_job job = {.reply = pb_access_helper_reply_new(&arena), .arena = &arena};
    struct atl_error error = {0};
    (void)signal(SIGPIPE, SIG_IGN);
    enum atl_code code = run_job(&job, &error);
    if (code != ATL_OK) {
        *job.reply = pb_access_helper_reply();
        job.reply->field = error.field;
        job.reply->error = error.text;
    }
    pb_access_helper_reply_set_status(job.reply, code);
    const ProtobufCBinaryData bytes = atl_pack(&job.reply->base, &arena);
    return atl_write_all(STDOUT_FILENO, bytes.data, bytes.len) ? 0 : 1;
}
