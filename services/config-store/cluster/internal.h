/* Declarations shared by the files of the cluster module. */
#ifndef CONFIG_CLUSTER_INTERNAL_H
#define CONFIG_CLUSTER_INTERNAL_H

#include "atoll/cluster/v1/config.atl.h"
#include "atoll/cluster/v1/work.pb-c.h"
#include "cluster/cluster.h"
#include "cluster/crash.h"
#include "cluster/daemons.h"
#include "cluster/secrets/secrets.h"
#include "etcd/etcd.h"
#include "io/process.h"
#include "task/task.h"

#define CONFIG_JOIN_FOLDER    ".state/join/"    /* tokens */
#define CONFIG_JOINING_FOLDER ".state/joining/" /* nodes whose etcd is a learner */
#define CONFIG_JOIN_DEADLINE  60                /* seconds until a learner is removed again */

#define CONFIG_WITNESS_FILE   ".state/witness"
#define CONFIG_TOKEN_LIFETIME 900 /* seconds */
#define CONFIG_ROTATION       ".state/rotation"
#define CONFIG_ROTATED_FOLDER ".state/rotated/"

/* A request for the shared secrets to another node. */
struct config_secrets_call {
    struct atl_call *call; /* NULL: no call in flight */
    /*
     * error and secrets are borrowed. secrets is set with ATL_OK; it holds only the generation if the other
     * node has no newer secrets.
     */
    void (*fn)(enum atl_code code, const struct atl_error *error, const struct config_secrets *secrets,
               void *user);
    void *user;
};

struct config_rotate; /* cluster/secrets/rotate.c */
struct config_voter;  /* voter.c */
struct config_report; /* report.c */
struct config_format; /* format.c */

struct config_cluster {
    struct config_service *config;
    struct config_node_files node_files;
    struct config_cluster_conf conf;
    char user[64]; /* our system user, which may query corosync */
    struct atl_tasks *tasks;
    struct config_report *report;
    struct atl_members *members; /* NULL: standalone */
    struct atl_grpc *channel;    /* to etcd, for managing its members; NULL: standalone */
    struct atl_timer *tick;
    struct atl_etcd_call *call; /* started by the tick */
    struct atl_arena arena;     /* memory for that call */
    struct atl_process *reload; /* reloads corosync */
    bool reload_again;
    struct config_rotate *rotate;
    struct config_voter *voter;
    struct config_format *format;
    enum config_daemon_action qdevice;  /* last action; CONFIG_DAEMON_DOWN: none yet */
    struct atl_etcd_call *witness_call; /* removes the witness from etcd */
    bool is_storing_removal;            /* the transaction after witness_call is pending */
    struct atl_arena witness_arena;     /* for an automatic removal of the witness */
    bool has_left;                      /* config-store must restart standalone */
    struct atl_request *leave_request;  /* NULL: none pending */
    struct atl_timer *leave_timer;
    struct atl_process *expected; /* sets corosync's expected votes, for expected_request */
    struct atl_request *expected_request;
};

/* Parses corosync.conf from the tree. Errors: ATL_E_STATE the node is standalone; ATL_E_INVALID. */
enum atl_code config_cluster_conf(const struct config_cluster *cluster, struct atl_arena *arena,
                                  struct config_corosync *ret_conf, struct atl_error *err);
/* Returns the operation that stores conf in the tree. */
struct config_op config_cluster_conf_op(const struct config_corosync *conf, struct atl_arena *arena);
/* Returns a compare that holds until the file changes. */
struct config_compare config_cluster_unchanged(const struct config_cluster *cluster, const char *path);

/* cluster/join/rpc_admit.c: admission of a node. */
void config_handle_add_node(struct config_service *config, struct atl_request *request,
                            const Atoll__Cluster__V1__AddNodeRequest *params);
void config_handle_admit_node(struct config_service *config, struct atl_request *request,
                              const Atoll__Cluster__V1__AdmitNodeRequest *params);
enum atl_code config_handle_make_join_token(struct config_service *config, struct atl_request *request,
                                            const Atoll__Cluster__V1__MakeJoinTokenRequest *params,
                                            struct atl_error *err);
/* cluster/join/token.c: join tokens. */
struct config_token {
    const char *name;
    const char *path;                      /* in the tree */
    Atoll__Cluster__V1__JoinToken *record; /* NULL: no such token */
};
struct config_token config_token_find(const struct config_cluster *cluster, struct atl_arena *arena,
                                      const char *name);
/* A token admits only the kind of host that it was created for. */
enum config_token_kind { CONFIG_TOKEN_NODE, CONFIG_TOKEN_WITNESS, CONFIG_TOKEN_ASSOCIATE };
struct config_token_claim {
    const char *secret;
    const char *node; /* the host that presents the token */
    enum config_token_kind kind;
};
/* Errors: ATL_E_DENIED. */
enum atl_code config_token_check(const struct config_cluster *cluster, struct atl_arena *arena,
                                 const struct config_token_claim *claim, struct config_token *ret_token,
                                 struct atl_error *err);
struct config_token_options { /* the texts must live as long as the request */
    const char *address;      /* ADDRESS:PORT of the admitting gateway; NULL: automatic */
    uint32_t lifetime_s;
    enum config_token_kind kind;
    const char *subject; /* address of the witness, name of the associate; NULL: any node */
};
/* Creates a join token and answers the request with it. */
void config_token_create(struct config_service *config, struct atl_request *request,
                         const struct config_token_options *options);
/* Returns the certificate fingerprint of a node's gateway (borrowed), or NULL if it is unknown. */
const char *config_fingerprint_of(struct config_service *config, const char *node);
/* cluster/join/rpc_associate.c */
void config_handle_list_associates(struct config_service *config, struct atl_request *request,
                                   const Atoll__Cluster__V1__ListAssociatesRequest *in);
enum atl_code config_handle_add_associate(struct config_service *config, struct atl_request *request,
                                          const Atoll__Cluster__V1__AddAssociateRequest *params,
                                          struct atl_error *err);
void config_handle_admit_associate(struct config_service *config, struct atl_request *request,
                                   const Atoll__Cluster__V1__AdmitAssociateRequest *in);
enum atl_code config_handle_remove_associate(struct config_service *config, struct atl_request *request,
                                             const Atoll__Cluster__V1__RemoveAssociateRequest *params,
                                             struct atl_error *err);
bool config_is_associate(const struct config_cluster *cluster, const char *name);
/* cluster/witness/rpc_witness.c */
void config_handle_get_qdevice(struct config_service *config, struct atl_request *request,
                               const Atoll__Cluster__V1__GetQdeviceRequest *in);
enum atl_code config_handle_add_witness(struct config_service *config, struct atl_request *request,
                                        const Atoll__Cluster__V1__AddWitnessRequest *params,
                                        struct atl_error *err);
enum atl_code config_handle_remove_witness(struct config_service *config, struct atl_request *request,
                                           const Atoll__Cluster__V1__RemoveWitnessRequest *in,
                                           struct atl_error *err);
enum atl_code config_handle_sync_witness(struct config_service *config, struct atl_request *request,
                                         const Atoll__Cluster__V1__SyncWitnessRequest *in,
                                         struct atl_error *err);
void config_handle_admit_witness(
    struct config_service *config, struct atl_request *request,
    const Atoll__Cluster__V1__AdmitWitnessRequest *params); /* cluster/join/rpc_admit.c */
/*
 * Errors: ATL_E_INVALID "address"; ATL_E_STATE this cluster cannot use a witness; ATL_E_EXISTS it has another
 * witness.
 */
enum atl_code config_witness_check_address(const struct config_corosync *conf, const char *address,
                                           struct atl_error *err);
/* Returns NULL without a witness. */
Atoll__Cluster__V1__Witness *config_witness_read(const struct config_cluster *cluster,
                                                 struct atl_arena *arena);
/*
 * Lists the gateways that the witness may poll, as "ADDRESS:PORT/FINGERPRINT" in the arena. Returns their
 * number.
 */
size_t config_witness_gateways(struct config_service *config, const struct config_corosync *conf,
                               struct atl_arena *arena, char ***ret_gateways);
/* Removes a witness that the cluster no longer needs. */
void config_witness_tick(struct config_cluster *cluster);
/* rpc_remove.c */
void config_handle_remove_node(struct config_service *config, struct atl_request *request,
                               const Atoll__Cluster__V1__RemoveNodeRequest *params);
enum atl_code config_handle_take_out(struct config_service *config, struct atl_request *request,
                                     const Atoll__Cluster__V1__TakeOutRequest *in, struct atl_error *err);
/* rpc_stranded.c */
void config_handle_move_guest(struct config_service *config, struct atl_request *request,
                              const Atoll__Cluster__V1__MoveGuestRequest *in);
void config_handle_move_template(struct config_service *config, struct atl_request *request,
                                 const Atoll__Cluster__V1__MoveGuestRequest *in);
void config_handle_forget_guest(struct config_service *config, struct atl_request *request,
                                const Atoll__Cluster__V1__ForgetGuestRequest *in);
/* report.c: publishes config-store's tasks in /cluster/tasks of all nodes. */
struct config_report *config_report_new(struct config_service *config);
void config_report_free(struct config_report **report);
void config_report_task(struct config_report *report, const struct atl_task_info *info);
/* rpc_expected.c */
enum atl_code config_handle_expected(struct config_service *config, struct atl_request *request,
                                     const Atoll__Cluster__V1__SetExpectedRequest *params,
                                     struct atl_error *err);
/* rpc_leave.c */
enum atl_code config_handle_leave(struct config_service *config, struct atl_request *request,
                                  const Atoll__Cluster__V1__LeaveClusterRequest *params,
                                  struct atl_error *err);
/* Makes the node standalone and restarts config-store. `why` ends in "cluster"; the log appends its name. */
void config_cluster_leave(struct config_cluster *cluster, const char *why);
/* cluster/secrets/secret_exchange.c */
void config_serve_peers(struct config_service *config);
struct config_secrets_query {
    const char *node;
    uint64_t generation; /* 0: the generation that the other node uses */
    bool newer;          /* fetch them only if they are newer than ours */
};
/* Calls secrets_call->fn once. Errors: ATL_E_IO this node's key cannot be read. */
enum atl_code config_request_secrets(struct config_secrets_call *secrets_call, struct config_cluster *cluster,
                                     const struct config_secrets_query *query, struct atl_error *err);

/* cluster/secrets/rotate.c: rotates the shared secrets and renews certificates. */
struct config_rotate *config_rotate_new(struct config_cluster *cluster);
void config_rotate_free(struct config_rotate **rotate);
void config_rotate_tick(struct config_rotate *rotate, bool writable);
/* Reads the state of the rotation from the tree. The texts live in the arena. */
void config_rotation_read(const struct config_cluster *cluster, struct atl_arena *arena,
                          struct config_rotation *ret_rotation);
/* Also reads the progress of each node. Returns false if the list of members is unavailable. */
bool config_rotation_view_read(const struct config_cluster *cluster, struct atl_arena *arena,
                               struct config_rotation_view *view);
/* Records that the witness is alive. */
void config_rotation_saw_witness(struct config_cluster *cluster);
/* Returns the operation that starts a rotation in which this node creates the secrets. */
struct config_op config_rotation_begin_op(const struct config_cluster *cluster, struct atl_arena *arena);
/* voter.c: makes this node's etcd a member when the node gets its vote after joining. */
struct config_voter *config_voter_new(struct config_cluster *cluster);
void config_voter_free(struct config_voter **voter);
void config_voter_tick(struct config_voter *voter);
/*
 * cluster/join/rpc_admit.c: writes "n1=https://...,n2=...". `node` names the new member, because etcd does
 * not know its name yet.
 */
void config_members_text(const Etcd__MemberAddResponse *added, const char *node, struct atl_buf *out);
/* Reloads corosync, now or after the running reload. */
void config_cluster_reload(struct config_cluster *cluster);

/* cluster/join/learners.c: promotes learners, or removes them after their deadline. */
void config_joining_tick(struct config_cluster *cluster);

/* Validates the links and returns their addresses, borrowed from the slots. Errors name the link. */
enum atl_code config_links_read(Atoll__Cluster__V1__LinkSlot *const *slots, size_t count,
                                const char *ret_links[CONFIG_LINKS_MAX], struct atl_error *err);
/* Packs a message into the arena and returns the operation that stores it at path. */
struct config_op config_put_message(struct atl_arena *arena, const char *path,
                                    const ProtobufCMessage *message);

#endif
