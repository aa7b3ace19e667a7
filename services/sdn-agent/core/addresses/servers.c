/* Reads the IPAMs and DNS servers, and checks their changes. */
#include "core/addresses/servers.h"

#include <string.h>

#include "atoll/sdn/v1/address.msg.h"

constexpr int SERVERS_MAX = 256;

void sdn_servers_read(struct sdn_servers *servers, enum sdn_server_file file, const char *bytes, size_t size,
                      struct atl_arena *arena)
{
    servers->files[file] =
        (struct atl_objects){.collection = &sdn_server_kinds[file].collection, .arena = arena};
    (void)atl_objects_read(&servers->files[file], bytes, size, NULL); /* a faulty file has no servers */
}

const struct atl_section *sdn_servers_find(const struct sdn_servers *servers, enum sdn_server_file file,
                                           const char *name)
{
    return atl_objects_find(&servers->files[file], name);
}

bool sdn_servers_is_outside_ipam(const struct sdn_servers *servers, const char *name)
{
    const struct atl_section *section = sdn_servers_find(servers, SDN_IPAMS, name);
    const char *type = section != NULL ? ((const Atoll__Sdn__V1__Ipam *)section->message)->type : NULL;
    return section != NULL && (type == NULL || strcmp(type, "pve") != 0);
}

const char *sdn_zone_ipam(const Atoll__Sdn__V1__Zone *zone)
{
    const Atoll__Sdn__V1__ZoneSettings *settings = zone->settings;
    if (settings->ipam != NULL)
        return settings->ipam;
    return settings->dhcp != NULL || settings->dns != NULL || settings->reversedns != NULL ? SDN_BUILT_IN_IPAM
                                                                                           : NULL;
}

/* --- changes --- */

static char *token_path(const char *id, struct atl_arena *arena)
{
    return atl_arena_format(arena, "priv/sdn/ipam-%s.token", id);
}

static char *key_path(const char *id, struct atl_arena *arena)
{
    return atl_arena_format(arena, "priv/sdn/dns-%s.key", id);
}

/* Checks the settings of the server's type. A new URL needs the secret again, so that no other host gets it.
 */
static enum atl_code check_server(struct atl_objects *servers, struct atl_change *change,
                                  struct atl_error *err)
{
    const struct atl_message *table = servers->collection->table;
    const char *secret = servers->collection->secret.parameter;
    const char *type = atl_message_text(table, change->after, "type", servers->arena);
    const char *url = atl_message_text(table, change->after, "url", servers->arena);
    const bool has_section = atl_message_given(table, change->after, "section");
    const bool has_secret = change->secret != NULL && change->secret[0] != '\0';
    if (!has_secret && change->verb == ATL_PUT)
        change->secret = NULL; /* an empty one changes nothing */

    if (strcmp(type, "pve") == 0)
        return url == NULL && !has_secret && !has_section
                   ? ATL_OK
                   : atl_fail(err, ATL_E_INVALID, "type", "the type pve takes no url, token or section");
    if (url == NULL)
        return atl_fail(err, ATL_E_INVALID, "url", "the type %s needs url", type);
    if (has_section != (strcmp(type, "phpipam") == 0))
        return atl_fail(err, ATL_E_INVALID, "section", "the type %s %s section", type,
                        has_section ? "takes no" : "needs");
    if (!has_secret && (change->before == NULL ||
                        !atl_text_is(url, atl_message_text(table, change->before, "url", servers->arena))))
        return atl_fail(err, ATL_E_INVALID, secret, "a new url needs %s too", secret);
    return ATL_OK;
}

const struct sdn_server_kind sdn_server_kinds[SDN_SERVER_FILES] = {
    [SDN_IPAMS] = {.collection = {.path = "sdn/ipams.cfg",
                                  .table = &atl_msg_sdn_v1_Ipam,
                                  .noun = "IPAM",
                                  .id_parameter = "ipam",
                                  .builtin = SDN_BUILT_IN_IPAM,
                                  .required = "token",
                                  .count_max = SERVERS_MAX,
                                  .drops_empty = true,
                                  .secret = {.parameter = "token", .path = token_path},
                                  .check = check_server},
                   .acl_path = "/sdn/ipams"},
    [SDN_NAME_SERVERS] = {.collection = {.path = "sdn/dns.cfg",
                                         .table = &atl_msg_sdn_v1_NameServer,
                                         .noun = "DNS server",
                                         .id_parameter = "dns",
                                         .required = "key",
                                         .count_max = SERVERS_MAX,
                                         .drops_empty = true,
                                         .secret = {.parameter = "key", .path = key_path},
                                         .check = check_server},
                          .acl_path = "/sdn/dns"},
};
