/* The decisions of the acceptance test of a cluster: its plan, its scripts and its verdicts. */
#ifndef NODE_CORE_PROOF_PROOF_H
#define NODE_CORE_PROOF_PROOF_H

#include "atoll/cluster/v1/cluster.pb-c.h"
#include "atoll/cluster/v1/proof.pb-c.h"
#include "atoll/storage/v1/storage.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

/* --- plan.c --- */

constexpr int NODE_PROOF_GUEST_MIB = 256;
constexpr int NODE_PROOF_DISK_MIB = 64;

/* What one node has answered. */
struct node_proof_host {
    const char *name;
    const char *fault; /* why it has not answered, or NULL */
    const Atoll__Cluster__V1__ProofNode *node;
    const Atoll__Storage__V1__ListOnNodeReply *storages;
};

struct node_proof_facts {
    const char *own; /* the node that runs the test */
    const Atoll__Cluster__V1__GetStatusReply *status;
    const Atoll__Cluster__V1__ListResourcesReply *guests; /* only for a test with a fence */
    struct node_proof_host *hosts;                        /* all nodes of the cluster */
    size_t host_count;
    const char *ceph_risk; /* why Ceph needs the node to be fenced, or NULL */
};

/* True if the test uses the node. */
bool node_proof_includes(const Atoll__Cluster__V1__ProofScope *scope, const char *node);
Atoll__Cluster__V1__ProofPlan *node_proof_plan(const Atoll__Cluster__V1__ProofScope *scope,
                                               const struct node_proof_facts *facts, struct atl_arena *arena);
/* Returns a guest of the node other than the two of the test from `vmid` on, or 0. */
uint32_t node_proof_find_other_guest(const Atoll__Cluster__V1__ListResourcesReply *guests, const char *node,
                                     uint32_t vmid);
/* Returns why the watchdog must not reset the node, or NULL. `vmid` is 0 before the test has guests. */
const char *node_proof_find_risk(const struct node_proof_facts *facts, const char *node, uint32_t vmid,
                                 struct atl_arena *arena);

/* --- paths.c --- */

struct node_proof_path {
    const char *network;
    const char *from;
    const char *to;
    const char *address; /* of `to` */
};

struct node_proof_paths {
    struct node_proof_path *items;
    size_t count;
    size_t capacity;
};

/* In each subnet, each node sends to the next one. Such a ring passes all ports, and each link between two
 * switches. */
struct node_proof_paths node_proof_choose_paths(const struct node_proof_facts *facts,
                                                struct atl_arena *arena);

/* --- scripts.c: busybox runs them, in the guests and on the host alike --- */

enum node_proof_script {
    NODE_PROOF_WRITE,     /* writes random bytes to $T, and prints a sum for each MiB */
    NODE_PROOF_READ,      /* prints the sums of $T */
    NODE_PROOF_PROCESSOR, /* prints one timing */
    NODE_PROOF_DISK,   /* overwrites $T, and prints the timings of large and of small writes; $S is a file in
                          memory */
    NODE_PROOF_LISTEN, /* in a VM: listens on two ports, and prints 1 under KVM, otherwise 0 */
    /* On the host. They reach the bridge $BRIDGE from network namespaces, which end with them. */
    NODE_PROOF_SEND_TO_GUEST, /* prints one timing */
    NODE_PROOF_SEND_TO_HOST,
    NODE_PROOF_PORTS, /* prints 1 or 0 for each of the guest's two ports */
};

constexpr int NODE_PROOF_CLOSED_PORT = 5002; /* the second one */

/* `variables` are assignments of the shell, without anything that a user has chosen. */
const char *node_proof_script(enum node_proof_script script, const char *variables, struct atl_arena *arena);
/* Reads exactly `count` whole numbers. Returns false for any other text. */
bool node_proof_read_numbers(const char *output, size_t count, uint64_t *ret_numbers);
/* Turns the output of a script with timings into MiB/s; for the disk, ret_figures[1] is the time of a write
 * in ms. */
bool node_proof_read_figures(enum node_proof_script script, const char *output, double ret_figures[2]);
/* Returns NULL if both outputs have the same complete sums. Otherwise it says what differs. */
const char *node_proof_compare(const char *written, const char *read, struct atl_arena *arena);

/* --- verdicts.c --- */

/* Returns the finding for a check with a figure, or NULL if the figure is good. */
const char *node_proof_judge(const Atoll__Cluster__V1__ProofCheck *check, bool is_emulated);
/* Returns a copy with the verdict, the text and the remedy of its finding. */
Atoll__Cluster__V1__ProofCheck *node_proof_explain(const Atoll__Cluster__V1__ProofCheck *check,
                                                   struct atl_arena *arena);
/* Returns a copy of a stored result with all verdicts. With `shares`, it has no names and no addresses. */
Atoll__Cluster__V1__Proof *node_proof_present(const Atoll__Cluster__V1__Proof *stored, bool shares,
                                              struct atl_arena *arena);
/* One line about an explained check. */
const char *node_proof_check_to_text(const Atoll__Cluster__V1__ProofCheck *check, struct atl_arena *arena);

#endif
