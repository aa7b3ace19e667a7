/* Translates a machine of another hypervisor into the settings of a VM; see machine.h. */
#include "import/format/machine.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "atoll/storage/v1/import.msg.h"
#include "pure/codec/codec.h"
#include "pure/formats/lines.h"
#include "pure/formats/utf8.h"
#include "pure/guest/hardware.h"

constexpr int NAME_LENGTH_MAX = 63;
constexpr int DESCRIPTION_MAX = 8192;
constexpr int PROCESSORS_MAX = 4096;
constexpr int MEMORY_MIN_MIB = 16;
constexpr int MEMORY_MAX_MIB = 64 << 20;

enum atl_code atl_machine_add_disk(struct atl_machine *machine, struct atl_machine_disk disk,
                                   struct atl_error *err)
{
    if (machine->disk_count == ATL_MACHINE_DISKS_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "the machine has more than %d disks",
                        ATL_MACHINE_DISKS_MAX);
    machine->disks[machine->disk_count++] = disk;
    return ATL_OK;
}

enum atl_code atl_machine_add_nic(struct atl_machine *machine, struct atl_machine_nic nic,
                                  struct atl_error *err)
{
    if (machine->nic_count == ATL_MACHINE_NICS_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "the machine has more than %d network interfaces",
                        ATL_MACHINE_NICS_MAX);
    machine->nics[machine->nic_count++] = nic;
    return ATL_OK;
}

/* --- warnings --- */

static const char *const warning_texts[][2] = {
    {"cdrom-image-ignored", "the image in the CD drive is not imported"},
    {"configuration-chosen", "the file also offers other sizes of the machine"},
    {"controller-changed", "the disk gets another controller; the guest needs its driver to boot"},
    {"device-ignored", "the device is not imported"},
    {"disk-ignored", "the disk and its data are not imported"},
    {"disk-is-shared", "other machines share this disk; the new VM gets a copy of its own"},
    {"disk-is-smaller", "the disk is smaller than the OVF file declares; grow it after the import"},
    {"efi-state-lost", "the boot entries and keys of UEFI are not imported"},
    {"guest-is-running", "the machine is running or suspended; shut it down before the import"},
    {"nvme-unsupported", "the NVMe disk gets another controller; the guest needs its driver to boot"},
    {"ova-needs-extracting", "the disk is compressed, and needs space to be unpacked"},
    {"ovmf-with-lsi-unsupported", "UEFI cannot boot from an LSI controller, so the VM gets VirtIO SCSI"},
    {"properties-ignored",
     "these OVF properties are not set; give them with citype=ovf before the first start"},
    {"serial-port-socket-only", "the serial port becomes a socket"},
    {"settings-ignored", "these settings of the source are not imported"},
    {"start-fails", "the new VM cannot start on this node"},
    {"start-warns", "the start of the new VM gives a warning"},
    {"tpm-state-lost", "the TPM is not imported; keep the recovery keys of encrypted disks ready"},
};

Atoll__Storage__V1__ImportWarning *atl_machine_warning(const char *type, const char *key, const char *value,
                                                       struct atl_arena *arena)
{
    auto warning = pb_storage_import_warning_new(arena);
    size_t at = 0;
    while (at < ATL_COUNT(warning_texts) && strcmp(warning_texts[at][0], type) != 0)
        at++;
    atl_assert(at < ATL_COUNT(warning_texts));
    pb_storage_import_warning_set_type(warning, type);
    pb_storage_import_warning_set_key(warning, key);
    pb_storage_import_warning_set_value(warning, value != NULL && value[0] != '\0' ? value : NULL);
    pb_storage_import_warning_set_text(warning, warning_texts[at][1]);
    return warning;
}

void atl_machine_warn(struct atl_machine *machine, const char *type, const char *key, const char *value)
{
    if (machine->warning_count + 1 == ATL_MACHINE_WARNINGS_MAX)
        machine->warnings[machine->warning_count++] =
            atl_machine_warning("settings-ignored", "further warnings", NULL, machine->arena);
    if (machine->warning_count < ATL_MACHINE_WARNINGS_MAX)
        machine->warnings[machine->warning_count++] = atl_machine_warning(type, key, value, machine->arena);
}

/* --- settings --- */

/* Returns the next character, without its accent if it is a Latin letter. */
static char take_letter(const char **text)
{
    static const char letters[] = /* U+00C0 to U+017F */
        "AAAAAAACEEEEIIIIDNOOOOO-OUUUUYTsaaaaaaaceeeeiiiidnooooo-ouuuuyty"
        "AaAaAaCcCcCcCcDdDdEeEeEeEeEeGgGgGgGgHhHhIiIiIiIiIiIiJjKkkLlLlLlL"
        "lLlNnNnNnnNnOoOoOoOoRrRrRrSsSsSsSsTtTtTtUuUuUuUuUuUuWwYyYZzZzZzs";
    const unsigned char *at = (const unsigned char *)*text;
    const bool is_latin = at[0] >= 0xc3 && at[0] <= 0xc5 && (at[1] & 0xc0) == 0x80;
    *text += is_latin ? 2 : 1;
    return is_latin ? letters[(at[0] - 0xc3) * 64 + (at[1] & 0x3f)] : (char)at[0];
}

static char *to_dns_name(const char *text, struct atl_arena *arena)
{
    char *name = atl_arena_alloc(arena, NAME_LENGTH_MAX + 1);
    size_t length = 0;
    while (text != NULL && *text != '\0' && length < NAME_LENGTH_MAX) {
        if (text[0] == '\xcc' && text[1] != '\0') { /* an accent that macOS writes after its letter */
            text += 2;
            continue;
        }
        const char letter = take_letter(&text);
        if (isalnum((unsigned char)letter))
            name[length++] = letter;
        else if (length > 0 && isalnum((unsigned char)name[length - 1]))
            name[length++] = letter == '.' ? '.' : '-';
    }
    if (length > 0 && !isalnum((unsigned char)name[length - 1]))
        name[length - 1] = '\0';
    return length > 0 ? name : NULL;
}

/* Drops control characters and bytes that are not UTF-8, and what exceeds the limit. */
static char *to_description(const char *text, struct atl_arena *arena)
{
    char *notes = atl_arena_alloc(arena, DESCRIPTION_MAX + 1);
    size_t length = 0;
    for (size_t left = text != NULL ? strlen(text) : 0; left > 0;) {
        const size_t step = atl_utf8_step(text, left);
        if (length + step > DESCRIPTION_MAX)
            break;
        if (step > 1 || (step == 1 && (!iscntrl((unsigned char)*text) || *text == '\n' || *text == '\t'))) {
            memcpy(notes + length, text, step);
            length += step;
        }
        text += step > 0 ? step : 1;
        left -= step > 0 ? step : 1;
    }
    return length > 0 ? notes : NULL;
}

/* Fills each x of the pattern with a digit. Returns NULL unless the text has exactly so many. */
static char *to_pattern(const char *text, const char *pattern, struct atl_arena *arena)
{
    char *result = atl_arena_strdup(arena, pattern);
    char *to = strchr(result, 'x');
    for (; text != NULL && *text != '\0'; text++) {
        if (strchr(" :-.{}", *text) != NULL)
            continue;
        if (to == NULL || !isxdigit((unsigned char)*text))
            return NULL;
        *to = (char)toupper((unsigned char)*text);
        to = strchr(to, 'x');
    }
    return to == NULL ? result : NULL;
}

static enum atl_code set_size(const struct atl_machine *machine, Atoll__Storage__V1__ImportSettings *settings,
                              struct atl_error *err)
{
    if (machine->processors > PROCESSORS_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "the machine has %" PRIu64 " processors; the limit is %d",
                        machine->processors, PROCESSORS_MAX);
    if (machine->memory_mib > MEMORY_MAX_MIB)
        return atl_fail(err, ATL_E_INVALID, NULL, "the memory size of %" PRIu64 " MiB is too large",
                        machine->memory_mib);
    if (machine->memory_mib > 0)
        pb_storage_import_settings_set_memory(
            settings, machine->memory_mib > MEMORY_MIN_MIB ? (uint32_t)machine->memory_mib : MEMORY_MIN_MIB);
    if (machine->processors == 0)
        return ATL_OK;
    const bool divides =
        machine->cores_per_socket > 0 && machine->processors % machine->cores_per_socket == 0;
    const uint64_t cores = divides ? machine->cores_per_socket : machine->processors;
    pb_storage_import_settings_set_cores(settings, (uint32_t)cores);
    pb_storage_import_settings_set_sockets(settings, (uint32_t)(machine->processors / cores));
    return ATL_OK;
}

static void set_serial_ports(struct atl_machine *machine, Atoll__Storage__V1__ImportSettings *settings)
{
    char **const ports[] = {&settings->serial0, &settings->serial1, &settings->serial2, &settings->serial3};
    for (size_t i = 0; i < machine->serial_count; i++) {
        if (i < ATL_COUNT(ports))
            *ports[i] = atl_arena_strdup(machine->arena, "socket");
        atl_machine_warn(machine, i < ATL_COUNT(ports) ? "serial-port-socket-only" : "device-ignored",
                         atl_arena_format(machine->arena, "serial%zu", i), NULL);
    }
}

static void set_firmware(struct atl_machine *machine, Atoll__Storage__V1__ImportMetadata *metadata)
{
    char *smbios = to_pattern(machine->uuid, "uuid=xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx", machine->arena);
    metadata->create_args->smbios1 = smbios != NULL ? atl_text_lower(smbios) : NULL;
    if (!machine->has_uefi)
        return;
    pb_storage_import_settings_set_bios(metadata->create_args, "ovmf");
    if (machine->has_secure_boot) /* Debian's firmware offers it only there */
        pb_storage_import_settings_set_machine(metadata->create_args, "q35");
    metadata->efi_options =
        atl_arena_format(machine->arena, "efitype=4m,pre-enrolled-keys=%d", machine->has_secure_boot);
    atl_machine_warn(machine, "efi-state-lost", "bios", "ovmf");
}

/* --- network --- */

/*
 * A card may allow several models, and gets the fastest. QEMU lacks the older vmxnet models. Nearly every
 * guest has a driver for e1000.
 */
static const char *to_nic_model(const char *models, struct atl_arena *arena)
{
    static const char *const known[][2] = {
        {"virtio", "virtio"}, {"virtio-net", "virtio"}, {"vmxnet3", "vmxnet3"}, {"e1000e", "e1000e"},
        {"e1000", "e1000"},   {"rtl8139", "rtl8139"},   {"pcnet32", "pcnet"},   {"vlance", "pcnet"}};
    size_t best = ATL_COUNT(known);
    char *rest = atl_arena_strdup(arena, models ?: "");
    for (const char *model = NULL; (model = atl_text_item(&rest, ",\r\n")) != NULL;)
        for (size_t i = 0; i < best; i++)
            if (strcasecmp(model, known[i][0]) == 0)
                best = i;
    return best < ATL_COUNT(known) ? known[best][1] : "e1000";
}

static void add_nics(const struct atl_machine *machine, Atoll__Storage__V1__ImportNetMap *map)
{
    struct atl_arena *arena = machine->arena;
    for (size_t i = 0; i < machine->nic_count; i++) {
        const struct atl_machine_nic *nic = &machine->nics[i];
        auto entry = pb_storage_import_net_entry_new(arena);
        char *mac = to_pattern(nic->mac, "xx:xx:xx:xx:xx:xx", arena);
        const bool is_usable =
            mac != NULL && strchr("02468ACE", mac[1]) != NULL && strcmp(mac, "00:00:00:00:00:00") != 0;
        entry->key = atl_arena_format(arena, "net%zu", i);
        entry->value = pb_storage_import_net_new(arena);
        pb_storage_import_net_set_model(entry->value, to_nic_model(nic->model, arena));
        entry->value->macaddr = is_usable ? mac : NULL;
        entry->value->network = to_description(nic->network, arena);
        pb_storage_import_net_map_add_entry(map, arena, NULL, entry);
    }
}

enum atl_code atl_machine_translate(struct atl_machine *machine, const char *source,
                                    Atoll__Storage__V1__ImportMetadata **ret_metadata, struct atl_error *err)
{
    struct atl_arena *arena = machine->arena;
    auto metadata = pb_storage_import_metadata_new(arena);
    auto settings = pb_storage_import_settings_new(arena);
    pb_storage_import_metadata_set_type(metadata, "vm");
    pb_storage_import_metadata_set_source(metadata, source);
    metadata->create_args = settings;
    metadata->disks = pb_storage_import_disk_map_new(arena);
    metadata->net = pb_storage_import_net_map_new(arena);
    settings->name = to_dns_name(machine->name, arena);
    settings->description = to_description(machine->description, arena);
    pb_storage_import_settings_set_ostype(settings, machine->ostype);
    pb_storage_import_settings_set_cpu(settings, "x86-64-v2-AES"); /* current systems do not boot on kvm64 */
    pb_storage_import_metadata_set_configuration(
        metadata, machine->configuration_count > 1 ? machine->configuration : NULL);
    for (size_t i = 0; machine->configuration_count > 1 && i < machine->configuration_count; i++)
        pb_storage_import_metadata_add_configurations(metadata, arena, NULL, machine->configurations[i]);
    ATL_TRY(set_size(machine, settings, err));
    ATL_TRY(atl_machine_assign_drives(machine, metadata, err));
    set_firmware(machine, metadata);
    set_serial_ports(machine, settings);
    add_nics(machine, metadata->net);
    for (size_t i = 0; i < machine->warning_count; i++)
        pb_storage_import_metadata_add_warnings(metadata, arena, NULL, machine->warnings[i]);
    *ret_metadata = metadata;
    return ATL_OK;
}

const char *atl_machine_guest_file(const Atoll__Storage__V1__ImportMetadata *metadata,
                                   struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_param *params = NULL;
    size_t count = 0;
    atl_params_encode(&atl_msg_storage_v1_ImportSettings, &metadata->create_args->base, arena, &params,
                      &count);
    atl_buf_printf(&text, "pci-layout: fixed\nhardware-version: %d\n", ATL_HARDWARE_VERSION);
    for (size_t i = 0; i < count; i++)
        if (strcmp(params[i].name, "description") != 0)
            atl_buf_printf(&text, "%s: %s\n", params[i].name, params[i].value);
    for (size_t i = 0; i < metadata->disks->n_entry; i++)
        atl_buf_printf(&text, "%s: new:vm-100-disk-%zu\n", metadata->disks->entry[i]->key, i + 1);
    if (metadata->efi_options != NULL)
        atl_buf_printf(&text, "efidisk0: new:vm-100-disk-0,%s\n", metadata->efi_options);
    for (size_t i = 0; i < metadata->net->n_entry; i++)
        atl_buf_printf(&text, "%s: %s\n", metadata->net->entry[i]->key,
                       metadata->net->entry[i]->value->model);
    return atl_arena_strdup(arena, text.data);
}
