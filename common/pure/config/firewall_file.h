/*
 * The files of the firewall. The reader keeps every line, so a change rewrites only the lines that it
 * touches. It checks the form of a line; sdn-agent checks what a rule means.
 */
#ifndef ATL_PURE_FIREWALL_FILE_H
#define ATL_PURE_FIREWALL_FILE_H

#include "pure/codec/codec.h"
#include "pure/formats/digest.h"

#define ATL_FW_CLUSTER_PATH "firewall/cluster.fw"
/* The sets of the cluster with which an upgrade and an import keep zones routed to each other. */
#define ATL_FW_UPGRADED_ZONES "upgraded-zones"
#define ATL_FW_IMPORTED_ZONES "imported-zones"

enum atl_fw_scope { ATL_FW_CLUSTER, ATL_FW_NODE, ATL_FW_GUEST, ATL_FW_VNET, ATL_FW_SCOPES };

/* ATL_FW_UNKNOWN also has the lines before the first header. */
enum atl_fw_part { ATL_FW_UNKNOWN, ATL_FW_OPTIONS, ATL_FW_ALIASES, ATL_FW_SET, ATL_FW_RULES, ATL_FW_GROUP };

enum atl_fw_key {
    ATL_FW_TYPE,
    ATL_FW_ACTION,
    ATL_FW_MACRO,
    ATL_FW_IFACE,
    ATL_FW_SOURCE,
    ATL_FW_DEST,
    ATL_FW_PROTO,
    ATL_FW_DPORT,
    ATL_FW_SPORT,
    ATL_FW_ICMP_TYPE,
    ATL_FW_LOG,
    ATL_FW_KEYS,
};
/* The names of the parameters. */
extern const char *const atl_fw_keys[ATL_FW_KEYS];

/* A cause, and the word or parameter at fault. All NULL: none. */
struct atl_fw_fault {
    const char *word;
    const char *text;
};

struct atl_fw_entry {
    const char *before;  /* the blank lines and comments above it, or NULL */
    const char *raw;     /* the line as it was read; set it to NULL after a change */
    const char *name;    /* of an option or alias; the id of a rule */
    const char *value;   /* of an option or alias; the entry of a set */
    const char **rule;   /* ATL_FW_KEYS parts, each of which may be NULL */
    const char *comment; /* may be NULL */
    struct atl_fw_fault fault;
    uint32_t line;
    bool is_off; /* a disabled rule, or an excluded entry */
};

struct atl_fw_section {
    enum atl_fw_part part;
    struct atl_fw_entry header; /* its name is that of a set or group */
    struct atl_fw_entry *entries;
    size_t count;
    size_t capacity;
};

struct atl_fw_file {
    enum atl_fw_scope scope;
    const char *path;
    struct atl_fw_section **sections;
    size_t count;
    size_t capacity;
    const char *after; /* the comments at the end, or NULL */
    bool is_unreadable;
    char digest[ATL_DIGEST_SIZE];
};

/* `owner` is the name of the node or vnet, or the id of the guest. */
const char *atl_fw_path(enum atl_fw_scope scope, const char *owner, struct atl_arena *arena);
/* Returns ATL_FW_SCOPES for any other path of the tree. */
enum atl_fw_scope atl_fw_scope_of(const char *path);
const struct atl_message *atl_fw_options_table(enum atl_fw_scope scope);

/* Copies what it needs. A faulty option gets the value that lets least pass. */
struct atl_fw_file *atl_fw_file_read(const char *path, const char *bytes, size_t size,
                                     struct atl_arena *arena);
void atl_fw_file_write(const struct atl_fw_file *file, struct atl_buf *out);
/* The rule as the file has it, without its comment. */
const char *atl_fw_rule_to_text(const struct atl_fw_entry *entry, struct atl_arena *arena);

/* Names ignore case. `name` is NULL except for sets and groups. Returns NULL if the section is missing. */
struct atl_fw_section *atl_fw_section_find(const struct atl_fw_file *file, enum atl_fw_part part,
                                           const char *name);
/* Finds or appends the section. */
struct atl_fw_section *atl_fw_section_add(struct atl_fw_file *file, enum atl_fw_part part, const char *name,
                                          struct atl_arena *arena);
/* Finds the last entry of this name. The section may be NULL. */
struct atl_fw_entry *atl_fw_entry_find(const struct atl_fw_section *section, const char *name);
struct atl_fw_entry *atl_fw_entry_insert(struct atl_fw_section *section, size_t at,
                                         const struct atl_fw_entry *entry, struct atl_arena *arena);
/* Keeps the comments above the entry, unless it is the last. */
void atl_fw_entry_remove(struct atl_fw_section *section, size_t at, struct atl_arena *arena);
/* Returns an id that no rule of the section has. */
const char *atl_fw_new_id(const struct atl_fw_section *section, uint32_t seed, struct atl_arena *arena);

/* Returns the value, or the default of the option, or NULL. */
const char *atl_fw_option(const struct atl_fw_file *file, const char *name);
bool atl_fw_is_on(const struct atl_fw_file *file, const char *name);

#endif
