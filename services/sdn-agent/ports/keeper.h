/* Declarations that the files of this folder share. */
#ifndef SDN_PORTS_KEEPER_H
#define SDN_PORTS_KEEPER_H

#include "core/ports/rules.h"
#include "core/ports/separation.h"
#include "ports/ports.h"
#include "sdn.h"

struct sdn_plugged {
    struct sdn_plugged *next;
    struct sdn_port_record record;
    struct atl_arena texts; /* that the record borrows */
    atl_ns retry_at;        /* no repair before this time */
    uint64_t failure_hash;  /* suppresses repeated failures in the log */
};

struct sdn_separation_state {
    struct atl_arena input_arena;
    struct atl_list exemptions;
    struct sdn_guest_nics nics;
    struct atl_arena loaded_arena;
    struct sdn_separation loaded;
    uint32_t generation; /* of the ruleset, when it got `loaded` */
    bool has_inputs;
    bool is_loaded;
    bool is_current; /* neither the inputs nor the ports have changed since */
};

struct sdn_port_op;

struct sdn_port_keeper {
    struct sdn *sdn;
    struct sdn_plugged *plugged;
    struct sdn_port_rules rules; /* as in the kernel, if generation is current */
    uint32_t generation;         /* of the ruleset; 0: unknown */
    struct sdn_separation_state separation;
    uint64_t failure_hash;
    struct sdn_port_op *ops; /* oldest first */
    size_t op_count;
    struct atl_timer *wake;
    atl_ns opened_at;
    atl_ns swept_at; /* when the sets were last searched for deleted guests */
};

/* --- records.c --- */

void sdn_port_records_load(struct sdn_port_keeper *keeper);
void sdn_port_records_free(struct sdn_port_keeper *keeper);
struct sdn_plugged *sdn_port_records_find(const struct sdn_port_keeper *keeper, const char *name);
/* Adds or replaces a record; copied. Errors: ATL_E_IO it is kept in memory only. */
enum atl_code sdn_port_records_put(struct sdn_port_keeper *keeper, const struct sdn_port_record *record,
                                   struct atl_error *err);
void sdn_port_records_remove(struct sdn_port_keeper *keeper, const char *name);

/* --- base_rule.c --- */

/* Makes keeper->rules current. Loads the rule again if another program has damaged it. */
enum atl_code sdn_base_rule_refresh(struct sdn_port_keeper *keeper, struct atl_error *err);
/* Runs the commands that sdn_port_rules_put() has collected. */
enum atl_code sdn_base_rule_commit(struct sdn_port_keeper *keeper, const struct atl_buf *commands,
                                   struct atl_error *err);

/* --- separation.c --- */

void sdn_separation_open(struct sdn_port_keeper *keeper);
void sdn_separation_close(struct sdn_port_keeper *keeper);
/* Sets is_untagged. The value stays while the tree is not known. */
void sdn_separation_resolve(struct sdn_port_keeper *keeper, struct sdn_port *port);
/* Loads the rules for the plugged ports, and for `changed` (may be NULL). Errors: ATL_E_IO. */
enum atl_code sdn_separation_update(struct sdn_port_keeper *keeper, const struct sdn_port *changed,
                                    struct atl_error *err);

/* --- op.c --- */

enum sdn_port_job { SDN_JOB_CHECK, SDN_JOB_PLUG, SDN_JOB_UNPLUG, SDN_JOB_REPAIR };

/*
 * Queues a job for ports of one guest, and runs it at once if it can. It answers the request, which is NULL
 * for the agent's own jobs. These have one port, of which only the name and the id are read; the ports of a
 * request must live in its arena.
 */
void sdn_port_op_begin(struct sdn_port_keeper *keeper, enum sdn_port_job job, const struct sdn_ports *ports,
                       struct atl_request *request);
bool sdn_port_op_is_queued(const struct sdn_port_keeper *keeper, uint32_t vmid);
/* Runs the jobs that have waited for the firewall. */
void sdn_port_ops_resume(struct sdn_port_keeper *keeper);
void sdn_port_ops_free(struct sdn_port_keeper *keeper);

/* --- ports.c --- */

/* links is borrowed. */
struct sdn_port_facts sdn_port_facts_read(const struct sdn_port_keeper *keeper, const struct sdn_port *port,
                                          const struct sdn_plugged *plugged, const struct sdn_links *links);

/* --- advice.c --- */

/* Adds the warnings about ports that were just plugged. */
void sdn_ports_advise(struct sdn *sdn, const struct sdn_ports *ports, struct atl_arena *arena,
                      Atoll__Network__V1__PortsReply *reply);

/* Tells the firewall which running ports differ from their guests' files, as after an edit by hand. */
void sdn_ports_note_differences(struct sdn_port_keeper *keeper, const struct sdn_ports *configured);

/* --- rpc.c --- */

void sdn_ports_serve(struct sdn_port_keeper *keeper);

#endif
