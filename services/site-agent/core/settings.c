/* Reads and checks the settings of a site. */
#include "core/settings.h"

#include "atoll/site/v1/site.atl.h"
#include "pure/access/site_proof.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "pure/formats/base64.h"
#include "pure/formats/ip.h"

#define INVITATION_MARK "atoll-site-1:"
#define NAME_BYTES      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
#define BLANKS          " \t\r\n"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

constexpr int API_PORT = 8006;

static bool is_host(const char *host)
{
    struct atl_ip ip;
    if (strchr(host, ':') != NULL)
        return atl_ip_from_text(host, strlen(host), &ip);
    return host[0] != '\0' && host[strspn(host, NAME_BYTES)] == '\0';
}

/* Cuts the port off, and returns the host. Only brackets can separate an IPv6 address from a port. */
static char *split_port(char *text, const char **ret_port)
{
    char *colon = strrchr(text, ':');
    if (colon != NULL && (colon == strchr(text, ':') || colon[-1] == ']')) {
        *colon = '\0';
        *ret_port = colon + 1;
    }
    if (text[0] != '[' || !atl_text_ends(text, "]"))
        return text;
    text[strlen(text) - 1] = '\0';
    return text + 1;
}

enum atl_code site_address_read(const char *text, const char *field, struct atl_arena *arena,
                                struct site_address *ret_address, struct atl_error *err)
{
    const char *url = atl_text_after(text, "https://");
    const char *port_text = NULL;
    const char *host = split_port(url != NULL ? atl_arena_strndup(arena, url, strcspn(url, "/#"))
                                              : atl_arena_strdup(arena, text),
                                  &port_text);
    uint64_t port = API_PORT;
    if (!is_host(host) || (port_text != NULL && !atl_uint_from_text(port_text, &port)) || port == 0 ||
        port > UINT16_MAX)
        return atl_fail(err, ATL_E_INVALID, field, "'%s' is not HOST or HOST:PORT", text);

    const char *authority =
        atl_arena_format(arena, strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, (unsigned int)port);
    *ret_address = (struct site_address){host, (unsigned int)port, authority};
    return ATL_OK;
}

enum atl_code site_addresses_read(const char *text, struct atl_arena *arena,
                                  struct site_addresses *ret_addresses, struct atl_error *err)
{
    struct site_addresses addresses = {0};
    char *rest = atl_arena_strdup(arena, text ?: "");
    for (const char *one; (one = strsep(&rest, ",; ")) != NULL;) {
        if (one[0] == '\0')
            continue;
        if (addresses.count == SITE_ADDRESSES_MAX)
            return atl_fail(err, ATL_E_INVALID, "addresses", "a site has at most %d addresses",
                            SITE_ADDRESSES_MAX);
        ATL_TRY(site_address_read(one, "addresses", arena, &addresses.items[addresses.count++], err));
    }
    if (addresses.count == 0)
        return atl_fail(err, ATL_E_INVALID, "addresses", "a site needs an address");
    *ret_addresses = addresses;
    return ATL_OK;
}

char *site_token_read(const char *text, struct atl_arena *arena)
{
    text = atl_text_after(text, BYTE_ORDER_MARK) ?: text;
    text += strspn(text, BLANKS);
    text = atl_text_after(text, "PVEAPIToken=") ?: text;
    const size_t length = strcspn(text, BLANKS);
    char *token = atl_arena_strndup(arena, text, length);
    const char *secret = strrchr(token, '=');
    if (secret == NULL || secret[1] == '\0' || text[length + strspn(text + length, BLANKS)] != '\0')
        return NULL;
    const char *id = atl_arena_strndup(arena, token, (size_t)(secret - token));
    return atl_tokenid_valid(id) && secret[1 + strspn(secret + 1, NAME_BYTES)] == '\0' ? token : NULL;
}

char *site_invitation_write(const Atoll__Site__V1__Invitation *invitation, struct atl_arena *arena)
{
    const ProtobufCBinaryData packed = atl_pack(&invitation->base, arena);
    return atl_arena_format(arena, INVITATION_MARK "%s",
                            atl_base64_encode((const char *)packed.data, packed.len, arena));
}

enum atl_code site_invitation_read(const char *text, struct atl_arena *arena,
                                   Atoll__Site__V1__Invitation **ret_invitation, struct atl_error *err)
{
    char *joined = atl_arena_alloc(arena, strlen(text) + 1);
    size_t length = 0;
    for (text = atl_text_after(text, BYTE_ORDER_MARK) ?: text; *text != '\0'; text++)
        if (strchr(BLANKS "\"", *text) == NULL)
            joined[length++] = *text;
    if (!atl_text_begins(joined, INVITATION_MARK))
        return atl_fail(err, ATL_E_INVALID, "invitation",
                        "an invitation begins with '" INVITATION_MARK
                        "'; run 'atoll site invite' on the other cluster");

    ATL_BUF_AT_EXIT struct atl_buf packed = {0};
    Atoll__Site__V1__Invitation *invitation = NULL;
    if (atl_base64_decode(joined + strlen(INVITATION_MARK), &packed))
        invitation = (void *)atl_unpack(&atl_msg_site_v1_Invitation, packed.data, packed.length, arena);
    if (invitation == NULL || site_token_read(invitation->token, arena) == NULL)
        return atl_fail(err, ATL_E_INVALID, "invitation",
                        "the invitation is incomplete or damaged; copy it again");
    *ret_invitation = invitation;
    return ATL_OK;
}

static char *token_path(const char *id, struct atl_arena *arena)
{
    return atl_arena_format(arena, SITE_TOKENS "%s", id);
}

const struct atl_collection site_collection = {
    .path = ATL_SITES_FILE,
    .table = &atl_msg_site_v1_Site,
    .noun = "site",
    .id_field = "site",
    .required = "addresses",
    .count_max = SITE_SITES_MAX,
    .drops_empty = true,
    .secret = {.parameter = "token", .path = token_path, .ends_line = true},
};
