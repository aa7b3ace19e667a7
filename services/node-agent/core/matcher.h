/* Decides which notifications a matcher takes, and when a delivery is tried again. */
#ifndef NODE_CORE_MATCHER_H
#define NODE_CORE_MATCHER_H

#include "atoll/notification/v1/notification.pb-c.h"
#include "pure/error.h"

/* local_time: the message's time plus the offset of the node's zone. Errors: ATL_E_INVALID a rule, for any
 * message. */
ATL_MUST_CHECK enum atl_code node_match(const Atoll__Notification__V1__Entry *matcher,
                                        const Atoll__Notification__V1__Message *message, int64_t local_time,
                                        bool *ret_matches, struct atl_error *err);

/* Counts an attempt. error NULL: it has succeeded. Pauses grow from a minute to an hour; after five days it
 * is dropped. */
void node_record_attempt(Atoll__Notification__V1__Delivery *delivery, char *error, int64_t now);

#define NODE_STATUS_ERROR "the server answers with status "
/* True if the target works, but has rejected this message for its size or content. */
bool node_was_rejected(const Atoll__Notification__V1__Delivery *delivery);
/* A next try that is far away comes from a clock that was set back. */
bool node_is_delivery_due(const Atoll__Notification__V1__Delivery *delivery, int64_t now);

#endif
