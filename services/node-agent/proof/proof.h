/* The acceptance test of a cluster. One task runs it, and drives the guests of all nodes over the bus. */
#ifndef NODE_PROOF_PROOF_H
#define NODE_PROOF_PROOF_H

#include "client/guest.h"
#include "core/proof/proof.h"
#include "health/checks.h"
#include "program/client.h"

#define NODE_PROOF_PATH      ".state/compute/proof"
#define NODE_PROOF_LEFTOVERS ".state/compute/proof-leftovers/"
#define NODE_PROOF_LOCK      "proof" /* the task of the test, or of its clean-up, holds it */

struct node_proof {
    struct atl_oneshot *call;
    struct node_proof_facts facts;
    Atoll__Cluster__V1__Proof *result;
    size_t check_capacity;
    const Atoll__Cluster__V1__ProofStep *step; /* the current one */
    uint32_t vmid;                             /* the guests have this id and the next */
    bool is_emulated;                          /* on the node of the step */
};

/* --- on_node.c; the rehearsals of recovery plans use these too --- */

/* The bridge has no address and no uplink. */
enum atl_code node_proof_add_bridge(struct atl_oneshot *call, const char *name, struct atl_error *err);
enum atl_code node_proof_run_in_container(struct atl_oneshot *call, uint32_t id, const char *script,
                                          atl_ns timeout, char **ret_output, struct atl_error *err);

/* --- guests.c --- */

/* Calls a method that starts a task, and waits for that task. ATL_REQUEST() gives rpc and input. */
enum atl_code node_proof_run_task(struct atl_oneshot *call, const struct atl_rpc *rpc,
                                  const ProtobufCMessage *input, struct atl_error *err);
/* Waits for a task of the test. upid may be NULL. */
enum atl_code node_proof_await_task(struct atl_oneshot *call, const char *upid, struct atl_error *err);
/* Returns a request in the arena of the call. vmid may be 0. */
Atoll__Cluster__V1__ProofNodeRequest *node_proof_node_request(struct atl_oneshot *call, const char *node,
                                                              uint32_t vmid);
/* Lets the node probe an address; `what` is "link" or "ping". */
enum atl_code node_proof_probe(struct atl_oneshot *call, const char *node, const char *what,
                               const char *address, const char **ret_text, struct atl_error *err);
const char *node_proof_description(struct atl_oneshot *call, uint32_t vmid);
const char *node_proof_bridge(struct atl_oneshot *call, uint32_t vmid);

/* Creates the guest on the storage of the step; a VM without one gets no disks. `bridge` may be NULL. */
enum atl_code node_proof_create_guest(struct node_proof *proof, const struct atl_guest_ref *guest,
                                      const char *bridge, struct atl_error *err);
/* Waits until a running guest can run scripts. */
enum atl_code node_proof_wait_for_guest(struct atl_oneshot *call, const struct atl_guest_ref *guest,
                                        struct atl_error *err);
enum atl_code node_proof_start_guest(struct atl_oneshot *call, const struct atl_guest_ref *guest,
                                     struct atl_error *err);
/* Does nothing if the guest is stopped. */
enum atl_code node_proof_stop_guest(struct atl_oneshot *call, const struct atl_guest_ref *guest,
                                    struct atl_error *err);
enum atl_code node_proof_run_script(struct atl_oneshot *call, const struct atl_guest_ref *guest,
                                    enum node_proof_script script, const char **ret_output,
                                    struct atl_error *err);

/* --- facts.c --- */

enum atl_code node_proof_read_facts(struct atl_oneshot *call, const Atoll__Cluster__V1__ProofScope *scope,
                                    struct node_proof_facts *ret_facts, struct atl_error *err);
/* Checks again that the cluster can lose the node of the step. Errors: ATL_E_STATE. */
enum atl_code node_proof_require_dispensable(struct node_proof *proof, struct atl_error *err);

/* --- on_node.c --- */

/* Returns the folder of the guest images, or NULL. */
const char *node_proof_find_images(struct atl_oneshot *call);

/* --- ping.c --- */

/* The text has three numbers: 1 if a small ping was answered, the same for a full-sized one, and the MTU. */
enum atl_code node_proof_ping(struct atl_oneshot *call, const char *host, char **ret_text,
                              struct atl_error *err);

/* --- report.c --- */

/* Returns a new check of the current step. The result has it only after node_proof_report(). */
Atoll__Cluster__V1__ProofCheck *node_proof_check(const struct node_proof *proof, const char *name);
/* finding and detail may be NULL. Does nothing in a stopped task, where each check fails. */
void node_proof_report(struct node_proof *proof, Atoll__Cluster__V1__ProofCheck *check, const char *finding,
                       const char *detail);
/* Judges and reports a figure. `host` is negative if there is none to compare it with. */
void node_proof_report_figure(struct node_proof *proof, Atoll__Cluster__V1__ProofCheck *check, double value,
                              double host, const char *unit);
/* Reports an operation as failed, or else with the time since `began`. Returns true if it has succeeded. */
bool node_proof_report_outcome(struct node_proof *proof, const char *name, atl_ns began, enum atl_code code,
                               const struct atl_error *error);
/* Compares the guest's bytes with the sums `known`, and reports the operation that came before. */
bool node_proof_report_bytes(struct node_proof *proof, const char *name, atl_ns began,
                             const struct atl_guest_ref *guest, const char *known);

/* --- the steps; each reports its own failures --- */

void node_proof_test_host(struct node_proof *proof);                                    /* speed.c */
void node_proof_test_speed(struct node_proof *proof);                                   /* speed.c */
void node_proof_test_disk(struct node_proof *proof, const struct atl_guest_ref *guest); /* speed.c */
void node_proof_test_networks(struct node_proof *proof);                                /* networks.c */
void node_proof_test_storage(struct node_proof *proof);                                 /* storage.c */
void node_proof_test_fence(struct node_proof *proof);                                   /* fence.c */

/* --- leftovers.c --- */

/* Removes the guest with this id from any node, if it has the mark of the test. */
enum atl_code node_proof_remove_guest(struct atl_oneshot *call, uint32_t vmid, struct atl_error *err);
/* Removes what the step may have created. */
enum atl_code node_proof_remove_all(struct atl_oneshot *call,
                                    const Atoll__Cluster__V1__ProofLeftovers *leftovers,
                                    struct atl_error *err);
/* Reads the stored result. Without one, its state is "none". */
enum atl_code node_proof_read_result(struct atl_oneshot *call, struct atl_file *ret_file,
                                     Atoll__Cluster__V1__Proof **ret_result, struct atl_error *err);

#endif
