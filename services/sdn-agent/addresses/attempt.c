/* Does the work of one change on the IPAM and the DNS servers, over HTTP. */
#include <stdlib.h>
#include <string.h>

#include "addresses/state.h"
#include "core/addresses/api.h"
#include "pure/base/text.h"
#include "rest/peer.h"

constexpr atl_ns ATTEMPT_TIME = 20 * ATL_SECOND;
constexpr int REQUEST_SECONDS = 5;
constexpr int DEFAULT_TTL = 3600;
enum role { IPAM, DNS, REVERSE_DNS, ROLES };

struct server {
    struct sdn_api api;
    const char *label; /* NULL: the reservation has no such server, or it was removed */
    const char *url;   /* NULL: the section is incomplete */
    const char *fingerprint;
    char *header; /* with the secret */
    struct atl_peer *peer;
    atl_ns until;
};

struct sdn_address_attempt {
    struct atl_arena arena;
    struct sdn_reservation reservation;
    const char *gateway;
    unsigned int work;
    struct server servers[ROLES];
    struct sdn_reservations foreign;
    struct atl_error error;
};

static enum atl_code send_request(const struct sdn_api *api, const struct sdn_api_request *request,
                                  long *ret_status, struct atl_buf *answer, struct atl_error *err)
{
    struct server *server = api->user;
    if (server->url == NULL || server->header == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "its type, url or secret is missing");
    if (atl_clock_monotonic() >= server->until)
        return atl_fail(err, ATL_E_DEADLINE, NULL, "it answers too slowly");
    if (server->peer == NULL) {
        server->peer = atl_peer_new(server->url, server->fingerprint);
        atl_peer_limit(server->peer, REQUEST_SECONDS);
        atl_peer_use_json(server->peer, server->header);
    }
    const struct atl_peer_request own = {
        .method = request->method, .path = request->path, .body = request->body};
    return atl_peer_send(server->peer, &own, ret_status, answer, err);
}

static const char *header_of(const char *type, const char *secret)
{
    if (strcmp(type, "netbox") == 0) /* the tokens of its second version have this prefix */
        return atl_text_begins(secret, "nbt_") ? "Authorization: Bearer " : "Authorization: Token ";
    return strcmp(type, "phpipam") == 0 ? "token: " : "X-API-Key: ";
}

static uint32_t number_of(const struct atl_section *section, enum sdn_server_file file, const char *name,
                          uint32_t fallback, struct atl_arena *arena)
{
    const char *text =
        atl_message_text(sdn_server_kinds[file].collection.table, section->message, name, arena);
    return text != NULL ? (uint32_t)strtoul(text, NULL, 10) : fallback;
}

static const char *copy_setting(const struct atl_section *section, enum sdn_server_file file,
                                const char *name, struct atl_arena *arena)
{
    const char *text =
        atl_message_text(sdn_server_kinds[file].collection.table, section->message, name, arena);
    return atl_arena_copy_text(arena, text);
}

static void copy_server(struct sdn_addresses *addresses, enum sdn_server_file file, const char *name,
                        struct atl_arena *arena, struct server *server)
{
    const struct atl_section *section = sdn_servers_find(sdn_addresses_servers(addresses), file, name);
    if (section == NULL)
        return;
    const char *type = copy_setting(section, file, "type", arena);
    const struct atl_file *stored = atl_tree_cache_get(
        addresses->sdn->tree_cache, sdn_server_kinds[file].collection.secret.path(name, arena));
    const char *secret =
        stored != NULL
            ? stored->bytes
            : copy_setting(section, file, sdn_server_kinds[file].collection.secret.parameter, arena);
    server->label = atl_arena_format(arena, "%s '%s'", sdn_server_kinds[file].collection.noun, name);
    server->url = copy_setting(section, file, "url", arena);
    server->fingerprint = copy_setting(section, file, "fingerprint", arena);
    if (secret != NULL && type != NULL)
        server->header = atl_format("%s%.*s", header_of(type, secret), (int)strcspn(secret, "\r\n"), secret);
    server->api = (struct sdn_api){.send = send_request,
                                   .user = server,
                                   .arena = arena,
                                   .type = type ?: "",
                                   .section = number_of(section, file, "section", 0, arena),
                                   .ttl = number_of(section, file, "ttl", DEFAULT_TTL, arena),
                                   .reverse_prefix =
                                       number_of(section, file, "reversemaskv6",
                                                 number_of(section, file, "reversev6mask", 0, arena), arena)};
}

struct sdn_address_attempt *sdn_address_attempt_new(struct sdn_addresses *addresses,
                                                    const struct sdn_address_change *change)
{
    struct sdn_address_attempt *attempt = atl_new0(struct sdn_address_attempt);
    struct atl_arena *arena = &attempt->arena;
    const struct sdn_reservation *own = change->before;
    struct sdn_subnet subnet;
    const bool is_copied = sdn_reservation_read(
        sdn_reservation_path(own, arena), sdn_reservation_to_text(own, arena), arena, &attempt->reservation);
    atl_assert(is_copied);
    attempt->work = change->work;
    if (sdn_subnet_of(sdn_zones_running(addresses->sdn), own, &subnet) && subnet.settings->gateway != NULL)
        attempt->gateway = atl_arena_strdup(arena, subnet.settings->gateway);
    copy_server(addresses, SDN_IPAMS, own->ipam, arena, &attempt->servers[IPAM]);
    copy_server(addresses, SDN_NAME_SERVERS, own->dns, arena, &attempt->servers[DNS]);
    copy_server(addresses, SDN_NAME_SERVERS, own->reversedns, arena, &attempt->servers[REVERSE_DNS]);
    return attempt;
}

void sdn_address_attempt_free(struct sdn_address_attempt **attempt)
{
    for (struct server *server = (*attempt)->servers; server < (*attempt)->servers + ROLES; server++) {
        if (server->header != NULL)
            explicit_bzero(server->header, strlen(server->header));
        free(server->header);
    }
    atl_arena_done(&(*attempt)->arena);
    free(ATL_STEAL(*attempt));
}

static enum atl_code do_role(struct sdn_address_attempt *attempt, enum role role, struct atl_error *err)
{
    const struct sdn_api *api = &attempt->servers[role].api;
    const struct sdn_reservation *own = &attempt->reservation;
    if (role == IPAM && (attempt->work & SDN_REGISTER) != 0)
        return sdn_ipam_register(api, own, attempt->gateway, &attempt->foreign, err);
    if (role == IPAM)
        return (attempt->work & SDN_UNREGISTER) != 0 ? sdn_ipam_unregister(api, own, err) : ATL_OK;
    if ((attempt->work & (SDN_PUBLISH | SDN_UNPUBLISH)) == 0)
        return ATL_OK;
    return (role == DNS ? sdn_dns_put_name : sdn_dns_put_pointer)(api, own,
                                                                  (attempt->work & SDN_PUBLISH) != 0, err);
}

/* The IPAM frees an address last, so that its next holder finds no names. */
void sdn_address_attempt_run(struct sdn_address_attempt *attempt)
{
    static const enum role order[ROLES] = {DNS, REVERSE_DNS, IPAM};
    const atl_ns until = atl_clock_monotonic() + ATTEMPT_TIME;
    for (size_t i = 0; i < ROLES && attempt->error.code == ATL_OK; i++) {
        struct server *server = &attempt->servers[order[i]];
        struct atl_error cause = {0};
        server->until = until;
        const enum atl_code code = server->label != NULL ? do_role(attempt, order[i], &cause) : ATL_OK;
        if (code != ATL_OK) /* the server has refused the node, not the user */
            (void)atl_fail_at(&attempt->error, code == ATL_E_DENIED ? ATL_E_STATE : code, NULL, server->label,
                              cause.text, cause.coding);
        atl_peer_free(&server->peer);
    }
}

const struct atl_error *sdn_address_attempt_result(const struct sdn_address_attempt *attempt,
                                                   const struct sdn_reservations **ret_foreign)
{
    *ret_foreign = &attempt->foreign;
    return &attempt->error;
}
