/* The pbs driver, for the code that adds such a storage. */
#ifndef STORAGE_DRIVERS_PBS_H
#define STORAGE_DRIVERS_PBS_H

#include "backup/client.h"
#include "drivers/driver.h"

extern const struct storage_driver storage_driver_pbs;

/* Returns a client for the storage's datastore. ns: instead of the storage's namespace, or NULL. */
enum atl_code pbs_connect(const struct storage_definition *storage, const char *ns,
                          struct atl_pbs_client **ret_client, struct atl_error *err);

/* Forgets that the storage's server was silent, because it has just answered another program. */
void pbs_note_answer(const struct storage_definition *storage);

#endif
