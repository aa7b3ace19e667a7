/* The kernel's side of guests' ports. `host` comes from sdn_linux_open(). Each call blocks for a moment. */
#ifndef SDN_DRIVERS_PORT_LINKS_H
#define SDN_DRIVERS_PORT_LINKS_H

#include "core/ports/plan.h"
#include "io/process.h"

/* Reads the links with these names (NULL-terminated), and skips missing ones. Errors: ATL_E_IO. */
enum atl_code sdn_linux_read_links(void *host, const char *const *names, struct atl_arena *arena,
                                   struct sdn_links *ret_links, struct atl_error *err);

/* Fills only the addresses of the state, without their texts. Errors: ATL_E_IO. */
struct sdn_state;
enum atl_code sdn_linux_read_addresses(void *host, struct atl_arena *arena, struct sdn_state *state,
                                       struct atl_error *err);

/* Sets untagged_vlan and vlan_count of the links that are ports of a bridge. Errors: ATL_E_IO. */
enum atl_code sdn_linux_read_vlans(void *host, struct sdn_links *links, struct atl_error *err);

/*
 * Runs a step that changes links: none of the base rule or of Open vSwitch. Only SDN_PORT_SET_VLANS reads
 * `port`. Errors: ATL_E_ABSENT a link is gone; ATL_E_IO.
 */
enum atl_code sdn_linux_run_port_step(void *host, const struct sdn_port_step *step,
                                      const struct sdn_port *port, struct atl_error *err);

/* Runs commands of nftables in one transaction. Appends their output to `output`, which may be NULL. */
struct atl_buf;
enum atl_code sdn_nft_run(void *host, const char *commands, struct atl_buf *output, struct atl_error *err);
/* Runs them in the program nft, which ends with the agent. Errors: those of atl_process_start(). */
enum atl_code sdn_nft_start(struct atl_loop *loop, const struct atl_buf *commands, atl_process_fn *fn,
                            void *user, struct atl_process **ret_process, struct atl_error *err);
/* False if libnftables ignores the rules in `add chain`, as 1.0.6 does without the updates of Debian 12. */
bool sdn_nft_takes_chain_rules(void *host);
/* `name` is that of a table of the family inet. */
bool sdn_nft_has_table(void *host, const char *name);
/* A number that changes with each transaction, except those of sdn_nft_run(); 0 if it is not known. */
uint32_t sdn_nft_generation(void *host);

#endif
