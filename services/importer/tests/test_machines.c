/* Tests what the readers of VMware's files refuse. */
#include "atl_test.h"

#include "core/import/package.h"
#include "core/machines/descriptor.h"
#include "core/machines/vmx.h"

static void assert_refused(enum atl_code code, const struct atl_error *err, const char *cause)
{
    if (code != ATL_E_INVALID || strstr(err->text, cause) == NULL)
        fail_msg("expected '%s', got '%s'", cause, err->text);
}

static void only_a_flat_file_beside_its_descriptor_is_a_disk(void **)
{
    static const char *const cases[][2] = {
        {"RW 8 SESPARSE \"a-sesparse.vmdk\"\nparentFileNameHint=\"a.vmdk\"", "snapshot"},
        {"parentCID=12345678\nRW 8 VMFS \"a-flat.vmdk\"", "snapshot"},
        {"RW 8 VMFS \"/etc/shadow\"", "beside the descriptor"},
        {"RW 8 VMFS \"[other] a-flat.vmdk\"", "beside the descriptor"},
        {"RW 8 FLAT \"a-flat.vmdk\" 16", "whole file"},
        {"RW 8 VMFS \"vsan://52a1\"", "vSAN"},
        {"RW 8 VMFSRDM \"a-rdm.vmdk\"", "raw device"},
        {"RW 8 FLAT \"a-f001.vmdk\" 0\nRW 8 FLAT \"a-f002.vmdk\" 0", "several files"},
        {"RW 8 ZERO\nRW 8 VMFS \"a-flat.vmdk\"", "RW ZERO"},
        {"RW 99999999999999999 VMFS \"a-flat.vmdk\"", "size"},
        {"RW 8 VMFS \"a-flat.vmdk\"\nencryptionKeys=\"k\"", "encrypted"},
        {"KDMV", "not the descriptor"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct importer_descriptor descriptor;
        struct atl_error err = {0};
        assert_refused(importer_descriptor_read(cases[i][0], strlen(cases[i][0]), &arena, &descriptor, &err),
                       &err, cases[i][1]);
    }
}

static void an_unclear_vmx_file_is_refused(void **)
{
    static const char *const cases[][2] = {
        {"memSize = \"1\"\nMEMSIZE = \"2\"", "lines 1 and 2"},
        {"memSize = \"4 GB\"", "memsize must be a number"},
        {"memSize = \"1\"\ndisplayName = \"cut", "line 2"},
        {"memSize = \"1\"\nscsi0:0.present = \"TRUE\"", "scsi0:0.fileName"},
        {"encryption.keySafe = \"k\"", "encrypted"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct atl_machine machine = {.arena = &arena};
        struct atl_error err = {0};
        assert_refused(importer_vmx_read(cases[i][0], strlen(cases[i][0]), &machine, &err), &err,
                       cases[i][1]);
    }
}

static void a_vmx_file_names_its_persistent_memory_and_its_floppy_image(void **)
{
    static const char text[] = "memSize = \"64\"\nnvdimm0:0.present = \"TRUE\"\nfloppy0.present = \"TRUE\"\n"
                               "floppy1.present = \"TRUE\"\nfloppy1.fileType = \"file\"";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_machine machine = {.arena = &arena};
    struct atl_error err = {0};
    assert_atl_ok(importer_vmx_read(text, strlen(text), &machine, &err), &err);
    assert_int_equal(machine.warning_count, 2);
    assert_string_equal(machine.warnings[0]->type, "disk-ignored");
    assert_string_equal(machine.warnings[1]->key, "floppy1");
}

static void a_manifest_has_several_spellings(void **)
{
    static const char text[] = "SHA1(a.ovf)= da39a3ee5e6b4b0d3255bfef95601890afd80709\r\n\r\n"
                               "SHA1 (./a (1).vmdk) = DA39A3EE5E6B4B0D3255BFEF95601890AFD8070A";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_checksum checksum;
    struct atl_error err = {0};
    assert_atl_ok(storage_manifest_find(text, strlen(text), "a (1).vmdk", &arena, &checksum, &err), &err);
    assert_string_equal(checksum.digits, "da39a3ee5e6b4b0d3255bfef95601890afd8070a");
    assert_refused(storage_manifest_find(text, strlen(text) - 1, "a.ovf", &arena, &checksum, &err), &err,
                   "line 3");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_flat_file_beside_its_descriptor_is_a_disk),
        cmocka_unit_test(an_unclear_vmx_file_is_refused),
        cmocka_unit_test(a_vmx_file_names_its_persistent_memory_and_its_floppy_image),
        cmocka_unit_test(a_manifest_has_several_spellings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
