/* Decides which notifications a matcher takes, and when a delivery is tried again. */
#ifndef NODE_CORE_MATCHER_H
#define NODE_CORE_MATCHER_H

#include "atoll/notification/v1/notification.pb-c.h"
#include "pure/arena.h"
#include "pure/error.h"

/* local_time: the message's time plus the offset of the node's zone. Errors: ATL_E_INVALID a rule, for any
 * message. */
ATL_MUST_CHECK enum atl_code node_match(const Atoll__Notification__V1__Entry *matcher,
                                        const Atoll__Notification__V1__Message *message, int64_t local_time,
                                        bool *ret_matches, struct atl_error *err);

/* Counts an attempt. error NULL: it has succeeded. Pauses grow from a minute to an hour; after five days it
 * is dropped. */
void node_record_attempt(Atoll__Notification__V1__Delivery *delivery, char *error, int64_t now);

/* Does this HTTP status say that the target works, but rejects the message for its size or content? */
bool node_is_rejection(long status);
/* Notes whether the target has rejected the last attempt in this way. */
void node_record_rejection(Atoll__Notification__V1__Queued *queued, const char *target, bool is_rejected,
                           struct atl_arena *arena);
bool node_was_rejected(const Atoll__Notification__V1__Queued *queued,
                       const Atoll__Notification__V1__Delivery *delivery);
/* A next try that is far away comes from a clock that was set back. */
bool node_is_delivery_due(const Atoll__Notification__V1__Delivery *delivery, int64_t now);

#endif
