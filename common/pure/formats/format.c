/* The table of named checks, and lists and optional values of them. */
#include "pure/formats/format.h"

#include <stdlib.h>
#include <string.h>

#include "pure/formats/letters.h"
#include "pure/formats/pattern.h"
#include "pure/formats/publish.h"

struct format {
    const char *name;
    const char *pattern;
    bool (*check)(const char *value, size_t length); /* where there is no pattern */
    const char *expected;
};

/* The name of a volume is relative and has no ".." in it. */
#define VOLUME_ID                                                                                            \
    "[A-Za-z][A-Za-z0-9._-]*[A-Za-z0-9]:(?!/|(?:.*/)?\\.\\.(?:/"                                             \
    "|$))[^\\s\\x00-\\x1f\\x7f][^\\x00-\\x1f\\x7f]*"

#define PATH_RULE "an absolute path of letters, digits, inner spaces and _.@:+- without '..'"

/* In the order of strcmp(), for bsearch(). */
static const struct format formats[] = {
    {"CIDR", NULL, atl_format_cidr, "a network, such as 10.0.0.0/24"},
    {"CIDRv4", NULL, atl_format_cidr4, "an IPv4 network, such as 10.0.0.0/24"},
    {"CIDRv6", NULL, atl_format_cidr6, "an IPv6 network, such as fd00::/64"},
    {"FullRangeCIDR", NULL, atl_format_cidr_any, "a network, such as 0.0.0.0/0"},
    {"IPorCIDR", NULL, atl_format_ip_or_cidr, "an IP address or a network"},
    {"IPorCIDRorAlias",
     "(?:(?:dc|guest)/)?[A-Za-z][A-Za-z0-9_-]+|[0-9A-Fa-f:.]+(?:/[0-9]{1,3})?(?:-[0-9A-Fa-f:.]+)?", NULL,
     "an IP address, a network or an alias"},
    {"address", NULL, atl_format_address, "an IP address or a DNS name"},
    {"bridge-pair", "1|[\\w.-]+(?::[\\w.-]+)?", NULL, "a bridge, a pair SOURCE:TARGET or 1"},
    {"disk-size", "[0-9]+(?:\\.[0-9]+)?[KMGT]?", NULL, "a size, such as 32G"},
    {"display-name", NULL, atl_letters_are_display_name, "one line of text without a space at either end"},
    {"dns-name", NULL, atl_format_dns_name, "a DNS name"},
    {"download-target", NULL, atl_format_download_target, "an IP address, a network or the word private"},
    {"email", "[\\w+~-]+(?:\\.[\\w+~-]+)*@[A-Za-z0-9-]+(?:\\.[A-Za-z0-9-]+)*", NULL, "an email address"},
    {"email-or-username",
     "[\\w+~-]+(?:\\.[\\w+~-]+)*@[A-Za-z0-9-]+(?:\\.[A-Za-z0-9-]+)*|(?=.{1,64}$)[^\\s:/"
     "]+@[A-Za-z][A-Za-z0-9._-]+|\\w[\\w.-]{0,63}",
     NULL, "an email address or a user id"},
    {"graphite-path", "[A-Za-z0-9_.-]+", NULL, "a path of letters, digits and dots"},
    {"guest-alias", "[A-Za-z0-9_](?:[A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?", NULL,
     "a name of letters, digits, '-' and '_'"},
    {"ip", NULL, atl_format_ip, "an IP address"},
    {"ipv4", NULL, atl_format_ipv4, "an IPv4 address"},
    {"ipv4mask", NULL, atl_format_ipv4_mask, "an IPv4 netmask"},
    {"ipv6", NULL, atl_format_ipv6, "an IPv6 address"},
    {"ldap-simple-attr", "[A-Za-z0-9-]+", NULL, "an attribute name"},
    {"lxc-ip-with-ll-iface", NULL, atl_format_ip_or_ll, "an IP address, or a link-local one with %interface"},
    {"mac-addr", "[0-9A-Fa-f][02468ACEace](?::[0-9A-Fa-f]{2}){5}", NULL,
     "a unicast MAC address, such as BC:24:11:00:00:01"},
    {"mac-prefix", "[0-9A-Fa-f][02468ACEace](?::[0-9A-Fa-f]{2}){0,2}:?", NULL,
     "a unicast MAC prefix, such as BC:24:11"},
    {"pem-certificate", "\\s*-----BEGIN [A-Z0-9 ]+-----[\\s\\S]*-----END [A-Z0-9 ]+-----\\s*", NULL,
     "PEM text"},
    {"pem-certificate-chain", "\\s*-----BEGIN [A-Z0-9 ]+-----[\\s\\S]*-----END [A-Z0-9 ]+-----\\s*", NULL,
     "PEM text"},
    {"pem-string", "\\s*-----BEGIN [A-Z0-9 ]+-----[\\s\\S]*-----END [A-Z0-9 ]+-----\\s*", NULL, "PEM text"},
    {"plain-path", "(?!.*/\\.\\.(?:/|$))/[A-Za-z0-9_.@:+/-]*", NULL,
     "an absolute path of A-Z, a-z, digits and _.@:+- without '..'"},
    {"port-range", NULL, atl_format_port_range, "a port or a range, such as 20000-20099"},
    {"published-port", NULL, atl_format_published_port,
     "[ADDRESS:]PORT:GUEST_PORT[/udp] with an IPv4 address and ranges of equal length, such as 8080:80"},
    {"pve-acme-alias", "(?:[A-Za-z0-9_](?:[A-Za-z0-9_-]*[A-Za-z0-9])?\\.)+[A-Za-z0-9-]+", NULL,
     "a domain name"},
    {"pve-acme-domain", "(?:\\*\\.)?(?:[A-Za-z0-9_](?:[A-Za-z0-9_-]*[A-Za-z0-9])?\\.)+[A-Za-z0-9-]+", NULL,
     "a domain name"},
    {"pve-bridge-id", "[A-Za-z0-9_.-]{1,15}", NULL, "a bridge name"},
    {"pve-calendar-event", "[A-Za-z0-9*/:.,~ -]{1,128}", NULL, "a calendar event, such as mon..fri 02:30"},
    {"pve-command-batch", "\\s*\\[[\\s\\S]*\\]\\s*", NULL, "a JSON array of commands"},
    {"pve-configid", "[A-Za-z][A-Za-z0-9_-]+", NULL,
     "a configuration id (a letter, then at least one more letter, digit, '-' or '_')"},
    {"pve-cpuset", "[0-9]+(?:-[0-9]+)?(?:,[0-9]+(?:-[0-9]+)?)*", NULL, "a list of CPUs, such as 0,5,8-11"},
    {"pve-ct-timezone", "host|[A-Za-z0-9_+-]+(?:/[A-Za-z0-9_+-]+){0,2}", NULL,
     "host or a time zone, such as Europe/Vienna"},
    {"pve-day-of-week", "mon|tue|wed|thu|fri|sat|sun", NULL, "a day, such as mon"},
    {"pve-dir-override", "(?!.*[=/]\\.\\.(?:/|$))[a-z]+=/?[A-Za-z0-9_./@-]+", NULL,
     "CONTENT=FOLDER, without '..'"},
    {"pve-fw-addr-spec", "\\+?[A-Za-z0-9_.:/,+-]{1,512}", NULL, "addresses, networks, an alias or +ipset"},
    {"pve-fw-conntrack-helper", "amanda|ftp|irc|netbios-ns|pptp|sane|sip|snmp|tftp", NULL,
     "a connection tracking helper"},
    {"pve-fw-dport-spec", "[A-Za-z0-9-]+(?::[0-9]+)?(?:,[A-Za-z0-9-]+(?::[0-9]+)?)*", NULL,
     "ports, names or ranges FIRST:LAST"},
    {"pve-fw-icmp-type-spec", "[a-z0-9/-]{1,64}", NULL, "an ICMP type"},
    {"pve-fw-protocol-spec", "[a-z0-9.-]{1,32}", NULL, "a protocol name or number"},
    {"pve-fw-sport-spec", "[A-Za-z0-9-]+(?::[0-9]+)?(?:,[A-Za-z0-9-]+(?::[0-9]+)?)*", NULL,
     "ports, names or ranges FIRST:LAST"},
    {"pve-groupid", "[A-Za-z0-9._-]+", NULL, "a group id (letters, digits, '.', '-' and '_')"},
    {"pve-ha-node", "[A-Za-z0-9](?:[A-Za-z0-9-]{0,61}[A-Za-z0-9])?(?::[0-9]+)?", NULL,
     "a node with or without :PRIORITY"},
    {"pve-ha-resource-id", "(?:vm|ct):[1-9][0-9]{2,8}|[a-z]+:[A-Za-z0-9_.-]+", NULL,
     "a resource id, such as vm:100"},
    {"pve-ha-resource-or-vm-id", "[1-9][0-9]{2,8}|[a-z]+:[A-Za-z0-9_.-]+", NULL,
     "a guest id or a resource id, such as vm:100"},
    {"pve-hotplug-features",
     "[01]|(?:network|disk|cpu|memory|usb|cloudinit)(?:[,; ]+(?:network|disk|cpu|memory|usb|cloudinit))*",
     NULL, "0, 1 or a list of network, disk, cpu, memory, usb, cloudinit"},
    {"pve-iface", "[A-Za-z][A-Za-z0-9_]{1,20}(?:[:.][0-9]+)?", NULL, "a network interface name"},
    {"pve-ipv4-config", NULL, atl_format_ipv4_config, "dhcp, manual or an IPv4 network, such as 10.0.0.2/24"},
    {"pve-ipv6-config", NULL, atl_format_ipv6_config,
     "auto, dhcp, manual or an IPv6 network, such as fd00::2/64"},
    {"pve-lxc-dev-string", "(?!.*/\\.\\.?(?:/|$))/dev/[^,\\s\\x00-\\x1f\\x7f]+", NULL, "a path below /dev"},
    {"pve-lxc-mp-string", "(?!(?:.*/)?\\.\\.?(?:/|$))[^,\\x00-\\x1f\\x7f]+", NULL,
     "a path without '.' and '..'"},
    {"pve-node", "[A-Za-z0-9](?:[A-Za-z0-9-]{0,61}[A-Za-z0-9])?", NULL,
     "a node name (letters, digits and hyphens)"},
    {"pve-phys-bits", "host|[89]|[1-5][0-9]|6[0-4]", NULL, "host or a number between 8 and 64"},
    {"pve-poolid", "[A-Za-z0-9._-]+(?:/[A-Za-z0-9._-]+){0,2}", NULL, "a pool id of at most three levels"},
    {"pve-priv", "[A-Z][A-Za-z]+(?:\\.[A-Z][A-Za-z]+){1,2}", NULL, "a privilege, such as VM.Audit"},
    {"pve-qm-bootdev", "(?:net|ide|sata|scsi|virtio|usb|hostpci)[0-9]+", NULL,
     "a boot device, such as scsi0 or net0"},
    {"pve-qm-bootdisk", "(?:ide|sata|scsi|virtio)[0-9]+", NULL, "a disk, such as scsi0"},
    {"pve-realm", "(?=.{2,32}$)[A-Za-z][A-Za-z0-9._-]+", NULL,
     "a realm (2 to 32 letters, digits, '.', '-' and '_')"},
    {"pve-replication-job-id", "[1-9][0-9]{2,8}-[0-9]{1,9}", NULL, "a job id, such as 100-0"},
    {"pve-roleid", "[A-Za-z0-9._-]+", NULL, "a role id (letters, digits, '.', '-' and '_')"},
    {"pve-sdn-bgp-rt", "[0-9]+:[0-9]+", NULL, "a route target, such as 65000:100"},
    {"pve-sdn-controller-id", "[a-z][a-z0-9_-]*[a-z0-9]", NULL, "an id of lower-case letters and digits"},
    {"pve-sdn-dns-id", "[a-z][a-z0-9_-]*[a-z0-9]", NULL, "an id of lower-case letters and digits"},
    {"pve-sdn-fabric-id", "[a-z][a-z0-9]{0,6}[a-z0-9]", NULL, "an id of lower-case letters and digits"},
    {"pve-sdn-ipam-id", "[a-z][a-z0-9_-]*[a-z0-9]", NULL, "an id of lower-case letters and digits"},
    {"pve-sdn-isis-net", "[A-Fa-f0-9]{2}(?:\\.[A-Fa-f0-9]{4}){3,9}\\.[A-Fa-f0-9]{2}", NULL,
     "an IS-IS network entity title"},
    {"pve-sdn-prefix-list-id", "[A-Za-z][A-Za-z0-9_-]*[A-Za-z0-9]", NULL,
     "an id of letters, digits, '-' and '_'"},
    {"pve-sdn-route-map-id", "[A-Za-z][A-Za-z0-9_-]*[A-Za-z0-9]", NULL,
     "an id of letters, digits, '-' and '_'"},
    {"pve-sdn-subnet-id", "[a-z0-9]+-[0-9A-Fa-f:.]+-[0-9]{1,3}|[0-9A-Fa-f:.]+/[0-9]{1,3}", NULL,
     "a subnet id"},
    {"pve-sdn-vnet-id", "[a-z][a-z0-9]{0,6}[a-z0-9]", NULL, "an id of lower-case letters and digits"},
    {"pve-sdn-zone-id", "[a-z][a-z0-9]{0,6}[a-z0-9]", NULL, "an id of lower-case letters and digits"},
    {"pve-startup-order",
     "(?:order=[0-9]+|[0-9]+|up=[0-9]+|down=[0-9]+)(?:,(?:order=[0-9]+|[0-9]+|up=[0-9]+|down=[0-9]+))*", NULL,
     "order=N, up=SECONDS and down=SECONDS, separated by commas"},
    {"pve-storage-content", "images|rootdir|vztmpl|iso|backup|snippets|import|none", NULL,
     "one of images, rootdir, vztmpl, iso, backup, snippets, import, none"},
    {"pve-storage-id", "[A-Za-z][A-Za-z0-9._-]*[A-Za-z0-9]", NULL,
     "a storage id (at least two characters: a letter, then letters, digits, '-', '_' and '.')"},
    {"pve-storage-options", "[^\\s\\x00-\\x1f\\x7f]+", NULL, "mount options without blanks"},
    {"pve-storage-path", NULL, atl_letters_are_path, PATH_RULE},
    {"pve-storage-path-in-property-string", NULL, atl_letters_are_path, PATH_RULE},
    {"pve-storage-portal-dns", NULL, atl_format_portal, "an address with or without a port"},
    {"pve-storage-server", NULL, atl_format_address, "an IP address or a DNS name"},
    {"pve-storage-vgname", "[A-Za-z0-9_+.][A-Za-z0-9_+.-]*", NULL, "the name of a volume group"},
    {"pve-storage-zfs-blocksize", "[0-9]+[KMkm]?", NULL, "a block size, such as 16k"},
    {"pve-tag", "[A-Za-z0-9_][A-Za-z0-9_+.-]*", NULL, "a tag (letters, digits, '_', '-', '+' and '.')"},
    {"pve-task-status-type", "ok|error|warning|unknown", NULL, "one of ok, error, warning, unknown"},
    {"pve-tokenid", "[^\\s:/!]+@[A-Za-z][A-Za-z0-9._-]+![A-Za-z][A-Za-z0-9._-]+", NULL,
     "a token id, as USER@REALM!NAME"},
    {"pve-userid", "(?=.{1,64}$)[^\\s:/]+@[A-Za-z][A-Za-z0-9._-]+", NULL, "a user id, as USER@REALM"},
    {"pve-vlan-id-or-range", "[0-9]{1,4}(?:-[0-9]{1,4})?", NULL, "a VLAN id or a range"},
    {"pve-vmid", "[1-9][0-9]{2,8}", NULL, "a guest id between 100 and 999999999"},
    {"pve-volume-id", VOLUME_ID, NULL, "a volume id, as STORAGE:VOLUME"},
    {"pve-volume-id-or-absolute-path", VOLUME_ID "|/[^\\x00-\\x1f\\x7f]*", NULL,
     "a volume id, as STORAGE:VOLUME, or an absolute path"},
    {"pve-volume-id-or-qm-path",
     "none|cdrom|" VOLUME_ID "|/"
     "[^\\x00-\\x1f\\x7f]*",
     NULL, "a volume id, as STORAGE:VOLUME, an absolute path, cdrom or none"},
    {"root-volume", VOLUME_ID "|/[^\\x00-\\x1f\\x7f]*|[0-9]+(?:\\.[0-9]+)?", NULL,
     "a volume id, as STORAGE:VOLUME, an absolute path or a size in GiB"},
    {"storage-pair", "1|[A-Za-z][A-Za-z0-9._-]*[A-Za-z0-9](?::[A-Za-z][A-Za-z0-9._-]*[A-Za-z0-9])?", NULL,
     "a storage id, a pair SOURCE:TARGET or 1"},
    {"string", "[\\s\\S]*", NULL, "text"},
    {"unified-diff", "(?s).*", NULL, "the changed lines of a text"},
    {"urlencoded", "[A-Za-z0-9_.!~*'()%-]*", NULL, "URL-encoded text"},
};

constexpr int NAME_MAX_LENGTH = 63;

static int compare_names(const void *name, const void *format)
{
    return strcmp(name, ((const struct format *)format)->name);
}

static const struct format *find_format(const char *name)
{
    return bsearch(name, formats, ATL_COUNT(formats), sizeof formats[0], compare_names);
}

struct found {
    const struct format *format;
    bool list;
    bool optional;
};

static const struct format *find_without(const char *name, const char *suffix)
{
    size_t length = strlen(name);
    size_t cut = strlen(suffix);
    char base[NAME_MAX_LENGTH + 1];
    if (length <= cut || length > NAME_MAX_LENGTH || strcmp(name + length - cut, suffix) != 0)
        return NULL;
    memcpy(base, name, length - cut);
    base[length - cut] = '\0';
    return find_format(base);
}

static struct found resolve_format(const char *name)
{
    struct found found = {.format = find_format(name)};
    if (found.format == NULL) {
        found.format = find_without(name, "-list");
        found.list = found.format != NULL;
    }
    if (found.format == NULL) {
        found.format = find_without(name, "-opt");
        found.optional = found.format != NULL;
    }
    return found;
}

bool atl_format_known(const char *name)
{
    return resolve_format(name).format != NULL;
}

bool atl_format_is_list(const char *name)
{
    return name != NULL && (resolve_format(name).list || strcmp(name, "pve-hotplug-features") == 0 ||
                            strcmp(name, "pve-cpuset") == 0);
}

static bool matches_one(const struct format *format, const char *value, size_t length)
{
    if (format->pattern != NULL)
        return atl_pattern_matches(format->pattern, value, length);
    return format->check(value, length);
}

static bool is_separator(char c)
{
    return c == ',' || c == ';' || c == ' ' || (c >= '\t' && c <= '\r');
}

static bool matches_each(const struct format *format, const char *value, size_t length)
{
    const char *end = value + length;
    for (const char *at = value; at < end;) {
        if (is_separator(*at)) {
            at++;
            continue;
        }
        const char *item = at;
        while (at < end && !is_separator(*at))
            at++;
        if (!matches_one(format, item, (size_t)(at - item)))
            return false;
    }
    return true;
}

bool atl_format_matches(const char *name, const char *value, size_t length, const char **ret_expected)
{
    struct found found = resolve_format(name);
    atl_assert(found.format != NULL);
    bool matches = false;
    if (found.list)
        matches = matches_each(found.format, value, length);
    else
        matches = (found.optional && length == 0) || matches_one(found.format, value, length);
    if (!matches)
        *ret_expected = found.format->expected;
    return matches;
}
