/* Reads the views that ha-crm and ha-lrm save. */
#ifndef SIM_REPLAY_H
#define SIM_REPLAY_H

#include "sim.h"

/* Prints the plan that the core computes from the saved view. Errors: ATL_E_ABSENT, ATL_E_INVALID. */
enum atl_code sim_replay(const char *path, FILE *out, struct atl_error *err);

/*
 * Builds and starts the cluster of a manager's view. *ret_saved must live as long as sim, even after
 * ATL_E_LIMIT; free it with atoll__ha__v1__saved__free_unpacked().
 */
enum atl_code sim_from_saved(struct sim *sim, const char *path, Atoll__Ha__V1__Saved **ret_saved,
                             struct atl_error *err);

#endif
