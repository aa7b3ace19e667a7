/* The process that serves one connection to the backup server. */
#ifndef BACKUP_STORE_SERVER_H
#define BACKUP_STORE_SERVER_H

#include "bus/bus.h"
#include "core/store/request.h"
#include "core/store/rights.h"
#include "pure/base/upid.h"
#include "store/data/writer.h"

struct backup_connection {
    const char *node, *run_dir, *state_dir;
    int fd;
    struct backup_link *link;
    struct backup_exchange *exchange; /* the current request of HTTP/1.1 */
    struct atl_loop *loop;            /* of the bus */
    struct atl_bus *bus;
};
void backup_connection_close_bus(struct backup_connection *connection);

/* Serves the client on `fd` until it leaves. Returns the exit code. */
int backup_serve(struct backup_connection *connection, int fd);

/* One request with its answer. */
struct backup_call {
    struct backup_request request;
    struct atl_buf body;
    struct atl_buf reply; /* empty: {"data":null} */
    bool is_binary;
    bool is_streamed; /* a part of the answer has been sent */
    struct atl_error error;
};
void backup_call_done(struct backup_call *call);
/* Takes `data` and answers {"data":DATA}. Returns ATL_OK. */
enum atl_code backup_call_reply(struct backup_call *call, struct json_object *data);
/* Puts the error or the default into `reply`. Returns the content type. */
const char *backup_call_seal(struct backup_call *call);
/* Sends the next bytes of a large answer, in HTTP/1.1. Returns false if the client has left. */
[[nodiscard]] bool backup_call_stream(struct backup_connection *connection, const void *bytes, size_t size);

/* The user of a call, and the store that it names. */
struct backup_access {
    struct backup_connection *connection;
    const Atoll__Datastore__V1__Admission *admission;
    const Atoll__Datastore__V1__AdmittedStore *admitted;
    struct backup_store store;
};

/* Calls backup-agent. The output lives in the arena of the request. */
enum atl_code backup_ask_agent(struct backup_connection *connection, const struct atl_rpc *rpc,
                               const ProtobufCMessage *input, struct backup_call *call,
                               const ProtobufCMessage **ret_output);
/* Calls a method of another service with the rights of the user. */
enum atl_code backup_access_call(const struct backup_access *access, const struct atl_rpc *rpc,
                                 const ProtobufCMessage *input, struct backup_call *call,
                                 const ProtobufCMessage **ret_output);
/* Checks the credentials and sets access->admission. These functions put their error into the call. */
enum atl_code backup_access_admit(struct backup_access *access, struct backup_call *call);
enum atl_code backup_access_open(struct backup_access *access, const char *store, struct backup_call *call);
/* Errors: STATE the store lies in a bucket, which only tasks change. */
enum atl_code backup_access_need_folder(const struct backup_access *access, struct backup_call *call);
/* Needs one of the bits of enum backup_right. */
enum atl_code backup_access_need(const struct backup_access *access, const char *ns, unsigned int any,
                                 struct backup_call *call);
/* True if the user has `right` on the namespace, or may write there and owns the group. */
bool backup_access_allows(const struct backup_access *access, const struct backup_ref *group,
                          enum backup_right right);
/* Reads ns, backup-type, backup-id and perhaps backup-time, and needs backup_access_allows(). */
enum atl_code backup_access_find(const struct backup_access *access, struct backup_call *call, bool with_time,
                                 enum backup_right right, struct backup_ref *ret_ref);
enum atl_code backup_call_read_ref(struct backup_call *call, bool with_time, struct backup_ref *ret_ref);
/* Adds the store and the user to the job, starts its task, and answers with the UPID. */
enum atl_code backup_access_start_job(const struct backup_access *access,
                                      Atoll__Datastore__V1__StartJobRequest *job, struct backup_call *call);

/*
 * A thread that breaks the connection when the account becomes invalid, or loses a right on the namespace of
 * the call. The access, with an open store, and the call are borrowed until the guard is freed.
 */
struct backup_guard;
#define BACKUP_GUARD_AT_EXIT ATL_CLEANUP(backup_guard_free)
enum atl_code backup_guard_start(const struct backup_access *access, struct backup_call *call,
                                 struct backup_guard **ret_guard);
void backup_guard_free(struct backup_guard **guard);

/* --- the REST API --- */

typedef enum atl_code backup_route_fn(struct backup_access *access, struct backup_call *call);

enum atl_code backup_rest_login(struct backup_connection *connection, struct backup_call *call);
/* `path` lies below /api2/json/. */
enum atl_code backup_rest_serve(struct backup_access *access, const char *path, struct backup_call *call);
backup_route_fn backup_rest_list_namespaces, backup_rest_create_namespace, backup_rest_delete_namespace,
    backup_rest_list_groups, backup_rest_delete_group, backup_rest_get_group_notes,
    backup_rest_set_group_notes, backup_rest_change_owner, backup_rest_prune;
backup_route_fn backup_rest_list_snapshots, backup_rest_delete_snapshot, backup_rest_list_files,
    backup_rest_get_notes, backup_rest_set_notes, backup_rest_get_protected, backup_rest_set_protected,
    backup_rest_download, backup_rest_download_decoded, backup_rest_upload_log;
backup_route_fn backup_rest_get_status, backup_rest_get_gc, backup_rest_list_usage, backup_rest_list_gc,
    backup_rest_list_syncs, backup_rest_list_settings, backup_rest_list_nodes, backup_rest_get_node_status,
    backup_rest_list_tasks;
backup_route_fn backup_rest_list_catalog, backup_rest_download_files;
backup_route_fn backup_rest_start_gc, backup_rest_start_verify, backup_rest_move_group,
    backup_rest_move_namespace;
enum atl_code backup_rest_download_index(struct backup_access *access, const char *name,
                                         struct backup_call *call);
/* `direction` is "pull" or "push". */
enum atl_code backup_rest_sync(struct backup_access *access, const char *direction, struct backup_call *call);

/* True for a task of a store that the user has started. Sys.Audit on the node shows all such tasks. */
bool backup_access_sees_task(const struct backup_access *access, const struct atl_upid *task);

void backup_json_text(struct json_object *object, const char *name, const char *text);
void backup_json_number(struct json_object *object, const char *name, int64_t number);
void backup_json_flag(struct json_object *object, const char *name, bool flag);
/* A new object with backup-type and backup-id. */
struct json_object *backup_json_group(const struct backup_ref *group);
/* Reads ns, backup-type and backup-id as filters, and lists the groups that the user may see. */
enum atl_code backup_rest_select_groups(struct backup_access *access, struct backup_call *call,
                                        struct backup_refs *ret_groups);

/* --- backup and reader sessions --- */

struct backup_session;

/* The work on one chunk, which runs on another thread. */
struct backup_chunk_job {
    struct atl_pbs_digest digest;
    size_t size;
};

/* The access and the call are borrowed until the session is freed. */
enum atl_code backup_session_open(struct backup_access *access, bool writes, struct backup_call *call,
                                  struct backup_session **ret_session);
void backup_session_free(struct backup_session *session);
bool backup_session_is_chunk_call(const struct backup_session *session, const struct backup_call *call);
/* A chunk call takes three steps. Only the second may run on another thread. */
enum atl_code backup_session_begin_chunk(struct backup_session *session, struct backup_call *call,
                                         struct backup_chunk_job *ret_job);
enum atl_code backup_session_move_chunk(struct backup_session *session, struct backup_call *call,
                                        const struct backup_chunk_job *job, struct backup_checker *checker);
void backup_session_end_chunk(struct backup_session *session, const struct backup_chunk_job *job);
/* Serves any other call. No chunk call may be running. */
enum atl_code backup_session_serve(struct backup_session *session, struct backup_call *call);

/* Serves the requests of an upgraded connection until the client leaves. */
void backup_link_serve_session(struct backup_link *link, struct backup_session *session);
/* A long request of a session calls it often, so that the client does not give up. */
void backup_link_keep_alive(struct backup_link *link);

#endif
