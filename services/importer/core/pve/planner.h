/* The state of a plan, and the functions that its parts share. Private to this folder. */
#ifndef IMPORTER_CORE_PVE_PLANNER_H
#define IMPORTER_CORE_PVE_PLANNER_H

#include "atoll/access/v1/factors.pb-c.h"
#include "core/import/document.h"
#include "core/pve/import.h"

enum importer_level {
    IMPORTER_ERROR,
    IMPORTER_WARNING,
    IMPORTER_CHANGE,
    IMPORTER_ADD,
    IMPORTER_KEEP,
    IMPORTER_SKIP,
    IMPORTER_LEVELS
};

/* This line tells an Atoll that reads an export that the rules filter without the switch of the cluster. */
#define IMPORTER_FILTERS_ALONE "# Atoll applies these rules without the switch of the cluster.\n"

enum importer_guest_fate {
    IMPORTER_GUEST_NEW,   /* this plan imports, updates or moves it */
    IMPORTER_GUEST_HERE,  /* an earlier import has brought it */
    IMPORTER_GUEST_TAKEN, /* another guest has its id */
    IMPORTER_GUEST_LEFT_OUT,
};

struct importer_guest {
    enum importer_guest_fate fate;
    const struct importer_source_file *file;
    struct config_guest_path old;
    const char *vmid;
    const char *node;
    const char *path;
    const char *label;    /* "VM 100 (web)" */
    const char *pool;     /* may be NULL */
    const char *rules;    /* may be NULL */
    const char *identity; /* that an exemption names; NULL: the store chooses one */
    bool loses_firewall;  /* its rules act on the source, but would not here */
    struct config_doc *doc;
    struct importer_volume *volumes;
    size_t volume_count;
    size_t volume_capacity;
};

struct importer_storage {
    struct config_entry *entry; /* of the source */
    struct config_entry *ours;  /* NULL: it is new */
    const char *id;             /* in this cluster */
    const char *location;       /* a hash; NULL: it is not imported, and `ours` only has its name */
    bool is_implicit;           /* the storage `local`, which storage.cfg need not name */
    bool has_disks;             /* of new guests */
};

struct importer_volume {
    struct config_entry *section;
    const char *key;
    const char *volid;                /* in this cluster */
    struct importer_storage *storage; /* NULL: the source does not define it */
    bool is_disk;                     /* not an ISO image or a snippet */
};

struct importer_import {
    struct importer_input in;
    struct atl_arena *arena;
    bool is_remote;
    struct config_holds holds;
    struct atl_map nodes;    /* the new name of each old one */
    struct atl_map bridges;  /* the new name of each old one */
    struct atl_map storages; /* by old id */
    struct atl_map guests;   /* by id */
    struct atl_map facts;
    struct atl_map uuids; /* the id of the VM that has each; filled at the first use */
    struct config_doc *our_storages;
    struct config_doc *vnets;
    struct config_doc *cpu_models;
    struct atl_list firewall_files;
    bool lacks_firewall; /* it is on in the source, and off here */
    struct importer_move *moves;
    size_t move_count;
    const char *store;

    /* What the next notes refer to. */
    const char *part;
    const char *path;
    uint32_t vmid;
    struct {
        Atoll__Import__V1__Entry **items;
        size_t count;
        size_t capacity;
    } notes[IMPORTER_LEVELS];
};

/* --- report.c --- */

/* Makes a file of the source the subject of the next notes. `path` may be NULL. */
void importer_focus(struct importer_import *import, const char *path);
/* Adds a note to the report. Never pass a secret. */
ATL_PRINTF(4, 5)
void importer_note(struct importer_import *import, enum importer_level level, uint32_t line,
                   const char *format, ...);
/* Returns a list that adds its warnings to the report. */
struct atl_warnings importer_warnings(struct importer_import *import);

/* --- planner.c --- */

const char *importer_part_of(const char *path);
bool importer_skips(const struct importer_import *import, const char *part);
/*
 * Returns a file of the source, marks it as handled, and makes it the subject of the next notes. Returns NULL
 * if it is missing or already handled, or if the request skips its part.
 */
const struct importer_source_file *importer_take(struct importer_import *import, const char *path);
/* Like importer_take(), for the next file from *at on that matches the shell pattern. */
const struct importer_source_file *importer_take_next(struct importer_import *import, const char *pattern,
                                                      size_t *at);
/* Parses a file and reports its faults. Returns NULL if `file` is NULL or not text. */
struct config_doc *importer_read(struct importer_import *import, const struct importer_source_file *file);
/* Parses a file of the source without a report. A missing one gives an empty document. */
struct config_doc *importer_peek(const struct importer_import *import, const char *path);
/* Returns the text of a file, or "" if `file` is NULL or not text. */
char *importer_text(struct importer_import *import, const struct importer_source_file *file);
/* True if the tree has these bytes at that path. */
bool importer_has(const struct importer_import *import, const char *path, const void *bytes, size_t size);
/* Writes a file, or deletes it if `bytes` is NULL. Reports a refusal of the tree as an error. */
void importer_put(struct importer_import *import, const char *path, const void *bytes, size_t size);
void importer_put_text(struct importer_import *import, const char *path, const char *text);
/* Writes the document if it is changed. */
void importer_put_doc(struct importer_import *import, const struct config_doc *doc);
const char *importer_node(struct importer_import *import, const char *old);
/*
 * Returns the sorted names that a node has of one kind, and caches them. If the node does not answer, it
 * returns NULL and reports that once.
 */
const struct atl_list *importer_pve_fact(struct importer_import *import, struct importer_fact_query query);

/* --- merge.c --- */

/* Adapts an entry of the source. Returns why it must be left out, or NULL. */
typedef const char *importer_adapt_fn(struct importer_import *import, struct config_entry *entry);
/* Renames the nodes and storages in the entry, and replaces old settings. */
void importer_map_names(struct importer_import *import, struct config_entry *entry);
/* Adds the entry unless `ours` has its id. Returns true if it did. */
bool importer_merge_entry(struct importer_import *import, struct config_doc *ours,
                          struct config_entry *entry);
/* Merges all entries of `theirs` into `ours`. `theirs` and `adapt` may be NULL. */
void importer_merge_doc(struct importer_import *import, struct config_doc *ours,
                        const struct config_doc *theirs, importer_adapt_fn *adapt);
/* Merges and writes one file. Returns true if it has changed. */
bool importer_merge(struct importer_import *import, const char *path, importer_adapt_fn *adapt);
/* Adds the settings that `ours` lacks. Returns true if there were any. */
bool importer_merge_keys(struct importer_import *import, struct config_entry *ours,
                         const struct config_entry *theirs);
/* Copies a whole file unless the path exists. */
void importer_copy(struct importer_import *import, const struct importer_source_file *file, const char *path);

/* --- the parts, in their order --- */

void importer_name_storages(struct importer_import *import);
const char *importer_storage_id(const struct importer_import *import, const char *old);
/* Returns the volume id with the storage's new name. */
const char *importer_volid(const struct importer_import *import, const char *old);
void importer_find_guests(struct importer_import *import);
/* Returns the guest's new file. A guest that returns from an export keeps its identity. */
char *importer_guest_text(const struct importer_import *import, const struct importer_guest *guest);
/*
 * Removes the pool, permissions and rules that a new guest would inherit from a guest's file with the same id
 * that was removed from /etc/pve.
 */
void importer_end_claims(struct importer_import *import);
/* True if both settings have a UUID or a MAC address in common, or have none and the same name. */
bool importer_is_same_guest(const struct config_entry *theirs, const struct config_entry *ours);
/* True if the source's guest with this id is here after the changes. */
bool importer_has_guest(const struct importer_import *import, const char *vmid);
void importer_settings(struct importer_import *import);
void importer_sdn(struct importer_import *import);
void importer_firewall(struct importer_import *import);
void importer_adapt_guest(struct importer_import *import, struct importer_guest *guest);
/* Records the exemptions that keep the VLANs of the new guests working; see pure/config/exemptions.h. */
void importer_exempt_guests(struct importer_import *import);
void importer_plan_moves(struct importer_import *import);
void importer_storages(struct importer_import *import);
void importer_guests(struct importer_import *import);
void importer_accounts(struct importer_import *import);
void importer_ha(struct importer_import *import);
void importer_jobs(struct importer_import *import);
void importer_other_files(struct importer_import *import);

/* cron.c: converts vzdump.cron into entries of jobs.cfg. */
struct config_doc *importer_read_cron(struct importer_import *import,
                                      const struct importer_source_file *file);

/*
 * export_guest.c: converts the file, and appends to `warnings` in the arena of `storages`. With
 * `is_filtered`, the firewall filters the interfaces that have no switch.
 */
void importer_export_guest(struct config_doc *doc, const struct config_doc *storages, bool is_filtered,
                           struct atl_list *warnings);

/* Warns if another VM has the guest's UUID. */
void importer_check_uuid(struct importer_import *import, const struct importer_guest *guest,
                         bool is_restored);
/* These return the nearest name in the list, which may be the given one. */
const char *importer_nearest_machine(const char *type, const struct atl_list *known, struct atl_arena *arena);
const char *importer_nearest_cpu(const char *model, const struct atl_list *known, struct atl_arena *arena);

/* second_factors.c: returns the factors in priv/tfa.cfg, by user. */
struct atl_map importer_read_factors(struct importer_import *import);
/* Adds the TOTP secrets of an old list of keys. `options` is the realm's setting tfa, or NULL. */
void importer_add_old_keys(struct importer_import *import, Atoll__Access__V1__StoredFactors *factors,
                           const char *keys, const char *options);

/* volumes.c: returns the part of a volume id that does not depend on the base of a linked clone. */
const char *importer_volume_key(const char *volid, struct atl_arena *arena);
/* True if the guest's new node lists the volume. */
bool importer_has_volume(struct importer_import *import, const struct importer_guest *guest,
                         const struct importer_volume *volume);
/* The same, also on a storage of the import if is_stored is set. */
bool importer_finds_volume(struct importer_import *import, const struct importer_guest *guest,
                           const struct importer_volume *volume, bool is_stored);

/* --- sharing.c --- */

bool importer_has_rule(const struct atl_acl *acl, const struct atl_rule *rule);
/*
 * Reports each pool, group and id through which the users of one cluster would get rights on what belongs to
 * the other. Each is an error unless the request has `share`. Call it before `ours` takes anything.
 */
void importer_check_sharing(struct importer_import *import, const struct atl_acl *ours,
                            const struct atl_acl *theirs);

#endif
