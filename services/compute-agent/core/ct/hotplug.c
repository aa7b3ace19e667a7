/* Finds the pending changes that a running container can take; see hotplug.h. */
#include "core/ct/hotplug.h"

#include <string.h>

#include "core/ct/volume.h"
#include "pure/base/text.h"

constexpr int NETS_MAX = 32;

static Atoll__Lxc__V1__Net *find_net(const Atoll__Lxc__V1__Config *config, uint32_t index)
{
    for (size_t i = 0; config != NULL && i < config->n_net; i++)
        if (config->net[i]->index == index)
            return config->net[i]->value;
    return NULL;
}

static bool has_mount(const Atoll__Lxc__V1__Config *config, uint32_t index, const char *volume)
{
    if (config->rootfs != NULL && config->rootfs->volume != NULL &&
        strcmp(config->rootfs->volume, volume) == 0)
        return true;
    for (size_t i = 0; i < config->n_mp; i++) {
        const Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        if (config->mp[i]->index == index ||
            (mp != NULL && mp->volume != NULL && volume[0] != '/' && strcmp(mp->volume, volume) == 0))
            return true;
    }
    return false;
}

/* The host's DHCP client of an interface starts and ends with the container. */
static bool has_dhcp_client(const Atoll__Lxc__V1__Net *net)
{
    return net != NULL && net->host_managed &&
           ((net->ip != NULL && strcmp(net->ip, "dhcp") == 0) ||
            (net->ip6 != NULL && strcmp(net->ip6, "dhcp") == 0));
}

static bool would_hide_mount(const Atoll__Lxc__V1__Config *now, const Atoll__Lxc__V1__Mp *mp)
{
    for (size_t i = 0; i < now->n_mp; i++)
        if (compute_ct_mount_covers(mp, now->mp[i]->value))
            return true;
    return false;
}

/* Only a start locks the flags of a volume against the guest, and passes the device for a quota. */
static bool can_mount(const Atoll__Lxc__V1__Config *now, const Atoll__Lxc__V1__MpSlot *slot)
{
    const Atoll__Lxc__V1__Mp *mp = slot->value;
    if (mp == NULL || mp->volume == NULL || mp->quota || has_mount(now, slot->index, mp->volume) ||
        would_hide_mount(now, mp))
        return false;
    return compute_ct_volume_kind(mp->volume) == COMPUTE_CT_HOST_PATH ||
           (!mp->ro && mp->mountoptions == NULL);
}

const struct compute_ct_plug *compute_ct_plan_hotplug(const struct compute_ct_doc *doc)
{
    const Atoll__Lxc__V1__Config *now = doc->now->config;
    const Atoll__Lxc__V1__Config *pending = doc->pending != NULL ? doc->pending->config : NULL;
    const Atoll__Lxc__V1__Config *desired = compute_ct_doc_desired(doc);
    struct compute_ct_plug *plugs =
        atl_arena_array(doc->arena, struct compute_ct_plug, NETS_MAX + desired->n_mp + 2);
    size_t count = 0;
    for (int removes = 1; removes >= 0; removes--) { /* a removal may free the name of a new interface */
        for (uint32_t index = 0; index < NETS_MAX; index++) {
            const struct compute_ct_plug plug = {.name = atl_arena_format(doc->arena, "net%" PRIu32, index),
                                                 .index = index,
                                                 .old_net = find_net(now, index),
                                                 .new_net = find_net(pending, index)};
            bool is_removed = plug.old_net != NULL && find_net(desired, index) == NULL;
            if ((removes ? is_removed : plug.new_net != NULL) && !has_dhcp_client(plug.old_net) &&
                !has_dhcp_client(plug.new_net))
                plugs[count++] = plug;
        }
    }
    if (pending == NULL)
        return plugs;
    for (const Atoll__Lxc__V1__MpSlot *const *slot = compute_ct_order_mounts(pending, doc->arena);
         *slot != NULL; slot++)
        if (can_mount(now, *slot))
            plugs[count++].name = atl_arena_format(doc->arena, "mp%" PRIu32, (*slot)->index);
    if (pending->hostname != NULL)
        plugs[count].name = "hostname";
    return plugs;
}

bool compute_ct_plug_outdates_lease(const struct compute_ct_plug *plug)
{
    const Atoll__Lxc__V1__Net *old = plug->old_net;
    const Atoll__Lxc__V1__Net *net = plug->new_net;
    return old != NULL && net != NULL && atl_text_is(old->ip, "dhcp") && atl_text_is(net->ip, "dhcp") &&
           strcmp(old->name, net->name) == 0 &&
           (strcmp(old->bridge ?: "", net->bridge ?: "") != 0 || old->tag != net->tag);
}
