/* Keeps the leases of the bridges in memory; see leases.h. */
#include "leases.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "pure/base/fnv.h"
#include "pure/base/map.h"
#include "pure/base/text.h"
#include "sdn.h"

constexpr int LEASE_KEY_MAX = SDN_NAME_MAX + SDN_MAC_SIZE;

struct sdn_leases {
    struct sdn *sdn;
    int fd; /* of inotify; without it, the periodic round finds the leases */
    struct atl_watch *watch;
    struct atl_arena arena;
    struct atl_map by_port; /* "BRIDGE MAC" */
    uint64_t hash;
    bool has_waited; /* for a file that looked unfinished */
};

static void on_lease_file(void *user, unsigned int)
{
    struct sdn_leases *leases = user;
    char events[4096];
    while (read(leases->fd, events, sizeof events) > 0) {
    }
    sdn_reconcile_soon(leases->sdn);
}

struct sdn_leases *sdn_leases_open(struct sdn *sdn)
{
    struct sdn_leases *leases = atl_new0(struct sdn_leases);
    leases->sdn = sdn;
    leases->fd = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
    if (leases->fd >= 0)
        leases->watch = atl_loop_fd(sdn->loop, leases->fd, ATL_READ, on_lease_file, leases);
    return leases;
}

void sdn_leases_close(struct sdn_leases **leases)
{
    if (*leases == NULL)
        return;
    atl_watch_free((*leases)->watch);
    if ((*leases)->fd >= 0)
        (void)close((*leases)->fd);
    atl_arena_done(&(*leases)->arena);
    free(ATL_STEAL(*leases));
}

static void write_lease_key(const char *bridge, const char *mac, char ret_key[LEASE_KEY_MAX])
{
    (void)snprintf(ret_key, LEASE_KEY_MAX, "%s %s", bridge, mac);
    for (char *at = ret_key + strcspn(ret_key, " "); *at != '\0'; at++)
        *at = (char)(*at >= 'A' && *at <= 'F' ? *at - 'A' + 'a' : *at);
}

/* Returns false if the file looks unfinished: dnsmasq empties it, and then writes it again. */
static bool add_bridge_leases(struct sdn_leases *next, const char *bridge)
{
    const char *path =
        atl_arena_format(&next->arena, "%s/dnsmasq-%s.leases", next->sdn->state_folder, bridge);
    (void)inotify_add_watch(next->fd, path, IN_MODIFY); /* a later round finds a missing file */
    ATL_FREE_AT_EXIT char *text = sdn_read_file(path, NULL);
    struct sdn_lease *all = NULL;
    size_t count = 0;
    if (text == NULL)
        return true;
    sdn_leases_read(text, strlen(text), atl_clock_wall_seconds(), &next->arena, &all, &count);
    for (size_t i = 0; i < count; i++) {
        char *key = atl_arena_alloc(&next->arena, LEASE_KEY_MAX);
        write_lease_key(bridge, all[i].mac, key);
        const struct sdn_lease *other = atl_map_get(&next->by_port, key);
        if (other != NULL && other->expires >= all[i].expires)
            continue;
        atl_map_put(&next->by_port, key, &all[i], &next->arena);
        next->hash = atl_fnv64_text(atl_fnv64_text(next->hash, key), all[i].address);
    }
    return atl_text_ends(text, "\n");
}

bool sdn_leases_refresh(struct sdn_leases *leases, const struct sdn_bridge_configs *bridges)
{
    struct sdn_leases next = {
        .sdn = leases->sdn, .fd = leases->fd, .watch = leases->watch, .hash = ATL_FNV64_INIT};
    bool is_whole = true;
    for (size_t i = 0; i < bridges->count; i++)
        if (bridges->items[i].dhcp)
            is_whole = add_bridge_leases(&next, bridges->items[i].name) && is_whole;
    if (!is_whole && next.by_port.count < leases->by_port.count && !leases->has_waited) {
        leases->has_waited = true;
        atl_arena_done(&next.arena);
        return false;
    }
    const bool has_changed = next.hash != leases->hash;
    atl_arena_done(&leases->arena);
    *leases = next;
    return has_changed;
}

const char *sdn_leases_find(const struct sdn_leases *leases, const char *bridge, const char *mac)
{
    char key[LEASE_KEY_MAX];
    write_lease_key(bridge, mac, key);
    const struct sdn_lease *lease = atl_map_get(&leases->by_port, key);
    return lease != NULL ? lease->address : NULL;
}

uint64_t sdn_leases_hash(const struct sdn_leases *leases)
{
    return leases->hash;
}
