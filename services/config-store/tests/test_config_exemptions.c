/* The migrations that keep the traffic of an upgraded cluster working. */
#include "atl_test.h"

#include "core/migrations/migrations.h"
#include "pure/stored_format.h"

#define ON     "[OPTIONS]\nenable: 1\n"
#define EXEMPT ON "needs_switches: 1\n"
#define NET    "net0: name=eth0,bridge=vmbr0"

static void fill_with_counter(void *bytes, size_t size)
{
    static uint8_t counter;
    memset(bytes, ++counter, size);
}

/* `files` has a path and a text for each file, and ends with NULL. */
static void migrate(struct config_tree *tree, const char *const *files)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_ops ops = {.arena = &arena};
    struct atl_error err = {0};
    config_tree_init(tree, 1);
    for (; *files != NULL; files += 2)
        config_ops_put_text(&ops, files[0], files[1]);
    assert_atl_ok(config_ops_apply(&ops, tree, &err), &err);
    assert_atl_ok(config_migrate_tree(tree, ATL_STORED_FORMAT, fill_with_counter, &err), &err);
}

static void a_firewall_that_did_not_filter_does_not_begin_to(void **state)
{
    static const char *const cases[][4] = {
        {"", NET ",firewall=1\n", EXEMPT, EXEMPT},
        {ON, NET ",firewall=1\n\n[old]\n" NET "\n", ON, ON},
        {ON, NET ",firewall=1\nnet1: name=eth1,bridge=vmbr0\n", EXEMPT, ON},
        {ON, NET ",firewall=1\n\n[pve:pending]\n" NET "\n", EXEMPT, ON}};
    (void)state;
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct config_tree tree;
        migrate(&tree,
                (const char *const[]){"firewall/cluster.fw", cases[i][0], "nodes/n1/lxc/100.conf",
                                      cases[i][1], "nodes/n1/lxc/101.conf", NET "\n", "firewall/100.fw", ON,
                                      "firewall/101.fw", "[RULES]\n", "sdn/firewall/lab.fw", ON, NULL});
        assert_string_equal(config_tree_text(&tree, "firewall/100.fw"), cases[i][2]);
        assert_string_equal(config_tree_text(&tree, "firewall/101.fw"), "[RULES]\n");
        assert_string_equal(config_tree_text(&tree, "sdn/firewall/lab.fw"), cases[i][3]);
        config_tree_done(&tree);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_firewall_that_did_not_filter_does_not_begin_to)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
