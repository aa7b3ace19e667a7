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

#endif
