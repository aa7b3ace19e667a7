/* Reads the machine of a .vmx file. */
#include "core/machines/vmx.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "core/import/names.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/formats/lines.h"

constexpr int CONTROLLERS = 4;
constexpr int SERIAL_PORTS = 32;
constexpr int OTHER_DEVICES = 64;
constexpr int DEFAULT_MEMORY_MIB = 32;

struct setting {
    const char *key; /* in lower case */
    const char *value;
    uint32_t line;
};

struct reader {
    struct atl_machine *machine;
    struct atl_arena *arena;
    struct setting *settings; /* sorted, and each key once */
    size_t count;
};

bool importer_vmx_split(char *line, char **ret_key, char **ret_value)
{
    char *equals = strchr(line, '=');
    if (equals == NULL)
        return false;

    *equals = '\0';
    char *value = atl_text_trim(equals + 1);
    char *closing = value[0] == '"' ? strchr(value + 1, '"') : NULL;
    if (value[0] == '"' && closing == NULL)
        return false;

    if (closing != NULL)
        *closing = '\0';
    else
        (void)atl_text_cut_comment(value);
    *ret_key = atl_text_lower(atl_text_trim(line));
    *ret_value = closing != NULL ? value + 1 : atl_text_unquote(value);
    return strchr(*ret_key, ' ') == NULL;
}

/* Decodes the escapes of a value in place: '|' and two hexadecimal digits, such as "|22" for a quote. */
static const char *decode_value(char *value)
{
    char *to = value;
    for (const char *at = value; *at != '\0'; to++) {
        const int high = *at == '|' ? atl_hex_value(at[1]) : -1;
        const int low = high >= 0 && high < 8 ? atl_hex_value(at[2]) : -1;
        *to = low >= 0 ? (char)(high * 16 + low) : *at;
        at += low >= 0 ? 3 : 1;
    }
    *to = '\0';
    return value;
}

static int by_key(const void *a, const void *b)
{
    return strcmp(((const struct setting *)a)->key, ((const struct setting *)b)->key);
}

static int by_key_and_line(const void *a, const void *b)
{
    const int order = by_key(a, b);
    return order != 0                                                              ? order
           : ((const struct setting *)a)->line < ((const struct setting *)b)->line ? -1
                                                                                   : 1;
}

static enum atl_code drop_repeats(struct reader *r, struct atl_error *err)
{
    size_t kept = 1;
    qsort(r->settings, r->count, sizeof *r->settings, by_key_and_line);
    for (size_t i = 1; i < r->count; i++) {
        const struct setting *earlier = &r->settings[kept - 1];
        if (by_key(earlier, &r->settings[i]) != 0)
            r->settings[kept++] = r->settings[i];
        else if (strcasecmp(earlier->value, r->settings[i].value) != 0)
            return atl_fail(err, ATL_E_INVALID, NULL,
                            "lines %" PRIu32 " and %" PRIu32 " give '%s' two values", earlier->line,
                            r->settings[i].line, earlier->key);
    }
    r->count = kept;
    return ATL_OK;
}

enum atl_code importer_vmx_lines(struct atl_lines *lines, const void *bytes, size_t size,
                                 struct atl_arena *arena)
{
    if (atl_lines_init(lines, bytes, size, arena, NULL) == ATL_OK)
        return ATL_OK;
    char *rest = atl_arena_strndup(arena, bytes, size);
    for (char *line, *key, *value; (line = strsep(&rest, "\r\n")) != NULL;) {
        if (!importer_vmx_split(line, &key, &value) || strcasecmp(key + (key[0] == '.'), "encoding") != 0)
            continue;
        const char *text = strchr(value, '/') == NULL ? atl_text_convert(bytes, size, value, arena) : NULL;
        return text != NULL ? atl_lines_init(lines, text, strlen(text), arena, NULL) : ATL_E_INVALID;
    }
    return ATL_E_INVALID;
}

static enum atl_code read_settings(struct reader *r, const void *bytes, size_t size, struct atl_error *err)
{
    struct atl_lines lines = {0};
    size_t capacity = 0;
    if (size >= IMPORTER_VMX_MAX || importer_vmx_lines(&lines, bytes, size, r->arena) != ATL_OK)
        return atl_fail(
            err, ATL_E_INVALID, NULL,
            "the file is not a text of less than 1 MiB, in UTF-8 or in the encoding that it declares");

    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        char *key = NULL;
        char *value = NULL;
        line = atl_text_trim(line);
        if (line[0] == '\0' || line[0] == '#')
            continue;
        if (!importer_vmx_split(line, &key, &value))
            return atl_fail(err, ATL_E_INVALID, NULL, "line %" PRIu32 " is not KEY = \"VALUE\"",
                            lines.number);
        ATL_APPEND(r->arena, r->settings, r->count, &capacity,
                   (struct setting){key, decode_value(value), lines.number});
    }
    return r->count > 0 ? drop_repeats(r, err)
                        : atl_fail(err, ATL_E_INVALID, NULL, "the file has no settings");
}

/* Returns the value of DEVICE.NAME, or of NAME if device is NULL. Returns "" if it is missing. */
static const char *value_of(const struct reader *r, const char *device, const char *name)
{
    const struct setting wanted = {.key = device != NULL ? atl_arena_format(r->arena, "%s.%s", device, name)
                                                         : name};
    const struct setting *found = bsearch(&wanted, r->settings, r->count, sizeof wanted, by_key);
    return found != NULL ? found->value : "";
}

static bool is_on(const struct reader *r, const char *device, const char *name)
{
    bool value = false;
    return atl_bool_from_text(value_of(r, device, name), &value) && value;
}

/* Reads a numeric setting. Leaves *number unchanged if the key is missing. */
static enum atl_code read_number(const struct reader *r, const char *key, uint64_t *number,
                                 struct atl_error *err)
{
    const char *text = value_of(r, NULL, key);
    if (text[0] == '\0' || atl_uint_from_text(text, number))
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, NULL, "%s must be a number, not '%s'", key, text);
}

/* --- devices --- */

static enum atl_code read_drive(const struct reader *r, const char *controller, struct atl_machine_disk disk,
                                struct atl_error *err)
{
    const char *drive = atl_arena_format(r->arena, "%s:%" PRIu32, controller, disk.unit);
    if (!is_on(r, drive, "present"))
        return ATL_OK;

    const char *type = atl_text_lower(atl_arena_strdup(r->arena, value_of(r, drive, "devicetype")));
    const char *sharing = value_of(r, controller, "sharedbus");
    const char *order = value_of(r, NULL, "bios.hddorder");
    disk.file = value_of(r, drive, "filename");
    disk.boot_position =
        strcspn(order, ", ") == strlen(drive) && strncasecmp(order, drive, strlen(drive)) == 0;
    if (strcmp(type, "cdrom-image") == 0 || storage_name_ends_with(disk.file, ".iso")) {
        atl_machine_warn(r->machine, "cdrom-image-ignored", drive, disk.file);
        return ATL_OK;
    }
    if (strstr(type, "cdrom") != NULL)
        return ATL_OK;
    if (strstr(type, "passthru") != NULL) {
        atl_machine_warn(r->machine, "device-ignored", drive, disk.file);
        return ATL_OK;
    }
    if (!storage_name_ends_with(disk.file, ".vmdk"))
        return atl_fail(err, ATL_E_INVALID, NULL, "%s.fileName must be a .vmdk file, not '%s'", drive,
                        disk.file);

    if ((sharing[0] != '\0' && strcasecmp(sharing, "none") != 0) ||
        strcasecmp(value_of(r, drive, "sharing"), "multi-writer") == 0)
        atl_machine_warn(r->machine, "disk-is-shared", drive, disk.file);
    return atl_machine_add_disk(r->machine, disk, err);
}

static enum atl_code read_drives(const struct reader *r, struct atl_error *err)
{
    static const struct {
        const char *name;
        uint32_t units;
    } buses[] = {[ATL_MACHINE_IDE] = {"ide", 2},
                 [ATL_MACHINE_SATA] = {"sata", 30},
                 [ATL_MACHINE_SCSI] = {"scsi", 65},
                 [ATL_MACHINE_NVME] = {"nvme", 64}};
    enum atl_code code = ATL_OK;
    for (uint32_t i = 0; i < ATL_COUNT(buses) * CONTROLLERS; i++) {
        struct atl_machine_disk disk = {.bus = (enum atl_machine_bus)(i / CONTROLLERS),
                                        .controller = i % CONTROLLERS};
        const char *controller =
            atl_arena_format(r->arena, "%s%" PRIu32, buses[disk.bus].name, disk.controller);
        disk.model = value_of(r, controller, "virtualdev");
        for (; code == ATL_OK && disk.unit < buses[disk.bus].units; disk.unit++)
            code = read_drive(r, controller, disk, err);
    }
    return code;
}

static enum atl_code read_nics(const struct reader *r, struct atl_error *err)
{
    for (uint32_t i = 0; i < ATL_MACHINE_NICS_MAX; i++) {
        const char *device = atl_arena_format(r->arena, "ethernet%" PRIu32, i);
        const char *given = value_of(r, device, "address");
        const char *generated = value_of(r, device, "generatedaddress");
        const char *network = value_of(r, device, "networkname");
        const bool is_static = strcasecmp(value_of(r, device, "addresstype"), "static") == 0;
        const struct atl_machine_nic nic = {
            .model = value_of(r, device, "virtualdev"),
            .mac = generated[0] == '\0' || (is_static && given[0] != '\0') ? given : generated,
            .network = network[0] != '\0' ? network : value_of(r, device, "dvs.portgroupid")};
        if (is_on(r, device, "present"))
            ATL_TRY(atl_machine_add_nic(r->machine, nic, err));
    }
    return ATL_OK;
}

static void warn_if_present(const struct reader *r, const char *type, const char *device)
{
    if (is_on(r, device, "present"))
        atl_machine_warn(r->machine, type, device, value_of(r, device, "filename"));
}

static void read_other_devices(const struct reader *r)
{
    for (uint32_t i = 0; i < SERIAL_PORTS; i++)
        r->machine->serial_count += is_on(r, atl_arena_format(r->arena, "serial%" PRIu32, i), "present");
    for (uint32_t i = 0; i < OTHER_DEVICES; i++) {
        const char *memory = atl_arena_format(r->arena, "nvdimm0:%" PRIu32, i);
        const char *floppy = atl_arena_format(r->arena, "floppy%" PRIu32, i);
        warn_if_present(r, "disk-ignored", memory);
        warn_if_present(r, "device-ignored", atl_arena_format(r->arena, "pcipassthru%" PRIu32, i));
        warn_if_present(r, "device-ignored", atl_arena_format(r->arena, "parallel%" PRIu32, i));
        if (strcasecmp(value_of(r, floppy, "filetype"), "file") == 0)
            warn_if_present(r, "device-ignored", floppy);
    }

    warn_if_present(r, "device-ignored", "sound");
    if (is_on(r, "vtpm", "present"))
        atl_machine_warn(r->machine, "tpm-state-lost", "tpmstate0", NULL);
}

static enum atl_code read_system(const struct reader *r, struct atl_error *err)
{
    struct atl_machine *machine = r->machine;
    if (value_of(r, "config", "version")[0] == '\0' && value_of(r, NULL, "memsize")[0] == '\0')
        return atl_fail(err, ATL_E_INVALID, NULL, "%s",
                        value_of(r, "encryption", "keysafe")[0] != '\0'
                            ? "the machine is encrypted; decrypt it at the source"
                            : "the file has neither config.version nor memSize, so it describes no machine");

    machine->name = value_of(r, NULL, "displayname");
    machine->description = value_of(r, NULL, "annotation");
    machine->ostype = atl_machine_ostype(value_of(r, NULL, "guestos"));
    machine->uuid = value_of(r, "uuid", "bios");
    machine->has_uefi = strcasecmp(value_of(r, NULL, "firmware"), "efi") == 0;
    machine->has_secure_boot = is_on(r, "uefi.secureboot", "enabled");
    machine->memory_mib = DEFAULT_MEMORY_MIB;
    machine->processors = 1;
    ATL_TRY(read_number(r, "memsize", &machine->memory_mib, err));
    ATL_TRY(read_number(r, "numvcpus", &machine->processors, err));
    return read_number(r, "cpuid.corespersocket", &machine->cores_per_socket, err);
}

enum atl_code importer_vmx_read(const void *bytes, size_t size, struct atl_machine *machine,
                                struct atl_error *err)
{
    struct reader r = {.machine = machine, .arena = machine->arena};
    ATL_TRY(read_settings(&r, bytes, size, err));
    ATL_TRY(read_system(&r, err));
    ATL_TRY(read_drives(&r, err));
    ATL_TRY(read_nics(&r, err));
    read_other_devices(&r);
    return ATL_OK;
}
