/* What the files of this folder share. */
#ifndef SDN_ADDRESSES_STATE_H
#define SDN_ADDRESSES_STATE_H

#include "atoll/sdn/v1/address.atl.h"
#include "core/addresses/handover.h"
#include "core/addresses/plan.h"
#include "io/pool.h"
#include "sdn.h"

/* The work of one change on the servers. A thread of the pool owns `attempt` while it runs. */
struct sdn_address_job {
    struct atl_pool_job job; /* must come first */
    struct sdn_addresses *addresses;
    struct sdn_address_job *next;
    char *path;
    struct atl_revision revision; /* of the reservation */
    uint32_t lane;
    uint64_t hash; /* of the change */
    atl_ns failed_at;
    atl_ns retry_at;
    unsigned int failures;
    struct atl_error error; /* of the last attempt that has ended */
    bool is_running;
    bool has_succeeded;
    bool is_wanted; /* by the last plan */
    struct sdn_address_attempt *attempt;
};

struct sdn_addresses {
    struct sdn *sdn;
    struct atl_arena servers_arena;
    struct sdn_servers servers;
    struct atl_arena reservations_arena;
    struct sdn_reservations reservations;
    struct sdn_former_holders former_holders;
    struct atl_arena foreign_arena;
    struct sdn_reservations foreign;
    atl_ns foreign_until;
    struct atl_arena waits_arena;
    struct sdn_address_wait *waits; /* from the last plan */
    size_t wait_count;
    struct sdn_address_job *jobs;
    struct atl_pool *pool;
    struct atl_timer *timer;
    atl_ns due;                  /* of the timer */
    struct atl_revision written; /* the next plan waits until the cache has it */
    struct atl_error write_error;
    struct sdn_address_write *write; /* NULL: none is under way */
    uint64_t faults_hash;            /* suppresses repeated warnings in the log */
    uint64_t aliases_hash;           /* of those in the files of dnsmasq */
    uint64_t dhcp_failure_hash;
    bool has_servers; /* these two are false until the files are read again */
    bool has_reservations;
    bool is_outdated; /* the plan */
    bool is_dhcp_outdated;
    bool is_closing;
};

/* --- addresses.c --- */

/* Both are borrowed until the next round of the loop. */
const struct sdn_servers *sdn_addresses_servers(struct sdn_addresses *addresses);
const struct sdn_reservations *sdn_addresses_reservations(struct sdn_addresses *addresses);
void sdn_addresses_put_change(const struct sdn_address_change *change, struct atl_txn *txn);

/* --- follow.c --- */

void sdn_addresses_schedule(struct sdn_addresses *addresses, atl_ns delay);
void sdn_addresses_on_batch(void *user);
void sdn_addresses_stop_following(struct sdn_addresses *addresses);

/* --- jobs.c --- */

/* Returns true if the servers have done the work of the change. Otherwise starts it when it is due. */
bool sdn_address_job_advance(struct sdn_addresses *addresses, const struct sdn_address_change *change);
/* Forgets the jobs that sdn_address_job_advance() has not been asked for since the last call. */
void sdn_address_jobs_sweep(struct sdn_addresses *addresses);
struct sdn_address_job *sdn_address_job_find(const struct sdn_addresses *addresses, const char *path);
void sdn_address_jobs_close(struct sdn_addresses *addresses);

/* --- attempt.c --- */

/* Copies all that the work needs. */
struct sdn_address_attempt *sdn_address_attempt_new(struct sdn_addresses *addresses,
                                                    const struct sdn_address_change *change);
void sdn_address_attempt_free(struct sdn_address_attempt **attempt);
/* Blocks. */
void sdn_address_attempt_run(struct sdn_address_attempt *attempt);
/* Returns the result. *ret_foreign lists the addresses that the IPAM has given to others. Both are borrowed.
 */
const struct atl_error *sdn_address_attempt_result(const struct sdn_address_attempt *attempt,
                                                   const struct sdn_reservations **ret_foreign);

/* --- the handlers --- */

enum atl_code sdn_rpc_list_addresses(struct sdn_addresses *addresses, struct atl_request *request,
                                     const Atoll__Sdn__V1__GetIpamRequest *in, struct atl_error *err);
void sdn_serve_servers(struct sdn_addresses *addresses);
void sdn_serve_addresses(struct sdn_addresses *addresses);

#endif
