/* Reading and changing libvirt's description of a domain. Each test runs on two spellings of the same domain.
 */
#include "atl_test.h"

#include "core/migration/vm.h"
#include "core/vm/layers.h"
#include "core/vm/memory_image.h"
#include "io/xml_read.h"

static struct atl_arena arena;

static char as_libvirt_writes[] =
    "<domain type='kvm'>\n <memory unit='KiB'>1048576</memory>\n <vcpu placement='static' "
    "current='2'>4</vcpu>\n"
    " <iothreads>1</iothreads>\n <description>&lt;alias name='ua-net9'/&gt;</description>\n"
    " <os><loader type='pflash'>/usr/OVMF_CODE.fd</loader><nvram>/run/a/qemu/100/efivars.fd</nvram></os>\n "
    "<devices>\n"
    "  <disk type='file' device='disk'><driver name='qemu' type='qcow2' io='threads'/>"
    "<source file='/srv/it&apos;s/1.qcow2'/><backingStore type='file'><source "
    "file='/srv/a@layer-1'/><backingStore/>"
    "</backingStore><mirror type='file'><source file='/m' index='7'/></mirror><target dev='sda' bus='scsi'/>"
    "<boot order='2'/><alias name='ua-scsi0'/></disk>\n"
    "  <disk type='network' device='disk'><driver name='qemu' type='raw'/><source protocol='rbd' "
    "name='p/vm-100-disk-1'>"
    "<auth username='a'><secret type='ceph' usage='atoll-pool'/></auth></source><target dev='sdb' "
    "bus='scsi'/>"
    "<alias name='ua-scsi1'/></disk>\n"
    "  <controller type='scsi' index='0' model='virtio-scsi'><driver queues='2' iothread='1'/></controller>\n"
    "  <interface type='bridge'><source bridge='br'/><model type='virtio'/><mtu size='1400'/><link "
    "state='down'/>"
    "<alias name='ua-net0'/></interface>\n"
    "  <channel><source mode='bind' path='/run/a/qemu/1001/x'/></channel>\n"
    "  <graphics type='spice' socket='/run/a/qemu/100/vnc.sock'/>\n </devices>\n</domain>\n";

/* It has other quotes, and its attributes and elements have another order. */
static char as_others_write[] =
    "<?xml version=\"1.0\"?><domain type = \"kvm\"><devices><graphics socket=\"/run/a/qemu/100/vnc.sock\" "
    "type=\"spice\"/>"
    "<channel><source path=\"/run/a/qemu/1001/x\" mode=\"bind\"></source></channel>"
    "<interface type=\"bridge\"><alias name=\"ua-net0\"/><link state=\"down\"/><mtu size=\"1400\"/><model "
    "type=\"virtio\"/>"
    "<source bridge=\"br\"/></interface>"
    "<controller model=\"virtio-scsi\" index=\"0\" type=\"scsi\"><driver iothread=\"1\" "
    "queues=\"2\"/></controller>"
    "<disk device=\"disk\" type=\"network\"><alias name=\"ua-scsi1\"/><target bus=\"scsi\" dev=\"sdb\"/>"
    "<source name=\"p/vm-100-disk-1\" protocol=\"rbd\"><auth username=\"a\"><secret usage=\"atoll-pool\" "
    "type=\"ceph\"/>"
    "</auth></source><driver type=\"raw\" name=\"qemu\"/></disk>"
    "<disk device=\"disk\" type=\"file\"><alias name=\"ua-scsi0\"/><boot order=\"2\"/><target bus=\"scsi\" "
    "dev=\"sda\"/>"
    "<mirror type=\"file\"><source index=\"7\" file=\"/m\"/></mirror><backingStore "
    "type=\"file\"><backingStore/>"
    "<source file=\"/srv/a@layer-1\"/></backingStore><source file=\"/srv/it's/1.qcow2\"/>"
    "<driver io=\"threads\" type=\"qcow2\" name=\"qemu\"/></disk></devices><!-- <alias name='ua-net9'/> -->"
    "<os><nvram>/run/a/qemu/100/efivars.fd</nvram><loader type=\"pflash\">/usr/OVMF_CODE.fd</loader></os>"
    "<iothreads>1</iothreads><vcpu current=\"2\" placement=\"static\">4</vcpu><memory "
    "unit=\"KiB\">1048576</memory></domain>";

/* Returns what libvirt would read. */
static struct atl_xml *send_on(const struct atl_xml *domain)
{
    struct atl_xml *copy = atl_xml_of(atl_xml_write(domain, &arena), &arena);
    assert_non_null(copy);
    return copy;
}

static void devices_and_sizes_are_found(void **text)
{
    const struct atl_xml *domain = atl_xml_of(*text, &arena);
    assert_int_equal(compute_domain_memory_mib(domain), 1024);
    assert_int_equal(compute_domain_vcpus(domain), 2);
    assert_int_equal(compute_domain_iothreads(domain), 1);
    assert_int_equal(compute_domain_free_iothread(domain), 2);
    assert_true(compute_domain_controller_fits(domain, 0, true, 2));
    assert_false(compute_domain_controller_fits(domain, 0, false, 2));
    assert_false(compute_domain_has_controller(domain, 1));
    assert_int_equal(compute_domain_boot(domain, "scsi0"), 2);
    assert_int_equal(compute_domain_boot(domain, "scsi1"), 0);
    assert_false(compute_domain_has(domain, "net9"));
    assert_string_equal(compute_domain_net_mtus(domain, &arena), "net0=1400");
    assert_false(compute_net_is_up(compute_domain_device(domain, "net0")));
}

static void volumes_and_layers_are_found(void **text)
{
    struct atl_xml *domain = atl_xml_of(*text, &arena);
    assert_true(compute_domain_names_volume(domain, "dir:100/1.qcow2", "/srv/it's/1.qcow2"));
    assert_true(compute_domain_names_volume(domain, "pool:vm-100-disk-1", "rbd:p/vm-100-disk-1"));
    assert_false(compute_domain_names_volume(domain, "other:vm-100-disk-1", "rbd:p/vm-100-disk-1"));
    assert_int_equal(compute_domain_mirror_index(domain, "sda"), 7);
    assert_int_equal(compute_domain_mirror_index(domain, "sdb"), 0);
    assert_string_equal(compute_domain_target_of(domain, "/srv/a@layer-1"), "sda");
    assert_true(compute_domain_has_layers(domain));
    compute_move_drop_bases(domain);
    assert_null(atl_xml_find(send_on(domain), NULL, "backingStore"));
    assert_true(compute_domain_names_path(send_on(domain), "/srv/it's/1.qcow2"));
}

static void a_disk_gets_the_volume_of_this_node(void **text)
{
    struct atl_xml *domain = atl_xml_of(*text, &arena);
    const struct compute_volume volume = {
        .name = "scsi1", .path = "/dev/a&b", .format = "qcow2", .block = true, .slice_bytes = 512};
    assert_false(compute_domain_has_source(domain, &volume));
    compute_domain_set_source(domain, &volume, &arena);
    assert_true(compute_domain_has_source(domain, &volume));
    const struct atl_xml *disk = compute_domain_device(send_on(domain), "scsi1");
    assert_true(atl_xml_has(disk, "type", "block") &&
                atl_xml_has(atl_xml_child(disk, "driver"), "type", "qcow2"));
    assert_string_equal(
        atl_xml_write(atl_xml_child(disk, "source"), &arena),
        "<source dev='/dev/a&#38;b'><slices><slice type='storage' offset='0' size='512'/></slices></source>");
}

static void the_target_of_a_migration_gets_its_own_paths_and_waits(void **text)
{
    static const struct compute_move_text texts[] = {{"/run/a/qemu/100", "/run/b/qemu/100", true},
                                                     {"/srv/it's/1.qcow2", "/mnt/2.raw", false},
                                                     {"/srv/a", "/wrong", false}};
    struct atl_xml *domain = atl_xml_of(*text, &arena);
    compute_move_domain(domain, texts, ATL_COUNT(texts), &arena);
    domain = send_on(domain);
    compute_move_domain(domain, NULL, 0, &arena); /* a migrated guest migrates again */
    static const char *const paths[] = {"/mnt/2.raw", "/run/b/qemu/100/vnc.sock", "/run/a/qemu/1001/x",
                                        "/srv/a@layer-1"};
    for (size_t i = 0; i < ATL_COUNT(paths); i++)
        assert_true(compute_domain_names_path(domain, paths[i]));
    assert_string_equal(atl_xml_find(domain, NULL, "nvram")->text, "/run/b/qemu/100/efivars.fd");
    assert_string_equal(
        atl_xml_write(atl_xml_child(send_on(domain), "commandline"), &arena),
        "<qemu:commandline><qemu:arg value='-incoming'/><qemu:arg value='defer'/></qemu:commandline>");
    assert_null(atl_xml_find(atl_xml_of(compute_memory_domain(domain, &arena), &arena), NULL, "arg"));
}

static void saved_memory_gets_the_sockets_firmware_and_ports_of_this_node(void **text)
{
    struct atl_xml *domain = atl_xml_of(*text, &arena);
    compute_move_set_run_dir(domain, "/run/b/qemu/100", &arena);
    compute_domain_move_firmware(domain, "/a&b/OVMF_CODE.fd");
    compute_domain_move_firmware(domain, "/a/CODE.fd");
    compute_domain_move_firmware(domain, NULL);
    compute_domain_drop_bridges(domain, &arena);
    domain = send_on(domain);
    assert_string_equal(atl_xml_find(domain, NULL, "nvram")->text, "/run/b/qemu/100/efivars.fd");
    assert_string_equal(atl_xml_find(domain, NULL, "loader")->text, "/a&b/OVMF_CODE.fd");
    assert_true(atl_xml_has(compute_domain_device(domain, "net0"), "type", "ethernet"));
    assert_null(atl_xml_child(compute_domain_device(domain, "net0"), "source"));
}

static void own_arguments_of_a_guest_stay(void **)
{
    struct atl_xml *domain =
        atl_xml_of("<domain xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'><qemu:commandline>"
                   "<qemu:arg value='a&#10;b'/></qemu:commandline></domain>",
                   &arena);
    compute_move_domain(domain, NULL, 0, &arena);
    assert_string_equal(atl_xml_write(domain, &arena),
                        "<domain xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'><qemu:commandline>"
                        "<qemu:arg value='a&#10;b'/><qemu:arg value='-incoming'/><qemu:arg "
                        "value='defer'/></qemu:commandline></domain>");
}

static void a_package_is_missing_only_if_the_domain_needs_it(void **text)
{
    const struct atl_xml *spice = atl_xml_of(*text, &arena);
    const struct atl_xml *folder = atl_xml_of("<domain><driver type='virtiofs'/></domain>", &arena);
    const struct atl_xml *plain = atl_xml_of("<c><value>vnc</value><value>vga</value></c>", &arena);
    const struct atl_xml *full = atl_xml_of("<c><value>spice</value><value>qxl</value></c>", &arena);
    assert_non_null(strstr(compute_domain_missing_package(spice, plain, true), "qemu-system-modules-spice"));
    assert_non_null(strstr(compute_domain_missing_package(folder, plain, false), "package virtiofsd"));
    assert_null(compute_domain_missing_package(spice, full, false));
    assert_null(compute_domain_missing_package(spice, NULL, false));
    assert_null(compute_domain_missing_package(folder, plain, true));
}

#define IN_BOTH_SPELLINGS(test)                                                                              \
    cmocka_unit_test_prestate(test, as_libvirt_writes), cmocka_unit_test_prestate(test, as_others_write)

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_BOTH_SPELLINGS(devices_and_sizes_are_found),
        IN_BOTH_SPELLINGS(volumes_and_layers_are_found),
        IN_BOTH_SPELLINGS(a_disk_gets_the_volume_of_this_node),
        IN_BOTH_SPELLINGS(the_target_of_a_migration_gets_its_own_paths_and_waits),
        IN_BOTH_SPELLINGS(saved_memory_gets_the_sockets_firmware_and_ports_of_this_node),
        IN_BOTH_SPELLINGS(a_package_is_missing_only_if_the_domain_needs_it),
        cmocka_unit_test(own_arguments_of_a_guest_stay),
    };
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    atl_arena_done(&arena);
    return failed;
}
