/* Resolves aliases and sets from the compiler input. */
#include "core/firewall/input.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "pure/base/fnv.h"
#include "pure/formats/lines.h"

struct sdn_fw_set *sdn_fw_set_new(const char *name, struct atl_arena *arena)
{
    struct sdn_fw_set *set = atl_arena_new(arena, struct sdn_fw_set);
    set->name = name;
    set->arena = arena;
    return set;
}

static bool add_text(struct sdn_fw_set *set, const char *text, bool is_excluded)
{
    struct atl_ip_range range;
    if (!atl_ip_range_from_text(text, &range))
        return false;
    range.is_excluded = is_excluded;
    sdn_fw_ranges_add(&set->of[range.family], &range, set->arena);
    return true;
}

void sdn_fw_set_add_list(struct sdn_fw_set *set, const char *list, bool as_hosts)
{
    for (const char *const *item = sdn_list_split(list, set->arena); *item != NULL; item++)
        (void)add_text(set, as_hosts ? atl_arena_strndup(set->arena, *item, strcspn(*item, "/")) : *item,
                       false);
}

void sdn_fw_set_settle(struct sdn_fw_set *set)
{
    for (enum atl_ip_family family = 0; family < ATL_IP_FAMILIES; family++)
        sdn_fw_ranges_settle(&set->of[family], set->arena);
}

/* Returns the name after "SCOPE/", the whole text if it has no scope, or NULL. */
static const char *name_in(const char *ref, const char *scope)
{
    const char *slash = strchr(ref, '/');
    if (slash == NULL)
        return ref;
    return (size_t)(slash - ref) == strlen(scope) && strncasecmp(ref, scope, strlen(scope)) == 0 ? slash + 1
                                                                                                 : NULL;
}

static const struct atl_fw_entry *find_alias(const struct atl_fw_file *file, const char *name)
{
    return file != NULL && name != NULL
               ? atl_fw_entry_find(atl_fw_section_find(file, ATL_FW_ALIASES, NULL), name)
               : NULL;
}

bool sdn_fw_address_find(const struct sdn_fw_context *context, const char *text, struct sdn_fw_set *set,
                         bool is_excluded)
{
    if (add_text(set, text, is_excluded))
        return true;
    const char *shared = name_in(text, "dc");
    const struct atl_fw_entry *alias = find_alias(context->guest, name_in(text, "guest"));
    if (alias == NULL)
        alias = find_alias(context->input->cluster, shared);
    if (alias != NULL)
        return alias->fault.text == NULL && add_text(set, alias->value, is_excluded);
    if (shared == NULL || strcasecmp(shared, "local_network") != 0)
        return false;
    for (const char *const *item = sdn_list_split(context->input->local_networks, set->arena); *item != NULL;
         item++)
        (void)add_text(set, *item, is_excluded);
    return true;
}

static void fill_set(const struct sdn_fw_context *context, const struct atl_fw_section *section,
                     struct sdn_fw_set *set)
{
    for (size_t i = 0; section != NULL && i < section->count; i++) {
        const struct atl_fw_entry *entry = &section->entries[i];
        if (sdn_fw_address_find(context, entry->value, set, entry->is_off))
            continue;
        set->exceeds |= entry->is_off;
        if (set->fault.text == NULL)
            set->fault = (struct atl_fw_fault){
                .word = set->ref,
                .text = atl_arena_format(set->arena, "line %" PRIu32 " of the set is faulty", entry->line)};
    }
}

static struct sdn_fw_set *find_resolved(struct sdn_fw_set *set, const char *ref)
{
    while (set != NULL && strcmp(set->ref, ref) != 0)
        set = set->next;
    return set;
}

/* A faulty set gets another name, because a chain that stays as it was still needs the complete one. */
static struct sdn_fw_set *keep_set(struct sdn_fw_set **list, struct sdn_fw_set *set)
{
    sdn_fw_set_settle(set);
    if (set->fault.text != NULL)
        set->name = atl_arena_format(set->arena, "%s/partial", set->name);
    set->next = *list;
    *list = set;
    return set;
}

static struct sdn_fw_set *find_guest_set(struct sdn_fw_context *context, const char *name)
{
    const struct atl_fw_section *section =
        context->guest != NULL && name != NULL ? atl_fw_section_find(context->guest, ATL_FW_SET, name) : NULL;
    if (section == NULL)
        return NULL;
    const char *ref = atl_text_lower(atl_arena_format(context->arena, "guest/%s", name));
    struct sdn_fw_set *set = find_resolved(context->sets, ref);
    if (set != NULL)
        return set;
    const unsigned long vmid = strtoul(strrchr(context->guest->path, '/') + 1, NULL, 10);
    set = sdn_fw_set_new(atl_arena_format(context->arena, "guest%lu%s", vmid, strchr(ref, '/')),
                         context->arena);
    set->ref = ref;
    fill_set(context, section, set);
    return keep_set(&context->sets, set);
}

static bool fill_cluster_set(struct sdn_fw_input *input, const char *name, struct sdn_fw_set *set)
{
    const struct sdn_fw_context context = {.input = input, .arena = input->arena};
    const struct atl_fw_section *section = atl_fw_section_find(input->cluster, ATL_FW_SET, name);
    const bool is_management = strcasecmp(name, "management") == 0;
    if (is_management && !sdn_fw_address_find(&context, "local_network", set, false))
        sdn_fw_set_add_list(set, input->local_networks, false);
    set->name = set->ref;
    fill_set(&context, section, set);
    return section != NULL || is_management;
}

struct sdn_fw_set *sdn_fw_set_find(struct sdn_fw_context *context, const char *ref)
{
    struct sdn_fw_input *input = context->input;
    struct sdn_fw_set *set = find_guest_set(context, name_in(ref, "guest"));
    const char *name = name_in(ref, "dc");
    if (set != NULL)
        return set;
    if (name != NULL)
        ref = atl_text_lower(atl_arena_format(context->arena, "dc/%s", name));
    set = find_resolved(input->sets, ref);
    if (set != NULL || (name != NULL && strcmp(ref, "dc/management") != 0 &&
                        atl_fw_section_find(input->cluster, ATL_FW_SET, name) == NULL))
        return set;
    /* Tags and pools have characters that nftables does not allow in a name. */
    set = sdn_fw_set_new(
        atl_arena_format(input->arena, "auto/%016" PRIx64, atl_fnv64_text(ATL_FNV64_INIT, ref)),
        input->arena);
    set->ref = atl_arena_strdup(input->arena, ref);
    const bool exists =
        name != NULL ? fill_cluster_set(input, name, set) : sdn_fw_set_fill_automatic(input, ref, set);
    return exists ? keep_set(&input->sets, set) : NULL;
}

struct sdn_fw_set *sdn_fw_addresses_find(struct sdn_fw_context *context, const char *text,
                                         struct atl_fw_fault *ret_fault)
{
    struct sdn_fw_set *set =
        text[0] == '+' ? sdn_fw_set_find(context, text + 1) : sdn_fw_set_new(NULL, context->arena);
    if (set == NULL)
        *ret_fault = (struct atl_fw_fault){
            .word = text,
            .text = strchr(text, ',') != NULL ? "a set cannot be part of a list" : "there is no such set"};
    if (text[0] == '+')
        return set;
    char *rest = atl_arena_strdup(context->arena, text);
    for (const char *item; (item = strsep(&rest, ",")) != NULL;) {
        if (sdn_fw_address_find(context, item, set, false))
            continue;
        *ret_fault = (struct atl_fw_fault){
            .word = item, .text = "expected an address, a network, a range, a valid alias or +SET"};
        return NULL;
    }
    sdn_fw_set_settle(set);
    return set;
}
