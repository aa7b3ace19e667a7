/* Generates the default settings of a new VM: addresses, ids and boot order. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "core/vm/config.h"
#include "core/vm/domxml.h"

void compute_uuid(const uint8_t random[16], char uuid[COMPUTE_UUID_SIZE])
{
    uint8_t b[16];
    memcpy(b, random, sizeof b);
    b[6] = (uint8_t)((b[6] & 0x0f) | 0x40);
    b[8] = (uint8_t)((b[8] & 0x3f) | 0x80);
    (void)snprintf(uuid, COMPUTE_UUID_SIZE,
                   "%02x%02x%02x%02x-%02x%02x-%02x%02x-%02x%02x-%02x%02x%02x%02x%02x%02x", b[0], b[1], b[2],
                   b[3], b[4], b[5], b[6], b[7], b[8], b[9], b[10], b[11], b[12], b[13], b[14], b[15]);
}

/* The prefix has one to five bytes. Bytes 2 and 3 default to 24:11; the last three default to random. */
static const char *generate_mac(const char *prefix, const uint8_t random[3], struct atl_arena *arena)
{
    unsigned int bytes[6] = {0xbc, 0x24, 0x11, random[0], random[1], random[2]};
    if (prefix != NULL)
        (void)sscanf(prefix, "%2x:%2x:%2x:%2x:%2x", &bytes[0], &bytes[1], &bytes[2], &bytes[3], &bytes[4]);
    bytes[0] &= 0xfeU; /* clear the multicast bit */
    return atl_arena_format(arena, "%02X:%02X:%02X:%02X:%02X:%02X", bytes[0], bytes[1], bytes[2], bytes[3],
                            bytes[4], bytes[5]);
}

static const char *find_mac(const Atoll__Qemu__V1__Config *config, uint32_t index)
{
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->index == index && config->net[i]->value != NULL)
            return config->net[i]->value->macaddr;
    return NULL;
}

static bool has_mac(const Atoll__Qemu__V1__Config *config, const char *mac)
{
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->value != NULL && strcasecmp(config->net[i]->value->macaddr ?: "", mac) == 0)
            return true;
    return false;
}

void compute_keep_macs(Atoll__Qemu__V1__Config *set, const struct compute_file *file)
{
    const Atoll__Qemu__V1__Config *next = compute_config_next(file, file->arena);
    for (size_t i = 0; i < set->n_net; i++) {
        Atoll__Qemu__V1__Net *net = set->net[i]->value;
        const char *mac = find_mac(next, set->net[i]->index);
        if (net != NULL && net->macaddr == NULL && mac != NULL && !has_mac(set, mac))
            net->macaddr = atl_arena_strdup(file->arena, mac);
    }
}

void compute_fill_macs(Atoll__Qemu__V1__Config *config, const uint8_t *random, const char *mac_prefix,
                       struct atl_arena *arena)
{
    for (size_t i = 0; i < config->n_net; i++) {
        Atoll__Qemu__V1__NetSlot *slot = config->net[i];
        if (slot->value == NULL)
            continue;
        if (slot->value->macaddr == NULL) {
            const char *mac = generate_mac(mac_prefix, random + 3 * (size_t)(slot->index % 32), arena);
            slot->value->macaddr = atl_arena_strdup(arena, mac);
        }
        for (char *at = slot->value->macaddr; *at != '\0'; at++)
            *at = (char)toupper((unsigned char)*at);
    }
}

static void fill_smbios(Atoll__Qemu__V1__Config *config, const uint8_t *random, struct atl_arena *arena)
{
    if (config->smbios1 == NULL) {
        config->smbios1 = pb_qemu_smbios1_new(arena);
    }
    if (config->smbios1->uuid == NULL) {
        char uuid[COMPUTE_UUID_SIZE];
        compute_uuid(random, uuid);
        config->smbios1->uuid = atl_arena_strdup(arena, uuid);
    }
}

void compute_fill_defaults(struct compute_file *file, const struct compute_defaults *defaults)
{
    atl_assert(defaults->random != NULL);
    Atoll__Qemu__V1__Config *config = file->main->config;
    struct atl_arena *arena = file->arena;
    compute_fill_macs(config, defaults->random, defaults->mac_prefix, arena);
    fill_smbios(config, defaults->random + 96, arena);
    if (config->vmgenid == NULL || strcmp(config->vmgenid, "1") == 0) {
        char uuid[COMPUTE_UUID_SIZE];
        compute_uuid(defaults->random + 112, uuid);
        config->vmgenid = atl_arena_strdup(arena, uuid);
    }
    if (config->boot == NULL && config->bootdisk == NULL) { /* an order would override bootdisk */
        config->boot = pb_qemu_boot_new(arena);
        config->boot->order = atl_arena_strdup(arena, compute_boot_default(config, arena));
    }
    auto meta = pb_qemu_meta_property_new(arena);
    meta->creation_qemu = atl_arena_strdup(arena, defaults->qemu_version);
    pb_qemu_meta_property_set_ctime(meta, defaults->now);
    file->main->state->meta = meta;
}

uint64_t compute_balloon_minimum_mib(const Atoll__Qemu__V1__Config *config)
{
    const bool is_pinned = config->n_hostpci > 0 || config->hugepages != NULL || config->amd_sev != NULL;
    return !is_pinned && config->balloon > 0 && (uint64_t)config->balloon < compute_memory_mib(config)
               ? (uint64_t)config->balloon
               : 0;
}

uint32_t compute_balloon_shares(const Atoll__Qemu__V1__Config *config)
{
    constexpr int SHARES_DEFAULT = 1000;
    constexpr int SHARES_MAX = 50000;
    return config->has_shares && config->shares >= 0 && config->shares <= SHARES_MAX
               ? (uint32_t)config->shares
               : SHARES_DEFAULT;
}
