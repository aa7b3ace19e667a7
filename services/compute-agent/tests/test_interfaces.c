/* Changes of a VM's network interfaces: which ones reach the running VM, and what they claim on a vnet. */
#include "atl_test.h"

#include "atoll/qemu/v1/qemu.msg.h"
#include "core/guest/claims.h"
#include "core/vm/config.h"
#include "core/vm/domxml.h"

#define NET  "virtio=BC:24:11:00:00:0a,bridge=lan"
#define HELD "vnet=lan,prefix=64,ipam=pve,node=n1,vmid=200,mac=BC:24:11:00:00:0A,hostname=db,state="

static Atoll__Qemu__V1__Config *config_with(const char *net, const char *ipconfig, struct atl_arena *arena)
{
    auto config = pb_qemu_config_new(arena);
    assert_int_equal(compute_setting_set(config, "net0", net, arena, NULL), ATL_OK);
    if (ipconfig != NULL)
        assert_int_equal(compute_setting_set(config, "ipconfig0", ipconfig, arena, NULL), ATL_OK);
    return config;
}

static void each_part_of_an_interface_affects_a_running_vm(void **)
{
    static const char *const parts[] = {"firewall=0", "firewall=1", "link_down=1", "mtu=1400",
                                        "rate=2",     "tag=5",      "trunks=7"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Qemu__V1__Config *plain = config_with(NET, NULL, &arena);
    for (size_t i = 0; i < ATL_COUNT(parts); i++)
        if (compute_domain_same(
                plain, config_with(atl_arena_format(&arena, NET ",%s", parts[i]), NULL, &arena), NULL))
            fail_msg("%s has no effect", parts[i]);
    assert_true(compute_domain_same(plain, config_with(NET ",link_down=0", NULL, &arena), NULL));
}

/* Returns the settings that claim something of the reservation of fd00::5. */
static const char *find_held(const Atoll__Qemu__V1__Config *before, const Atoll__Qemu__V1__Config *after,
                             const char *reservation, struct atl_arena *arena)
{
    const struct compute_difference difference = {
        .kind = &compute_vm_kind, .before = before != NULL ? &before->base : NULL, .after = &after->base};
    const struct compute_claims claims = compute_new_claims(&difference, arena);
    bool *is_held = atl_arena_array(arena, bool, claims.count + 1);
    const char *fields = "";
    if (compute_claims_match(&claims, COMPUTE_RESERVATIONS "lab/fd00::5", reservation, is_held) != 200)
        return fields;
    for (size_t i = 0; i < claims.count; i++)
        if (is_held[i])
            fields = atl_arena_format(arena, "%s%s ", fields, claims.items[i].field);
    return fields;
}

static void only_new_claims_on_the_same_vnet_meet_a_reservation(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Qemu__V1__Config *copy = config_with(NET, "ip6=FD00:0::05/64", &arena);
    const Atoll__Qemu__V1__Config *away =
        config_with("e1000=BC:24:11:00:00:0A,bridge=other", "ip6=fd00::5/64", &arena);
    pb_qemu_config_set_name(copy, "DB.example.test");
    assert_string_equal(find_held(NULL, copy, HELD "ready", &arena), "net0 ipconfig0 name ");
    assert_string_equal(find_held(away, copy, HELD "released,until=9", &arena), "net0 ipconfig0 name ");
    assert_string_equal(find_held(NULL, copy, HELD "released", &arena), "");
    assert_string_equal(find_held(NULL, away, HELD "ready", &arena), "");
    assert_string_equal(
        find_held(copy, config_with(NET ",rate=1", "ip6=fd00::5/64", &arena), HELD "ready", &arena), "");
}

static void a_mac_address_is_held_by_a_guest_on_the_same_bridge(void **)
{
    static const struct {
        const char *file;
        bool is_held;
    } cases[] = {
        {"net3: name=eth0,bridge=vmbr0,hwaddr=bc:24:11:00:00:0a\n", true},
        {"memory: 64\n\n[PENDING]\nnet0: virtio=BC:24:11:00:00:0A,bridge=vmbr0\n", true},
        {"net0: virtio=BC:24:11:00:00:0A,bridge=vmbr01\nnet1: virtio=BC:24:11:00:00:0B,bridge=vmbr0\n",
         false},
        {"memory: 64\n\n[old]\nnet0: virtio=BC:24:11:00:00:0A,bridge=vmbr0\n", false}};
    struct compute_claim claim = {COMPUTE_CLAIM_MAC, "net0", "vmbr0", "BC:24:11:00:00:0A"};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        bool is_held = false;
        compute_claims_match_guest(&(const struct compute_claims){.items = &claim, .count = 1}, cases[i].file,
                                   &is_held);
        assert_int_equal(is_held, cases[i].is_held);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_mac_address_is_held_by_a_guest_on_the_same_bridge),
                                       cmocka_unit_test(each_part_of_an_interface_affects_a_running_vm),
                                       cmocka_unit_test(only_new_claims_on_the_same_vnet_meet_a_reservation)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
