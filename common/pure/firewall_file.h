/*
 * The files of the firewall. The reader keeps every line, so a change rewrites only the lines that it
 * touches. It checks the form of a line; sdn-agent checks what a rule means.
 */
#ifndef ATL_PURE_FIREWALL_FILE_H
#define ATL_PURE_FIREWALL_FILE_H

#include "pure/codec.h"
#include "pure/digest.h"

#define SDN_FW_CLUSTER_PATH "firewall/cluster.fw"

enum sdn_fw_scope { SDN_FW_CLUSTER, SDN_FW_NODE, SDN_FW_GUEST, SDN_FW_VNET, SDN_FW_SCOPES };

/* SDN_FW_UNKNOWN also has the lines before the first header. */
enum sdn_fw_part { SDN_FW_UNKNOWN, SDN_FW_OPTIONS, SDN_FW_ALIASES, SDN_FW_SET, SDN_FW_RULES, SDN_FW_GROUP };

enum sdn_fw_key {
    SDN_FW_TYPE,
    SDN_FW_ACTION,
    SDN_FW_MACRO,
    SDN_FW_IFACE,
    SDN_FW_SOURCE,
    SDN_FW_DEST,
    SDN_FW_PROTO,
    SDN_FW_DPORT,
    SDN_FW_SPORT,
    SDN_FW_ICMP_TYPE,
    SDN_FW_LOG,
    SDN_FW_KEYS,
};
/* The names of the parameters. */
extern const char *const sdn_fw_keys[SDN_FW_KEYS];

/* A cause, and the word or parameter at fault. All NULL: none. */
struct sdn_fw_fault {
    const char *word;
    const char *text;
};

struct sdn_fw_entry {
    const char *before;  /* the blank lines and comments above it, or NULL */
    const char *raw;     /* the line as it was read; set it to NULL after a change */
    const char *name;    /* of an option or alias; the id of a rule */
    const char *value;   /* of an option or alias; the entry of a set */
    const char **rule;   /* SDN_FW_KEYS parts, each of which may be NULL */
    const char *comment; /* may be NULL */
    struct sdn_fw_fault fault;
    uint32_t line;
    bool is_off; /* a disabled rule, or an excluded entry */
};

struct sdn_fw_section {
    enum sdn_fw_part part;
    struct sdn_fw_entry header; /* its name is that of a set or group */
    struct sdn_fw_entry *entries;
    size_t count;
    size_t capacity;
};

struct sdn_fw_file {
    enum sdn_fw_scope scope;
    const char *path;
    struct sdn_fw_section **sections;
    size_t count;
    size_t capacity;
    const char *after; /* the comments at the end, or NULL */
    bool is_unreadable;
    char digest[ATL_DIGEST_SIZE];
};

/* `owner` is the name of the node or vnet, or the id of the guest. */
const char *sdn_fw_path(enum sdn_fw_scope scope, const char *owner, struct atl_arena *arena);
/* Returns SDN_FW_SCOPES for any other path of the tree. */
enum sdn_fw_scope sdn_fw_scope_of(const char *path);
const struct atl_message *sdn_fw_options_table(enum sdn_fw_scope scope);

/* Copies what it needs. A faulty option gets the value that lets least pass. */
struct sdn_fw_file *sdn_fw_file_read(const char *path, const char *bytes, size_t size,
                                     struct atl_arena *arena);
void sdn_fw_file_write(const struct sdn_fw_file *file, struct atl_buf *out);
/* The rule as the file has it, without its comment. */
const char *sdn_fw_rule_to_text(const struct sdn_fw_entry *entry, struct atl_arena *arena);

/* Names ignore case. `name` is NULL except for sets and groups. Returns NULL if the section is missing. */
struct sdn_fw_section *sdn_fw_section_find(const struct sdn_fw_file *file, enum sdn_fw_part part,
                                           const char *name);
/* Finds or appends the section. */
struct sdn_fw_section *sdn_fw_section_add(struct sdn_fw_file *file, enum sdn_fw_part part, const char *name,
                                          struct atl_arena *arena);
/* Finds the last entry of this name. The section may be NULL. */
struct sdn_fw_entry *sdn_fw_entry_find(const struct sdn_fw_section *section, const char *name);
struct sdn_fw_entry *sdn_fw_entry_insert(struct sdn_fw_section *section, size_t at,
                                         const struct sdn_fw_entry *entry, struct atl_arena *arena);
/* Keeps the comments above the entry, unless it is the last. */
void sdn_fw_entry_remove(struct sdn_fw_section *section, size_t at, struct atl_arena *arena);
/* Returns an id that no rule of the section has. */
const char *sdn_fw_new_id(const struct sdn_fw_section *section, uint32_t seed, struct atl_arena *arena);

/* Returns the value, or the default of the option, or NULL. */
const char *sdn_fw_option(const struct sdn_fw_file *file, const char *name);
bool sdn_fw_is_on(const struct sdn_fw_file *file, const char *name);

#endif
