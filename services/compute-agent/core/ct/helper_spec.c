/* Builds the specifications for the helper programs that create and start containers. */
#include "core/ct/helper_spec.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/lxc/v1/helper.msg.h"
#include "pure/base/text.h"

constexpr int SERVERS_MAX = 16;

/* Returns the rest of the line if it begins with the keyword and a space; otherwise NULL. */
static const char *keyword_value(const char *line, const char *word, struct atl_arena *arena)
{
    size_t length = strlen(word);
    if (strncmp(line, word, length) != 0 || (line[length] != ' ' && line[length] != '\t'))
        return NULL;
    const char *value = line + length + strspn(line + length, " \t");
    size_t size = strcspn(value, "\n#");
    while (size > 0 && (value[size - 1] == ' ' || value[size - 1] == '\t' || value[size - 1] == '\r'))
        size--;
    return atl_arena_strndup(arena, value, size);
}

static void split_servers(const char *list, struct atl_arena *arena, Atoll__Lxc__V1__Setup *setup)
{
    for (const char *at = list; *at != '\0' && setup->n_nameserver < SERVERS_MAX;) {
        at += strspn(at, " ,;\t");
        size_t length = strcspn(at, " ,;\t");
        if (length > 0)
            setup->nameserver[setup->n_nameserver++] = atl_arena_strndup(arena, at, length);
        at += length;
    }
}

static void fill_resolver(const Atoll__Lxc__V1__Config *config, const char *resolv, struct atl_arena *arena,
                          Atoll__Lxc__V1__Setup *setup)
{
    setup->nameserver = atl_arena_array(arena, char *, SERVERS_MAX);
    if (config->searchdomain != NULL)
        setup->searchdomain = config->searchdomain;
    if (config->nameserver != NULL)
        split_servers(config->nameserver, arena, setup);
    bool servers = setup->n_nameserver == 0;
    bool search = setup->searchdomain == NULL;
    for (const char *line = resolv; *line != '\0'; line = atl_text_next_line(line)) {
        const char *server = keyword_value(line, "nameserver", arena);
        const char *domain = keyword_value(line, "search", arena);
        if (server != NULL && servers && setup->n_nameserver < SERVERS_MAX)
            setup->nameserver[setup->n_nameserver++] = atl_arena_strdup(arena, server);
        if (domain != NULL && search)
            setup->searchdomain = atl_arena_strdup(arena, domain);
    }
}

Atoll__Lxc__V1__Setup *compute_ct_setup_build(const Atoll__Lxc__V1__Config *config, uint32_t vmid,
                                              const char *resolv, struct atl_arena *arena)
{
    auto setup = pb_lxc_setup_new(arena);
    setup->ostype = atl_arena_strdup(arena, config->ostype ?: "unmanaged");
    setup->hostname = config->hostname ?: atl_arena_format(arena, "CT%" PRIu32, vmid);
    setup->timezone = config->timezone;
    pb_lxc_setup_set_application(setup, config->oci != NULL);
    fill_resolver(config, resolv, arena, setup);
    setup->net = atl_arena_array(arena, Atoll__Lxc__V1__SetupNet *, config->n_net + 1);
    for (size_t i = 0; i < config->n_net; i++) {
        const Atoll__Lxc__V1__Net *net = config->net[i]->value;
        if (net != NULL && net->host_managed && atl_text_is(net->ip, "dhcp") && config->nameserver == NULL) {
            pb_lxc_setup_set_follows_lease(setup, true);
            setup->searchdomain =
                config->searchdomain; /* a name in the node's domain would hide that of a guest */
        }
        if (net == NULL || net->name == NULL || (net->has_host_managed && net->host_managed))
            continue;
        auto entry = pb_lxc_setup_net_new(arena);
        entry->name = net->name;
        entry->ip = net->ip;
        entry->gw = net->gw;
        entry->ip6 = net->ip6;
        entry->gw6 = net->gw6;
        setup->net[setup->n_net++] = entry;
    }
    return setup;
}

Atoll__Lxc__V1__IdMap *compute_ct_map_build(const Atoll__Lxc__V1__Config *config, const struct atl_line *raw,
                                            size_t raw_count, const struct compute_ct_host_info *host_info,
                                            struct atl_arena *arena)
{
    bool unprivileged = config->has_unprivileged && config->unprivileged;
    uint32_t first = host_info->map_first;
    uint32_t count = host_info->map_count;
    for (size_t i = 0; i < raw_count; i++) {
        if (strcmp(raw[i].key, "lxc.idmap") == 0 &&
            sscanf(raw[i].value, "u 0 %9u %9u", &first, &count) == 2) {
            unprivileged = true;
            break;
        }
    }
    if (!unprivileged)
        return NULL;
    auto map = pb_lxc_id_map_new(arena);
    map->first = first;
    map->count = count;
    return map;
}

Atoll__Lxc__V1__Mount *compute_ct_mount_build(const struct compute_ct_mount *mount, struct atl_arena *arena)
{
    auto entry = pb_lxc_mount_new(arena);
    pb_lxc_mount_copy_slot(entry, arena, mount->slot);
    pb_lxc_mount_copy_source(entry, arena, mount->volume);
    pb_lxc_mount_copy_options(entry, arena, mount->options);
    pb_lxc_mount_copy_uid_map(entry, arena, mount->uid_map);
    pb_lxc_mount_copy_gid_map(entry, arena, mount->gid_map);
    pb_lxc_mount_copy_inherit(entry, arena, mount->keepattrs && !mount->ro ? mount->target : NULL);
    pb_lxc_mount_copy_target(entry, arena, mount->target);
    pb_lxc_mount_set_is_host_path(entry, mount->is_host_folder);
    pb_lxc_mount_set_image(entry, false);
    pb_lxc_mount_set_ro(entry, mount->ro);
    pb_lxc_mount_set_quota(entry, mount->quota);
    return entry;
}

void compute_ct_start_add_plan(const struct compute_ct_plan *plan,
                               const struct compute_ct_host_info *host_info, Atoll__Lxc__V1__StartSpec *spec)
{
    spec->bind = plan->binds;
    spec->n_bind = plan->bind_count;
    spec->device = plan->devices;
    spec->n_device = plan->device_count;
    spec->dhcp = plan->dhcp;
    spec->n_dhcp = plan->dhcp_count;
    spec->dhcp6 = plan->dhcp6;
    spec->n_dhcp6 = plan->dhcp6_count;
    pb_lxc_start_spec_set_mknod(spec, plan->mknod);
    spec->process = plan->process;
    spec->health = plan->health;
    spec->argument = plan->arguments;
    spec->n_argument = plan->argument_count;
    pb_lxc_start_spec_set_cgroup_version(spec, host_info->cgroup_version);
    pb_lxc_start_spec_set_debug(spec, plan->debug);
}

const char *compute_ct_option(const char *text, const char *name, struct atl_arena *arena)
{
    size_t length = strlen(name);
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line)) {
        if (strncmp(line, name, length) != 0 || line[length] != ':')
            continue;
        const char *value = line + length + 1 + strspn(line + length + 1, " \t");
        return atl_arena_strndup(arena, value, strcspn(value, " \t\r\n"));
    }
    return NULL;
}
