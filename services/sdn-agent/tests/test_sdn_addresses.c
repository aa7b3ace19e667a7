/* The plans for reservations, in the cases that a test of a cluster cannot time. */
#include "atl_test.h"

#include "core/addresses/api.h"
#include "core/addresses/handover.h"
#include "core/addresses/plan.h"

#define MAC  "BC:24:11:00:00:01"
#define NIC  "net0: virtio=" MAC ",bridge=lan\n"
#define HELD "vnet=lan,prefix=24,ipam=pve,node=n1,state=ready,mac=" MAC

struct scene {
    const char *zone;     /* further settings */
    const char *guest;    /* the file of VM 100 on this node, n1; VM 200 is on n2 */
    const char *files[2]; /* of 10.0.0.2 and 10.0.0.3 */
    const char *expected;
    const char *remote; /* the file of VM 200 */
};

static void read_config(const char *zone, struct atl_arena *arena, struct sdn_config *config)
{
    const char *const texts[] = {
        [SDN_ZONES] = atl_arena_format(arena, "simple: lab\n\tdhcp dnsmasq\n%s", zone != NULL ? zone : ""),
        [SDN_VNETS] = "vnet: lan\n\tzone lab\n",
        [SDN_SUBNETS] = "subnet: lab-10.0.0.0-24\n\tvnet lan\n\tgateway 10.0.0.1\n"
                        "\tdhcp-range start-address=10.0.0.0,end-address=10.0.0.3\n"};
    for (enum sdn_config_file file = 0; file < ATL_COUNT(texts); file++)
        sdn_config_read(config, file, texts[file], strlen(texts[file]), arena);
}

static void describe(const struct sdn_address_plan *plan, struct atl_buf *out)
{
    for (size_t i = 0; i < plan->change_count; i++) {
        const struct sdn_address_change *change = &plan->changes[i];
        const struct sdn_reservation *own = change->after != NULL ? change->after : change->before;
        atl_buf_printf(out, "%s %s %" PRIu32 " work %u%s%s;", own->address.text,
                       change->after != NULL ? sdn_reservation_state_to_text(own->state) : "gone", own->vmid,
                       change->work, own->hostname[0] != '\0' ? " " : "", own->hostname);
    }
    for (size_t i = 0; i < plan->lack_count; i++)
        if (plan->lacks[i].fault != NULL)
            atl_buf_text(out, plan->lacks[i].fault);
}

static struct sdn_guest_nics read_all_nics(void *user, struct atl_arena *arena)
{
    const struct scene *scene = user;
    struct sdn_guest_nics nics = {0};
    sdn_guest_nics_read("nodes/n1/qemu-server/100.conf", scene->guest != NULL ? scene->guest : "", arena,
                        &nics);
    sdn_guest_nics_read("nodes/n2/qemu-server/200.conf", scene->remote != NULL ? scene->remote : "", arena,
                        &nics);
    return nics;
}

static void check(struct scene scene)
{
    static const struct sdn_guest_place guests[] = {
        {100, true, false}, {101, true, true}, {200, false, false}};
    static const char ipams[] = "netbox: box\n\turl http://box.test/api\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct sdn_config config = {0};
    struct sdn_servers servers = {0};
    struct sdn_reservations all = {0};
    struct sdn_address_facts facts = {.config = &config,
                                      .servers = &servers,
                                      .reservations = &all,
                                      .foreign = &(const struct sdn_reservations){0},
                                      .guests = guests,
                                      .guest_count = ATL_COUNT(guests),
                                      .read_all_nics = read_all_nics,
                                      .user = &scene,
                                      .node = "n1",
                                      .nodes = (const char *const[]){"n1", "n2", NULL}};
    read_config(scene.zone, &arena, &config);
    sdn_servers_read(&servers, SDN_IPAMS, ipams, strlen(ipams), &arena);
    sdn_guest_nics_read("nodes/n1/qemu-server/100.conf", scene.guest != NULL ? scene.guest : "", &arena,
                        &facts.nics);
    for (size_t i = 0; i < ATL_COUNT(scene.files) && scene.files[i] != NULL; i++) {
        struct sdn_reservation own;
        assert_true(sdn_reservation_read(atl_arena_format(&arena, "sdn/addresses/lab/10.0.0.%zu", i + 2),
                                         scene.files[i], &arena, &own));
        sdn_reservations_add(&all, &own, &arena);
    }
    sdn_reservations_index(&all, &arena);
    const struct sdn_address_plan plan = sdn_addresses_plan(&facts, &arena);
    describe(&plan, &text);
    assert_string_equal(text.length > 0 ? text.data : "", scene.expected);
}

static void an_interface_gets_one_address_and_a_template_none(void **)
{
    check((struct scene){.guest = NIC "[PENDING]\n" NIC, .expected = "10.0.0.2 ready 100 work 0;"});
    check((struct scene){.guest = NIC "template: 1\n", .expected = ""});
    check((struct scene){.guest = NIC,
                         .files = {HELD ",vmid=100", HELD ",vmid=100"},
                         .expected = "10.0.0.3 gone 100 work 0;"});
}

static void a_restored_guest_takes_over_only_from_a_guest_that_is_gone(void **)
{
    check(
        (struct scene){.guest = NIC, .files = {HELD ",vmid=300"}, .expected = "10.0.0.2 ready 100 work 0;"});
    check((struct scene){.guest = NIC, .files = {HELD ",vmid=200"}, .expected = ""});
    check((struct scene){.files = {HELD ",vmid=101"}, .expected = ""}); /* its restore is under way */
    check((struct scene){.guest = "ipconfig0: ip=10.0.0.2/24\n" NIC,
                         .files = {HELD ",vmid=200"},
                         .expected = "10.0.0.2 is also the address of guest 200"});
}

static void a_file_of_a_newer_version_keeps_its_address(void **)
{
    check(
        (struct scene){.guest = NIC, .files = {HELD ",future=1"}, .expected = "10.0.0.3 ready 100 work 0;"});
}

static void one_node_completes_a_release_unless_it_has_left(void **)
{
    check((struct scene){.files = {"vnet=lan,prefix=24,ipam=box,node=n2,state=ready,vmid=300"},
                         .expected = "10.0.0.2 released 300 work 0;"});
    check((struct scene){.files = {"vnet=lan,prefix=24,ipam=box,node=n2,state=released,vmid=300"},
                         .expected = ""});
    check((struct scene){.files = {"vnet=lan,prefix=24,ipam=box,node=n9,state=released,vmid=300"},
                         .expected = "10.0.0.2 gone 300 work 2;"});
}

static void a_change_of_the_ipam_keeps_the_address(void **)
{
    check((struct scene){.zone = "\tipam box\n",
                         .guest = NIC,
                         .files = {HELD ",vmid=100"},
                         .expected = "10.0.0.2 claimed 100 work 0;"});
    check((struct scene){.guest = NIC,
                         .files = {"vnet=lan,prefix=24,ipam=box,node=n1,state=changed,vmid=100,mac=" MAC},
                         .expected = "10.0.0.2 ready 100 work 2;"});
    check((struct scene){.zone = "\tipam lost\n", .guest = NIC, .files = {HELD ",vmid=100"}, .expected = ""});
}

static void a_copy_on_another_node_inherits_the_address(void **)
{
    check(
        (struct scene){.remote = NIC, .files = {HELD ",vmid=300"}, .expected = "10.0.0.2 ready 200 work 0;"});
    check(
        (struct scene){.remote = NIC, .files = {HELD ",vmid=100"}, .expected = "10.0.0.2 ready 200 work 0;"});
    check((struct scene){.remote = "ipconfig0: ip=10.0.0.2/24\nnet0: virtio=BC:24:11:00:00:02,bridge=lan\n",
                         .files = {HELD ",vmid=300"},
                         .expected = "10.0.0.2 ready 200 work 0;"});
    check((struct scene){
        .remote = NIC "template: 1\n", .files = {HELD ",vmid=300"}, .expected = "10.0.0.2 gone 300 work 0;"});
    check((struct scene){.remote = NIC,
                         .files = {HELD ",vmid=200", HELD ",vmid=300"},
                         .expected = "10.0.0.3 gone 300 work 0;"});
}

static void the_first_guest_keeps_a_name(void **)
{
#define OTHER "vnet=lan,prefix=24,ipam=pve,node=n2,state=ready,mac=BC:24:11:00:00:02,hostname=db"
#define TAKEN "another guest on vnet 'lan' has the name db"
    check((struct scene){.guest = NIC "name: DB\n",
                         .files = {OTHER ",vmid=200"},
                         .expected = "10.0.0.3 ready 100 work 0;" TAKEN});
    check((struct scene){
        .guest = NIC "name: db\n", .files = {OTHER ",vmid=200", HELD ",vmid=100"}, .expected = TAKEN});
    check((struct scene){.guest = NIC "name: db\n",
                         .files = {OTHER ",vmid=200", HELD ",vmid=100,hostname=db"},
                         .expected = ""});
    check((struct scene){
        .guest = NIC "name: db\n", .files = {HELD ",vmid=100"}, .expected = "10.0.0.2 ready 100 work 0 db;"});
}

static struct sdn_reservations one_reservation(const char *address, const char *text, struct atl_arena *arena)
{
    struct sdn_reservations all = {0};
    struct sdn_reservation own;
    assert_true(
        sdn_reservation_read(atl_arena_format(arena, "sdn/addresses/lab/%s", address), text, arena, &own));
    sdn_reservations_add(&all, &own, arena);
    sdn_reservations_index(&all, arena);
    return all;
}

/* A NetBox with the prefix and two ranges. It refuses to list them if `user` is set. */
static enum atl_code answer_as_netbox(const struct sdn_api *api, const struct sdn_api_request *request,
                                      long *ret_status, struct atl_buf *answer, struct atl_error *)
{
    const bool asks_for_ranges = strstr(request->path, "ip-ranges") != NULL;
    const char *rows = strstr(request->path, "prefixes") != NULL ? "{\"id\":1}" : "";
    if (asks_for_ranges)
        rows =
            "{\"start_address\":\"10.0.0.1/24\",\"end_address\":\"10.0.0.9/24\",\"mark_utilized\":true},"
            "{\"start_address\":\"10.0.0.10/24\",\"end_address\":\"10.0.0.99/24\",\"mark_populated\":false}";
    *ret_status = asks_for_ranges && api->user != NULL ? 403 : 200;
    assert_true(request->body == NULL || api->user != NULL || strstr(request->body, "10.0.0.10/") != NULL);
    atl_buf_printf(answer, "{\"results\":[%s]}", rows);
    return ATL_OK;
}

static void the_marked_ranges_of_netbox_are_skipped(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_api api = {.send = answer_as_netbox, .arena = &arena, .type = "netbox"};
    const struct sdn_reservation *inside = one_reservation("10.0.0.2", HELD, &arena).items;
    const struct sdn_reservation *outside = one_reservation("10.0.0.10", HELD, &arena).items;
    struct sdn_reservations foreign = {0};
    assert_int_equal(sdn_ipam_register(&api, inside, "10.0.0.1", &foreign, NULL), ATL_E_EXISTS);
    assert_int_equal(foreign.count, 8);
    assert_int_equal(sdn_ipam_register(&api, outside, "10.0.0.1", &foreign, NULL), ATL_OK);
    api.user = &api;
    assert_int_equal(sdn_ipam_register(&api, inside, "10.0.0.1", &foreign, NULL), ATL_OK);
}

/* gate.reach sends the announcement of IPv4. */
static void only_another_mac_address_is_announced(void **)
{
#define HOLDER(last) "vnet=lan,prefix=64,ipam=pve,node=n1,state=ready,mac=BC:24:11:00:00:0" last
    static const uint8_t sender[SDN_MAC_BYTES] = {2};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_former_holders *holders = atl_arena_new(&arena, struct sdn_former_holders);
    const struct sdn_reservations none = {0};
    const struct sdn_reservations first = one_reservation("fd00::5", HOLDER("1"), &arena);
    const struct sdn_reservations second = one_reservation("fd00::5", HOLDER("2"), &arena);
    uint8_t frame[SDN_ANNOUNCEMENT_MAX];
    sdn_former_holders_add(holders, &first, &none);
    assert_null(sdn_former_holders_take(holders, &first));
    sdn_former_holders_add(holders, &first, &none);
    assert_null(sdn_former_holders_take(holders, &none));
    assert_ptr_equal(sdn_former_holders_take(holders, &second), second.items);
    assert_null(sdn_former_holders_take(holders, &second));

    assert_int_equal(sdn_announcement_write(second.items, sender, frame), sizeof frame);
    assert_memory_equal(frame + 54, "\x88\x00\x8f\x6d\x20", 5);
    assert_memory_equal(frame + 78, "\x02\x01\xbc\x24\x11\x00\x00\x02", 8);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_marked_ranges_of_netbox_are_skipped),
        cmocka_unit_test(only_another_mac_address_is_announced),
        cmocka_unit_test(the_first_guest_keeps_a_name),
        cmocka_unit_test(a_copy_on_another_node_inherits_the_address),
        cmocka_unit_test(an_interface_gets_one_address_and_a_template_none),
        cmocka_unit_test(a_restored_guest_takes_over_only_from_a_guest_that_is_gone),
        cmocka_unit_test(a_file_of_a_newer_version_keeps_its_address),
        cmocka_unit_test(one_node_completes_a_release_unless_it_has_left),
        cmocka_unit_test(a_change_of_the_ipam_keeps_the_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
