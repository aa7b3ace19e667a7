/*
 * Plans an import, its confirmation and its cancellation, and makes an export. A plan changes a private copy
 * of the tree. The caller stores the changes in order. If it is interrupted, a new plan completes the work.
 */
#ifndef IMPORTER_CORE_PVE_IMPORT_H
#define IMPORTER_CORE_PVE_IMPORT_H

#include "atoll/start/v1/check.pb-c.h"
#include "core/import/holds.h"
#include "core/pve/source.h"
#include "pure/access/acl.h"
#include "pure/codec/codec.h"

#define IMPORTER_MOVE_NOTES ".state/import/"

enum importer_fact {
    IMPORTER_CPUS,
    IMPORTER_MACHINES,
    IMPORTER_BRIDGES,
    IMPORTER_STORES,
    IMPORTER_STORAGES, /* of the content type `of` */
    IMPORTER_VOLUMES,  /* on the storage `of` */
};

struct importer_fact_query {
    enum importer_fact fact;
    const char *node;
    const char *of;
};
/* Appends the names that a node has of the queried kind, such as its bridges. */
typedef enum atl_code importer_fact_fn(void *user, const struct importer_fact_query *query,
                                       struct atl_list *names, struct atl_error *err);

/* The input of a plan. Everything is borrowed until the plan is no longer used. */
struct importer_input {
    const Atoll__Import__V1__ImportRequest *request;
    struct importer_source *source;
    struct config_tree *tree;
    struct config_batch *changes; /* receives the changes of the tree */
    const char *node;             /* the node that runs the import */
    struct atl_list nodes;        /* of this cluster */
    uint8_t random[16];
    importer_fact_fn *list;
    void *user;
};

enum importer_move_way { IMPORTER_BY_SHARED_STORAGE, IMPORTER_BY_BACKUP, IMPORTER_ARRIVED };

/* The move of one guest from a running cluster. */
struct importer_move {
    enum importer_move_way way;
    const char *vmid;
    uint32_t number;  /* the same id */
    const char *kind; /* "qemu" or "lxc" */
    const char *source_node;
    const char *source_text; /* its file when the plan was made */
    const char *node;
    const char *path;
    const char *text;
    const char *rules; /* may be NULL, as may the next three */
    const char *pool;
    const char *storage;
    Atoll__Import__V1__MoveNote *note; /* of an interrupted move */
    struct atl_param *settings;        /* those that differ from the backup */
    size_t setting_count;
    const char *store; /* holds the move's backups until its end; may be NULL */
    const char *undo;  /* the commands that remove the marks of the move from the guest on the source */
    bool needs_lock;   /* wait until the guest is locked on the source */
};

struct importer_import;

struct importer_import *importer_plan(const struct importer_input *input, struct atl_arena *arena);
/* Returns the first finding that prevents the import, or NULL. */
const char *importer_first_error(const struct importer_import *import);
const struct importer_move *importer_moves(const struct importer_import *import, size_t *ret_count);
/* Returns the backup store for the moves, or NULL if they need none. */
const char *importer_store(const struct importer_import *import);

/* Reports the volumes that the nodes lack. It checks the new storages only after the changes are stored. */
void importer_check_volumes(struct importer_import *import, bool is_stored);
/* A guest that the plan brings, as its node gets it for the checks of a start. */
struct importer_start {
    const char *node;
    const struct importer_move *move; /* NULL: it comes from a copy */
    Atoll__Start__V1__GuestFile *file;
};
/* is_stored: as above. What the report already names as missing, or cannot find yet, counts as present. */
const struct importer_start *importer_list_starts(struct importer_import *import, bool is_stored,
                                                  size_t *ret_count);
/* A fault is an error for a guest that runs on the source, because its move would stop it for nothing. */
void importer_add_start_finding(struct importer_import *import, const Atoll__Start__V1__Finding *finding,
                                bool runs);
void importer_add_unchecked_starts(struct importer_import *import, const char *node, const char *cause);
/* Returns the firewall files of the source that the plan uses. */
const struct atl_list *importer_firewall_files(const struct importer_import *import);
void importer_add_firewall_fault(struct importer_import *import, const char *path, uint32_t line,
                                 const char *text);
Atoll__Import__V1__Report *importer_report(const struct importer_import *import, const char *upid);

/* Activates the imported objects that wait for the confirmation. Errors: see config_tree_apply(). */
enum atl_code importer_release(struct config_tree *tree, struct config_batch *changes, struct atl_error *err);
/* Removes the imported objects that wait for the confirmation. */
enum atl_code importer_cancel(struct config_tree *tree, struct config_batch *changes, struct atl_error *err);

/*
 * Adds the files of the tree to `files`, with the names and spellings of Proxmox VE. Call importer_release()
 * on the tree first. `warnings` gets what Proxmox VE cannot use, in the arena of `files`. Errors:
 * ATL_E_LIMIT.
 */
enum atl_code importer_export_files(const struct config_tree *tree, struct importer_source *files,
                                    struct atl_list *warnings, struct atl_error *err);

#endif
