/* VM updates: immediate and pending changes, hotplug actions and freed volumes. */
#include "atl_test.h"

#include "core/vm/config.h"
#include "core/vm/update.h"
#include "io/xml_read.h"

struct step {
    const char *name;
    const char *before; /* the guest's file */
    const char *set;    /* in guest file syntax, or NULL */
    const char *remove;
    const char *revert;
    bool running;
    bool force;
    const char *after; /* the expected file */
    const char *hot;   /* "add net net1;..." */
    const char *freed; /* "a b" */
};

#define UNMOVED "boot: order=ide2;ide0\nide0: local:100/a.raw\nide2: none,media=cdrom\n"
#define MOVE    "\n[PENDING]\nboot: order=ide2;sata1\nsata1: local:100/a.raw\ndelete: ide0\n"

static const struct step steps[] = {
    {"plain change of a stopped guest", "memory: 512\n", "memory: 1024\ncores: 2\n", NULL, NULL, false, false,
     "cores: 2\nmemory: 1024\n", "", ""},
    {"change of a running guest waits", "memory: 512\n", "memory: 1024\n", NULL, NULL, true, false,
     "memory: 512\n\n[PENDING]\nmemory: 1024\n", "", ""},
    {"the same value waits for nothing", "memory: 512\n\n[PENDING]\nmemory: 1024\n", "memory: 512\n", NULL,
     NULL, true, false, "memory: 512\n", "", ""},
    {"what the engine never sees takes effect at once", "memory: 512\n", "description: hi\nonboot: 1\n", NULL,
     NULL, true, false, "#hi\nmemory: 512\nonboot: 1\n", "", ""},
    {"removal of a running guest's setting waits", "cores: 2\nmemory: 512\n", NULL, "cores", NULL, true,
     false, "cores: 2\nmemory: 512\n\n[PENDING]\ndelete: cores\n", "", ""},
    {"setting again takes the removal back", "cores: 2\n\n[PENDING]\ndelete: cores\n", "cores: 2\n", NULL,
     NULL, true, false, "cores: 2\n", "", ""},
    {"revert drops what waits", "cores: 2\nmemory: 512\n\n[PENDING]\ndelete: cores\nmemory: 1024\n", NULL,
     NULL, "memory,cores", true, false, "cores: 2\nmemory: 512\n", "", ""},
    {"a stopped guest takes over what waited", "memory: 512\n\n[PENDING]\nmemory: 1024\n", "cores: 2\n", NULL,
     NULL, false, false, "cores: 2\nmemory: 1024\n", "", ""},
    {"a network interface is plugged in", "memory: 512\n", "net1: virtio=BC:24:11:00:00:01,bridge=vmbr0\n",
     NULL, NULL, true, false, "memory: 512\nnet1: virtio=BC:24:11:00:00:01,bridge=vmbr0\n", "add net net1",
     ""},
    {"without hotplug it waits", "hotplug: disk\n", "net1: virtio=BC:24:11:00:00:01,bridge=vmbr0\n", NULL,
     NULL, true, false, "hotplug: disk\n\n[PENDING]\nnet1: virtio=BC:24:11:00:00:01,bridge=vmbr0\n", "", ""},
    {"an order replaces bootdisk", "boot: c\nbootdisk: scsi0\nscsi0: local:100/a.raw\n",
     "boot: order=scsi0\n", NULL, NULL, false, false, "boot: order=scsi0\nscsi0: local:100/a.raw\n", "", ""},
    {"a link is changed in place", "net1: virtio=BC:24:11:00:00:01,bridge=vmbr0\n",
     "net1: virtio=BC:24:11:00:00:01,bridge=vmbr0,link_down=1\n", NULL, NULL, true, false,
     "net1: virtio=BC:24:11:00:00:01,bridge=vmbr0,link_down=1\n", "change net net1", ""},
    {"another model waits", "net1: virtio=BC:24:11:00:00:01,bridge=vmbr0\n",
     "net1: e1000=BC:24:11:00:00:01,bridge=vmbr0\n", NULL, NULL, true, false,
     "net1: virtio=BC:24:11:00:00:01,bridge=vmbr0\n\n[PENDING]\nnet1: e1000=BC:24:11:00:00:01,bridge=vmbr0\n",
     "", ""},
    {"a network interface is unplugged", "net1: virtio=BC:24:11:00:00:01,bridge=vmbr0\n", NULL, "net1", NULL,
     true, false, "", "remove net net1", ""},
    {"a disk is plugged in", "scsihw: virtio-scsi-pci\n", "scsi1: local:100/a.raw\n", NULL, NULL, true, false,
     "scsi1: local:100/a.raw\nscsihw: virtio-scsi-pci\n", "add disk scsi1", ""},
    {"a disk on lsi waits", "memory: 512\n", "scsi1: local:100/a.raw\n", NULL, NULL, true, false,
     "memory: 512\n\n[PENDING]\nscsi1: local:100/a.raw\n", "", ""},
    {"a disk of IDE waits for its removal", "ide0: local:100/a.raw\n", NULL, "ide0", NULL, true, false,
     "ide0: local:100/a.raw\n\n[PENDING]\ndelete: ide0\n", "", ""},
    {"a disk that is unplugged stays as unused", "virtio1: local:100/a.raw\n", NULL, "virtio1", NULL, true,
     false, "unused0: local:100/a.raw\n", "remove disk virtio1", ""},
    {"with force its volume goes", "virtio1: local:100/a.raw\n", NULL, "virtio1", NULL, false, true, "", "",
     "local:100/a.raw"},
    {"an unused disk that is removed is freed", "unused0: local:100/a.raw\n", NULL, "unused0", NULL, true,
     false, "", "", "local:100/a.raw"},
    {"an unused disk that is used again is no more unused", "unused0: local:100/a.raw\n",
     "scsi0: local:100/a.raw\n", NULL, NULL, false, false, "scsi0: local:100/a.raw\n", "", ""},
    {"a replaced disk stays as unused", "scsi0: local:100/a.raw\nunused0: local:100/x.raw\n",
     "scsi0: local:100/b.raw\n", NULL, NULL, false, false,
     "scsi0: local:100/b.raw\nunused0: local:100/x.raw\nunused1: local:100/a.raw\n", "", ""},
    {"a disk that moves to another bus is not unused", "scsi0: local:100/a.raw\n",
     "virtio0: local:100/a.raw\n", "scsi0", NULL, false, false, "virtio0: local:100/a.raw\n", "", ""},
    {"a medium is changed at once", "ide2: none,media=cdrom\n", "ide2: local:iso/a.iso,media=cdrom\n", NULL,
     NULL, true, false, "ide2: local:iso/a.iso,media=cdrom\n", "change medium ide2", ""},
    {"another part of a CD drive waits", "ide2: none,media=cdrom\n", "ide2: none,media=cdrom,serial=a\n",
     NULL, NULL, true, false, "ide2: none,media=cdrom\n\n[PENDING]\nide2: none,media=cdrom,serial=a\n", "",
     ""},
    {"an image of many users is not kept as unused", "ide2: local:iso/a.iso,media=cdrom\n", NULL, "ide2",
     NULL, false, false, "", "", ""},
    {"a cloud-init drive goes with its volume", "ide2: local:100/vm-100-cloudinit.raw,media=cdrom\n", NULL,
     "ide2", NULL, false, false, "", "", "local:100/vm-100-cloudinit.raw"},
    {"limits of the processor are set once", "cores: 2\n", "cpulimit: 1.5\ncpuunits: 200\n", NULL, NULL, true,
     false, "cores: 2\ncpulimit: 1.5\ncpuunits: 200\n", "change CPU limits cpulimit", ""},
    {"removing what is not there does nothing", "cores: 2\n", NULL, "net7,balloon", NULL, true, false,
     "cores: 2\n", "", ""},
    {"a waiting disk that is removed keeps its volume", "cores: 2\n\n[PENDING]\nide0: local:100/a.raw\n",
     NULL, "ide0", NULL, true, false, "cores: 2\nunused0: local:100/a.raw\n", "", ""},
    {"the disk of another guest is only detached", "scsi0: local:101/vm-100-disk-0.raw\n", NULL, "scsi0",
     NULL, false, true, "", "", ""},
    {"an ISO image as a disk is only detached", "scsi0: local:iso/vm-100-cloudinit.iso\n", NULL, "scsi0",
     NULL, false, false, "", "", ""},
    {"a pending CD does not become unused", "cores: 2\n\n[PENDING]\nide0: local:iso/a.iso,media=cdrom\n",
     NULL, "ide0", NULL, true, false, "cores: 2\n", "", ""},
    {"a reverted disk becomes unused", "cores: 2\n\n[PENDING]\nide0: local:100/a.raw\n", NULL, NULL, "ide0",
     true, false, "cores: 2\nunused0: local:100/a.raw\n", "", ""},
    {"a replaced pending disk becomes unused",
     "unused1: local:100/b.raw\n\n[PENDING]\nide0: local:100/a.raw\n", "ide0: local:100/b.raw\n", NULL, NULL,
     true, false, "unused0: local:100/a.raw\n\n[PENDING]\nide0: local:100/b.raw\n", "", ""},
    {"a volume that a drive names is not freed", "scsi0: local:100/a.raw\nunused0: local:100/a.raw\n", NULL,
     "unused0", NULL, false, false, "scsi0: local:100/a.raw\n", "", ""},
    {"force spares a disk that moves to another bus", "scsi0: local:100/a.raw\n",
     "virtio0: local:100/a.raw\n", "scsi0", NULL, false, true, "virtio0: local:100/a.raw\n", "", ""},
    {"force spares a replaced disk", "scsi0: local:100/a.raw\n", "scsi0: local:100/b.raw\n", "cores", NULL,
     false, true, "scsi0: local:100/b.raw\nunused0: local:100/a.raw\n", "", ""},
    {"deleting a missing unused entry frees nothing", "scsi0: local:100/a.raw\n", NULL, "scsi0,unused0", NULL,
     false, false, "unused0: local:100/a.raw\n", "", ""},
    {"an unused entry may be sent back", "unused0: local:100/a.raw\n", "unused0: local:100/a.raw\n", NULL,
     NULL, false, false, "unused0: local:100/a.raw\n", "", ""},
    {"defaults are not pending", "sockets: 1\n", "bios: seabios\ncores: 1\nmemory: 512\n", "sockets", NULL,
     true, false, "bios: seabios\ncores: 1\nmemory: 512\n", "", ""},
    {"options that QEMU does not see are not pending", "ide0: local:100/a.raw\n",
     "ide0: local:100/a.raw,backup=0,size=1G\n", NULL, NULL, true, false,
     "ide0: local:100/a.raw,backup=0,size=1G\n", "", ""},
    {"firmware and accelerator are pending", "cores: 2\n", "bios: ovmf\nkvm: 0\n", NULL, NULL, true, false,
     "cores: 2\n\n[PENDING]\nbios: ovmf\nkvm: 0\n", "", ""},
    {"a deleted device leaves the boot order",
     "boot: order=ide0;net0;ide1\nide0: local:100/a.raw\nide1: local:100/b.raw\nnet0: "
     "virtio=BC:24:11:00:00:01,bridge=vmbr0\n",
     NULL, "net0,ide1", NULL, true, false,
     "boot: order=ide0;ide1\nide0: local:100/a.raw\nide1: local:100/b.raw\n\n[PENDING]\ndelete: ide1\n",
     "remove net net0", ""},
    {"revert works on a stopped guest", "cores: 2\n\n[PENDING]\ncores: 4\n", NULL, NULL, "cores", false,
     false, "cores: 2\n", "", ""},
    {"a revert of the old drive drops the move", UNMOVED MOVE, NULL, NULL, "ide0", true, false, UNMOVED, "",
     ""},
    {"a revert of the new drive drops the move", UNMOVED MOVE, NULL, NULL, "sata1", true, false, UNMOVED, "",
     ""},
    {"an option of the old drive drops the move", UNMOVED MOVE, "ide0: local:100/a.raw\n", NULL, NULL, true,
     false, UNMOVED, "", ""},
    {"another volume in the new drive leaves the boot disk in place", UNMOVED MOVE,
     "sata1: local:100/b.raw\n", NULL, NULL, true, false, UNMOVED "\n[PENDING]\nsata1: local:100/b.raw\n", "",
     ""},
    {"an option of the new drive keeps the move", UNMOVED MOVE, "sata1: local:100/a.raw\n", NULL, NULL, true,
     false, UNMOVED MOVE, "", ""},
};

static void run_step(const struct step *step)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file file;
    struct compute_file set;
    struct compute_update_plan plan;
    struct atl_error err = {0};
    struct atl_errors errors = {0};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    ATL_BUF_AT_EXIT struct atl_buf list = {0};
    assert_atl_ok(compute_file_read(step->before, strlen(step->before), &arena, &file, &err), &err);
    if (step->set != NULL)
        assert_atl_ok(compute_file_read(step->set, strlen(step->set), &arena, &set, &err), &err);
    const struct compute_change change = {.vmid = 100,
                                          .set = step->set != NULL ? set.main->config : NULL,
                                          .remove = step->remove,
                                          .revert = step->revert,
                                          .running = step->running,
                                          .force = step->force};
    enum atl_code code = compute_update(&file, &change, &plan, &errors, &err);
    if (code != ATL_OK)
        fail_msg("%s: %s %s", step->name, err.text, errors.count > 0 ? errors.items[0].text : "");
    compute_file_write(&file, &out);
    if (strcmp(out.data != NULL ? out.data : "", step->after) != 0)
        fail_msg("%s: the file is\n%s\nand should be\n%s", step->name, out.data, step->after);
    atl_buf_text(&list, "");
    for (size_t i = 0; i < plan.hot_count; i++)
        atl_buf_printf(&list, "%s%s %s", i > 0 ? ";" : "", compute_hot_to_text(plan.hot[i].kind),
                       plan.hot[i].name);
    if (strcmp(list.data, step->hot) != 0)
        fail_msg("%s: to do is '%s', not '%s'", step->name, list.data, step->hot);
    atl_buf_reset(&list);
    atl_buf_text(&list, "");
    for (size_t i = 0; i < plan.freed_count; i++)
        atl_buf_printf(&list, "%s%s", i > 0 ? " " : "", plan.freed[i]);
    if (strcmp(list.data, step->freed) != 0)
        fail_msg("%s: freed is '%s', not '%s'", step->name, list.data, step->freed);
}

static void every_step_ends_as_written(void **)
{
    for (size_t i = 0; i < ATL_COUNT(steps); i++)
        run_step(&steps[i]);
}

static enum atl_code change(const char *before, const struct compute_change *what, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file file;
    struct compute_update_plan plan;
    struct atl_errors errors = {0};
    assert_int_equal(compute_file_read(before, strlen(before), &arena, &file, NULL), ATL_OK);
    return compute_update(&file, what, &plan, &errors, err);
}

static void unknown_names_are_refused(void **)
{
    struct atl_error err = {0};
    assert_int_equal(change("", &(const struct compute_change){.vmid = 100, .remove = "colour"}, &err),
                     ATL_E_INVALID);
    assert_string_equal(err.field, "delete");
    assert_string_equal(err.text, "unknown option 'colour'");
    assert_int_equal(change("", &(const struct compute_change){.vmid = 100, .revert = "net"}, &err),
                     ATL_E_INVALID);
    assert_string_equal(err.field, "revert");
}

static void disks_of_a_protected_guest_stay(void **)
{
    struct atl_error err = {0};
    const char *before = "protection: 1\nscsi0: local:100/a.raw\nunused0: local:100/b.raw\n";
    assert_int_equal(change(before, &(const struct compute_change){.vmid = 100, .remove = "scsi0"}, &err),
                     ATL_E_STATE);
    assert_string_equal(err.text, "can't remove disk 'scsi0' - protection mode enabled");
    assert_int_equal(change(before, &(const struct compute_change){.vmid = 100, .remove = "unused0"}, &err),
                     ATL_E_STATE);
    assert_int_equal(change(before, &(const struct compute_change){.vmid = 100, .remove = "cores"}, &err),
                     ATL_OK);
}

static void setting_and_removing_one_name_contradict(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file set;
    struct atl_error err = {0};
    assert_int_equal(compute_file_read("cores: 2\n", 9, &arena, &set, NULL), ATL_OK);
    const struct compute_change what = {.vmid = 100, .set = set.main->config, .remove = "cores"};
    assert_int_equal(change("", &what, &err), ATL_E_INVALID);
    assert_string_equal(err.field, "delete");
}

static void a_failed_hotplug_becomes_pending(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file file;
    struct compute_file set;
    struct compute_update_plan plan;
    struct atl_errors errors = {0};
    const char *text =
        "net1: virtio=BC:24:11:00:00:01,bridge=vmbr0\nnet2: virtio=BC:24:11:00:00:02,bridge=vmbr0\n";
    assert_int_equal(compute_file_read("", 0, &arena, &file, NULL), ATL_OK);
    assert_int_equal(compute_file_read(text, strlen(text), &arena, &set, NULL), ATL_OK);
    const struct compute_change what = {
        .vmid = 100, .set = set.main->config, .running = true, .cold = "net2"};
    assert_int_equal(compute_update(&file, &what, &plan, &errors, NULL), ATL_OK);
    assert_int_equal(plan.hot_count, 1);
    assert_true(compute_setting_given(file.main->config, "net1"));
    assert_false(compute_setting_given(file.main->config, "net2"));
    assert_true(compute_setting_given(file.pending->config, "net2"));
}

static void late_releases_of_processors_and_memory_are_recorded(void **)
{
    static const char text[] =
        "cores: 4\nhotplug: cpu,memory\nmemory: 1024\nnuma: 1\n\n[PENDING]\nmemory: 512\nvcpus: 2\n";
    static const struct {
        const char *domain;
        int64_t vcpus; /* in the configuration afterwards; 0: not set */
        const char *memory;
        bool is_shrinking;
        size_t hot_count;
    } cases[] = {
        {"<memory unit='KiB'>1048576</memory><vcpu placement='static'>4</vcpu>", 0, "1024", true, 0},
        {"<memory unit='KiB'>1048576</memory><vcpu placement='static' current='2'>4</vcpu>", 2, "1024", true,
         0},
        {"<memory unit='KiB'>524288</memory><vcpu placement='static' current='2'>4</vcpu>", 2, "512", false,
         0},
        {"<memory unit='KiB'>786432</memory><vcpu placement='static' current='3'>4</vcpu>", 2, "512", false,
         2},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct compute_file file;
        struct compute_update_plan plan;
        struct atl_errors errors = {0};
        const struct compute_change change = {
            .vmid = 100,
            .running = true,
            .domain = atl_xml_of(atl_arena_format(&arena, "<domain>%s</domain>", cases[i].domain), &arena)};
        assert_int_equal(compute_file_read(text, strlen(text), &arena, &file, NULL), ATL_OK);
        assert_int_equal(compute_has_shrunk(&file, change.domain), i > 0);
        assert_int_equal(compute_update(&file, &change, &plan, &errors, NULL), ATL_OK);
        assert_int_equal(file.main->config->vcpus, cases[i].vcpus);
        assert_string_equal(compute_setting_get(file.main->config, "memory", &arena), cases[i].memory);
        assert_int_equal(compute_is_shrinking(&file), cases[i].is_shrinking);
        assert_int_equal(plan.hot_count, cases[i].hot_count);
    }
}

static bool is_pending_on(const char *disk_type, const char *aio, const char *part)
{
    static const char before[] = "scsi0: /dev/sdb\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *after = atl_arena_format(&arena, "scsi0: /dev/sdb,%s\n", part);
    struct compute_file file;
    struct compute_file set;
    struct compute_update_plan plan;
    struct atl_error err = {0};
    struct atl_errors errors = {0};
    assert_atl_ok(compute_file_read(before, strlen(before), &arena, &file, &err), &err);
    assert_atl_ok(compute_file_read(after, strlen(after), &arena, &set, &err), &err);
    const struct compute_change change = {
        .vmid = 100,
        .set = set.main->config,
        .running = true,
        .domain = atl_xml_of(
            atl_arena_format(
                &arena, "<domain><disk type='%s'><driver io='%s'/><alias name='ua-scsi0'/></disk></domain>",
                disk_type, aio),
            &arena)};
    assert_atl_ok(compute_update(&file, &change, &plan, &errors, &err), &err);
    return compute_pending_any(&file);
}

static void a_block_device_has_other_defaults_than_a_file(void **)
{
    assert_true(is_pending_on("block", "native", "scsiblock=1"));
    assert_true(is_pending_on("block", "native", "aio=threads"));
    assert_false(is_pending_on("block", "native", "aio=native"));
    assert_true(is_pending_on("file", "io_uring", "aio=threads"));
    assert_false(is_pending_on("file", "io_uring", "aio=io_uring"));
    assert_false(is_pending_on("file", "threads", "aio=threads"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_step_ends_as_written),
        cmocka_unit_test(a_block_device_has_other_defaults_than_a_file),
        cmocka_unit_test(unknown_names_are_refused),
        cmocka_unit_test(disks_of_a_protected_guest_stay),
        cmocka_unit_test(setting_and_removing_one_name_contradict),
        cmocka_unit_test(a_failed_hotplug_becomes_pending),
        cmocka_unit_test(late_releases_of_processors_and_memory_are_recorded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
