/* Nobody gets more through the view than the same rules give in the own cluster. */
#include "atl_test.h"

#include "atoll/site/v1/view.msg.h"
#include "core/exchange.h"
#include "core/settings.h"
#include "pure/access/site_proof.h"
#include "pure/base/text.h"

#define GUESTS                                                                                               \
    "[{\"id\":\"qemu/100\",\"type\":\"qemu\",\"vmid\":100,\"pool\":\"shop\"},{\"id\":\"lxc/"                 \
    "101\",\"type\":\"lxc\",\"vmid\":101}]"

#define OLD_IDENTITY "0123456789abcdef0123456789abcdef"
#define NEW_IDENTITY "fedcba9876543210fedcba9876543210"

struct user {
    struct atl_arena arena;
    struct atl_subject subject;
    struct site_rows *rows;
    struct site_viewer viewer;
};

static void user_done(struct user *user)
{
    site_rows_free(&user->rows);
    atl_arena_done(&user->arena);
}

static void user_init(struct user *user, const char *id, const char *rules)
{
    static const struct site_owners nobody;
    const char *text = atl_arena_format(
        &user->arena, "user:ann@pve:1:0::::::\ntoken:ann@pve!ci:0:1::\npool:shop::100::\n%s", rules);
    ATL_JSON_AT_EXIT json_object *guests = json_tokener_parse(GUESTS);
    atl_subject_assume(&user->subject, atl_acl_parse(text, strlen(text), &user->arena, NULL), id,
                       &user->arena);
    user->rows = site_rows_new("b", SITE_RESOURCES, guests);
    user->viewer = (struct site_viewer){
        .subject = &user->subject, .site = "b", .resources = user->rows, .owners = &nobody};
    site_viewer_init(&user->viewer);
}

/* Returns 1 if the view lets a method of a guest pass. */
static size_t compare_method(struct user *remote, struct user *local, const struct atl_rpc *rpc,
                             const char *vmid)
{
    struct atl_param id = {"vmid", vmid};
    const size_t count = strstr(rpc->path, "{vmid}") != NULL;
    if (site_viewer_check(&remote->viewer, &(struct site_request){rpc, &id, count}, NULL) != ATL_OK)
        return 0;

    ProtobufCMessage *input = NULL;
    const struct atl_message *table =
        atl_contract_rpc("atoll.cluster.v1.Cluster.GetNextId")->input; /* it has only a vmid */
    assert_int_equal(atl_params_decode(table, &id, count, &local->arena, &input, NULL), ATL_OK);
    if (atl_perm_check(rpc->perm, table, input, &local->subject, &local->arena, NULL) != ATL_OK)
        fail_msg("only the view allows %s", rpc->name);
    if (rpc->perm->user && !site_method_is_list(rpc) &&
        strstr("/version /access/permissions", rpc->path) == NULL)
        fail_msg("nothing filters the answer of %s", rpc->name);
    return count;
}

static size_t compare_methods(const char *privilege, const char *path)
{
    ATL_CLEANUP(user_done) struct user remote = {0};
    ATL_CLEANUP(user_done) struct user local = {0};
    user_init(
        &remote, "ann@pve",
        atl_arena_format(&remote.arena, "role:Own:%s:\nacl:1:/sites/b%s:ann@pve:Own:\n", privilege, path));
    user_init(&local, "ann@pve",
              atl_arena_format(&local.arena, "role:Own:%s:\nacl:1:%s:ann@pve:Own:\n", privilege, path));
    size_t passed = 0;
    for (const struct atl_service *const *service = atl_contract; *service != NULL; service++)
        for (const struct atl_rpc *rpc = (*service)->rpcs; rpc < (*service)->rpcs + (*service)->count; rpc++)
            if (rpc->path != NULL)
                passed +=
                    compare_method(&remote, &local, rpc, "100") + compare_method(&remote, &local, rpc, "101");
    return passed;
}

static void no_privilege_opens_more_methods_than_at_home(void **)
{
    size_t effective = 0;
    for (size_t i = 0; i < atl_priv_count; i++) {
        const size_t of_pool = compare_methods(atl_priv_names[i], "/pool/shop");
        assert_int_equal(compare_methods(atl_priv_names[i], "/"), 2 * of_pool);
        effective += of_pool > 0;
    }
    /* VM.GuestAgent.Unrestricted includes VM.GuestAgent.Audit. VM.Exec opens only vncwebsocket, and gets no
     * ticket. */
    assert_int_equal(effective, 8);
}

static void rules_reach_a_guest_as_the_manual_says(void **)
{
    static const struct {
        const char *id, *rules, *parameter;
        bool passes;
    } cases[] = {
        {"ann@pve", "acl:1:/:ann@pve:Administrator:\n", "skiplock", true},
        {"ann@pve", "acl:1:/:ann@pve:PVEAdmin:\n", "timeout", false},
        {"ann@pve", "acl:1:/vms/100:ann@pve:Administrator:\n", "timeout", false},
        {"ann@pve", "acl:1:/sites/bb:ann@pve:Administrator:\n", "timeout", false},
        {"ann@pve", "acl:0:/sites/b:ann@pve:Administrator:\n", "timeout", false},
        {"ann@pve", "acl:1:/sites:ann@pve:PVEVMUser:\n", "timeout", true},
        {"ann@pve", "acl:1:/sites/b/vms/100:ann@pve:Administrator:\n", "skiplock", false},
        {"ann@pve", "acl:1:/:ann@pve:Administrator:\nacl:1:/sites/b/vms/100:ann@pve:NoAccess:\n", "timeout",
         false},
        {"ann@pve!ci", "acl:1:/:ann@pve:Administrator:\n", "timeout", false},
        {"ann@pve!ci", "acl:1:/:ann@pve:Administrator:\nacl:1:/sites/b/pool/shop:ann@pve!ci:PVEVMUser:\n",
         "timeout", true},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_CLEANUP(user_done) struct user user = {0};
        struct atl_param params[] = {{"vmid", "100"}, {cases[i].parameter, "1"}};
        user_init(&user, cases[i].id, cases[i].rules);
        if ((site_viewer_check(
                 &user.viewer,
                 &(struct site_request){atl_contract_rpc("atoll.qemu.v1.Qemu.Start"), params, 2},
                 NULL) == ATL_OK) != cases[i].passes)
            fail_msg("wrong verdict for %s", cases[i].rules);
    }
}

static void a_parameter_cannot_change_the_path(void **)
{
    static const char *const nodes[] = {"n", "..", "", "n%2Fqemu", "n%252F"};
    for (size_t i = 0; i < ATL_COUNT(nodes); i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const char *form = atl_arena_format(&arena, "node=%s&vmid=100&vmid=101&current=1", nodes[i]);
        auto call = pb_site_call();
        struct site_request request;
        struct site_target target = {0};
        pb_site_call_set_verb(&call, "GET");
        pb_site_call_set_method(&call, "atoll.qemu.v1.Qemu.GetConfig");
        pb_site_call_set_form(&call, form, strlen(form));
        assert_int_equal(site_request_read(&call, &arena, &request, NULL), ATL_OK);
        assert_int_equal(site_request_write(&call, &request, &arena, &target, NULL),
                         i == 0 ? ATL_OK : ATL_E_INVALID);
        assert_true(atl_text_is(target.path, i == 0 ? "/nodes/n/qemu/100/config?current=1" : NULL));
    }
}

static void only_json_comes_back(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_int_equal(site_answer_read(200, "", "<script>", &arena)->status, 502);
    assert_int_equal(site_answer_read(302, "", "{}", &arena)->status, 502);
    assert_int_equal(site_answer_read(401, "", "{}", &arena)->status, SITE_STATUS_AWAY);
    assert_string_equal((const char *)site_answer_read(500, "no such VM", "<html>", &arena)->body.data,
                        "{\"data\":null,\"message\":\"no such VM\"}");
}

static void a_proof_holds_for_one_nonce_and_one_list(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *secret = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAE=";
    const char *key = atl_site_proof_public_key(secret, &arena);
    const char *signature = atl_site_proof_sign(secret, "one", "AA", &arena);
    assert_true(atl_site_proof_verify(key, "one", "AA", signature));
    assert_false(atl_site_proof_verify(key, "two", "AA", signature));
    assert_false(atl_site_proof_verify(key, "one", "AA,BB", signature));
}

static void addresses_and_tokens_work_as_people_write_them(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const char *const wanted[] = {"a:8006", "b:443", "[fd00::1]:8006", "[fd00::2]:9",
                                         "c.example.org:8006"};
    struct site_addresses addresses;
    assert_int_equal(site_addresses_read("a, b:443 fd00::1,[fd00::2]:9;https://c.example.org:8006/#v1:0",
                                         &arena, &addresses, NULL),
                     ATL_OK);
    for (size_t i = 0; i < ATL_COUNT(wanted); i++)
        assert_string_equal(addresses.items[i].authority, wanted[i]);
    assert_int_equal(site_addresses_read("user@host", &arena, &addresses, NULL), ATL_E_INVALID);
    assert_string_equal(site_token_read("\xef\xbb\xbf PVEAPIToken=a@pve!ci=1-2\r\n", &arena), "a@pve!ci=1-2");
    assert_null(site_token_read("a@pve!ci=1\r\nHost: x", &arena));
}

/* Returns whether ann may audit guest 100, which has NEW_IDENTITY, if the rules are bound to `bound`. */
static bool may_audit_guest(const char *rules, const char *bound, bool is_listed)
{
    ATL_CLEANUP(user_done) struct user user = {0};
    struct atl_map bindings = {0};
    user_init(&user, "ann@pve", rules);
    ATL_JSON_AT_EXIT json_object *guests = json_tokener_parse(
        is_listed ? "[{\"id\":\"qemu/100\",\"type\":\"qemu\",\"vmid\":100,\"identity\":\"" NEW_IDENTITY "\"}]"
                  : "[]");
    site_rows_free(&user.rows);
    user.rows = site_rows_new("b", SITE_RESOURCES, guests);
    atl_map_put(&bindings, "b/100", atl_arena_strdup(&user.arena, bound), &user.arena);
    user.viewer.resources = user.rows;
    user.viewer.bindings = &bindings;
    const struct site_row row = {.list = SITE_RESOURCES, .type = "qemu", .vmid = 100};
    return site_viewer_sees(&user.viewer, &row) == SITE_WHOLE;
}

static void a_rule_on_a_guest_does_not_reach_the_next_with_its_id(void **)
{
    const char *own = "acl:1:/sites/b/vms/100:ann@pve:PVEVMUser:\n";
    const char *all = "acl:1:/sites/b:ann@pve:PVEVMUser:\n";
    const char *closed = "acl:1:/sites/b:ann@pve:PVEVMUser:\nacl:1:/sites/b/vms/100:ann@pve:NoAccess:\n";
    assert_true(may_audit_guest(own, NEW_IDENTITY, true));
    assert_false(may_audit_guest(own, OLD_IDENTITY, true));
    assert_false(may_audit_guest(own, OLD_IDENTITY, false));
    assert_true(may_audit_guest(all, OLD_IDENTITY, true));
    assert_false(may_audit_guest(closed, OLD_IDENTITY, false));
    assert_true(may_audit_guest(own, "", true));
    assert_false(may_audit_guest(own, "", false));
}

static void a_guest_without_an_identity_ends_when_a_newer_list_lacks_it(void **)
{
#define STORAGE_ROW "[{\"id\":\"storage/n1/local\",\"type\":\"storage\"}]"
    static const struct {
        const char *list, *bound;
        atl_ns asked_at;
        bool has_ended;
    } cases[] = {{STORAGE_ROW, "", 6, true},
                 {STORAGE_ROW, "", 4, false},
                 {STORAGE_ROW, OLD_IDENTITY, 6, false},
                 {"[{\"id\":\"node/n1\",\"type\":\"node\"}]", "", 6, false},
                 {"[{\"id\":\"qemu/100\",\"type\":\"qemu\",\"vmid\":100}]", "", 6, false}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_JSON_AT_EXIT json_object *list = json_tokener_parse(cases[i].list);
        struct site_rows *rows = site_rows_new("b", SITE_RESOURCES, list);
        rows->asked_at = cases[i].asked_at;
        assert_int_equal(site_binding_has_ended(rows, "100", cases[i].bound, 5), cases[i].has_ended);
        site_rows_free(&rows);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_guest_without_an_identity_ends_when_a_newer_list_lacks_it),
        cmocka_unit_test(no_privilege_opens_more_methods_than_at_home),
        cmocka_unit_test(rules_reach_a_guest_as_the_manual_says),
        cmocka_unit_test(a_rule_on_a_guest_does_not_reach_the_next_with_its_id),
        cmocka_unit_test(a_parameter_cannot_change_the_path),
        cmocka_unit_test(only_json_comes_back),
        cmocka_unit_test(a_proof_holds_for_one_nonce_and_one_list),
        cmocka_unit_test(addresses_and_tokens_work_as_people_write_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
