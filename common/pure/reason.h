/* The reasons of errors that arrive as a text alone. This is the only code that reads Atoll's own messages.
 */
#ifndef ATL_PURE_REASON_H
#define ATL_PURE_REASON_H

#include "pure/error.h"

/*
 * Finds the reason of an error from a node that sends no reasons, from a REST answer, or from the result of a
 * task. With ATL_E_UNKNOWN, only the text counts. Returns ATL_REASON_NONE for other errors.
 */
enum atl_reason atl_reason_from_text(enum atl_code code, const char *text);

/* Returns the name under which REST clients get a reason, or NULL if they do not get it. */
const char *atl_reason_to_text(enum atl_reason reason);

#endif
