/* Finds the addresses and names that a change claims; see claims.h. */
#include "core/guest/claims.h"

#include <string.h>
#include <strings.h>

#include "atoll/lxc/v1/lxc.pb-c.h"
#include "atoll/sdn/v1/address.atl.h"
#include "core/guest/ports.h"
#include "core/vm/config.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/ip.h"
#include "pure/formats/lines.h"

static void add_claim(struct compute_claims *claims, struct compute_claim claim, struct atl_arena *arena)
{
    if (claim.bridge == NULL || claim.value == NULL)
        return;
    ATL_PUSH(arena, claims, claim);
}

/* Returns NULL for "dhcp" and the like. */
static const char *plain_address(const char *cidr, struct atl_arena *arena)
{
    struct atl_ip address;
    if (cidr == NULL || !atl_ip_from_text(cidr, strcspn(cidr, "/"), &address))
        return NULL;
    char *text = atl_arena_alloc(arena, ATL_IP_TEXT_MAX);
    atl_ip_to_text(&address, text);
    return text;
}

/* A VM has its addresses in the settings of cloud-init. */
static void add_ipconfig(const Atoll__Qemu__V1__Config *config, Atoll__Network__V1__Nic *nic)
{
    for (size_t i = 0; i < config->n_ipconfig; i++) {
        if (config->ipconfig[i]->index != nic->index || config->ipconfig[i]->value == NULL)
            continue;
        nic->ip = config->ipconfig[i]->value->ip;
        nic->ip6 = config->ipconfig[i]->value->ip6;
    }
}

static struct compute_claims list_claims(bool is_vm, const void *config, struct atl_arena *arena)
{
    struct compute_claims claims = {0};
    if (config == NULL)
        return claims;
    const Atoll__Network__V1__PortsRequest *ports =
        is_vm ? compute_vm_ports(config, 0, NULL, arena) : compute_ct_ports(config, 0, NULL, arena);
    const char *name = ports->hostname;
    const char *label = name != NULL ? atl_arena_strndup(arena, name, strcspn(name, ".")) : NULL;
    for (size_t i = 0; i < ports->n_nic; i++) {
        Atoll__Network__V1__Nic *nic = ports->nic[i];
        const char *net = atl_arena_format(arena, "net%" PRIu32, nic->index);
        const char *field = is_vm ? atl_arena_format(arena, "ipconfig%" PRIu32, nic->index) : net;
        if (is_vm)
            add_ipconfig(config, nic);
        const struct compute_claim own[] = {
            {COMPUTE_CLAIM_MAC, net, nic->bridge, nic->mac},
            {COMPUTE_CLAIM_ADDRESS, field, nic->bridge, plain_address(nic->ip, arena)},
            {COMPUTE_CLAIM_ADDRESS, field, nic->bridge, plain_address(nic->ip6, arena)},
            {COMPUTE_CLAIM_NAME, is_vm ? "name" : "hostname", nic->bridge, label}};
        for (size_t k = 0; k < ATL_COUNT(own); k++)
            add_claim(&claims, own[k], arena);
    }
    return claims;
}

static bool is_claim_of(const struct compute_claim *claim, const char *bridge, const char *value)
{
    return bridge != NULL && value != NULL && strcmp(claim->bridge, bridge) == 0 &&
           strcasecmp(claim->value, value) == 0;
}

static bool has_claim(const struct compute_claims *claims, const struct compute_claim *claim)
{
    for (size_t i = 0; i < claims->count; i++)
        if (claims->items[i].kind == claim->kind &&
            is_claim_of(&claims->items[i], claim->bridge, claim->value))
            return true;
    return false;
}

struct compute_claims compute_new_claims(const struct compute_difference *difference, struct atl_arena *arena)
{
    const bool is_vm = difference->kind == &compute_vm_kind;
    const struct compute_claims before = list_claims(is_vm, difference->before, arena);
    const struct compute_claims after = list_claims(is_vm, difference->after, arena);
    struct compute_claims added = {0};
    for (size_t i = 0; i < after.count; i++)
        if (!has_claim(&before, &after.items[i]) && !has_claim(&added, &after.items[i]))
            add_claim(&added, after.items[i], arena);
    return added;
}

uint32_t compute_claims_match(const struct compute_claims *claims, const char *path, const char *text,
                              bool *is_held)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ProtobufCMessage *message = NULL;
    if (atl_property_decode(&atl_msg_sdn_v1_Reservation, atl_arena_strndup(&arena, text, strcspn(text, "\n")),
                            "reservation", &arena, &message, NULL) != ATL_OK)
        return 0;
    const Atoll__Sdn__V1__Reservation *file = (const void *)message;
    const bool is_released = file->state != NULL && strcmp(file->state, "released") == 0;
    if (is_released && file->until == 0) /* otherwise its guest may still use the address */
        return 0;
    const char *const values[] = {[COMPUTE_CLAIM_MAC] = file->mac,
                                  [COMPUTE_CLAIM_ADDRESS] = strrchr(path, '/') + 1,
                                  [COMPUTE_CLAIM_NAME] = file->hostname};
    for (size_t i = 0; i < claims->count; i++)
        is_held[i] = is_claim_of(&claims->items[i], file->vnet, values[claims->items[i].kind]);
    return file->vmid;
}

/* Reads the present and the pending settings, which come before the snapshots. */
static bool has_mac_on_bridge(const char *plain, const struct compute_claim *claim)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (strcasestr(plain, claim->value) == NULL)
        return false;
    const char *bridge = atl_arena_format(&arena, "bridge=%s", claim->bridge);
    char *rest = atl_arena_strdup(&arena, plain);
    for (const char *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (line[0] == '[' && strcmp(line, "[PENDING]") != 0 && strchr(line, ':') == NULL)
            break;
        if (atl_text_begins(line, "net") && compute_list_has(line, bridge) &&
            strcasestr(line, claim->value) != NULL)
            return true;
    }
    return false;
}

void compute_claims_match_guest(const struct compute_claims *claims, const char *plain, bool *is_held)
{
    for (size_t i = 0; i < claims->count; i++)
        is_held[i] =
            claims->items[i].kind == COMPUTE_CLAIM_MAC && has_mac_on_bridge(plain, &claims->items[i]);
}

/* A disabled rule counts too, because its author may enable it without another look at the tags. */
void compute_tags_of_rules(const char *text, struct atl_buf *tags)
{
    for (const char *at = text; (at = strstr(at, "+tag/")) != NULL;) {
        at += strlen("+tag/");
        atl_buf_printf(tags, "%.*s;", (int)strcspn(at, " \t\r\n#,\"'"), at);
    }
}

bool compute_rules_name_pool(const char *text, const char *pool)
{
    for (const char *at = text; (at = strstr(at, "+pool/")) != NULL;) {
        at += strlen("+pool/");
        const size_t length = strcspn(at, " \t\r\n#,\"'");
        if (length == strlen(pool) && strncmp(at, pool, length) == 0)
            return true;
    }
    return false;
}

/* Returns a set of the guest that the rule of another user names, or NULL. */
static const char *find_trusted_set(const struct compute_difference *difference, struct atl_arena *arena)
{
    const void *after = difference->after;
    const char *tags = difference->kind == &compute_vm_kind ? ((const Atoll__Qemu__V1__Config *)after)->tags
                                                            : ((const Atoll__Lxc__V1__Config *)after)->tags;
    char *rest = atl_arena_strdup(arena, tags ?: "");
    for (const char *tag; (tag = atl_text_item(&rest, ";,")) != NULL;)
        if (atl_tags_have(difference->trusted_tags, tag))
            return atl_arena_format(arena, "+tag/%s", tag);
    return difference->trusted_pool != NULL ? atl_arena_format(arena, "+pool/%s", difference->trusted_pool)
                                            : NULL;
}

enum atl_code compute_claims_check_sets(const struct compute_claims *claims,
                                        const struct compute_difference *difference, const char *subnets,
                                        struct atl_arena *arena, struct atl_error *err)
{
    const char *set = claims->count > 0 ? find_trusted_set(difference, arena) : NULL;
    for (size_t i = 0; set != NULL && i < claims->count; i++) {
        const struct compute_claim *claim = &claims->items[i];
        if (claim->kind == COMPUTE_CLAIM_ADDRESS &&
            strstr(subnets ?: "", atl_arena_format(arena, "\tvnet %s\n", claim->bridge)) == NULL)
            return atl_fail(
                err, ATL_E_DENIED, claim->field,
                "the address %s on '%s' needs Sys.Modify on /, because a firewall rule of another "
                "user names %s; use DHCP or a vnet with subnets, or ask an administrator",
                claim->value, claim->bridge, set);
    }
    return ATL_OK;
}
