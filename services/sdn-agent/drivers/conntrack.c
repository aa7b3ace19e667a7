/* Reads and writes entries of the table of connections; see conntrack.h. */
#include "drivers/conntrack.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <libnetfilter_conntrack/libnetfilter_conntrack.h>
#include <libnetfilter_conntrack/libnetfilter_conntrack_tcp.h>
#include <string.h>

#include "pure/base/buf.h"

constexpr int CONNECTIONS_MAX = 16000;
constexpr int LAST_LABEL = 127;
constexpr int LINE_MAX_BYTES = 1024;

static const enum nf_conntrack_attr address_attrs[2][2] = {{ATTR_IPV4_SRC, ATTR_IPV4_DST},
                                                           {ATTR_IPV6_SRC, ATTR_IPV6_DST}};

static bool is_icmp(uint32_t protocol)
{
    return protocol == IPPROTO_ICMP || protocol == IPPROTO_ICMPV6;
}

static enum atl_code fail(struct atl_error *err, int cause)
{
    return atl_fail(err, ATL_E_IO, NULL, "cannot use the kernel's table of connections: %s", strerror(cause));
}

/* --- reading --- */

struct listing {
    const struct sdn_conntrack_guest *guest;
    struct atl_arena *arena;
    Atoll__Network__V1__Connections *connections;
    size_t capacity;
};

static bool has_owner(const struct nfct_bitmask *label, const struct sdn_fw_owner *owner)
{
    for (size_t i = 0; i < SDN_FW_OWNER_BITS; i++)
        if (!nfct_bitmask_test_bit(label, owner->bits[i]))
            return false;
    return true;
}

static bool is_portable(const struct nf_conntrack *entry)
{
    const uint8_t protocol = nfct_get_attr_u8(entry, ATTR_L4PROTO);
    const uint8_t state = nfct_get_attr_u8(entry, ATTR_TCP_STATE);
    if ((nfct_get_attr_u32(entry, ATTR_STATUS) & IPS_NAT_MASK) != 0)
        return false;
    if (protocol == IPPROTO_TCP)
        return state != TCP_CONNTRACK_TIME_WAIT && state != TCP_CONNTRACK_CLOSE;
    return protocol == IPPROTO_UDP || is_icmp(protocol);
}

static Atoll__Network__V1__Flow *read_entry(const struct nf_conntrack *entry, struct atl_arena *arena)
{
    auto row = pb_network_flow_new(arena);
    const bool is_ipv6 = nfct_get_attr_u8(entry, ATTR_L3PROTO) == AF_INET6;
    ProtobufCBinaryData *const addresses[] = {&row->source, &row->dest};
    for (size_t i = 0; i < ATL_COUNT(addresses); i++) {
        addresses[i]->len = is_ipv6 ? sizeof(struct in6_addr) : sizeof(struct in_addr);
        addresses[i]->data =
            atl_arena_copy(arena, nfct_get_attr(entry, address_attrs[is_ipv6][i]), addresses[i]->len);
    }
    row->protocol = nfct_get_attr_u8(entry, ATTR_L4PROTO);
    row->sport = ntohs(nfct_get_attr_u16(entry, is_icmp(row->protocol) ? ATTR_ICMP_ID : ATTR_PORT_SRC));
    row->dport = is_icmp(row->protocol) ? nfct_get_attr_u8(entry, ATTR_ICMP_TYPE)
                                        : ntohs(nfct_get_attr_u16(entry, ATTR_PORT_DST));
    row->zone = nfct_get_attr_u16(entry, ATTR_ZONE);
    row->timeout_s = nfct_get_attr_u32(entry, ATTR_TIMEOUT);
    row->tcp_state = nfct_get_attr_u8(entry, ATTR_TCP_STATE);
    row->is_answered = (nfct_get_attr_u32(entry, ATTR_STATUS) & IPS_SEEN_REPLY) != 0;
    row->is_assured = (nfct_get_attr_u32(entry, ATTR_STATUS) & IPS_ASSURED) != 0;
    return row;
}

static int on_entry(enum nf_conntrack_msg_type, struct nf_conntrack *entry, void *user)
{
    struct listing *listing = user;
    const struct nfct_bitmask *label = nfct_get_attr(entry, ATTR_CONNLABELS);
    size_t at = 0;
    while (label != NULL && at < listing->guest->count && !has_owner(label, &listing->guest->owners[at]))
        at++;
    if (label == NULL || at == listing->guest->count || !is_portable(entry))
        return NFCT_CB_CONTINUE;
    if (listing->connections->n_connection == CONNECTIONS_MAX) {
        pb_network_connections_set_left_out(listing->connections, listing->connections->left_out + 1);
        return NFCT_CB_CONTINUE;
    }
    Atoll__Network__V1__Flow *row = read_entry(entry, listing->arena);
    row->nic = listing->guest->nics[at];
    pb_network_connections_add_connection(listing->connections, listing->arena, &listing->capacity, row);
    return NFCT_CB_CONTINUE;
}

enum atl_code sdn_conntrack_list(const struct sdn_conntrack_guest *guest, struct atl_arena *arena,
                                 Atoll__Network__V1__Connections *connections, struct atl_error *err)
{
    struct listing listing = {.guest = guest, .arena = arena, .connections = connections};
    struct nfct_handle *handle = nfct_open(CONNTRACK, 0);
    if (handle == NULL)
        return fail(err, errno);
    const bool is_read = nfct_callback_register(handle, NFCT_T_ALL, on_entry, &listing) == 0 &&
                         nfct_query(handle, NFCT_Q_DUMP, &(uint32_t){AF_UNSPEC}) == 0;
    const int cause = errno;
    (void)nfct_close(handle);
    return is_read ? ATL_OK : fail(err, cause);
}

/* --- writing --- */

/* The guest goes on with sequence numbers that the kernel has not seen, so it must not check them. */
static void set_tcp(struct nf_conntrack *entry, uint32_t state)
{
    static const enum nf_conntrack_attr flags[] = {ATTR_TCP_FLAGS_ORIG, ATTR_TCP_MASK_ORIG,
                                                   ATTR_TCP_FLAGS_REPL, ATTR_TCP_MASK_REPL};
    nfct_set_attr_u8(entry, ATTR_TCP_STATE, (uint8_t)state);
    for (size_t i = 0; i < ATL_COUNT(flags); i++)
        nfct_set_attr_u8(entry, flags[i], IP_CT_TCP_FLAG_BE_LIBERAL | IP_CT_TCP_FLAG_SACK_PERM);
}

/* The entry owns the bitmask. */
static void set_label(struct nf_conntrack *entry, enum nf_conntrack_attr attr,
                      const struct sdn_fw_owner *owner)
{
    struct nfct_bitmask *label = nfct_bitmask_new(LAST_LABEL);
    if (label == NULL)
        return;
    for (size_t i = 0; i < SDN_FW_OWNER_BITS; i++)
        nfct_bitmask_set_bit(label, owner->bits[i]);
    nfct_set_attr(entry, attr, label);
}

static void fill_entry(struct nf_conntrack *entry, const Atoll__Network__V1__Flow *row,
                       const struct sdn_fw_owner *owner)
{
    const bool is_ipv6 = row->source.len == sizeof(struct in6_addr);
    const ProtobufCBinaryData addresses[] = {row->source, row->dest};
    nfct_set_attr_u8(entry, ATTR_L3PROTO, is_ipv6 ? AF_INET6 : AF_INET);
    for (size_t i = 0; i < ATL_COUNT(addresses); i++) {
        struct in6_addr aligned;
        memcpy(&aligned, addresses[i].data, addresses[i].len);
        nfct_set_attr(entry, address_attrs[is_ipv6][i], &aligned);
    }
    nfct_set_attr_u8(entry, ATTR_L4PROTO, (uint8_t)row->protocol);
    if (is_icmp(row->protocol)) {
        nfct_set_attr_u8(entry, ATTR_ICMP_TYPE, (uint8_t)row->dport);
        nfct_set_attr_u8(entry, ATTR_ICMP_CODE, 0);
        nfct_set_attr_u16(entry, ATTR_ICMP_ID, htons((uint16_t)row->sport));
    } else {
        nfct_set_attr_u16(entry, ATTR_PORT_SRC, htons((uint16_t)row->sport));
        nfct_set_attr_u16(entry, ATTR_PORT_DST, htons((uint16_t)row->dport));
    }
    (void)nfct_setobjopt(entry, NFCT_SOPT_SETUP_REPLY);
    nfct_set_attr_u16(entry, ATTR_ZONE, (uint16_t)row->zone);
    nfct_set_attr_u32(entry, ATTR_TIMEOUT, row->timeout_s);
    nfct_set_attr_u32(entry, ATTR_STATUS,
                      (row->is_answered ? IPS_SEEN_REPLY : 0U) | (row->is_assured ? IPS_ASSURED : 0U));
    if (row->protocol == IPPROTO_TCP)
        set_tcp(entry, row->tcp_state);
    set_label(entry, ATTR_CONNLABELS, owner);
    set_label(entry, ATTR_CONNLABELS_MASK, owner); /* the other end keeps its bits */
}

static bool add_entry(struct nfct_handle *handle, const struct sdn_conntrack_guest *guest,
                      const Atoll__Network__V1__Flow *row)
{
    size_t at = 0;
    while (at < guest->count && guest->nics[at] != row->nic)
        at++;
    if (at == guest->count || row->source.len != row->dest.len ||
        (row->source.len != sizeof(struct in_addr) && row->source.len != sizeof(struct in6_addr)))
        return false;
    struct nf_conntrack *entry = nfct_new();
    if (entry == NULL)
        return false;
    fill_entry(entry, row, &guest->owners[at]);
    /* EBUSY: the entry is here already, and has come further. */
    const bool is_added = nfct_query(handle, NFCT_Q_CREATE_UPDATE, entry) == 0 || errno == EBUSY;
    nfct_destroy(entry);
    return is_added;
}

enum atl_code sdn_conntrack_add(const struct sdn_conntrack_guest *guest,
                                const Atoll__Network__V1__Connections *connections, uint32_t *ret_refused,
                                struct atl_error *err)
{
    struct nfct_handle *handle = nfct_open(CONNTRACK, 0);
    if (handle == NULL)
        return fail(err, errno);
    *ret_refused = 0;
    for (size_t i = 0; i < connections->n_connection; i++)
        *ret_refused += !add_entry(handle, guest, connections->connection[i]);
    (void)nfct_close(handle);
    return ATL_OK;
}

/* --- removing --- */

struct removal {
    const struct sdn_conntrack_end *ends;
    size_t count;
    bool (*is_outdated)(const struct sdn_conntrack_flow *flow, void *user); /* may be NULL */
    void *user;
    struct nfct_handle *handle; /* the other one is busy with the listing */
};

/* The senders of the two directions are the real ends, whatever the node translates. */
static bool has_end(const struct nf_conntrack *entry, const struct sdn_conntrack_end *end)
{
    static const enum nf_conntrack_attr senders[2][2] = {{ATTR_ORIG_IPV4_SRC, ATTR_REPL_IPV4_SRC},
                                                         {ATTR_ORIG_IPV6_SRC, ATTR_REPL_IPV6_SRC}};
    const bool is_ipv6 = end->address.family == ATL_IPV6;
    if (end->address.text[0] == '\0') {
        const struct nfct_bitmask *label = nfct_get_attr(entry, ATTR_CONNLABELS);
        return label != NULL && has_owner(label, &end->owner);
    }
    if (nfct_get_attr_u16(entry, ATTR_ZONE) != end->zone)
        return false;
    for (size_t i = 0; i < 2; i++) {
        const void *bytes = nfct_get_attr(entry, senders[is_ipv6][i]);
        if (bytes != NULL && memcmp(bytes, is_ipv6 ? end->address.ip.bytes : atl_cidr_bytes(&end->address),
                                    is_ipv6 ? sizeof(struct in6_addr) : sizeof(struct in_addr)) == 0)
            return true;
    }
    return false;
}

static bool is_outdated_entry(const struct nf_conntrack *entry, const struct removal *removal)
{
    const uint8_t protocol = nfct_get_attr_u8(entry, ATTR_L4PROTO);
    if (removal->is_outdated == NULL || nfct_get_attr_u8(entry, ATTR_L3PROTO) != AF_INET ||
        (protocol != IPPROTO_TCP && protocol != IPPROTO_UDP))
        return false;
    const uint32_t dest = nfct_get_attr_u32(entry, ATTR_ORIG_IPV4_DST);
    const uint32_t answerer = nfct_get_attr_u32(entry, ATTR_REPL_IPV4_SRC);
    const struct sdn_conntrack_flow flow = {.dest = atl_cidr_from_bytes(&dest, sizeof dest),
                                            .answerer = atl_cidr_from_bytes(&answerer, sizeof answerer),
                                            .dport = ntohs(nfct_get_attr_u16(entry, ATTR_ORIG_PORT_DST)),
                                            .is_udp = protocol == IPPROTO_UDP};
    return removal->is_outdated(&flow, removal->user);
}

static int remove_entry(enum nf_conntrack_msg_type, struct nf_conntrack *entry, void *user)
{
    const struct removal *removal = user;
    size_t at = 0;
    while (at < removal->count && !has_end(entry, &removal->ends[at]))
        at++;
    if (at < removal->count || is_outdated_entry(entry, removal))
        (void)nfct_query(removal->handle, NFCT_Q_DESTROY, entry); /* it may just have expired */
    return NFCT_CB_CONTINUE;
}

static enum atl_code remove_entries(struct removal removal, struct atl_error *err)
{
    removal.handle = nfct_open(CONNTRACK, 0);
    if (removal.handle == NULL)
        return fail(err, errno);
    struct nfct_handle *handle = nfct_open(CONNTRACK, 0);
    const bool is_read = handle != NULL &&
                         nfct_callback_register(handle, NFCT_T_ALL, remove_entry, &removal) == 0 &&
                         nfct_query(handle, NFCT_Q_DUMP, &(uint32_t){AF_UNSPEC}) == 0;
    const int cause = errno;
    if (handle != NULL)
        (void)nfct_close(handle);
    (void)nfct_close(removal.handle);
    return is_read ? ATL_OK : fail(err, cause);
}

enum atl_code sdn_conntrack_remove(const struct sdn_conntrack_end *ends, size_t count, struct atl_error *err)
{
    return remove_entries((struct removal){.ends = ends, .count = count}, err);
}

enum atl_code sdn_conntrack_remove_flows(bool (*is_outdated)(const struct sdn_conntrack_flow *flow,
                                                             void *user),
                                         void *user, struct atl_error *err)
{
    return remove_entries((struct removal){.is_outdated = is_outdated, .user = user}, err);
}

/* --- events --- */

bool sdn_conntrack_describe(const struct nlmsghdr *event, struct atl_buf *out)
{
    char line[LINE_MAX_BYTES];
    struct nf_conntrack *entry = nfct_new();
    if (entry == NULL)
        return false;
    const unsigned int type =
        NFNL_MSG_TYPE(event->nlmsg_type) == IPCTNL_MSG_CT_DELETE ? NFCT_T_DESTROY : NFCT_T_NEW;
    const bool is_read = nfct_nlmsg_parse(event, entry) == 0 &&
                         nfct_snprintf(line, sizeof line, entry, type, NFCT_O_PLAIN, 0) > 0;
    nfct_destroy(entry);
    if (is_read)
        atl_buf_text(out, line + strspn(line, " "));
    return is_read;
}
