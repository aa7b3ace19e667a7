/* Finds the ports and names that two guests would share; see reach.h. */
#include "core/guest/reach.h"

#include <string.h>

#include "atoll/pool/v1/pool.atl.h"
#include "core/guest/ports.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"

static char *copy_in_lower_case(const char *text, const char *ends, struct atl_arena *arena)
{
    char *copy = atl_arena_strndup(arena, text, strcspn(text, ends));
    for (char *at = copy; *at != '\0'; at++)
        *at = (char)(*at >= 'A' && *at <= 'Z' ? *at - 'A' + 'a' : *at);
    return copy;
}

struct compute_reach compute_reach_of_config(bool is_vm, const void *config, struct atl_arena *arena)
{
    const Atoll__Qemu__V1__Config *vm = config;
    const Atoll__Lxc__V1__Config *ct = config;
    if (config == NULL)
        return (struct compute_reach){.label = ""};
    const Atoll__Network__V1__PortsRequest *ports =
        is_vm ? compute_vm_ports(vm, 0, NULL, arena) : compute_ct_ports(ct, 0, NULL, arena);
    struct compute_reach reach = {
        .published = atl_published_read(is_vm ? vm->publish : ct->publish, arena),
        .aliases = atl_list_from_text(
            copy_in_lower_case((is_vm ? vm->aliases : ct->aliases) ?: "", "", arena), arena),
        .label = copy_in_lower_case(ports->hostname ?: "", ".", arena)};
    for (size_t i = 0; i < ports->n_nic; i++)
        if (ports->nic[i]->bridge != NULL)
            atl_list_add(&reach.bridges, ports->nic[i]->bridge, arena);
    return reach;
}

struct compute_reach compute_reach_of_text(const char *plain, struct atl_arena *arena)
{
    struct compute_reach reach = {.label = ""};
    for (const char *at = plain; *at != '\0' && *at != '['; at = atl_text_next_line(at)) {
        const char *line = atl_arena_strndup(arena, at, strcspn(at, "\n"));
        const char *name = atl_text_after(line, "name: ") ?: atl_text_after(line, "hostname: ");
        const char *bridge = atl_text_begins(line, "net") ? strstr(line, "bridge=") : NULL;
        if (strcmp(line, "template: 1") == 0)
            return (struct compute_reach){.label = ""};
        if (name != NULL)
            reach.label = copy_in_lower_case(name, ".", arena);
        else if (bridge != NULL)
            atl_list_add(
                &reach.bridges,
                atl_arena_strndup(arena, strchr(bridge, '=') + 1, strcspn(strchr(bridge, '=') + 1, ",")),
                arena);
        else if (atl_text_begins(line, "publish: "))
            reach.published = atl_published_read(strchr(line, ' '), arena);
        else if (atl_text_begins(line, "aliases: "))
            reach.aliases = atl_list_from_text(copy_in_lower_case(strchr(line, ' '), "", arena), arena);
    }
    return reach;
}

/* --- ports --- */

static bool has_ports(const struct atl_published_list *list, const struct atl_port_span *span)
{
    for (size_t i = 0; i < list->count; i++) {
        const struct atl_port_span *own = &list->items[i].span;
        if (own->is_udp == span->is_udp && own->first <= span->first && span->last <= own->last &&
            (own->address[0] == '\0' || strcmp(own->address, span->address) == 0))
            return true;
    }
    return false;
}

struct atl_published_list compute_reach_new_ports(const struct compute_reach *before,
                                                  const struct compute_reach *after, struct atl_arena *arena)
{
    struct atl_published_list added = {0};
    for (size_t i = 0; i < after->published.count; i++)
        if (!has_ports(&before->published, &after->published.items[i].span))
            ATL_PUSH(arena, &added, after->published.items[i]);
    return added;
}

enum atl_code compute_reach_check_ports(const struct compute_reach *after,
                                        const struct atl_published_list *added,
                                        const struct atl_port_spans *listeners, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_published *all = after->published.items;
    for (size_t i = 0; i < after->published.count; i++)
        for (size_t k = 0; k < i; k++)
            if (atl_port_spans_overlap(&all[i].span, &all[k].span))
                return atl_fail(err, ATL_E_INVALID, "publish",
                                ATL_CODED("port-twice", "%s and %s use the same port of the node"),
                                atl_published_to_text(&all[k], &arena),
                                atl_published_to_text(&all[i], &arena));
    for (size_t i = 0; i < added->count; i++) {
        const char *text = atl_published_to_text(&added->items[i], &arena);
        const char *service = atl_port_span_reserved_for(&added->items[i].span);
        if (service != NULL)
            return atl_fail(err, ATL_E_INVALID, "publish",
                            ATL_CODED("port-reserved", "%s: the node needs this port for %s; choose another"),
                            text, service);
        if (atl_listeners_take(listeners, &added->items[i].span))
            return atl_fail(err, ATL_E_INVALID, "publish",
                            ATL_CODED("port-of-program",
                                      "%s: a program of the node listens on this port; choose another"),
                            text);
    }
    return ATL_OK;
}

bool compute_reach_pool_has(const char *pools_cfg, const char *pool, const struct atl_port_span *span)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (pools_cfg == NULL || pool == NULL ||
        atl_sections_decode(&atl_msg_pool_v1_PoolSection, "type", "poolid", pools_cfg, strlen(pools_cfg),
                            &arena, &sections, &count, NULL) != ATL_OK)
        return false;
    for (size_t i = 0; i < count; i++) {
        const Atoll__Pool__V1__PoolLimits *limits =
            ((const Atoll__Pool__V1__PoolSection *)sections[i].message)->limits;
        const char *rest = atl_text_after(pool, sections[i].name);
        if (rest != NULL && (*rest == '\0' || *rest == '/') && limits != NULL &&
            atl_port_ranges_cover(limits->ports, span))
            return true;
    }
    return false;
}

const struct atl_published *compute_reach_shared_port(const struct atl_published_list *ports,
                                                      const struct compute_reach *other)
{
    for (size_t i = 0; i < ports->count; i++)
        for (size_t k = 0; k < other->published.count; k++)
            if (atl_port_spans_overlap(&ports->items[i].span, &other->published.items[k].span))
                return &ports->items[i];
    return NULL;
}

/* --- names --- */

static bool shares_bridge(const struct compute_reach *own, const struct compute_reach *other)
{
    for (size_t i = 0; i < own->bridges.count; i++)
        if (atl_list_has(&other->bridges, own->bridges.items[i]))
            return true;
    return false;
}

static bool shares_name(const struct compute_reach *own, const struct compute_reach *other, const char *name)
{
    const bool is_own_alias = atl_list_has(&own->aliases, name);
    if (!shares_bridge(own, other))
        return false;
    if (atl_list_has(&other->aliases, name))
        return is_own_alias || strcmp(own->label, name) == 0;
    return is_own_alias && strcmp(other->label, name) == 0;
}

const char *compute_reach_shared_name(const struct compute_reach *before, const struct compute_reach *after,
                                      const struct compute_reach *other)
{
    for (size_t i = 0; i <= after->aliases.count; i++) {
        const char *name = i < after->aliases.count ? after->aliases.items[i] : after->label;
        if (shares_name(after, other, name) && !shares_name(before, other, name))
            return name;
    }
    return NULL;
}
