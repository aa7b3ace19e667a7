/* The settings that a rollback or a restore changes; see reverts.h. */
#include "core/guest/reverts.h"

#include <string.h>

#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "core/vm/disks.h"
#include "pure/array.h"
#include "pure/text.h"

enum { SHOWN_VALUE_MAX = 300 };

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
        if (atl_text_begins(after->name, "net") && !compute_list_has(after->value, "firewall=1") &&
            compute_list_has(reverted_value(&reverts->before, after->name) ?: "", "firewall=1"))
            atl_preview_add(preview, ATL_PREVIEW_CHANGES,
                            (struct atl_preview_item){
                                .code = "firewall-off", .vmid = reverts->vmid, .name = after->name});
    }
    describe_reverts(reverts, true, preview);
    describe_reverts(reverts, false, preview);
}

/* --- keep-firewall --- */

uint64_t compute_vm_filtered_nets(const Atoll__Qemu__V1__Config *config)
{
    uint64_t bits = 0;
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->value != NULL && config->net[i]->value->firewall)
            bits |= UINT64_C(1) << config->net[i]->index;
    return bits;
}

void compute_vm_filter_nets(Atoll__Qemu__V1__Config *config, uint64_t bits)
{
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->value != NULL && (bits >> config->net[i]->index & 1) != 0)
            pb_qemu_net_set_firewall(config->net[i]->value, true);
}

uint64_t compute_ct_filtered_nets(const Atoll__Lxc__V1__Config *config)
{
    uint64_t bits = 0;
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->value != NULL && config->net[i]->value->firewall)
            bits |= UINT64_C(1) << config->net[i]->index;
    return bits;
}

void compute_ct_filter_nets(Atoll__Lxc__V1__Config *config, uint64_t bits)
{
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->value != NULL && (bits >> config->net[i]->index & 1) != 0)
            pb_lxc_net_set_firewall(config->net[i]->value, true);
}
