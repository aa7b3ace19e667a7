/* State and functions that the files of the manager's core share during one round. */
#ifndef CRM_CORE_CRM_INTERNAL_H
#define CRM_CORE_CRM_INTERNAL_H

#include "core/crm.h"
#include "core/names.h"
#include "ha/times.h"

constexpr int CRM_NOWHERE = -1;

enum crm_state {
    CRM_REQUEST_START,
    CRM_REQUEST_START_BALANCE,
    CRM_STARTED,
    CRM_REQUEST_STOP,
    CRM_STOPPED,
    CRM_MIGRATE,
    CRM_RELOCATE,
    CRM_FREEZE,
    CRM_FENCE,
    CRM_RECOVERY,
    CRM_ERROR,
    CRM_IGNORED,
    CRM_STATES,
};

/* The state that the user requested for a resource. */
enum crm_want { CRM_WANT_STARTED, CRM_WANT_STOPPED, CRM_WANT_DISABLED, CRM_WANT_IGNORED };

/* Why the manager may recover the guests of a node without that node's help. */
enum crm_recovery_reason {
    CRM_RECOVERY_REASON_NONE,
    CRM_RECOVERY_REASON_TAKEOVER, /* its lock is taken over in this round */
    CRM_RECOVERY_REASON_FENCED,   /* a manager has already taken over its lock */
    CRM_RECOVERY_REASON_FREE,     /* it has no lock; guests with runs_unlocked must wait */
    CRM_RECOVERY_REASON_OFF,      /* it has no lock and is known to be off */
};

enum crm_outcome { CRM_NO_OUTCOME, CRM_DONE, CRM_FAILED, CRM_REFUSED };

struct crm_load {
    double cpus;        /* capacity, never 0 */
    double memory;      /* capacity, never 0 */
    double cpu_used;    /* including planned guests */
    double memory_used; /* including planned guests */
    double pressure;    /* 0..1 */
    uint32_t guests;    /* running or planned */
};

struct crm_node {
    const Atoll__Ha__V1__NodeView *view;
    const char *name;
    const char *state;   /* as NodeRecord.state */
    const char *why_not; /* why the node accepts no guests; NULL: it is available */
    bool maintenance;    /* requested by a user */
    bool is_draining;    /* running resources must move away */
    bool freezes;        /* resources are frozen until the node is back */
    bool silent;         /* its ha-lrm does not report */
    enum crm_recovery_reason recovery_reason;
    uint32_t recovered_count; /* guests in this round's takeover transaction */
    int first_recovered;      /* list of guests through next_recovered */
    int last_recovered;
    bool needs_power_off; /* only a power fence can prove that its guests are stopped */
    bool left_over;       /* a guest did not fit into the takeover: keep the lock */
    struct crm_load load;
};

struct crm_demand {
    double cpus;
    double memory;
};

struct crm_guest {
    const Atoll__Ha__V1__GuestView *view;
    const char *sid;                       /* NULL: not a resource, counts only as load */
    Atoll__Ha__V1__ResourceRecord *record; /* working copy; NULL: none yet */
    const char *error;                     /* error text of the outcome, or NULL */
    enum crm_state state;
    enum crm_want want;
    enum crm_outcome outcome; /* result of the current order */
    int at;                   /* the node that owns its configuration file */
    int planned_node;         /* the node on which rules count it; CRM_NOWHERE: not running */
    int leaving;              /* source of its current move, where it stays if the move fails */
    int move_to;              /* the manager renames its file to that node */
    int next_recovered;
    int request; /* index of the latest request about it, or CRM_NOWHERE */
    struct crm_demand demand;
    bool changed;   /* its record must be written */
    bool recovered; /* written in a transaction that compares its node's lock */
    bool failback;
    int node_rule;   /* index in rules.node_rule, or CRM_NOWHERE */
    int together;    /* set of guests that stay together, or CRM_NOWHERE */
    int first_apart; /* in rules.apart_of */
    int apart_count;
};

/* A node-affinity rule: the priority of each node. */
struct crm_node_rule {
    const char *name;
    bool strict;
    int *priority; /* by node; negative: not in the rule */
};
/* resource-affinity */
struct crm_set {
    const char *name;
    int *member; /* guests */
    size_t count;
    int *on_node; /* by node: number of members planned there */
    int *leaving; /* by node: number of members that are moving away */
};
struct crm_ruleset {
    struct crm_node_rule *node_rule;
    size_t node_rule_count;
    struct crm_set *together;
    size_t together_count;
    struct crm_set *apart;
    size_t apart_count;
    int *apart_of; /* per guest: its sets */
    bool any;
};

struct crm_round {
    const Atoll__Ha__V1__ManagerView *view;
    struct atl_arena *arena;
    Atoll__Ha__V1__ManagerPlan *plan;
    struct atl_ha_times times;
    struct crm_node *node; /* by name */
    size_t node_count;
    struct crm_guest *guest; /* by id */
    size_t guest_count;
    struct crm_names node_names;
    struct crm_names sids;
    struct crm_ruleset rules;
    const char *arm;  /* "armed", "disarming", "disarmed" */
    const char *mode; /* resource mode while not armed: "freeze", "ignore" */
    bool arm_changed;
    Atoll__Ha__V1__Move *new_move;              /* this round's balancing move */
    const Atoll__Ha__V1__RequestView **request; /* oldest first */
    bool *request_done;                         /* by request: delete its file */
    size_t decision_capacity;
    size_t txn_capacity;
    size_t power_capacity;
    size_t advice_capacity;
};

/* --- crm.c --- */
/* True if text equals word. text may be NULL. */
bool crm_is(const char *text, const char *word);
int64_t crm_wall(const struct crm_round *round);
ATL_PRINTF(5, 6)
Atoll__Ha__V1__Decision *crm_decide(struct crm_round *round, const char *sid, const char *node,
                                    const char *what, const char *format, ...);

/* --- index.c: the view with indexes, sorted --- */
void crm_build_index(struct crm_round *round);
int crm_find_node(const struct crm_round *round, const char *name);
/* Finds the guest of a resource such as "vm:100"; CRM_NOWHERE: none. */
int crm_find_sid(const struct crm_round *round, const char *sid);
const char *crm_state_text(enum crm_state state);
/* True for the states in which a resource moves to another node. */
bool crm_is_move(enum crm_state state);
/* The target of the guest's move; CRM_NOWHERE: it is not moving. */
int crm_target(const struct crm_round *round, const struct crm_guest *guest);

/* --- node.c --- */
/* Sorts the requests and handles those for maintenance and arming. Call it before crm_nodes_index(). */
void crm_node_requests(struct crm_round *round);
/* Determines each node's state, its recovery reason and whether it accepts guests. */
void crm_nodes_index(struct crm_round *round);
/* Lists the nodes that a fence agent must power off. Call it after crm_recover(). */
void crm_power_index(struct crm_round *round);
/* True if the node is reachable and either holds its lock or needs none. */
bool crm_node_is_back(const struct crm_node *node);
/* Like crm_node_is_back(), but false while ha-lrm or the node is shutting down. */
bool crm_node_accepts_orders(const struct crm_node *node);

/* --- recover.c: recovers the guests of nodes that have a recovery reason --- */
void crm_recover(struct crm_round *round);

/* --- resource.c --- */
void crm_resources_step(struct crm_round *round);
/* Stores a new state and its reason in the record, without an order for ha-lrm. */
ATL_PRINTF(4, 5)
void crm_set_state(struct crm_round *round, struct crm_guest *guest, enum crm_state state, const char *format,
                   ...);
/* Like crm_set_state(), but also issues a new order for ha-lrm. */
ATL_PRINTF(4, 5)
void crm_order(struct crm_round *round, struct crm_guest *guest, enum crm_state state, const char *format,
               ...);
/* Updates the record if the guest's file has moved to another node. */
void crm_adopt(struct crm_round *round, struct crm_guest *guest);
/* The manager state that leads to the state the user requested. */
enum crm_state crm_desired_state(const struct crm_guest *guest);
/* Adds a name to a list of a record, unless the list already contains it. */
void crm_add_name(struct crm_round *round, char ***names, size_t *count, const char *name);
/* Sets the node on which the rules count the guest. */
void crm_plan_node(struct crm_round *round, struct crm_guest *guest, int node);

/* --- retry.c: starts that failed --- */
/* Counts the failure and schedules the next attempt. Too many failures set the state to "error". */
void crm_start_failed(struct crm_round *round, struct crm_guest *guest);
/* Orders the next attempt, on this node or another, if it is due. */
void crm_try_again(struct crm_round *round, struct crm_guest *guest);
/* Is it time for the next start? */
bool crm_is_due(const struct crm_round *round, const struct crm_guest *guest);
/* Resets the failure counters, once the guest runs or no longer needs to. */
void crm_forget_tries(struct crm_guest *guest);
/* Why the current order failed. */
const char *crm_failure_reason(const struct crm_guest *guest);

/* --- move.c --- */
void crm_moves(struct crm_round *round);
/* Stores in the record why the guest is waiting. Writes the record only if the text changes. */
void crm_set_reason(struct crm_round *round, struct crm_guest *guest, const char *why);
/* The size of the guest's positive affinity set, including the guest. */
size_t crm_affinity_peers(const struct crm_round *round, const struct crm_guest *guest);
/* True if no other member of the set is running or about to start. */
bool crm_is_first_of_set(struct crm_round *round, const struct crm_guest *guest);
/* Why the other members of the set cannot move to target now; NULL: they can. */
const char *crm_why_set_stays(struct crm_round *round, const struct crm_guest *guest, int target);
/* True if another member is moving or starting, so that crm_why_set_stays() may soon change. */
bool crm_is_set_in_transition(struct crm_round *round, const struct crm_guest *guest, int target);
/* Like crm_order_move(), but also moves the other members of the set. */
void crm_order_set_move(struct crm_round *round, struct crm_guest *guest, enum crm_state state, int target,
                        const char *why);
void crm_resource_requests(struct crm_round *round);
/* Orders the move of a resource that runs (or starts, or is stopped) through its node's ha-lrm. */
void crm_order_move(struct crm_round *round, struct crm_guest *guest, enum crm_state state, int target,
                    const char *why);
/* Why the guest cannot be moved now; NULL: it can. */
const char *crm_why_stays(const struct crm_round *round, const struct crm_guest *guest);

/* --- write.c: turns the changes into transactions --- */
void crm_write(struct crm_round *round);

#endif
