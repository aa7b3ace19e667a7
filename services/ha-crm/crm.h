/*
 * The shell of ha-crm: builds the view for the core, sends the core's plan and answers requests.
 *
 * A round starts on each tick and after each relevant change, but only once the previous round's transactions
 * have finished and reached the tree cache. Every ha-crm continuously times all locks on its own clock, so a
 * new manager does not have to restart the wait.
 */
#ifndef CRM_H
#define CRM_H

#include "atoll/cluster/v1/cluster.pb-c.h"
#include "atoll/ha/v1/ha.atl.h"
#include "atoll/ha/v1/local.atl.h"
#include "atoll/ha/v1/state.pb-c.h"
#include "core/config.h"
#include "core/disks.h"
#include "ha/save.h"
#include "pure/guest/ties.h"
#include "service/cluster.h"
#include "service/service.h"
#include "tree/authorizer.h"
#include "tree/collection.h"
#include "tree/txn.h"

constexpr int CRM_CHANGE_TIME_MAX = 512;
constexpr int CRM_FENCERS_MAX = 128;
constexpr int CRM_FENCE_TESTS_MAX = 4;

/* When this process last saw a file change. */
struct crm_change_time {
    char *path;
    atl_ns at; /* CLOCK_BOOTTIME */
};

/* The load of nodes and guests, from /cluster/resources. */
struct crm_load {
    struct atl_arena arena;
    Atoll__Cluster__V1__ListResourcesReply *rows; /* NULL: none yet */
    struct atl_call *call;
    atl_ns requested_at;
};

/* Members and quorum, as reported by the local config-store. */
struct crm_members {
    char nodes[128][64];
    bool online[128];
    size_t count;
    bool quorate;
    bool witness;       /* the cluster has a witness */
    bool witness_votes; /* the witness currently votes */
    bool has_two_votes; /* see ha/votes.h */
    atl_ns reported_at; /* 0: never */
    struct atl_call *call;
    struct atl_timer *fast_poll; /* NULL: only the tick polls */
};

/* The unsent transactions of the last plan. They are sent one at a time. */
struct crm_send_op {
    struct atl_arena arena;
    Atoll__Ha__V1__ManagerPlan *plan;
    size_t next;
    bool busy;
    struct atl_revision revision; /* the tree cache must reach it before the next round */
};

/* The vnets that only some nodes have. The view decodes them again only after their files change. */
struct crm_vnets {
    struct atl_arena arena;
    struct atl_ties ties;               /* without the rules */
    struct atl_revision zones_revision; /* zero: the file does not exist */
    struct atl_revision vnets_revision;
};

struct crm {
    struct atl_program *program;
    const char *node;
    struct atl_loop *loop;
    struct atl_bus *bus;
    struct atl_tree_cache *tree_cache; /* ha/, .state/ha/, nodes/, datacenter.cfg, keys */
    struct atl_authorizer *authorizer;
    struct atl_cluster *cluster;
    struct atl_edits *edits;
    char *folder; /* STATE/ha-crm */
    uint64_t incarnation;
    struct crm_change_time change_times[CRM_CHANGE_TIME_MAX];
    size_t change_time_count;
    struct crm_members members;
    struct crm_load load;
    struct crm_vnets vnets;
    struct atl_ha_saver saver;
    struct crm_send_op send_op;
    struct atl_timer *tick;
    struct atl_timer *soon;
    uint32_t tick_ms; /* period of the tick timer */
    bool ending;
    char state[32];       /* state from the last plan */
    atl_ns balanced_at;   /* time of the last balancing advice, or of the program's start */
    atl_ns unbalanced_at; /* start of the current imbalance; 0: the last plan found none */
    uint64_t log_hash;    /* hash of the last round's decisions, so that none is logged twice */
    const char *agents;   /* the folder of the fence agents */
    struct crm_fencer *fencers[CRM_FENCERS_MAX];
    size_t fencer_count;
    struct crm_fence_call *fence_tests[CRM_FENCE_TESTS_MAX]; /* running tests that users requested */
};

/* Schedules a round within milliseconds. */
void crm_wake(struct crm *crm);

/* --- change_times.c: when files changed, on our own clock --- */
void crm_change_time_update(struct crm *crm, const char *path, bool absent);
/* Milliseconds since the file last changed; 0: not seen yet. */
uint64_t crm_change_time_age(const struct crm *crm, const char *path);

/* --- poll.c: members and load from the local config-store --- */
void crm_poll(struct crm *crm);
/* Starts or stops polling between the ticks. */
void crm_poll_set_fast(struct crm *crm, bool is_fast);
void crm_poll_done(struct crm *crm);
void crm_poll_load(struct crm *crm);
/* False while there are no resources and no balancing. The manager then ignores the guests. */
bool crm_has_work(const struct crm *crm);
bool crm_has_recent_load(const struct crm *crm);
/* Calls `answer` with recent load figures. Only the manager polls them, so other nodes fetch them first. */
void crm_with_load(struct crm *crm, struct atl_request *request, const ProtobufCMessage *input,
                   atl_handler_fn *answer);

/* --- balance.c --- */
/* Starts the planned migrations of guests that are not resources. */
void crm_move_unmanaged(struct crm *crm, const Atoll__Ha__V1__ManagerPlan *plan);

/* --- view.c --- */
/* Builds the core's input. It includes guests only on the manager; the election does not need them. */
Atoll__Ha__V1__ManagerView *crm_view(struct crm *crm, struct atl_arena *arena);
/* Builds the view as if this process were the manager, to predict the manager's decisions. */
Atoll__Ha__V1__ManagerView *crm_view_as_manager(struct crm *crm, struct atl_arena *arena);
/* Reads an HA configuration file from the tree cache. */
enum atl_code crm_read(const struct crm *crm, enum crm_file file, struct atl_arena *arena,
                       struct atl_objects *ret_config, struct atl_error *err);
/* Unpacks a file of .state/ha/; NULL if it is missing or invalid. */
ProtobufCMessage *crm_state(const struct crm *crm, const struct atl_message *table, const char *path,
                            struct atl_arena *arena);
/* The nodes of all guests, sorted by id for repeated lookups. */
struct crm_location {
    uint32_t vmid;
    const char *type; /* "vm", "ct" */
    const char *node;
};
struct crm_locations {
    struct atl_arena *arena;
    struct crm_location *location;
    size_t count;
    size_t capacity;
};
struct crm_locations crm_locations_read(const struct crm *crm, struct atl_arena *arena);
/* NULL: there is no such guest. */
const struct crm_location *crm_locations_find(const struct crm_locations *places, uint32_t vmid);
/* Returns the configuration of a sid such as "vm:100" on that node, or NULL. */
const struct atl_file *crm_guest_file(const struct crm *crm, const char *sid, const char *node,
                                      struct atl_arena *arena);
/* With uses_reports, a storage does not count on the nodes where it is inactive. */
struct crm_storages crm_read_storages(const struct crm *crm, bool uses_reports, struct atl_arena *arena);
/* Fills in guest->disks_on and guest->disk_node for a sid such as "vm:100". guest->node must be set. */
void crm_disks(const struct crm *crm, const struct crm_storages *storages, const char *sid,
               struct atl_arena *arena, Atoll__Ha__V1__GuestView *guest);
/* Says what a replicated guest lost in its last failover, or returns NULL. */
const char *crm_describe_failover(const struct crm *crm, const char *sid, struct atl_arena *arena);
/* Looks up one guest. Returns "vm" or "ct" and its node; NULL: no such guest. */
const char *crm_guest(const struct crm *crm, uint32_t vmid, struct atl_arena *arena, const char **ret_node);
Atoll__Ha__V1__Settings *crm_settings(const struct crm *crm, struct atl_arena *arena);
/* True if the local config-store has recently reported a quorum. */
bool crm_quorate(const struct crm *crm);

/* --- fence.c: fence devices --- */
struct crm_fence_result {
    int status;          /* the agent's exit status, or -1 */
    const char *message; /* its output without secrets; valid only during the callback */
};
typedef void crm_fence_result_fn(const struct crm_fence_result *result, void *user);
/* The enabled fence device of a node, or NULL. */
Atoll__Ha__V1__Fencing *crm_fence_usable(const struct atl_objects *config, const char *node);
/* Like crm_fence_usable(), with ha/fence.cfg from the tree cache. */
Atoll__Ha__V1__Fencing *crm_fence_device(const struct crm *crm, const char *node, struct atl_arena *arena);
/* The password of the node's fence device, or NULL. */
const char *crm_fence_password(const struct crm *crm, const char *node, struct atl_arena *arena);
/*
 * Runs the agent with the action "off" or "status". The loop calls fn once and then frees *ret_call. Errors:
 * ATL_E_ABSENT no such agent; ATL_E_IO.
 */
enum atl_code crm_fence_run(struct crm *crm, const Atoll__Ha__V1__Fencing *device, const char *action,
                            crm_fence_result_fn *fn, void *user, struct crm_fence_call **ret_call,
                            struct atl_error *err);
/* Translates the result of a status query to "on", "off" or "unknown". */
const char *crm_fence_power(const struct crm_fence_result *result);
/* Starts the power fences that the plan requests, and continues those in progress. */
void crm_fence_advance(struct crm *crm, const Atoll__Ha__V1__ManagerPlan *plan);
/* True if the fence agent confirmed that the node is off and the node has shown no activity since. */
bool crm_fence_is_off(const struct crm *crm, const char *node, bool member);
void crm_fence_done(struct crm *crm);

/* --- rpc_*.c --- */
void crm_serve(struct crm *crm);
/*
 * Normalizes "100" or "vm:100" to "vm:100", in the arena. Errors: ATL_E_INVALID, ATL_E_ABSENT no such guest.
 */
enum atl_code crm_sid(const struct crm *crm, const char *given, struct atl_arena *arena, const char **ret_sid,
                      struct atl_error *err);
/* Errors: ATL_E_INVALID the cluster has no such node. */
enum atl_code crm_need_node(const struct crm *crm, const char *node, struct atl_error *err);
/* Begins an edit that has an empty reply. */
void crm_edit(struct crm *crm, struct atl_request *request, const ProtobufCMessage *input, atl_edit_fn *make);
/* Adds the warnings about the files that HA reads, if the caller may read them. user is the struct crm. */
void crm_warn(struct atl_request *request, void *user);
/* Completes the server, which needs only its collection and hooks, and answers with it. */
void crm_answer(struct crm *crm, struct atl_collection_server server, struct atl_request *request,
                const ProtobufCMessage *input);
/* Adds a request for the manager to the transaction. */
enum atl_code crm_queue_request(struct atl_request *request, struct atl_txn *txn,
                                Atoll__Ha__V1__Request *ha_request, struct atl_error *err);

/* Handlers of atoll.ha.v1.Ha; user: struct crm. */
enum atl_code crm_rpc_resources(struct crm *crm, struct atl_request *request,
                                const Atoll__Ha__V1__ListResourcesRequest *params, struct atl_error *err);
enum atl_code crm_rpc_resource(struct crm *crm, struct atl_request *request,
                               const Atoll__Ha__V1__ResourceRequest *params, struct atl_error *err);
atl_handler_fn crm_rpc_change_resource;
void crm_rpc_migrate(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__MoveRequest *in);
void crm_rpc_relocate(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__MoveRequest *in);
enum atl_code crm_rpc_effects(struct crm *crm, struct atl_request *request,
                              const Atoll__Ha__V1__EffectsRequest *params, struct atl_error *err);
void crm_rpc_stop(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__StopRequest *in);
enum atl_code crm_rpc_check_resource(struct crm *crm, struct atl_request *request,
                                     const Atoll__Ha__V1__ResourceRequest *params, struct atl_error *err);
enum atl_code crm_rpc_why(struct crm *crm, struct atl_request *request,
                          const Atoll__Ha__V1__ResourceRequest *params, struct atl_error *err);
enum atl_code crm_rpc_rules(struct crm *crm, struct atl_request *request,
                            const Atoll__Ha__V1__ListRulesRequest *params, struct atl_error *err);
enum atl_code crm_rpc_rule(struct crm *crm, struct atl_request *request,
                           const Atoll__Ha__V1__RuleRequest *params, struct atl_error *err);
atl_handler_fn crm_rpc_change_rule;
atl_handler_fn crm_rpc_groups;
atl_handler_fn crm_rpc_fencings;
enum atl_code crm_rpc_fencing_test(struct crm *crm, struct atl_request *request,
                                   const Atoll__Ha__V1__NodeRequest *params, struct atl_error *err);
void crm_rpc_current(struct crm *crm, struct atl_request *request,
                     const Atoll__Ha__V1__CurrentRequest *params);
void crm_rpc_manager_status(struct crm *crm, struct atl_request *request,
                            const Atoll__Ha__V1__ManagerStatusRequest *in);
void crm_rpc_arm(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__ArmRequest *in);
void crm_rpc_disarm(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__DisarmRequest *in);
void crm_rpc_maintenance(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__NodeRequest *in);
void crm_rpc_simulate(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__SimulateRequest *in);
void crm_rpc_balance(struct crm *crm, struct atl_request *request, const Atoll__Ha__V1__BalanceRequest *in);

/* Called by main.c. agents_folder: the folder of the fence agents. */
enum atl_code crm_start(struct atl_program *program, const char *agents_folder, void **ret_self,
                        struct atl_error *err);
void crm_stop(void *self);

#endif
