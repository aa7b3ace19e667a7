/* Generates the files of a cloud-init drive. */
#include "core/vm/cloudinit.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "core/vm/config.h"
#include "core/vm/domxml.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/codec/json_write.h"

constexpr int SLOTS = 32;

struct hash_kind {
    const char *prefix;
    size_t fields_min, fields_max; /* between the prefix and the digest: cost, salt */
    size_t digest_length;
    bool detected; /* cloud-init 22 recognizes it in `password`; it takes other kinds for clear text */
};

static const struct hash_kind hash_kinds[] = {
    {"$1$", 1, 1, 22, true},  {"$2a$", 1, 1, 53, true},  {"$2b$", 1, 1, 53, false}, {"$2x$", 1, 1, 53, false},
    {"$2y$", 1, 1, 53, true}, {"$5$", 1, 2, 43, true},   {"$6$", 1, 2, 86, true},   {"$7$", 1, 1, 43, false},
    {"$y$", 2, 2, 43, false}, {"$gy$", 2, 2, 43, false},
};

static const struct hash_kind *hash_kind_of(const char *text)
{
    static const char digits[] = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    const char *digest = text;
    size_t dollars = 0;
    for (const char *at = text; *at != '\0'; at++) {
        if ((unsigned char)*at <= ' ' || *at == ':')
            return NULL;
        if (*at == '$') {
            dollars++;
            digest = at + 1;
        }
    }
    size_t length = strspn(digest, digits);
    for (size_t i = 0; i < ATL_COUNT(hash_kinds) && digest[length] == '\0'; i++) {
        const struct hash_kind *kind = &hash_kinds[i];
        if (atl_text_begins(text, kind->prefix) && length == kind->digest_length &&
            dollars >= 2 + kind->fields_min && dollars <= 2 + kind->fields_max)
            return kind;
    }
    return NULL;
}

bool compute_is_password_hash(const char *text)
{
    return hash_kind_of(text) != NULL;
}

/* A YAML text in single quotes: only the quote itself is special there; control bytes would end the line. */
static void yaml_text(struct atl_buf *out, const char *text)
{
    atl_buf_char(out, '\'');
    for (const char *at = text; *at != '\0'; at++) {
        if (*at == '\'')
            atl_buf_char(out, '\'');
        atl_buf_char(out, (unsigned char)*at < 0x20 || *at == 0x7f ? ' ' : *at);
    }
    atl_buf_char(out, '\'');
}

static void yaml_line(struct atl_buf *out, const char *head, const char *text)
{
    if (text == NULL || text[0] == '\0')
        return;
    atl_buf_text(out, head);
    yaml_text(out, text);
    atl_buf_char(out, '\n');
}

/* Minimal guests parse meta-data line by line, not as YAML, so names are quoted only if necessary. */
static void meta_line(struct atl_buf *out, const char *head, const char *text)
{
    static const char *const keywords[] = {"y", "n", "yes", "no", "on", "off", "true", "false", "null"};
    bool safe = isalpha((unsigned char)text[0]); /* YAML reads 123 as a number */
    for (size_t i = 0; i < ATL_COUNT(keywords); i++)
        safe = safe && strcasecmp(text, keywords[i]) != 0;
    for (const char *at = text; *at != '\0'; at++)
        safe =
            safe && (isalnum((unsigned char)*at) || (*at == '-' && at > text) || (*at == '.' && at > text));
    if (!safe) {
        yaml_line(out, head, text);
        return;
    }
    atl_buf_text(out, head);
    atl_buf_text(out, text);
    atl_buf_char(out, '\n');
}

/* Returns the next word of a list separated by spaces, commas or semicolons, or NULL at the end. */
static const char *next_word(const char **at, struct atl_arena *arena)
{
    const char *text = *at + strspn(*at, " ,;\t");
    size_t length = strcspn(text, " ,;\t");
    *at = text + length;
    return length > 0 ? atl_arena_strndup(arena, text, length) : NULL;
}

static const char *host_name(const Atoll__Qemu__V1__Config *config, const struct compute_cloudinit_info *info,
                             struct atl_arena *arena)
{
    return config->name ?: atl_arena_format(arena, "VM%" PRIu32, info->vmid);
}

static const char *dns_servers(const Atoll__Qemu__V1__Config *config,
                               const struct compute_cloudinit_info *info)
{
    return config->nameserver ?: info->nameserver;
}

static const char *dns_domains(const Atoll__Qemu__V1__Config *config,
                               const struct compute_cloudinit_info *info)
{
    return config->searchdomain ?: info->searchdomain;
}

/* --- user -------------------------------------------------------------------------------------------------
 */

static const char *key_lines(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    return config->sshkeys != NULL ? compute_url_decode(config->sshkeys, arena) : "";
}

/* The next line that is not empty or a comment; NULL at the end. */
static const char *next_key(const char **at, struct atl_arena *arena)
{
    for (;;) {
        const char *line = *at + strspn(*at, "\r\n");
        size_t length = strcspn(line, "\r\n");
        *at = line + length;
        if (line[0] != '#')
            return length > 0 ? atl_arena_strndup(arena, line, length) : NULL;
    }
}

static void ssh_keys(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena, struct atl_buf *out)
{
    const char *at = key_lines(config, arena);
    const char *key = next_key(&at, arena);
    if (key != NULL)
        atl_buf_text(out, "ssh_authorized_keys:\n");
    for (; key != NULL; key = next_key(&at, arena))
        yaml_line(out, "  - ", key);
}

struct names {
    const char *given; /* as configured */
    const char *host;  /* its first label */
    const char *fqdn;
};

static struct names names_of(const Atoll__Qemu__V1__Config *config, const struct compute_cloudinit_info *info,
                             struct atl_arena *arena)
{
    const char *given = host_name(config, info, arena);
    const char *domains = dns_domains(config, info);
    const char *domain = domains != NULL ? next_word(&domains, arena) : NULL;
    struct names names = {
        .given = given, .host = atl_arena_strndup(arena, given, strcspn(given, ".")), .fqdn = given};
    if (strchr(given, '.') == NULL && domain != NULL && !atl_text_is(domain, "."))
        names.fqdn = atl_arena_format(arena, "%s.%s", given, domain);
    return names;
}

/* Windows cannot use a hash; it would become the password. */
static const char *usable_password(const Atoll__Qemu__V1__Config *config)
{
    const char *password = config->cipassword;
    return password != NULL && compute_is_windows(config) && compute_is_password_hash(password) ? NULL
                                                                                                : password;
}

static const char *user_data(const struct names *names, const char *account, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    atl_buf_text(&out, "#cloud-config\n");
    meta_line(&out, "hostname: ", names->host);
    atl_buf_text(&out, "manage_etc_hosts: true\n");
    meta_line(&out, "fqdn: ", names->fqdn);
    atl_buf_text(&out, account);
    return atl_arena_strdup(arena, out.data);
}

/* The user data after the names. */
static const char *account_data(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const char *password = usable_password(config);
    const struct hash_kind *kind = password != NULL ? hash_kind_of(password) : NULL;
    if (kind != NULL && !kind->detected) {
        atl_buf_text(&out, "user:\n  lock_passwd: false\n");
        yaml_line(&out, "  name: ", config->ciuser);
        yaml_line(&out, "  hashed_passwd: ", password);
        password = NULL;
    } else {
        yaml_line(&out, "user: ", config->ciuser);
    }
    if (config->ciuser != NULL && strcmp(config->ciuser, "root") == 0)
        atl_buf_text(&out, "disable_root: false\n");
    yaml_line(&out, "password: ", password);
    ssh_keys(config, arena, &out);
    atl_buf_text(&out, "chpasswd:\n  expire: false\nusers:\n  - default\n");
    atl_buf_printf(&out, "package_upgrade: %s\n",
                   !config->has_ciupgrade || config->ciupgrade ? "true" : "false");
    if (config->ciproxy != NULL) {
        atl_buf_text(&out, "apt:\n");
        yaml_line(&out, "  http_proxy: ", config->ciproxy);
        yaml_line(&out, "  https_proxy: ", config->ciproxy);
    }
    if (config->ciagent) /* the device that starts the service appeared before the package */
        atl_buf_text(&out,
                     "packages:\n  - qemu-guest-agent\nruncmd:\n  - systemctl start qemu-guest-agent || "
                     "(rc-update add qemu-guest-agent && rc-service qemu-guest-agent start)\n");
    return atl_arena_strdup(arena, out.data);
}

/* --- network ----------------------------------------------------------------------------------------------
 */

static const Atoll__Qemu__V1__Ipconfig *find_ipconfig(const Atoll__Qemu__V1__Config *config, uint32_t index)
{
    for (size_t i = 0; i < config->n_ipconfig; i++)
        if (config->ipconfig[i]->index == index)
            return config->ipconfig[i]->value;
    return NULL;
}

static const Atoll__Qemu__V1__Net *find_net(const Atoll__Qemu__V1__Config *config, uint32_t index)
{
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->index == index)
            return config->net[i]->value;
    return NULL;
}

static const char *copy_lower_case(const char *text, struct atl_arena *arena)
{
    char *out = atl_arena_strdup(arena, text);
    for (char *at = out; *at != '\0'; at++)
        *at = (char)tolower((unsigned char)*at);
    return out;
}

/* Splits "10.0.0.2/24" into address and netmask. Returns false if it is invalid. */
static bool split_cidr(const char *cidr, struct atl_arena *arena, const char **ret_address,
                       const char **ret_mask)
{
    const char *slash = strchr(cidr, '/');
    char *end = NULL;
    unsigned long bits = slash != NULL ? strtoul(slash + 1, &end, 10) : 33;
    if (slash == NULL || bits > 32 || *end != '\0' || end == slash + 1)
        return false;
    uint32_t mask = bits == 0 ? 0 : UINT32_MAX << (32 - bits);
    *ret_address = atl_arena_strndup(arena, cidr, (size_t)(slash - cidr));
    *ret_mask =
        atl_arena_format(arena, "%u.%u.%u.%u", mask >> 24, mask >> 16 & 255, mask >> 8 & 255, mask & 255);
    return true;
}

static void write_subnets(const Atoll__Qemu__V1__Ipconfig *ip, struct atl_arena *arena, struct atl_buf *out)
{
    const char *address = NULL;
    const char *mask = NULL;
    if (ip->ip != NULL && strcmp(ip->ip, "dhcp") == 0) {
        atl_buf_text(out, "      - type: dhcp4\n");
    } else if (ip->ip != NULL && split_cidr(ip->ip, arena, &address, &mask)) {
        atl_buf_text(out, "      - type: static\n");
        yaml_line(out, "        address: ", address);
        yaml_line(out, "        netmask: ", mask);
        yaml_line(out, "        gateway: ", ip->gw);
    }
    if (ip->ip6 == NULL || atl_text_is(ip->ip6, "manual"))
        return;
    if (strcmp(ip->ip6, "dhcp") == 0) {
        atl_buf_text(out, "      - type: dhcp6\n");
    } else if (strcmp(ip->ip6, "auto") == 0) {
        atl_buf_text(out, "      - type: ipv6_slaac\n");
    } else {
        atl_buf_text(out, "      - type: static6\n");
        yaml_line(out, "        address: ", ip->ip6);
        yaml_line(out, "        gateway: ", ip->gw6);
    }
}

static void yaml_words(struct atl_buf *out, const char *head, const char *list, struct atl_arena *arena)
{
    const char *at = list ?: "";
    bool begun = false;
    for (const char *word = next_word(&at, arena); word != NULL; word = next_word(&at, arena)) {
        if (!begun)
            atl_buf_text(out, head);
        begun = true;
        yaml_line(out, "      - ", word);
    }
}

static const char *network_config(const Atoll__Qemu__V1__Config *config,
                                  const struct compute_cloudinit_info *info, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    atl_buf_text(&out, "version: 1\nconfig:\n");
    for (uint32_t i = 0; i < SLOTS; i++) {
        const Atoll__Qemu__V1__Ipconfig *ip = find_ipconfig(config, i);
        const Atoll__Qemu__V1__Net *net = find_net(config, i);
        if (ip == NULL || net == NULL || net->macaddr == NULL)
            continue;
        atl_buf_printf(&out, "    - type: physical\n      name: eth%" PRIu32 "\n", i);
        yaml_line(&out, "      mac_address: ", copy_lower_case(net->macaddr, arena));
        atl_buf_text(&out, "      subnets:\n");
        size_t before = out.length;
        write_subnets(ip, arena, &out);
        if (out.length == before)
            atl_buf_text(&out, "      - type: manual\n");
    }
    const char *servers = dns_servers(config, info);
    const char *domains = dns_domains(config, info);
    if (servers != NULL || domains != NULL) {
        atl_buf_text(&out, "    - type: nameserver\n");
        if (servers == NULL)
            atl_buf_text(&out, "      address: []\n"); /* cloud-init requires the key */
        yaml_words(&out, "      address:\n", servers, arena);
        yaml_words(&out, "      search:\n", domains, arena);
    }
    return atl_arena_strdup(arena, out.data);
}

/* --- the config drive --- */

/* Prevents a value from breaking its line. */
static const char *replace_control_bytes(const char *text, struct atl_arena *arena)
{
    char *out = atl_arena_strdup(arena, text);
    for (char *at = out; *at != '\0'; at++)
        if ((unsigned char)*at < 0x20)
            *at = ' ';
    return out;
}

/* One configured interface. Addresses are NULL unless they are static. */
struct interface {
    const char *name;
    const char *mac;
    const Atoll__Qemu__V1__Ipconfig *ip;
    const char *address, *mask;
    const char *cidr6;
};

static size_t interfaces_of(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena,
                            struct interface list[SLOTS])
{
    size_t count = 0;
    for (uint32_t i = 0; i < SLOTS; i++) {
        const Atoll__Qemu__V1__Ipconfig *ip = find_ipconfig(config, i);
        const Atoll__Qemu__V1__Net *net = find_net(config, i);
        if (ip == NULL || net == NULL || net->macaddr == NULL)
            continue;
        struct interface *one = &list[count++];
        *one = (struct interface){.name = atl_arena_format(arena, "eth%" PRIu32, i),
                                  .mac = copy_lower_case(net->macaddr, arena),
                                  .ip = ip};
        if (ip->ip != NULL)
            (void)split_cidr(ip->ip, arena, &one->address, &one->mask);
        if (ip->ip6 != NULL && strchr(ip->ip6, '/') != NULL)
            one->cidr6 = ip->ip6;
    }
    return count;
}

static void eni_option(struct atl_buf *out, const char *name, const char *words, struct atl_arena *arena)
{
    const char *word = words != NULL ? next_word(&words, arena) : NULL;
    if (word == NULL)
        return;
    atl_buf_printf(out, "        %s", name);
    for (; word != NULL; word = next_word(&words, arena))
        atl_buf_printf(out, " %s", replace_control_bytes(word, arena));
    atl_buf_char(out, '\n');
}

static void eni_static(const struct interface *one, struct atl_arena *arena, struct atl_buf *out)
{
    atl_buf_printf(out, "iface %s %s static\n", one->name, one->address != NULL ? "inet" : "inet6");
    eni_option(out, "hwaddress ether", one->mac, arena);
    eni_option(out, "address", one->address, arena);
    eni_option(out, "netmask", one->mask, arena);
    eni_option(out, "gateway", one->address != NULL ? one->ip->gw : NULL, arena);
    if (one->cidr6 == NULL)
        return;
    atl_buf_printf(out, "        post-up ip -6 addr add %s dev %s\n",
                   replace_control_bytes(one->cidr6, arena), one->name);
    if (one->ip->gw6 != NULL)
        atl_buf_printf(out, "        post-up ip -6 route add default via %s dev %s\n",
                       replace_control_bytes(one->ip->gw6, arena), one->name);
}

/* The subset of /etc/network/interfaces that cloudbase-init reads: one static stanza for each interface, with
 * IPv6 and DNS inside it. Windows configures everything else automatically. */
static const char *network_eni(const Atoll__Qemu__V1__Config *config,
                               const struct compute_cloudinit_info *info, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct interface list[SLOTS];
    size_t count = interfaces_of(config, arena, list);
    atl_buf_text(&out, "auto lo\niface lo inet loopback\n");
    for (size_t i = 0; i < count; i++) {
        atl_buf_printf(&out, "\nauto %s\n", list[i].name);
        if (list[i].address == NULL && list[i].cidr6 == NULL) {
            atl_buf_printf(&out, "iface %s inet %s\n", list[i].name,
                           atl_text_is(list[i].ip->ip, "dhcp") ? "dhcp" : "manual");
            continue;
        }
        eni_static(&list[i], arena, &out);
        eni_option(&out, "dns-nameservers", dns_servers(config, info), arena);
        eni_option(&out, "dns-search", dns_domains(config, info), arena);
    }
    return atl_arena_strdup(arena, out.data);
}

/* Writes `head` and a JSON string, or nothing for NULL. */
static void json_text(struct atl_buf *out, const char *head, const char *text)
{
    if (text == NULL)
        return;
    atl_buf_text(out, head);
    atl_json_string(out, text, strlen(text));
}

/* Separates an element from the one before it. */
static void json_next(struct atl_buf *out)
{
    char last = out->data[out->length - 1];
    atl_buf_text(out, last == '[' || last == '{' ? "\n    " : ",\n    ");
}

struct network {
    const char *type;
    const char *address, *mask, *gateway;
};

static void json_network(struct atl_buf *out, const char *link, struct network network)
{
    json_next(out);
    atl_json_add(out, "{'id': '%s-%s', 'link': '%s', 'type': '%s'", link, network.type, link, network.type);
    json_text(out, ", \"ip_address\": ", network.address);
    json_text(out, ", \"netmask\": ", network.mask);
    if (network.gateway != NULL) {
        const char *any = atl_text_is(network.type, "ipv6") ? "::" : "0.0.0.0";
        atl_json_add(out, ",\n     'routes': [{'network': '%s', 'netmask': '%s'", any, any);
        json_text(out, ", \"gateway\": ", network.gateway);
        atl_buf_text(out, "}]");
    }
    atl_buf_char(out, '}');
}

static void json_networks(struct atl_buf *out, const struct interface *one)
{
    if (one->address != NULL)
        json_network(out, one->name, (struct network){"ipv4", one->address, one->mask, one->ip->gw});
    else if (atl_text_is(one->ip->ip, "dhcp"))
        json_network(out, one->name, (struct network){.type = "ipv4_dhcp"});
    if (one->cidr6 != NULL)
        json_network(out, one->name, (struct network){"ipv6", one->cidr6, NULL, one->ip->gw6});
    else if (atl_text_is(one->ip->ip6, "dhcp"))
        json_network(out, one->name, (struct network){.type = "ipv6_dhcp"});
    else if (atl_text_is(one->ip->ip6, "auto"))
        json_network(out, one->name, (struct network){.type = "ipv6_slaac"});
}

/*
 * The format has no search domains. However, cloud-init reads each service as one of its nameserver entries,
 * and those support them.
 */
static void json_services(struct atl_buf *out, const char *servers, const char *domains,
                          struct atl_arena *arena)
{
    const char *word = servers != NULL ? next_word(&servers, arena) : NULL;
    for (; word != NULL; word = next_word(&servers, arena)) {
        json_next(out);
        json_text(out, "{\"type\": \"dns\", \"address\": ", word);
        atl_buf_char(out, '}');
    }
    word = domains != NULL ? next_word(&domains, arena) : NULL;
    for (; word != NULL; word = next_word(&domains, arena)) {
        json_next(out);
        json_text(out, "{\"type\": \"dns\", \"address\": [], \"search\": [", word);
        atl_buf_text(out, "]}");
    }
}

/* OpenStack's network_data.json. Empty when no interface is configured: cloud-init then uses DHCP. */
static const char *network_json(const Atoll__Qemu__V1__Config *config,
                                const struct compute_cloudinit_info *info, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct interface list[SLOTS];
    size_t count = interfaces_of(config, arena, list);
    if (count == 0)
        return "";
    atl_buf_text(&out, "{\n  \"links\": [");
    for (size_t i = 0; i < count; i++) {
        json_next(&out);
        atl_json_add(&out, "{'id': '%s', 'name': '%s', 'type': 'phy'", list[i].name, list[i].name);
        json_text(&out, ", \"ethernet_mac_address\": ", list[i].mac);
        atl_buf_char(&out, '}');
    }
    atl_buf_text(&out, "],\n  \"networks\": [");
    for (size_t i = 0; i < count; i++)
        json_networks(&out, &list[i]);
    atl_buf_text(&out, "],\n  \"services\": [");
    json_services(&out, dns_servers(config, info), dns_domains(config, info), arena);
    atl_buf_text(&out, "]\n}\n");
    return atl_arena_strdup(arena, out.data);
}

/* cloudbase-init takes the account from the metadata, not from the user data. */
static void windows_meta(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena, struct atl_buf *out)
{
    const char *at = key_lines(config, arena);
    size_t index = 0;
    json_text(out, ",\n  \"admin_pass\": ", usable_password(config));
    atl_buf_text(out, ",\n  \"meta\": {");
    json_text(out, "\"admin_username\": ", config->ciuser);
    atl_buf_text(out, "},\n  \"public_keys\": {");
    for (const char *key = next_key(&at, arena); key != NULL; key = next_key(&at, arena)) {
        json_next(out);
        json_text(out, atl_json_format(arena, "'key-%zu': ", index++), key);
    }
    atl_buf_text(out, "},\n  \"network_config\": {\"content_path\": \"/content/0000\"}");
}

/* --- OpenNebula's context --- */

/* The guest runs the context with a shell. Inside single quotes, only the quote itself is special. */
static void shell_line(struct atl_buf *out, const char *prefix, const char *name, const char *value)
{
    if (value == NULL || value[0] == '\0')
        return;
    atl_buf_printf(out, "%s%s='", prefix, name);
    for (const char *at = value; *at != '\0'; at++) {
        if (*at == '\'')
            atl_buf_text(out, "'\\'");
        atl_buf_char(out, *at);
    }
    atl_buf_text(out, "'\n");
}

static const char *to_base64(const char *text, struct atl_arena *arena)
{
    size_t size = strlen(text);
    unsigned char *out = atl_arena_alloc(arena, (size + 2) / 3 * 4 + 1);
    (void)EVP_EncodeBlock(out, (const unsigned char *)text, (int)size);
    return (const char *)out;
}

static const char *join_words(const char *list, struct atl_arena *arena)
{
    const char *at = list ?: "";
    const char *joined = next_word(&at, arena);
    for (const char *word = next_word(&at, arena); word != NULL; word = next_word(&at, arena))
        joined = atl_arena_format(arena, "%s %s", joined, word);
    return joined;
}

static void context_addresses(const struct interface *one, const char *prefix, struct atl_arena *arena,
                              struct atl_buf *out)
{
    const char *method = atl_text_is(one->ip->ip, "dhcp") ? "dhcp" : "skip";
    shell_line(out, prefix, "METHOD", one->address != NULL ? "static" : method);
    shell_line(out, prefix, "IP", one->address);
    shell_line(out, prefix, "MASK", one->mask);
    shell_line(out, prefix, "GATEWAY", one->address != NULL ? one->ip->gw : NULL);
    if (one->cidr6 == NULL) {
        bool is_dynamic = atl_text_is(one->ip->ip6, "dhcp") || atl_text_is(one->ip->ip6, "auto");
        shell_line(out, prefix, "IP6_METHOD", is_dynamic ? one->ip->ip6 : "skip");
        return;
    }
    size_t length = strcspn(one->cidr6, "/");
    shell_line(out, prefix, "IP6_METHOD", "static");
    shell_line(out, prefix, "IP6", atl_arena_strndup(arena, one->cidr6, length));
    shell_line(out, prefix, "IP6_PREFIX_LENGTH", one->cidr6 + length + 1);
    shell_line(out, prefix, "IP6_GATEWAY", one->ip->gw6);
    shell_line(out, prefix, "GATEWAY6", one->ip->gw6); /* the older name, which cloud-init 22 reads */
}

static const char *context_network(const Atoll__Qemu__V1__Config *config,
                                   const struct compute_cloudinit_info *info, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct interface list[SLOTS];
    size_t count = interfaces_of(config, arena, list);
    shell_line(&out, "", "NETWORK", count > 0 ? "YES" : "NO");
    for (size_t i = 0; i < count; i++) {
        const char *prefix = atl_arena_format(arena, "ETH%s_", list[i].name + strlen("eth"));
        shell_line(&out, prefix, "MAC", list[i].mac);
        context_addresses(&list[i], prefix, arena, &out);
        shell_line(&out, prefix, "DNS", join_words(dns_servers(config, info), arena));
        shell_line(&out, prefix, "SEARCH_DOMAIN", join_words(dns_domains(config, info), arena));
    }
    return atl_arena_strdup(arena, out.data);
}

/* OpenNebula's own scripts take the account from these variables, not from the user data. */
static void context_account(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena,
                            struct atl_buf *out)
{
    ATL_BUF_AT_EXIT struct atl_buf keys = {0};
    const char *password = usable_password(config);
    const char *at = key_lines(config, arena);
    for (const char *key = next_key(&at, arena); key != NULL; key = next_key(&at, arena))
        atl_buf_printf(&keys, "%s%s", keys.length > 0 ? "\n" : "", key);
    shell_line(out, "", "USERNAME", config->ciuser);
    if (password != NULL && compute_is_password_hash(password))
        shell_line(out, "", "CRYPTED_PASSWORD_BASE64", to_base64(password, arena));
    else
        shell_line(out, "", "PASSWORD", password);
    shell_line(out, "", "SSH_PUBLIC_KEY", keys.data);
}

/* The drive has one file, which holds the parts of all roles. */
static void build_context(const Atoll__Qemu__V1__Config *config, const struct compute_cloudinit_info *info,
                          const struct names *names, struct atl_arena *arena, struct compute_cloudinit *out)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    shell_line(&text, "", "SET_HOSTNAME", names->fqdn);
    out->parts[COMPUTE_CLOUDINIT_META] = atl_arena_strdup(arena, text.data ?: "");
    out->parts[COMPUTE_CLOUDINIT_NETWORK] = context_network(config, info, arena);
    out->parts[COMPUTE_CLOUDINIT_USER] = user_data(names, account_data(config, arena), arena);
    atl_buf_reset(&text);
    for (size_t role = 0; role < COMPUTE_CLOUDINIT_FILES; role++) {
        if (info->custom[role] != NULL)
            out->parts[role] = info->custom[role];
        if (role != COMPUTE_CLOUDINIT_USER && out->parts[role] != NULL)
            atl_buf_printf(&text, "%s\n", out->parts[role]);
    }
    if (info->custom[COMPUTE_CLOUDINIT_USER] == NULL)
        context_account(config, arena, &text);
    shell_line(&text, "", "USERDATA_ENCODING", "base64");
    shell_line(&text, "", "USER_DATA", to_base64(out->parts[COMPUTE_CLOUDINIT_USER], arena));
    out->label = "CONTEXT";
    out->files[0].path = "context.sh";
    out->files[0].text = atl_arena_strdup(arena, text.data);
    out->count = 1;
}

/* --- the volume -------------------------------------------------------------------------------------------
 */

/* A snippet replaces the generated text. The drive has no file without either. */
static void add_file(struct compute_cloudinit *out, const struct compute_cloudinit_info *info,
                     enum compute_cloudinit_role role, const char *path, const char *text)
{
    if (info->custom[role] != NULL)
        text = info->custom[role];
    if (text == NULL)
        return;
    atl_assert(out->count < COMPUTE_CLOUDINIT_FILES);
    out->files[out->count].path = path;
    out->files[out->count].text = text;
    out->parts[role] = text;
    out->count++;
}

/* A new identity makes a guest replace its SSH host keys. The text that is hashed here must therefore stay
 * the same from release to release. */
static const char *instance_id(const struct names *names, const char *account, const char *network,
                               struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    char digest[ATL_DIGEST_SIZE];
    yaml_line(&text, "#cloud-config\nhostname: ", names->given);
    atl_buf_text(&text, "manage_etc_hosts: true\n");
    yaml_line(&text, "fqdn: ", strchr(names->fqdn, '.') != NULL ? names->fqdn : NULL);
    atl_buf_printf(&text, "%s%s", account, network);
    atl_digest(text.data, text.length, digest);
    return atl_arena_strdup(arena, digest);
}

/* The snippet for `meta` has the properties of an appliance. cloud-init reads the other three. */
static void build_ovf(const struct compute_cloudinit_info *info, const struct names *names,
                      const char *account, const char *id, struct atl_arena *arena,
                      struct compute_cloudinit *out)
{
    const char *user = info->custom[COMPUTE_CLOUDINIT_USER] ?: user_data(names, account, arena);
    const char *generated = atl_arena_format(arena, "instance-id=%s\nhostname=%s\n", id, names->host ?: "");
    out->parts[COMPUTE_CLOUDINIT_USER] = user;
    out->parts[COMPUTE_CLOUDINIT_META] = generated;
    out->label = "OVF ENV";
    out->files[0].path = "ovf-env.xml";
    out->files[0].text = compute_ovf_environment(atl_arena_format(arena, "%s\n%suser-data=%s",
                                                                  info->custom[COMPUTE_CLOUDINIT_META] ?: "",
                                                                  generated, to_base64(user, arena)),
                                                 arena);
    out->count = 1;
}

void compute_cloudinit_build(const Atoll__Qemu__V1__Config *config, const struct compute_cloudinit_info *info,
                             struct atl_arena *arena, struct compute_cloudinit *ret_cloudinit)
{
    struct compute_cloudinit out = {0};
    ATL_BUF_AT_EXIT struct atl_buf meta = {0};
    const struct names names = names_of(config, info, arena);
    const char *account = account_data(config, arena);
    const char *identity = account;
    for (size_t role = 0; role < COMPUTE_CLOUDINIT_FILES; role++)
        if (info->custom[role] != NULL)
            identity = atl_arena_format(arena, "%s%zu%s", identity, role, info->custom[role]);
    bool windows = compute_is_windows(config);
    if (atl_text_is(config->citype, "opennebula")) {
        build_context(config, info, &names, arena, &out);
    } else if (atl_text_is(config->citype, "ovf")) {
        build_ovf(info, &names, account, instance_id(&names, identity, "", arena), arena, &out);
    } else if (config->citype != NULL ? atl_text_is(config->citype, "configdrive2") : windows) {
        const char *network = windows ? network_eni(config, info, arena) : network_json(config, info, arena);
        json_text(&meta, "{\n  \"uuid\": ", instance_id(&names, identity, network, arena));
        json_text(&meta, ",\n  \"hostname\": ", names.host);
        if (windows)
            windows_meta(config, arena, &meta);
        atl_buf_text(&meta, "\n}\n");
        out.label = "config-2";
        add_file(&out, info, COMPUTE_CLOUDINIT_USER, "openstack/latest/user_data",
                 user_data(&names, account, arena));
        add_file(&out, info, COMPUTE_CLOUDINIT_NETWORK,
                 windows ? "openstack/content/0000" : "openstack/latest/network_data.json",
                 network[0] != '\0' ? network : NULL);
        add_file(&out, info, COMPUTE_CLOUDINIT_VENDOR, "openstack/latest/vendor_data.json", NULL);
        add_file(&out, info, COMPUTE_CLOUDINIT_META, "openstack/latest/meta_data.json",
                 atl_arena_strdup(arena, meta.data));
    } else {
        const char *network = network_config(config, info, arena);
        atl_buf_printf(&meta, "instance-id: %s\n", instance_id(&names, identity, network, arena));
        meta_line(&meta, "local-hostname: ", names.host);
        out.label = "cidata";
        add_file(&out, info, COMPUTE_CLOUDINIT_USER, "user-data", user_data(&names, account, arena));
        add_file(&out, info, COMPUTE_CLOUDINIT_NETWORK, "network-config", network);
        add_file(&out, info, COMPUTE_CLOUDINIT_META, "meta-data", atl_arena_strdup(arena, meta.data));
        add_file(&out, info, COMPUTE_CLOUDINIT_VENDOR, "vendor-data", "");
    }
    if (usable_password(config) != config->cipassword)
        out.warning = "cipassword is stored as a hash, which Windows cannot use; set it again in clear text";
    *ret_cloudinit = out;
}
