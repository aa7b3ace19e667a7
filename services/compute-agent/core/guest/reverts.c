/* The settings that a rollback or a restore changes; see reverts.h. */
#include "core/guest/reverts.h"

#include <string.h>

#include "core/vm/disks.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int SHOWN_VALUE_MAX = 300;

struct atl_params compute_reverts_texts(const struct atl_message *table, const ProtobufCMessage *config,
                                        struct atl_arena *arena)
{
    struct atl_params texts = {0};
    if (config != NULL)
        atl_params_encode(table, config, arena, &texts.items, &texts.count);
    return texts;
}

static const char *reverted_value(const struct atl_params *texts, const char *name)
{
    const struct atl_param *found = ATL_FIND(texts->items, texts->count, name, name);
    return found != NULL ? found->value : NULL;
}

static const char *shown_value(const struct compute_reverts *reverts, const char *name, const char *value)
{
    const struct atl_field *field = atl_message_field(reverts->table, name);
    if (value != NULL && field != NULL && (field->flags & ATL_F_SECRET) != 0)
        return ATL_SECRET_MASK;
    return value != NULL && strlen(value) > SHOWN_VALUE_MAX ? "..." : value;
}

static bool is_used_by_rules(const char *name)
{
    return atl_text_begins(name, "net") || strcmp(name, "tags") == 0;
}

static void describe_revert(const struct compute_reverts *reverts, const char *name,
                            struct atl_preview *preview)
{
    const char *before = reverted_value(&reverts->before, name);
    const char *after = reverted_value(&reverts->after, name);
    if (reverts->is_from_template && after == NULL &&
        (strcmp(name, "ostype") == 0 || strcmp(name, "entrypoint") == 0 || strcmp(name, "env") == 0 ||
         atl_text_begins(name, "oci")))
        after = "what the image decides";
    const bool is_disk =
        compute_is_disk_name(name) || strcmp(name, "rootfs") == 0 || atl_text_begins(name, "mp");
    if (strcmp(before ?: "", after ?: "") == 0 || strcmp(name, "vmgenid") == 0 ||
        (reverts->replaces_volumes && is_disk && before != NULL && after != NULL))
        return;
    atl_preview_add(preview, ATL_PREVIEW_CHANGES,
                    (struct atl_preview_item){.code = "setting",
                                              .vmid = reverts->vmid,
                                              .name = name,
                                              .before = shown_value(reverts, name, before),
                                              .after = shown_value(reverts, name, after)});
}

static void describe_reverts(const struct compute_reverts *reverts, bool is_for_rules,
                             struct atl_preview *preview)
{
    for (size_t i = 0; i < reverts->before.count; i++)
        if (is_used_by_rules(reverts->before.items[i].name) == is_for_rules)
            describe_revert(reverts, reverts->before.items[i].name, preview);
    for (size_t i = 0; i < reverts->after.count; i++) {
        const char *name = reverts->after.items[i].name;
        if (is_used_by_rules(name) == is_for_rules && reverted_value(&reverts->before, name) == NULL)
            describe_revert(reverts, name, preview);
    }
}

void compute_reverts_describe(const struct compute_reverts *reverts, struct atl_preview *preview)
{
    for (size_t i = 0; i < reverts->after.count; i++) {
        const struct atl_param *after = &reverts->after.items[i];
        if (atl_text_begins(after->name, "net") && compute_list_has(after->value, "firewall=0") &&
            !compute_list_has(reverted_value(&reverts->before, after->name) ?: "firewall=0", "firewall=0"))
            atl_preview_add(preview, ATL_PREVIEW_CHANGES,
                            (struct atl_preview_item){
                                .code = "firewall-off", .vmid = reverts->vmid, .name = after->name});
    }
    describe_reverts(reverts, true, preview);
    describe_reverts(reverts, false, preview);
}

/* --- keep-firewall --- */

static void note_switch(struct compute_net_switches *switches, uint32_t index, bool is_set, bool is_on)
{
    const uint64_t bit = UINT64_C(1) << index;
    if (!is_set)
        switches->unset |= bit;
    else
        *(is_on ? &switches->on : &switches->off) |= bit;
}

static void keep_switch(struct compute_net_switches present, uint32_t index, protobuf_c_boolean *is_set,
                        protobuf_c_boolean *is_on)
{
    if ((present.on >> index & 1) != 0)
        *is_set = *is_on = true;
    else if ((present.unset >> index & 1) != 0 && !*is_on)
        *is_set = false;
}

struct compute_net_switches compute_net_switches_except(struct compute_net_switches present,
                                                        struct compute_net_switches given)
{
    present.on &= ~given.off;
    present.unset &= ~given.off;
    return present;
}

struct compute_net_switches compute_vm_net_switches(const Atoll__Qemu__V1__Config *config)
{
    struct compute_net_switches switches = {0};
    for (size_t i = 0; config != NULL && i < config->n_net; i++) {
        const Atoll__Qemu__V1__Net *net = config->net[i]->value;
        if (net != NULL)
            note_switch(&switches, config->net[i]->index, net->has_firewall, net->firewall);
    }
    return switches;
}

void compute_vm_keep_firewall(Atoll__Qemu__V1__Config *config, struct compute_net_switches present)
{
    for (size_t i = 0; i < config->n_net; i++) {
        Atoll__Qemu__V1__Net *net = config->net[i]->value;
        if (net != NULL)
            keep_switch(present, config->net[i]->index, &net->has_firewall, &net->firewall);
    }
}

struct compute_net_switches compute_ct_net_switches(const Atoll__Lxc__V1__Config *config)
{
    struct compute_net_switches switches = {0};
    for (size_t i = 0; config != NULL && i < config->n_net; i++) {
        const Atoll__Lxc__V1__Net *net = config->net[i]->value;
        if (net != NULL)
            note_switch(&switches, config->net[i]->index, net->has_firewall, net->firewall);
    }
    return switches;
}

void compute_ct_keep_firewall(Atoll__Lxc__V1__Config *config, struct compute_net_switches present)
{
    for (size_t i = 0; i < config->n_net; i++) {
        Atoll__Lxc__V1__Net *net = config->net[i]->value;
        if (net != NULL)
            keep_switch(present, config->net[i]->index, &net->has_firewall, &net->firewall);
    }
}
