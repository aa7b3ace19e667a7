/* VM migration: volume plans, obstacles, ownership and the domain on the target. */
#include "atl_test.h"

#include "atoll/qemu/v1/migrate.msg.h"
#include "core/migration/move_owner.h"
#include "core/migration/nodes.h"
#include "core/migration/vm.h"

/* --- plans and checks --- */

struct plan_case {
    const char *name;
    const char *file;
    bool running, online, with_local, force;
    const char *storages;
    const char *source_accel;
    const char *target; /* "no-quorum", "runs", "old", "no-bridge", "no-storage", "full"; or "" */
    const char *moves;  /* "scsi0 copied local;..." */
    const char *errors; /* "field,field" */
};

#define SHARED_DISK "scsi0: pool:100/vm-100-disk-0.qcow2,size=1G\n"
#define LOCAL_DISK  "scsi0: local:100/vm-100-disk-0.qcow2,size=1G\n"

static const struct plan_case cases[] = {
    {"nothing to move", "memory: 512\n", false, false, false, false, NULL, "tcg", "", "", ""},
    {"a shared disk stays where it is", SHARED_DISK, false, false, false, false, NULL, "tcg", "",
     "scsi0 shared pool;", ""},
    {"a local disk is copied", LOCAL_DISK, false, false, false, false, NULL, "tcg", "", "scsi0 copied local;",
     ""},
    {"and mirrored while it runs", LOCAL_DISK, true, true, true, false, NULL, "tcg", "",
     "scsi0 mirrored local;", ""},
    {"which has to be asked for", LOCAL_DISK, true, true, false, false, NULL, "tcg", "",
     "scsi0 shared local;", "with-local-disks"},
    {"a guest that runs needs online", SHARED_DISK, true, false, false, false, NULL, "tcg", "",
     "scsi0 shared pool;", "online"},
    {"to another storage", LOCAL_DISK, false, false, false, false, "other", "tcg", "", "scsi0 copied other;",
     ""},
    {"1 is the same storage", LOCAL_DISK, false, false, false, false, "1", "tcg", "", "scsi0 copied local;",
     ""},
    {"by pairs", LOCAL_DISK "scsi1: slow:100/vm-100-disk-1.raw,size=1G\n", false, false, false, false,
     "slow:pool,local:other", "tcg", "", "scsi0 copied other;scsi1 copied pool;", ""},
    {"pairs, and one for the rest", LOCAL_DISK "scsi1: slow:100/vm-100-disk-1.raw,size=1G\n", false, false,
     false, false, "slow:pool,other", "tcg", "", "scsi0 copied other;scsi1 copied pool;", ""},
    {"two for the rest", "memory: 512\n", false, false, false, false, "a1,b1", "tcg", "", "",
     "targetstorage"},
    {"a shared disk is not mapped", SHARED_DISK, false, false, false, false, "other", "tcg", "",
     "scsi0 shared pool;", ""},
    {"cloud-init is made anew", "ide2: local:100/vm-100-cloudinit.raw,media=cdrom\n", true, true, true, false,
     NULL, "tcg", "", "ide2 made anew local;", ""},
    {"a local medium has to be ejected", "ide2: local:iso/a.iso,media=cdrom\n", false, false, false, false,
     NULL, "tcg", "", "ide2 shared local;", "ide2"},
    {"an empty drive is nothing", "ide2: none,media=cdrom\n", false, false, false, false, NULL, "tcg", "", "",
     ""},
    {"a file of the host", "scsi0: /dev/sdb\n", false, false, false, false, NULL, "tcg", "",
     "scsi0 shared -;", "scsi0"},
    {"that all nodes have, as the operator says", "scsi0: /dev/sdb,shared=1\n", false, false, false, false,
     NULL, "tcg", "", "scsi0 shared -;", ""},
    {"an unused disk comes along", "unused0: local:100/vm-100-disk-3.raw\n", false, false, false, false, NULL,
     "tcg", "", "unused0 copied local;", ""},
    {"a device of the host", "hostpci0: 0000:01:00.0\nusb1: host=1234:5678\nserial0: /dev/ttyS0\n", false,
     false, false, false, NULL, "tcg", "", "", "hostpci0,usb1,serial0"},
    {"is passed over by force", "hostpci0: 0000:01:00.0\n", false, false, false, true, NULL, "tcg", "", "",
     ""},
    {"but not while it runs", "hostpci0: 0000:01:00.0\n", true, true, false, true, NULL, "tcg", "", "",
     "hostpci0"},
    {"mapped devices move when it is off", "hostpci0: mapping=gpu\n", false, false, false, false, NULL, "tcg",
     "", "", ""},
    {"and only then", "hostpci0: mapping=gpu\n", true, true, false, false, NULL, "tcg", "", "", "hostpci0"},
    {"snapshots and a mirrored disk", LOCAL_DISK "\n[snap1]\nmemory: 512\n", true, true, true, false, NULL,
     "tcg", "", "scsi0 mirrored local;", "with-local-disks"},
    {"snapshots and a copied disk", LOCAL_DISK "\n[snap1]\nmemory: 512\n", false, false, false, false, NULL,
     "tcg", "", "scsi0 copied local;", ""},
    {"the memory of a snapshot", LOCAL_DISK "\n[snap1]\nvmstate: local:100/vm-100-state-snap1.raw\n", false,
     false, false, false, NULL, "tcg", "", "scsi0 copied local;snapshot snap1 copied local;", ""},
    {"needs the disks at their paths", LOCAL_DISK "\n[snap1]\nvmstate: local:100/vm-100-state-snap1.raw\n",
     false, false, false, false, "other", "tcg", "", "scsi0 copied other;snapshot snap1 copied other;",
     "targetstorage"},
    {"no quorum there", SHARED_DISK, false, false, false, false, NULL, "tcg", "no-quorum",
     "scsi0 shared pool;", "target"},
    {"one of that id runs there", SHARED_DISK, false, false, false, false, NULL, "tcg", "runs",
     "scsi0 shared pool;", "vmid"},
    {"another accelerator", SHARED_DISK, true, true, false, false, NULL, "kvm", "", "scsi0 shared pool;",
     "kvm"},
    {"which does not matter when it is off", SHARED_DISK, false, false, false, false, NULL, "kvm", "",
     "scsi0 shared pool;", ""},
    {"an older QEMU", SHARED_DISK, true, true, false, false, NULL, "tcg", "old", "scsi0 shared pool;",
     "machine"},
    {"a local volume of another id", "scsi1: local:9999/vm-9999-pvc-1.raw\n", true, true, true, false, NULL,
     "tcg", "", "scsi1 shared local;", "scsi1"},
    {"also when it is off", "scsi1: local:vm-9999-pvc-1\n", false, false, false, true, NULL, "tcg", "",
     "scsi1 shared local;", "scsi1"},
    {"but not on a shared storage", "scsi1: pool:9999/vm-9999-pvc-1.raw\n", true, true, true, false, NULL,
     "tcg", "", "scsi1 shared pool;", ""},
    {"a linked clone is its own", "scsi0: local:90/base-90-disk-0.qcow2/100/vm-100-disk-0.qcow2\n", false,
     false, false, false, NULL, "tcg", "", "scsi0 copied local;", ""},
    {"no such bridge", "net0: virtio=BC:24:11:00:00:01,bridge=vmbr7\n", false, false, false, false, NULL,
     "tcg", "no-bridge", "", "net0"},
    {"no such storage", SHARED_DISK, false, false, false, false, NULL, "tcg", "no-storage",
     "scsi0 shared pool;", "scsi0"},
    {"no space", LOCAL_DISK, false, false, false, false, NULL, "tcg", "full", "scsi0 copied local;",
     "targetstorage"},
    {"all that is wrong at once", LOCAL_DISK "hostpci0: 0000:01:00.0\n", true, false, true, false, NULL,
     "kvm", "no-quorum", "scsi0 mirrored local;", "online,target,hostpci0,kvm"},
};

static bool has_target(const struct plan_case *one, const char *target)
{
    return strcmp(one->target, target) == 0;
}

static void fill_input(const struct plan_case *one, struct compute_move_input *input,
                       struct compute_move_storage *storages)
{
    static const char *const bridges[] = {"vmbr7", NULL};
    static const char *const formats[] = {"raw", "qcow2", NULL};
    static const char *const names[] = {"local", "other", "pool", "slow"};
    for (size_t i = 0; i < 8; i++)
        storages[i] = (struct compute_move_storage){.storage = names[i % 4],
                                                    .content = i < 4 ? "images" : "iso",
                                                    .usable = !has_target(one, "no-storage"),
                                                    .reason = "it is away",
                                                    .formats = formats,
                                                    .avail_bytes = has_target(one, "full") ? 1 << 20 : 0};
    for (size_t i = 0; i < input->volume_count; i++) {
        input->volumes[i].shared =
            input->volumes[i].storage != NULL && strcmp(input->volumes[i].storage, "pool") == 0;
        input->volumes[i].format = "qcow2";
        input->volumes[i].size_bytes = input->volumes[i].declared_size;
    }
    input->source = (struct compute_move_node){.accel = one->source_accel, .qemu_version = "7.2.10"};
    input->target =
        (struct compute_move_node){.accel = "tcg", .qemu_version = has_target(one, "old") ? "7.2.9" : "7.10"};
    input->missing_bridges = has_target(one, "no-bridge") ? bridges : NULL;
    input->target_storages = storages;
    input->target_storage_count = 8;
    input->runs_on_target = has_target(one, "runs");
    input->no_quorum = has_target(one, "no-quorum");
}

static void plans_list_volumes_and_obstacles(void **)
{
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const struct plan_case *one = &cases[i];
        struct compute_file file;
        struct compute_move_storage storages[8];
        struct atl_errors errors = {0};
        char moves[256] = "";
        char fields[256] = "";
        print_message("%s\n", one->name);
        assert_int_equal(compute_file_read(one->file, strlen(one->file), &arena, &file, NULL), ATL_OK);
        struct compute_move_input input = {.vmid = 100,
                                           .file = &file,
                                           .running = one->running,
                                           .online = one->online,
                                           .force = one->force,
                                           .with_local_disks = one->with_local,
                                           .storages = one->storages};
        input.volumes = compute_move_volumes(&file, &arena, &input.volume_count);
        fill_input(one, &input, storages);
        compute_move_plan(&input, &arena, &errors);
        compute_move_check(&input, &errors);
        for (size_t k = 0; k < input.volume_count; k++)
            (void)snprintf(moves + strlen(moves), sizeof moves - strlen(moves), "%s %s %s;",
                           input.volumes[k].name, compute_move_to_text(input.volumes[k].move),
                           input.volumes[k].to_storage != NULL ? input.volumes[k].to_storage : "-");
        for (size_t k = 0; k < errors.count; k++)
            (void)snprintf(fields + strlen(fields), sizeof fields - strlen(fields), "%s%s", k > 0 ? "," : "",
                           errors.items[k].field);
        assert_string_equal(moves, one->moves);
        assert_string_equal(fields, one->errors);
    }
}

/* --- processors --- */

/* Reads "FEATURE,FEATURE". Only the host's model has a vendor and bits. */
static Atoll__Qemu__V1__Processor *build_processor(const char *features, const char *vendor, uint32_t bits,
                                                   struct atl_arena *arena)
{
    auto processor = pb_qemu_processor_new(arena);
    size_t capacity = 0;
    for (char *rest = atl_arena_strdup(arena, features); rest != NULL;)
        pb_qemu_processor_add_feature(processor, arena, &capacity, strsep(&rest, ","));
    pb_qemu_processor_copy_vendor(processor, arena, vendor);
    pb_qemu_processor_set_address_bits(processor, bits);
    pb_qemu_processor_set_uses_kvm(processor, true);
    return processor;
}

/* Returns the obstacle, or "". */
static const char *check_processors(const Atoll__Qemu__V1__Processor *guest,
                                    const Atoll__Qemu__V1__Processor *offer, struct atl_arena *arena)
{
    struct compute_file file;
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    compute_file_new(arena, &file);
    const struct compute_move_input input = {.vmid = 100,
                                             .file = &file,
                                             .running = true,
                                             .online = true,
                                             .source = {.accel = "kvm", .cpu = guest},
                                             .target = {.accel = "kvm", .cpu = offer}};
    compute_move_check(&input, errors);
    return errors->count > 0 ? errors->items[0].text : "";
}

static void processors_are_compared_by_what_the_guest_has(void **)
{
    static const struct {
        const char *features, *vendor;
        uint32_t bits;
        const char *obstacle;
    } targets[] = {
        {"aes,avx,avx2", "GenuineIntel", 46, ""},
        {"avx2,amx-tile,avx,aes", "GenuineIntel", 52, ""},
        {"aes,avx512f", "GenuineIntel", 46,
         "the processor of the target lacks features that the guest has: avx, avx2"},
        {"aes,avx,avx2", "GenuineIntel", 39,
         "the processor of the target has addresses of 39 bits, but the guest has 46"},
        {"aes,avx,avx2", "AuthenticAMD", 48,
         "the processor of the target is from the vendor AuthenticAMD, but the guest runs on GenuineIntel"},
    };
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Qemu__V1__Processor *host = build_processor("aes,avx,avx2", "GenuineIntel", 46, &arena);
    const Atoll__Qemu__V1__Processor *named = build_processor("aes", NULL, 0, &arena);
    for (size_t i = 0; i < ATL_COUNT(targets); i++) {
        const Atoll__Qemu__V1__Processor *offer =
            build_processor(targets[i].features, targets[i].vendor, targets[i].bits, &arena);
        assert_string_equal(check_processors(host, offer, &arena), targets[i].obstacle);
        assert_string_equal(check_processors(named, offer, &arena), "");
    }
}

static void a_feature_cannot_carry_an_option_of_qemu(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_int_equal(compute_processor_check(build_processor("sse4.1,lahf-lm", NULL, 0, &arena), NULL),
                     ATL_OK);
    assert_int_equal(compute_processor_check(build_processor("aes,level=1", NULL, 0, &arena), NULL),
                     ATL_E_INVALID);
    assert_int_equal(compute_processor_check(build_processor("", NULL, 0, &arena), NULL), ATL_E_INVALID);
}

static void a_moved_volume_has_its_new_name_everywhere(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    static const char before[] = "scsi0: local:100/a.qcow2,discard=on\nunused0: local:100/b.raw\n"
                                 "\n[PENDING]\nscsi1: local:100/b.raw\n\n[snap]\nscsi0: local:100/a.qcow2\n";
    struct compute_file file;
    assert_int_equal(compute_file_read(before, strlen(before), &arena, &file, NULL), ATL_OK);
    const struct compute_move_name names[] = {{"local:100/a.qcow2", "other:100/c.qcow2"},
                                              {"local:100/b.raw", "other:100/d.raw"},
                                              {"other:100/d.raw", "other:100/renamed-twice.raw"},
                                              {0}};
    compute_move_rename(&file, names);
    compute_file_write(&file, &out);
    assert_string_equal(out.data,
                        "scsi0: other:100/c.qcow2,discard=on\nunused0: other:100/d.raw\n"
                        "\n[PENDING]\nscsi1: other:100/d.raw\n\n[snap]\nscsi0: other:100/c.qcow2\n");
}

/* --- ownership --- */

/*
 * Models both workers with events in any order and one file in the tree. A node may run the guest only if its
 * verdict names it as the owner.
 */
static void the_tree_decides_once(void **)
{
    assert_int_equal(compute_move_choose_owner(COMPUTE_FILE_LOCKED, false), COMPUTE_MOVE_OPEN);
    assert_int_equal(compute_move_choose_owner(COMPUTE_FILE_LOCKED, true), COMPUTE_MOVE_OPEN);
    assert_int_equal(compute_move_choose_owner(COMPUTE_FILE_FREE, false), COMPUTE_MOVE_SOURCE);
    assert_int_equal(compute_move_choose_owner(COMPUTE_FILE_FREE, true), COMPUTE_MOVE_SOURCE);
    assert_int_equal(compute_move_choose_owner(COMPUTE_FILE_ABSENT, true), COMPUTE_MOVE_TARGET);
    assert_int_equal(compute_move_choose_owner(COMPUTE_FILE_ABSENT, false), COMPUTE_MOVE_SOURCE);
    enum { HAND_OVER, REWRITE_BY_SOURCE, REWRITE_BY_TARGET, UNLOCK, EVENTS };
    for (unsigned int order = 0; order < EVENTS * EVENTS * EVENTS * EVENTS; order++) {
        enum compute_move_file source = COMPUTE_FILE_LOCKED;
        unsigned int revision = 1; /* compared by the handover */
        bool at_target = false;
        bool fenced = false;
        unsigned int rest = order;
        for (unsigned int step = 0; step < EVENTS; step++, rest /= EVENTS) {
            unsigned int event = rest % EVENTS;
            if (event == HAND_OVER && source == COMPUTE_FILE_LOCKED && revision == 1) {
                source = COMPUTE_FILE_ABSENT;
                at_target = true;
                assert_false(fenced); /* no earlier verdict chose the source */
            } else if (event == UNLOCK && source == COMPUTE_FILE_LOCKED && fenced) {
                source = COMPUTE_FILE_FREE;
                revision++;
            } else if (event != UNLOCK && event != HAND_OVER &&
                       compute_move_choose_owner(source, at_target) == COMPUTE_MOVE_OPEN) {
                revision++;
                fenced = true;
            }
        }
        if (fenced)
            assert_int_not_equal(compute_move_choose_owner(source, at_target), COMPUTE_MOVE_TARGET);
        if (at_target)
            assert_int_equal(compute_move_choose_owner(source, at_target), COMPUTE_MOVE_TARGET);
    }
}

/* --- its domain --- */

/* --- downtime and bandwidth --- */

static void a_busy_guest_gets_more_downtime(void **)
{
    assert_int_equal(compute_move_downtime(100, 0), 100);
    assert_int_equal(compute_move_downtime(100, 8), 100);
    assert_int_equal(compute_move_downtime(100, 9), 200);
    assert_int_equal(compute_move_downtime(100, 12), 400);
    assert_int_equal(compute_move_downtime(100, 1000), 2000);
    assert_int_equal(compute_move_downtime(5000, 1000), 5000);
}

static void the_least_limit_holds(void **)
{
    static const char datacenter[] =
        "keyboard: de\nbwlimit: clone=5,migration=2048,default=7\nmigration: secure\n";
    assert_int_equal(compute_move_limit(false, 0, 0, NULL), 0);
    assert_int_equal(compute_move_limit(true, 1024, 0, NULL), 1 << 20);
    assert_int_equal(compute_move_limit(false, 0, 0, datacenter), 2 << 20);
    assert_int_equal(compute_move_limit(true, 0, 0, datacenter), 0);
    assert_int_equal(compute_move_limit(true, 4096, 1, datacenter), 1 << 20);
    assert_int_equal(compute_move_limit(false, 0, 0, "bwlimit: default=1\n"), 1024);
}

/* --- nodes --- */

static void nodes_need_all_storages(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const char storages[] =
        "dir: local\n\tpath /srv\n\tcontent images\n\n"
        "dir: pool\n\tpath /mnt\n\tcontent images\n\tshared 1\n\tnodes n1,n2\n\n"
        "nfs: share\n\tpath /net\n\tserver s\n\texport /e\n\tcontent images\n\tdisable\n";
    static const char text[] = "scsi0: pool:100/a.raw\nscsi1: local:100/b.raw\n";
    struct compute_file file;
    size_t count = 0;
    size_t config_count = 0;
    assert_int_equal(compute_file_read(text, strlen(text), &arena, &file, NULL), ATL_OK);
    const struct compute_move_volume *volumes = compute_move_volumes(&file, &arena, &count);
    const struct compute_move_storage_config *configs =
        compute_move_storage_configs(storages, &arena, &config_count);
    assert_int_equal(config_count, 3);
    assert_true(compute_move_shared(configs, config_count, "pool"));
    assert_true(compute_move_shared(configs, config_count, "share"));
    assert_false(compute_move_shared(configs, config_count, "local"));
    assert_false(compute_move_shared(configs, config_count, "unknown"));
    assert_null(compute_move_unavailable(volumes, count, configs, config_count, "n2", &arena)[0]);
    const char **missing = compute_move_unavailable(volumes, count, configs, config_count, "n3", &arena);
    assert_string_equal(missing[0], "pool");
    assert_null(missing[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plans_list_volumes_and_obstacles),
        cmocka_unit_test(a_moved_volume_has_its_new_name_everywhere),
        cmocka_unit_test(processors_are_compared_by_what_the_guest_has),
        cmocka_unit_test(a_feature_cannot_carry_an_option_of_qemu),
        cmocka_unit_test(the_tree_decides_once),
        cmocka_unit_test(a_busy_guest_gets_more_downtime),
        cmocka_unit_test(the_least_limit_holds),
        cmocka_unit_test(nodes_need_all_storages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
