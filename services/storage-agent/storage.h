/*
 * Declarations shared by the shell of storage-agent.
 *
 * A request becomes a job: the loop's thread runs the checks that need the tree, a pool thread does the
 * blocking work (storage_job.act), and the loop's thread replies.
 */
#ifndef STORAGE_H
#define STORAGE_H

#include "atoll/storage/v1/storage.atl.h"
#include "atoll/storage/v1/upload.atl.h"
#include "atoll/storage/v1/volume.atl.h"
#include "core/uses.h"
#include "drivers/driver.h"
#include "io/pool.h"
#include "pure/base/map.h"
#include "service/cluster.h"
#include "service/service.h"
#include "task/task.h"
#include "tree/authorizer.h"
#include "tree/cache.h"
#include "tree/edit.h"

struct storage_uploads;
struct storage_copies;
struct storage_pusher;
struct storage_sweeper;
struct storage_lister;
struct storage_bin_keeper;
struct storage_claim;
struct storage_ceph_keeper;

struct storage_agent {
    struct atl_program *program;
    const char *node;
    struct atl_loop *loop;
    struct atl_bus *bus;
    struct atl_tree_cache *tree_cache; /* storage.cfg, nodes/, user.cfg, .state/key/ */
    struct atl_authorizer *authorizer;
    struct atl_cluster *cluster;
    struct atl_tasks *tasks;
    struct atl_pool *pool;          /* for requests */
    struct atl_pool *copy_pool;     /* for imports, which take long */
    struct atl_pool *move_pool;     /* for volumes to and from other nodes */
    struct atl_pool *clone_pool;    /* for copies of volumes, drafts and rollbacks */
    struct atl_pool *snapshot_pool; /* for snapshots while a guest stands still */
    struct atl_pool *backup_pool;   /* for requests that wait for a backup server, and for pruning */
    struct atl_pool *fetch_pool;    /* for requests that wait for a web server or a registry */
    struct atl_forwarder *ceph;     /* runs ceph-agent */
    struct storage_ceph_keeper *ceph_keeper;
    struct storage_uploads *uploads;
    struct storage_copies *copies;
    struct storage_pusher *pusher;
    struct storage_sweeper *sweeper;
    struct storage_lister *lister;
    struct storage_bin_keeper *bin_keeper;
    struct {
        struct atl_map by_volid; /* "": the backup has no name */
        struct atl_arena arena;
    } saved_names; /* of guests, as their backups have them; see backup/rpc_inventory.c */
    struct atl_edits *edits;
    struct atl_timer *tidy_timer;
    struct atl_timer *scrub_timer;
    bool is_tidying;
    struct {
        unsigned int creations; /* of storages, which have secrets before they are in storage.cfg */
        unsigned int rounds;    /* that are due */
        bool is_busy;
    } secrets;           /* see worker/secrets.c */
    unsigned int checks; /* running cluster checks */
    bool swept;          /* the sweep for leftovers was started */
};

struct storage_job {
    struct atl_pool_job pool_job; /* must be the first member */
    struct storage_agent *agent;
    struct atl_arena arena;
    struct atl_request *request;   /* NULL for an internal job */
    const ProtobufCMessage *input; /* lives with the request */
    struct storage_config config;  /* snapshot from the creation of the job */
    const struct storage_definition *storage;
    const struct storage_driver *driver; /* the driver of `storage` */
    struct storage_volume volume;
    void (*act)(struct storage_job *job);    /* in a thread: fills output, or code and err */
    void (*finish)(struct storage_job *job); /* in the loop, instead of storage_job_end(); may be NULL */
    void *extra;                             /* lives in the arena */
    const char *credential_path;             /* an edit of storage.cfg changes this file too; may be NULL */
    const char *credential;                  /* its new text; NULL: it is deleted */
    struct storage_claim *claim;             /* see storage_claim_submit() */
    bool creates_storage;                    /* it counts in the agent's `secrets` */
    bool is_slow;                            /* runs in the backup pool */
    struct atl_pool *pool;                   /* runs there instead; may be NULL */
    enum atl_code code;
    struct atl_error err;
    struct atl_errors errors;
    ProtobufCMessage *output; /* lives in the arena */
};

/*
 * Creates a job and reads the configuration into its arena. Fails the request and returns NULL if the
 * configuration is unreadable or `node` (may be NULL) is another node.
 */
struct storage_job *storage_job_new(struct storage_agent *agent, struct atl_request *request,
                                    const ProtobufCMessage *input, const char *node);
/* Answers with the error and frees the job. */
void storage_job_fail(struct storage_job *job);
/* Replies with the output, or with the error if job->code is set, and frees the job. */
void storage_job_end(struct storage_job *job);
/* Submits the job to the pool. If the queue is full, the job finishes immediately with an error. */
void storage_job_submit(struct storage_job *job, void (*act)(struct storage_job *job));
/* Moves the job to the pool for long work if its storage must overwrite a large volume with zeros. */
void storage_job_expect_zeros(struct storage_job *job, uint64_t size_bytes);
void storage_job_free(struct storage_job *job);

/* worker/secrets.c: storage-worker soon forgets the secrets of the storages that no longer exist. */
void storage_secrets_request_sweep(struct storage_agent *agent);
/* Runs a round of that sweep if one is due. */
void storage_secrets_continue_sweep(struct storage_agent *agent);

/* Finds a storage that this node can use for the content type. Errors: see storage_check_usable(). */
enum atl_code storage_job_storage(struct storage_job *job, const char *id, enum storage_content content);

/* Parses a volume given as STORAGE:NAME, or as NAME when `storage` is given, and finds its storage. */
enum atl_code storage_job_volume(struct storage_job *job, const char *storage, const char *volume,
                                 const char *field);

/* Creates a job for the volume of a guest. Fails the request and returns NULL for any other id. */
struct storage_job *storage_job_of_disk(struct storage_agent *agent, struct atl_request *request,
                                        const ProtobufCMessage *input, const char *volid);
/* Inspects the volume and makes its VolumeInfo the output of the job. Blocks. */
void storage_job_describe(struct storage_job *job, const struct storage_volume *volume, bool container);

/* Reads the current configuration. Errors: ATL_E_UNAVAILABLE the tree cache is not ready. */
enum atl_code storage_read_config(const struct storage_agent *agent, struct atl_arena *arena,
                                  struct storage_config *ret_config, struct atl_error *err);

/* Reads the guests of all nodes. If `word` is set, it may skip files that do not contain it. */
void storage_read_uses(const struct storage_agent *agent, const char *word, struct storage_uses *uses);

/* storage_uses_find() for the job's volume on this node. The result lives with the job. */
const struct storage_use *storage_job_find_use(struct storage_job *job, bool with_owner);
/* Sets the job's error: ATL_E_STATE, that guest uses the volume. */
void storage_job_in_use(struct storage_job *job, const struct storage_use *use);

/*
 * In addition to access to the storage, a guest's disk or backup requires a privilege on that guest, or
 * Datastore.Allocate. Errors: ATL_E_DENIED.
 */
enum atl_code storage_job_may_see(struct storage_job *job, const struct storage_volume *volume,
                                  struct atl_error *err);
/* True if the caller has Datastore.Allocate on the storage. */
bool storage_job_may_allocate(struct storage_job *job, const char *storage);

/* Adds the warnings about storage.cfg to the answer, if the caller may see all storages. */
void storage_job_warn(struct storage_job *job);
/*
 * Warns if entries of the bin have volumes on a storage of this node; NULL stands for all nodes. The warning
 * also accompanies a refusal and a preview.
 */
void storage_job_warn_of_bin(struct storage_job *job, const char *storage, const char *node);

/* Returns the sorted ids of all containers, as a copy that threads can search with storage_id_in(). */
const uint32_t *storage_container_ids(const struct storage_agent *agent, struct atl_arena *arena,
                                      size_t *ret_count);
bool storage_id_in(const uint32_t *ids, size_t count, uint32_t vmid);

/* Returns this node's address in the directory, or the loopback address on a standalone node. */
const char *storage_address(const struct storage_agent *agent);

/* Methods: rpc_node.c serves the service Storage, rpc_volume.c the service Volumes. */
void storage_serve_snippets(struct storage_agent *agent); /* rpc_snippet.c */
void storage_serve_path(struct storage_agent *agent);     /* rpc_path.c */
void storage_serve_about(struct storage_agent *agent);    /* rpc_about.c */
void storage_serve_scans(struct storage_agent *agent);    /* content/rpc_scan.c */
void storage_serve_storage(struct storage_agent *agent);
void storage_serve_locks(struct storage_agent *agent); /* worker/rpc_lock.c */
void storage_serve_volumes(struct storage_agent *agent);
void storage_serve_conversions(struct storage_agent *agent); /* transfer/rpc_conversions.c */
void storage_serve_backups(struct storage_agent *agent);     /* backup/rpc_places.c */
void storage_serve_check(struct storage_agent *agent);       /* rpc_check.c */

void storage_rpc_list(struct storage_agent *agent, struct atl_request *request,
                      const Atoll__Storage__V1__ListRequest *list);
void storage_rpc_create(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__CreateRequest *create);
void storage_rpc_get(struct storage_agent *agent, struct atl_request *request,
                     const Atoll__Storage__V1__GetRequest *get);
void storage_rpc_update(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__UpdateRequest *update);
void storage_rpc_delete(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__DeleteRequest *in);
void storage_rpc_upload(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__UploadRequest *upload);
void storage_rpc_upload_open(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Storage__V1__UploadOpenRequest *params);
void storage_rpc_upload_cancel(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Storage__V1__UploadCancelRequest *params);
void storage_rpc_import(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__ImportRequest *params);
enum atl_code storage_rpc_import_wait(struct storage_agent *agent, struct atl_request *request,
                                      const Atoll__Storage__V1__ImportWaitRequest *wait,
                                      struct atl_error *err);
void storage_rpc_alloc(struct storage_agent *agent, struct atl_request *request,
                       const Atoll__Storage__V1__AllocRequest *params);
void storage_rpc_receive(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Storage__V1__ReceiveRequest *params);
void storage_rpc_send(struct atl_request *request, const ProtobufCMessage *input, void *user);
void storage_rpc_import_cancel(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Storage__V1__ImportCancelRequest *cancel);
void storage_rpc_stop_imports(struct storage_agent *agent, struct atl_request *request,
                              const Atoll__Storage__V1__StopImportsRequest *stop);
void storage_rpc_snapshot(struct storage_agent *agent, struct atl_request *request,
                          const Atoll__Storage__V1__SnapshotRequest *in);
void storage_rpc_find_snapshot(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Storage__V1__SnapshotRequest *in);
void storage_rpc_rollback(struct storage_agent *agent, struct atl_request *request,
                          const Atoll__Storage__V1__SnapshotRequest *in);
void storage_rpc_delete_snapshot(struct storage_agent *agent, struct atl_request *request,
                                 const Atoll__Storage__V1__SnapshotRequest *in);
void storage_rpc_publish(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Storage__V1__PublishRequest *params);
void storage_rpc_copy(struct storage_agent *agent, struct atl_request *request,
                      const Atoll__Storage__V1__CopyVolumeRequest *params);
void storage_rpc_template(struct storage_agent *agent, struct atl_request *request,
                          const Atoll__Storage__V1__PathRequest *params);
void storage_rpc_link(struct storage_agent *agent, struct atl_request *request,
                      const Atoll__Storage__V1__LinkRequest *params);
void storage_rpc_rename(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__RenameRequest *params);

/* Start and stop of the service (storage.c). */
enum atl_code storage_start(struct atl_program *program, void **ret_self, struct atl_error *err);
void storage_stop(void *self);

/* Uploads (rpc_upload.c). Errors: ATL_E_IO cannot create the socket. */
enum atl_code storage_uploads_new(struct storage_agent *agent, struct storage_uploads **ret_uploads,
                                  struct atl_error *err);
void storage_uploads_free(struct storage_uploads **uploads);

/* Copies (copy_job.c). */
struct storage_copies *storage_copies_new(struct storage_agent *agent);
void storage_copies_stop(
    struct storage_copies *copies); /* cancels all jobs; call it before freeing the pools */
void storage_copies_free(struct storage_copies **copies);

/* The status view (push.c). */
struct storage_pusher *storage_pusher_new(struct storage_agent *agent);
void storage_pusher_free(struct storage_pusher **pusher);
void storage_pusher_wake(struct storage_pusher *pusher); /* something changed: push soon */
void storage_pusher_task(struct storage_pusher *pusher, const struct atl_task_info *info);

/* The task types (task_volume.c). */
extern const struct atl_task_type storage_task_types[];
extern const size_t storage_task_type_count;

/* The storage that a worker acts on. */
struct storage_target {
    struct storage_config config;
    const struct storage_definition *storage;
    const struct storage_driver *driver;
};
enum atl_code storage_task_target(struct atl_task *task, const char *storage_cfg, const char *storage,
                                  struct atl_arena *arena, struct storage_target *ret_target,
                                  struct atl_error *err);

/* Compares the checksum of a file. Errors: ATL_E_INVALID it differs. */
enum atl_code storage_task_check_sum(struct atl_task *task, int fd, const char *algorithm_name,
                                     const char *checksum, struct atl_error *err);
/* Returns the number of hexadecimal digits in a sum of "md5", "sha256" and so on; 0 for another name. */
size_t storage_checksum_digits(const char *algorithm);
/* Rejects an image that refers to other files on the node, and a template that is not a tar archive. */
enum atl_code storage_check_received(int fd, const struct storage_volume *volume, struct atl_error *err);

/* Starts a task for the request's user. Errors: as atl_task_start(). */
enum atl_code storage_task_begin(struct storage_agent *agent, struct atl_request *request, const char *type,
                                 const char *id, const ProtobufCMessage *spec, char ret_upid[ATL_UPID_MAX],
                                 struct atl_error *err);
/* Starts a task and replies with its UPID or the error. */
void storage_task_reply(struct storage_agent *agent, struct atl_request *request, const char *type,
                        const char *id, const ProtobufCMessage *spec);

#endif
