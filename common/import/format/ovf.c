/* Reads the machine of an OVF file; see ovf.h. */
#include "import/format/ovf.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "pure/base/number.h"
#include "pure/base/text.h"

enum resource_type {
    PROCESSOR = 3,
    MEMORY = 4,
    IDE_CONTROLLER = 5,
    SCSI_CONTROLLER = 6,
    NIC = 10,
    INPUT_DEVICE = 13,
    FLOPPY_DRIVE = 14,
    CD_DRIVE = 15,
    DVD_DRIVE = 16,
    DISK = 17,
    OTHER_CONTROLLER = 20,
    SERIAL_PORT = 21,
    USB_CONTROLLER = 23,
    DISPLAY = 24,
    LOGICAL_DISK = 31,
};

constexpr int ITEMS_MAX = 1024;
constexpr int ADDRESS_MAX = 255;

struct reader {
    const struct atl_xml *envelope;
    const struct atl_xml *system;
    const struct atl_xml *hardware;
    const char *variant; /* the size of the machine, if the file offers any; otherwise "" */
    struct atl_machine *machine;
    const struct atl_xml *imported[ATL_MACHINE_DISKS_MAX]; /* the entry of DiskSection for each disk */
};

static const char *text_of(const struct reader *r, const struct atl_xml *element, const char *name)
{
    return atl_xml_child_text(element, name, r->machine->arena);
}

const char *atl_ovf_name(const struct atl_xml *element, struct atl_arena *arena)
{
    const char *type = atl_xml_attribute(element, "type");
    if ((strcmp(element->name, "Section") != 0 && strcmp(element->name, "Content") != 0) ||
        !atl_text_ends(type, "_Type"))
        return element->name;
    const char *name = strchr(type, ':') != NULL ? strchr(type, ':') + 1 : type;
    return atl_arena_strndup(arena, name, strlen(name) - strlen("_Type"));
}

static const struct atl_xml *find_section(const struct reader *r, const struct atl_xml *parent,
                                          const char *name)
{
    const struct atl_xml *child = parent->child;
    while (child != NULL && strcmp(atl_ovf_name(child, r->machine->arena), name) != 0)
        child = child->sibling;
    return child;
}

static const char *id_of(const struct reader *r, const struct atl_xml *item)
{
    return text_of(r, item, atl_xml_child(item, "InstanceID") != NULL ? "InstanceID" : "InstanceId");
}

static const char *title_of(const struct reader *r, const struct atl_xml *item)
{
    return text_of(r, item, atl_xml_child(item, "ElementName") != NULL ? "ElementName" : "Caption");
}

/* Returns 0 for anything but a number. */
static uint64_t number_of(const struct reader *r, const struct atl_xml *element, const char *name)
{
    uint64_t number = 0;
    return atl_uint_from_text(text_of(r, element, name), &number) ? number : 0;
}

static bool is_true(const char *text)
{
    bool value = false;
    return atl_bool_from_text(text, &value) && value;
}

/* Converts an amount in "byte * 2^20" or "MegaBytes" to bytes. Returns 0 if it is invalid. */
static uint64_t convert_size(const char *amount, const char *units)
{
    static const char *const words[][2] = {
        {"byte", "bytes"}, {"KiloBytes", "KB"}, {"MegaBytes", "MB"}, {"GigaBytes", "GB"}};
    const char *power = strstr(units, "2^");
    unsigned long exponent = power != NULL ? strtoul(power + 2, NULL, 10) : 64;
    uint64_t value = 0;
    for (size_t i = 0; i < ATL_COUNT(words); i++)
        if (strcasecmp(units, words[i][0]) == 0 || strcasecmp(units, words[i][1]) == 0)
            exponent = 10 * i;
    if (!atl_uint_from_text(amount, &value) || exponent > 40 || value > (UINT64_MAX >> 1) >> exponent)
        return 0;
    return value << exponent;
}

static bool is_item(const struct reader *r, const struct atl_xml *element)
{
    if (strcmp(element->name, "Item") != 0 && strcmp(element->name, "StorageItem") != 0 &&
        strcmp(element->name, "EthernetPortItem") != 0)
        return false;
    const char *bound = atl_xml_attribute(element, "bound");
    if (strcmp(bound, "min") == 0 || strcmp(bound, "max") == 0)
        return false;
    const char *variants = atl_xml_attribute(element, "configuration");
    if (variants[0] == '\0')
        return true;
    const size_t length = strlen(r->variant);
    for (; *variants != '\0'; variants += strspn(variants, " ")) {
        if (strcspn(variants, " ") == length && strncmp(variants, r->variant, length) == 0)
            return true;
        variants += strcspn(variants, " ");
    }
    return false;
}

/* --- disks --- */

static bool read_controller(const struct reader *r, const char *id, struct atl_machine_disk *disk)
{
    const struct atl_xml *item = r->hardware->child;
    while (item != NULL && (!is_item(r, item) || strcmp(id_of(r, item), id) != 0))
        item = item->sibling;
    const char *model = text_of(r, item, "ResourceSubType");
    const uint64_t type = number_of(r, item, "ResourceType");
    disk->controller = (uint32_t)(number_of(r, item, "Address") & ADDRESS_MAX);
    disk->bus = type == IDE_CONTROLLER ? ATL_MACHINE_IDE : ATL_MACHINE_SATA;
    if (type == SCSI_CONTROLLER || strcasecmp(model, "VirtioSCSI") == 0 ||
        strcasecmp(model, "lsilogicsas") == 0) {
        disk->bus = ATL_MACHINE_SCSI;
        disk->model = model;
    } else if (strstr(model, "nvme") != NULL || strstr(model, "NVMe") != NULL) {
        disk->bus = ATL_MACHINE_NVME;
    }
    return type == IDE_CONTROLLER || type == SCSI_CONTROLLER || type == OTHER_CONTROLLER;
}

/* The capacity may be "${NAME}", which stands for the value of a property. */
static uint64_t read_capacity(const struct reader *r, const struct atl_xml *source)
{
    const char *amount = atl_xml_attribute(source, "capacity");
    const char *units = atl_xml_attribute(source, "capacityAllocationUnits");
    if (atl_text_begins(amount, "${")) {
        const char *key = atl_arena_strndup(r->machine->arena, amount + 2, strcspn(amount + 2, "}"));
        amount = atl_xml_attribute(atl_xml_find_by(r->envelope, "Property", "key", key), "value");
    }
    return convert_size(amount, units[0] != '\0' ? units : "byte");
}

static enum atl_code read_source(const struct reader *r, const struct atl_xml *source,
                                 struct atl_machine_disk *disk, struct atl_error *err)
{
    const char *id = atl_xml_attribute(source, "diskId");
    const char *reference = atl_xml_attribute(source, "fileRef");
    disk->size_bytes = read_capacity(r, source);
    if (atl_xml_attribute(source, "parentRef")[0] != '\0')
        return atl_fail(err, ATL_E_INVALID, NULL, "disk '%s' holds only the changes of another disk", id);
    if (reference[0] == '\0' && disk->size_bytes == 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "disk '%s' has no valid size", id);
    if (reference[0] == '\0')
        return ATL_OK;
    const struct atl_xml *file = atl_xml_find_by(r->envelope, "File", "id", reference);
    if (file == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "disk '%s' needs the file '%s', which References lacks", id,
                        reference);
    disk->file = atl_xml_attribute(file, "href");
    if (disk->file[0] == '\0' || disk->file[0] == '/' || strstr(disk->file, "://") != NULL ||
        strstr(atl_arena_format(r->machine->arena, "/%s/", disk->file), "/../") != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "disk '%s' must be a file beside the OVF file, not '%s'",
                        id, disk->file);
    if (atl_xml_attribute(file, "chunkSize")[0] != '\0')
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is split; join its parts and remove chunkSize",
                        disk->file);
    return ATL_OK;
}

/* Returns the entry of DiskSection that the item names, or NULL. */
static const struct atl_xml *find_source(const struct reader *r, const struct atl_xml *item)
{
    const char *slash = strrchr(text_of(r, item, "HostResource"), '/');
    return slash != NULL ? atl_xml_find_by(r->envelope, "Disk", "diskId", slash + 1) : NULL;
}

/* VMware has one such section for each boot device, in their order. */
static uint32_t find_boot_position(const struct reader *r, const struct atl_xml *item)
{
    uint32_t position = 1;
    for (const struct atl_xml *section = atl_xml_find(r->system, NULL, "BootOrderSection"); section != NULL;
         section = atl_xml_find(r->system, section, "BootOrderSection"), position++)
        if (id_of(r, item)[0] != '\0' &&
            strcmp(atl_xml_attribute(section, "instanceId"), id_of(r, item)) == 0)
            return position;
    return 0;
}

static enum atl_code read_disk(struct reader *r, const struct atl_xml *item, struct atl_error *err)
{
    const char *resource = text_of(r, item, "HostResource");
    const struct atl_xml *source = find_source(r, item);
    struct atl_machine_disk disk = {.unit = (uint32_t)(number_of(r, item, "AddressOnParent") & ADDRESS_MAX)};
    if (source == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "disk '%s' has no entry in DiskSection", resource);
    if (!read_controller(r, text_of(r, item, "Parent"), &disk))
        return atl_fail(err, ATL_E_INVALID, NULL, "disk '%s' has no IDE, SCSI or SATA controller", resource);
    ATL_TRY(read_source(r, source, &disk, err));
    disk.boot_position = find_boot_position(r, item);
    ATL_TRY(atl_machine_add_disk(r->machine, disk, err));
    r->imported[r->machine->disk_count - 1] = source;
    return ATL_OK;
}

/* Such a disk lies on another kind of device, belongs to another size of the machine, or is not attached. */
static void warn_about_other_disks(const struct reader *r)
{
    const struct atl_xml *section = find_section(r, r->envelope, "DiskSection");
    const struct atl_xml *source = NULL;
    while (r->machine->warning_count < ATL_MACHINE_WARNINGS_MAX &&
           (source = atl_xml_find(section, source, "Disk")) != NULL) {
        size_t at = 0;
        while (at < r->machine->disk_count && r->imported[at] != source)
            at++;
        if (at < r->machine->disk_count)
            continue;
        struct atl_machine_disk other = {0};
        if (r->machine->other_disk_count < ATL_MACHINE_DISKS_MAX &&
            read_source(r, source, &other, NULL) == ATL_OK && other.file != NULL)
            r->machine->other_disks[r->machine->other_disk_count++] = other;
        const struct atl_xml *file =
            atl_xml_find_by(r->envelope, "File", "id", atl_xml_attribute(source, "fileRef"));
        atl_machine_warn(r->machine, "disk-ignored", atl_xml_attribute(source, "diskId"),
                         atl_xml_attribute(file, "href"));
    }
}

/* --- other devices --- */

static enum atl_code read_processors(const struct reader *r, const struct atl_xml *item,
                                     struct atl_error *err)
{
    r->machine->processors = number_of(r, item, "VirtualQuantity");
    r->machine->cores_per_socket = number_of(r, item, "CoresPerSocket");
    if (r->machine->processors > 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, NULL, "cannot read the number of processors '%s'",
                    text_of(r, item, "VirtualQuantity"));
}

static enum atl_code read_memory(const struct reader *r, const struct atl_xml *item, struct atl_error *err)
{
    const char *amount = text_of(r, item, "VirtualQuantity");
    const char *units = text_of(r, item, "AllocationUnits");
    r->machine->memory_mib = (convert_size(amount, units[0] != '\0' ? units : "MB") + (1 << 20) - 1) >> 20;
    if (r->machine->memory_mib > 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, NULL, "cannot read the memory size '%s %s'", amount, units);
}

/* VirtualBox has the address only in its own section. */
static enum atl_code read_nic(const struct reader *r, const struct atl_xml *item, struct atl_error *err)
{
    struct atl_machine_nic nic = {text_of(r, item, "ResourceSubType"), text_of(r, item, "Address"),
                                  text_of(r, item, "Connection")};
    const struct atl_xml *network = atl_xml_find(atl_xml_child(r->system, "Machine"), NULL, "Network");
    size_t position = 0;
    for (const struct atl_xml *adapter = network != NULL ? network->child : NULL; adapter != NULL;
         adapter = adapter->sibling)
        if (is_true(atl_xml_attribute(adapter, "enabled")) && position++ == r->machine->nic_count)
            nic.mac = atl_xml_attribute(adapter, "MACAddress");
    return atl_machine_add_nic(r->machine, nic, err);
}

/* True for a device that the new VM has in its own way, and for an empty drive. */
static bool is_basic_device(uint64_t type, const char *model, bool has_image)
{
    if (strstr(model, "nvdimm") != NULL || strstr(model, "passthrough") != NULL || has_image)
        return false;
    return type == IDE_CONTROLLER || type == SCSI_CONTROLLER || type == OTHER_CONTROLLER ||
           type == INPUT_DEVICE || type == FLOPPY_DRIVE || type == CD_DRIVE || type == DVD_DRIVE ||
           type == USB_CONTROLLER || type == DISPLAY || strcmp(model, "vmware.vmci") == 0;
}

static void warn_about_device(const struct reader *r, const struct atl_xml *item, uint64_t type)
{
    const char *model = text_of(r, item, "ResourceSubType");
    const char *name = title_of(r, item);
    const char *image = strrchr(text_of(r, item, "HostResource"), '/');
    if ((type == CD_DRIVE || type == DVD_DRIVE) && image != NULL)
        atl_machine_warn(r->machine, "cdrom-image-ignored", name,
                         atl_xml_attribute(atl_xml_find_by(r->envelope, "File", "id", image + 1), "href"));
    else if (strcmp(model, "vmware.vtpm") == 0)
        atl_machine_warn(r->machine, "tpm-state-lost", "tpmstate0", NULL);
    else if (!is_basic_device(type, model, image != NULL))
        atl_machine_warn(r->machine, "device-ignored",
                         name[0] != '\0' ? name
                                         : atl_arena_format(r->machine->arena, "ResourceType %" PRIu64, type),
                         model);
}

/* Atoll reserves nothing, and connects every interface. */
static void warn_about_options(const struct reader *r, const struct atl_xml *item, uint64_t type)
{
    const char *connects = text_of(r, item, "AutomaticAllocation");
    const char *const unused[] = {
        number_of(r, item, "Reservation") > 0 ? "Reservation" : NULL,
        number_of(r, item, "Limit") > 0 ? "Limit" : NULL,
        type == NIC && connects[0] != '\0' && !is_true(connects) ? "AutomaticAllocation" : NULL};
    for (size_t i = 0; i < ATL_COUNT(unused); i++)
        if (unused[i] != NULL)
            atl_machine_warn(r->machine, "settings-ignored",
                             atl_arena_format(r->machine->arena, "%s of '%s'", unused[i], title_of(r, item)),
                             text_of(r, item, unused[i]));
}

static enum atl_code read_item(struct reader *r, const struct atl_xml *item, struct atl_error *err)
{
    const uint64_t type = number_of(r, item, "ResourceType");
    warn_about_options(r, item, type);
    switch (type) {
    case PROCESSOR:
        return read_processors(r, item, err);
    case MEMORY:
        return read_memory(r, item, err);
    case NIC:
        return read_nic(r, item, err);
    case DISK:
    case LOGICAL_DISK:
        return read_disk(r, item, err);
    case SERIAL_PORT:
        r->machine->serial_count++;
        return ATL_OK;
    case 0:
        return atl_fail(err, ATL_E_INVALID, NULL, "the item '%s' has no valid ResourceType",
                        title_of(r, item));
    default:
        warn_about_device(r, item, type);
        return ATL_OK;
    }
}

/* --- the system --- */

static const char *vmware_setting(const struct reader *r, const char *key)
{
    return atl_xml_attribute(atl_xml_find_by(r->hardware, "Config", "key", key)
                                 ?: atl_xml_find_by(r->hardware, "ExtraConfig", "key", key),
                             "value");
}

/* The numbers of the standard are the last resort, because exporters often write "other". */
static const char *read_ostype(const struct reader *r)
{
    const struct atl_xml *section = find_section(r, r->system, "OperatingSystemSection");
    const char *const names[] = {atl_xml_attribute(section, "osType"), text_of(r, section, "OSType"),
                                 text_of(r, section, "Description")};
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        if (atl_machine_ostype(names[i]) != NULL)
            return atl_machine_ostype(names[i]);
    const char *id = atl_arena_format(r->machine->arena, " %s ", atl_xml_attribute(section, "id"));
    return strstr(" 36 79 80 82 83 84 85 93 94 95 96 99 100 101 106 107 108 109 ", id) != NULL ? "l26" : NULL;
}

static void read_system(const struct reader *r)
{
    struct atl_machine *machine = r->machine;
    const struct atl_xml *virtualbox = atl_xml_child(r->system, "Machine");
    machine->name = text_of(r, r->system, "Name");
    if (machine->name[0] == '\0')
        machine->name = atl_xml_attribute(r->system, "id");
    machine->description = text_of(r, find_section(r, r->system, "AnnotationSection"), "Annotation");
    machine->ostype = read_ostype(r);
    machine->has_uefi =
        strcasecmp(vmware_setting(r, "firmware"), "efi") == 0 ||
        atl_text_begins(atl_xml_attribute(atl_xml_find(virtualbox, NULL, "Firmware"), "type"), "EFI");
    machine->has_secure_boot = is_true(vmware_setting(r, "bootOptions.efiSecureBootEnabled")) ||
                               is_true(vmware_setting(r, "uefi.secureBoot.enabled"));
}

/* Returns the number of machines, and one of them. */
static size_t count_systems(const struct reader *r, const struct atl_xml **ret_system)
{
    static const char *const names[] = {"VirtualSystem", "Content"};
    size_t count = 0;
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        for (const struct atl_xml *at = NULL; (at = atl_xml_find(r->envelope, at, names[i])) != NULL;) {
            if (strcmp(atl_ovf_name(at, r->machine->arena), "VirtualSystem") != 0)
                continue;
            *ret_system = at;
            count++;
        }
    }
    return count;
}

static enum atl_code find_system(struct reader *r, struct atl_error *err)
{
    if (strcmp(r->envelope->name, "Envelope") != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the XML text is not OVF: it begins with <%s>",
                        r->envelope->name);
    const size_t count = count_systems(r, &r->system);
    if (r->system == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file describes no VirtualSystem");
    if (count > 1)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the file must describe exactly one VirtualSystem; export each machine by itself");
    r->hardware = find_section(r, r->system, "VirtualHardwareSection");
    if (r->hardware == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the VirtualSystem has no VirtualHardwareSection");
    return ATL_OK;
}

static enum atl_code choose_configuration(struct reader *r, struct atl_error *err)
{
    struct atl_machine *machine = r->machine;
    const char *wanted = machine->configuration;
    const char *offered = "";
    const struct atl_xml *chosen = NULL;
    for (const struct atl_xml *at = NULL; machine->configuration_count < ATL_MACHINE_SIZES_MAX &&
                                          (at = atl_xml_find(r->envelope, at, "Configuration")) != NULL;) {
        const char *id = atl_xml_attribute(at, "id");
        if (wanted != NULL ? strcmp(id, wanted) == 0
                           : chosen == NULL || is_true(atl_xml_attribute(at, "default")))
            chosen = at;
        offered = atl_arena_format(machine->arena, "%s%s%.60s", offered, offered[0] != '\0' ? ", " : "", id);
        machine->configurations[machine->configuration_count++] = id;
    }
    if (wanted != NULL && chosen == NULL)
        return atl_fail(err, ATL_E_INVALID, "configuration",
                        "the file has no configuration '%s'; it offers: %s", wanted,
                        offered[0] != '\0' ? offered : "none");
    r->variant = machine->configuration = atl_xml_attribute(chosen, "id");
    if (wanted == NULL && machine->configuration_count > 1)
        atl_machine_warn(machine, "configuration-chosen", r->variant, offered);
    return ATL_OK;
}

enum atl_code atl_ovf_read(const struct atl_xml *envelope, struct atl_machine *machine, struct atl_error *err)
{
    struct reader r = {.envelope = envelope, .machine = machine};
    size_t count = 0;
    ATL_TRY(find_system(&r, err));
    ATL_TRY(choose_configuration(&r, err));
    read_system(&r);
    for (const struct atl_xml *item = r.hardware->child; item != NULL; item = item->sibling) {
        if (++count > ITEMS_MAX)
            return atl_fail(err, ATL_E_INVALID, NULL, "the machine has more than %d items", ITEMS_MAX);
        if (is_item(&r, item))
            ATL_TRY(read_item(&r, item, err));
    }
    warn_about_other_disks(&r);
    atl_ovf_warn_of_unused(r.system, r.hardware, machine);
    return ATL_OK;
}
