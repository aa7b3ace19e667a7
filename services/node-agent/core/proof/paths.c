/* Chooses the addresses between which an acceptance test sends full-sized frames; see proof.h. */
#include "core/proof/proof.h"
#include "pure/access/acl.h"
#include "pure/base/array.h"
#include "pure/base/map.h"
#include "pure/formats/ip.h"

static size_t count_addresses(const struct node_proof_host *host)
{
    return host->fault == NULL ? host->node->n_addresses : 0;
}

/* Maps each address to its node. An address of several nodes, such as the gateway of a vnet, maps to itself.
 */
static struct atl_map find_holders(const struct node_proof_facts *facts, struct atl_arena *arena)
{
    struct atl_map holders = {0};
    for (struct node_proof_host *host = facts->hosts; host < facts->hosts + facts->host_count; host++)
        for (size_t i = 0; i < count_addresses(host); i++) {
            char *address = atl_arena_strdup(arena, atl_cidr_of(host->node->addresses[i]).text);
            atl_map_put(&holders, address, atl_map_get(&holders, address) == NULL ? (void *)host : address,
                        arena);
        }
    return holders;
}

static bool find_next(const struct node_proof_facts *facts, const struct atl_map *holders, size_t from,
                      const struct atl_cidr *own, struct node_proof_path *path, struct atl_arena *arena)
{
    for (size_t step = 1; step < facts->host_count; step++) {
        const struct node_proof_host *other = &facts->hosts[(from + step) % facts->host_count];
        for (size_t i = 0; i < count_addresses(other); i++) {
            const struct atl_cidr address = atl_cidr_of(other->node->addresses[i]);
            if (!atl_cidr_contains(own, &address) || atl_map_get(holders, address.text) != other)
                continue;
            path->to = other->name;
            path->address = atl_arena_strdup(arena, address.text);
            return true;
        }
    }
    return false;
}

struct node_proof_paths node_proof_choose_paths(const struct node_proof_facts *facts, struct atl_arena *arena)
{
    const struct atl_map holders = find_holders(facts, arena);
    struct node_proof_paths paths = {0};
    for (size_t from = 0; from < facts->host_count; from++) {
        const struct node_proof_host *host = &facts->hosts[from];
        struct atl_list networks = {0};
        for (size_t i = 0; i < count_addresses(host); i++) {
            const struct atl_cidr own = atl_cidr_of(host->node->addresses[i]);
            const struct atl_cidr first = atl_cidr_first(&own, 0);
            struct node_proof_path path = {.from = host->name, .network = atl_cidr_to_text(&first, arena)};
            if (atl_map_get(&holders, own.text) != host || atl_list_has(&networks, path.network) ||
                !find_next(facts, &holders, from, &own, &path, arena))
                continue;
            atl_list_add(&networks, path.network, arena);
            ATL_PUSH(arena, &paths, path);
        }
    }
    return paths;
}
