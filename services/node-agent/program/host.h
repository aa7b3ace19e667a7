/* Declares the methods of node-agent, and the helpers that all its files share. */
#ifndef NODE_PROGRAM_HOST_H
#define NODE_PROGRAM_HOST_H

#include <string.h>
#include <sys/types.h>

#include "atoll/certificate/v1/certificate.atl.h"
#include "atoll/cluster/v1/options.pb-c.h"
#include "atoll/cluster/v1/proof.atl.h"
#include "atoll/compose/v1/compose.atl.h"
#include "atoll/node/v1/apt.atl.h"
#include "atoll/node/v1/care.atl.h"
#include "atoll/node/v1/host.atl.h"
#include "atoll/node/v1/periodic.atl.h"
#include "atoll/notification/v1/notification.atl.h"
#include "atoll/recovery/v1/recovery.atl.h"
#include "io/wait.h"
#include "pure/access/acl.h"
#include "pure/codec/codec.h"
#include "service/oneshot.h"

ATL_ONESHOT_DECLARE(compose_v1_Folders);
ATL_ONESHOT_DECLARE(node_v1_NodeSettings);
ATL_ONESHOT_DECLARE(node_v1_NodeServices);
ATL_ONESHOT_DECLARE(node_v1_NodePackages);
ATL_ONESHOT_DECLARE(node_v1_NodeChecks);
ATL_ONESHOT_DECLARE(node_v1_NodeUpgrades);
ATL_ONESHOT_DECLARE(node_v1_Doctor);
ATL_ONESHOT_DECLARE(node_v1_HostChores);
ATL_ONESHOT_DECLARE(cluster_v1_Proofs);
ATL_ONESHOT_DECLARE(cluster_v1_ProofNodes);
ATL_ONESHOT_DECLARE(recovery_v1_Stage);
ATL_ONESHOT_DECLARE(certificate_v1_Certificates);
ATL_ONESHOT_DECLARE(certificate_v1_Acme);
ATL_ONESHOT_DECLARE(notification_v1_Notifications);
ATL_ONESHOT_DECLARE(notification_v1_Outbox);

/* Returns the content of a file, or "" if it cannot be read. */
char *node_read_optional(struct atl_oneshot *call, const char *path);
/* Reads a file. A missing file gives "". Errors: ATL_E_IO, ATL_E_LIMIT. */
enum atl_code node_read_file(struct atl_oneshot *call, const char *path, char **ret_text,
                             struct atl_error *err);
/* Replaces the file atomically and durably. A new file gets the mode; an old one keeps its own. */
enum atl_code node_write_file(const char *path, const char *text, mode_t mode, struct atl_error *err);
/* Returns the names in a folder, sorted, without hidden ones. */
struct atl_list node_list_folder(struct atl_oneshot *call, const char *path);
/* Returns the path of a file in STATE/compute-agent/host, and creates that folder. */
char *node_state_path(struct atl_oneshot *call, const char *name);
/* Takes the lock with this name until the program ends, or until the caller closes *ret_fd. Errors:
 * ATL_E_CONFLICT. */
enum atl_code node_lock(struct atl_oneshot *call, const char *name, atl_ns timeout, int *ret_fd,
                        struct atl_error *err);
/* Runs a program and returns its output. Errors: as atl_process_run(). */
enum atl_code node_run(struct atl_oneshot *call, const char *const *argv, atl_ns timeout, char **ret_output,
                       struct atl_error *err);
/* Returns true at most once in a period, also across restarts. The state file `name` keeps the last time. */
bool node_take_turn(struct atl_oneshot *call, const char *name, int64_t period_s);
/* Returns a text that changes with each restart of the node. */
char *node_identify_boot(struct atl_oneshot *call);
/* True if systemd runs this node from the package. Other nodes never change their host without a request. */
bool node_is_installed(struct atl_oneshot *call);
void node_answer_text(struct atl_oneshot *call, const char *text);

/* Compares the text's digest with `expected`, which may be NULL. Errors: ATL_E_CONFLICT they differ. */
enum atl_code node_check_digest(const char *text, const char *expected, struct atl_error *err);
/* Returns datacenter.cfg, or no options if it cannot be read. */
const Atoll__Cluster__V1__Datacenter *node_read_datacenter(struct atl_oneshot *call);
char *node_digest(struct atl_oneshot *call, const char *text);

#endif
