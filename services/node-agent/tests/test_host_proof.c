/* The plan, the verdicts and the shared form of an acceptance test. */
#include "atl_test.h"

#include "atoll/cluster/v1/cluster.atl.h"
#include "atoll/cluster/v1/proof.msg.h"
#include "atoll/storage/v1/storage.atl.h"
#include "core/proof/proof.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"

#define STORAGE(name, content, more)                                                                         \
    "{\"storage\":\"" name "\",\"type\":\"dir\",\"content\":\"" content                                      \
    "\",\"active\":1,\"total\":99000000000," more "}"
#define ROOMY "\"avail\":9000000000"

static const void *decode(const struct atl_message *table, const char *json, struct atl_arena *arena)
{
    ProtobufCMessage *message = NULL;
    struct atl_error err = {0};
    assert_atl_ok(atl_json_decode(table, json, strlen(json), arena, &message, &err), &err);
    return message;
}

/* Three nodes, of which n2 has a guest. Only n1 and n3 have the storage "both". */
static struct node_proof_facts make_facts(unsigned int votes, struct atl_arena *arena)
{
    static const char *const names[] = {"n1", "n2", "n3"};
    static const char *const storages[] = {
        "[" STORAGE("both", "images,rootdir", ROOMY) "," STORAGE(
            "full", "images,backup", "\"avail\":1000") "," STORAGE("luns", "images",
                                                                   ROOMY ",\"select_existing\":1") "]",
        "[]", "[" STORAGE("both", "images,rootdir", ROOMY) "," STORAGE("dump", "backup", ROOMY) "]"};
    struct node_proof_facts facts = {
        .own = "n1", .hosts = atl_arena_array(arena, struct node_proof_host, 3), .host_count = 3};
    facts.status = decode(&atl_msg_cluster_v1_GetStatusReply,
                          atl_arena_format(arena,
                                           "[{\"id\":\"c\",\"name\":\"c\",\"type\":\"cluster\",\"quorate\":1,"
                                           "\"votes\":%u,\"needed-votes\":2}]",
                                           votes),
                          arena);
    facts.guests = decode(&atl_msg_cluster_v1_ListResourcesReply,
                          "[{\"id\":\"qemu/100\",\"type\":\"qemu\",\"node\":\"n2\",\"vmid\":100}]", arena);
    for (size_t i = 0; i < facts.host_count; i++) {
        auto node = pb_cluster_proof_node_new(arena);
        pb_cluster_proof_node_set_available(node, UINT64_C(4) << 30);
        pb_cluster_proof_node_set_images(node, "/images");
        facts.hosts[i] = (struct node_proof_host){
            .name = names[i],
            .node = node,
            .storages = decode(&atl_msg_storage_v1_ListOnNodeReply, storages[i], arena)};
    }
    return facts;
}

static void test_the_plan_keeps_off_full_and_foreign_storages(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct node_proof_facts facts = make_facts(3, &arena);
    const Atoll__Cluster__V1__ProofPlan *plan =
        node_proof_plan(pb_cluster_proof_scope_new(&arena), &facts, &arena);
    for (size_t i = 0; i < plan->n_steps; i++) {
        const Atoll__Cluster__V1__ProofStep *step = plan->steps[i];
        if (strcmp(step->area, "storage") == 0 || step->finding != NULL)
            atl_buf_printf(&text, "%s %s %s %s %s\n", step->node, step->storage ?: "-", step->guest ?: "-",
                           step->finding ?: step->target, step->backup ?: "-");
    }
    assert_int_equal(plan->n_problems, 0);
    assert_string_equal(
        text.data,
        "n1 both vm n3 -\nn1 both ct n3 -\nn1 full vm little-space -\nn1 luns vm foreign-volumes -\n"
        "n2 - - no-storage -\nn3 both vm n1 dump\nn3 both ct n1 dump\n");
}

static void test_only_a_dispensable_node_is_fenced(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct node_proof_facts facts = make_facts(3, &arena);
    assert_null(node_proof_find_risk(&facts, "n3", 0, &arena));
    assert_non_null(strstr(node_proof_find_risk(&facts, "n2", 0, &arena), "has guest 100"));
    assert_null(node_proof_find_risk(&facts, "n2", 100, &arena));
    assert_non_null(strstr(node_proof_find_risk(&facts, "n1", 0, &arena), "its own reset"));
    facts.ceph_risk = "osd.2 has the only copy";
    assert_non_null(strstr(node_proof_find_risk(&facts, "n3", 0, &arena), "only copy"));
    facts = make_facts(2, &arena);
    assert_non_null(strstr(node_proof_find_risk(&facts, "n3", 0, &arena), "quorum"));
}

static void test_each_subnet_gets_a_ring_of_pings(void **)
{
    static const char *const addresses[][4] = {{"10.0.0.1/24", "10.9.0.1/24", "fd00::1/64", "10.0.0.11/24"},
                                               {"10.0.0.2/24", "10.9.0.1/24", "10.5.0.2/30"},
                                               {"10.0.0.3/24", "10.9.0.1/24", "fd00::3/64"}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct node_proof_facts facts = make_facts(3, &arena);
    for (size_t i = 0; i < facts.host_count; i++) {
        auto node = pb_cluster_proof_node_new(&arena);
        for (size_t k = 0; k < ATL_COUNT(addresses[i]) && addresses[i][k] != NULL; k++)
            pb_cluster_proof_node_add_addresses(node, &arena, NULL, addresses[i][k]);
        facts.hosts[i].node = node;
    }
    const struct node_proof_paths paths = node_proof_choose_paths(&facts, &arena);
    for (size_t i = 0; i < paths.count; i++)
        atl_buf_printf(&text, "%s %s %s\n", paths.items[i].from, paths.items[i].network,
                       paths.items[i].address);
    assert_string_equal(text.data, "n1 10.0.0.0/24 10.0.0.2\nn1 fd00::/64 fd00::3\nn2 10.0.0.0/24 10.0.0.3\n"
                                   "n3 10.0.0.0/24 10.0.0.1\nn3 fd00::/64 fd00::1\n");
}

static void test_a_figure_blames_the_right_part(void **)
{
    static const struct {
        const char *name;
        double value;
        double host; /* 0: none */
        bool is_emulated;
        const char *finding;
    } cases[] = {{"processor", 480, 500, false, NULL},
                 {"processor", 300, 500, false, "slow-processor"},
                 {"processor", 30, 500, true, "emulated"},
                 {"network", 900, 5000, false, NULL},
                 {"network", 50, 5000, false, "slow-network"},
                 {"network", 50, 60, false, NULL},
                 {"disk-rate", 400, 3000, false, NULL},
                 {"disk-rate", 50, 3000, false, "slow-guest-disk"},
                 {"disk-rate", 20, 22, true, "slow-disk"},
                 {"disk-rate", 20, 0, false, "slow-disk"},
                 {"disk-rate", 20, 0, true, "emulated"},
                 {"disk-latency", 0.2, 0.02, false, NULL},
                 {"disk-latency", 5, 0.1, false, "slow-guest-disk"},
                 {"disk-latency", 15, 14, false, "slow-disk"},
                 {"fsync", 2, 0, false, NULL},
                 {"fsync", 40, 0, false, "slow-fsync"},
                 {"link", 6, 0, false, "slow-link"},
                 {"recovery", 70, 0, false, "slow-recovery"},
                 {"clone", 900, 0, false, NULL}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        auto check = pb_cluster_proof_check();
        pb_cluster_proof_check_set_name(&check, cases[i].name);
        check.value = cases[i].value;
        check.host = cases[i].host;
        check.has_host = cases[i].host > 0;
        pb_cluster_proof_check_set_finding(&check, node_proof_judge(&check, cases[i].is_emulated));
        if (strcmp(check.finding ?: "", cases[i].finding ?: "") != 0 ||
            (check.finding != NULL) != (node_proof_explain(&check, &arena)->remedy != NULL))
            fail_msg("case %zu gives %s", i, check.finding ?: "nothing");
    }
}

static void test_an_unfinished_test_does_not_pass(void **)
{
    static const char format[] = "{\"state\":\"%s\",\"checks\":[{\"area\":\"storage\",\"name\":\"create\","
                                 "\"node\":\"n1\",\"verdict\":\"ok\"},"
                                 "{\"area\":\"storage\",\"name\":\"create\",\"verdict\":\"ok\"%s}]}";
    static const char *const cases[][3] = {
        {"done", "", "ok"},
        {"done", ",\"finding\":\"no-target\"", "ok"},
        {"done", ",\"finding\":\"of-next-year\"", "warning"},
        {"done", ",\"node\":\"n1\",\"finding\":\"little-space\"", "ok"},
        {"done", ",\"node\":\"n2\",\"finding\":\"little-space\"", "incomplete"},
        {"stopped", "", ""},
        {"stopped", ",\"finding\":\"lost-write\"", "failed"}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        assert_string_equal(
            node_proof_present(decode(&atl_msg_cluster_v1_Proof,
                                      atl_arena_format(&arena, format, cases[i][0], cases[i][1]), &arena),
                               false, &arena)
                    ->verdict
                ?: "",
            cases[i][2]);
}

static void test_sums_that_are_missing_never_match(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char *sums = atl_arena_format(&arena, "%0136d", 0);
    char *other = atl_arena_format(&arena, "%0136d", 1);
    assert_null(node_proof_compare(sums, sums, &arena));
    assert_string_equal(node_proof_compare(sums, other, &arena),
                        "1 of 8 MiB differ, the first at offset 7 MiB");
    assert_non_null(node_proof_compare("", "", &arena));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_plan_keeps_off_full_and_foreign_storages),
                                       cmocka_unit_test(test_only_a_dispensable_node_is_fenced),
                                       cmocka_unit_test(test_each_subnet_gets_a_ring_of_pings),
                                       cmocka_unit_test(test_a_figure_blames_the_right_part),
                                       cmocka_unit_test(test_an_unfinished_test_does_not_pass),
                                       cmocka_unit_test(test_sums_that_are_missing_never_match)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
