/* Reads the settings and the disks of a VM from an OVF file. */
#include "core/cli_ovf.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "core/cli_xml.h"
#include "pure/number.h"

/* The values of ResourceType. */
#define PROCESSOR "3"
#define MEMORY    "4"
#define DISK      "17"

enum { NAME_LENGTH_MAX = 63 };

static const struct bus {
    const char *resource_type;
    const char *name;
    uint64_t drives;
} buses[] = {{"5", "ide", 4}, {"6", "scsi", 31}, {"20", "sata", 6}};

struct reader {
    const struct cli_xml *top;
    const char *variant; /* the default of a file with several sizes of the VM, or "" */
    struct atl_arena *arena;
    struct cli_ovf *ovf;
};

/* The first value counts. */
static void add_setting(struct cli_ovf *ovf, const char *name, const char *value)
{
    for (size_t i = 0; i < ovf->setting_count; i++)
        if (strcmp(ovf->settings[i].name, name) == 0)
            return;
    atl_assert(ovf->setting_count < CLI_OVF_SETTINGS_MAX);
    if (value[0] != '\0')
        ovf->settings[ovf->setting_count++] = (struct atl_param){name, value};
}

static const struct cli_xml *find_by_attribute(const struct cli_xml *top, const char *name, const char *key,
                                               const char *value)
{
    const struct cli_xml *element = cli_xml_find(top, name);
    while (element != NULL && strcmp(cli_xml_attribute(element, key), value) != 0)
        element = cli_xml_find(element, name);
    return element;
}

static const char *to_dns_name(const char *text, struct atl_arena *arena)
{
    char *name = atl_arena_alloc(arena, NAME_LENGTH_MAX + 1);
    size_t length = 0;
    for (; *text != '\0' && length < NAME_LENGTH_MAX; text++)
        if (isalnum((unsigned char)*text))
            name[length++] = *text;
        else if (length > 0 && isalnum((unsigned char)name[length - 1]))
            name[length++] = *text == '.' ? '.' : '-';
    if (length > 0 && !isalnum((unsigned char)name[length - 1]))
        name[length - 1] = '\0';
    return name;
}

/* Converts an amount in "byte * 2^20" or "MegaBytes" to units of 2^shift bytes, rounded up. 0: invalid. */
static uint64_t convert_size(const char *amount, const char *units, unsigned int shift)
{
    static const char *const words[] = {"byte", "KiloBytes", "MegaBytes", "GigaBytes"};
    const char *power = strstr(units, "2^");
    unsigned long exponent = power != NULL ? strtoul(power + 2, NULL, 10) : 64;
    uint64_t value = 0;
    for (size_t i = 0; i < ATL_COUNT(words); i++)
        if (strcasecmp(units, words[i]) == 0)
            exponent = 10 * i;
    if (!atl_uint_from_text(amount, &value) || exponent > 40 || value > (UINT64_MAX >> 1) >> exponent)
        return 0;
    return ((value << exponent) + (UINT64_C(1) << shift) - 1) >> shift;
}

static bool is_item(const struct reader *r, const struct cli_xml *element)
{
    if (strcmp(element->name, "Item") != 0 && strcmp(element->name, "StorageItem") != 0)
        return false;
    const char *variants = cli_xml_attribute(element, "configuration");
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

static const struct bus *find_bus(const struct reader *r, const char *controller)
{
    for (const struct cli_xml *item = r->top; item != NULL; item = item->next) {
        if (!is_item(r, item) || strcmp(cli_xml_child_text(item, "InstanceID"), controller) != 0)
            continue;
        if (strcmp(cli_xml_child_text(item, "ResourceSubType"), "VirtualSCSI") == 0)
            add_setting(r->ovf, "scsihw", "pvscsi");
        for (size_t i = 0; i < ATL_COUNT(buses); i++)
            if (strcmp(cli_xml_child_text(item, "ResourceType"), buses[i].resource_type) == 0)
                return &buses[i];
    }
    return NULL;
}

/* Two controllers may use the same address. The second disk then takes the next free drive. */
static const char *choose_drive(const struct reader *r, const struct bus *bus, const char *address)
{
    const uint64_t first = strtoull(address, NULL, 10) % bus->drives;
    for (uint64_t i = 0; i < bus->drives; i++) {
        const char *drive = atl_arena_format(r->arena, "%s%" PRIu64, bus->name, (first + i) % bus->drives);
        size_t k = 0;
        while (k < r->ovf->disk_count && strcmp(r->ovf->disks[k].drive, drive) != 0)
            k++;
        if (k == r->ovf->disk_count)
            return drive;
    }
    return NULL;
}

static enum atl_code read_source(const struct reader *r, const struct cli_xml *source,
                                 struct cli_ovf_disk *disk, struct atl_error *err)
{
    const char *id = cli_xml_attribute(source, "diskId");
    const char *reference = cli_xml_attribute(source, "fileRef");
    const char *units = cli_xml_attribute(source, "capacityAllocationUnits");
    if (cli_xml_attribute(source, "parentRef")[0] != '\0')
        return atl_fail(err, ATL_E_INVALID, NULL, "disk '%s' holds only the changes of another disk", id);
    if (reference[0] == '\0') {
        disk->size_gib =
            convert_size(cli_xml_attribute(source, "capacity"), units[0] != '\0' ? units : "byte", 30);
        return disk->size_gib > 0 ? ATL_OK
                                  : atl_fail(err, ATL_E_INVALID, NULL, "disk '%s' has no valid size", id);
    }
    const struct cli_xml *file = find_by_attribute(r->top, "File", "id", reference);
    disk->file = cli_xml_attribute(file, "href");
    if (disk->file[0] == '\0' || disk->file[0] == '/' || strstr(disk->file, "://") != NULL ||
        strstr(atl_arena_format(r->arena, "/%s/", disk->file), "/../") != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "disk '%s' must be a file beside the OVF file, not '%s'",
                        id, disk->file);
    if (cli_xml_attribute(file, "chunkSize")[0] != '\0')
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is split; join its parts and remove chunkSize",
                        disk->file);
    return ATL_OK;
}

static enum atl_code read_disk(const struct reader *r, const struct cli_xml *item, struct atl_error *err)
{
    const char *resource = cli_xml_child_text(item, "HostResource");
    const char *slash = strrchr(resource, '/');
    const struct cli_xml *source =
        slash != NULL ? find_by_attribute(r->top, "Disk", "diskId", slash + 1) : NULL;
    const struct bus *bus = find_bus(r, cli_xml_child_text(item, "Parent"));
    if (source == NULL || bus == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "disk '%s' has no %s", resource,
                        source == NULL ? "entry in DiskSection" : "IDE, SCSI or SATA controller");
    struct cli_ovf_disk disk = {.drive = choose_drive(r, bus, cli_xml_child_text(item, "AddressOnParent"))};
    if (disk.drive == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "a VM has at most %" PRIu64 " %s disks", bus->drives,
                        bus->name);
    enum atl_code code = read_source(r, source, &disk, err);
    if (code == ATL_OK)
        r->ovf->disks[r->ovf->disk_count++] = disk;
    return code;
}

static enum atl_code read_item(const struct reader *r, const struct cli_xml *item, struct atl_error *err)
{
    const char *type = cli_xml_child_text(item, "ResourceType");
    const char *amount = cli_xml_child_text(item, "VirtualQuantity");
    if (strcmp(type, DISK) == 0)
        return read_disk(r, item, err);
    if (strcmp(type, PROCESSOR) == 0)
        add_setting(r->ovf, "cores", amount);
    if (strcmp(type, MEMORY) != 0)
        return ATL_OK;
    const char *units = cli_xml_child_text(item, "AllocationUnits");
    const uint64_t mib = convert_size(amount, units[0] != '\0' ? units : "MegaBytes", 20);
    if (mib == 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "cannot read the memory size '%s %s'", amount, units);
    add_setting(r->ovf, "memory", atl_arena_format(r->arena, "%" PRIu64, mib));
    return ATL_OK;
}

/* VMware and VirtualBox each have their own element. */
static bool has_uefi(const struct cli_xml *top)
{
    return strcmp(cli_xml_attribute(find_by_attribute(top, "Config", "key", "firmware"), "value"), "efi") ==
               0 ||
           strncmp(cli_xml_attribute(cli_xml_find(top, "Firmware"), "type"), "EFI", 3) == 0;
}

enum atl_code cli_ovf_read(const char *text, struct atl_arena *arena, struct cli_ovf *ovf,
                           struct atl_error *err)
{
    *ovf = (struct cli_ovf){0};
    struct reader r = {.top = cli_xml_read(text, arena, err), .arena = arena, .ovf = ovf};
    if (r.top == NULL)
        return ATL_E_INVALID;
    const struct cli_xml *system = cli_xml_find(r.top, "VirtualSystem");
    if (system == NULL || cli_xml_find(system, "VirtualSystem") != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file must describe exactly one VirtualSystem");
    const struct cli_xml *variant = find_by_attribute(r.top, "Configuration", "default", "true");
    r.variant = cli_xml_attribute(variant != NULL ? variant : cli_xml_find(r.top, "Configuration"), "id");
    add_setting(ovf, "name", to_dns_name(cli_xml_child_text(system, "Name"), arena));
    add_setting(ovf, "name", to_dns_name(cli_xml_attribute(system, "id"), arena));
    if (has_uefi(r.top))
        add_setting(ovf, "bios", "ovmf");
    enum atl_code code = ATL_OK;
    for (const struct cli_xml *element = system; code == ATL_OK && element != NULL; element = element->next)
        if (is_item(&r, element))
            code = read_item(&r, element, err);
    return code;
}
