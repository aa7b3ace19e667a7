/* The API of this cluster and that of a site, behind the same functions. They block. */
#ifndef SITE_WORKER_API_H
#define SITE_WORKER_API_H

#include "atoll/cluster/v1/cluster.atl.h"
#include "atoll/recovery/v1/recovery.atl.h"
#include "atoll/site/v1/site.atl.h"
#include "atoll/site/v1/view.atl.h"
#include "atoll/start/v1/check.atl.h"
#include "client/guest.h"
#include "core/devices.h"
#include "pure/base/map.h"
#include "pure/config/collection.h"
#include "service/oneshot.h"

ATL_ONESHOT_DECLARE(site_v1_Sites);
ATL_ONESHOT_DECLARE(recovery_v1_Plans);

constexpr atl_ns SITE_POLL_PERIOD = 250 * ATL_MS;

struct site_api {
    struct atl_oneshot *call;
    struct atl_arena *scratch; /* gets the answers */
    const char *site;          /* NULL: this cluster, as root */
    const char *person;        /* site-agent checks this user's rights */
    atl_ns patience;           /* how long a GET waits for a service or site that is away */
};

/* site may be NULL or "local". The person is the user of the call or task. */
struct site_api site_api_of(struct atl_oneshot *call, struct atl_arena *scratch, const char *site);
/* Errors: ATL_E_DENIED the person lacks the role Administrator there. */
enum atl_code site_api_require_admin(const struct site_api *api, struct atl_error *err);

/* Returns a client in the scratch. A site's answers are read as pure/codec/remote.h describes. */
const struct atl_client *site_client(const struct site_api *api);
/* Calls a method of this cluster that has no path, as config-store. ret_output may be NULL. */
enum atl_code site_api_send(const struct site_api *api, const char *node, const struct atl_rpc *rpc,
                            const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                            struct atl_error *err);

/* Reads what this cluster knows about the link to the site, without asking the site. */
enum atl_code site_api_read_link(const struct site_api *api, const Atoll__Site__V1__SiteRow **ret_link,
                                 struct atl_error *err);
/* Asks for the version, to learn whether the site answers. */
enum atl_code site_api_ping(const struct site_api *api, struct atl_error *err);
/* Formats a guest's id. */
const char *site_format_id(struct atl_arena *arena, uint32_t vmid);

struct site_guest {
    const struct site_api *api;
    const char *type;
    const char *node; /* NULL: not known */
    uint32_t vmid;
    const char *identity; /* NULL: not known */
};
bool site_guest_is_vm(const struct site_guest *guest);
/* Returns a client for the methods of the guest. Its calls fail with ATL_E_ABSENT if the node is not known.
 */
const struct atl_client *site_guest_client(const struct site_guest *guest);
struct atl_guest_ref site_guest_ref(const struct site_guest *guest);
/* Expands to the two arguments `client` and `guest` of the functions in client/guest.h. */
#define SITE_GUEST(guest) site_guest_client(guest), site_guest_ref(guest)
/* is_current: without the pending changes. */
enum atl_code site_guest_read_settings(const struct site_guest *guest, bool is_current,
                                       struct site_guest_settings *ret_settings, struct atl_error *err);
enum atl_code site_guest_runs(const struct site_guest *guest, bool *ret_runs, struct atl_error *err);

/* Maps the ids of the guests to their Atoll__Cluster__V1__ResourcesRow. */
enum atl_code site_api_index_guests(const struct site_api *api, struct atl_map *ret_index,
                                    struct atl_error *err);
/* The same from the memory of the view, which keeps the last state of a site that is away. */
enum atl_code site_api_index_seen(const struct site_api *api, struct atl_map *ret_index,
                                  struct atl_error *err);
/* Finds a guest in such an index. The texts are in the arena of the call. Its node is NULL if it is missing.
 */
struct site_guest site_guest_find(const struct site_api *api, const struct atl_map *index, uint32_t vmid);
enum atl_code site_api_list_nodes(const struct site_api *api,
                                  const Atoll__Cluster__V1__ListNodesReply **ret_nodes,
                                  struct atl_error *err);
/* Lists the nodes that answer, the one with the most free memory first. */
enum atl_code site_api_list_hosts(const struct site_api *api, struct site_hosts *ret_hosts,
                                  struct atl_error *err);

/* --- start_check.c --- */

/* Runs the checks of a start for a guest that its node does not have yet. Errors: ATL_E_UNIMPLEMENTED. */
enum atl_code site_guest_check_start(const struct site_guest *guest, const char *file,
                                     const struct site_devices *devices,
                                     const Atoll__Start__V1__Verdict **ret_verdict, struct atl_error *err);

/* --- tokens.c --- */

/* The texts are borrowed. */
struct site_token {
    const char *user;
    const char *name;
    bool is_separate; /* it has only the rights that it is given */
    int64_t life_s;   /* 0: it does not expire */
};
/* Returns a token with a random name for a move. owner is a user, or a token of that user. */
struct site_token site_token_for_move(const char *owner, int64_t life_s, struct atl_arena *arena);
/* Returns USER!NAME=SECRET in the scratch. */
enum atl_code site_token_create(const struct site_api *api, const struct site_token *token,
                                const char **ret_text, struct atl_error *err);
enum atl_code site_token_delete(const struct site_api *api, const struct site_token *token);

/* --- tasks.c --- */

struct site_progress {
    bool has_ended;
    double done;
    const char *text; /* never NULL */
};
/* Errors: ATL_E_UNKNOWN the task has failed, with its message; those of the call. */
enum atl_code site_task_poll(const struct site_api *api, const char *upid, struct site_progress *ret_progress,
                             struct atl_error *err);
void site_task_stop(const struct site_api *api, const char *upid);
/* Waits as atl_client_wait_task() does, with two minutes of patience, and passes a stop on. upid may be NULL,
 * which is an error. */
enum atl_code site_api_wait_task(const struct site_api *api, const char *upid, struct atl_error *err);

/* --- section files --- */

struct site_file {
    struct atl_file file;
    struct atl_objects objects;
};
enum atl_code site_file_read(struct atl_oneshot *call, const struct atl_collection *collection,
                             struct site_file *file, struct atl_error *err);
/* Adds the changed file and the secret to the transaction, and commits it. */
enum atl_code site_file_commit(struct atl_oneshot *call, const struct site_file *file,
                               const struct atl_change *change, struct atl_txn *txn, struct atl_error *err);

#endif
