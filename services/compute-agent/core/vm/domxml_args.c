/* The further arguments of QEMU in a domain: the setting `args`, and those that libvirt has no element for.
 */
#include "core/vm/config.h"
#include "core/vm/domxml.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "pure/base/text.h"
#include "pure/codec/json_write.h"

/* Splits words like a shell: at whitespace, except inside quotes or after a backslash. */
static const char *next_word(const char **at, struct atl_arena *arena)
{
    const char *text = *at;
    text += strspn(text, " \t\r\n");
    if (*text == '\0')
        return NULL;
    char *word = atl_arena_alloc(arena, strlen(text) + 1);
    size_t length = 0;
    char quote = '\0';
    for (; *text != '\0' && (quote != '\0' || strchr(" \t\r\n", *text) == NULL); text++) {
        if (quote == '\0' && (*text == '\'' || *text == '"'))
            quote = *text;
        else if (quote != '\0' && *text == quote)
            quote = '\0';
        else if (*text == '\\' && quote != '\'' && text[1] != '\0')
            word[length++] = *++text;
        else
            word[length++] = *text;
    }
    word[length] = '\0';
    *at = text;
    return word;
}

/* QEMU 6.1 turned on ACPI hotplug behind the bridges of q35, for which systemd renames the interfaces. */
static bool keeps_native_hotplug(const struct compute_guest *guest)
{
    const Atoll__Qemu__V1__Config *config = guest->config;
    return compute_has_hardware_3(config) && atl_text_is(config->ostype, "l26") &&
           strcmp(compute_machine_type(config, guest->arena), "q35") == 0 &&
           guest->machine->creation_release < ATL_QEMU_RELEASE(6, 1);
}

/* Returns the arguments for properties of the processor and the machine that libvirt has no element for; "":
 * none. */
static const char *own_args(const struct compute_guest *guest)
{
    const Atoll__Qemu__V1__Cpu *cpu = compute_guest_cpu(guest);
    const char *args = compute_cpu_option(guest);
    if (cpu != NULL && cpu->has_level)
        args = atl_arena_format(guest->arena, "%s-global x86_64-cpu.level=%" PRId64 " ", args, cpu->level);
    if (cpu != NULL && cpu->has_guest_phys_bits)
        args = atl_arena_format(guest->arena, "%s-global x86_64-cpu.guest-phys-bits=%" PRId64 " ", args,
                                cpu->guest_phys_bits);
    if (guest->machine->has_large_flash)
        args = atl_arena_format(guest->arena, "%s-machine max-fw-size=%dM ", args, COMPUTE_FIRMWARE_MAX_MIB);
    if (keeps_native_hotplug(guest))
        args = atl_arena_format(guest->arena, "%s-global ICH9-LPC.acpi-pci-hotplug-with-bridge-support=off ",
                                args);
    if (compute_has_direct_iommu(guest->config))
        args = atl_arena_format(guest->arena, "%s-device virtio-iommu-pci,addr=0x%" PRIx32 " ", args,
                                compute_pci_free_slot(guest->config, 0));
    return args;
}

bool compute_has_args(const struct compute_guest *guest)
{
    return guest->config->args != NULL || own_args(guest)[0] != '\0';
}

/* QEMU would give such a device the first slot, which libvirt has assigned to one of its own. */
static bool needs_slot(const struct compute_guest *guest, const char *device)
{
    const char *help = guest->machine->device_help;
    if (help == NULL || strstr(device, ",addr=") != NULL || strstr(device, ",bus=") != NULL)
        return false;
    const char *name = atl_arena_strndup(guest->arena, device, strcspn(device, ","));
    return strstr(help, atl_arena_format(guest->arena, "name \"%s\", bus PCI", name)) != NULL ||
           strstr(help, atl_arena_format(guest->arena, "bus PCI, alias \"%s\"", name)) != NULL;
}

static bool adds_usb_controller(const char *args, struct atl_arena *arena)
{
    for (const char *last = "", *word; (word = next_word(&args, arena)) != NULL; last = word)
        if (strcmp(last, "-device") == 0 && memmem(word, strcspn(word, ","), "hci", strlen("hci")) != NULL)
            return true;
    return false;
}

/* Returns libvirt's name of a USB bus that the domain provides. Returns NULL for a bus of `args` itself. */
static const char *find_usb_bus(const Atoll__Qemu__V1__Config *config, const char *device,
                                struct atl_arena *arena)
{
    if (compute_has_old_usb(config) && (compute_is_q35(config) || config->n_usb > 0)) {
        if (strstr(device, ",bus=ehci.0") != NULL && compute_args_need_bus(config, "ehci"))
            return "usb.0";
        if (strstr(device, ",bus=xhci.0") != NULL && compute_args_need_bus(config, "xhci"))
            return "usb2.0";
    }
    if (strstr(device, ",bus=ehci.0") != NULL)
        return compute_args_need_bus(config, "ehci") && compute_is_q35(config) ? "usb1.0" : NULL;
    if (strstr(device, ",bus=xhci.0") != NULL)
        return compute_args_need_bus(config, "xhci") ? "usb.0" : NULL;
    if (strstr(device, ",bus=usb.0") != NULL)
        return "usb.0";
    return strstr(device, ",bus=") == NULL && !adds_usb_controller(config->args, arena) ? "usb.0" : NULL;
}

static void add_property(struct atl_buf *json, const char *key, const char *value)
{
    const bool is_text = compute_list_has("id,port,serial,drive,chardev,netdev,audiodev,hostport", key);
    char *end = NULL;
    const unsigned long number = strtoul(value, &end, 0);
    if (!is_text && isdigit((unsigned char)value[0]) && *end == '\0')
        atl_json_add(json, ",'%s':%lu", key, number);
    else if (!is_text && compute_list_has("on,off,true,false", value))
        atl_json_add(json, ",'%s':%s", key, atl_json_bool(compute_list_has("on,true", value)));
    else
        atl_json_add(json, ",'%s':'%s'", key, value);
}

/*
 * QEMU creates all devices in the usual syntax before those in JSON, which libvirt uses. So a device finds a
 * USB bus of the domain only if it is in JSON too.
 */
static const char *attach_to_usb(const Atoll__Qemu__V1__Config *config, const char *device,
                                 struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    const char *bus = atl_text_begins(device, "usb-") ? find_usb_bus(config, device, arena) : NULL;
    if (bus == NULL || strstr(device, ",,") != NULL)
        return device;
    char *rest = atl_arena_strdup(arena, device);
    atl_json_add(&json, "{'driver':'%s','bus':'%s'", strsep(&rest, ","), bus);
    while (rest != NULL) {
        char *value = strsep(&rest, ",");
        const char *key = strsep(&value, "=");
        if (key[0] != '\0' && strcmp(key, "bus") != 0)
            add_property(&json, key, value ?: "on");
    }
    return atl_arena_format(arena, "%s}", json.data);
}

void compute_xml_args(const struct compute_guest *guest, struct compute_xml *xml)
{
    if (!compute_has_args(guest))
        return;
    const char *at = atl_arena_format(guest->arena, "%s%s", own_args(guest), guest->config->args ?: "");
    compute_xml_begin(xml, "qemu:commandline");
    uint32_t placed = compute_has_direct_iommu(guest->config) ? 1 : 0;
    for (const char *last = "", *word; (word = next_word(&at, guest->arena)) != NULL; last = word) {
        const uint32_t slot = compute_pci_free_slot(guest->config, placed);
        if (strcmp(last, "-device") == 0 && guest->config->args != NULL)
            word = attach_to_usb(guest->config, word, guest->arena);
        if (strcmp(last, "-device") == 0 && slot > 0 && needs_slot(guest, word)) {
            word = atl_arena_format(guest->arena, "%s,addr=0x%" PRIx32, word, slot);
            placed++;
        }
        compute_xml_empty(xml, "qemu:arg", "value", word, NULL);
    }
    compute_xml_end(xml);
}

bool compute_args_need_bus(const Atoll__Qemu__V1__Config *config, const char *controller)
{
    char bus[32];
    char id[32];
    (void)snprintf(bus, sizeof bus, ",bus=%s.0", controller);
    (void)snprintf(id, sizeof id, "id=%s", controller);
    return config->args != NULL && strstr(config->args, bus) != NULL && strstr(config->args, id) == NULL;
}

static bool names_host_object(const char *value)
{
    static const char *const marks[] = {"/",     "drive=",   "netdev=",  "chardev=", "memdev=", "audiodev=",
                                        "host=", "hostbus=", "usb-host", "vhost",    "file=",   "dumpdtb"};
    for (size_t i = 0; i < ATL_COUNT(marks); i++)
        if (strstr(value, marks[i]) != NULL)
            return true;
    return false;
}

const char *compute_args_reach_host(const char *args, struct atl_arena *arena)
{
    for (const char *option; args != NULL && (option = next_word(&args, arena)) != NULL;) {
        if (!compute_list_has("-cpu,-device,-global,-machine,-M,-smbios,-smp,-rtc,-overcommit", option))
            return option;
        if (names_host_object(next_word(&args, arena) ?: ""))
            return option;
    }
    return NULL;
}
