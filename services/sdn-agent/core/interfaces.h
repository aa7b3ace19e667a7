/*
 * Parses /etc/network/interfaces in the syntax of ifupdown and ifupdown2.
 *
 * An invalid line is never fatal. The parser keeps unknown lines in order, so that the file can be shown and
 * written back. The host boots with this file without Atoll. Atoll reads it and implements the options that
 * begin with "atoll-".
 */
#ifndef SDN_CORE_INTERFACES_H
#define SDN_CORE_INTERFACES_H

#include "pure/base/arena.h"
#include "pure/base/error.h"
#include "pure/formats/ip.h"
#include "pure/formats/warnings.h"

constexpr int SDN_NAME_MAX = 16;      /* interface name including the NUL, like IFNAMSIZ */
constexpr int SDN_TEXT_MAX = 1 << 20; /* bytes of a file */
constexpr int SDN_IFACES_MAX = 1024;
constexpr int SDN_OPTIONS_MAX = 512; /* per stanza */

struct sdn_option {
    const char *key;   /* lower case; "bridge-ports" and "bridge_ports" are the same to sdn_stanza_get() */
    const char *value; /* rest of the line, without outer blanks */
    const char *file;
    uint32_t line;
    bool invalid;      /* a warning names the value */
    const char *fault; /* why ifup would reject or misread the line, with the word; or NULL */
};

/* One `iface NAME FAMILY METHOD` with its lines. An interface may have several of one family. */
struct sdn_stanza {
    enum atl_ip_family family;
    const char *file;
    const char *method; /* "static", "dhcp", "manual", "auto", "loopback" */
    struct sdn_option *options;
    size_t option_count;
    const char *comments; /* comment lines without '#', each with its newline; may be "" */
};

struct sdn_iface {
    const char *name;
    const char *file; /* where it is first named */
    uint32_t line;
    bool autostart; /* `auto` or `allow-hotplug` names it */
    bool described; /* it has a stanza */
    struct sdn_stanza *stanzas;
    size_t stanza_count;
};

struct sdn_file {
    struct sdn_iface *ifaces; /* in the order in which they are first named */
    size_t count;
    const char *
        *sources; /* patterns of `source` and `source-directory` lines ("/etc/network/interfaces.d/ *") */
    size_t source_count;
    const char **unknown; /* all other top-level lines, in order */
    size_t unknown_count;
    size_t dropped;               /* stanzas and lines that exceed a limit or have an invalid name */
    struct atl_warnings warnings; /* the caller sets warnings.file before each file */
    const char *fault; /* the first line that ifup would reject or misread, as a warning's text; or NULL */
    size_t iface_capacity;
    size_t source_capacity;
    size_t unknown_capacity;
};

/*
 * Adds the text of one file to `file`, which starts zeroed and also collects the sourced files.
 * Errors: ATL_E_LIMIT longer than SDN_TEXT_MAX; ATL_E_INVALID not text.
 */
enum atl_code sdn_interfaces_read(const char *text, size_t length, struct atl_arena *arena,
                                  struct sdn_file *file, struct atl_error *err);

/* Returns the interface with this name, or NULL. */
const struct sdn_iface *sdn_file_find(const struct sdn_file *file, const char *name);

/* The first value of that key ('-' and '_' are the same), or NULL. */
const char *sdn_stanza_get(const struct sdn_stanza *stanza, const char *key);
/* Like sdn_stanza_get(), but search all stanzas of the interface. */
const struct sdn_option *sdn_iface_option(const struct sdn_iface *iface, const char *key);
const char *sdn_iface_get(const struct sdn_iface *iface, const char *key);
/* Returns the line that sets the MTU, or NULL. Open vSwitch has a key of its own. */
const struct sdn_option *sdn_iface_mtu(const struct sdn_iface *iface);

/* First stanza of that family, or NULL. */
const struct sdn_stanza *sdn_iface_stanza(const struct sdn_iface *iface, enum atl_ip_family family);

/* True for 1..15 printable ASCII characters without spaces, '/', shell characters or a leading '.'. */
bool sdn_name_ok(const char *name, size_t length);

/* True for the first word of a line that ends the stanza above it, in lower case: iface, auto, source ... */
bool sdn_word_is_keyword(const char *word);

/* yes, on, true, 1 */
bool sdn_word_is_yes(const char *word);

/*
 * "10.0.0.1/24", or an address and a netmask ("255.255.255.0" or "24"; NULL: /32 or /128).
 * Errors: ATL_E_INVALID.
 */
/* Like atl_cidr_from_text(). Fails with ATL_E_INVALID, and names the parameter "address". */
enum atl_code sdn_address_parse(const char *address, const char *netmask, struct atl_cidr *ret_address,
                                struct atl_error *err);

#endif
