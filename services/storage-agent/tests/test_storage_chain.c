/* The names and sizes of the layers of a chain. */
#include <string.h>

#include "atl_test.h"
#include "core/chain.h"
#include "core/plan.h"

#define MIB (UINT64_C(1) << 20)

static struct storage_volume volume_of(const char *name)
{
    struct storage_volume volume;
    assert_true(storage_volume_of_plain(name, &volume));
    return volume;
}

static void only_lvm_and_plugins_have_chains(void **)
{
    assert_true(storage_type_has_chains("lvm"));
    assert_true(storage_type_has_chains("plugin"));
    assert_false(storage_type_has_chains("lvmthin"));
    assert_false(storage_type_has_chains("rbd"));
}

static void a_layer_is_read_as_it_was_named(void **)
{
    const struct storage_volume volume = volume_of("vm-100-disk-0.qcow2");
    struct storage_layer named;
    struct storage_layer found;
    assert_true(storage_layer_name(&volume, 12, "before-upgrade_2", &named));
    assert_string_equal(named.device.file, "layer-12.before-upgrade_2.vm-100-disk-0.qcow2");
    assert_string_equal(named.device.name, named.device.file);
    assert_true(storage_layer_read(&volume, named.device.file, &found));
    assert_int_equal(found.number, 12);
    assert_int_equal(found.device.vmid, 100);
    assert_string_equal(found.snapshot, "before-upgrade_2");
    assert_string_equal(found.device.file, named.device.file);
}

static void a_layer_in_a_folder_is_no_volume(void **)
{
    struct storage_volume volume;
    struct storage_volume other;
    struct storage_layer named;
    struct storage_layer found;
    assert_true(storage_volume_of_file(STORAGE_IMAGES, 100, "vm-100-disk-1.qcow2", &volume));
    assert_true(storage_volume_of_file(STORAGE_IMAGES, 100, "vm-100-disk-10.qcow2", &other));
    assert_true(storage_layer_name(&volume, 2, "monday", &named));
    assert_string_equal(named.device.file, "vm-100-disk-1.qcow2@layer-2.monday.qcow2");
    assert_true(storage_layer_read(&volume, named.device.file, &found));
    assert_int_equal(found.number, 2);
    assert_string_equal(found.snapshot, "monday");
    assert_false(storage_layer_read(&other, named.device.file, &found));
    assert_false(storage_layer_read(&volume, "layer-2.monday.vm-100-disk-1.qcow2", &found));
    assert_false(storage_layer_read(&volume, "vm-100-disk-1.qcow2@layer-2.draft", &found));
    assert_false(storage_volume_of_file(STORAGE_IMAGES, 100, named.device.file, &other));
}

static void the_volume_is_its_own_lowest_layer(void **)
{
    const struct storage_volume volume = volume_of("vm-100-disk-0.qcow2");
    struct storage_layer found = {.number = 7, .snapshot = "old"};
    assert_true(storage_layer_read(&volume, "vm-100-disk-0.qcow2", &found));
    assert_int_equal(found.number, 0);
    assert_string_equal(found.snapshot, "");
}

/* The removal of a volume removes all devices that are read as its layers. */
static void other_devices_are_not_layers(void **)
{
    static const char *const devices[] = {"",
                                          "layer-",
                                          "layer-1",
                                          "layer-1.",
                                          "layer-1.a",
                                          "layer-1.a.",
                                          "vm-100-disk-10",
                                          "layer-1.a.vm-100-disk-10",
                                          "layer-1.a.vm-100-disk-1.qcow2",
                                          "layer-1.a.vm-1100-disk-1",
                                          "layer-1.a.b.vm-100-disk-1",
                                          "layer-1.vm-100-disk-1",
                                          "layer-1..vm-100-disk-1",
                                          "layer-.a.vm-100-disk-1",
                                          "layer-0.a.vm-100-disk-1",
                                          "layer-01.a.vm-100-disk-1",
                                          "layer--1.a.vm-100-disk-1",
                                          "layer-1x.a.vm-100-disk-1",
                                          "layer-4294967297.a.vm-100-disk-1",
                                          "Layer-1.a.vm-100-disk-1"};
    const struct storage_volume volume = volume_of("vm-100-disk-1");
    struct storage_layer found;
    assert_true(storage_layer_read(&volume, "layer-999999999.a.vm-100-disk-1", &found));
    for (size_t i = 0; i < ATL_COUNT(devices); i++)
        if (storage_layer_read(&volume, devices[i], &found))
            fail_msg("'%s' was read as a layer", devices[i]);
}

static void a_long_name_is_refused_and_never_cut(void **)
{
    struct storage_volume volume = volume_of("vm-100-disk-0");
    struct storage_layer layer;
    char snapshot[STORAGE_SNAPSHOT_NAME_MAX + 1] = "";
    memset(snapshot, 's', STORAGE_SNAPSHOT_NAME_MAX - 1);
    assert_true(storage_layer_name(&volume, 1, snapshot, &layer));
    assert_true(storage_layer_read(&volume, layer.device.file, &(struct storage_layer){0}));
    snapshot[STORAGE_SNAPSHOT_NAME_MAX - 1] = 's';
    assert_false(storage_layer_name(&volume, 1, snapshot, &layer));
    memset(volume.file, 0, sizeof volume.file);
    memset(volume.file, 'v', sizeof volume.file - sizeof "layer-1.s.");
    assert_true(storage_layer_name(&volume, 1, "s", &layer));
    assert_false(storage_layer_name(&volume, 10, "s", &layer));
}

static uint64_t count_units(uint64_t amount, uint64_t unit)
{
    return (amount + unit - 1) / unit;
}

/* A qcow2 image with clusters of 64 KiB, reference counts of 16 bits and one bitmap. */
static uint64_t full_image_bytes(uint64_t image_bytes)
{
    constexpr int CLUSTER = 64 << 10;
    constexpr int HEADERS = 4;
    const uint64_t data = count_units(image_bytes, CLUSTER);
    const uint64_t l2 = count_units(data * 8, CLUSTER);
    const uint64_t counted =
        HEADERS + data + l2 + count_units(l2 * 8, CLUSTER) + count_units(data / 8, CLUSTER);
    const uint64_t counts = count_units(counted * 2, CLUSTER) + 1;
    return (counted + counts + count_units(counts * 8, CLUSTER)) * CLUSTER;
}

static void a_device_holds_a_full_image(void **)
{
    for (uint64_t image_bytes = 512; image_bytes <= STORAGE_SIZE_MAX; image_bytes += image_bytes / 3) {
        const uint64_t device_bytes = storage_layer_device_bytes(image_bytes);
        assert_int_equal(device_bytes % 512, 0);
        assert_in_range(device_bytes, full_image_bytes(image_bytes),
                        image_bytes + image_bytes / 1000 + 3 * MIB);
    }
}

static void the_size_of_an_image_follows_from_its_rounded_device(void **)
{
    for (uint64_t extents = 1; extents < (1 << 24); extents += 1 + extents / 5000) {
        const uint64_t device_bytes = storage_layer_device_bytes(extents * 4 * MIB);
        assert_int_equal(storage_layer_image_bytes(device_bytes), extents * 4 * MIB);
        assert_int_equal(storage_layer_image_bytes(count_units(device_bytes, 4 * MIB) * 4 * MIB),
                         extents * 4 * MIB);
    }
    assert_int_equal(storage_layer_image_bytes(0), 0);
    assert_int_equal(storage_layer_image_bytes(2 * MIB), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_lvm_and_plugins_have_chains),
        cmocka_unit_test(a_layer_is_read_as_it_was_named),
        cmocka_unit_test(a_layer_in_a_folder_is_no_volume),
        cmocka_unit_test(the_volume_is_its_own_lowest_layer),
        cmocka_unit_test(other_devices_are_not_layers),
        cmocka_unit_test(a_long_name_is_refused_and_never_cut),
        cmocka_unit_test(a_device_holds_a_full_image),
        cmocka_unit_test(the_size_of_an_image_follows_from_its_rounded_device),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
