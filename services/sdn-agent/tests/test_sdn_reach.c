/* Where published ports and names lead. */
#include "atl_test.h"

#include "pure/base/buf.h"
#include "reach_case.h"

#define NET(rest)  "net0: name=eth0,hwaddr=BC:24:11:00:00:01," rest "\n"
#define FILES(...) ((const char *const[]){__VA_ARGS__, NULL})

static const struct atl_port_spans no_listeners;
static const struct sdn_forwards no_forwards;

static void assert_states(const struct sdn_forwards *forwards, const char *expected)
{
    ATL_BUF_AT_EXIT struct atl_buf states = {0};
    for (size_t i = 0; i < forwards->count; i++)
        atl_buf_printf(&states, "%s%s", i > 0 ? " " : "",
                       sdn_forward_state_to_text(forwards->items[i].state));
    assert_string_equal(states.data, expected);
}

static void a_port_leads_only_to_an_address_that_a_guest_may_have(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct sdn_reach_input input =
        sdn_reach_case(FILES(NET("bridge=vmbr0,ip=10.0.0.7/24") "publish: 1,22,192.0.2.1:2,192.0.2.9:3\n",
                             NET("bridge=vmbr0,ip=10.0.0.1/24") "publish: 4\n",
                             NET("bridge=vmbr0,ip=192.0.2.7/24") "publish: 5\n",
                             NET("bridge=vmbr0,ip=10.0.0.255/24") "publish: 6\n",
                             NET("bridge=lan,ip=192.0.2.7/24") "publish: 7\n",
                             NET("bridge=vmbr0,tag=5,ip=dhcp") "publish: 8\n", "publish: 9\n"),
                       &arena);
    const struct sdn_forwards forwards = sdn_forwards_plan(&input, &no_listeners, &no_forwards, &arena);
    assert_states(
        &forwards,
        "open taken open foreign-address no-address no-address no-address not-routed not-routed not-routed");
}

static void a_port_stays_with_the_guest_that_has_it(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *file = NET("bridge=vmbr0,ip=dhcp") "publish: 80\n";
    struct sdn_reach_input input = sdn_reach_case(FILES("", file), &arena);
    const struct sdn_forwards before = sdn_forwards_plan(&input, &no_listeners, &no_forwards, &arena);
    input = sdn_reach_case(FILES(file, file, file), &arena);
    const struct sdn_forwards after = sdn_forwards_plan(&input, &no_listeners, &before, &arena);
    assert_states(&after, "taken open taken");
    assert_int_equal(sdn_forwards_without(&before, &after, &arena).count, 0);
}

static void a_program_of_the_node_keeps_its_port(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct sdn_reach_input input =
        sdn_reach_case(FILES(NET("bridge=vmbr0,ip=dhcp") "publish: 53,81,82,90-99\n"), &arena);
    struct atl_port_spans listeners = {0};
    atl_listeners_read(
        "  sl  local_address rem_address   st\n"
        "   0: 0100000A:0035 00000000:0000 0A 0\n"
        "   1: 00000000000000000000000000000000:0051 00000000000000000000000000000000:0000 0A 0\n"
        "   2: 00000000:005F 00000000:0000 0A 0\n"
        "   3: 00000000:0052 0200000A:1000 01 0\n",
        false, &arena, &listeners);
    const struct sdn_forwards forwards = sdn_forwards_plan(&input, &listeners, &no_forwards, &arena);
    assert_states(&forwards, "open taken open open");
    assert_non_null(strstr(
        sdn_forwards_to_text(&forwards, &listeners, &arena),
        "ip daddr 10.0.0.1 tcp dport 53 return\ntcp dport 53 dnat to 10.0.0.50:53\n"
        "tcp dport 82 dnat to 10.0.0.50:82\ntcp dport 95 return\ntcp dport 90-99 dnat to 10.0.0.50\n"));
}

static void a_name_stays_with_the_guest_that_has_it(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct sdn_reach_input input = sdn_reach_case(
        FILES("aliases: www\nhostname: Web.example.org\n" NET("bridge=vmbr0,ip=10.0.0.7/24"),
              "hostname: web\n" NET("bridge=vmbr0,ip=dhcp"), "hostname: far\n" NET("bridge=lan,ip=dhcp")),
        &arena);
    assert_string_equal(sdn_bridge_names(&input, "vmbr0", "", &arena).hosts, "10.0.0.7 web\n10.0.0.7 www\n");
    const struct sdn_bridge_names names = sdn_bridge_names(&input, "vmbr0", "gone 7\nweb 101\n", &arena);
    assert_string_equal(names.hosts, "10.0.0.7 www\n10.0.0.50 web\n");
    assert_string_equal(names.holders, "www 100\nweb 101\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_port_leads_only_to_an_address_that_a_guest_may_have),
        cmocka_unit_test(a_port_stays_with_the_guest_that_has_it),
        cmocka_unit_test(a_program_of_the_node_keeps_its_port),
        cmocka_unit_test(a_name_stays_with_the_guest_that_has_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
