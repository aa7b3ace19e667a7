/* The fixed part of the tables, and the difference between two lists of objects; see objects.h. */
#include "core/firewall/objects.h"

#include <stdlib.h>
#include <string.h>

#include "core/zones/network.h"
#include "pure/access/acl.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"

#define TRACKED                    "0x10000000"
#define BRIDGED                    "0x08000000"
#define REFUSED                    "0x80000000"
#define SETTLED                    "0xa0000000" /* refused, or of a known connection */
#define IF(bit)                    "meta mark & " bit " != 0 "
#define SET(bit)                   "meta mark set meta mark | " bit " "
#define CLEAR                      "meta mark set meta mark & 0x07ffffff"
#define TEXT(x)                    #x
#define NUMBER(x)                  TEXT(x)
#define BASE(name, hook, priority) "chain " name " { type filter hook " hook " priority " priority "; "
/* nftables has no constant as the key of a map, so this one is computed. */
#define HOST(direction) "meta mark & 0 ^ " direction " vmap @host; }\n"

#define REFUSE_FRAME    "chain refuse { " IF(TRACKED) SET(REFUSED) "accept; drop; }\n"
#define PASS_FRAGMENTS                                                                                       \
    "meta protocol ip ip frag-off & 0x1fff != 0 accept; meta protocol ip6 frag frag-off != 0 accept; "

// clang-format off
#define NUMBERED(X, name) \
    X(name "1") X(name "2") X(name "3") X(name "4") X(name "5") X(name "6") X(name "7") X(name "8")
#define PARTS(X) X("bridge atoll_firewall") \
    NUMBERED(X, "bridge atoll_firewall_in") NUMBERED(X, "bridge atoll_firewall_out")
#define ITEM(table) table,
#define REMOVAL(table) "table " table "\ndelete table " table "\n"

static const char *const part_names[SDN_FW_PARTS] = {PARTS(ITEM)};
const char sdn_fw_removal[] = REMOVAL("inet atoll_firewall") PARTS(REMOVAL);

static const char frame[] =
    "table inet atoll_firewall {\n"
    "map host { type mark : verdict; }\n"
    "map vnets { type ifname : verdict; }\n"
    "map zones { typeof iifname : ct zone; }\n"
    "map owners { type ether_addr : verdict; }\n"
    "map nodes4 { type ipv4_addr : verdict; }\n"
    "map nodes6 { type ipv6_addr : verdict; }\n"
    "set flood4 { type ipv4_addr; flags dynamic, timeout; timeout 1m; size 65535; }\n"
    "set flood6 { type ipv6_addr; flags dynamic, timeout; timeout 1m; size 65535; }\n"
    "chain refuse { meta l4proto tcp reject with tcp reset; reject; }\n"
    "chain unused { ct label set 0; }\n" /* a connection has room for labels only while a rule uses them */
    "chain track { meta mark set meta mark & 0x07ffffff | " TRACKED "; "
        "ct state established,related " SET("0x20000000") "return; ct state invalid " SET("0x40000000") "; }\n"
    BASE("zone", "prerouting", "-300") "iifgroup " NUMBER(SDN_GROUP_OWN) " ct zone set iifname map @zones; }\n"
    BASE("track_in", "prerouting", "-150") "ether saddr vmap @owners; goto track; }\n"
    BASE("track_out", "output", "-150") "goto track; }\n"
    BASE("vnet_in", "input", "-10") IF(REFUSED) "goto refuse; iifname vmap @vnets; }\n"
    BASE("vnet_out", "output", "10") "oifname vmap @vnets; }\n"
    BASE("host_in", "input", "0") HOST("0")
    BASE("host_out", "output", "0") HOST("1")
    BASE("routed", "forward", "0") IF(REFUSED) "goto refuse; " IF(BRIDGED) "iifname vmap @vnets; "
        IF(BRIDGED) "accept; " HOST("2")
    BASE("to_node", "forward", "5") IF(BRIDGED) "accept; ip daddr vmap @nodes4; ip6 daddr vmap @nodes6; }\n"
    "}\n"
    "table bridge atoll_firewall {\n"
    "map senders { type ifname : verdict; }\n"
    "map receivers { type ifname : verdict; }\n"
    REFUSE_FRAME
    BASE("arrive", "prerouting", "-300") CLEAR "; }\n"
    BASE("from_guest", "forward", "-200") SET(BRIDGED) "; iifname vmap @senders; }\n"
    BASE("to_guest", "forward", "-190") IF(REFUSED) "accept; oifname vmap @receivers; }\n"
    BASE("to_host", "input", "-200") "iifname vmap @senders; }\n"
    BASE("from_host", "output", "-200") PASS_FRAGMENTS "oifname vmap @receivers; }\n"
    BASE("leave", "postrouting", "-200") IF(REFUSED) "drop; }\n"
    "}\n";

/* The hooks run just before those of part 0. A receiver accepts all known connections. */
static void write_part(int part, struct atl_buf *out)
{
    atl_buf_printf(out, "table %s {\n" REFUSE_FRAME "%s}\n", part_names[part], part <= SDN_FW_DIRECTION_PARTS
        ? "map receivers { type ifname : verdict; }\n"
          BASE("guests", "forward", "-191") IF(SETTLED) "accept; oifname vmap @receivers; }\n"
          BASE("host", "output", "-201") SDN_FW_IF_KNOWN " accept; " PASS_FRAGMENTS
              "oifname vmap @receivers; }\n"
        : "map senders { type ifname : verdict; }\n"
          BASE("guests", "forward", "-201") "iifname vmap @senders; }\n"
          BASE("host", "input", "-201") "iifname vmap @senders; }\n");
}
// clang-format on

const char *sdn_fw_table_name(enum sdn_fw_table table, uint32_t parts)
{
    return table == SDN_FW_INET ? "inet atoll_firewall" : part_names[__builtin_ctz(parts)];
}

uint64_t sdn_fw_frame_hash(void)
{
    return atl_fnv64_text(ATL_FNV64_INIT, frame);
}

void sdn_fw_objects_add(struct sdn_fw_objects *objects, const struct sdn_fw_object *object,
                        struct atl_arena *arena)
{
    ATL_PUSH(arena, objects, *object);
}

struct sdn_fw_objects sdn_fw_objects_copy(const struct sdn_fw_objects *objects, struct atl_arena *arena)
{
    struct sdn_fw_objects copy = {0};
    for (size_t i = 0; i < objects->count; i++) {
        struct sdn_fw_object object = objects->items[i];
        object.name = atl_arena_strdup(arena, object.name);
        object.uses = atl_arena_copy_text(arena, object.uses);
        object.content = object.is_shared ? object.content : atl_arena_strdup(arena, object.content);
        sdn_fw_objects_add(&copy, &object, arena);
    }
    return copy;
}

static int by_key(const void *a, const void *b)
{
    const struct sdn_fw_object *left = a;
    const struct sdn_fw_object *right = b;
    if (left->kind != right->kind)
        return left->kind < right->kind ? -1 : 1;
    return left->table != right->table ? (int)left->table - (int)right->table
                                       : strcmp(left->name, right->name);
}

struct sdn_fw_object *sdn_fw_objects_find(const struct sdn_fw_objects *objects,
                                          const struct sdn_fw_object *key, size_t guess)
{
    if (guess < objects->count && by_key(&objects->items[guess], key) == 0)
        return &objects->items[guess];
    return objects->count > 0 ? bsearch(key, objects->items, objects->count, sizeof *key, by_key) : NULL;
}

static void sort_unique(struct sdn_fw_objects *objects)
{
    size_t count = 0;
    if (objects->count > 0)
        qsort(objects->items, objects->count, sizeof *objects->items, by_key);
    for (size_t i = 0; i < objects->count; i++)
        if (count == 0 || by_key(&objects->items[count - 1], &objects->items[i]) != 0)
            objects->items[count++] = objects->items[i];
    objects->count = count;
}

static void write_element(const char *verb, const char *table, const struct sdn_fw_object *object,
                          const char *value, struct atl_buf *out)
{
    const char *key = strchr(object->name, ' ') + 1;
    const bool is_plain = atl_text_begins(object->name, "host ") ||
                          atl_text_begins(object->name, "owners ") || atl_text_begins(object->name, "nodes");
    const char *quote = is_plain ? "" : "\"";
    atl_buf_printf(out, "%s element %s %.*s{ %s%s%s%s%s }\n", verb, table, (int)(key - object->name),
                   object->name, quote, key, quote, value != NULL ? " : " : "", value ?: "");
}

static void write_removal(const char *table, const struct sdn_fw_object *object, struct atl_buf *out)
{
    if (object->kind == SDN_FW_ELEMENT)
        write_element("delete", table, object, NULL, out);
    else
        atl_buf_printf(out, "delete %s %s %s\n", object->kind == SDN_FW_CHAIN ? "chain" : "set", table,
                       object->name);
}

static void declare_set(const char *table, const char *name, struct atl_buf *out)
{
    atl_buf_printf(out, "add set %s %s { type ipv%c_addr; flags interval; }\n", table, name,
                   name[strlen(name) - 1]);
}

static void write_object(const char *table, const struct sdn_fw_object *object, bool exists,
                         struct atl_buf *out)
{
    if (exists && object->kind == SDN_FW_ELEMENT)
        write_removal(table, object, out);
    else if (exists)
        atl_buf_printf(out, "flush %s %s %s\n", object->kind == SDN_FW_CHAIN ? "chain" : "set", table,
                       object->name);
    if (object->kind == SDN_FW_ELEMENT) {
        write_element("add", table, object, object->content, out);
    } else if (object->kind == SDN_FW_CHAIN) {
        atl_buf_printf(out, "table %s {\nchain %s {\n%s}\n}\n", table, object->name, object->content);
    } else {
        if (!exists)
            declare_set(table, object->name, out);
        if (object->content[0] != '\0')
            atl_buf_printf(out, "add element %s %s %s\n", table, object->name, object->content);
    }
}

static void keep_copy(struct sdn_fw_objects *result, struct sdn_fw_object object, struct atl_arena *arena)
{
    object.name = atl_arena_strdup(arena, object.name);
    object.uses = atl_arena_copy_text(arena, object.uses);
    sdn_fw_objects_add(result, &object, arena);
}

/* A chain that stays needs its sets, even if no other chain wants them. */
static void keep_sets_of(const struct sdn_fw_object *chain, const struct sdn_fw_objects *wanted,
                         const struct sdn_fw_objects *loaded, struct sdn_fw_objects *result,
                         struct atl_arena *arena)
{
    for (const char *const *name = sdn_list_split(chain->uses, arena); *name != NULL; name++) {
        const struct sdn_fw_object key = {.kind = SDN_FW_NAMED_SET, .table = chain->table, .name = *name};
        const struct sdn_fw_object *set = sdn_fw_objects_find(loaded, &key, 0);
        if (set != NULL && sdn_fw_objects_find(wanted, &key, 0) == NULL)
            keep_copy(result, *set, arena);
    }
}

/* Returns the wanted objects, but with the last good chains in place of the faulty ones. */
static struct sdn_fw_objects merge_objects(const struct sdn_fw_objects *wanted,
                                           const struct sdn_fw_objects *loaded, struct atl_arena *arena)
{
    struct sdn_fw_objects result = {.items = atl_arena_array(arena, struct sdn_fw_object, wanted->count + 1),
                                    .capacity = wanted->count + 1};
    for (size_t i = 0; i < wanted->count; i++) {
        const struct sdn_fw_object *object = &wanted->items[i];
        const struct sdn_fw_object *old = object->keeps_old ? sdn_fw_objects_find(loaded, object, i) : NULL;
        const bool stays = old != NULL && !old->keeps_old;
        if (stays)
            keep_sets_of(old, wanted, loaded, &result, arena);
        keep_copy(&result, stays ? *old : *object, arena);
    }
    if (result.count > wanted->count)
        sort_unique(&result);
    return result;
}

static void write_additions(const struct sdn_fw_objects *result, const struct sdn_fw_objects *loaded,
                            struct atl_buf *commands)
{
    for (uint32_t parts = sdn_fw_objects_parts(result) & ~sdn_fw_objects_parts(loaded); parts != 0;
         parts &= parts - 1)
        write_part(__builtin_ctz(parts), commands);
    for (size_t i = 0; i < result->count; i++) {
        const struct sdn_fw_object *object = &result->items[i];
        const struct sdn_fw_object *old = sdn_fw_objects_find(loaded, object, i);
        for (uint32_t parts = object->parts; parts != 0 && object->content != NULL; parts &= parts - 1) {
            const bool exists = old != NULL && (old->parts >> __builtin_ctz(parts) & 1) != 0;
            if (!exists || old->hash != object->hash)
                write_object(sdn_fw_table_name(object->table, parts), object, exists, commands);
        }
    }
}

static void write_removals(const struct sdn_fw_objects *result, const struct sdn_fw_objects *loaded,
                           struct atl_buf *commands)
{
    const uint32_t staying = sdn_fw_objects_parts(result);
    for (size_t i = loaded->count; i > 0; i--) {
        const struct sdn_fw_object *old = &loaded->items[i - 1];
        const struct sdn_fw_object *object = sdn_fw_objects_find(result, old, i - 1);
        for (uint32_t parts = old->parts & staying & ~(object != NULL ? object->parts : 0); parts != 0;
             parts &= parts - 1)
            write_removal(sdn_fw_table_name(old->table, parts), old, commands);
    }
    for (uint32_t parts = sdn_fw_objects_parts(loaded) & ~staying; parts != 0; parts &= parts - 1)
        atl_buf_printf(commands, "delete table %s\n", sdn_fw_table_name(SDN_FW_BRIDGE, parts));
}

struct sdn_fw_objects sdn_fw_objects_plan(struct sdn_fw_objects *wanted, const struct sdn_fw_objects *loaded,
                                          struct atl_buf *commands, struct atl_arena *arena)
{
    static const struct sdn_fw_objects nothing;
    if (loaded == NULL) {
        atl_buf_printf(commands, "%s%s", sdn_fw_removal, frame);
        loaded = &nothing;
    }
    sort_unique(wanted);
    struct sdn_fw_objects result = merge_objects(wanted, loaded, arena);
    sdn_fw_objects_place(&result, loaded);
    write_additions(&result, loaded, commands);
    write_removals(&result, loaded, commands);
    for (size_t i = 0; i < result.count; i++)
        result.items[i].content = NULL;
    return result;
}

static bool differs_only_in_rules(const struct sdn_fw_object *object, const struct sdn_fw_object *old)
{
    if (old == NULL || old->keeps_old || object->keeps_old)
        return false;
    return old->hash == object->hash ||
           (object->uses != NULL && old->uses != NULL && strcmp(object->uses, old->uses) == 0);
}

/* For any other form, libnftables first reads all chains of the node. For this one, it knows no sets. */
bool sdn_fw_objects_plan_rules(const struct sdn_fw_objects *changed, struct sdn_fw_objects *loaded,
                               struct atl_buf *commands)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < changed->count; i++)
        if (!differs_only_in_rules(&changed->items[i], sdn_fw_objects_find(loaded, &changed->items[i], 0)))
            return false;
    for (size_t i = 0; i < changed->count; i++) {
        const struct sdn_fw_object *chain = &changed->items[i];
        struct sdn_fw_object *old = sdn_fw_objects_find(loaded, chain, 0);
        atl_assert(old != NULL);
        if (old->hash == chain->hash)
            continue;
        const char *table = sdn_fw_table_name(old->table, old->parts);
        const struct atl_list sets = atl_list_from_text(chain->uses, &arena);
        for (size_t k = 0; k < sets.count; k++)
            declare_set(table, sets.items[k], commands);
        atl_buf_printf(commands, "flush chain %s %s\nadd chain %s %s {\n%s}\n", table, chain->name, table,
                       chain->name, chain->content);
        old->hash = chain->hash;
        old->size = chain->size;
    }
    return true;
}
