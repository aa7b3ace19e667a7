/* Starts atoll-auth-helper and reads its reply. */
#include "identity/helper.h"

#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "atoll/access/v1/realms.msg.h"
#include "core/migrations/migrations.h"
#include "identity/identity.h"
#include "io/process.h"
#include "pure/codec/pack.h"

constexpr int CALLS_PER_REALM = 8;

struct call {
    LIST_ENTRY(call) link;
    struct atl_process *process;
    char realm[64]; /* empty for WebAuthn */
    struct atl_arena *arena;
    const Atoll__Access__V1__HelperReply *reply;
    struct atl_error error;
    config_helper_fn *fn;
    void *user;
};

struct config_helpers {
    struct atl_loop *loop;
    LIST_HEAD(calls, call) calls;
};

struct config_helpers *config_helpers_new(struct atl_loop *loop)
{
    struct config_helpers *helpers = atl_new0(struct config_helpers);
    helpers->loop = loop;
    return helpers;
}

void config_helpers_free(struct config_helpers **pointer)
{
    struct config_helpers *helpers = ATL_STEAL(*pointer);
    for (struct call *call = helpers != NULL ? LIST_FIRST(&helpers->calls) : NULL; call != NULL;) {
        struct call *next = LIST_NEXT(call, link);
        atl_process_free(call->process);
        free(call);
        call = next;
    }
    free(helpers);
}

static struct atl_process_options options_for(const Atoll__Access__V1__HelperRequest *input, atl_ns timeout,
                                              const char *proxy_variable, struct atl_arena *arena)
{
    const char **env = atl_arena_array(arena, const char *, 3);
    env[0] = "LDAPNOINIT=1"; /* the node's ldap.conf does not apply */
    env[1] = proxy_variable;
    char *program ATL_FREE_AT_EXIT = atl_process_sibling_dup("atoll-auth-helper");
    const char **argv = atl_arena_array(arena, const char *, 2);
    const ProtobufCBinaryData bytes = atl_pack(&input->base, arena);
    argv[0] = atl_arena_strdup(arena, program);
    return (struct atl_process_options){.argv = argv,
                                        .env = env,
                                        .input = (const char *)bytes.data,
                                        .input_size = bytes.len,
                                        .capture = ATL_PROCESS_CAPTURE_MAX - (1 << 20),
                                        .timeout = timeout};
}

static void read_reply(const struct atl_process_end *end, void *user)
{
    struct call *call = user;
    const Atoll__Access__V1__HelperReply *reply =
        end->exit_status == 0 && !end->truncated
            ? (const void *)atl_unpack(&atl_msg_access_v1_HelperReply, end->output, end->output_size,
                                       call->arena)
            : NULL;
    if (end->timed_out)
        (void)atl_fail(&call->error, ATL_E_UNAVAILABLE, NULL, "the realm's server did not answer in time");
    else if (end->truncated)
        (void)atl_fail(&call->error, ATL_E_INVALID, "filter",
                       "the directory is too large; narrow the filter");
    else if (reply == NULL || !reply->has_status || reply->status >= ATL_CODES)
        (void)atl_fail(&call->error, ATL_E_INTERNAL, NULL, "atoll-auth-helper failed: %.300s", end->errors);
    else if (reply->status != ATL_OK)
        (void)atl_fail(&call->error, (enum atl_code)reply->status, reply->field, "%s", reply->error);
    else
        call->reply = reply;
}

static void on_ended(const struct atl_process_end *end, void *user)
{
    struct call *call ATL_FREE_AT_EXIT = user;
    LIST_REMOVE(call, link);
    read_reply(end, call);
    call->fn(call->reply, &call->error, call->user);
}

static enum atl_code check_room(const struct config_helpers *helpers, const char *realm,
                                struct atl_error *err)
{
    size_t count = 0;
    size_t total = 0;
    for (const struct call *call = LIST_FIRST(&helpers->calls); call != NULL; call = LIST_NEXT(call, link)) {
        count += strcmp(call->realm, realm) == 0;
        total++;
    }
    return count < CALLS_PER_REALM && total < CONFIG_REALMS_MAX
               ? ATL_OK
               : atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                          "too many requests wait for the realm's server; try again");
}

void config_helper_call(struct config_service *config, struct atl_request *request,
                        const Atoll__Access__V1__HelperRequest *input, config_helper_fn *fn, void *user)
{
    struct config_helpers *helpers = config_identity_helpers(config->identity);
    struct call *call = atl_new0(struct call);
    *call = (struct call){.arena = atl_request_arena(request), .fn = fn, .user = user};
    (void)atl_copy(call->realm, sizeof call->realm, input->realm != NULL ? input->realm->realm : "");
    atl_ns left = atl_request_remaining(request) - ATL_SECOND;
    const struct atl_process_options options =
        options_for(input, left > ATL_SECOND ? left : ATL_SECOND, config_proxy_variable(config, call->arena),
                    call->arena);
    struct atl_error error = {0};
    enum atl_code code = input->realm != NULL ? config_realm_check_complete(input->realm, &error) : ATL_OK;
    if (code == ATL_OK)
        code = check_room(helpers, call->realm, &error);
    if (code == ATL_OK)
        code = atl_process_start(helpers->loop, &options, on_ended, call, &call->process, &error);
    if (code == ATL_OK) {
        LIST_INSERT_HEAD(&helpers->calls, call, link);
        return;
    }
    free(call);
    fn(NULL, &error, user);
}

enum atl_code config_helper_wait(const Atoll__Access__V1__HelperRequest *input, atl_ns timeout,
                                 struct atl_arena *arena, const Atoll__Access__V1__HelperReply **ret_reply,
                                 struct atl_error *err)
{
    struct call call = {.arena = arena};
    const struct atl_process_options options = options_for(input, timeout, NULL, arena);
    ATL_TRY(config_realm_check_complete(input->realm, err));
    ATL_TRY(atl_process_wait(&options, read_reply, &call, err));
    if (call.reply == NULL)
        return atl_fail_as(err, call.error.code, call.error.field, call.error.text, call.error.coding);
    *ret_reply = call.reply;
    return ATL_OK;
}

struct atl_objects config_current_realms(const struct config_service *config, struct atl_arena *arena)
{
    size_t size = 0;
    const char *text = config_text_ahead(config, CONFIG_DOMAINS, &size);
    return config_realms_read(text, size, arena, NULL);
}

Atoll__Access__V1__HelperRequest *config_helper_request(const struct config_service *config, const char *job,
                                                        Atoll__Access__V1__Realm *realm,
                                                        struct atl_arena *arena)
{
    auto input = pb_access_helper_request_new(arena);
    size_t size = 0;
    const char *secret = config_text_ahead(config, config_realm_secret_path(realm->realm, arena), &size);
    pb_access_helper_request_set_job(input, job);
    const uint32_t format = config_format_of(config_store_ahead(config->store));
    input->realm =
        config_realm_is_directory(realm) ? config_realm_with_defaults(realm, format, arena) : realm;
    input->secret = realm->settings->server->client_key; /* a file from elsewhere may hold it */
    if (input->secret == NULL && size > 0)
        input->secret = atl_arena_strndup(arena, secret, strcspn(secret, "\r\n"));
    return input;
}
