/* Selects and configures the backend from the command-line options. */
#include "tree/drivers/backend_options.h"

#include <stdlib.h>
#include <string.h>

#include "io/random.h"

static enum atl_code split_endpoints(const char *list, struct config_backend_chosen *chosen,
                                     struct atl_error *err)
{
    if (list == NULL || !atl_copy(chosen->text, sizeof chosen->text, list))
        return atl_fail(err, ATL_E_INVALID, "etcd", "--engine etcd needs the addresses of the etcd members");
    char *rest = chosen->text;
    for (char *one = strsep(&rest, ","); one != NULL; one = strsep(&rest, ",")) {
        if (chosen->options.endpoint_count == ATL_GRPC_ENDPOINTS_MAX)
            return atl_fail(err, ATL_E_INVALID, "etcd", "at most %d members", ATL_GRPC_ENDPOINTS_MAX);
        chosen->endpoints[chosen->options.endpoint_count++] = one;
    }
    chosen->options.endpoints = chosen->endpoints;
    return ATL_OK;
}

static enum atl_code parse_quota(const char *text, uint64_t *ret_bytes, struct atl_error *err)
{
    char *end = NULL;
    unsigned long long bytes = strtoull(text, &end, 10);
    if (text[0] < '1' || text[0] > '9' || *end != '\0' || bytes > (uint64_t)1 << 40)
        return atl_fail(err, ATL_E_INVALID, "etcd-quota", "'%s' is not a valid number of bytes", text);
    *ret_bytes = bytes;
    return ATL_OK;
}

static enum atl_code choose_etcd(const struct config_backend_choice *choice,
                                 struct config_backend_chosen *chosen, struct atl_error *err)
{
    ATL_TRY(split_endpoints(choice->endpoints, chosen, err));
    if (choice->quota != NULL)
        ATL_TRY(parse_quota(choice->quota, &chosen->options.quota_bytes, err));
    bool pair = choice->cert_file != NULL && choice->key_file != NULL;
    if (choice->ca_file != NULL) {
        if (!pair)
            return atl_fail(err, ATL_E_INVALID, "etcd-cert", "TLS needs a certificate and a key");
        chosen->tls = (struct atl_grpc_tls){
            .ca_file = choice->ca_file, .cert_file = choice->cert_file, .key_file = choice->key_file};
        chosen->options.tls = &chosen->tls;
    }
    if (!atl_random_bytes(&chosen->options.seed, sizeof chosen->options.seed))
        chosen->options.seed = (uint64_t)atl_clock_monotonic(); /* only used for reconnect jitter */
    chosen->options.seal_key = choice->seal_key;
    chosen->options.preferred = choice->preferred;
    chosen->shared = &config_shared_etcd;
    return ATL_OK;
}

enum atl_code config_backend_choose(const struct config_backend_choice *choice, struct atl_loop *loop,
                                    struct config_backend_chosen *ret_chosen, struct atl_error *err)
{
    *ret_chosen = (struct config_backend_chosen){.options = {.loop = loop}};
    if (strcmp(choice->kind, config_shared_etcd.kind) == 0)
        return choose_etcd(choice, ret_chosen, err);
    ret_chosen->driver = config_backend_find(choice->kind);
    if (ret_chosen->driver == NULL)
        return atl_fail(err, ATL_E_INVALID, "engine", "unknown engine '%s': expected sqlite or etcd",
                        choice->kind);
    return ATL_OK;
}
