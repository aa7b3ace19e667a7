/* The test stands in the place of fleet-agent, and asks a real config-store for what the worker must not get.
 */
#include "atl_test.h"

#include <signal.h>

#include "atoll/access/v1/access.msg.h"
#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/store/v1/identity.msg.h"
#include "atoll/store/v1/workers.msg.h"
#include "config_fixture.h"
#include "pure/codec/pack.h"
#include "tree/txn.h"

#define FLEET_OF(owner) "plain: web\n\towner " owner "\n"
#define USERS           "user:ann@pve:1:0:::\nuser:bob@pve:1:0:::\nacl:1:/vms/100:bob@pve:PVEDesktopUser:\n"

static const char as_root[] = "root, by the list of the worker";
static struct config_fixture f;
static struct atl_error err;

static enum atl_code put(struct atl_bus *bus, const char *path, const char *text)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    struct atl_revision revision;
    atl_txn_init(&txn);
    atl_txn_put(&txn, path, text, strlen(text));
    return atl_txn_send_wait(bus, &txn, 0, &revision, &err);
}

/* Returns the refusal of config-store, or else the result of the passed call. */
static enum atl_code pass(const struct atl_rpc *rpc, const ProtobufCMessage *input, const char *user,
                          const struct atl_call_options *options)
{
    auto call = pb_store_worker_call();
    const void *answer = NULL;
    call.input = atl_pack(input, &f.arena);
    pb_store_worker_call_set_method(&call, rpc->name);
    pb_store_worker_call_set_user(&call, user != as_root ? user : NULL);
    pb_store_worker_call_set_as_root(&call, user == as_root);
    ATL_TRY(
        config_fixture_call(&f, f.fleets, &atl_rpc_store_v1_Workers_PassOnce, &call, options, &answer, &err));
    return (enum atl_code)((const Atoll__Bus__V1__OneshotAnswer *)answer)->code;
}

static enum atl_code list_users(const char *user, const struct atl_call_options *options)
{
    return pass(&atl_rpc_access_v1_Access_ListUsers, &pb_access_list_users_request_new(&f.arena)->base, user,
                options);
}

static enum atl_code change_right_as_root(const char *path, const char *role, bool deletes)
{
    auto request = pb_access_update_acl_request();
    pb_access_update_acl_request_set_path(&request, path);
    pb_access_update_acl_request_set_users(&request, "bob@pve");
    pb_access_update_acl_request_set_roles(&request, role);
    pb_access_update_acl_request_set_delete(&request, deletes);
    return pass(&atl_rpc_access_v1_Access_UpdateAcl, &request.base, as_root, NULL);
}

static int set_up(void **)
{
    config_fixture_init(&f);
    f.backend[0] = "--pam-helper=/nowhere/atoll-pam-helper"; /* so the real fleet-agent does not start */
    config_fixture_start(&f);
    assert_atl_ok(put(f.cli, "user.cfg", USERS), &err);
    assert_atl_ok(put(f.cli, "fleets.cfg", FLEET_OF("ann@pve")), &err);
    return 0;
}

static int tear_down(void **)
{
    const int status = config_fixture_stop(&f, SIGTERM);
    config_fixture_done(&f);
    return status;
}

static void it_acts_only_as_the_owner_of_a_fleet(void **)
{
    assert_atl_ok(list_users("ann@pve", NULL), &err);
    assert_int_equal(list_users("bob@pve", NULL), ATL_E_DENIED);
    assert_int_equal(list_users("root@pam", NULL), ATL_E_DENIED);
    assert_int_equal(list_users(as_root, NULL), ATL_E_DENIED);
    assert_int_equal(list_users(NULL, NULL), ATL_E_DENIED);
}

static void root_only_observes(void **)
{
    assert_atl_ok(pass(&atl_rpc_cluster_v1_Cluster_ListResources,
                       &pb_cluster_list_resources_request_new(&f.arena)->base, as_root, NULL),
                  &err);
    assert_int_equal(change_right_as_root("/vms/100", "PVEDesktopUser", false), ATL_E_DENIED);
    assert_int_equal(change_right_as_root("/vms/100", "PVEDesktopUser", true), ATL_E_DENIED);
}

static void it_gets_no_assertion_and_cannot_borrow_one(void **)
{
    const Atoll__Store__V1__LocalAssertionRequest login = pb_store_local_assertion_request();
    const struct atl_rpc *rpc = &atl_rpc_store_v1_Identity_LocalAssertion;
    const void *reply = NULL;
    assert_int_equal(config_fixture_call(&f, f.fleets, rpc, &login, NULL, &reply, &err), ATL_E_DENIED);
    assert_int_equal(pass(rpc, &login.base, NULL, NULL), ATL_E_DENIED);
    assert_int_equal(pass(rpc, &login.base, "ann@pve", NULL), ATL_E_DENIED);

    assert_atl_ok(config_fixture_call(&f, f.cli, rpc, &login, NULL, &reply, &err), &err);
    const ProtobufCBinaryData root =
        atl_pack(&((const Atoll__Store__V1__AuthenticateReply *)reply)->assertion->base, &f.arena);
    const struct atl_call_options of_no_call = {.assertion = root.data, .assertion_size = root.len};
    const struct atl_call_options of_no_task = {
        .task = "UPID:pve1:00000001:00000001:00000001:fleetcreate:web:root@pam:"};
    assert_int_equal(list_users("root@pam", &of_no_call), ATL_E_DENIED);
    assert_int_equal(list_users("root@pam", &of_no_task), ATL_E_DENIED);
}

static void it_cannot_name_another_owner(void **)
{
    assert_int_equal(put(f.fleets, "fleets.cfg", FLEET_OF("root@pam")), ATL_E_DENIED);
    assert_atl_ok(put(f.fleets, "fleets.cfg", FLEET_OF("ann@pve") "\tcount 2\n"), &err);

    ATL_TXN_AT_EXIT struct atl_txn txn;
    struct atl_revision revision;
    atl_txn_init(&txn);
    atl_txn_delete(&txn, "fleets.cfg");
    atl_txn_rename(&txn, ".state/fleet/text", "fleets.cfg");
    assert_atl_ok(put(f.fleets, ".state/fleet/text", FLEET_OF("root@pam")), &err);
    assert_int_equal(atl_txn_send_wait(f.fleets, &txn, 0, &revision, &err), ATL_E_DENIED);
}

static void it_reaches_no_foreign_file(void **)
{
    struct atl_file file;
    assert_atl_ok(put(f.cli, "priv/storage/far.pw", "secret"), &err);
    assert_int_equal(atl_store_get_wait(f.fleets, "priv/storage/far.pw", &f.arena, &file, &err),
                     ATL_E_DENIED);
    assert_int_equal(put(f.fleets, "user.cfg", USERS), ATL_E_DENIED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_acts_only_as_the_owner_of_a_fleet),
        cmocka_unit_test(root_only_observes),
        cmocka_unit_test(it_gets_no_assertion_and_cannot_borrow_one),
        cmocka_unit_test(it_cannot_name_another_owner),
        cmocka_unit_test(it_reaches_no_foreign_file),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
