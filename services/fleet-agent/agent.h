/* Declarations that the files at the top of fleet-agent share. */
#ifndef FLEET_AGENT_H
#define FLEET_AGENT_H

#include "client/kind.h"

/* Never returns NULL. */
const struct fleet_kind *fleet_kind_of(const Atoll__Fleet__V1__Fleet *settings);

/* creation.c */
fleet_step_fn fleet_create_guest;
fleet_step_fn fleet_await_creation;
fleet_step_fn fleet_configure_guest;

/* readiness.c. The first watches a new member, and ends with the second, which sets its HA resource. */
fleet_step_fn fleet_await_ready;
fleet_step_fn fleet_protect_member;

/* formers.c. The first records a deleted member whose backups expire, and the second removes those. */
fleet_step_fn fleet_note_former;
enum atl_code fleet_sweep_backups(const struct fleet_inventory *inventory, const struct fleet *fleet,
                                  struct atl_error *err);

#endif
