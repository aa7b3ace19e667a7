/* Determines the effect of a setting on a running container. */
#include "core/ct/effect.h"

#include <string.h>

#include "atoll/lxc/v1/lxc.atl.h"
#include "core/ct/setup.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/formats/lines.h"

/* Items that state a default, or that a start does not read. */
static bool is_neutral(const char *item)
{
    static const char *const heads[] = {
        "type=veth",      "link_down=0", "host-managed=0", "ro=0",       "quota=0",
        "keepattrs=0",    "nesting=0",   "fuse=0",         "keyctl=0",   "mknod=0",
        "force_rw_sys=0", "size=",       "backup=",        "replicate=", "shared="};
    for (size_t i = 0; i < ATL_COUNT(heads); i++)
        if (atl_text_begins(item, heads[i]))
            return true;
    return item[0] == '\0';
}

/* Rewrites a property string as ",ITEM,ITEM," without the neutral items. */
static char *normalize_items(const char *value, struct atl_arena *arena)
{
    char *items = atl_arena_strdup(arena, ",");
    for (char *rest = atl_arena_strdup(arena, value); rest != NULL;) {
        char *item = strsep(&rest, ",");
        if (!is_neutral(item))
            items = atl_arena_format(arena, "%s%s,", items,
                                     atl_text_begins(item, "hwaddr=") ? atl_text_lower(item) : item);
    }
    return items;
}

static bool same_items(const char *one, const char *other, struct atl_arena *arena)
{
    char *mine = normalize_items(one, arena);
    const char *theirs = normalize_items(other, arena);
    bool same = strlen(mine) == strlen(theirs);
    for (char *rest = mine + 1; same && rest != NULL && *rest != '\0';)
        same = strstr(theirs, atl_arena_format(arena, ",%s,", strsep(&rest, ","))) != NULL;
    return same;
}

bool compute_ct_same_effect(const Atoll__Lxc__V1__Config *config, const char *name, const char *value,
                            struct atl_arena *arena)
{
    const struct atl_field *field = atl_message_field(&atl_msg_lxc_v1_Config, name);
    const char *now = atl_message_text(&atl_msg_lxc_v1_Config, &config->base, name, arena);
    if (field == NULL)
        return false;
    if (field->kind == ATL_KIND_MESSAGE)
        return same_items(now ?: "", value, arena);
    if (now == NULL)
        now = field->fallback;
    return now != NULL && strcmp(now, value) == 0;
}

struct notices {
    struct atl_arena *arena;
    char **texts;
    size_t count;
};

static void add_notice(struct notices *notices, const char *slot, const char *setting, const char *reason)
{
    notices->texts[notices->count++] =
        atl_arena_format(notices->arena, "%s%s has no effect: %s", slot, setting, reason);
}

static bool is_address(const char *ip)
{
    return ip != NULL && strchr(ip, '/') != NULL;
}

static bool is_unmanaged(const char *ostype)
{
    return ostype != NULL && strcmp(ostype, "unmanaged") == 0;
}

constexpr int NOTICES_PER_NET = 4;
constexpr int NOTICES_OTHER = 5;

static void add_net_notices(struct notices *notices, const Atoll__Lxc__V1__NetSlot *entry, const char *ostype)
{
    const Atoll__Lxc__V1__Net *net = entry->value;
    const char *slot = atl_arena_format(notices->arena, "net%" PRIu32 ": ", entry->index);
    if (net == NULL)
        return;
    if (net->gw != NULL && !is_address(net->ip))
        add_notice(notices, slot, "gw", "ip is not a fixed address");
    if (net->gw6 != NULL && !is_address(net->ip6))
        add_notice(notices, slot, "gw6", "ip6 is not a fixed address");
    bool applied =
        net->host_managed || ostype == NULL || is_unmanaged(ostype) || compute_ct_setup_writes_net(ostype);
    if (!applied && (is_address(net->ip) || is_address(net->ip6)))
        add_notice(notices, slot, "the address",
                   "Atoll writes no network files for this ostype; add host-managed=1");
}

char **compute_ct_without_effect(const Atoll__Lxc__V1__Config *config, struct atl_arena *arena)
{
    static const char no_acl[] = "the volume is mounted with its file system's default";
    static const char no_files[] = "Atoll does not write resolv.conf with ostype=unmanaged";
    if (config == NULL)
        return atl_arena_array(arena, char *, 1);
    size_t capacity = NOTICES_PER_NET * config->n_net + config->n_mp + NOTICES_OTHER;
    struct notices notices = {.arena = arena, .texts = atl_arena_array(arena, char *, capacity + 1)};
    for (size_t i = 0; i < config->n_net; i++)
        add_net_notices(&notices, config->net[i], config->ostype);
    if (config->rootfs != NULL && config->rootfs->has_acl && !config->rootfs->acl)
        add_notice(&notices, "rootfs: ", "acl=0", no_acl);
    for (size_t i = 0; i < config->n_mp; i++)
        if (config->mp[i]->value != NULL && config->mp[i]->value->has_acl && !config->mp[i]->value->acl)
            add_notice(&notices, atl_arena_format(arena, "mp%" PRIu32 ": ", config->mp[i]->index), "acl=0",
                       no_acl);
    if (config->unprivileged && config->features != NULL && config->features->mount != NULL)
        add_notice(&notices, "features: ", "mount",
                   "the kernel lets an unprivileged container mount no network or disk file system");
    if (config->nameserver != NULL && is_unmanaged(config->ostype) && config->oci == NULL)
        add_notice(&notices, "", "nameserver", no_files);
    if (config->searchdomain != NULL && is_unmanaged(config->ostype) && config->oci == NULL)
        add_notice(&notices, "", "searchdomain", no_files);
    return notices.texts;
}
