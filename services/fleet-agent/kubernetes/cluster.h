/* A Kubernetes cluster with its fleets, and the steps in its nodes. The functions block. */
#ifndef FLEET_KUBERNETES_CLUSTER_H
#define FLEET_KUBERNETES_CLUSTER_H

#include "client/kind.h"
#include "core/kubernetes/kubernetes.h"

#define FLEET_KUBE_FILE "kubernetes.cfg"

ATL_ONESHOT_DECLARE(kubernetes_v1_Clusters);

extern const struct fleet_kind fleet_kube_kind;
extern const char fleet_kube_script[];
extern const char fleet_kube_versions[];

struct fleet_kube {
    struct atl_oneshot *call;
    const struct fleet_job *job; /* may be NULL */
    struct fleet_inventory inventory;
    struct atl_file file;
    struct atl_objects clusters;
    Atoll__Kubernetes__V1__VersionList *versions;
    const char *proxy;     /* http_proxy of the datacenter; may be NULL */
    bool has_secret_proxy; /* it has a password, so the nodes do not get it */

    Atoll__Kubernetes__V1__Cluster *cluster;
    struct fleet_api owner;
    bool is_deleting; /* otherwise the first fleet exists, and has the control nodes */
    struct fleet *fleets;
    size_t fleet_count;
    struct fleet_member **members; /* the control nodes come first; without the templates */
    size_t member_count;
    size_t control_count;

    struct atl_file health_file;
    Atoll__Kubernetes__V1__Health *health;
    struct fleet_kube_census census;    /* of the last survey */
    const struct fleet_member *speaker; /* the control node that answered it */
};

/* --- cluster.c --- */

extern const struct atl_collection fleet_kube_collection;

char *fleet_kube_keys_path(const char *name, struct atl_arena *arena);

/* Set `call` before. Reads the inventory, the versions and the file of all clusters. */
enum atl_code fleet_kube_read(struct fleet_kube *kube, struct atl_error *err);
/* Selects one cluster of that file. Errors: ATL_E_ABSENT. */
enum atl_code fleet_kube_load(struct fleet_kube *kube, const char *name, struct atl_error *err);
/* Does both. Errors: also ATL_E_STATE the cluster is being deleted. */
enum atl_code fleet_kube_open(struct fleet_kube *kube, const char *name, struct atl_error *err);
/* Commits the file of the clusters together with txn, which may be NULL. */
enum atl_code fleet_kube_commit(struct fleet_kube *kube, struct atl_txn *txn, struct atl_error *err);

bool fleet_kube_is_control(const struct fleet_kube *kube, const struct fleet_member *member);
bool fleet_kube_has_joined(const struct fleet_member *member);
/* Returns NULL if the last survey did not cover the member. */
const Atoll__Kubernetes__V1__NodeHealth *fleet_kube_health_of(const struct fleet_kube *kube,
                                                              const struct fleet_member *member);

/* --- versions.c --- */

/* The list has at least one entry. */
enum atl_code fleet_kube_read_versions(struct atl_oneshot *call,
                                       Atoll__Kubernetes__V1__VersionList **ret_list, struct atl_error *err);
/* Warns of a series that has ended or never ran. Errors: ATL_E_INVALID its minor version is not offered. */
enum atl_code fleet_kube_check_version(const struct fleet_kube *kube, const char *version,
                                       struct atl_error *err);

/* --- guest.c --- */

/* The variables of a step: pairs of a name and a value. */
#define FLEET_KUBE_VARIABLES(...) ((const struct atl_param[]){__VA_ARGS__, {NULL, NULL}})

struct fleet_kube_step {
    const char *name; /* in node.sh */
    const char *text; /* for the progress and for errors */
    const struct fleet_member *in;
    const struct fleet_member *about;  /* NULL: the same */
    const struct atl_param *variables; /* besides those of the cluster and of `about`; may be NULL */
    const char **ret_output;           /* may be NULL */
    double done;                       /* 0 leaves the progress alone */
    atl_ns limit;                      /* 0: half an hour */
};

/* Errors: ATL_E_STATE the step has failed, with its last lines; ATL_E_UNAVAILABLE the guest is silent. */
enum atl_code fleet_kube_run(const struct fleet_kube *kube, struct fleet_kube_step step,
                             struct atl_error *err);
#define FLEET_KUBE_RUN(kube, err, step, what, ...)                                                           \
    fleet_kube_run(kube, (struct fleet_kube_step){.name = (step), .text = (what), __VA_ARGS__}, err)

/* --- inspect.c --- */

/* Sets `health`, `census` and `speaker`. Errors: ATL_E_UNAVAILABLE no control node answers, besides that of
 * the job. */
enum atl_code fleet_kube_survey(struct fleet_kube *kube, struct atl_error *err);
/* Stores a new survey, so that the end of a task shows its result. */
enum atl_code fleet_kube_refresh(struct atl_oneshot *call, const char *name, struct atl_error *err);
enum atl_code fleet_kube_inspect(struct fleet_inventory *inventory, struct fleet *fleet,
                                 struct atl_error *err);

/* --- network.c --- */

/* Checks the network of a new cluster, or creates the default one. */
enum atl_code fleet_kube_choose_network(struct fleet_kube *kube, struct atl_error *err);
/* Reserves the address of the API, and chooses it if the cluster has none. */
enum atl_code fleet_kube_reserve_address(struct fleet_kube *kube, struct atl_error *err);
enum atl_code fleet_kube_release_address(const struct fleet_kube *kube, struct atl_error *err);
/* In a zone without DHCP, gives the guest a fixed address. Errors: ATL_E_UNAVAILABLE call it again. */
enum atl_code fleet_kube_pin_address(const struct fleet_kube *kube, const struct fleet_guest *guest,
                                     struct atl_error *err);

/* --- task_upgrade.c --- */

/* Errors: ATL_E_STATE the task of an upgrade runs. */
enum atl_code fleet_kube_require_no_upgrade(const struct fleet_kube *kube, struct atl_error *err);

/* --- task_volumes.c. These do nothing in a cluster without a token. --- */

enum atl_code fleet_kube_grant(const struct fleet_kube *kube, const char *folder, const char *name,
                               struct atl_error *err);
enum atl_code fleet_kube_delete_token(const struct fleet_kube *kube, struct atl_error *err);

#endif
