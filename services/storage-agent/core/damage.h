/*
 * Finds damaged guests and their repairs (check.proto) in two rounds of queries. First, each node inspects
 * the volumes of its guests. Then all nodes search for the volumes of guests that lack a volume or a node.
 */
#ifndef STORAGE_CORE_DAMAGE_H
#define STORAGE_CORE_DAMAGE_H

#include "atoll/backup/v1/inventory.pb-c.h"
#include "atoll/cluster/v1/check.pb-c.h"
#include "atoll/guest/v1/repairs.pb-c.h"
#include "core/uses.h"
#include "pure/guest/ties.h"

constexpr int STORAGE_FINDINGS_MAX = 1000; /* further ones are only counted */
enum storage_round { STORAGE_ROUND_OWN, STORAGE_ROUND_SEARCH };

struct storage_damage;

/* nodes: the members of the cluster. uses is borrowed; all results live in its arena. */
struct storage_damage *storage_damage_new(const struct storage_uses *uses, const char *const *nodes,
                                          size_t node_count);

/* Notes which guests are HA resources, from the content of ha/resources.cfg. */
void storage_damage_read_ha(struct storage_damage *damage, const void *bytes, size_t size);

/* Notes what else keeps an HA resource on its node. Call it after storage_damage_read_ha(). */
void storage_damage_read_ties(struct storage_damage *damage, const struct storage_guest *guest,
                              const struct atl_ties *ties, const char *config);

/* Notes a guest's replicas, from the content of their record. */
void storage_damage_read_replicas(struct storage_damage *damage, const struct storage_guest *guest,
                                  const void *bytes, size_t size);

/* Builds the query for a node. Start the second round only after all replies of the first. */
Atoll__Cluster__V1__InspectRequest *storage_damage_build_query(const struct storage_damage *damage,
                                                               enum storage_round round, const char *node);

/* Copies the reply, which has one entry for each volume of the query. node is borrowed. */
void storage_damage_add_reply(struct storage_damage *damage, enum storage_round round, const char *node,
                              const Atoll__Cluster__V1__InspectReply *reply);

/* True if a guest has lost its node. Then storage_damage_add_backups() improves the advice. */
bool storage_damage_needs_backups(const struct storage_damage *damage);
/* Copies the newest good backup of each such guest, from the list of guests with their backups. */
void storage_damage_add_backups(struct storage_damage *damage,
                                const Atoll__Backup__V1__InventoryList *guests);

/* Copies the operations that a node has not settled yet. node is borrowed. */
void storage_damage_add_unfinished(struct storage_damage *damage, const char *node,
                                   const Atoll__Guest__V1__ListUnfinishedReply *list);

/* Copies the references that lead nowhere. Returns false if the report has no room for more. */
bool storage_damage_add_dangling(struct storage_damage *damage,
                                 const Atoll__Cluster__V1__ListDanglingReply *page);
/* Records that a node, or something on it, could not be checked. Both texts are copied. */
void storage_damage_unchecked(struct storage_damage *damage, const char *node, const char *reason);

/* The result. Call it once. */
Atoll__Cluster__V1__GuestCheckReply *storage_damage_finish(struct storage_damage *damage);

#endif
