/* The steps between two configurations; see transition.h. */
#include "core/host/transition.h"

#include <string.h>

#include "core/host/document.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"

struct planner {
    struct sdn_transition *plan;
    const struct sdn_file *old;
    const struct sdn_file *next;
    const struct sdn_links *links;
    struct atl_arena *arena;
    struct sdn_name_list restarted;
};

/* --- what changes --- */

/* The settings that ifup acts on. A card with an empty stanza is like one without. */
static const char *describe(const struct sdn_iface *iface, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (size_t i = 0; iface != NULL && i < iface->stanza_count; i++) {
        const struct sdn_stanza *stanza = &iface->stanzas[i];
        if (strcmp(stanza->method, "manual") != 0 || sdn_host_is_virtual(iface))
            atl_buf_printf(&out, "%d %s\n", stanza->family, stanza->method);
        for (size_t k = 0; k < stanza->option_count; k++) {
            const struct sdn_option *option = &stanza->options[k];
            if (!atl_text_begins(option->key, "atoll"))
                atl_buf_printf(&out, "%s %s\n", option->key, option->value);
        }
    }
    return out.length > 0 ? atl_arena_strdup(arena, out.data) : "";
}

static bool has_same(const struct sdn_iface *a, const struct sdn_iface *b, const char *key)
{
    const char *one = sdn_iface_get(a, key);
    const char *other = sdn_iface_get(b, key);
    return one == NULL || other == NULL ? one == other : strcmp(one, other) == 0;
}

/* True if the link of the old file can become that of the new one. */
static bool survives(const struct planner *planner, const char *name)
{
    const struct sdn_iface *old = sdn_host_find(planner->old, name);
    const struct sdn_iface *next = sdn_host_find(planner->next, name);
    return old != NULL && sdn_host_is(next, sdn_show_type(name, old, NULL)) &&
           has_same(old, next, "vlan-id") && has_same(old, next, "vlan-raw-device") &&
           has_same(old, next, "ovs-bridge");
}

static bool is_bridge(const struct sdn_iface *iface)
{
    return sdn_host_is(iface, "bridge") || sdn_host_is(iface, "OVSBridge");
}

static bool is_up(const struct planner *planner, const char *name)
{
    const char *parent = strchr(name, ':') != NULL ? sdn_host_parent(name, NULL, planner->arena) : name;
    const struct sdn_link *link = sdn_links_find(planner->links, parent);
    return link != NULL && link->up;
}

/* A missing card is no reason to fail, and a bond of Open vSwitch has no link. */
static bool is_due(const struct planner *planner, const struct sdn_iface *iface)
{
    return iface->described && iface->autostart && !is_up(planner, iface->name) &&
           !sdn_host_is(iface, "OVSBond") &&
           (sdn_host_is_virtual(iface) || sdn_links_find(planner->links, iface->name) != NULL);
}

static void find_changes(struct planner *planner)
{
    const struct sdn_file *const files[] = {planner->old, planner->next};
    const bool is_same_text = strcmp(planner->plan->before->text, planner->plan->after->text) == 0;
    for (size_t k = 0; k < ATL_COUNT(files); k++) {
        for (size_t i = 0; i < files[k]->count; i++) {
            const char *name = files[k]->ifaces[i].name;
            const struct sdn_iface *old = sdn_host_find(planner->old, name);
            const struct sdn_iface *next = sdn_host_find(planner->next, name);
            const bool may_start = is_same_text || old == NULL || !old->autostart;
            if (strcmp(describe(old, planner->arena), describe(next, planner->arena)) != 0 ||
                (next != NULL && may_start && is_due(planner, next)))
                sdn_name_list_add(&planner->restarted, name, planner->arena);
        }
    }
}

/* The ports of an Open vSwitch bridge do not notice when it is restarted. */
static bool is_above_restarted(const struct planner *planner, const struct sdn_iface *iface)
{
    const struct sdn_name_list lowers = sdn_host_lowers(iface, planner->arena);
    for (size_t i = 0; i < lowers.count; i++) {
        const char *name = lowers.items[i];
        const bool is_kept_switch = sdn_host_is(sdn_host_find(planner->old, name), "OVSBridge") &&
                                    survives(planner, name) && sdn_links_find(planner->links, name) != NULL;
        if (sdn_name_list_has(&planner->restarted, name) && !is_kept_switch)
            return true;
    }
    return false;
}

static void add_uppers(struct planner *planner, const struct sdn_file *file)
{
    for (size_t i = 0; i < file->count; i++) {
        if (is_above_restarted(planner, &file->ifaces[i]))
            sdn_name_list_add(&planner->restarted, file->ifaces[i].name, planner->arena);
    }
}

/* --- the steps --- */

static bool waits_for_lower(const struct planner *planner, const struct sdn_iface *iface,
                            const struct sdn_name_list *names, const struct sdn_name_list *sorted)
{
    const struct sdn_name_list lowers = sdn_host_lowers(iface, planner->arena);
    for (size_t i = 0; i < lowers.count; i++) {
        if (sdn_name_list_has(names, lowers.items[i]) && !sdn_name_list_has(sorted, lowers.items[i]))
            return true;
    }
    return false;
}

/* The last round takes whatever a loop in the file has left. */
static struct sdn_name_list sort_lowers_first(const struct planner *planner, const struct sdn_file *file,
                                              const struct sdn_name_list *names)
{
    struct sdn_name_list sorted = {0};
    for (int round = 0; round <= SDN_STACK_DEPTH_MAX && sorted.count < names->count; round++) {
        for (size_t i = 0; i < names->count; i++) {
            if (round == SDN_STACK_DEPTH_MAX ||
                !waits_for_lower(planner, sdn_host_find(file, names->items[i]), names, &sorted))
                sdn_name_list_add(&sorted, names->items[i], planner->arena);
        }
    }
    return sorted;
}

static bool has_commands(const struct sdn_iface *iface)
{
    for (size_t i = 0; i < iface->stanza_count; i++) {
        for (size_t k = 0; k < iface->stanzas[i].option_count; k++) {
            if (sdn_host_is_command(iface->stanzas[i].options[k].key))
                return true;
        }
    }
    return false;
}

/*
 * ifupdown2 changes a running interface in place. But the commands of a stanza must run in pairs, and a card
 * must first give its addresses to a bridge.
 */
static bool needs_down(const struct planner *planner, const struct sdn_iface *old)
{
    if (planner->plan->engine != SDN_ENGINE_IFUPDOWN2 || !survives(planner, old->name) || has_commands(old))
        return true;
    return !is_bridge(old) && sdn_host_has_address(old) &&
           !sdn_host_has_address(sdn_host_find(planner->next, old->name));
}

static void plan_down(struct planner *planner)
{
    struct sdn_document document = sdn_document_read(planner->plan->before->text, planner->arena);
    struct sdn_name_list names = {0};
    for (size_t i = 0; i < planner->restarted.count; i++) {
        const struct sdn_iface *old = sdn_host_find(planner->old, planner->restarted.items[i]);
        if (old == NULL || !needs_down(planner, old))
            continue;
        sdn_name_list_add(&names, old->name, planner->arena);
        /* Without these lines, ifdown takes the bridge for a card, and only removes its addresses. */
        if (is_bridge(old) && survives(planner, old->name)) {
            sdn_document_set(&document, old->name, "bridge-ports", NULL);
            sdn_document_set(&document, old->name, "bridge-vlan-aware", NULL);
            sdn_document_set(&document, old->name, "ovs-type", NULL);
        }
    }
    const struct sdn_name_list sorted = sort_lowers_first(planner, planner->old, &names);
    for (size_t i = sorted.count; i-- > 0;)
        sdn_name_list_add(&planner->plan->down, sorted.items[i], planner->arena);
    planner->plan->down_text = sdn_document_write(&document);
}

static void add_reset(struct planner *planner, const char *before, const char *name, const char *after)
{
    if (sdn_name_ok(name, strlen(name)) && sdn_links_find(planner->links, name) != NULL)
        sdn_name_list_add(&planner->plan->resets,
                          atl_arena_format(planner->arena, "%s %s %s", before, name, after), planner->arena);
}

static bool has_key(const struct sdn_iface *iface, const char *key)
{
    return iface != NULL && sdn_iface_get(iface, key) != NULL;
}

static bool is_vlan_aware(const struct sdn_iface *iface)
{
    return has_key(iface, "bridge-vlan-aware") && sdn_word_is_yes(sdn_iface_get(iface, "bridge-vlan-aware"));
}

/* ifupdown gives a port the MTU of its bridge, and turns its IPv6 off. */
static void plan_port_resets(struct planner *planner, const struct sdn_iface *old,
                             const struct sdn_iface *next)
{
    const struct sdn_name_list ports = sdn_host_ports(old, planner->arena);
    const struct sdn_name_list kept =
        next != NULL ? sdn_host_ports(next, planner->arena) : (struct sdn_name_list){0};
    for (size_t i = 0; i < ports.count; i++) {
        const char *port = ports.items[i];
        const bool stays = sdn_name_list_has(&kept, port);
        if (stays && has_same(old, next, "mtu") && has_same(old, next, "bridge-vids"))
            continue;
        add_reset(planner, "ip link set dev", port, "nomaster");
        if (!stays)
            add_reset(planner, "ip link set dev", port, "addrgenmode eui64");
        if (has_key(old, "mtu") && !has_key(sdn_host_find(planner->next, port), "mtu"))
            add_reset(planner, "ip link set dev", port, "mtu 1500");
    }
}

static void plan_resets(struct planner *planner)
{
    for (size_t i = 0; i < planner->plan->down.count; i++) {
        const struct sdn_iface *old = sdn_host_find(planner->old, planner->plan->down.items[i]);
        const struct sdn_iface *next = sdn_host_find(planner->next, old->name);
        const bool keeps_link = !sdn_host_is_virtual(old) || (is_bridge(old) && survives(planner, old->name));
        if (keeps_link && has_key(old, "mtu") && !has_key(next, "mtu"))
            add_reset(planner, "ip link set dev", old->name, "mtu 1500");
        if (keeps_link && is_vlan_aware(old) && !is_vlan_aware(next))
            add_reset(planner, "ip link set dev", old->name, "type bridge vlan_filtering 0");
        if (sdn_host_is(old, "bridge"))
            plan_port_resets(planner, old, keeps_link ? next : NULL);
    }
}

/* When ifupdown2 changes a bridge in place, it removes no VLAN from a port. So the port joins again. */
static void plan_vlan_resets(struct planner *planner)
{
    for (size_t i = 0; i < planner->restarted.count; i++) {
        const char *name = planner->restarted.items[i];
        const struct sdn_iface *old = sdn_host_find(planner->old, name);
        if (!sdn_host_is(old, "bridge") || sdn_name_list_has(&planner->plan->down, name) ||
            has_same(old, sdn_host_find(planner->next, name), "bridge-vids"))
            continue;
        const struct sdn_name_list ports = sdn_host_ports(old, planner->arena);
        for (size_t k = 0; k < ports.count; k++)
            add_reset(planner, "ip link set dev", ports.items[k], "nomaster");
    }
}

/* ifupdown2 removes the ports that the file does not list, unless they match this pattern. */
static void protect_ports(const struct planner *planner, const struct sdn_iface *bridge,
                          struct sdn_document *document)
{
    const char *key =
        sdn_host_is(bridge, "bridge") ? "bridge-ports-condone-regex" : "ovs-ports-condone-regex";
    const struct sdn_iface *old = sdn_host_find(planner->old, bridge->name);
    if (old == NULL)
        return;
    const struct sdn_name_list ports = sdn_host_ports(old, planner->arena);
    sdn_document_set(
        document, bridge->name, key,
        atl_arena_format(planner->arena, "^(?!(%s)$)", sdn_name_list_join(&ports, "|", planner->arena)));
}

/* The commands of other interfaces may name a bridge that replaces the uplink, so it starts before them. */
static void add_new_uplinks(const struct planner *planner, struct sdn_name_list *names)
{
    for (size_t i = 0; i < planner->restarted.count; i++) {
        const struct sdn_iface *next = sdn_host_find(planner->next, planner->restarted.items[i]);
        if (!has_key(next, "atoll-replaces") || !next->autostart ||
            sdn_host_find(planner->old, next->name) != NULL)
            continue;
        const char *card = sdn_iface_get(next, "atoll-replaces");
        if (sdn_name_list_has(&planner->restarted, card) && sdn_host_find(planner->next, card) != NULL)
            sdn_name_list_add(names, card, planner->arena);
        sdn_name_list_add(names, next->name, planner->arena);
    }
}

static void plan_up(struct planner *planner)
{
    struct sdn_document document = sdn_document_read(planner->plan->after->text, planner->arena);
    struct sdn_name_list names = {0};
    add_new_uplinks(planner, &names);
    for (size_t i = 0; i < planner->restarted.count; i++) {
        const struct sdn_iface *next = sdn_host_find(planner->next, planner->restarted.items[i]);
        if (next != NULL && (next->autostart || is_up(planner, next->name) || has_key(next, "ovs-bridge")))
            sdn_name_list_add(&names, next->name, planner->arena);
    }
    for (size_t i = 0; i < names.count; i++) {
        const struct sdn_iface *iface = sdn_host_find(planner->next, names.items[i]);
        const struct sdn_name_list lowers = sdn_host_lowers(iface, planner->arena);
        for (size_t k = 0; k < lowers.count; k++) {
            const char *name = lowers.items[k];
            const bool is_stopped = !is_up(planner, name) || sdn_name_list_has(&planner->restarted, name);
            if (sdn_host_find(planner->next, name) != NULL && is_stopped)
                sdn_name_list_add(&names, name, planner->arena);
        }
        if (planner->plan->engine == SDN_ENGINE_IFUPDOWN2 && is_bridge(iface))
            protect_ports(planner, iface, &document);
    }
    planner->plan->up = sort_lowers_first(planner, planner->next, &names);
    planner->plan->up_text = sdn_document_write(&document);
}

static void add_touched(struct planner *planner, const struct sdn_file *file,
                        const struct sdn_name_list *names)
{
    for (size_t i = 0; i < names->count; i++) {
        const struct sdn_name_list ports =
            sdn_host_ports(sdn_host_find(file, names->items[i]), planner->arena);
        sdn_name_list_add(&planner->plan->touched, names->items[i], planner->arena);
        for (size_t k = 0; k < ports.count; k++)
            sdn_name_list_add(&planner->plan->touched, ports.items[k], planner->arena);
    }
}

static struct planner begin_planner(const struct sdn_transition *transition, struct atl_arena *arena)
{
    return (struct planner){.old = &transition->before->file,
                            .next = &transition->after->file,
                            .links = &transition->state->links,
                            .arena = arena};
}

void sdn_transition_plan(struct sdn_transition *transition, struct atl_arena *arena)
{
    struct planner planner = begin_planner(transition, arena);
    planner.plan = transition;
    find_changes(&planner);
    size_t count = 0;
    for (int round = 0; round < SDN_STACK_DEPTH_MAX && count != planner.restarted.count; round++) {
        count = planner.restarted.count;
        add_uppers(&planner, planner.old);
        add_uppers(&planner, planner.next);
    }
    plan_down(&planner);
    plan_resets(&planner);
    plan_vlan_resets(&planner);
    plan_up(&planner);
    add_touched(&planner, planner.old, &transition->down);
    add_touched(&planner, planner.next, &transition->up);
}

/* --- checks before and after --- */

bool sdn_state_has_address(const struct sdn_state *state, int index, const struct atl_cidr *address)
{
    for (size_t i = 0; i < state->address_count; i++) {
        if ((index == 0 || state->address_links[i] == index) &&
            atl_cidr_order(&state->addresses[i], address) == 0)
            return true;
    }
    return false;
}

static enum atl_code check_unused(const struct planner *planner, const struct sdn_link *bridge,
                                  struct atl_error *err)
{
    const struct sdn_iface *old = sdn_host_find(planner->old, bridge->name);
    if (!sdn_host_is(old, "bridge") || survives(planner, bridge->name))
        return ATL_OK;
    const struct sdn_name_list ports = sdn_host_ports(old, planner->arena);
    struct sdn_name_list others = {0};
    for (size_t i = 0; i < planner->links->count; i++) {
        const struct sdn_link *link = &planner->links->links[i];
        if (link->master == bridge->index && !link->physical && !sdn_name_list_has(&ports, link->name))
            sdn_name_list_add(&others, link->name, planner->arena);
    }
    if (others.count == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "cannot remove %s: it still has the ports %s", bridge->name,
                    sdn_name_list_join(&others, ", ", planner->arena));
}

static enum atl_code check_address_is_ours(const struct sdn_transition *transition,
                                           const struct sdn_link *link, struct atl_error *err)
{
    const struct sdn_state *state = transition->state;
    if (sdn_host_find(&transition->before->file, link->name) != NULL)
        return ATL_OK;
    for (size_t i = 0; i < state->address_count; i++) {
        if (state->address_links[i] == link->index && state->addresses[i].family == ATL_IPV4)
            return atl_fail(
                err, ATL_E_STATE, NULL,
                "%s has an IPv4 address that is not in %s, so a rollback could not restore it; add the "
                "interface's present settings to that file first",
                link->name, transition->before->path);
    }
    return ATL_OK;
}

/* sdn-agent creates and removes such a bridge by itself. */
static bool needs_engine(const struct planner *planner, const char *name)
{
    const struct sdn_iface *old = sdn_host_find(planner->old, name);
    const struct sdn_iface *next = sdn_host_find(planner->next, name);
    const struct sdn_iface *iface = next ?: old;
    if ((old != NULL && next != NULL) || !sdn_host_is(iface, "bridge"))
        return true;
    return sdn_host_ports(iface, planner->arena).count > 0 || is_vlan_aware(iface) ||
           has_key(iface, "gateway") || (sdn_host_has_address(iface) && !has_key(iface, "address"));
}

enum atl_code sdn_transition_check(const struct sdn_transition *transition, struct atl_arena *arena,
                                   struct atl_error *err)
{
    const struct planner planner = begin_planner(transition, arena);
    for (size_t i = 0; i < transition->touched.count; i++) {
        const char *name = transition->touched.items[i];
        const struct sdn_link *link = sdn_links_find(planner.links, name);
        if (transition->engine == SDN_ENGINE_NONE && needs_engine(&planner, name))
            return atl_fail(err, ATL_E_STATE, NULL,
                            "the change of %s needs ifupdown2 or ifupdown; install one of them", name);
        if (link != NULL)
            ATL_TRY(check_unused(&planner, link, err));
        if (link != NULL)
            ATL_TRY(check_address_is_ours(transition, link, err));
    }
    return ATL_OK;
}

static enum atl_code verify_iface(const struct sdn_iface *iface, const struct sdn_state *state,
                                  struct atl_arena *arena, struct atl_error *err)
{
    const char *name = sdn_host_is(iface, "alias") ? sdn_host_parent(iface->name, NULL, arena) : iface->name;
    const struct sdn_link *link = sdn_links_find(&state->links, name);
    const char *ovs_type = sdn_iface_get(iface, "ovs-type");
    if (link == NULL && ovs_type != NULL && !sdn_host_has_address(iface) && !sdn_host_is(iface, "OVSBridge"))
        return ATL_OK;
    if (link == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "%s does not exist after ifup", name);
    size_t count = 0;
    const struct atl_cidr *addresses = sdn_host_addresses(iface, arena, &count);
    for (size_t i = 0; i < count; i++) {
        if (!sdn_state_has_address(state, link->index, &addresses[i]))
            return atl_fail(err, ATL_E_STATE, NULL, "%s lacks the address %s after ifup", name,
                            addresses[i].text);
    }
    const struct sdn_name_list ports = sdn_host_ports(iface, arena);
    for (size_t i = 0; i < ports.count && ovs_type == NULL; i++) {
        const struct sdn_link *port = sdn_links_find(&state->links, ports.items[i]);
        if (port == NULL || port->master != link->index)
            return atl_fail(err, ATL_E_STATE, NULL, "%s lacks the port %s after ifup", name, ports.items[i]);
    }
    return ATL_OK;
}

enum atl_code sdn_transition_verify(const struct sdn_transition *transition, const struct sdn_state *state,
                                    struct atl_arena *arena, struct atl_error *err)
{
    for (size_t i = 0; i < transition->up.count; i++)
        ATL_TRY(verify_iface(sdn_host_find(&transition->after->file, transition->up.items[i]), state, arena,
                             err));
    return ATL_OK;
}
