/* Keeps a restore or a move from ending the protection of a guest by its firewall. */
#ifndef COMPUTE_GUEST_FIREWALL_H
#define COMPUTE_GUEST_FIREWALL_H

#include "compute.h"
#include "guest/task.h"

/* Returns the stored format of the tree; see pure/formats/stored_format.h. */
uint32_t compute_stored_format(const struct compute_agent *compute);

/* Returns the rules of a backup (may be NULL) with the present switches of the guest, if its firewall is on.
 */
char *compute_firewall_keep_on(const struct compute_agent *compute, uint32_t vmid, char *rules,
                               struct atl_arena *arena);

/* Tells whether a guest's rules are on, while the switch of this cluster keeps them from acting. */
enum atl_code compute_firewall_is_idle(const struct compute_guest_task *guest, const char *rules,
                                       bool *ret_is_idle, struct atl_error *err);

/* Returns the error for an arriving guest whose rules would be idle here. */
enum atl_code compute_firewall_refuse_arrival(struct atl_error *err);

/* Refuses the rules of an arriving guest if they would be idle here. Errors: ATL_E_STATE. */
enum atl_code compute_firewall_check_arrival(const struct compute_agent *compute, uint32_t vmid,
                                             const char *rules, struct atl_error *err);

#endif
