/* The difference between two sets of settings; see needs.h. */
#include "core/guest/needs.h"

#include <string.h>

#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/sdn/v1/config.atl.h"
#include "core/guest/ports.h"
#include "core/guest/startup.h"
#include "pure/base/array.h"
#include "pure/formats/lines.h"

static const char *text_of(const struct compute_needs *needs, const ProtobufCMessage *settings,
                           const char *name)
{
    return settings != NULL ? atl_message_text(needs->table, settings, name, needs->arena) : NULL;
}

bool compute_needs_differs(const struct compute_needs *needs, const char *name)
{
    const char *before = text_of(needs, needs->difference->before, name);
    const char *after = text_of(needs, needs->difference->after, name);
    if (before == NULL || after == NULL)
        return before != after;
    return !atl_setting_same(needs->table, name, before, after);
}

const char *compute_needs_slot(const struct compute_needs *needs, const char *prefix, uint32_t index)
{
    const char *name = atl_arena_format(needs->arena, "%s%" PRIu32, prefix, index);
    return compute_needs_differs(needs, name) ? name : NULL;
}

void compute_needs_add(struct compute_needs *needs, const char *field, const char *path,
                       const char *const *any)
{
    ATL_PUSH(needs->arena, needs, (struct compute_need){.path = path, .any = any, .field = field});
}

void compute_needs_host(struct compute_needs *needs, const char *field, const char *reason)
{
    static const char *const modify[] = {"Sys.Modify", NULL};
    compute_needs_add(needs, field, "/", modify);
    needs->items[needs->count - 1].reason = reason;
}

void compute_needs_storage(struct compute_needs *needs, const char *field, const char *storage,
                           const char *const *any)
{
    compute_needs_add(needs, field,
                      atl_arena_format(needs->arena, "/storage/%.*s", (int)strcspn(storage, ":"), storage),
                      any);
}

static const Atoll__Sdn__V1__Vnet *find_vnet(const char *text, const char *name, struct atl_arena *arena)
{
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (text == NULL || atl_sections_decode(&atl_msg_sdn_v1_Vnet, "type", "id", text, strlen(text), arena,
                                            &sections, &count, NULL) != ATL_OK)
        return NULL;
    for (size_t i = 0; i < count; i++)
        if (strcmp(sections[i].name, name) == 0)
            return (const void *)sections[i].message;
    return NULL;
}

const char *compute_bridge_path(const struct compute_vnets *vnets, const char *bridge,
                                struct atl_arena *arena)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const Atoll__Sdn__V1__Vnet *vnet = find_vnet(vnets->applied, bridge, &scratch);
    if (vnet == NULL)
        vnet = find_vnet(vnets->pending, bridge, &scratch);
    if (vnet != NULL && vnet->zone == NULL) /* a faulty section; it may get any zone */
        return "/sdn/zones";
    return atl_arena_format(arena, "/sdn/zones/%s/%s", vnet != NULL ? vnet->zone : "localnetwork", bridge);
}

static void add_vlan(struct compute_needs *needs, const char *field, const char *path, int64_t tag)
{
    static const char *const use[] = {"SDN.Use", NULL};
    compute_needs_add(needs, field,
                      tag != 0 ? atl_arena_format(needs->arena, "%s/%" PRId64, path, tag) : path, use);
}

void compute_needs_bridge(struct compute_needs *needs, const char *field, const char *bridge, int64_t tag,
                          const char *trunks)
{
    constexpr int SINGLE_MAX = 64;
    const char *path = compute_bridge_path(&needs->difference->vnets, bridge, needs->arena);
    uint32_t count = 0;
    uint32_t first = 0;
    uint32_t last = 0;
    add_vlan(needs, field, path, tag);
    while (trunks != NULL && compute_trunks_next(&trunks, &first, &last)) {
        count += last - first + 1;
        if (count > SINGLE_MAX) {
            add_vlan(needs, field, path, 0);
            return;
        }
        for (uint32_t id = first; id <= last; id++)
            add_vlan(needs, field, path, id);
    }
}

static void add_tag_needs(struct compute_needs *needs)
{
    const struct compute_difference *difference = needs->difference;
    const struct atl_tag_policy *policy = &difference->tag_policy;
    const char *before = text_of(needs, difference->before, "tags");
    char *rest = atl_tags_changed(before, text_of(needs, difference->after, "tags"), needs->arena);
    for (const char *tag; (tag = atl_text_item(&rest, ";")) != NULL;) {
        const char *verb = atl_tags_have(before, tag) ? "removing" : "setting";
        if (atl_tags_have(difference->trusted_tags, tag))
            compute_needs_host(
                needs, "tags",
                atl_arena_format(needs->arena,
                                 "%s the tag '%s', because a firewall rule of another user names it", verb,
                                 tag));
        if (atl_tag_policy_allows(
                policy, tag, atl_tags_have(before, tag) || atl_tags_have(difference->existing_tags, tag)))
            continue;
        const char *option = atl_tags_have(policy->registered, tag) ? "registered-tags" : "user-tag-access";
        compute_needs_host(
            needs, "tags",
            atl_arena_format(needs->arena, "%s the tag '%s'; see the cluster option %s", verb, tag, option));
    }
}

static const struct compute_need *end_list(struct compute_needs *needs)
{
    compute_needs_add(needs, NULL, NULL, NULL);
    return needs->items;
}

const struct compute_need *compute_settings_needs(const struct compute_difference *difference,
                                                  struct atl_arena *arena)
{
    const bool is_vm = difference->kind == &compute_vm_kind;
    struct compute_needs needs = {.difference = difference,
                                  .table = is_vm ? &atl_msg_qemu_v1_Config : &atl_msg_lxc_v1_Config,
                                  .arena = arena};
    if (is_vm)
        compute_vm_needs(&needs);
    else
        compute_ct_needs(&needs);
    add_tag_needs(&needs);
    if (compute_startup_needs_host(is_vm, text_of(&needs, difference->before, "startup"),
                                   text_of(&needs, difference->after, "startup")))
        compute_needs_host(&needs, "startup", is_vm ? "option 'startup'" : "the delays of option 'startup'");
    return end_list(&needs);
}

const struct compute_need *compute_volume_needs(const struct compute_guest_kind *kind, uint32_t vmid,
                                                const char *field, const char *volume,
                                                struct atl_arena *arena)
{
    const struct compute_difference difference = {.kind = kind, .vmid = vmid};
    struct compute_needs needs = {.difference = &difference, .arena = arena};
    if (kind == &compute_vm_kind)
        compute_vm_volume_needs(&needs, field, volume, false);
    else
        compute_ct_volume_needs(&needs, field, volume);
    return end_list(&needs);
}

/* --- changes --- */

/* Gives each listed setting the value that it has in `from`, which may be NULL. */
static void replace_listed(const struct atl_message *table, ProtobufCMessage *settings, const char *list,
                           const ProtobufCMessage *from, struct atl_arena *arena)
{
    char *at = atl_arena_strdup(arena, list ?: "");
    for (const char *name = atl_text_item(&at, ",;"); name != NULL; name = atl_text_item(&at, ",;")) {
        name += name[0] == '!';
        const struct atl_param param = {name,
                                        from != NULL ? atl_message_text(table, from, name, arena) : NULL};
        struct atl_errors errors = {0};
        ProtobufCMessage *value = NULL;
        (void)atl_message_clear(table, settings, name); /* the change refuses unknown names */
        if (param.value != NULL && atl_params_decode(table, &param, 1, arena, &value, &errors) == ATL_OK)
            atl_message_merge(table, settings, value, arena);
    }
}

const ProtobufCMessage *compute_settings_after(const struct compute_settings_change *change,
                                               struct atl_arena *arena)
{
    ProtobufCMessage *after = atl_arena_alloc(arena, change->table->descriptor->sizeof_message);
    protobuf_c_message_init(change->table->descriptor, after);
    atl_message_merge(change->table, after, change->next, arena);
    replace_listed(change->table, after, change->remove, NULL, arena);
    replace_listed(change->table, after, change->revert, change->current, arena);
    if (change->set != NULL)
        atl_message_merge(change->table, after, change->set, arena);
    return after;
}
