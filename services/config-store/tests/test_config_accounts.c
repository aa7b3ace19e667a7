/* The size limit of user.cfg, on etcd, whose limit for a request is the reason for it. */
#include "atl_test.h"

#include <signal.h>

#include "accounts.h"
#include "atoll/access/v1/access.atl.h"
#include "service_backend.h"

static struct config_fixture fixture;

static int set_up(void **)
{
    config_fixture_init(&fixture);
    service_backend_open(fixture.backend);
    config_fixture_start(&fixture);
    return 0;
}

static int tear_down(void **)
{
    config_fixture_done(&fixture);
    service_backend_close();
    return 0;
}

static void users_are_added_up_to_the_limit_and_removed_past_it(void **)
{
    struct atl_error err = {0};
    const struct atl_rpc *create = &atl_rpc_access_v1_Access_CreateUser;
    assert_atl_ok(config_accounts_fill(&fixture, 20000, &err), &err);
    (void)config_fixture_stop(&fixture, SIGTERM);
    config_fixture_start(&fixture);
    assert_atl_ok(config_accounts_call(&fixture, create, "userid=new@pve&groups=g199", &err), &err);
    assert_atl_ok(config_accounts_fill(&fixture, 65000, &err), &err);
    assert_int_equal(config_accounts_call(&fixture, create, "userid=new@pve", &err), ATL_E_INVALID);
    assert_non_null(strstr(err.text, "limit of 7 MiB"));
    assert_atl_ok(
        config_accounts_call(&fixture, &atl_rpc_access_v1_Access_DeleteUser, "userid=u00001@pve", &err),
        &err);
    assert_int_equal(config_accounts_fill(&fixture, 70000, &err), ATL_E_LIMIT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(users_are_added_up_to_the_limit_and_removed_past_it, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
