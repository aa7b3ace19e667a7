/* What the handlers of /access/tfa share. */
#ifndef CONFIG_IDENTITY_RPC_FACTORS_H
#define CONFIG_IDENTITY_RPC_FACTORS_H

#include "atoll/access/v1/factors.atl.h"
#include "identity/factor_files.h"

enum atl_code config_handle_add_factor(struct config_service *config, struct atl_request *request,
                                       const Atoll__Access__V1__AddFactorRequest *in, struct atl_error *err);

/* Requires the caller's password, if the caller has one. Calls `then`, or refuses the request. */
void config_factors_confirm(struct config_service *config, struct atl_request *request, const char *password,
                            void (*then)(void *user), void *user);

/* Returns the user's factors, or NULL if it has refused the request. */
Atoll__Access__V1__StoredFactors *config_factors_begin_change(struct config_edit *edit, const char *userid);
/* Adds the factors and the user's `keys` to the edit. */
void config_factors_end_change(struct config_edit *edit, const char *userid,
                               const Atoll__Access__V1__StoredFactors *factors);

#endif
