/* Gathers the inputs of the compiler from the tree and the node. */
#include <stdlib.h>
#include <string.h>

#include "addresses/state.h"
#include "atoll/cluster/v1/work.atl.h"
#include "atoll/store/v1/store.atl.h"
#include "bus/directory.h"
#include "core/addresses/users.h"
#include "core/firewall/facts.h"
#include "firewall/state.h"
#include "pure/access/acl.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "tree/cache_text.h"
#include "zones/state.h"

struct atl_fw_file *sdn_fw_read(const struct sdn *sdn, enum atl_fw_scope scope, const char *owner,
                                struct atl_arena *arena)
{
    const char *path = atl_fw_path(scope, owner, arena);
    const struct atl_file *file = atl_tree_cache_get(sdn->tree_cache, path);
    return atl_fw_file_read(path, file != NULL ? file->bytes : "", file != NULL ? file->size : 0, arena);
}

/* The list may have other words than addresses. */
static void add_words(const char *, const struct atl_file *file, void *user)
{
    for (size_t i = 0; file != NULL && i < file->size; i++)
        atl_buf_char(user, file->bytes[i] > ' ' ? file->bytes[i] : ' ');
    atl_buf_char(user, ' ');
}

static const char *list_peers(const struct sdn *sdn, struct atl_arena *arena)
{
    const struct atl_directory *directory = sdn->program->directory;
    const struct atl_file *file = atl_tree_cache_get(sdn->tree_cache, ".state/witness");
    const Atoll__Cluster__V1__Witness *witness =
        file != NULL ? (const void *)atl_unpack(&atl_msg_cluster_v1_Witness, file->bytes, file->size, arena)
                     : NULL;
    ATL_BUF_AT_EXIT struct atl_buf list = {0};
    for (size_t i = 0; i < atl_directory_count(directory); i++)
        atl_buf_printf(&list, "%s ", atl_directory_at(directory, i)->address);
    if (witness != NULL)
        atl_buf_printf(&list, "%s ", witness->address);
    add_words(NULL, atl_tree_cache_get(sdn->tree_cache, "corosync.conf"), &list);
    atl_tree_cache_each(sdn->tree_cache, SDN_ENDS_FOLDER, add_words, &list);
    return atl_arena_strdup(arena, list.data);
}

static const char *list_served_links(const struct sdn *sdn, struct atl_arena *arena)
{
    size_t count = 0;
    const struct sdn_dhcp_state *servers = sdn_dhcp_states(sdn->dhcp, arena, &count);
    ATL_BUF_AT_EXIT struct atl_buf list = {0};
    atl_buf_text(&list, "");
    for (size_t i = 0; i < count; i++)
        if (strpbrk(servers[i].bridge, "\"\\*") == NULL)
            atl_buf_printf(&list, "%s ", servers[i].bridge);
    return atl_arena_strdup(arena, list.data);
}

static const char *add_assigned(const char *list, const struct sdn_reservation *reservation,
                                struct atl_arena *arena)
{
    return sdn_reservation_is_usable(reservation) || reservation->held_until != 0
               ? atl_arena_format(arena, "%s %s", list ?: "", reservation->address.text)
               : list;
}

const char *sdn_fw_assigned(struct sdn *sdn, const struct sdn_port *port, struct atl_arena *arena)
{
    const struct sdn_reservations *all = sdn_addresses_reservations(sdn->addresses);
    const char *list = atl_arena_copy_text(arena, sdn_leases_find(sdn->leases, port->bridge, port->mac));
    size_t at = 0;
    for (const struct sdn_reservation *found;
         (found = sdn_reservations_next_of(all, port->bridge, port->mac, &at)) != NULL;)
        list = add_assigned(list, found, arena);
    return list;
}

static const char *read_assigned(void *user, const struct sdn_port *port, struct atl_arena *arena)
{
    return sdn_fw_assigned(user, port, arena);
}

struct member_walk {
    struct sdn *sdn;
    struct atl_arena *arena;
    struct sdn_fw_members members;
};

static void read_member(const char *path, const struct atl_file *file, void *user)
{
    struct member_walk *walk = user;
    struct sdn_fw_members *members = &walk->members;
    const struct atl_acl *acl = atl_authorizer_acl(walk->sdn->authorizer);
    struct sdn_fw_member member = sdn_fw_member_read(atl_tree_cache_plain(file), SDN_FW_ANY, walk->arena);
    member.vmid = (uint32_t)strtoul(strrchr(path, '/') + 1, NULL, 10);
    if (member.vmid == 0)
        return;
    if (member.addresses != NULL) { /* its owner may have entered the address of another guest */
        struct sdn_guest_nics nics = {0};
        sdn_guest_nics_read(path, atl_tree_cache_plain(file), walk->arena, &nics);
        member.addresses =
            sdn_static_own_addresses(sdn_zones_running(walk->sdn),
                                     sdn_addresses_reservations(walk->sdn->addresses), &nics, walk->arena);
    }
    const char *id = atl_arena_format(walk->arena, "%" PRIu32, member.vmid);
    for (size_t i = 0; i < acl->pool_count && member.pool == NULL; i++)
        if (atl_list_has(&acl->pools[i].guests, id))
            member.pool = atl_arena_strdup(walk->arena, acl->pools[i].id);
    ATL_PUSH(walk->arena, members, member);
}

static int by_vmid(const void *a, const void *b)
{
    const uint32_t left = ((const struct sdn_fw_member *)a)->vmid;
    const uint32_t right = ((const struct sdn_fw_member *)b)->vmid;
    return ATL_COMPARE(left, right);
}

static struct sdn_fw_members read_members(void *user, struct atl_arena *arena)
{
    struct member_walk walk = {.sdn = user, .arena = arena};
    atl_tree_cache_each(walk.sdn->tree_cache, "nodes/", read_member, &walk);
    if (walk.members.count == 0)
        return walk.members;
    qsort(walk.members.items, walk.members.count, sizeof *walk.members.items, by_vmid);
    const struct sdn_reservations *all = sdn_addresses_reservations(walk.sdn->addresses);
    for (size_t i = 0; i < all->count; i++) {
        const struct sdn_fw_member key = {.vmid = all->items[i].vmid};
        struct sdn_fw_member *member =
            bsearch(&key, walk.members.items, walk.members.count, sizeof key, by_vmid);
        if (member != NULL)
            member->assigned = add_assigned(member->assigned, &all->items[i], arena);
    }
    return walk.members;
}

uint64_t sdn_fw_members_hash(struct sdn_firewall *firewall)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct sdn_fw_members members = read_members(firewall->sdn, &arena);
    uint64_t sum = sdn_leases_hash(firewall->sdn->leases) | 1;
    for (const struct sdn_fw_member *member = members.items; member < members.items + members.count;
         member++) {
        const char *const texts[] = {member->tags, member->pool, member->addresses, member->assigned};
        uint64_t hash = atl_fnv64(ATL_FNV64_INIT, &member->vmid, sizeof member->vmid);
        for (size_t i = 0; i < ATL_COUNT(texts); i++)
            hash = atl_fnv64_text(atl_fnv64_text(hash, texts[i]), "\n");
        sum += hash;
    }
    return sum;
}

static const char *published_by(const struct sdn *sdn, const char *node, struct atl_arena *arena)
{
    const struct atl_file *file =
        atl_tree_cache_get(sdn->tree_cache, atl_arena_format(arena, SDN_FW_NODES_FOLDER "%s", node));
    const struct atl_directory_node *listed = atl_directory_node(sdn->program->directory, node);
    if (file != NULL)
        return file->bytes;
    return listed != NULL ? listed->address : "";
}

static const struct sdn_fw_peer *read_peers(void *user, const char *node, struct atl_arena *arena)
{
    const struct sdn *sdn = user;
    struct sdn_fw_peer *peers =
        atl_arena_array(arena, struct sdn_fw_peer, atl_directory_count(sdn->program->directory) + 2);
    size_t count = 0;
    for (const char *const *name = sdn_node_names(sdn, arena); *name != NULL; name++) {
        const struct atl_directory_node *listed = atl_directory_node(sdn->program->directory, *name);
        if (strcmp(*name, node) == 0 || listed == NULL)
            continue;
        peers[count++] = (struct sdn_fw_peer){
            .name = *name,
            .facts = atl_arena_format(arena, "%s %s", listed->address, published_by(sdn, *name, arena)),
            .file = sdn_fw_read(sdn, ATL_FW_NODE, *name, arena),
            .is_suspended = sdn_fw_is_suspended(sdn->firewall, *name)};
    }
    return peers;
}

struct sdn_fw_input *sdn_fw_input_new(struct sdn_firewall *firewall, const char *node,
                                      struct atl_arena *arena)
{
    struct sdn *sdn = firewall->sdn;
    struct sdn_fw_input *input = atl_arena_new(arena, struct sdn_fw_input);
    *input = (struct sdn_fw_input){.cluster = sdn_fw_read(sdn, ATL_FW_CLUSTER, NULL, arena),
                                   .zones = sdn_zones_running(sdn),
                                   .names = firewall->names,
                                   .format = sdn_stored_format(sdn),
                                   .local_networks = strcmp(node, sdn->node) == 0
                                                         ? sdn_fw_local_networks(sdn, arena)
                                                         : published_by(sdn, node, arena),
                                   .peers = list_peers(sdn, arena),
                                   .served_links = list_served_links(sdn, arena),
                                   .node = node,
                                   .facts = strcmp(node, sdn->node) == 0 ? sdn_fw_facts(firewall, arena)
                                                                         : published_by(sdn, node, arena),
                                   .read_peers = read_peers,
                                   .read_members = read_members,
                                   .read_assigned = read_assigned,
                                   .user = sdn,
                                   .arena = arena};
    return input;
}

struct sdn_fw_input *sdn_fw_input_borrow(struct sdn_firewall *firewall, struct atl_arena *arena)
{
    if (firewall->input == NULL)
        return sdn_fw_input_new(firewall, firewall->sdn->node, arena);
    struct sdn_fw_input *input = atl_arena_copy(arena, firewall->input, sizeof *input);
    input->zones = sdn_zones_running(firewall->sdn);
    input->arena = arena;
    return input;
}

bool sdn_fw_facts_has_changed(const struct sdn_firewall *firewall)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct sdn_fw_input *input = firewall->input;
    return strcmp(input->local_networks, sdn_fw_local_networks(firewall->sdn, &arena)) != 0 ||
           strcmp(input->facts, sdn_fw_facts(firewall, &arena)) != 0 ||
           strcmp(input->peers, list_peers(firewall->sdn, &arena)) != 0 ||
           strcmp(input->served_links, list_served_links(firewall->sdn, &arena)) != 0;
}

bool sdn_fw_is_suspended(const struct sdn_firewall *firewall, const char *node)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    return strcmp(node, firewall->sdn->node) == 0
               ? firewall->is_suspended
               : sdn_list_has(published_by(firewall->sdn, node, &arena), "suspended");
}

static void on_published(const struct atl_reply *reply, void *)
{
    (void)reply; /* the next repair compares again */
}

void sdn_fw_publish(const struct sdn_firewall *firewall)
{
    const struct sdn *sdn = firewall->sdn;
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    const char *text =
        atl_arena_format(&txn.arena, "%s%s%s%s", firewall->input->local_networks, firewall->input->facts,
                         firewall->plugged ?: "", firewall->is_suspended ? " suspended" : "");
    if (strcmp(text, published_by(sdn, sdn->node, &txn.arena)) == 0 || atl_tree_cache_frozen(sdn->tree_cache))
        return;
    atl_txn_put(&txn, atl_arena_format(&txn.arena, SDN_FW_NODES_FOLDER "%s", sdn->node), text, strlen(text));
    (void)atl_bus_call(sdn->bus, &atl_rpc_store_v1_Store_Txn, &txn.request.base,
                       &(const struct atl_call_options){.deadline = ATL_SECOND}, on_published, NULL);
}

struct sdn_fw_guest sdn_fw_guest_find(const struct sdn *sdn, const char *vmid, struct atl_arena *arena)
{
    struct sdn_fw_guest guest = {0};
    for (const char *const *node = sdn_node_names(sdn, arena); *node != NULL; node++) {
        for (int i = 0; i < 2 && guest.file == NULL; i++)
            guest = (struct sdn_fw_guest){
                .file = atl_tree_cache_get(sdn->tree_cache,
                                           atl_arena_format(arena, "nodes/%s/%s/%s.conf", *node,
                                                            i == 1 ? "lxc" : "qemu-server", vmid)),
                .node = *node,
                .is_container = i == 1};
    }
    return guest;
}

struct sdn_ports sdn_fw_guest_ports(const struct sdn_fw_guest *guest, struct atl_arena *arena)
{
    struct sdn_ports ports = {0};
    const char *text = atl_tree_cache_plain(guest->file);
    sdn_ports_read(text, strlen(text), (uint32_t)strtoul(strrchr(guest->file->path, '/') + 1, NULL, 10),
                   guest->is_container, arena, &ports);
    return ports;
}

bool sdn_fw_port_follow(const struct sdn_firewall *firewall, const char *node, struct sdn_port *port,
                        struct atl_arena *arena)
{
    const struct sdn *sdn = firewall->sdn;
    return sdn_fw_port_take_state(port,
                                  strcmp(node, sdn->node) == 0
                                      ? sdn->hooks.find_port(sdn->ports, port->name)
                                      : sdn_fw_facts_port(published_by(sdn, node, arena), port->name, arena));
}

void sdn_firewall_note_differences(struct sdn_firewall *firewall, const char *words)
{
    free(firewall->plugged);
    firewall->plugged = atl_strdup(words);
}
