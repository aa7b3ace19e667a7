/*
 * The current state of nodes, guests, storages and tasks. The rows are kept ready to send, so listing ten
 * thousand guests only builds an array of pointers. A guest's name, tags, template and lock come from the
 * tree, its state from the agents' pushes. The caller supplies the time; the state is never stored on disk.
 */
#ifndef CONFIG_CORE_VIEW_STATUS_H
#define CONFIG_CORE_VIEW_STATUS_H

#include "atoll/cluster/v1/cluster.pb-c.h"
#include "atoll/store/v1/status.pb-c.h"
#include "core/metrics/figures.h"
#include "core/tree/path.h"
#include "core/tree/tree.h"
#include "pure/access/acl.h"
#include "pure/guest/guest_owner.h"

constexpr int CONFIG_STATUS_NODES_MAX = 64;
constexpr int CONFIG_TASKS_MAX = 1000;
constexpr int CONFIG_NAME_SIZE = 64;
constexpr atl_ns CONFIG_STATUS_STALE = 30 * ATL_SECOND;

struct config_guest_row {
    Atoll__Cluster__V1__ResourcesRow row; /* ready to send; owns its texts */
    uint32_t vmid;
    char acl_path[24]; /* "/vms/100" */
    struct config_figures metrics;
    char *fixed_ip; /* from its file; the row has it unless the agent reports addresses */
    bool reports_ip;
    uint8_t ticks_left; /* for the first status after its file came to a node; 0: none is awaited */
    char *notes;        /* NULL: none */
    char *folded_notes; /* the same in small letters */
};

struct config_storage_row {
    Atoll__Cluster__V1__ResourcesRow row;
    char acl_path[96]; /* "/storage/local" */
    char source[CONFIG_NAME_SIZE];
    bool seen; /* in the full push that is being read */
};

/* A node's last membership state. A lost node is offline even if its pushes still arrive. */
enum config_presence {
    CONFIG_PRESENCE_UNKNOWN,
    CONFIG_PRESENT,
    CONFIG_LOST,
};
struct config_node_row {
    Atoll__Cluster__V1__ResourcesRow row;
    char name[CONFIG_NAME_SIZE];
    char acl_path[96]; /* "/nodes/pve" */
    char ip[48];
    char fingerprint[100];
    struct config_node_figures metrics;
    bool online;
    enum config_presence presence;
};

struct config_task_row {
    Atoll__Cluster__V1__TasksRow row;
    char *owner; /* as in the UPID: a user or a full token id */
};

struct config_status;

struct config_status *config_status_new(void);
void config_status_free(struct config_status **status);

/* Updates a guest from its file. text is NUL-terminated, or NULL if the file was deleted. */
void config_status_guest(struct config_status *status, const struct config_guest_path *guest,
                         const char *text);
/* Takes the identity from the stored file. Returns false if the row has it already. */
bool config_status_identity(struct config_status *status, const struct config_guest *guest);
/* Returns true if the owner or the desktop's user has changed. */
bool config_status_owner(struct config_status *status, const struct config_guest *guest,
                         const struct atl_guest_owners *owners);
/* Sets the HA state of a guest. type: "vm" or "ct"; state NULL: not an HA resource. */
void config_status_hastate(struct config_status *status, uint32_t vmid, const char *type, const char *state);
/* Updates the pool of each guest and storage after a change of user.cfg. The acl is borrowed for the call. */
void config_status_pools(struct config_status *status, const struct atl_acl *acl);
/* The same for the storages alone, after a push that may have added some. */
void config_status_storage_pools(struct config_status *status, const struct atl_acl *acl);
/* Takes the display names of the pools from the tree. */
void config_status_read_pool_names(struct config_status *status, const struct config_tree *tree);
/* Borrowed until the next change; NULL: none. */
char *config_status_pool_name(const struct config_status *status, const char *pool);
/* Adds a node if it is new, even if its agents have not pushed yet. */
void config_status_node(struct config_status *status, const char *node);
/* Removes a node and its storages. */
void config_status_forget_node(struct config_status *status, const char *node);
/*
 * Sets the membership of another node, independently of its agents. A lost node is "offline" until it
 * returns. A member with silent agents is "unknown".
 */
void config_status_member(struct config_status *status, const char *node, bool online);
/* Marks a node as in maintenance. Ignores an unknown node. */
void config_status_maintenance(struct config_status *status, const char *node, bool is_on);

/*
 * Applies an agent's push. service: the sender's name on the bus. Returns false if an earlier push or the
 * status of a guest is missing; the sender must then send a full push.
 */
bool config_status_push(struct config_status *status, const char *service,
                        const Atoll__Store__V1__PushRequest *push, atl_ns now);
/* Nodes and guests whose agent has been silent for too long become "unknown"; call it every few seconds. */
void config_status_tick(struct config_status *status, atl_ns now);

/* Sorted by id; borrowed until the next change. */
struct config_guest_row *const *config_status_guests(const struct config_status *status, size_t *ret_count);
/* NULL: no such guest. */
const struct config_guest_row *config_status_find_guest(const struct config_status *status, uint32_t vmid);
/* Sorted by node and storage. */
struct config_storage_row *const *config_status_storages(const struct config_status *status,
                                                         size_t *ret_count);
/* Sorted by name. */
struct config_node_row *const *config_status_nodes(const struct config_status *status, size_t *ret_count);
/* Calls fn with each current warning of the agents that the subject may see. */
void config_status_each_warning(const struct config_status *status, struct atl_subject *subject,
                                void (*fn)(const char *text, void *user), void *user);
/* A zone or a fabric on one node. */
struct config_network {
    char name[16];
    char type[16]; /* of a zone; the protocol of a fabric */
    char status[16];
    bool is_fabric;
};
void config_status_each_network(const struct config_status *status,
                                void (*fn)(const char *node, const struct config_network *network,
                                           void *user),
                                void *user);
/* Newest start first. */
struct config_task_row *const *config_status_tasks(const struct config_status *status, size_t *ret_count);

#endif
