/* The marks of the temporary guest of a test restore. */
#ifndef ATL_PURE_RESTORE_TEST_H
#define ATL_PURE_RESTORE_TEST_H

#include <inttypes.h>

/* The start of its description, as a format for the guest's id. So a clone is not taken for one. */
#define ATL_RESTORE_TEST_MARK "Temporary guest %" PRIu32 " of a test restore."

#endif
