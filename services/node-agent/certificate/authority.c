/* The cluster's authority for the certificates of the gateways. */
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>

#include "certificate/files.h"
#include "core/acme.h"
#include "core/text.h"
#include "pure/formats/resolver.h"

static enum atl_code open_authority(struct atl_oneshot *call, struct node_pair *ret_authority,
                                    struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    struct atl_file certificate;
    struct atl_file key;
    atl_txn_init(&txn);
    ATL_TRY(atl_oneshot_read(call, NODE_AUTHORITY, &certificate, err));
    ATL_TRY(atl_oneshot_read(call, "priv/pve-root-ca.key", &key, err));
    *ret_authority = (struct node_pair){atl_arena_strdup(call->arena, certificate.bytes),
                                        atl_arena_strdup(call->arena, key.bytes)};
    if (certificate.size > 0)
        return ATL_OK;

    *ret_authority = node_create_authority(call->arena);
    atl_oneshot_put(&txn, &certificate, ret_authority->chain);
    atl_oneshot_put(&txn, &key, ret_authority->key);
    return atl_oneshot_commit(call, &txn, err);
}

static void add_addresses(struct atl_oneshot *call, struct atl_list *names)
{
    struct ifaddrs *all = NULL;
    if (getifaddrs(&all) != 0)
        return;

    for (const struct ifaddrs *one = all; one != NULL; one = one->ifa_next) {
        char text[NI_MAXHOST];
        if (one->ifa_addr != NULL &&
            getnameinfo(one->ifa_addr, sizeof(struct sockaddr_in6), text, sizeof text, NULL, 0,
                        NI_NUMERICHOST) == 0 &&
            strchr(text, '%') == NULL)
            atl_list_add(names, atl_arena_strdup(call->arena, text), call->arena);
    }
    freeifaddrs(all);
}

enum atl_code node_issue_own(struct atl_oneshot *call, struct atl_list names, struct node_pair *ret_pair,
                             struct atl_error *err)
{
    struct node_pair authority;
    struct atl_resolver resolver;
    atl_resolver_from_text(node_read_optional(call, "/etc/resolv.conf"), call->arena, &resolver);
    if (resolver.search != NULL && strcmp(resolver.search, ".") != 0)
        atl_list_add(&names, atl_arena_format(call->arena, "%s.%s", call->node, resolver.search),
                     call->arena);
    atl_list_add(&names, call->node, call->arena);
    atl_list_add(&names, "localhost", call->arena);
    add_addresses(call, &names);
    ATL_TRY(open_authority(call, &authority, err));
    ATL_TRY(node_issue_certificate(&authority, call->node, &names, call->arena, ret_pair, err));
    return node_install_own(call, ret_pair, err);
}

enum atl_code node_renew_own(struct atl_oneshot *call, struct atl_error *err)
{
    struct atl_file authority;
    struct node_pair pair;
    struct atl_list names = {0};
    ATL_TRY(atl_oneshot_read(call, NODE_AUTHORITY, &authority, err));

    const Atoll__Certificate__V1__Certificate *own = node_read_spare(call, authority.bytes);
    if (own == NULL)
        own = node_read_active(call, authority.bytes);
    if (own == NULL || strcmp(own->origin, "own-ca") != 0 ||
        !node_is_renewal_due(own->notbefore, own->notafter, atl_clock_wall_seconds()))
        return ATL_OK;

    const Atoll__Certificate__V1__Certificate *issuer =
        node_describe_certificate(authority.bytes, call->arena);
    if (issuer == NULL || issuer->notafter <= own->notafter)
        return ATL_OK; /* a new one would not last longer */

    for (size_t i = 0; i < own->n_san; i++)
        atl_list_add(&names, own->san[i], call->arena);
    return node_issue_own(call, names, &pair, err);
}
