/* Tests the reader of OVF files. */
#include "atl_test.h"

#include "core/cli_ovf.h"

#define ITEM(type, more)     "<Item><rasd:ResourceType>" type "</rasd:ResourceType>" more "</Item>"
#define CONTROLLER(type, id) ITEM(type, "<rasd:InstanceID>" id "</rasd:InstanceID>")
#define DISK(id, parent)                                                                                     \
    ITEM("17", "<rasd:HostResource>ovf:/disk/" id "</rasd:HostResource><rasd:Parent>" parent                 \
               "</rasd:Parent><rasd:AddressOnParent>1</rasd:AddressOnParent>")
#define ENVELOPE(href, system)                                                                               \
    "<?xml version='1.0'?><!-- <a> --><Envelope><References><File ovf:id='f' ovf:href=\"" href "\"/>"        \
    "</References><DiskSection><Disk ovf:diskId='a' ovf:fileRef='f'/>"                                       \
    "<Disk ovf:diskId='b' ovf:capacity='1500' ovf:capacityAllocationUnits='byte * 2^20'/></DiskSection>"     \
    "<Configuration ovf:id='big'/><Configuration ovf:id='small' ovf:default='true'/>"                        \
    "<VirtualSystem ovf:id='vm'>" system "</VirtualSystem></Envelope>"

static void settings_and_disks_are_read(void **state)
{
    (void)state;
    /* clang-format off */
    static const char text[] = ENVELOPE("a &amp; b.vmdk",
        "<Name> My_App (1.0) </Name><vmw:Config vmw:key='firmware' vmw:value='efi'/>"
        "<Item ovf:configuration='big'><ResourceType>3</ResourceType><VirtualQuantity>8</VirtualQuantity></Item>"
        "<Item ovf:configuration='x small'><ResourceType>3</ResourceType><VirtualQuantity>2</VirtualQuantity></Item>"
        ITEM("4", "<AllocationUnits>byte * 2^30</AllocationUnits><VirtualQuantity>4</VirtualQuantity>")
        DISK("a", "7") DISK("b", "8") CONTROLLER("20", "7") CONTROLLER("20", "8"));
    /* clang-format on */
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf found = {0};
    struct atl_error err = {0};
    struct cli_ovf ovf;
    assert_atl_ok(cli_ovf_read(text, &arena, &ovf, &err), &err);
    for (size_t i = 0; i < ovf.setting_count; i++)
        atl_buf_printf(&found, "%s=%s ", ovf.settings[i].name, ovf.settings[i].value);
    for (size_t i = 0; i < ovf.disk_count; i++)
        atl_buf_printf(&found, "%s=%s,%" PRIu64 " ", ovf.disks[i].drive,
                       ovf.disks[i].file != NULL ? ovf.disks[i].file : "", ovf.disks[i].size_gib);
    assert_string_equal(found.data,
                        "name=My-App-1.0 bios=ovmf cores=2 memory=4096 sata1=a & b.vmdk,0 sata2=,2 ");
}

static void unsafe_and_broken_files_are_refused(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {ENVELOPE("/etc/shadow", DISK("a", "7") CONTROLLER("6", "7")), "beside the OVF file"},
        {ENVELOPE("a/../../b", DISK("a", "7") CONTROLLER("6", "7")), "beside the OVF file"},
        {ENVELOPE("a", DISK("a", "7")), "no IDE, SCSI or SATA controller"},
        {ENVELOPE("a", DISK("c", "7") CONTROLLER("5", "7")), "no entry in DiskSection"},
        {ENVELOPE("a", "<VirtualSystem/>"), "exactly one"},
        {"\n<!DOCTYPE a>" ENVELOPE("a", ""), "line 2"},
        {ENVELOPE("a", "<a>"), "invalid"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct atl_error err = {0};
        struct cli_ovf ovf;
        assert_int_equal(cli_ovf_read(cases[i][0], &arena, &ovf, &err), ATL_E_INVALID);
        if (strstr(err.text, cases[i][1]) == NULL)
            fail_msg("case %zu: %s", i, err.text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(settings_and_disks_are_read),
        cmocka_unit_test(unsafe_and_broken_files_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
