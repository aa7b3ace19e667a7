/* Keys and values of the interfaces file; see option.h. */
#include "core/option.h"

#include <string.h>

#include "pure/base/buf.h"
#include "pure/formats/lines.h"

enum kind { ADDRESS, GATEWAY, NETMASK, NUMBER, FLAG, CHOICE, NAME, LIST, FREE, KINDS };

/* A key that ends in '-' is a prefix. Atoll shows FREE keys but does not interpret them. */
static const char *const *const keys[KINDS] = {
    [ADDRESS] = (const char *const[]){"address", NULL},
    [GATEWAY] = (const char *const[]){"gateway", NULL},
    [NETMASK] = (const char *const[]){"netmask", NULL},
    [NUMBER] = (const char *const[]){"mtu", "vlan-id", "vxlan-id", "ovs-tag", "ovs-mtu", "bridge-access",
                                     "atoll-dhcp-lease", NULL},
    [FLAG] = (const char *const[]){"atoll-nat", "bridge-stp", "bridge-vlan-aware", NULL},
    [CHOICE] = (const char *const[]){"bond-mode", "bond-xmit-hash-policy", "vlan-protocol", "link-type",
                                     "bridge-fd", "bridge-learning", "bridge-arp-nd-suppress",
                                     "bridge-multicast-flood", "bridge-unicast-flood", NULL},
    [NAME] = (const char *const[]){"bond-primary", "vlan-raw-device", "ovs-type", "ovs-bridge", "uplink-id",
                                   "vxlan-local-tunnelip", "vxlan-physdev", "vxlan-svcnodeip",
                                   "atoll-replaces", NULL},
    [LIST] = (const char *const[]){"bridge-ports", "bridge-vids", "bond-slaves", "slaves", "ovs-ports",
                                   "ovs-bonds", "atoll-dhcp-range", NULL},
    [FREE] = (const char *const[]){"up",
                                   "down",
                                   "pre-up",
                                   "post-up",
                                   "pre-down",
                                   "post-down",
                                   "description",
                                   "alias",
                                   "broadcast",
                                   "network",
                                   "metric",
                                   "pointopoint",
                                   "hwaddress",
                                   "scope",
                                   "hostname",
                                   "leasehours",
                                   "leasetime",
                                   "vendor",
                                   "client",
                                   "bootfile",
                                   "server",
                                   "hwaddr",
                                   "mode",
                                   "endpoint",
                                   "dstaddr",
                                   "local",
                                   "ttl",
                                   "provider",
                                   "unit",
                                   "options",
                                   "media",
                                   "privext",
                                   "accept-ra",
                                   "autoconf",
                                   "dhcp",
                                   "request-prefix",
                                   "preferred-lifetime",
                                   "vrf",
                                   "address-",
                                   "arp-",
                                   "bond-",
                                   "bridge-",
                                   "dad-",
                                   "dhcp-",
                                   "dns-",
                                   "ethernet-",
                                   "hardware-",
                                   "ip-",
                                   "ip6-",
                                   "ipv6-",
                                   "link-",
                                   "ll-",
                                   "mstpctl-",
                                   "offload-",
                                   "ovs-",
                                   "tunnel-",
                                   "veth-",
                                   "vlan-",
                                   "vrf-",
                                   "vxlan-",
                                   "wireless-",
                                   "wpa-",
                                   NULL},
};

/* Returns the rest of key after the prefix, or NULL. */
static const char *skip_prefix(const char *key, const char *prefix)
{
    for (; *prefix != '\0'; key++, prefix++) {
        if ((*key == '_' ? '-' : *key) != (*prefix == '_' ? '-' : *prefix))
            return NULL;
    }
    return key;
}

bool sdn_option_is(const char *key, const char *other)
{
    const char *rest = skip_prefix(key, other);
    return rest != NULL && *rest == '\0';
}

bool sdn_option_adds_up(const char *key)
{
    return sdn_option_is(key, "bridge-ports");
}

bool sdn_option_is_secret(const char *key)
{
    return skip_prefix(key, "wireless-key") != NULL || skip_prefix(key, "wpa-wep-key") != NULL ||
           strstr(key, "psk") != NULL || strstr(key, "passw") != NULL || strstr(key, "passphrase") != NULL;
}

static bool is_in_group(const char *key, const char *group)
{
    return group[strlen(group) - 1] == '-' && skip_prefix(key, group) != NULL;
}

static bool is_typing_error(const char *key, const char *known)
{
    char dashed[64];
    if (!atl_copy(dashed, sizeof dashed, key))
        return false;
    for (char *at = strchr(dashed, '_'); at != NULL; at = strchr(at, '_'))
        *at = '-';
    return atl_text_resembles(dashed, known);
}

static const char *find_key(const char *key, bool (*matches)(const char *, const char *), enum kind *ret_kind)
{
    for (enum kind kind = 0; kind < KINDS; kind++) {
        for (const char *const *known = keys[kind]; *known != NULL; known++) {
            if (matches(key, *known)) {
                *ret_kind = kind;
                return *known;
            }
        }
    }
    return NULL;
}

const char *sdn_fault_text(const char *file, uint32_t line, const char *word, const char *reason,
                           struct atl_arena *arena)
{
    struct atl_warnings one = {.arena = arena, .file = file};
    atl_warnings_add(&one, line, word, "%s", reason);
    return one.items[0].text;
}

static void set_fault(struct sdn_option *option, const char *word, const char *reason,
                      struct atl_arena *arena)
{
    if (option->fault == NULL)
        option->fault = sdn_fault_text(option->file, option->line, word, reason, arena);
}

/* Compares the line word by word with what Atoll has made of it. A NULL value is not compared. */
static void check_spelling(struct sdn_option *option, const char *line, const char *value,
                           struct atl_arena *arena)
{
    char *written = atl_arena_strdup(arena, line);
    char *read = atl_arena_format(arena, "%s %s", option->key, value ?: "");
    for (const char *word; (word = atl_text_item(&written, "")) != NULL;) {
        const char *expected = atl_text_item(&read, "");
        if (expected == NULL && value == NULL)
            return;
        if (expected == NULL || strcmp(word, expected) != 0) {
            /* A key with '=' can have a password in the same word. */
            set_fault(option, sdn_option_is_secret(option->key) ? option->key : word,
                      "ifup needs a key and a value in lower case, without quotes, separators or a comment",
                      arena);
            return;
        }
    }
}

static void warn_unknown(const struct sdn_option *option, struct atl_warnings *warnings)
{
    enum kind kind = FREE;
    const char *similar = find_key(option->key, is_typing_error, &kind);
    if (similar != NULL)
        atl_warnings_add(warnings, option->line, option->key,
                         "unknown key (did you mean '%s'?); Atoll ignores the line", similar);
    else if (find_key(option->key, is_in_group, &kind) == NULL)
        atl_warnings_add(warnings, option->line, option->key, "unknown key; Atoll ignores the line");
}

/* Removes the comment and quotes. Leaves one space between words, and none around '/'. */
static const char *plain_value(char *value, enum kind kind, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    (void)atl_text_cut_comment(value);
    value = atl_text_unquote(value);
    if (kind == FLAG || kind == CHOICE || strcasecmp(value, "none") == 0)
        (void)atl_text_lower(value);
    for (const char *word; (word = atl_text_item(&value, kind == LIST ? ",;" : "")) != NULL;) {
        if (out.length > 0 && out.data[out.length - 1] != '/' && word[0] != '/')
            atl_buf_char(&out, ' ');
        atl_buf_text(&out, word);
    }
    return out.length > 0 ? atl_arena_strndup(arena, out.data, out.length) : "";
}

static bool is_flag(const char *value)
{
    return sdn_word_is_yes(value) || strcmp(value, "no") == 0 || strcmp(value, "off") == 0 ||
           strcmp(value, "false") == 0 || strcmp(value, "0") == 0;
}

static bool is_valid(const char *value, enum kind kind, enum atl_ip_family family)
{
    struct atl_cidr address;
    size_t digits = strspn(value, "0123456789");
    if (kind == ADDRESS || kind == GATEWAY)
        return sdn_address_parse(value, NULL, &address, NULL) == ATL_OK &&
               (kind == ADDRESS || strchr(value, '/') == NULL);
    if (kind == NETMASK)
        return sdn_address_parse(family == ATL_IPV4 ? "0.0.0.0" : "::", value, &address, NULL) == ATL_OK;
    if (kind == NUMBER)
        return digits > 0 && digits < 10 && value[digits] == '\0';
    return kind == FLAG ? is_flag(value) : kind == LIST || value[0] != '\0';
}

struct sdn_option sdn_option_read(const char *line, uint32_t number, const struct sdn_stanza *stanza,
                                  struct atl_warnings *warnings)
{
    static const char *const expected[KINDS] = {[ADDRESS] = "an address such as 10.0.0.1/24",
                                                [GATEWAY] = "an address such as 10.0.0.254",
                                                [NETMASK] = "a netmask or a prefix length",
                                                [NUMBER] = "a whole number",
                                                [FLAG] = "yes or no",
                                                [CHOICE] = "a value",
                                                [NAME] = "a value"};
    char *key = NULL;
    char *value = NULL;
    enum kind kind = FREE;
    (void)atl_text_pair(atl_arena_strdup(warnings->arena, line), &key, &value);
    struct sdn_option option = {
        .key = atl_text_lower(key), .value = value, .file = warnings->file, .line = number};
    if (find_key(key, sdn_option_is, &kind) == NULL)
        warn_unknown(&option, warnings);
    if (kind == FREE) {
        /* The hooks of other packages may have keys with capitals. */
        if (strcspn(line, " \t") != strlen(key))
            check_spelling(&option, line, NULL, warnings->arena);
        return option;
    }
    option.value = plain_value(value, kind, warnings->arena);
    option.invalid = !is_valid(option.value, kind, stanza->family);
    if (option.invalid)
        set_fault(&option, option.value,
                  atl_arena_format(warnings->arena, "%s must be %s", key, expected[kind]), warnings->arena);
    if (skip_prefix(key, "atoll-") == NULL) /* ifup ignores these */
        check_spelling(&option, line, option.value, warnings->arena);
    const char *earlier = kind != ADDRESS ? sdn_stanza_get(stanza, key) : NULL;
    if (option.invalid)
        atl_warnings_add(warnings, number, option.value, "%s must be %s", key, expected[kind]);
    else if (earlier != NULL && strcmp(earlier, option.value) != 0 && !sdn_option_adds_up(key))
        atl_warnings_add(warnings, number, key, "an earlier line sets this key; Atoll ignores the line");
    return option;
}
