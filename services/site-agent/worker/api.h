/* The API of this cluster and that of a site, behind the same functions. They block. */
#ifndef SITE_WORKER_API_H
#define SITE_WORKER_API_H

#include "atoll/recovery/v1/recovery.atl.h"
#include "atoll/site/v1/site.atl.h"
#include "core/devices.h"
#include "pure/collection.h"
#include "service/oneshot.h"

ATL_ONESHOT_DECLARE(site_v1_Sites);
ATL_ONESHOT_DECLARE(recovery_v1_Plans);

/* Parameters as REST has them. Those without a value are left out. */
#define SITE_PARAMS(...) ((const struct atl_param[]){__VA_ARGS__, {NULL, NULL}})
#define SITE_POLL_PERIOD (250 * ATL_MS)

/* Owns answers and texts. It starts zeroed, and can be used again after site_scratch_done(). */
struct site_scratch {
    struct atl_arena arena;
    json_object *answers;
};
#define SITE_SCRATCH_AT_EXIT ATL_CLEANUP(site_scratch_done)
void site_scratch_done(struct site_scratch *scratch);
/* Takes the object, and returns it. */
json_object *site_scratch_keep(struct site_scratch *scratch, json_object *object);
const char *site_number(struct site_scratch *scratch, int64_t number);

struct site_api {
    struct atl_oneshot *call;
    struct site_scratch *scratch;
    const char *site;   /* NULL: this cluster, as root */
    const char *person; /* site-agent checks this user's rights */
    atl_ns patience;    /* how long a GET waits for a service or site that is away */
};

/* site may be NULL or "local". The person is the user of the call or task. */
struct site_api site_api_of(struct atl_oneshot *call, struct site_scratch *scratch, const char *site);
/* Errors: ATL_E_DENIED the person lacks the role Administrator there. */
ATL_MUST_CHECK enum atl_code site_api_require_admin(const struct site_api *api, struct atl_error *err);

/* method: "GET /nodes/{node}/status". params and ret_data may be NULL. The scratch owns the data. */
ATL_MUST_CHECK enum atl_code site_api_call(const struct site_api *api, const char *method,
                                           const struct atl_param *params, json_object **ret_data,
                                           struct atl_error *err);
/* Calls a method of this cluster that has no path, as config-store. ret_output may be NULL. */
ATL_MUST_CHECK enum atl_code site_api_send(const struct site_api *api, const char *node,
                                           const struct atl_rpc *rpc, const ProtobufCMessage *input,
                                           const ProtobufCMessage **ret_output, struct atl_error *err);

struct site_guest {
    const struct site_api *api;
    const char *type;
    const char *node; /* NULL: not known */
    uint32_t vmid;
};
/* method: "POST /status/start" below the guest's path, "DELETE ", or "CREATE". */
ATL_MUST_CHECK enum atl_code site_guest_call(const struct site_guest *guest, const char *method,
                                             const struct atl_param *params, json_object **ret_data,
                                             struct atl_error *err);
/* Returns an object with the entries of /cluster/resources by the guests' ids. */
ATL_MUST_CHECK enum atl_code site_api_index_guests(const struct site_api *api, json_object **ret_index,
                                                   struct atl_error *err);
/* Finds a guest in that index. The texts are in the arena of the call. Its node is NULL if it is missing. */
struct site_guest site_guest_find(const struct site_api *api, json_object *index, uint32_t vmid);
/* Lists the nodes that answer, the one with the most free memory first. */
ATL_MUST_CHECK enum atl_code site_api_list_hosts(const struct site_api *api, struct site_hosts *ret_hosts,
                                                 struct atl_error *err);

/* --- tasks --- */

struct site_progress {
    bool has_ended;
    double done;
    const char *text; /* never NULL */
};
/* Errors: ATL_E_UNKNOWN the task has failed, with its message; those of the call. */
ATL_MUST_CHECK enum atl_code site_task_poll(const struct site_api *api, const char *upid,
                                            struct site_progress *ret_progress, struct atl_error *err);
void site_task_stop(const struct site_api *api, const char *upid);
/* Waits for the task that `data` names, and shows its progress. Stops it if the own task is stopped. */
ATL_MUST_CHECK enum atl_code site_task_wait(const struct site_api *api, json_object *data,
                                            struct atl_error *err);

/* --- section files --- */

struct site_file {
    struct atl_file file;
    struct atl_objects objects;
};
ATL_MUST_CHECK enum atl_code site_file_read(struct atl_oneshot *call, const struct atl_collection *collection,
                                            struct site_file *file, struct atl_error *err);
/* Adds the changed file and the secret to the transaction, and commits it. */
ATL_MUST_CHECK enum atl_code site_file_commit(struct atl_oneshot *call, const struct site_file *file,
                                              const struct atl_change *change, struct atl_txn *txn,
                                              struct atl_error *err);

#endif
