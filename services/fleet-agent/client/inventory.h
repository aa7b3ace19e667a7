/* Reads the fleets with the state of their guests, and stores their changes. The functions block. */
#ifndef FLEET_CLIENT_INVENTORY_H
#define FLEET_CLIENT_INVENTORY_H

#include "atoll/cluster/v1/cluster.pb-c.h"
#include "client/api.h"
#include "pure/base/map.h"

constexpr int FLEET_SEAT_FILES = 64;

struct fleet_inventory {
    struct atl_oneshot *call;
    const struct atl_tree_cache *cache; /* only the leader has one, and only it reads the guests' files */
    struct atl_file file;               /* fleets.cfg */
    struct atl_objects fleets;
    struct atl_acl *acl;
    struct atl_revision acl_revision;
    const char *caller;
    struct atl_subject subject; /* of the caller */
    const Atoll__Cluster__V1__ListResourcesReply *resources;
    struct atl_map rows; /* the resources by "100", "node/n1" and "storage/n1/local" */
    size_t node_count;
};

/* --- inventory.c --- */

/* Set `call` and perhaps `cache` before. The first function reads only `file` and `fleets`. */
enum atl_code fleet_inventory_read_settings(struct fleet_inventory *inventory, struct atl_error *err);
enum atl_code fleet_inventory_read(struct fleet_inventory *inventory, struct atl_error *err);
/* Returns the settings in a section of `fleets`, or NULL if it is faulty. */
const Atoll__Fleet__V1__Fleet *fleet_settings_at(const struct fleet_inventory *inventory, size_t index);
/* Errors: ATL_E_ABSENT; ATL_E_STATE a file of the fleet is damaged. */
enum atl_code fleet_load(struct fleet_inventory *inventory, const char *name, struct fleet *fleet,
                         struct atl_error *err);
/* Reads the inventory, and loads one fleet. */
enum atl_code fleet_open(struct fleet_inventory *inventory, const char *name, struct fleet *fleet,
                         struct atl_error *err);
/* True if the caller has the privilege on the fleet. */
bool fleet_caller_may(struct fleet_inventory *inventory, const char *name, const char *privilege);

/* --- files.c --- */

const char *fleet_path(struct atl_arena *arena, const char *name, const char *file);
const char *fleet_member_path(struct atl_arena *arena, const char *name, uint32_t number);
/* These add to a transaction, which then fails if the file has changed since it was read. */
void fleet_txn_compare(struct atl_txn *txn, const char *path, struct atl_revision revision);
/* message NULL deletes the file. */
void fleet_txn_put(struct atl_txn *txn, const char *path, struct atl_revision revision,
                   const ProtobufCMessage *message);
void fleet_txn_put_settings(struct atl_txn *txn, const struct fleet_inventory *inventory);
void fleet_txn_put_head(struct atl_txn *txn, const struct fleet *fleet);
void fleet_txn_put_member(struct atl_txn *txn, const struct fleet *fleet, const struct fleet_member *member);
/* Commits one record. Errors: ATL_E_CONFLICT it has changed. */
enum atl_code fleet_store_member(struct atl_oneshot *call, const struct fleet *fleet,
                                 const struct fleet_member *member, struct atl_error *err);
/* Reads the record again. Errors: ATL_E_ABSENT the member is gone. */
enum atl_code fleet_reread_member(struct atl_oneshot *call, const char *name, struct fleet_member *member,
                                  struct atl_error *err);

/* --- define.c --- */

/*
 * Applies a request (ATL_POST or ATL_PUT) to `inventory->fleets`, checks the result, and adds the head to the
 * transaction. fleet_txn_put_settings() must follow. The parameter `from` names the source.
 */
enum atl_code fleet_define(struct fleet_inventory *inventory, struct atl_change *change, struct atl_txn *txn,
                           struct atl_error *err);
/* Answers a method that creates a fleet of this type, or changes one. */
enum atl_code fleet_answer_change(struct atl_oneshot *call, struct atl_change change, struct atl_error *err);
/* Answers a rollback. Errors: ATL_E_STATE there is no previous version, or its template is gone. */
enum atl_code fleet_answer_rollback(struct atl_oneshot *call, const char *name, struct atl_error *err);
/* Errors: ATL_E_DENIED the caller is neither the owner nor an administrator. */
enum atl_code fleet_require_owner(struct fleet_inventory *inventory, const Atoll__Fleet__V1__Fleet *settings,
                                  struct atl_error *err);
/* Errors: ATL_E_STATE a Kubernetes cluster manages the fleet. */
enum atl_code fleet_require_unmanaged(const Atoll__Fleet__V1__Fleet *settings, struct atl_error *err);
/* Ends a pause in the head. */
void fleet_resume(struct fleet *fleet);

/* --- follow.c --- */

/* In a task: reports until the fleet is settled or, with `is_deleted`, gone. Errors: ATL_E_STATE it has
 * paused or is blocked. */
enum atl_code fleet_follow(struct atl_oneshot *call, const char *name, bool is_deleted,
                           struct atl_error *err);
/* The work of a task whose id is the name of a fleet. */
atl_oneshot_fn fleet_follow_task;

/* --- preview.c --- */

/* Answers with the members that are marked as changed. Errors: ATL_E_UNKNOWN. */
enum atl_code fleet_answer_preview(struct atl_oneshot *call, const struct fleet *fleets, size_t count,
                                   struct atl_error *err);

/* --- room.c --- */

/* Errors: ATL_E_INVALID so many members, or their update, can never fit into the limits of their pool. */
enum atl_code fleet_check_room(const struct fleet_inventory *inventory, const struct fleet *fleet,
                               uint32_t members, struct atl_error *err);

#endif
