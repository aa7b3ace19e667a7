/* The marks of temporary guests. Backup jobs leave such guests out. */
#ifndef ATL_PURE_TEMPORARY_H
#define ATL_PURE_TEMPORARY_H

#include <inttypes.h>

/* The start of the description, as a format for the guest's id. So a clone is not taken for one. */
#define ATL_TEMPORARY_MARK    "Temporary guest %" PRIu32 " of a test"
#define ATL_RESTORE_TEST_MARK ATL_TEMPORARY_MARK " restore."
#define ATL_REHEARSAL_MARK    ATL_TEMPORARY_MARK " of a recovery plan."
#define ATL_PROOF_MARK        ATL_TEMPORARY_MARK " of the cluster."

#endif
