/* Keeps one dnsmasq daemon for each vnet that needs it, with the reservations of the whole cluster. */
#include <stdlib.h>
#include <string.h>

#include "addresses/state.h"
#include "core/addresses/dnsmasq.h"
#include "io/fs.h"
#include "io/log.h"
#include "pure/base/fnv.h"
#include "tree/cache_text.h"

constexpr int FILE_BYTES_MAX = 64 << 20;

struct round {
    struct sdn *sdn;
    struct atl_arena arena;
    const struct sdn_dhcp_state *running;
    size_t running_count;
    bool *is_kept;
    struct atl_map aliases;
    uint64_t aliases_hash;
    bool is_complete; /* false: a daemon that was starting needs another round */
};

static const char *read_text(struct round *round, const char *folder, const char *name)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const char *path = atl_arena_format(&round->arena, "%s/%s", folder, name);
    const bool is_read = atl_fs_read(path, FILE_BYTES_MAX, NULL, &text, NULL) == ATL_OK && text.length > 0;
    return is_read ? atl_arena_strdup(&round->arena, text.data) : "";
}

/* Stops the daemon and clears *is_running if it holds a lease that must go. */
static enum atl_code write_hosts(struct round *round, const struct sdn_dnsmasq *dnsmasq, bool *is_running,
                                 struct atl_error *err)
{
    struct atl_arena *arena = &round->arena;
    const struct sdn_dhcp_paths *paths = dnsmasq->paths;
    const char *vnet = dnsmasq->link->name;
    const char *ethers = atl_arena_format(arena, "dnsmasq-%s.ethers", vnet);
    const char *names = atl_arena_format(arena, "dnsmasq-%s.names", vnet);
    const char *leases = atl_arena_format(arena, "dnsmasq-%s.leases", vnet);
    const struct sdn_dnsmasq_hosts hosts = sdn_dnsmasq_hosts(dnsmasq, arena);
    const char *old_ethers = read_text(round, paths->run, ethers);
    if (strcmp(old_ethers, hosts.ethers) == 0 &&
        strcmp(read_text(round, paths->run, names), hosts.names) == 0)
        return ATL_OK;
    const char *pruned =
        sdn_dnsmasq_prune(read_text(round, paths->state, leases), old_ethers, hosts.ethers, arena);
    if (pruned != NULL) {
        sdn_dhcp_stop(round->sdn->dhcp, vnet);
        *is_running = false;
    }
    enum atl_code code = pruned != NULL ? sdn_write_file(paths->state, leases, pruned, err) : ATL_OK;
    if (code == ATL_OK)
        code = sdn_write_file(paths->run, names, hosts.names, err);
    if (code == ATL_OK)
        code = sdn_write_file(paths->run, ethers, hosts.ethers, err);
    sdn_dhcp_reload(round->sdn->dhcp, vnet);
    return code;
}

static enum atl_code serve_vnet(struct round *round, const struct sdn_dnsmasq *dnsmasq, struct atl_error *err)
{
    struct sdn *sdn = round->sdn;
    const char *vnet = dnsmasq->link->name;
    const char *conf = sdn_dnsmasq_conf(dnsmasq, &round->arena);
    size_t at = 0;
    if (conf == NULL || sdn_zones_vnet_fault(sdn, vnet, &round->arena) != NULL)
        return ATL_OK;
    while (at < round->running_count && strcmp(round->running[at].bridge, vnet) != 0)
        at++;
    round->is_kept[at] = true;
    if (sdn_dhcp_is_starting(sdn->dhcp, vnet)) {
        round->is_complete = round->is_complete && !sdn->addresses->is_dhcp_outdated;
        return ATL_OK;
    }
    bool is_running = at < round->running_count && strcmp(round->running[at].conf, conf) == 0;
    if (at < round->running_count && !is_running)
        sdn_dhcp_stop(sdn->dhcp, vnet);
    if (!is_running || sdn->addresses->is_dhcp_outdated)
        ATL_TRY(write_hosts(round, dnsmasq, &is_running, err));
    return !is_running ? sdn_dhcp_start(sdn->dhcp, vnet, conf, err) : ATL_OK;
}

static void log_failure(struct sdn_addresses *addresses, const struct atl_error *error)
{
    const uint64_t hash = atl_fnv64_text(ATL_FNV64_INIT, error->text);
    if (error->code != ATL_OK && hash != addresses->dhcp_failure_hash)
        atl_log(ATL_WARNING, "dhcp-failed", "cannot serve DHCP on a vnet, retrying: %s", error->text);
    addresses->dhcp_failure_hash = hash;
}

static void add_guest_aliases(const char *path, const struct atl_file *file, void *user)
{
    struct round *round = user;
    const uint32_t vmid = sdn_guest_path_vmid(path);
    const char *text = vmid != 0 && strstr(file->bytes, "aliases") != NULL
                           ? sdn_guest_setting(atl_tree_cache_plain(file), "aliases", &round->arena)
                           : NULL;
    if (text == NULL)
        return;
    const struct atl_list list = atl_list_from_text(text, &round->arena);
    const char *id = atl_arena_format(&round->arena, "%" PRIu32, vmid);
    atl_map_put(&round->aliases, id, atl_arena_copy(&round->arena, &list, sizeof list), &round->arena);
    round->aliases_hash += atl_fnv64_text(atl_fnv64_text(ATL_FNV64_INIT, id), text);
}

void sdn_addresses_serve_dhcp(struct sdn_addresses *addresses, const struct sdn_links *links)
{
    struct sdn *sdn = addresses->sdn;
    struct round round = {.sdn = sdn, .is_complete = true};
    struct sdn_dnsmasq dnsmasq = {.config = sdn_zones_running(sdn), .paths = &sdn->paths};
    struct atl_error error = {0};
    /* Until the configuration is known, the daemons keep serving what they have. */
    if (!atl_tree_cache_ready(sdn->tree_cache) || dnsmasq.config->fault != NULL || links->count == 0)
        return;
    dnsmasq.reservations = sdn_addresses_reservations(addresses);
    if (dnsmasq.reservations->count > 0)
        atl_tree_cache_each(sdn->tree_cache, "nodes/", add_guest_aliases, &round);
    addresses->is_dhcp_outdated |= round.aliases_hash != addresses->aliases_hash;
    addresses->aliases_hash = round.aliases_hash;
    dnsmasq.aliases = round.aliases;
    round.running = sdn_dhcp_states(sdn->dhcp, &round.arena, &round.running_count);
    round.is_kept = atl_arena_array(&round.arena, bool, round.running_count + 1);
    for (size_t i = 0; i < dnsmasq.config->files[SDN_VNETS].count; i++) {
        dnsmasq.link = sdn_links_find(links, dnsmasq.config->files[SDN_VNETS].items[i].name);
        if (dnsmasq.link != NULL && serve_vnet(&round, &dnsmasq, &error) != ATL_OK)
            round.is_complete = false;
    }
    for (size_t i = 0; i < round.running_count; i++)
        if (!round.is_kept[i] && sdn_dnsmasq_is_of_vnet(round.running[i].conf))
            sdn_dhcp_stop(sdn->dhcp, round.running[i].bridge);
    log_failure(addresses, &error);
    addresses->is_dhcp_outdated = !round.is_complete;
    if (!round.is_complete && error.code == ATL_OK)
        sdn_reconcile_soon(sdn);
    atl_arena_done(&round.arena);
}
