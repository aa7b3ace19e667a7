/*
 * Decides a node's next step in a rotation of the shared secrets. Pure. A rotation replaces corosync's key,
 * the key of priv/, the CA with all certificates, and finally the keys that sign tickets.
 *
 * It has three phases. Each ends when all online nodes have reported it complete, so no node is expected to
 * use a secret that it cannot have yet:
 *
 *   SPREAD  all nodes receive the new secrets and trust both old and new
 *   USE     all nodes use the new secrets and still trust the old ones
 *   DROP    all nodes stop trusting the old secrets
 *
 * A node that was offline, or whose etcd member is no longer trusted, fetches the new secrets once the others
 * use them. It does so over the bus, where each node has its own keys.
 */
#ifndef CONFIG_CORE_CLUSTER_ROTATION_H
#define CONFIG_CORE_CLUSTER_ROTATION_H

#include "core/cluster/corosync_conf.h"

enum config_rotation_phase {
    CONFIG_ROTATION_DONE,
    CONFIG_ROTATION_SPREAD,
    CONFIG_ROTATION_USE,
    CONFIG_ROTATION_DROP,
    CONFIG_ROTATION_PHASES,
};
const char *config_rotation_phase_to_text(enum config_rotation_phase phase);

/* The state of the cluster's rotation. */
struct config_rotation {
    uint64_t generation; /* 0: the secrets from the creation of the cluster */
    enum config_rotation_phase phase;
    const char *by; /* the node that creates the new secrets */
};

/* The progress that a node has reported. */
struct config_rotation_node {
    const char *name;
    bool online;
    uint64_t generation; /* with phase: its last completed step */
    enum config_rotation_phase phase;
    bool witness; /* last in the list; has only its own certificate and serves no secrets */
};

struct config_rotation_view {
    struct config_rotation rotation;
    const struct config_rotation_node *nodes; /* all members including this node, sorted by id */
    size_t count;
    const char *self;
    uint64_t generation; /* the last generation that this node has completed */
    bool prepared;       /* this node has the rotation's secrets in DIR/next */
};

enum config_rotation_kind {
    CONFIG_ROTATE_NOTHING,
    CONFIG_ROTATE_CREATE,    /* create the new secrets */
    CONFIG_ROTATE_FETCH,     /* fetch them from `node` */
    CONFIG_ROTATE_APPLY,     /* apply the phase on this node, then report it */
    CONFIG_ROTATE_REPORT,    /* report a phase that is already applied */
    CONFIG_ROTATE_ADVANCE,   /* all nodes are done: set the cluster's phase to `phase` */
    CONFIG_ROTATE_TAKE_OVER, /* the creator is offline: start a new generation */
    CONFIG_ROTATE_CATCH_UP,  /* fetch the current secrets from another node */
};
struct config_rotation_act {
    enum config_rotation_kind kind;
    const char *node;                 /* FETCH */
    enum config_rotation_phase phase; /* APPLY, REPORT, ADVANCE */
    bool needs_restart;               /* APPLY: etcd reads its trusted CAs only when it starts */
};

/*
 * Returns this node's next step. SPREAD and DROP restart etcd, so the nodes apply them one at a time. A node
 * that missed SPREAD also restarts etcd in USE, because its member trusts only the old CA. The first online
 * node advances the phase.
 */
struct config_rotation_act config_rotation_next(const struct config_rotation_view *view);

constexpr int CONFIG_CA_KEY_HOLDERS = 3;
/*
 * Returns whether a returning node may adopt this generation for good. In SPREAD, it can still be abandoned.
 */
bool config_rotation_is_settled(enum config_rotation_phase phase);

/* The first three nodes of the list hold the CA key, so that it survives the loss of a node. */
bool config_holds_ca_key(const struct config_corosync *conf, const char *node);

/* The witness applies a phase after all online nodes have completed it. */
bool config_rotation_is_witness_turn(const struct config_rotation_view *view);

/*
 * A certificate is due for renewal after two thirds of its lifetime, and also if it is not valid yet. All
 * times are wall-clock seconds.
 */
bool config_renewal_due(int64_t not_before, int64_t not_after, int64_t now);

/* Writes the certificate `first`, followed by the list `rest` without `first`. Either may be "". */
void config_bundle(const char *first, const char *rest, struct atl_buf *out);

#endif
