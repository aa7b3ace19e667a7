/*
 * A store on disk: namespaces, groups and snapshots in the layout of a Proxmox Backup Server datastore.
 *
 * Any number of processes may use one store; ../README.md explains the locks. All functions block. Errors:
 * ABSENT; CONFLICT it is in use; STATE it is protected or not empty; INVALID a damaged file; IO.
 */
#ifndef BACKUP_STORE_DATASTORE_H
#define BACKUP_STORE_DATASTORE_H

#include "atoll/datastore/v1/datastore.pb-c.h"
#include "backup/format/index.h"
#include "backup/format/manifest.h"
#include "store/data/chunks.h"
#include "store/data/files.h"

#define BACKUP_SESSIONS   ".atoll/sessions"
#define BACKUP_TRASH      ".atoll/trash"
#define BACKUP_BIN        ".atoll/bin" /* a folder for each entry of the bin; see ../work/bin.c */
#define BACKUP_GC_LOCK    ".atoll/gc.lock"
#define BACKUP_SWEEP_LOCK ".atoll/sweep.lock"
#define BACKUP_EDIT_LOCK  ".atoll/edit.lock"
#define BACKUP_BAD_TALLY  ".atoll/bad-tally" /* grows by one byte for each chunk that is marked bad */
#define BACKUP_GC_STATUS  "gc-status"        /* in .atoll */
#define BACKUP_S3_STATUS  "s3-status"        /* in .atoll of a store in a bucket: a packed Store */

/* A session that has just ended may hold its locks for a moment longer. */
constexpr int BACKUP_LOCK_WAIT_MS = 3000;
constexpr int BACKUP_NOTES_BYTES_MAX = 65536;

/* An embedded value. All zero may be passed to _done. */
struct backup_store {
    int fd;
    const struct backup_chunk_driver *driver; /* NULL: not open */
    void *chunks;
    const char *garbage_marker; /* borrowed; this file is created when chunks may have become unused */
};

/* A snapshot, or a group if the time is ignored. */
struct backup_ref {
    const char *ns; /* valid; "" is the root */
    struct atl_pbs_snapshot snapshot;
};

struct backup_refs {
    struct backup_ref *items;
    size_t count;
    size_t capacity;
};

struct backup_scope {
    const char *ns;
    unsigned int max_depth;
    const char *type; /* NULL: all */
    const char *id;   /* NULL: all */
};

/* Makes a store of an existing folder, and keeps what it holds. */
enum atl_code backup_store_create(const char *path, struct atl_error *err);
enum atl_code backup_store_init(struct backup_store *store, const char *path, struct atl_error *err);
void backup_store_done(struct backup_store *store);
#define BACKUP_STORE_AT_EXIT ATL_CLEANUP(backup_store_done)
void backup_store_note_garbage(const struct backup_store *store);

/* Returns what the last job has counted in the store's bucket, or NULL for a store in a folder. */
Atoll__Datastore__V1__Store *backup_store_read_bucket_status(const struct backup_store *store,
                                                             struct atl_arena *arena);

/* All zero for a bucket: it has no size, and used bytes alone would make it look full. */
struct backup_usage {
    uint64_t total_bytes, used_bytes, available_bytes;
};
enum atl_code backup_store_usage(const struct backup_store *store, struct backup_usage *ret_usage,
                                 struct atl_error *err);

/* Paths relative to the store. The caller frees them. `file` may be NULL. */
char *backup_namespace_path(const char *ns);
char *backup_group_path(const struct backup_ref *ref, const char *file);
char *backup_snapshot_path(const struct backup_ref *ref, const char *file);

/* --- namespaces --- */

enum atl_code backup_namespace_need(const struct backup_store *store, const char *ns, struct atl_error *err);
/* Lists scope->ns and the namespaces below it, parents first. */
enum atl_code backup_namespace_list(const struct backup_store *store, const struct backup_scope *scope,
                                    struct atl_arena *arena, struct atl_list *ret_names,
                                    struct atl_error *err);
enum atl_code backup_namespace_create(const struct backup_store *store, const char *ns,
                                      struct atl_error *err);
/* The namespace must be empty. */
enum atl_code backup_namespace_remove(const struct backup_store *store, const char *ns,
                                      struct atl_error *err);

/* --- groups --- */

enum atl_code backup_group_list(const struct backup_store *store, const struct backup_scope *scope,
                                struct atl_arena *arena, struct backup_refs *ret_groups,
                                struct atl_error *err);
/* Returns the file "owner" or "notes" of a group; "" if there is none. */
const char *backup_group_read(const struct backup_store *store, const struct backup_ref *group,
                              const char *file, struct atl_arena *arena);
enum atl_code backup_group_write(const struct backup_store *store, const struct backup_ref *group,
                                 const char *file, const char *text, struct atl_error *err);
/* Removes a group that has neither snapshots nor notes, unless a backup writes to it. */
void backup_group_tidy(const struct backup_store *store, const struct backup_ref *group);

struct backup_removed {
    uint64_t groups, snapshots, protected_snapshots;
};
/* Removes the snapshots that are not protected, and the group if none is left. Adds to `removed`. */
enum atl_code backup_group_remove(const struct backup_store *store, const struct backup_ref *group,
                                  struct backup_removed *removed, struct atl_error *err);

/* --- snapshots --- */

/* Newest first. Includes the unfinished snapshots that another server has left. */
enum atl_code backup_snapshot_list(const struct backup_store *store, const struct backup_ref *group,
                                   struct atl_arena *arena, struct backup_refs *ret_snapshots,
                                   struct atl_error *err);
bool backup_snapshot_is_finished(const struct backup_store *store, const struct backup_ref *ref);
bool backup_snapshot_is_protected(const struct backup_store *store, const struct backup_ref *ref);
/* Keeps the snapshot from being removed until ret_fd is closed. */
enum atl_code backup_snapshot_hold(const struct backup_store *store, const struct backup_ref *ref,
                                   int *ret_fd, struct atl_error *err);
/* Checks the name. Replaces the content of `bytes`. */
enum atl_code backup_snapshot_read(const struct backup_store *store, const struct backup_ref *ref,
                                   const char *name, struct atl_buf *bytes, struct atl_error *err);
enum atl_code backup_snapshot_read_manifest(const struct backup_store *store, const struct backup_ref *ref,
                                            struct atl_pbs_manifest *ret_manifest, struct atl_error *err);
/* Checks the bytes of a file against the manifest's entry. Fills ret_index if the file is an index. */
enum atl_code backup_file_check(const struct atl_pbs_file *file, const struct atl_buf *bytes,
                                struct atl_pbs_index *ret_index, struct atl_error *err);

/* The members that are not NULL or false apply. */
struct backup_snapshot_edit {
    const char *notes;
    const char *verify_state, *verify_upid;
    const struct atl_buf *log; /* EXISTS if the snapshot has one */
    bool protect, unprotect;
    bool unverify; /* removes the verification state */
};
enum atl_code backup_snapshot_edit(const struct backup_store *store, const struct backup_ref *ref,
                                   const struct backup_snapshot_edit *edit, struct atl_error *err);
enum atl_code backup_snapshot_remove(const struct backup_store *store, const struct backup_ref *ref,
                                     struct atl_error *err);

/* Moves the snapshot to this path of the store, with the checks and the locks of a removal. */
enum atl_code backup_snapshot_move_away(const struct backup_store *store, const struct backup_ref *ref,
                                        const char *target, struct atl_error *err);

/* Fills ret_name with a name that no other session or trash folder has. */
constexpr int BACKUP_UNIQUE_NAME_SIZE = ATL_PBS_DIGEST_TEXT_SIZE;
void backup_unique_name(char ret_name[BACKUP_UNIQUE_NAME_SIZE]);

#endif
