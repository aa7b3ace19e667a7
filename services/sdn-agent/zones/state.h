/* What the files of this folder share. */
#ifndef SDN_ZONES_STATE_H
#define SDN_ZONES_STATE_H

#include "atoll/sdn/v1/sdn.atl.h"
#include "atoll/sdn/v1/status.atl.h"
#include "core/zones/compile.h"
#include "drivers/nft_table.h"
#include "io/pool.h"
#include "sdn.h"
#include "zones/zones.h"

#define SDN_FILES_FOLDER   "sdn/"
#define SDN_RUNNING_FOLDER "sdn/running/"
#define SDN_VERSION_PATH   "sdn/.version"
#define SDN_LOCK_PATH      "sdn/.lock"
#define SDN_ENDS_FOLDER    ".state/sdn/ends/" /* a file for each node, with its sdn_wanted.ends */
#define SDN_KEYS_PATH      ".state/sdn/wireguard"

constexpr int SDN_WAITERS_MAX = 64;
constexpr int SDN_PROBES_MAX = 8;

/* A parsed configuration that never changes, so that another thread can read it. Only the loop counts. */
struct sdn_snapshot {
    struct atl_arena arena;
    struct sdn_config config;
    uint64_t version;
    unsigned int references;
};

/* One comparison of the node with the applied configuration. The worker thread owns it while it runs. */
struct sdn_pass {
    struct atl_pool_job job; /* must come first */
    struct sdn_zones *zones;
    struct sdn_snapshot *snapshot;
    struct atl_arena arena;
    struct sdn_node_facts facts;
    struct sdn_network kernel; /* before the changes */
    struct sdn_wanted wanted;  /* its problems include the failed changes */
    struct atl_buf steps;      /* the first changes, for the log */
    size_t step_count;
    struct sdn_pass *base; /* an earlier pass that lends its `kernel`, or NULL */
    bool is_settled;       /* it has read the kernel and changed nothing */
    bool awaits_keys;      /* the tree does not have the node's keys yet */
};

enum sdn_root_job_kind { SDN_ROUTING_JOB, SDN_SWITCH_JOB, SDN_ROOT_JOBS };

/* The last request of one kind to atoll-network-apply. */
struct sdn_root_job {
    struct sdn_zones *zones;
    struct sdn_apply_op *op; /* NULL: it has ended */
    uint64_t hash;           /* of the request */
    struct atl_error error;
    bool was_needed; /* false: the node has only asked for a clean-up, whose failure is harmless */
};

struct sdn_waiter {
    struct atl_request *request; /* NULL: the slot is free */
    uint64_t version;
};

struct sdn_zones {
    struct sdn *sdn;
    struct sdn_snapshot *pending; /* NULL: not read since the last change */
    struct sdn_snapshot *running;
    struct atl_pool *pool;
    struct atl_timer *timer;
    atl_ns due;                 /* of the timer */
    struct sdn_pass *current;   /* NULL: none runs */
    struct sdn_pass *last;      /* NULL: none has ended yet */
    struct sdn_pass *lender;    /* the base of `last` */
    struct sdn_snapshot *ruled; /* nftables has its rules; NULL: unknown */
    uint32_t rules_generation;  /* of nftables, when it got them */
    uint64_t spared_hash;       /* of the host's bridges in them */
    uint64_t problems_hash;     /* suppresses repeated warnings in the log */
    struct sdn_nft_table tunnel_rules;
    struct sdn_root_job jobs[SDN_ROOT_JOBS];
    struct sdn_waiter waiters[SDN_WAITERS_MAX];
    struct sdn_probe_op *probes[SDN_PROBES_MAX];
    bool is_outdated;       /* another pass must follow the current one */
    bool has_kernel_events; /* since the start of the last pass */
    bool is_closing;
};

/* --- files.c --- */

void sdn_files_follow(struct sdn_zones *zones);
/* Borrowed; increase `references` to keep it. */
struct sdn_snapshot *sdn_files_running(struct sdn_zones *zones);
void sdn_snapshot_release(struct sdn_snapshot **snapshot);
const char *sdn_file_path(const char *folder, enum sdn_config_file file, struct atl_arena *arena);
/* Makes the transaction depend on all files of the folder. */
void sdn_files_compare(const struct sdn_zones *zones, const char *folder, struct atl_txn *txn);
/* Makes it depend on one file, which may be missing. Returns that file or NULL. */
const struct atl_file *sdn_file_compare(const struct sdn_zones *zones, const char *path, struct atl_txn *txn);
/* Errors: ATL_E_LIMIT. */
enum atl_code sdn_file_put(const struct sdn_config *config, const char *folder, enum sdn_config_file file,
                           struct atl_txn *txn, struct atl_error *err);
/* Errors: ATL_E_STATE the token, which may be NULL, is not that of the lock. */
enum atl_code sdn_files_check_lock(const struct sdn_zones *zones, const char *token, struct atl_txn *txn,
                                   struct atl_error *err);
/* The nodes of the cluster, or this node alone; followed by NULL. */
const char *const *sdn_node_names(const struct sdn *sdn, struct atl_arena *arena);

/* --- access.c --- */

extern const char *const sdn_may_read[];
extern const char *const sdn_may_change[];
bool sdn_request_may(const struct sdn *sdn, struct atl_request *request, const char *path,
                     const char *const *any);
bool sdn_request_may_see_guest(const struct sdn *sdn, struct atl_request *request, uint32_t vmid);
const char *sdn_section_acl_path(const struct sdn_config *config, enum sdn_config_file file,
                                 const struct atl_section *section, struct atl_arena *arena);
/* Errors: ATL_E_DENIED; ATL_E_ABSENT, only for users who would see the vnet in any zone. */
enum atl_code sdn_require_on_vnet(struct sdn *sdn, struct atl_request *request, const char *vnet,
                                  const char *const *any, struct atl_error *err);
/* Errors: ATL_E_EXISTS the name is that of a link of this node, or of a bridge that guests use. */
enum atl_code sdn_check_vnet_name(struct sdn *sdn, struct atl_request *request, const char *name,
                                  const char *field, struct atl_error *err);
/*
 * Refuses a subnet of the changed configuration if its new gateway would take a network that this node uses.
 * Errors: ATL_E_INVALID; those of sdn_read_kernel().
 */
enum atl_code sdn_check_gateway(struct sdn *sdn, const struct sdn_config *changed, const char *id,
                                const char *field, struct atl_error *err);
/* Errors: ATL_E_STATE, which names the guests. */
enum atl_code sdn_check_vnet_unused(const struct sdn_guest_nics *nics, const char *vnet,
                                    struct atl_error *err);

/* --- pass.c --- */

/* Collects the facts of this node. The caller adds the kernel's network with sdn_read_kernel(). */
struct sdn_node_facts sdn_read_facts(const struct sdn *sdn, bool needs_guests, struct atl_arena *arena);
/* Errors: those of sdn_devices_read(). */
enum atl_code sdn_read_kernel(struct atl_arena *arena, struct sdn_network *ret_kernel, struct atl_error *err);
void sdn_pass_run(struct sdn_pass *pass);
/* Adds a problem of the whole node. */
void sdn_pass_report(struct sdn_pass *pass, bool is_error, const char *text);
void sdn_pass_free(struct sdn_pass **pass);

/* --- keys.c --- */

/* Adds the published keys to the facts. */
void sdn_keys_read(const struct sdn *sdn, struct sdn_node_facts *facts, struct atl_arena *arena);
/* Makes the keys that the node lacks, adds its keys to the facts of the pass, and publishes them. Errors:
 * ATL_E_IO. */
enum atl_code sdn_keys_provide(const struct sdn *sdn, struct sdn_pass *pass, struct atl_error *err);

/* --- follow.c --- */

void sdn_follow_start(struct sdn_zones *zones);
void sdn_follow_stop(struct sdn_zones *zones);

/* --- root_jobs.c --- */

/* Sends what has changed since the last call. With `retries`, it also repeats the requests that failed. */
void sdn_root_jobs_update(struct sdn_zones *zones, bool retries);
bool sdn_root_jobs_are_busy(const struct sdn_zones *zones);
void sdn_root_jobs_cancel(struct sdn_zones *zones);

/* --- waiters.c --- */

struct sdn_problems sdn_current_problems(const struct sdn_zones *zones, struct atl_arena *arena);
/* True if the node has done what it can for this version of the configuration. */
bool sdn_zones_have_version(const struct sdn_zones *zones, uint64_t version);
void sdn_waiters_answer(struct sdn_zones *zones);
void sdn_waiters_refuse(struct sdn_zones *zones);

/* --- the handlers --- */

void sdn_rpc_sync(struct sdn_zones *zones, struct atl_request *request,
                  const Atoll__Sdn__V1__SyncRequest *in);
enum atl_code sdn_rpc_probe(struct sdn_zones *zones, struct atl_request *request,
                            const Atoll__Sdn__V1__ProbeRequest *in, struct atl_error *err);
enum atl_code sdn_rpc_check(struct sdn_zones *zones, struct atl_request *request,
                            const Atoll__Sdn__V1__CheckRequest *in, struct atl_error *err);
enum atl_code sdn_rpc_dry_run(struct sdn_zones *zones, struct atl_request *request,
                              const Atoll__Sdn__V1__DryRunRequest *in, struct atl_error *err);
enum atl_code sdn_rpc_list_fabric_links(struct sdn_zones *zones, struct atl_request *request,
                                        const Atoll__Sdn__V1__FabricRequest *in, struct atl_error *err);
enum atl_code sdn_rpc_ask_fabric(struct sdn_zones *zones, struct atl_request *request,
                                 const Atoll__Sdn__V1__FabricRequest *in, struct atl_error *err);
atl_handler_fn sdn_rpc_ask_frr;
/* Answers the three lists of a WireGuard fabric. Errors: ATL_E_ABSENT the node is not in it; those of
 * sdn_read_kernel(). */
enum atl_code sdn_answer_for_wireguard(struct sdn *sdn, struct atl_request *request,
                                       const Atoll__Sdn__V1__Fabric *fabric, struct atl_error *err);
void sdn_probes_stop(struct sdn_zones *zones);
void sdn_serve_status(struct sdn_zones *zones);
/* Errors: ATL_E_ABSENT. */
enum atl_code sdn_find_zone_here(struct sdn *sdn, const char *name, const Atoll__Sdn__V1__Zone **ret_zone,
                                 struct atl_error *err);
/* Checks the pending files. Errors: ATL_E_STATE, whose text starts with `outcome`. */
enum atl_code sdn_check_files(struct sdn *sdn, const char *outcome, struct atl_arena *arena,
                              struct atl_error *err);
/* Returns a message of this table, whose only field is a list with these rows. */
ProtobufCMessage *sdn_make_list(const struct atl_message *table, void *rows, size_t count,
                                struct atl_arena *arena);
void sdn_serve_sections(struct sdn_zones *zones);
void sdn_serve_apply(struct sdn_zones *zones);

#endif
