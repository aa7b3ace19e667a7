/* Tests the reader of OVF files, and the translation of their machines. */
#include "atl_test.h"

#include "atoll/storage/v1/import.atl.h"
#include "import/format/ovf.h"
#include "io/xml_read.h"
#include "pure/codec/codec.h"

#define ITEM(type, more) "<Item><rasd:ResourceType>" type "</rasd:ResourceType>" more "</Item>"
#define CONTROLLER(type, id, model)                                                                          \
    ITEM(type,                                                                                               \
         "<rasd:InstanceID>" id "</rasd:InstanceID><rasd:ResourceSubType>" model "</rasd:ResourceSubType>")
#define DISK(id, parent)                                                                                     \
    ITEM("17", "<rasd:HostResource>ovf:/disk/" id "</rasd:HostResource><rasd:Parent>" parent                 \
               "</rasd:Parent><rasd:AddressOnParent>1</rasd:AddressOnParent>")
#define ENVELOPE(href, system, hardware)                                                                     \
    "<?xml version='1.0'?><!-- <a> --><Envelope><References><File ovf:id='f' ovf:href=\"" href "\"/>"        \
    "</References><DiskSection><Disk ovf:diskId='a' ovf:fileRef='f'/>"                                       \
    "<Disk ovf:diskId='b' ovf:capacity='1500' ovf:capacityAllocationUnits='byte * 2^20'/></DiskSection>"     \
    "<Configuration ovf:id='big'/><Configuration ovf:id='small' ovf:default='true'/>"                        \
    "<VirtualSystem ovf:id='vm'>" system "<VirtualHardwareSection>" hardware                                 \
    "</VirtualHardwareSection></VirtualSystem></Envelope>"
#define SYSTEM(name) "<OperatingSystemSection ovf:id='1' vmw:osType='" name "'/>"
#define UEFI         "<vmw:Config vmw:key='firmware' vmw:value='efi'/>"

/* Fails unless the metadata as JSON, with ' for ", or the error has the part. */
static void assert_size_gives(const char *text, const char *configuration, const char *part)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf found = {0};
    struct atl_machine machine = {.arena = &arena, .configuration = configuration};
    Atoll__Storage__V1__ImportMetadata *metadata = NULL;
    struct atl_xml *envelope = NULL;
    struct atl_error err = {0};
    if (atl_xml_read(text, strlen(text), &arena, &envelope, &err) == ATL_OK &&
        atl_ovf_read(envelope, &machine, &err) == ATL_OK &&
        atl_machine_translate(&machine, "ovf", &metadata, &err) == ATL_OK)
        atl_json_encode(&atl_msg_storage_v1_ImportMetadata, &metadata->base, &found, NULL);
    else
        atl_buf_text(&found, err.text);
    for (char *quote = strchr(found.data, '"'); quote != NULL; quote = strchr(quote, '"'))
        *quote = '\'';
    if (strstr(found.data, part) == NULL)
        fail_msg("%s lacks %s", found.data, part);
}

static void assert_gives(const char *text, const char *part)
{
    assert_size_gives(text, NULL, part);
}

static void settings_and_disks_are_read(void **)
{
    /* clang-format off */
    static const char text[] = ENVELOPE("a &amp; b.vmdk", "<Name> Büro_Ło\314\201dź (1.0) </Name>", UEFI
        "<Item ovf:configuration='x small'><ResourceType>3</ResourceType><VirtualQuantity>6</VirtualQuantity>"
        "<vmw:CoresPerSocket>2</vmw:CoresPerSocket></Item>"
        "<Item ovf:configuration='big'><ResourceType>3</ResourceType><VirtualQuantity>8</VirtualQuantity></Item>"
        ITEM("4", "<AllocationUnits>byte * 2^30</AllocationUnits><VirtualQuantity>4</VirtualQuantity>")
        "<EthernetPortItem><ResourceType>10</ResourceType><ResourceSubType>VmxNet3</ResourceSubType>"
        "<Address>00-50-56-aa-bb-cc</Address></EthernetPortItem>"
        DISK("a", "7") DISK("b", "8") CONTROLLER("20", "7", "AHCI") CONTROLLER("20", "8", "AHCI"));
    /* clang-format on */
    assert_gives(
        text,
        "{'name':'Buro-Lodz-1.0','sockets':3,'cores':2,'memory':4096,'bios':'ovmf','boot':'order=sata1',"
        "'cpu':'x86-64-v2-AES'}");
    assert_gives(text, "{'type':'configuration-chosen','key':'small','value':'big, small'");
    assert_size_gives(text, "big", "'sockets':1,'cores':8");
    assert_size_gives(text, "huge", "no configuration 'huge'; it offers: big, small");
    assert_gives(text, "'disks':{'sata1':{'volid':'a & b.vmdk'},'sata2':{'size':1572864000}}");
    assert_gives(text, "'net':{'net0':{'model':'vmxnet3','macaddr':'00:50:56:AA:BB:CC'}}");
}

static void the_controller_suits_the_guest(void **)
{
    static const char *const cases[][2] = {
        {ENVELOPE("a", SYSTEM("windows2019srvNext_64Guest"), DISK("a", "7") CONTROLLER("6", "7", "lsilogic")),
         "'ostype':'win11','boot':'order=sata1'"},
        {ENVELOPE("a", SYSTEM("windows9_64Guest"), DISK("a", "7") CONTROLLER("6", "7", "VirtualSCSI")),
         "'ostype':'win10','scsihw':'pvscsi'"},
        {ENVELOPE("a", SYSTEM("winXPProGuest"), DISK("a", "7") CONTROLLER("6", "7", "buslogic")),
         "order=ide1"},
        {ENVELOPE("a", SYSTEM("ubuntu64Guest"),
                  DISK("a", "7") CONTROLLER("20", "7", "vmware.nvme.controller")),
         "'scsihw':'virtio-scsi-single','boot':'order=scsi1'"},
        {ENVELOPE("a", SYSTEM("otherGuest"), UEFI DISK("a", "7") CONTROLLER("6", "7", "lsilogic")),
         "ovmf-with-lsi-unsupported"},
        {ENVELOPE("a", SYSTEM("ubuntu64Guest"), UEFI DISK("a", "7") CONTROLLER("6", "7", "VirtualSCSI")),
         "'scsihw':'virtio-scsi-single'"},
        {ENVELOPE("a", SYSTEM("windows9_64Guest"), UEFI DISK("a", "7") CONTROLLER("6", "7", "VirtualSCSI")),
         "order=sata1"},
        {ENVELOPE("a", "", UEFI "<vmw:Config vmw:key='bootOptions.efiSecureBootEnabled' vmw:value='true'/>"),
         "'machine':'q35'"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        assert_gives(cases[i][0], cases[i][1]);
}

#define DEVICE(type, model, more)                                                                            \
    ITEM(type, "<ElementName>d" type "</ElementName><ResourceSubType>" model "</ResourceSubType>" more)

static void a_card_with_several_models_gets_the_best(void **)
{
    assert_gives(ENVELOPE("a", "", DEVICE("10", "VMXNET3 virtio", "")), "'model':'virtio'");
    assert_gives(ENVELOPE("a", "", DEVICE("10", "PCNet32 vmxnet2 E1000", "")), "'model':'e1000'");
    assert_gives(ENVELOPE("a", "", DEVICE("10", "E1000 VmxNet3", "")), "'model':'vmxnet3'");
}

static void each_disk_and_device_that_is_left_out_has_a_warning(void **)
{
    /* clang-format off */
    static const char text[] = ENVELOPE("data.vmdk", "", DISK("b", "7") CONTROLLER("5", "7", "")
        DEVICE("24", "", "") DEVICE("1", "vmware.vmci", "") DEVICE("14", "", "") DEVICE("23", "vmware.usb.ehci", "")
        DEVICE("20", "vmware.nvdimm.device", "<HostResource>ovf:/disk/a</HostResource>")
        DEVICE("1", "vmware.pcipassthrough.vmiop", "") DEVICE("14", "", "<HostResource>ovf:/file/f</HostResource>"));
    /* clang-format on */
    assert_gives(text, "'},{'type':'device-ignored','key':'d20'");
    assert_gives(text, "{'type':'device-ignored','key':'d1','value':'vmware.pcipassthrough.vmiop'");
    assert_gives(text, "{'type':'device-ignored','key':'d14'");
    assert_gives(text, "{'type':'disk-ignored','key':'a','value':'data.vmdk',"
                       "'text':'the disk and its data are not imported'}]");
}

static void properties_sections_and_settings_without_use_are_named(void **)
{
    /* clang-format off */
    static const char text[] = ENVELOPE("a",
        "<ProductSection ovf:class='vami' ovf:instance='x'><Property ovf:key='ip0' ovf:value='secret'/></ProductSection>"
        "<ProductSection><Property ovf:key='password'/></ProductSection><InstallSection/><EulaSection/>"
        "<vmw:BootOrderSection vmw:type='cdrom'/>",
        UEFI "<vmw:Config vmw:key='nestedHVEnabled' vmw:value='true'/><vmw:Config vmw:key='vvtdEnabled' vmw:value='false'/>"
        "<vmw:ExtraConfig vmw:key='guestinfo.role' vmw:value='a'/>"
        ITEM("10", "<ElementName>lan</ElementName><AutomaticAllocation>false</AutomaticAllocation>"));
    /* clang-format on */
    assert_gives(text, "{'type':'properties-ignored','key':'vami.ip0.x, password','text'");
    assert_gives(text, "'key':'InstallSection, boot from cdrom, nestedHVEnabled, guestinfo.role'");
    assert_gives(text, "'key':'AutomaticAllocation of 'lan''");
}

static void version_0_9_and_the_boot_order_are_read(void **)
{
    /* clang-format off */
    static const char text[] =
        "<ovf:Envelope><References><File ovf:id='f' ovf:href='data'/><File ovf:id='g' ovf:href='system'/></References>"
        "<Section xsi:type='ovf:DiskSection_Type'><Disk ovf:diskId='a' ovf:fileRef='f'/>"
        "<Disk ovf:diskId='b' ovf:fileRef='g'/></Section><Content xsi:type='ovf:VirtualSystem_Type' ovf:id='old'>"
        "<Section xsi:type='ovf:OperatingSystemSection_Type' ovf:id='94'/><Section xsi:type='ovf:VirtualHardwareSection_Type'>"
        ITEM("6", "<InstanceId>3</InstanceId>")
        ITEM("17", "<InstanceId>4</InstanceId><HostResource>/disk/a</HostResource><Parent>3</Parent>")
        ITEM("17", "<InstanceId>5</InstanceId><HostResource>/disk/b</HostResource><Parent>3</Parent>"
                   "<AddressOnParent>1</AddressOnParent>")
        "</Section><vmw:BootOrderSection vmw:instanceId='5' vmw:type='disk'/></Content></ovf:Envelope>";
    /* clang-format on */
    assert_gives(text,
                 "'name':'old','ostype':'l26','scsihw':'virtio-scsi-single','boot':'order=scsi1;scsi0'");
    assert_gives(text, "'scsi1':{'volid':'system'}");
}

static void unsafe_and_broken_files_are_refused(void **)
{
    static const char *const cases[][2] = {
        {ENVELOPE("/etc/shadow", "", DISK("a", "7") CONTROLLER("6", "7", "")), "beside the OVF file"},
        {ENVELOPE("a/../../b", "", DISK("a", "7") CONTROLLER("6", "7", "")), "beside the OVF file"},
        {ENVELOPE("a", "", DISK("a", "7")), "no IDE, SCSI or SATA controller"},
        {ENVELOPE("a", "", DISK("c", "7") CONTROLLER("5", "7", "")), "no entry in DiskSection"},
        {ENVELOPE("a", "<VirtualSystem/>", ""), "exactly one"},
        {"\n<!DOCTYPE a [<!ENTITY b 'c'>]><Envelope>&b;</Envelope>", "line 2: a DOCTYPE"},
        {ENVELOPE("a", "\n<a>", ""), "line 2: invalid XML"},
        {"<html/>", "not OVF"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        assert_gives(cases[i][0], cases[i][1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(settings_and_disks_are_read),
        cmocka_unit_test(the_controller_suits_the_guest),
        cmocka_unit_test(a_card_with_several_models_gets_the_best),
        cmocka_unit_test(each_disk_and_device_that_is_left_out_has_a_warning),
        cmocka_unit_test(properties_sections_and_settings_without_use_are_named),
        cmocka_unit_test(version_0_9_and_the_boot_order_are_read),
        cmocka_unit_test(unsafe_and_broken_files_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
