/* What the files of this folder share. */
#ifndef SDN_FIREWALL_STATE_H
#define SDN_FIREWALL_STATE_H

#include "core/firewall/edit.h"
#include "core/firewall/holdings.h"
#include "core/firewall/objects.h"
#include "core/firewall/options.h"
#include "drivers/nft_table.h"
#include "sdn.h"

/* In the agent's state folder. */
#define SDN_FW_SAVED_FILE     "firewall.nft"
#define SDN_FW_SUSPENDED_FILE "firewall.suspended"
/* In its run folder, while a faulty rule keeps a last good chain. */
#define SDN_FW_INVENTORY_FILE "firewall.loaded"
/* In its run folder: the addresses that the guests held at the last comparison. */
#define SDN_FW_HOLDINGS_FILE "firewall.holdings"
/* Each node's management networks, the words of core/firewall/facts.h, and "suspended". */
#define SDN_FW_NODES_FOLDER ".state/sdn/firewall/"

/* A plugged port without firewall=0. */
struct sdn_fw_port {
    struct sdn_fw_port *next;
    struct atl_arena texts;
    struct sdn_port port;
    struct atl_arena arena; /* of the objects */
    struct sdn_fw_objects objects;
    const char *fault; /* of one of its chains, or NULL */
    bool is_compiled;
};

/* One transaction of nftables. */
struct sdn_fw_load {
    struct atl_arena arena;
    struct sdn_fw_objects objects; /* that the kernel has afterwards */
    struct atl_process *process;   /* NULL: none runs outside the loop */
    bool replaces;
    bool keeps_old;
    bool follows_load; /* it began at the end of another one */
};

struct sdn_firewall {
    struct sdn *sdn;
    struct sdn_fw_port *ports;
    struct atl_arena name_arena;
    struct sdn_fw_names names;

    /* The part that all ports share. It is made again when one of its inputs changes. */
    struct atl_arena arena;
    struct sdn_fw_input *input; /* NULL: outdated */
    const struct atl_fw_file *node;
    struct sdn_fw_objects objects; /* of the node and the vnets */
    const char *barrier;           /* see core/firewall/barrier.h */
    uint64_t members_hash;
    bool filters_vnet;
    bool may_have_new_members;
    bool has_new_rules;
    bool has_changed_ports; /* their guests' files have changed */
    bool is_outdated;       /* the kernel may lack a change */

    struct sdn_fw_load load;
    struct sdn_fw_waiter *waiters; /* oldest first */
    size_t waiter_count;
    struct atl_arena loaded_arena;
    struct sdn_fw_objects loaded;
    bool is_loaded;      /* the kernel has `loaded` */
    bool is_removed;     /* the kernel has no tables */
    bool must_replace;   /* the kernel has refused the last difference */
    uint32_t generation; /* of nftables, when the tables were last seen */
    struct sdn_nft_table loaded_barrier;
    bool has_barrier_failed;
    uint64_t saved_hash;
    uint64_t helpers_hash;
    struct atl_error error;        /* of the last load */
    struct atl_error kernel_error; /* of the settings and helpers */
    bool has_set_sysctl[SDN_FW_SYSCTLS];
    struct sdn_apply_op *modules;
    atl_ns modules_due;
    atl_ns repair_due;
    char move[3 * SDN_NAME_MAX]; /* the word for an uplink that is about to become a bridge, or "" */
    atl_ns move_until;
    char *plugged; /* the words of facts.h for the ports that differ from their guests' files, or NULL */
    struct atl_arena holdings_arena;
    struct sdn_fw_holdings holdings; /* of all guests, at the last comparison */
    uint64_t saved_holdings_hash;
    bool has_new_holdings;
    bool has_lost_holdings;
    struct sdn_fw_log *log;
    bool has_swept_log;
    bool is_suspended;
};

/* --- input.c --- */

/* A missing file reads as empty. */
struct atl_fw_file *sdn_fw_read(const struct sdn *sdn, enum atl_fw_scope scope, const char *owner,
                                struct atl_arena *arena);
/* Returns a node's compiler input. It borrows the running zones, so use it only until the tree changes. */
struct sdn_fw_input *sdn_fw_input_new(struct sdn_firewall *firewall, const char *node,
                                      struct atl_arena *arena);
/* Returns this node's compiler input. It also borrows from the loaded one, so do not change its files. */
struct sdn_fw_input *sdn_fw_input_borrow(struct sdn_firewall *firewall, struct atl_arena *arena);
/* Compares the parts of the loaded input that are not in the tree. */
bool sdn_fw_facts_has_changed(const struct sdn_firewall *firewall);
uint64_t sdn_fw_members_hash(struct sdn_firewall *firewall);
bool sdn_fw_is_suspended(const struct sdn_firewall *firewall, const char *node);
void sdn_fw_publish(const struct sdn_firewall *firewall);

struct sdn_fw_guest {
    const struct atl_file *file; /* NULL: there is no such guest */
    const char *node;
    bool is_container;
};
struct sdn_fw_guest sdn_fw_guest_find(const struct sdn *sdn, const char *vmid, struct atl_arena *arena);
/* The interfaces in its configuration. */
struct sdn_ports sdn_fw_guest_ports(const struct sdn_fw_guest *guest, struct atl_arena *arena);
/* Lists the addresses that the IPAM has given to an interface. Returns NULL if there are none. */
const char *sdn_fw_assigned(struct sdn *sdn, const struct sdn_port *port, struct atl_arena *arena);

/* Gives a port of a guest's file the bridge and the flag that it runs with. Returns true if these differ. */
bool sdn_fw_port_follow(const struct sdn_firewall *firewall, const char *node, struct sdn_port *port,
                        struct atl_arena *arena);

/* --- forget.c --- */

/* Removes the connections of the interfaces and addresses that guests have lost since the last call. */
void sdn_fw_forget_connections(struct sdn_firewall *firewall);
/* Reads the holdings that the previous run of the agent has saved. */
void sdn_fw_recall_holdings(struct sdn_firewall *firewall);

/* --- advice.c --- */

/* Returns a warning if the port seems to need DHCP and its options do not allow it, or NULL. */
const char *sdn_fw_dhcp_advice(struct sdn *sdn, const struct sdn_fw_guest *guest,
                               const struct atl_fw_file *rules, const struct sdn_port *port,
                               struct atl_arena *arena);

/* --- kernel.c --- */

/* Lists the addresses, with their prefixes, of the links with the default route and the cluster address. */
const char *sdn_fw_local_networks(const struct sdn *sdn, struct atl_arena *arena);
/* Returns the words of core/firewall/facts.h for this node, each after a blank. */
const char *sdn_fw_facts(const struct sdn_firewall *firewall, struct atl_arena *arena);
/* Returns the link that has this address, or NULL. */
const char *sdn_fw_link_of(const struct sdn *sdn, const char *address, struct atl_arena *arena);
/* Sets the sysctls and the helpers that the node's file asks for. A failure goes to kernel_error. */
void sdn_fw_kernel_prepare(struct sdn_firewall *firewall);

/* --- load.c --- */

/* Appends the commands that would load all rules. */
void sdn_fw_ruleset_write(struct sdn_firewall *firewall, struct atl_buf *commands);
bool sdn_fw_has_gateway(const struct sdn_config *zones, const Atoll__Sdn__V1__Vnet *vnet);
struct sdn_fw_port *sdn_fw_port_find(const struct sdn_firewall *firewall, const char *name);
/* Makes the next update compile everything. */
void sdn_fw_outdate(struct sdn_firewall *firewall);

/* --- waiters.c --- */

/* Answers a request, or returns a failure. */
typedef enum atl_code sdn_fw_answer_fn(struct sdn_firewall *firewall, struct atl_request *request,
                                       const struct sdn_fw_params *params, struct atl_error *err);

/*
 * Calls `answer` as soon as no load runs, at the latest after the next load. Copies the parameters. Fails the
 * request if too many wait.
 */
void sdn_fw_after_load(struct sdn_firewall *firewall, struct atl_request *request,
                       const struct sdn_fw_params *params, sdn_fw_answer_fn *answer);
/* Resumes the requests that came before the last load began. */
void sdn_fw_waiters_resume_due(struct sdn_firewall *firewall);
/* Resumes all requests, or makes them due if another load runs. */
void sdn_fw_waiters_resume(struct sdn_firewall *firewall);
void sdn_fw_waiters_refuse(struct sdn_firewall *firewall);

/* --- log.c --- */

/* Starts to copy the kernel's messages into the log. Errors: ATL_E_IO. */
enum atl_code sdn_fw_log_open(const struct sdn *sdn, struct sdn_fw_log **ret_log, struct atl_error *err);
/* Starts or stops the lines about each connection. Errors: ATL_E_IO. */
enum atl_code sdn_fw_log_connections(struct sdn_fw_log *log, bool is_wanted, struct atl_error *err);
/* Hides the present lines of a guest from the next one with its id. */
void sdn_fw_log_end_guest(const struct sdn *sdn, unsigned long vmid);
/* Does so for each guest whose rules were deleted or replaced since the last sdn_fw_log_note_revision(). */
void sdn_fw_log_sweep(const struct sdn *sdn);
void sdn_fw_log_note_revision(const struct sdn *sdn);
void sdn_fw_log_close(struct sdn_fw_log **log);

/* --- the handlers --- */

/*
 * Reads the file that the parameters name, and checks the privileges that the contract cannot.
 * Errors: ATL_E_ABSENT the guest or vnet; ATL_E_DENIED; ATL_E_UNAVAILABLE.
 */
enum atl_code sdn_fw_request_open(struct sdn_firewall *firewall, struct atl_request *request,
                                  const struct sdn_fw_params *params, struct sdn_fw_request *ret_opened,
                                  struct atl_error *err);
/* Warns the caller of the options of the file that have no effect. */
void sdn_fw_warn_of_options(struct atl_request *request, const struct sdn_fw_request *opened);
/* Names the privilege that the caller lacks to use a set such as "pool/NAME", or returns NULL. */
const char *sdn_fw_set_lack(struct sdn *sdn, struct atl_request *request, const char *ref);
void sdn_fw_serve(struct sdn_firewall *firewall);
void sdn_fw_serve_objects(struct sdn_firewall *firewall);
void sdn_fw_serve_connections(struct sdn_firewall *firewall);
void sdn_fw_serve_files(struct sdn_firewall *firewall);
sdn_fw_answer_fn sdn_fw_rpc_list, sdn_fw_rpc_get, sdn_fw_rpc_change, sdn_fw_rpc_list_refs, sdn_fw_rpc_status,
    sdn_fw_rpc_explain, sdn_fw_rpc_read_log;

#endif
