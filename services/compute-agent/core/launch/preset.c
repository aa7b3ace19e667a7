/* Reads and applies presets; see preset.h. */
#include "core/launch/preset.h"

#include <string.h>

#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/launch.msg.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "core/vm/advice.h"
#include "core/vm/domxml.h"
#include "pure/base/text.h"

constexpr int WORDS = 15;

Atoll__Qemu__V1__PresetsReply *compute_presets_read(const char *text, struct atl_arena *arena)
{
    auto presets = pb_qemu_presets_reply_new(arena);
    struct atl_section *sections = NULL;
    size_t count = 0;
    size_t capacity = 0;
    const enum atl_code code = atl_sections_decode(&atl_msg_qemu_v1_Preset, "type", "id", text, strlen(text),
                                                   arena, &sections, &count, NULL);
    atl_assert(code == ATL_OK); /* the file is part of the program */
    for (size_t i = 0; i < count; i++) {
        Atoll__Qemu__V1__Preset *preset = (Atoll__Qemu__V1__Preset *)sections[i].message;
        size_t room = 0;
        for (const struct atl_line *line = sections[i].unknown;
             line != NULL && line < sections[i].unknown + sections[i].unknown_count; line++)
            if (line->key[0] != '#' && line->key[0] != '\0')
                pb_qemu_preset_add_settings(preset, arena, &room,
                                            atl_arena_format(arena, "%s %s", line->key, line->value));
        pb_qemu_presets_reply_add_entry(presets, arena, &capacity, preset);
    }
    return presets;
}

struct expansion {
    struct atl_arena *arena;
    struct atl_param words[WORDS];
};

static const char *value_of(const struct expansion *expansion, const char *word, size_t length)
{
    for (size_t i = 0; i < WORDS; i++)
        if (strlen(expansion->words[i].name) == length &&
            strncmp(expansion->words[i].name, word, length) == 0)
            return expansion->words[i].value;
    return NULL;
}

/* Returns the value without its condition, or NULL if the condition does not hold. */
static const char *check_condition(const struct expansion *expansion, const char *value)
{
    const char *word = strchr(value, ' ');
    const char *end = strstr(value, "] ");
    if (value[0] != '[' || end == NULL || word > end)
        return value;
    const bool has_value = value_of(expansion, word + 1, (size_t)(end - word - 1)) != NULL;
    return has_value == (atl_text_begins(value, "[if ")) ? end + 2 : NULL;
}

/* Returns the value of a line "KEY VALUE", or NULL if the line is left out. */
static const char *expand_line(const struct expansion *expansion, const char *line)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const char *at = check_condition(expansion, strchr(line, ' ') + 1);
    if (at == NULL)
        return NULL;
    for (const char *open = strchr(at, '{'); open != NULL; open = strchr(at, '{')) {
        const size_t length = strcspn(open + 1, "}");
        const char *value = value_of(expansion, open + 1, length);
        if (value == NULL || open[length + 1] != '}')
            return NULL;
        atl_buf_printf(&out, "%.*s%s", (int)(open - at), at, value);
        at = open + length + 2;
    }
    atl_buf_text(&out, at);
    return atl_arena_strdup(expansion->arena, out.data);
}

static char *key_of(const char *line, struct atl_arena *arena)
{
    return atl_arena_strndup(arena, line, strcspn(line, " "));
}

/* Returns the setting that uses this word, or NULL. */
static const char *find_user_of(const struct expansion *expansion, const Atoll__Qemu__V1__Preset *preset,
                                const char *word)
{
    for (size_t i = 0; i < preset->n_settings; i++)
        if (strstr(preset->settings[i], word) != NULL && expand_line(expansion, preset->settings[i]) != NULL)
            return key_of(preset->settings[i], expansion->arena);
    return NULL;
}

static bool is_ipv6(const char *address)
{
    return strchr(address, ':') != NULL;
}

/* The keys are the same for a container's interface and for cloud-init. */
static const char *address_keys(const Atoll__Guest__V1__FirstInterface *interface, struct atl_arena *arena)
{
    if (interface == NULL || interface->address == NULL)
        return "ip=dhcp";
    const char *version = is_ipv6(interface->address) ? "6" : "";
    const char *address = atl_arena_format(arena, "ip%s=%s", version, interface->address);
    return interface->gateway != NULL
               ? atl_arena_format(arena, "%s,gw%s=%s", address, version, interface->gateway)
               : address;
}

/* The word "boot" comes last, and has no value yet. */
static struct expansion collect_words(const struct compute_launch_facts *facts, uint32_t disk_gib,
                                      uint32_t queues, struct atl_arena *arena)
{
    const bool has_format = facts->format != NULL && strcmp(facts->kind, "vm") == 0;
    const char *format = has_format ? atl_arena_format(arena, ",format=%s", facts->format) : "";
    const char *disk =
        facts->disk_image != NULL
            ? atl_arena_format(arena, "%s:0,import-from=%s%s", facts->storage, facts->disk_image, format)
            : atl_arena_format(arena, "%s:%" PRIu32 "%s", facts->storage, disk_gib, format);
    const bool has_vlan = facts->interface != NULL && facts->interface->has_vlan;
    const char *vlan = has_vlan ? atl_arena_format(arena, ",tag=%" PRIu32, facts->interface->vlan) : "";
    return (struct expansion){
        arena,
        {{"disk", disk},
         {"storage", facts->storage},
         {"format", format},
         {"trim", facts->sata_trims_safely ? ",discard=on" : ""},
         {"bridge", facts->bridge},
         {"vlan", vlan},
         {"queues", queues > 0 ? atl_arena_format(arena, ",queues=%" PRIu32, queues) : ""},
         {"address", address_keys(facts->interface, arena)},
         {"cpu", facts->cpu},
         {"iso", facts->iso},
         {"drivers", facts->drivers},
         {"cloudinit", facts->disk_image},
         {"user", facts->user},
         {"password", facts->has_password ? "" : NULL},
         {"boot", NULL}}};
}

/* Refuses a VLAN or an address that the guest would not get. */
static enum atl_code check_interface(const struct expansion *expansion, const Atoll__Qemu__V1__Preset *preset,
                                     const Atoll__Guest__V1__FirstInterface *interface,
                                     const struct atl_message *table, const ProtobufCMessage *given,
                                     struct atl_error *err)
{
    const char *tagged = find_user_of(expansion, preset, "{vlan}");
    const char *addressed = find_user_of(expansion, preset, "{address}");
    if (interface->has_vlan && given != NULL && atl_message_given(table, given, tagged))
        return atl_fail(err, ATL_E_INVALID, "vlan", "%s is given too; add tag=%" PRIu32 " to it instead",
                        tagged, interface->vlan);
    if (interface->address == NULL)
        return ATL_OK;
    if (addressed == NULL)
        return atl_fail(
            err, ATL_E_INVALID, "address",
            ATL_CODED(
                "address-needs-cloud-init",
                "only cloud-init can set the address of a VM; launch a cloud image with the preset 'linux'"));
    if (given != NULL && atl_message_given(table, given, addressed))
        return atl_fail(err, ATL_E_INVALID, "address", "%s is given too; add the address to it instead",
                        addressed);
    if (interface->gateway != NULL && is_ipv6(interface->gateway) != is_ipv6(interface->address))
        return atl_fail(
            err, ATL_E_INVALID, "gateway",
            ATL_CODED("gateway-version", "the gateway and the address must have the same IP version"));
    return ATL_OK;
}

static const Atoll__Qemu__V1__Preset *find_preset(const Atoll__Qemu__V1__PresetsReply *presets,
                                                  const struct compute_launch_facts *facts,
                                                  struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf names = {0};
    for (size_t i = 0; i < presets->n_entry; i++) {
        const Atoll__Qemu__V1__Preset *preset = presets->entry[i];
        if (strcmp(preset->type, facts->kind) != 0)
            continue;
        if (facts->preset == NULL || strcmp(preset->id, facts->preset) == 0)
            return preset;
        atl_buf_printf(&names, "%s%s", names.length > 0 ? ", " : "", preset->id);
    }
    (void)atl_fail(err, ATL_E_INVALID, "preset", "preset '%s' does not exist; choose one of %s",
                   facts->preset, names.data);
    return NULL;
}

static enum atl_code decode_settings(const struct expansion *expansion, const Atoll__Qemu__V1__Preset *preset,
                                     const struct atl_message *table, ProtobufCMessage **ret_config,
                                     struct atl_error *err)
{
    struct atl_arena *arena = expansion->arena;
    struct atl_param *params = atl_arena_array(arena, struct atl_param, preset->n_settings + 2);
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    size_t count = 0;
    params[count++] = (struct atl_param){"cores", atl_arena_format(arena, "%" PRIu32, preset->cores)};
    params[count++] = (struct atl_param){"memory", atl_arena_format(arena, "%" PRIu32, preset->memory)};
    for (size_t i = 0; i < preset->n_settings; i++) {
        params[count] = (struct atl_param){key_of(preset->settings[i], arena),
                                           expand_line(expansion, preset->settings[i])};
        count += params[count].value != NULL;
    }
    if (atl_params_decode(table, params, count, arena, ret_config, errors) != ATL_OK ||
        atl_validate(table, *ret_config, errors) != ATL_OK)
        return atl_fail_at(err, ATL_E_INVALID, "preset", errors->items[0].field, errors->items[0].text,
                           errors->items[0].coding);
    return ATL_OK;
}

static uint32_t count_queues(const Atoll__Qemu__V1__Preset *preset, const ProtobufCMessage *given)
{
    if (strcmp(preset->type, "vm") != 0)
        return 0;
    Atoll__Qemu__V1__Config config =
        given != NULL ? *(const Atoll__Qemu__V1__Config *)given : pb_qemu_config();
    if (!config.has_cores)
        pb_qemu_config_set_cores(&config, preset->cores);
    return compute_advised_queues(compute_vcpus_now(&config));
}

enum atl_code compute_preset_apply(const Atoll__Qemu__V1__PresetsReply *presets,
                                   const struct compute_launch_facts *facts, const ProtobufCMessage *given,
                                   struct atl_arena *arena, struct compute_launch_plan *ret_plan,
                                   struct atl_error *err)
{
    const struct atl_message *table =
        strcmp(facts->kind, "vm") == 0 ? &atl_msg_qemu_v1_Config : &atl_msg_lxc_v1_Config;
    const Atoll__Qemu__V1__Preset *preset = find_preset(presets, facts, err);
    if (preset == NULL)
        return ATL_E_INVALID;
    struct compute_launch_plan plan = {.disk_gib =
                                           facts->disk_gib != 0 ? facts->disk_gib : preset->disk_size};
    struct expansion expansion = collect_words(facts, plan.disk_gib, count_queues(preset, given), arena);
    const char *cd_drive = find_user_of(&expansion, preset, "{iso}");
    plan.drive = find_user_of(&expansion, preset, "{disk}");
    expansion.words[WORDS - 1].value =
        cd_drive != NULL ? atl_arena_format(arena, "%s;%s", plan.drive, cd_drive) : plan.drive;
    const char *holder = facts->disk_image != NULL ? plan.drive : cd_drive;
    if (given != NULL && holder != NULL && atl_message_given(table, given, holder))
        return atl_fail(err, ATL_E_INVALID, holder, "this drive holds the image; use another one");
    if (facts->drivers != NULL && find_user_of(&expansion, preset, "{drivers}") == NULL)
        return atl_fail(err, ATL_E_INVALID, "drivers", "the preset '%s' needs no drivers", preset->id);
    if (facts->interface != NULL)
        ATL_TRY(check_interface(&expansion, preset, facts->interface, table, given, err));
    ATL_TRY(decode_settings(&expansion, preset, table, &plan.config, err));
    if (given != NULL)
        atl_message_merge(table, plan.config, given, arena);
    *ret_plan = plan;
    return ATL_OK;
}
