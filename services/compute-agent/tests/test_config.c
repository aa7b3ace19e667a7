/* VM configuration files: round trip, digest, validation and defaults. */
#include "atl_test.h"

#include "atoll/backup/v1/image.msg.h"
#include "core/vm/backup.h"
#include "core/vm/config.h"
#include "core/vm/domxml.h"

struct fixture {
    struct atl_arena arena;
    struct compute_file file;
};

static struct fixture *load(const char *text)
{
    static struct fixture fixture;
    struct atl_error err = {0};
    atl_arena_done(&fixture.arena);
    fixture = (struct fixture){0};
    assert_atl_ok(compute_file_read(text, strlen(text), &fixture.arena, &fixture.file, &err), &err);
    return &fixture;
}

static void unknown_lines_survive_a_round_trip(void **)
{
    const char *text =
        "#a note\ncores: 2\nname: web\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0\nx-future: 1\n"
        "\n[PENDING]\ndelete: net0\nmemory: 4096\nx-waits: 1\n\n[snap1]\ncores: 1\n";
    struct fixture *f = load(text);
    assert_string_equal(f->file.pending_delete, "net0");
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    compute_file_write(&f->file, &out);
    static const char *const parts[] = {"#a note\n",    "cores: 2\n",     "x-future: 1\n",  "[PENDING]\n",
                                        "x-waits: 1\n", "delete: net0\n", "memory: 4096\n", "[snap1]\n"};
    for (size_t i = 0; i < ATL_COUNT(parts); i++)
        if (strstr(out.data, parts[i]) == NULL)
            fail_msg("'%s' is lost: %s", parts[i], out.data);
    ATL_BUF_AT_EXIT struct atl_buf again = {0};
    char *first = atl_strdup(out.data);
    f = load(first);
    compute_file_write(&f->file, &again);
    assert_string_equal(again.data, first);
    free(first);
}

static void pending_changes_show_in_the_next_configuration(void **)
{
    struct fixture *f = load("cores: 2\nmemory: 1024\n\n[PENDING]\ndelete: cores\nmemory: 2048\n");
    const Atoll__Qemu__V1__Config *next = compute_config_next(&f->file, &f->arena);
    assert_false(next->has_cores);
    assert_int_equal(next->memory->current, 2048);
    assert_int_equal(f->file.main->config->memory->current, 1024);
    assert_int_equal(f->file.main->config->cores, 2);
}

static void digest_is_sha1_of_the_text(void **)
{
    char digest[ATL_DIGEST_SIZE];
    atl_digest("abc", 3, digest);
    assert_string_equal(digest, "a9993e364706816aba3e25717850c26c9cd0d89d");
}

static void lists_keep_each_name_once(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *list = compute_list_add("", "net1", &arena);
    list = compute_list_add(list, "net10", &arena);
    list = compute_list_add(list, "net1", &arena);
    assert_string_equal(list, "net1,net10");
    assert_false(compute_list_has(list, "net"));
    assert_string_equal(compute_list_remove(list, "net1", &arena), "net10");
    assert_string_equal(compute_list_remove("", "net1", &arena), "");
}

/* The expected field and a fragment of the error message. */
static const struct bad_case {
    const char *text;
    const char *field;
    const char *part;
} bad_cases[] = {
    {"ide0: local:1,iothread=1\n", "ide0", "iothread"},
    {"sata0: local:1,ro=1\n", "sata0", "'ro'"},
    {"virtio0: local:1,ssd=1\n", "virtio0", "ssd"},
    {"virtio0: none,media=cdrom\n", "virtio0", "cdrom"},
    {"ide0: local:1,product=x\n", "ide0", "product"},
    {"scsi0: local:1,model=x\n", "scsi0", "model"},
    {"scsi0: local:1,aio=native,cache=writeback\n", "scsi0", "aio=native"},
    {"scsi0: local:1,mbps=1,mbps_rd=1\n", "scsi0", "cannot be combined"},
    {"scsi0: local:1,iops=1,iops_wr=1\n", "scsi0", "cannot be combined"},
    {"scsi0: local:0\n", "scsi0", "larger than 0"},
    {"scsi0: local:8,import-from=local:import/x.qcow2\n", "scsi0", "size 0"},
    {"scsi0: none\n", "scsi0", "CD drives"},
    {"ide2: local:8,media=cdrom\n", "ide2", "not a new volume"},
    {"ide2: local:cloudinit\nide3: local:cloudinit\n", "ide3", "only one cloud-init"},
    {"net0: virtio=BC:24:11:00:00:01,bridge=vmbr0,mtu=500\n", "net0", "576"},
    {"net0: virtio=01:24:11:00:00:01,bridge=vmbr0\n", "net0", "multicast"},
    {"memory: 512\nballoon: 513\n", "balloon", "512"},
    {"cores: 2\nvcpus: 3\n", "vcpus", "sockets times cores (2)"},
    {"cores: 5000\n", "cores", "4096"},
    {"scsi0: local:1,serial=a%3Cb\n", "scsi0", "serial number"},
    {"arch: aarch64\nide2: none,media=cdrom\n", "ide2", "no IDE bus"},
    {"arch: aarch64\nmachine: q35\n", "machine", "the type virt"},
    {"net0: e1000=BC:24:11:00:00:01,host-tunnel=1\n", "net0", "requires the model virtio"},
    {"agent: 1,type=isa\narch: aarch64\n", "agent", "no ISA bus"},
    {"agent: 1,type=isa\nserial0: socket\nserial1: socket\nserial2: socket\nserial3: socket\n", "agent",
     "needs a free port"},
    {"amd-sev: snp\nbios: ovmf\nefidisk0: local:1\n", "efidisk0", "keeps no EFI variables"},
    {"memory: 512\nnuma: 1\nnuma0: cpus=0,memory=100\n", "numa", "add up"},
};

static void faults_are_named_with_their_parameter(void **)
{
    for (size_t i = 0; i < ATL_COUNT(bad_cases); i++) {
        struct fixture *f = load(bad_cases[i].text);
        struct atl_errors errors = {0};
        if (compute_config_check(f->file.main->config, &errors) != ATL_E_INVALID)
            fail_msg("taken: %s", bad_cases[i].text);
        assert_string_equal(errors.items[0].field, bad_cases[i].field);
        if (strstr(errors.items[0].text, bad_cases[i].part) == NULL)
            fail_msg("%s: '%s' lacks '%s'", bad_cases[i].text, errors.items[0].text, bad_cases[i].part);
    }
}

static void usual_configurations_have_no_fault(void **)
{
    static const char *const good[] = {
        "",
        "scsi0: local:32,iothread=1,discard=on,ssd=1\nide2: none,media=cdrom\nboot: order=scsi0;ide2\n",
        "scsi0: local:0,import-from=local:import/x.qcow2\nide2: local:cloudinit\n",
        "virtio0: local:1,mbps_rd=1,mbps_wr=2\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0,mtu=1\n",
    };
    for (size_t i = 0; i < ATL_COUNT(good); i++) {
        struct fixture *f = load(good[i]);
        struct atl_errors errors = {0};
        if (compute_config_check(f->file.main->config, &errors) != ATL_OK)
            fail_msg("%s: %s %s", good[i], errors.items[0].field, errors.items[0].text);
    }
}

static void new_guest_gets_addresses_ids_and_boot_order(void **)
{
    uint8_t random[COMPUTE_DEFAULTS_RANDOM];
    for (size_t i = 0; i < sizeof random; i++)
        random[i] = (uint8_t)i;
    struct fixture *f = load("scsi1: local:a.raw\nide2: none,media=cdrom\nnet2: virtio,bridge=vmbr0\n"
                             "net0: virtio=bc:24:11:aa:bb:cc,bridge=vmbr0\n");
    const struct compute_defaults defaults = {
        .random = random, .now = 1795222989, .mac_prefix = "BC:24:11", .qemu_version = "7.2.22"};
    compute_fill_defaults(&f->file, &defaults);
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    compute_file_write(&f->file, &out);
    static const char *const parts[] = {
        "boot: order=scsi1;ide2;net0\n",
        "net0: virtio=BC:24:11:AA:BB:CC,bridge=vmbr0\n",
        "net2: virtio=BC:24:11:06:07:08,bridge=vmbr0\n",
        "meta: creation-qemu=7.2.22,ctime=1795222989\n",
        "smbios1: uuid=60616263-6465-4667-a869-6a6b6c6d6e6f\n",
        "vmgenid: 70717273-7475-4677-b879-7a7b7c7d7e7f\n",
    };
    for (size_t i = 0; i < ATL_COUNT(parts); i++)
        if (strstr(out.data, parts[i]) == NULL)
            fail_msg("no '%s' in: %s", parts[i], out.data);
}

static void the_default_order_and_an_empty_one_reach_the_system_disk(void **)
{
    static const char *const defaults[][2] = {
        {"sata0: local:a.raw\nscsi0: local:b.raw\n", "scsi0"},
        {"sata0: local:a.raw\nvirtio1: local:b.raw\nide0: local:cloudinit,media=cdrom\n", "virtio1;ide0"},
        {"ide0: local:cloudinit,media=cdrom\nide2: none,media=cdrom\n", "ide0;ide2"}};
    for (size_t i = 0; i < ATL_COUNT(defaults); i++) {
        struct fixture *f = load(defaults[i][0]);
        assert_string_equal(compute_boot_default(f->file.main->config, f->file.arena), defaults[i][1]);
    }
    const char *names[COMPUTE_BOOT_MAX];
    struct fixture *f = load("boot: order=\nscsi0: local:a.raw\n");
    assert_int_equal(compute_boot_order(f->file.main->config, f->file.arena, names), 0);
    f = load("boot: order=\nscsi0: local:a.raw\nide2: local:iso/a.iso,media=cdrom\n");
    assert_int_equal(compute_boot_order(f->file.main->config, f->file.arena, names), 2);
    assert_string_equal(names[0], "scsi0");
    assert_string_equal(names[1], "ide2");
}

static void other_prefixes_are_kept_and_never_multicast(void **)
{
    uint8_t random[96] = {1, 2, 3};
    struct fixture *f = load("net0: virtio,bridge=vmbr0\n");
    compute_fill_macs(f->file.main->config, random, "03:11", &f->arena);
    assert_string_equal(f->file.main->config->net[0]->value->macaddr, "02:11:11:01:02:03");
}

static void requests_for_new_volumes_are_parsed(void **)
{
    static const struct {
        const char *text;
        bool is_new;
        uint64_t bytes;
        bool cloudinit;
    } rows[] = {{"scsi0: local:32\n", true, UINT64_C(32) << 30, false},
                {"scsi0: local:0.5\n", true, UINT64_C(512) << 20, false},
                {"scsi0: local:cloudinit\n", true, 0, true},
                {"scsi0: local:vm-100-disk-0\n", false, 0, false},
                {"scsi0: local:100/vm-100-disk-0.qcow2\n", false, 0, false},
                {"scsi0: /dev/sda\n", false, 0, false},
                {"scsi0: none,media=cdrom\n", false, 0, false}};
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        struct fixture *f = load(rows[i].text);
        struct compute_new_volume volume = {0};
        assert_int_equal(compute_drive_is_new(f->file.main->config->scsi[0]->value, &volume), rows[i].is_new);
        assert_int_equal(volume.size_bytes, rows[i].bytes);
        assert_int_equal(volume.cloudinit, rows[i].cloudinit);
    }
}

static void only_backups_of_earlier_builds_keep_the_automatic_layout(void **)
{
    static const struct {
        const char *config;
        bool is_fixed;
    } rows[] = {{"meta: creation-qemu=7.2.22,ctime=1\n", false},
                {"meta: creation-qemu=10.0.6,ctime=1\n", false},
                {"meta: creation-qemu=7.2.0,ctime=1\n", true},
                {"meta: creation-qemu=9.2.0,ctime=1\n", true},
                {"cores: 2\n", true},
                {"pci-layout: automatic\n", false},
                {"meta: creation-qemu=7.2.22,ctime=1\npci-layout: fixed\n", true}};
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        auto contents = pb_backup_image_contents();
        const struct compute_restore_input input = {.contents = &contents, .vmid = 100};
        struct compute_restore_plan plan;
        contents.config = atl_arena_strdup(&arena, rows[i].config);
        assert_int_equal(compute_restore_plan(&input, &arena, &plan, NULL), ATL_OK);
        assert_int_equal(compute_has_fixed_pci(plan.config), rows[i].is_fixed);
    }
}

static void an_unknown_property_costs_only_itself(void **)
{
    const char *text =
        "net0: virtio=BC:24:11:00:00:01,bridge=vmbr0,novelty=1\nmeta: creation-qemu=10.1.2,novelty=7\n"
        "net1: virtio=BC:24:11:00:00:02,bridge=vmbr0,tagg=30\n";
    struct fixture *f = load(text);
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    assert_non_null(f->file.main->state->meta);
    assert_string_equal(f->file.main->state->meta->creation_qemu, "10.1.2");
    assert_int_equal(f->file.main->config->n_net, 1); /* net1 would be on the wrong VLAN */
    compute_file_write(&f->file, &out);
    assert_string_equal(out.data, text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unknown_lines_survive_a_round_trip),
        cmocka_unit_test(pending_changes_show_in_the_next_configuration),
        cmocka_unit_test(digest_is_sha1_of_the_text),
        cmocka_unit_test(lists_keep_each_name_once),
        cmocka_unit_test(faults_are_named_with_their_parameter),
        cmocka_unit_test(usual_configurations_have_no_fault),
        cmocka_unit_test(new_guest_gets_addresses_ids_and_boot_order),
        cmocka_unit_test(the_default_order_and_an_empty_one_reach_the_system_disk),
        cmocka_unit_test(other_prefixes_are_kept_and_never_multicast),
        cmocka_unit_test(requests_for_new_volumes_are_parsed),
        cmocka_unit_test(only_backups_of_earlier_builds_keep_the_automatic_layout),
        cmocka_unit_test(an_unknown_property_costs_only_itself),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
