/* Volume ids, upload file names, image headers and allocation plans. */
#include "atl_test.h"

#include "core/image.h"
#include "core/plan.h"

static void names_of_every_kind_are_parsed_and_written_back_the_same(void **)
{
    static const struct {
        const char *text;
        enum storage_content content;
        enum storage_format format;
        uint32_t vmid;
    } cases[] = {
        {"local:100/vm-100-disk-0.qcow2", STORAGE_IMAGES, STORAGE_QCOW2, 100},
        {"local:100/vm-100-disk-0.raw", STORAGE_IMAGES, STORAGE_RAW, 100},
        {"local:999999999/vm-999999999-cloudinit.raw", STORAGE_IMAGES, STORAGE_RAW, 999999999},
        {"my-store.2:101/subvol-101-disk-0.subvol", STORAGE_ROOTDIR, STORAGE_SUBVOL, 101},
        {"local:190/base-190-disk-0.qcow2/100/vm-100-disk-0.qcow2", STORAGE_IMAGES, STORAGE_QCOW2, 100},
        {"local:iso/debian 12.iso", STORAGE_ISO, STORAGE_ISO_IMAGE, 0},
        {"local:iso/disk.IMG", STORAGE_ISO, STORAGE_ISO_IMAGE, 0},
        {"local:vztmpl/busybox-1.0_amd64.tar.zst", STORAGE_VZTMPL, STORAGE_TZST, 0},
        {"local:vztmpl/a.tgz", STORAGE_VZTMPL, STORAGE_TGZ, 0},
        {"local:snippets/user.yaml", STORAGE_SNIPPETS, STORAGE_SNIPPET, 0},
        {"local:import/guest.qcow2", STORAGE_IMPORT, STORAGE_QCOW2, 0},
        {"local:import/guest.img", STORAGE_IMPORT, STORAGE_RAW, 0},
        {"local:backup/vzdump-lxc-101-2026_01_01-00_00_00.tar.zst", STORAGE_BACKUP, STORAGE_TZST, 101},
    };
    struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct storage_volume volume;
        struct atl_error err = {0};
        assert_atl_ok(storage_volume_parse(cases[i].text, "volume", &volume, &err), &err);
        assert_int_equal(volume.content, cases[i].content);
        assert_int_equal(volume.format, cases[i].format);
        assert_int_equal(volume.vmid, cases[i].vmid);
        assert_string_equal(storage_volume_to_text(&volume, &arena), cases[i].text);
    }
    atl_arena_done(&arena);
}

static void a_name_that_could_leave_its_folder_is_refused(void **)
{
    static const char *const cases[] = {
        "",
        ":",
        "local:",
        "local",
        "local:/etc/passwd",
        "local:../x.iso",
        "local:iso/../../etc/x.iso",
        "local:iso/..",
        "local:iso/.hidden.iso",
        "local:iso/a/b.iso",
        "local:iso/",
        "local:iso/x.iso/",
        "local:iso//x.iso",
        "local:iso/-rf.iso",
        "local:iso/a\nb.iso",
        "local:iso/a,b.iso",
        "local:iso/a;b.iso",
        "local:iso/\xff.iso",
        "local:iso/a\\b.iso",
        "local:100/../101/vm-101-disk-0.raw",
        "local:100/.raw",
        "local:100/vm-100 disk.raw",
        "local:99/vm-99-disk-0.raw",
        "local:0100/vm-100-disk-0.raw",
        "local:1000000000/vm-1.raw",
        "local:100/vm-100-disk-0",
        "local:100/vm-100-disk-0.txt",
        "local:100",
        "local:100/",
        "local:190/vm-190-disk-0.qcow2/100/vm-100-disk-0.qcow2",
        "local:190/base-190-disk-0.qcow2/100/base-100-disk-0.qcow2",
        "local:190/base-190-disk-0.qcow2/../100/vm-100-disk-0.qcow2",
        "local:190/base-190-disk-0.qcow2/100/vm-100-disk-0.qcow2/100/vm-100-disk-0.qcow2",
        "1local:iso/x.iso",
        "lo/cal:iso/x.iso",
        "local-:iso/x.iso",
        "l:iso/x.iso",
        "local:vztmpl/x.iso",
        "local:iso/x.tar.gz",
        "local:import/x.exe",
        "local:iso/.iso",
        "local:rootdir/x",
        "local:none/x",
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct storage_volume volume;
        struct atl_error err = {0};
        if (storage_volume_parse(cases[i], "volume", &volume, &err) == ATL_OK)
            fail_msg("'%s' was taken", cases[i]);
        assert_int_equal(err.code, ATL_E_INVALID);
        assert_string_equal(err.field, "volume");
    }
}

static void names_at_the_limits_of_their_length_are_taken_or_refused_whole(void **)
{
    char text[1024] = "local:iso/";
    size_t at = strlen(text);
    memset(text + at, 'a', STORAGE_FILE_MAX);
    memcpy(text + at + STORAGE_FILE_MAX - 5, ".iso", sizeof ".iso");
    struct storage_volume volume;
    struct atl_error err = {0};
    assert_atl_ok(storage_volume_parse(text, NULL, &volume, &err), &err);
    memcpy(text + at + STORAGE_FILE_MAX - 5, "a.iso", sizeof "a.iso");
    assert_int_equal(storage_volume_parse(text, NULL, &volume, &err), ATL_E_INVALID);
    memset(text + at, 'a', 900);
    text[at + 900] = '\0';
    assert_int_equal(storage_volume_parse(text, NULL, &volume, &err), ATL_E_INVALID);
}

static void words_for_contents_and_formats_are_read_back(void **)
{
    for (enum storage_content content = 0; content < STORAGE_CONTENTS; content++) {
        enum storage_content back = STORAGE_CONTENTS;
        const char *text = storage_content_to_text(content);
        assert_true(storage_content_from_text(text, strlen(text), &back));
        assert_int_equal(back, content);
        assert_false(storage_content_from_text(text, strlen(text) - 1, &back));
    }
    for (enum storage_format format = 0; format < STORAGE_FORMATS; format++) {
        enum storage_format back = STORAGE_FORMATS;
        assert_true(storage_format_from_text(storage_format_to_text(format), &back));
        assert_int_equal(back, format);
    }
}

static void an_upload_gets_a_clean_name_or_is_refused(void **)
{
    struct storage_volume volume;
    struct atl_error err = {0};
    assert_atl_ok(storage_upload_name(STORAGE_ISO, "my disk (1).iso", &volume, &err), &err);
    assert_string_equal(volume.name, "iso/my_disk__1_.iso");
    assert_atl_ok(storage_upload_name(STORAGE_ISO, "설치 디스크\xe2\x80\xa8\xff.iso", &volume, &err), &err);
    assert_string_equal(volume.name, "iso/설치_디스크____.iso");
    assert_atl_ok(storage_upload_name(STORAGE_VZTMPL, "t.tar.zst", &volume, &err), &err);
    assert_string_equal(volume.name, "vztmpl/t.tar.zst");
    static const char *const bad[] = {"",       "../x.iso", "/etc/x.iso", "a/b.iso", "..",       ".x.iso",
                                      "-x.iso", "x.tar.gz", "C:\\x.iso",  ".iso",    "x.iso.exe"};
    for (size_t i = 0; i < ATL_COUNT(bad); i++) {
        assert_int_equal(storage_upload_name(STORAGE_ISO, bad[i], &volume, &err), ATL_E_INVALID);
        assert_string_equal(err.field, "filename");
    }
}

static void put32(uint8_t *at, uint32_t value)
{
    for (int i = 0; i < 4; i++)
        at[i] = (uint8_t)(value >> (24 - 8 * i));
}

static void a_qcow2_header_reveals_size_and_external_files(void **)
{
    uint8_t head[512] = {'Q', 'F', 'I', 0xfb};
    struct storage_image image;
    struct atl_error err = {0};
    put32(head + 4, 3);
    put32(head + 28, 1 << 20);
    assert_atl_ok(storage_image_read(STORAGE_QCOW2, head, sizeof head, &image, &err), &err);
    assert_int_equal(image.size_bytes, 1 << 20);
    assert_false(image.has_external_files);
    put32(head + 12, 104); /* backing file name */
    assert_atl_ok(storage_image_read(STORAGE_QCOW2, head, sizeof head, &image, &err), &err);
    assert_true(image.has_external_files);
    put32(head + 12, 0);
    head[79] = 1 << 2; /* external data file */
    assert_atl_ok(storage_image_read(STORAGE_QCOW2, head, sizeof head, &image, &err), &err);
    assert_true(image.has_external_files);
    head[79] = 0;
    put32(head + 32, 1); /* encryption */
    assert_int_equal(storage_image_read(STORAGE_QCOW2, head, sizeof head, &image, &err), ATL_E_INVALID);
    put32(head + 32, 0);
    put32(head + 24, 1U << 30); /* 2^62 bytes */
    assert_int_equal(storage_image_read(STORAGE_QCOW2, head, sizeof head, &image, &err), ATL_E_INVALID);
    assert_int_equal(storage_image_read(STORAGE_QCOW2, head, 71, &image, &err), ATL_E_INVALID);
    assert_int_equal(storage_image_read(STORAGE_QCOW2, "raw bytes", 9, &image, &err), ATL_E_INVALID);
    assert_int_equal(storage_image_read(STORAGE_VMDK, "# Disk DescriptorFile", 21, &image, &err),
                     ATL_E_INVALID);
}

static const struct storage_definition *local_storage(void)
{
    static struct storage_definition storage = {.id = "local", .path = "/srv", .default_format = STORAGE_RAW};
    storage.type = atl_storage_type_find("dir");
    storage.dirs[STORAGE_IMAGES] = "images";
    storage.dirs[STORAGE_ISO] = "template/iso";
    return &storage;
}

static void an_allocation_is_planned_from_purpose_format_and_name(void **)
{
    static const struct {
        struct storage_alloc_options params;
        const char *volume; /* NULL: refused */
        const char *field;
    } cases[] = {
        {{.vmid = 100, .size_bytes = 1000, .name = "vm-100-disk-1.qcow2"}, "100/vm-100-disk-1.qcow2", ""},
        {{.vmid = 100, .size_bytes = 1, .name = "vm-100-data"}, "100/vm-100-data.raw", ""},
        {{.vmid = 100, .size_bytes = 1, .name = "vm-100-data", .format = "qcow2"},
         "100/vm-100-data.qcow2",
         ""},
        {{.vmid = 100, .purpose = STORAGE_FOR_CLOUDINIT}, "100/vm-100-cloudinit.raw", ""},
        {{.vmid = 101, .purpose = STORAGE_FOR_ROOTDIR, .format = "subvol", .name = "subvol-101-disk-0"},
         "101/subvol-101-disk-0.subvol",
         ""},
        {{.vmid = 100, .size_bytes = 1, .name = "vm-101-disk-0.raw"}, NULL, "filename"},
        {{.vmid = 100, .size_bytes = 1, .name = "../vm-100-x.raw"}, NULL, "filename"},
        {{.vmid = 100, .size_bytes = 1, .name = "vm-100-a/b.raw"}, NULL, "filename"},
        {{.vmid = 100, .size_bytes = 1, .name = "vm-100-"}, NULL, "filename"},
        {{.vmid = 100, .size_bytes = 1, .name = "vm-100-x.raw", .format = "qcow2"}, NULL, "format"},
        {{.vmid = 100, .size_bytes = 0, .name = "vm-100-x.raw"}, NULL, "size"},
        {{.vmid = 100, .size_bytes = UINT64_MAX, .name = "vm-100-x.raw"}, NULL, "size"},
        {{.vmid = 100, .size_bytes = 1, .format = "iso"}, NULL, "format"},
        {{.vmid = 100, .size_bytes = 1, .format = "subvol"}, NULL, "format"},
        {{.vmid = 101, .purpose = STORAGE_FOR_ROOTDIR, .size_bytes = 1, .format = "qcow2"}, NULL, "format"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct storage_plan plan;
        struct atl_error err = {0};
        enum atl_code code = storage_plan_alloc(local_storage(), &cases[i].params, &plan, &err);
        if (cases[i].volume == NULL) {
            assert_int_equal(code, ATL_E_INVALID);
            assert_string_equal(err.field, cases[i].field);
            continue;
        }
        assert_atl_ok(code, &err);
        assert_string_equal(plan.volume.name, cases[i].volume);
        assert_int_equal(plan.size_bytes % 512, 0);
    }
}

static void the_next_disk_number_is_the_lowest_that_is_free(void **)
{
    struct storage_disks disks = {0};
    struct atl_error err = {0};
    uint32_t next = 0;
    storage_disks_mark_used(&disks, 100, "vm-100-disk-0.raw");
    storage_disks_mark_used(&disks, 100, "base-100-disk-1.qcow2");
    storage_disks_mark_used(&disks, 100, "subvol-100-disk-2.subvol");
    storage_disks_mark_used(&disks, 100, "vm-100-disk-4.raw");
    storage_disks_mark_used(&disks, 100, "vm-100-cloudinit.raw");
    storage_disks_mark_used(&disks, 100, "vm-100-disk-99999999999999999999.raw");
    storage_disks_mark_used(&disks, 10, "vm-100-disk-3.raw");
    assert_atl_ok(storage_disks_next(&disks, 0, &next, &err), &err);
    assert_int_equal(next, 3);
    assert_atl_ok(storage_disks_next(&disks, 4, &next, &err), &err);
    assert_int_equal(next, 5);
    struct storage_plan plan;
    struct storage_alloc_options params = {.vmid = 100, .size_bytes = 512};
    assert_atl_ok(storage_plan_alloc(local_storage(), &params, &plan, &err), &err);
    storage_plan_name(&plan, next);
    assert_string_equal(plan.volume.name, "100/vm-100-disk-5.raw");
    assert_string_equal(plan.volume.storage, "local");
    memset(disks.used_bits, 0xff, sizeof disks.used_bits);
    assert_int_equal(storage_disks_next(&disks, 0, &next, &err), ATL_E_LIMIT);
}

static void sizes_without_a_unit_are_in_kibibytes(void **)
{
    static const struct {
        const char *text;
        uint64_t bytes; /* 0: refused */
    } cases[] = {
        {"1", 1024}, {"4M", 4 << 20}, {"32G", (uint64_t)32 << 30}, {"", 0},         {"G", 0},   {"1T", 0},
        {"-1", 0},   {"1MM", 0},      {"99999999999999999999", 0}, {"1048577G", 0}, {"1 M", 0},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        uint64_t bytes = 0;
        enum atl_code code = storage_size_parse(cases[i].text, &bytes, NULL);
        assert_int_equal(code, cases[i].bytes == 0 ? ATL_E_INVALID : ATL_OK);
        assert_int_equal(bytes, cases[i].bytes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_of_every_kind_are_parsed_and_written_back_the_same),
        cmocka_unit_test(a_name_that_could_leave_its_folder_is_refused),
        cmocka_unit_test(names_at_the_limits_of_their_length_are_taken_or_refused_whole),
        cmocka_unit_test(words_for_contents_and_formats_are_read_back),
        cmocka_unit_test(an_upload_gets_a_clean_name_or_is_refused),
        cmocka_unit_test(a_qcow2_header_reveals_size_and_external_files),
        cmocka_unit_test(an_allocation_is_planned_from_purpose_format_and_name),
        cmocka_unit_test(the_next_disk_number_is_the_lowest_that_is_free),
        cmocka_unit_test(sizes_without_a_unit_are_in_kibibytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
