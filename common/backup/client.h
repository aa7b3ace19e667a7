/*
 * A client for the REST API of a backup server.
 *
 * All functions block and are thread-safe. Errors of every call: UNAVAILABLE no connection, or the
 * certificate is not trusted; DEADLINE; UNAUTHENTICATED (401); DENIED (403); ABSENT (404); INVALID (400); IO
 * any other answer. The text has the server's message.
 */
#ifndef ATL_BACKUP_CLIENT_H
#define ATL_BACKUP_CLIENT_H

#include "backup/format/manifest.h"
#include "pure/base/arena.h"

struct atl_pbs_repository {
    const char *server;
    uint16_t port; /* 0: 8007 */
    const char *datastore;
    const char *ns;          /* NULL or "": the root namespace */
    const char *username;    /* USER@REALM, or a token USER@REALM!NAME */
    const char *password;    /* or the token's secret */
    const char *fingerprint; /* of the certificate; NULL: the host's certificate authorities decide */
    /* The limit for a whole REST call, and for silence in a session. 0: 30 s for calls, 10 minutes in
     * sessions. */
    int timeout_ms;
};

struct atl_pbs_client;
/* Copies the repository. Does not connect. Errors: INVALID. */
enum atl_code atl_pbs_client_new(const struct atl_pbs_repository *repository,
                                 struct atl_pbs_client **ret_client, struct atl_error *err);
void atl_pbs_client_free(struct atl_pbs_client *client); /* accepts NULL; close its sessions first */
void atl_pbs_client_free_ptr(struct atl_pbs_client **client);
#define ATL_PBS_CLIENT_AT_EXIT ATL_CLEANUP(atl_pbs_client_free_ptr)

/* Appends NAME=VALUE to a query, escaped, and with "&" if needed. Does nothing if `value` is NULL. */
void atl_pbs_query_add(struct atl_buf *query, const char *name, const char *value);
void atl_pbs_query_add_int(struct atl_buf *query, const char *name, int64_t value);

struct atl_pbs_call {
    const char *method;
    const char *path;           /* below /api2/json/, such as "version" */
    bool in_datastore;          /* the path is below admin/datastore/STORE/ instead */
    const char *query;          /* may be NULL; POST and PUT without `body` send it as a form */
    const struct atl_buf *body; /* may be NULL */
};
/* Any call. `ret_data` (may be NULL) returns the member "data", or NULL for null; release it with
 * json_object_put(). */
enum atl_code atl_pbs_client_call(struct atl_pbs_client *client, const struct atl_pbs_call *call,
                                  struct json_object **ret_data, struct atl_error *err);

struct atl_pbs_status {
    uint64_t total_bytes, used_bytes, available_bytes;
};
enum atl_code atl_pbs_get_status(struct atl_pbs_client *client, struct atl_pbs_status *ret_status,
                                 struct atl_error *err);

/* Lists the client's namespace and all below it, by their full names. The root is "". */
enum atl_code atl_pbs_list_namespaces(struct atl_pbs_client *client, struct atl_arena *arena,
                                      const char ***ret_names, size_t *ret_count, struct atl_error *err);
/* Creates the client's namespace and its parents, as far as they are missing. */
enum atl_code atl_pbs_ensure_namespace(struct atl_pbs_client *client, struct atl_error *err);

/* The functions below work in the client's namespace. Lists and their texts live in the arena. */
struct atl_pbs_snapshot_info {
    struct atl_pbs_snapshot snapshot;
    uint64_t size;
    bool finished; /* it has a manifest */
    bool is_protected;
    bool encrypted;             /* at least one file is */
    struct atl_pbs_file *files; /* without csum */
    size_t file_count;
    const char *owner, *comment, *fingerprint; /* may be NULL; comment is the first line of the notes */
    const char *identity;                      /* may be NULL; as the server has sent it */
    const char *verify_state, *verify_upid;    /* may be NULL; the state is "ok" or "failed" */
};
/* Newest first. `type` and `id` are filters and may be NULL. */
enum atl_code atl_pbs_list_snapshots(struct atl_pbs_client *client, const char *type, const char *id,
                                     struct atl_arena *arena, struct atl_pbs_snapshot_info **ret_snapshots,
                                     size_t *ret_count, struct atl_error *err);

enum atl_code atl_pbs_get_notes(struct atl_pbs_client *client, const struct atl_pbs_snapshot *snapshot,
                                struct atl_buf *notes, struct atl_error *err); /* appends */
enum atl_code atl_pbs_set_notes(struct atl_pbs_client *client, const struct atl_pbs_snapshot *snapshot,
                                const char *notes, struct atl_error *err);
enum atl_code atl_pbs_set_protected(struct atl_pbs_client *client, const struct atl_pbs_snapshot *snapshot,
                                    bool is_protected, struct atl_error *err);
enum atl_code atl_pbs_delete_snapshot(struct atl_pbs_client *client, const struct atl_pbs_snapshot *snapshot,
                                      struct atl_error *err);
/* Stores the text as client.log.blob, encrypted if `key` is not NULL. Keeps the last 16 MiB of a longer log.
 */
enum atl_code atl_pbs_upload_log(struct atl_pbs_client *client, const struct atl_pbs_snapshot *snapshot,
                                 const struct atl_pbs_key *key, const char *text, struct atl_error *err);

#endif
