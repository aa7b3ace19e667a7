/*
 * The sets, chains and map elements that nftables must have, and the commands that bring it there.
 * ../../firewall/README.md explains the way of a packet.
 */
#ifndef SDN_CORE_FIREWALL_OBJECTS_H
#define SDN_CORE_FIREWALL_OBJECTS_H

#include "core/firewall/chain.h"

constexpr int SDN_FW_LOG_GROUP = 8006;

/* Bits of the packet mark. They carry the state of the connection from the table inet to the table bridge. */
#define SDN_FW_IF_KNOWN   "meta mark & 0x20000000 != 0"
#define SDN_FW_IF_INVALID "meta mark & 0x40000000 != 0"

enum sdn_fw_table { SDN_FW_INET, SDN_FW_BRIDGE };
/* Each kind may refer to those before it. */
enum sdn_fw_kind { SDN_FW_NAMED_SET, SDN_FW_CHAIN, SDN_FW_ELEMENT };

/*
 * After a change of one rule, the kernel checks the whole table. So the table bridge has parts, each a table
 * of nftables. Part 0 always exists. The others hold the chains of one direction that do not fit into it.
 */
constexpr int SDN_FW_DIRECTION_PARTS = 8;
constexpr int SDN_FW_PARTS = 1 + 2 * SDN_FW_DIRECTION_PARTS;

struct sdn_fw_object {
    enum sdn_fw_kind kind;
    enum sdn_fw_table table;
    const char *name;    /* of an element: its map, a blank, and its key */
    const char *content; /* not kept once it is loaded */
    const char *uses;    /* of a chain: the names of its sets, each followed by a blank */
    uint64_t hash;       /* of the content */
    uint32_t size;       /* the rules of a chain, or the ranges of a set */
    uint32_t parts;      /* a bit for each part that has it; the plan sets them */
    bool is_shared;      /* the compiler input has the content */
    bool keeps_old;      /* a chain that is already loaded stays as it is */
};

/* Starts zeroed. It may have an object several times. */
struct sdn_fw_objects {
    struct sdn_fw_object *items;
    size_t count;
    size_t capacity;
};

void sdn_fw_objects_add(struct sdn_fw_objects *objects, const struct sdn_fw_object *object,
                        struct atl_arena *arena);

/* Copies all texts, except the elements of the compiler input's sets. */
struct sdn_fw_objects sdn_fw_objects_copy(const struct sdn_fw_objects *objects, struct atl_arena *arena);

/* --- render.c; the objects borrow from the compiler input --- */

/* Returns the fault of one of its chains, or NULL. */
const char *sdn_fw_objects_add_port(struct sdn_fw_objects *objects, struct sdn_fw_context *context,
                                    const struct atl_fw_file *node, const struct sdn_port *port);
void sdn_fw_objects_add_node(struct sdn_fw_objects *objects, struct sdn_fw_context *context,
                             const struct atl_fw_file *node);
/* Applies the rules of the other nodes to the guests behind NAT; see nat.h. */
void sdn_fw_objects_add_peers(struct sdn_fw_objects *objects, struct sdn_fw_context *context);
void sdn_fw_objects_add_vnet(struct sdn_fw_objects *objects, struct sdn_fw_context *context,
                             const struct atl_fw_file *file, const char *vnet);
/* Returns the rules of a chain that uses no named set. */
const char *sdn_fw_chain_to_text(const struct sdn_fw_context *context, const struct sdn_fw_chain *chain);
/* The number under which a vnet without a gateway tracks its connections. */
uint16_t sdn_fw_zone_number(const char *vnet);
/* Tracks the connections of a vnet apart from all others. The node must have no address on it. */
void sdn_fw_objects_add_zone(struct sdn_fw_objects *objects, const char *vnet, struct atl_arena *arena);
/* Appends the commands that replace the table of the connection helpers. `names` is a list, or NULL. */
void sdn_fw_helpers_write(const char *names, struct atl_buf *commands);

/* --- parts.c --- */

/* Sets `parts` of all objects. Both lists are sorted. A chain without content stays in its part. */
void sdn_fw_objects_place(struct sdn_fw_objects *objects, const struct sdn_fw_objects *loaded);
/* Returns the bits of the parts that exist. */
uint32_t sdn_fw_objects_parts(const struct sdn_fw_objects *objects);

/* --- objects.c --- */

/* Searches a sorted list by kind, table and name. It looks at the position `guess` first. */
struct sdn_fw_object *sdn_fw_objects_find(const struct sdn_fw_objects *objects,
                                          const struct sdn_fw_object *key, size_t guess);
/* Returns the family and the name of the first of these parts: "bridge atoll_firewall". */
const char *sdn_fw_table_name(enum sdn_fw_table table, uint32_t parts);

extern const char sdn_fw_removal[];
/* Covers the fixed part of the tables. */
uint64_t sdn_fw_frame_hash(void);

/*
 * Appends the commands of one transaction. With `loaded` NULL, they replace all tables. It sorts `wanted`,
 * and returns what the kernel has afterwards, in the arena.
 */
struct sdn_fw_objects sdn_fw_objects_plan(struct sdn_fw_objects *wanted, const struct sdn_fw_objects *loaded,
                                          struct atl_buf *commands, struct atl_arena *arena);

/*
 * Plans the change of some ports without a look at the others, and notes it in `loaded`. Returns false, and
 * does nothing, unless only rules differ. The commands need a libnftables that takes rules in `add chain`.
 */
bool sdn_fw_objects_plan_rules(const struct sdn_fw_objects *changed, struct sdn_fw_objects *loaded,
                               struct atl_buf *commands);

/* --- inventory.c: the list lets a restarted agent keep the last good chains --- */

void sdn_fw_inventory_write(const struct sdn_fw_objects *loaded, struct atl_buf *out);
/* The objects have no hashes. Returns false if the text is damaged, or if it is from other tables. */
bool sdn_fw_inventory_read(const char *text, struct atl_arena *arena, struct sdn_fw_objects *ret_loaded);

#endif
