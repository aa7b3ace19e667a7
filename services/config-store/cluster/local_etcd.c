/* Direct calls to this node's etcd. */
#include "cluster/local_etcd.h"

#include <string.h>

#include "io/random.h"
#include "tree/drivers/etcd_keys.h"

constexpr atl_ns CALL_TIMEOUT = ATL_SECOND;
constexpr atl_ns PAUSE = 100 * ATL_MS;

static size_t split_endpoints(const char *endpoints, struct atl_arena *arena,
                              const char *list[ATL_GRPC_ENDPOINTS_MAX])
{
    size_t count = 0;
    char *rest = atl_arena_strdup(arena, endpoints);
    for (char *one = strsep(&rest, ","); one != NULL && count < ATL_GRPC_ENDPOINTS_MAX;
         one = strsep(&rest, ","))
        list[count++] = one;
    return count;
}

enum atl_code config_local_etcd_set_members(struct atl_grpc *channel, const char *endpoints,
                                            struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const char *list[ATL_GRPC_ENDPOINTS_MAX];
    size_t count = split_endpoints(endpoints, &arena, list);
    return atl_grpc_set_endpoints(channel, list, count, err);
}

enum atl_code config_local_etcd_channel(const struct config_node_files *node_files, const char *endpoints,
                                        struct atl_loop *loop, struct atl_grpc **ret_channel,
                                        struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const char *list[ATL_GRPC_ENDPOINTS_MAX];
    size_t count = split_endpoints(endpoints, &arena, list);
    const struct atl_grpc_tls tls = {.ca_file = config_node_files_path(node_files, "etcd/ca.pem", &arena),
                                     .cert_file = config_node_files_path(node_files, "etcd/node.pem", &arena),
                                     .key_file = config_node_files_path(node_files, "etcd/node.key", &arena)};
    struct atl_grpc_options options = {.loop = loop,
                                       .endpoints = list,
                                       .endpoint_count = count,
                                       .preferred = list[0],
                                       .tls = &tls,
                                       .connect_timeout = ATL_SECOND,
                                       .backoff_max = ATL_SECOND};
    if (!atl_random_bytes(&options.seed, sizeof options.seed))
        options.seed = (uint64_t)atl_clock_monotonic(); /* only used for reconnect jitter */
    return atl_grpc_new(&options, ret_channel, err);
}

struct call_result {
    bool is_done;
    enum atl_code code;
};

static void on_answer(const struct atl_etcd_answer *answer, void *user)
{
    *(struct call_result *)user = (struct call_result){.is_done = true, .code = answer->code};
}

static bool call_succeeds(struct atl_grpc *channel, struct atl_loop *loop, enum atl_etcd_method method,
                          const ProtobufCMessage *request)
{
    struct call_result result = {.is_done = false};
    (void)atl_etcd_call(channel, method, request, CALL_TIMEOUT, on_answer, &result);
    (void)atl_loop_wait(loop, &result.is_done, ATL_NO_TIMEOUT);
    return result.code == ATL_OK;
}

enum config_etcd_state config_local_etcd_state(struct atl_grpc *channel, struct atl_loop *loop)
{
    Etcd__RangeRequest range = ETCD__RANGE_REQUEST__INIT;
    range.key = config_etcd_text(CONFIG_ETCD_ROOT);
    if (call_succeeds(channel, loop, ATL_ETCD_RANGE, &range.base))
        return CONFIG_ETCD_SERVING;
    Etcd__StatusRequest status = ETCD__STATUS_REQUEST__INIT;
    return call_succeeds(channel, loop, ATL_ETCD_STATUS, &status.base) ? CONFIG_ETCD_WAITING
                                                                       : CONFIG_ETCD_SILENT;
}

enum config_etcd_state config_local_etcd_wait(struct atl_grpc *channel,
                                              const struct config_local_etcd_wait *wait)
{
    atl_ns deadline = atl_clock_monotonic() + wait->timeout;
    for (;;) {
        enum config_etcd_state state = config_local_etcd_state(channel, wait->loop);
        if (state == CONFIG_ETCD_SERVING || atl_clock_monotonic() > deadline ||
            (wait->stopped != NULL && wait->stopped(wait->user)))
            return state;
        (void)atl_loop_wait(wait->loop, NULL, PAUSE);
    }
}
