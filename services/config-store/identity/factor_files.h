/* Reads and writes the second factors of a user in the tree. */
#ifndef CONFIG_IDENTITY_FACTOR_FILES_H
#define CONFIG_IDENTITY_FACTOR_FILES_H

#include "core/identity/factors.h"
#include "core/identity/webauthn.h"
#include "tree/file_edit.h"

/* Returns the factors with the queued changes, in the arena. There are none if the user's `keys` is empty. */
Atoll__Access__V1__StoredFactors *config_factors_load(const struct config_service *config,
                                                      const struct atl_acl *acl, const char *user,
                                                      struct atl_arena *arena);
/* Adds the write of the user's file to the edit. NULL or no factors delete the file. */
void config_factors_store(struct config_edit *edit, const char *user,
                          const Atoll__Access__V1__StoredFactors *factors);

/* Returns the realm's setting `tfa`, or NULL. */
const char *config_factor_of_realm(const struct config_service *config, const char *user,
                                   struct atl_arena *arena);
/* Like config_ceremony_init(), with the current datacenter.cfg. */
enum atl_code config_ceremony_load(const struct config_service *config, struct config_ceremony *ceremony,
                                   struct atl_arena *arena, struct atl_error *err);

#endif
