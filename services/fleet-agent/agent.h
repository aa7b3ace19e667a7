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

/* preview.c. Names the members that are marked as changed. Errors: ATL_E_UNKNOWN. */
ATL_MUST_CHECK enum atl_code fleet_answer_preview(struct atl_oneshot *call, const struct fleet *fleet,
                                                  struct atl_error *err);

#endif
