/* The meaning of texts that arrive without a reason. No other code reads Atoll's own messages. */
#ifndef ATL_PURE_REASON_H
#define ATL_PURE_REASON_H

#include "pure/base/error.h"

/*
 * Finds the reason of an error from a node that sends no reasons, from a REST answer, or from the result of a
 * task. With ATL_E_UNKNOWN, only the text counts. Returns ATL_REASON_NONE for other errors.
 */
enum atl_reason atl_reason_from_text(enum atl_code code, const char *text);

/* Returns the name under which REST clients get a reason, or NULL if they do not get it. */
const char *atl_reason_to_text(enum atl_reason reason);

/* Some released texts travel without a code, so they have no reason. Clients match them, so they stay. */
enum atl_phrase {
    ATL_PHRASE_NAME_IS_MISSING, /* the error of a string of properties */
    ATL_PHRASE_NAMES_STORAGE,   /* the reason why a storage is unusable begins with its id */
    ATL_PHRASE_VOLUME_IMPORTED, /* the line of a task's log that has the new volume's id */
};

bool atl_reason_has_phrase(const char *text, enum atl_phrase phrase);

#endif
