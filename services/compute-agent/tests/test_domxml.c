/* Every tests/scenario/compute/domxml/NAME.conf becomes the domain that NAME.xml records. */
#include "atl_test.h"

#include <dirent.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "core/vm/config.h"
#include "core/vm/domxml.h"
#include "core/vm/request.h"
#include "core/vm/trial.h"

constexpr int CASES_MAX = 256;

static char *cases[CASES_MAX];
static size_t case_count;

static const char *source_dir(void)
{
    const char *dir = getenv("ATL_SOURCE_DIR");
    return dir != NULL ? dir : ".";
}

static int name_order(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static int find_cases(void **)
{
    char path[4096];
    (void)snprintf(path, sizeof path, "%s/tests/scenario/compute/domxml", source_dir());
    DIR *folder = opendir(path);
    if (folder == NULL)
        return -1;
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        size_t length = strlen(entry->d_name);
        if (length > 5 && strcmp(entry->d_name + length - 5, ".conf") == 0 && case_count < CASES_MAX)
            cases[case_count++] = atl_strndup(entry->d_name, length - 5);
    }
    (void)closedir(folder);
    qsort(cases, case_count, sizeof *cases, name_order);
    return 0;
}

static int free_cases(void **)
{
    for (size_t i = 0; i < case_count; i++)
        free(cases[i]);
    return 0;
}

/* Simulates storage-agent: the name determines the format, and all paths are below /srv. */
static struct compute_volume *volumes_of(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena,
                                         size_t *ret_count)
{
    size_t count = 0;
    size_t used = 0;
    const struct compute_drive *drives = compute_drives_and_state(config, arena, &count);
    struct compute_volume *list = atl_arena_array(arena, struct compute_volume, count + 1);
    for (size_t i = 0; i < count; i++) {
        const char *file = drives[i].drive->file;
        const char *colon = file != NULL ? strchr(file, ':') : NULL;
        if (file == NULL || strcmp(file, "none") == 0)
            continue;
        struct compute_volume *volume = &list[used++];
        (void)atl_copy(volume->name, sizeof volume->name, drives[i].name);
        volume->path = colon != NULL ? atl_arena_format(arena, "/srv/%s", colon + 1) : file;
        volume->block = strncmp(file, "/dev/", 5) == 0;
        volume->medium = volume->block ? COMPUTE_SLOW_DEVICE : COMPUTE_SPARSE_FILE;
        volume->format = strstr(file, "qcow2") != NULL ? "qcow2" : "raw";
        volume->no_direct = strncmp(file, "tmpfs:", 6) == 0;
        volume->shared = strncmp(file, "shared:", 7) == 0;
    }
    *ret_count = used;
    return list;
}

/* The first line of the description may set host properties: "#facts accel=kvm cgroup2". */
static void read_info(const char *text, struct compute_machine *machine)
{
    size_t length = text != NULL && strncmp(text, "#facts ", 7) == 0 ? strcspn(text, "\n") : 0;
    char line[256] = "";
    (void)snprintf(line, sizeof line, "%.*s", (int)(length < sizeof line ? length : 0), text);
    machine->accel = strstr(line, "accel=kvm") != NULL ? "kvm" : "tcg";
    machine->cgroup2 = strstr(line, "cgroup2") != NULL;
}

static void every_case_gives_its_recorded_domain(void **)
{
    static const struct compute_bridge bridges[] = {{"vmbr0", 1500}, {"vmbr9", 9000}};
    static const struct compute_host_device devices[] = {{"hostpci0", "0000:01:00.0,0000:01:00.1"},
                                                         {"hostpci1", "0000:02:00.0"},
                                                         {"hostpci4", "0000:04:00.0"},
                                                         {"hostpci7", "0000:07:00.0"},
                                                         {"hostpci13", "0000:0d:00.0"},
                                                         {"usb0", "1/5"},
                                                         {"virtiofs0", "/srv"}};
    assert_true(case_count >= 40);
    for (size_t i = 0; i < case_count; i++) {
        char path[4096];
        struct atl_buf text = {0};
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct compute_file file;
        struct atl_error error = {0};
        (void)snprintf(path, sizeof path, "%s/tests/scenario/compute/domxml/%s.conf", source_dir(), cases[i]);
        assert_true(atl_test_read(path, &text));
        assert_atl_ok(compute_file_read(text.data, text.length, &arena, &file, &error), &error);
        struct compute_machine machine = {.emulator = compute_emulator(file.main->config),
                                          .run_dir = "/run/atoll/qemu/100",
                                          .devices = devices,
                                          .device_count = ATL_COUNT(devices),
                                          .bridges = bridges,
                                          .bridge_count = ATL_COUNT(bridges)};
        read_info(text.data, &machine);
        compute_ovmf_files(file.main->config, &machine.ovmf_code, &machine.ovmf_vars);
        machine.volumes = volumes_of(file.main->config, &arena, &machine.volume_count);
        COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
        const struct compute_guest guest = {
            .vmid = 100, .config = file.main->config, .machine = &machine, .arena = &arena};
        compute_domain_xml(&guest, &xml);
        (void)snprintf(path, sizeof path, "tests/scenario/compute/domxml/%s.xml", cases[i]);
        atl_test_golden(path, xml.out.data);
        atl_buf_done(&text);
    }
}

static void texts_of_any_bytes_stay_inside_their_element(void **)
{
    COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
    compute_xml_begin(&xml, "a");
    compute_xml_attr(&xml, "b", "'\"<>&\n\x01\xff\xc3\xa9\xed\xa0\x80");
    compute_xml_text(&xml, "]]></a>\xef\xbf\xbf");
    compute_xml_end(&xml);
    assert_string_equal(xml.out.data,
                        "<a b='&apos;&quot;&lt;&gt;&amp;&#10;?\?\xc3\xa9?\?\?'>]]&gt;&lt;/a&gt;?\?\?</a>\n");
}

static void only_a_new_empty_efi_disk_gets_the_type_4m(void **)
{
    static const char *const requests[][2] = {{"local:1", "4m"},
                                              {"local:1,efitype=2m", "2m"},
                                              {"local:100/vm-100-disk-0.raw", ""},
                                              {"local:0,import-from=local:100/vm-100-disk-0.raw", ""}};
    for (size_t i = 0; i < ATL_COUNT(requests); i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        auto set = pb_qemu_config();
        struct atl_error error = {0};
        assert_atl_ok(compute_setting_set(&set, "efidisk0", requests[i][0], &arena, &error), &error);
        compute_request_normalize(&set, &arena);
        assert_string_equal(set.efidisk0->efitype != NULL ? set.efidisk0->efitype : "", requests[i][1]);
    }
}

static void the_cause_of_a_failed_start_is_the_end_of_the_output(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *message =
        "internal error: process exited: 2027-01-01T07:00:00Z qemu-system-x86_64: warning: first\n";
    for (int i = 0; i < 8; i++)
        message = atl_arena_format(&arena, "%sqemu-system-x86_64: warning: TCG doesn't support feature %d\n",
                                   message, i);
    message =
        atl_arena_format(&arena, "%sqemu-system-x86_64: -device a: Bus 'b' not found\nA hint\n", message);
    assert_string_equal(compute_start_failure_cause(message, &arena), "-device a: Bus 'b' not found; A hint");
    const char *cause =
        compute_start_failure_cause(atl_arena_format(&arena, "-cpu %0900d: not found", 0), &arena);
    assert_true(strlen(cause) < 420 && strstr(cause, "-cpu 00") == cause &&
                strstr(cause, "0: not found") != NULL);
}

static void a_trial_leaves_out_arguments_that_may_reach_the_host(void **)
{
    static const char *const arguments[][2] = {
        {"-cpu host,kvm=on -device isa-applesmc,osk='a (c) b' -smbios type=2", ""},
        {"-device usb-kbd -drive id=a,if=none", "-drive"},
        {"-device vfio-pci,host=01:00.0", "-device"},
        {"-smbios file=table", "-smbios"},
    };
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(arguments); i++)
        assert_string_equal(compute_args_reach_host(arguments[i][0], &arena) ?: "", arguments[i][1]);
}

static void uefi_with_a_boot_disk_that_it_cannot_see_gets_a_warning(void **)
{
    static const char *const files[][2] = {{"bios: ovmf\nscsihw: pvscsi\nscsi0: a:vm-100-disk-0\n", "scsihw"},
                                           {"bios: ovmf\nscsihw: pvscsi\nsata0: a:vm-100-disk-0\n", ""},
                                           {"scsihw: pvscsi\nscsi0: a:vm-100-disk-0\n", ""}};
    for (size_t i = 0; i < ATL_COUNT(files); i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct compute_file file;
        assert_int_equal(compute_file_read(files[i][0], strlen(files[i][0]), &arena, &file, NULL), ATL_OK);
        const char *warning = compute_request_ignored(file.main->config, file.main->config, &arena)[0] ?: "";
        assert_string_equal(atl_arena_strndup(&arena, warning, strcspn(warning, ":")), files[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_case_gives_its_recorded_domain),
        cmocka_unit_test(texts_of_any_bytes_stay_inside_their_element),
        cmocka_unit_test(only_a_new_empty_efi_disk_gets_the_type_4m),
        cmocka_unit_test(the_cause_of_a_failed_start_is_the_end_of_the_output),
        cmocka_unit_test(a_trial_leaves_out_arguments_that_may_reach_the_host),
        cmocka_unit_test(uefi_with_a_boot_disk_that_it_cannot_see_gets_a_warning),
    };
    return cmocka_run_group_tests(tests, find_cases, free_cases);
}
