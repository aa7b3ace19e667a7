/* A join token admits one node, for a limited time. */
#include "atl_test.h"

#include <openssl/sha.h>

#include "cluster/internal.h"
#include "memory_backend.h"

static void on_stored(const struct config_store_result *result, void *)
{
    assert_int_equal(result->code, ATL_OK);
}

/* Stores a token and presents it as node n2. used_by: the node that used it first, or NULL. */
static enum atl_code present_token(int64_t seconds_left, const char *used_by, enum config_token_kind kind)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct atl_error err;
    struct config_service config = {.loop = atl_loop_new()};
    const struct config_store_options options = {.loop = config.loop, .driver = &config_backend_memory};
    assert_atl_ok(config_store_open(&options, &config.store, &err), &err);
    const char *secret = atl_arena_format(&arena, "%0*d.secret", CONFIG_JOIN_ID, 1);
    uint8_t hash[SHA256_DIGEST_LENGTH];
    Atoll__Cluster__V1__JoinToken record = ATOLL__CLUSTER__V1__JOIN_TOKEN__INIT;
    record.hash = (ProtobufCBinaryData){.data = SHA256((const uint8_t *)secret, strlen(secret), hash),
                                        .len = sizeof hash};
    record.expires = atl_clock_wall_seconds() + seconds_left;
    record.node = used_by != NULL ? atl_arena_strdup(&arena, used_by) : NULL;
    const struct config_op op = config_put_message(
        &arena, atl_arena_format(&arena, CONFIG_JOIN_FOLDER "%.*s", CONFIG_JOIN_ID, secret), &record.base);
    config_store_txn(config.store, &(const struct config_txn){.ops = &op, .op_count = 1}, NULL, on_stored,
                     NULL);
    config_store_wait_idle(config.store);
    struct config_token token;
    const struct config_token_claim claim = {.secret = secret, .node = "n2", .kind = kind};
    enum atl_code code =
        config_token_check(&(const struct config_cluster){.config = &config}, &arena, &claim, &token, &err);
    config_store_close(&config.store);
    atl_loop_free(config.loop);
    return code;
}

static void a_token_expires(void **)
{
    assert_int_equal(present_token(600, NULL, CONFIG_TOKEN_NODE), ATL_OK);
    assert_int_equal(present_token(-1, NULL, CONFIG_TOKEN_NODE), ATL_E_DENIED);
}

static void a_used_token_admits_only_the_same_node(void **)
{
    assert_int_equal(present_token(600, "n2", CONFIG_TOKEN_NODE), ATL_OK);
    assert_int_equal(present_token(600, "n3", CONFIG_TOKEN_NODE), ATL_E_DENIED);
}

static void a_token_for_a_node_admits_no_witness(void **)
{
    assert_int_equal(present_token(600, NULL, CONFIG_TOKEN_WITNESS), ATL_E_DENIED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_token_expires),
        cmocka_unit_test(a_used_token_admits_only_the_same_node),
        cmocka_unit_test(a_token_for_a_node_admits_no_witness),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
