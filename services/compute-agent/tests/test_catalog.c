/* Mappings and custom CPU models: their files, changes to them, and the names in QEMU's help texts. */
#include "atl_test.h"

#include "atoll/qemu/v1/qemu.msg.h"
#include "core/hardware/catalog.h"
#include "core/hardware/names.h"

#define GPU "gpu\n\tmap node=n1,path=0000:01:00,id=10de:2204,iommugroup=7\n\tfuture kept\n\n"

static void a_change_keeps_the_other_entries_and_escapes_text(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_error error = {0};
    struct compute_catalog catalog = compute_catalog_read(COMPUTE_PCI, GPU, &arena);
    const struct atl_param params[] = {
        {"id", "nic"}, {"map", "node=n2,path=0000:02:00.0,id=8086:1521"}, {"description", "a\nb 5%"}};
    assert_atl_ok(compute_catalog_change(&catalog, ATL_POST, params, 3, &error), &error);
    compute_catalog_write(&catalog, &text);
    assert_string_equal(text.data, GPU
                        "nic\n\tmap node=n2,path=0000:02:00.0,id=8086:1521\n\tdescription a%0Ab 5%25\n\n");
    catalog = compute_catalog_read(COMPUTE_PCI, text.data, &arena);
    assert_string_equal(catalog.entries[1].params[1].value, "a\nb 5%");
    assert_int_equal(compute_catalog_change(&catalog, ATL_POST, params, 3, NULL), ATL_E_EXISTS);
    assert_int_equal(compute_catalog_change(&catalog, ATL_DELETE, params, 1, NULL), ATL_OK);
    assert_int_equal(compute_catalog_change(&catalog, ATL_PUT, params, 3, NULL), ATL_E_ABSENT);
    size_t count = 0;
    assert_int_equal(compute_catalog_places(&catalog, &catalog.entries[0], "n1", &count)->iommu_group, 7);
    assert_int_equal(count, 1);
    (void)compute_catalog_places(&catalog, &catalog.entries[0], "n2", &count);
    assert_int_equal(count, 0);
}

static void invalid_changes_name_their_parameter(void **)
{
    static const struct atl_param cases[][3] = {
        {{"id", "a"}, {"map", "node=n1,path=/a"}, {"map", "node=n1,path=/b"}},
        {{"id", "a"}, {"map", "node=n1,path=/a"}, {"map", "node=n2,path=/b\nother"}},
        {{"id", "a"}, {"map", "node=n1,path=/a"}, {"map", "node=n2"}},
        {{"id", "a"}, {"map", "node=n1,path=/a"}, {"delete", "map"}},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct atl_error error = {0};
        struct compute_catalog catalog = compute_catalog_read(COMPUTE_DIR, "", &arena);
        assert_int_equal(compute_catalog_change(&catalog, ATL_POST, cases[i], 3, &error), ATL_E_INVALID);
        assert_string_equal(error.field, cases[i][2].name);
    }
}

static void the_flags_of_a_vm_override_those_of_its_model(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct compute_catalog models = compute_catalog_read(
        COMPUTE_CPU_MODELS, "cpu-model: fast\n\tflags +aes;+avx\n\thidden 1\n\treported-model Haswell\n",
        &arena);
    auto own = pb_qemu_cpu();
    const Atoll__Qemu__V1__Cpu *cpu = &own;
    pb_qemu_cpu_set_cputype(&own, "custom-fast");
    pb_qemu_cpu_set_flags(&own, "-avx");
    assert_int_equal(compute_cpu_resolve(&models, &own, &cpu, NULL), ATL_OK);
    assert_string_equal(cpu->cputype, "Haswell");
    assert_string_equal(cpu->flags, "+aes;-avx");
    assert_true(cpu->hidden);
    pb_qemu_cpu_set_cputype(&own, "custom-gone");
    assert_int_equal(compute_cpu_resolve(&models, &own, &cpu, NULL), ATL_E_ABSENT);
}

static void a_pci_device_is_found_only_under_its_vendor(void **)
{
    static const char database[] =
        "#\n1111  One\n\t0001  First\n\t\t0002 0002  Sub\n2222  Two\n\t0002  Second\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_string_equal(compute_pci_name(database, "2222", NULL, &arena), "Two");
    assert_string_equal(compute_pci_name(database, "2222", "0002", &arena), "Second");
    assert_null(compute_pci_name(database, "1111", "0002", &arena));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_change_keeps_the_other_entries_and_escapes_text),
        cmocka_unit_test(invalid_changes_name_their_parameter),
        cmocka_unit_test(the_flags_of_a_vm_override_those_of_its_model),
        cmocka_unit_test(a_pci_device_is_found_only_under_its_vendor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
