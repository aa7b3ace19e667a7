/* Decides which keys a node holds, uses and publishes; see wireguard.h. */
#include <string.h>

#include "atoll/sdn/v1/config.msg.h"
#include "core/zones/wireguard.h"
#include "pure/base/array.h"

static bool is_entry_of(const Atoll__Sdn__V1__FabricKey *key, const char *fabric, const char *node)
{
    return strcmp(key->fabric, fabric) == 0 && strcmp(key->node, node) == 0 &&
           key->public_key.len == SDN_KEY_BYTES;
}

const Atoll__Sdn__V1__FabricKey *sdn_keys_find(const Atoll__Sdn__V1__FabricKeys *keys, const char *fabric,
                                               const char *node)
{
    for (size_t i = keys != NULL ? keys->n_key : 0; i > 0; i--)
        if (is_entry_of(keys->key[i - 1], fabric, node))
            return keys->key[i - 1];
    return NULL;
}

/* Returns the held pair whose public key is in the tree, or NULL. */
static const Atoll__Sdn__V1__FabricKey *find_published_pair(const struct sdn_node_facts *facts,
                                                            const char *fabric)
{
    const Atoll__Sdn__V1__FabricKey *entry = sdn_keys_find(facts->published, fabric, facts->node);
    for (size_t i = 0; entry != NULL && facts->held != NULL && i < facts->held->n_key; i++) {
        const Atoll__Sdn__V1__FabricKey *pair = facts->held->key[i];
        if (is_entry_of(pair, fabric, facts->node) &&
            memcmp(pair->public_key.data, entry->public_key.data, SDN_KEY_BYTES) == 0)
            return pair;
    }
    return NULL;
}

const Atoll__Sdn__V1__FabricKey *sdn_keys_in_use(const struct sdn_node_facts *facts, const char *fabric)
{
    const Atoll__Sdn__V1__FabricKey *pair =
        find_published_pair(facts, fabric) ?: sdn_keys_find(facts->held, fabric, facts->node);
    return pair != NULL && pair->private_key.len == SDN_KEY_BYTES ? pair : NULL;
}

static bool is_taken(const Atoll__Sdn__V1__FabricKeys *keys, const char *fabric,
                     const struct atl_cidr *address)
{
    for (size_t i = 0; keys != NULL && i < keys->n_key; i++)
        if (strcmp(keys->key[i]->fabric, fabric) == 0 && atl_text_is(keys->key[i]->address, address->text))
            return true;
    return false;
}

struct atl_cidr sdn_keys_own_address(const struct sdn_node_facts *facts, const Atoll__Sdn__V1__Fabric *fabric)
{
    const struct atl_cidr network =
        sdn_wireguard_network(fabric->settings->ip_prefix ?: fabric->settings->ip6_prefix);
    const struct atl_cidr last = atl_cidr_last(&network, 0);
    const Atoll__Sdn__V1__FabricKey *entry = sdn_keys_find(facts->published, fabric->id, facts->node);
    struct atl_cidr address = atl_cidr_of(entry != NULL ? entry->address : NULL);
    if (address.text[0] != '\0' && atl_cidr_contains(&network, &address))
        return address;

    for (address = atl_cidr_next(&network);
         atl_cidr_contains(&network, &address) && atl_cidr_order(&address, &last) < 0;
         address = atl_cidr_next(&address))
        if (!is_taken(facts->published, fabric->id, &address))
            return atl_cidr_of(address.text);
    return (struct atl_cidr){0};
}

static bool has_external_node(const struct sdn_config *config, const char *fabric)
{
    const struct sdn_range members = sdn_config_members(config, fabric);
    for (size_t i = 0; i < members.count; i++)
        if (sdn_wireguard_is_external(((const Atoll__Sdn__V1__Fabric *)members.items[i]->message)->member))
            return true;
    return false;
}

static bool needs_key(const struct sdn_config *config, const Atoll__Sdn__V1__Fabric *fabric, const char *node)
{
    return sdn_fabric_is_wireguard(fabric) && sdn_fabric_has_node(config, fabric, node);
}

static void add_copy(Atoll__Sdn__V1__FabricKeys *keys, size_t *capacity, const Atoll__Sdn__V1__FabricKey *key,
                     struct atl_arena *arena)
{
    pb_sdn_fabric_keys_add_key(keys, arena, capacity, atl_arena_copy(arena, key, sizeof *key));
}

Atoll__Sdn__V1__FabricKeys *sdn_keys_to_hold(const struct sdn_config *config,
                                             const struct sdn_node_facts *facts, uint64_t generation,
                                             struct atl_arena *arena)
{
    auto keys = pb_sdn_fabric_keys_new(arena);
    size_t capacity = 0;
    for (size_t i = 0; i < config->files[SDN_FABRICS].count; i++) {
        const Atoll__Sdn__V1__Fabric *fabric = sdn_config_at(config, SDN_FABRICS, i);
        if (!needs_key(config, fabric, facts->node))
            continue;
        const Atoll__Sdn__V1__FabricKey *published = find_published_pair(facts, fabric->id);
        const Atoll__Sdn__V1__FabricKey *newest = sdn_keys_find(facts->held, fabric->id, facts->node);
        auto fresh = pb_sdn_fabric_key();
        fresh.fabric = fabric->id;
        pb_sdn_fabric_key_set_node(&fresh, facts->node);
        pb_sdn_fabric_key_set_generation(&fresh, generation);
        if (newest == NULL || newest->private_key.len != SDN_KEY_BYTES ||
            (newest->generation != generation && !has_external_node(config, fabric->id)))
            newest = &fresh;

        if (published != NULL && published != newest)
            add_copy(keys, &capacity, published, arena);
        add_copy(keys, &capacity, newest, arena);
    }
    return keys;
}

/* Returns what the tree must have about this node in the fabric, or NULL. */
static Atoll__Sdn__V1__FabricKey *make_entry(const struct sdn_config *config,
                                             const struct sdn_node_facts *facts, const char *name,
                                             struct atl_arena *arena)
{
    const Atoll__Sdn__V1__Fabric *fabric = sdn_config_fabric(config, name);
    const Atoll__Sdn__V1__FabricKey *pair = sdn_keys_find(facts->held, name, facts->node);
    if (fabric == NULL || pair == NULL)
        return NULL;
    auto entry = pb_sdn_fabric_key_new(arena);
    entry->fabric = pair->fabric;
    entry->node = pair->node;
    entry->public_key = pair->public_key;
    if (fabric->settings->all_nodes)
        pb_sdn_fabric_key_copy_address(entry, arena, sdn_keys_own_address(facts, fabric).text);
    return entry;
}

/* The entries keep their order, so that no node rewrites the file only to move its own. */
Atoll__Sdn__V1__FabricKeys *sdn_keys_to_publish(const struct sdn_config *config,
                                                const struct sdn_node_facts *facts, struct atl_arena *arena)
{
    auto keys = pb_sdn_fabric_keys_new(arena);
    size_t capacity = 0;
    for (size_t i = 0; facts->published != NULL && i < facts->published->n_key; i++) {
        Atoll__Sdn__V1__FabricKey *entry = facts->published->key[i];
        if (strcmp(entry->node, facts->node) == 0)
            entry = make_entry(config, facts, entry->fabric, arena);
        else if (facts->node_count > 0 &&
                 ATL_FIND(facts->nodes, facts->node_count, name, entry->node) == NULL)
            entry = NULL;
        if (entry != NULL)
            pb_sdn_fabric_keys_add_key(keys, arena, &capacity, entry);
    }

    for (size_t i = 0; i < facts->held->n_key; i++) {
        const char *fabric = facts->held->key[i]->fabric;
        Atoll__Sdn__V1__FabricKey *entry = make_entry(config, facts, fabric, arena);
        if (entry != NULL && sdn_keys_find(keys, fabric, facts->node) == NULL)
            pb_sdn_fabric_keys_add_key(keys, arena, &capacity, entry);
    }
    return keys;
}
