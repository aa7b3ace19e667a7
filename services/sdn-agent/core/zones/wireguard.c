/* Reads and checks the settings of WireGuard fabrics, and lists their members; see wireguard.h. */
#include "core/zones/wireguard.h"

#include <string.h>

#include "atoll/sdn/v1/config.msg.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/formats/base64.h"

constexpr int DEFAULT_PORT = 51820;

bool sdn_wireguard_is_external(const Atoll__Sdn__V1__MemberSettings *member)
{
    return atl_text_is(member->role, "external");
}

uint16_t sdn_wireguard_port(const Atoll__Sdn__V1__Fabric *fabric,
                            const Atoll__Sdn__V1__MemberSettings *member)
{
    if (member->n_interfaces > 0 && member->interfaces[0]->has_listen_port)
        return (uint16_t)member->interfaces[0]->listen_port;
    return (uint16_t)(fabric->settings->has_listen_port ? fabric->settings->listen_port : DEFAULT_PORT);
}

const char *sdn_wireguard_link(const struct sdn_config *config, const Atoll__Sdn__V1__Fabric *fabric,
                               const char *node, struct atl_arena *arena)
{
    const Atoll__Sdn__V1__Fabric *own = sdn_config_member(config, fabric->id, node);
    return own != NULL && own->member->n_interfaces > 0 ? own->member->interfaces[0]->name
                                                        : atl_arena_format(arena, "wg_%s", fabric->id);
}

struct atl_cidr sdn_wireguard_network(const char *text)
{
    const struct atl_cidr network = atl_cidr_of(text);
    return network.text[0] != '\0' ? atl_cidr_first(&network, 0) : network;
}

bool sdn_endpoint_read(const char *text, struct sdn_endpoint *endpoint)
{
    char address[ATL_IP_TEXT_MAX] = "";
    const char *colon = strrchr(text, ':');
    const bool has_brackets = text[0] == '[';
    const bool has_port = colon != NULL && (has_brackets || colon == strchr(text, ':'));
    size_t length = has_port ? (size_t)(colon - text) : strlen(text);
    uint64_t port = endpoint->port;
    if (has_brackets && (length < 2 || text[length - 1] != ']'))
        return false;
    length -= has_brackets ? 2 : 0;
    if (length >= sizeof address ||
        (has_port && (!atl_uint_from_text(colon + 1, &port) || port == 0 || port > UINT16_MAX)))
        return false;

    (void)atl_copy(address, length + 1, text + has_brackets); /* cuts the port off */
    if (!atl_ip_is_valid(address))
        return false;
    *endpoint = (struct sdn_endpoint){.address = atl_cidr_of(address), .port = (uint16_t)port};
    return true;
}

static enum atl_code check_endpoint(const char *setting, const char *text, struct atl_error *err)
{
    if (text == NULL || sdn_endpoint_read(text, &(struct sdn_endpoint){0}))
        return ATL_OK;
    return atl_fail(
        err, ATL_E_INVALID, setting,
        ATL_CODED(
            "wireguard-endpoint",
            "'%s' is not an endpoint; give an IP address, as in 192.0.2.7:51820 or [2001:db8::7]:51820"),
        text);
}

enum atl_code sdn_wireguard_read_peer(const char *text, struct atl_arena *arena,
                                      const Atoll__Sdn__V1__FabricPeer **ret_peer, struct atl_error *err)
{
    ProtobufCMessage *message = NULL;
    struct atl_errors errors; /* large, so only its counters are cleared */
    errors.count = errors.dropped = 0;
    if (atl_property_decode(&atl_msg_sdn_v1_FabricPeer, text, "peers", arena, &message, &errors) != ATL_OK)
        return atl_fail_as(err, ATL_E_INVALID, errors.items[0].field, errors.items[0].text,
                           errors.items[0].coding);
    const Atoll__Sdn__V1__FabricPeer *peer = (const void *)message;
    ATL_TRY(check_endpoint("peers", peer->endpoint, err));
    *ret_peer = peer;
    return ATL_OK;
}

static enum atl_code check_role(const Atoll__Sdn__V1__Fabric *fabric,
                                const Atoll__Sdn__V1__MemberSettings *member, struct atl_error *err)
{
    const bool is_external = sdn_wireguard_is_external(member);
    if (fabric->settings->all_nodes && is_external)
        return atl_fail(err, ATL_E_INVALID, "role", "fabric '%s' has all_nodes, so it takes no external node",
                        fabric->id);
    if (fabric->settings->all_nodes && (member->ip != NULL || member->ip6 != NULL))
        return atl_fail(err, ATL_E_INVALID, member->ip != NULL ? "ip" : "ip6",
                        "fabric '%s' has all_nodes, so each node takes its address by itself", fabric->id);
    if (is_external != (member->public_key != NULL))
        return atl_fail(
            err, ATL_E_INVALID, "public_key",
            ATL_CODED("wireguard-key",
                      "an external node needs a public key, and a node of the cluster makes its own"));
    if (is_external && (member->n_interfaces > 0 || member->n_peers > 0))
        return atl_fail(err, ATL_E_INVALID, member->n_peers > 0 ? "peers" : "interfaces",
                        "Atoll does not configure an external node");
    return ATL_OK;
}

enum atl_code sdn_wireguard_check_member(const Atoll__Sdn__V1__Fabric *fabric,
                                         const Atoll__Sdn__V1__MemberSettings *member,
                                         struct atl_arena *arena, struct atl_error *err)
{
    ATL_TRY(check_role(fabric, member, err));
    ATL_TRY(check_endpoint("endpoint", member->endpoint, err));
    if (member->n_allowed_ips > SDN_ALLOWED_MAX)
        return atl_fail(err, ATL_E_INVALID, "allowed_ips", "a node has at most %d networks", SDN_ALLOWED_MAX);

    const Atoll__Sdn__V1__FabricInterface *link = member->n_interfaces > 0 ? member->interfaces[0] : NULL;
    if (member->n_interfaces > 1 ||
        (link != NULL && (link->ip != NULL || link->ip6 != NULL || link->has_hello_multiplier)))
        return atl_fail(err, ATL_E_INVALID, "interfaces",
                        "a node has one WireGuard link in a fabric; give only its name and listen_port");

    const Atoll__Sdn__V1__FabricPeer *peer = NULL;
    for (size_t i = 0; i < member->n_peers; i++)
        ATL_TRY(sdn_wireguard_read_peer(member->peers[i], arena, &peer, err));
    return ATL_OK;
}

/* --- the members --- */

struct listing {
    const struct sdn_config *config;
    const struct sdn_node_facts *facts;
    const Atoll__Sdn__V1__Fabric *fabric;
    struct atl_arena *arena;
    struct sdn_wireguard_members members;
};

static const uint8_t *decode_key(const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    const bool is_key = atl_base64_decode(text, &bytes) && bytes.length == SDN_KEY_BYTES;
    return is_key ? atl_arena_copy(arena, bytes.data, SDN_KEY_BYTES) : NULL;
}

static void add_member(struct listing *listing, const char *name, const char *cluster_address)
{
    const Atoll__Sdn__V1__Fabric *fabric = listing->fabric;
    const Atoll__Sdn__V1__Fabric *section = sdn_config_member(listing->config, fabric->id, name);
    const Atoll__Sdn__V1__MemberSettings *settings =
        section != NULL ? section->member : pb_sdn_member_settings_new(listing->arena);
    const Atoll__Sdn__V1__FabricKey *entry = sdn_keys_find(listing->facts->published, fabric->id, name);
    struct sdn_wireguard_member member = {
        .name = name,
        .settings = settings,
        .key = entry != NULL ? entry->public_key.data : NULL,
        .addresses = {[ATL_IPV4] = atl_cidr_of(settings->ip), [ATL_IPV6] = atl_cidr_of(settings->ip6)},
        .endpoint = {.address = atl_cidr_of(cluster_address), .port = sdn_wireguard_port(fabric, settings)}};
    if (settings->public_key != NULL)
        member.key = decode_key(settings->public_key, listing->arena);
    if (settings->endpoint != NULL)
        (void)sdn_endpoint_read(settings->endpoint, &member.endpoint); /* it has been checked */

    if (fabric->settings->all_nodes) {
        const struct atl_cidr taken = strcmp(name, listing->facts->node) == 0
                                          ? sdn_keys_own_address(listing->facts, fabric)
                                          : atl_cidr_of(entry != NULL ? entry->address : NULL);
        member.addresses[taken.family] = taken;
    }
    ATL_PUSH(listing->arena, &listing->members, member);
}

struct sdn_wireguard_members sdn_wireguard_members(const struct sdn_config *config,
                                                   const struct sdn_node_facts *facts,
                                                   const Atoll__Sdn__V1__Fabric *fabric,
                                                   struct atl_arena *arena)
{
    struct listing listing = {.config = config, .facts = facts, .fabric = fabric, .arena = arena};
    const bool has_own = sdn_fabric_has_node(config, fabric, facts->node);
    const struct sdn_cluster_node *own = ATL_FIND(facts->nodes, facts->node_count, name, facts->node);
    if (has_own)
        add_member(&listing, facts->node, own != NULL ? own->address : NULL);
    for (size_t i = 0; i < facts->node_count; i++)
        if (&facts->nodes[i] != own && sdn_fabric_has_node(config, fabric, facts->nodes[i].name))
            add_member(&listing, facts->nodes[i].name, facts->nodes[i].address);

    const struct sdn_range sections = sdn_config_members(config, fabric->id);
    for (size_t i = 0; i < sections.count; i++) {
        const Atoll__Sdn__V1__Fabric *section = (const void *)sections.items[i]->message;
        if (sdn_wireguard_is_external(section->member))
            add_member(&listing, strchr(section->id, '_') + 1, NULL);
    }
    listing.members.own = has_own ? listing.members.items : NULL;
    return listing.members;
}
