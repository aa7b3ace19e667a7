/* Decides which notifications a matcher matches, and when to retry a delivery. */
#ifndef NODE_CORE_MATCHER_H
#define NODE_CORE_MATCHER_H

#include "atoll/notification/v1/notification.pb-c.h"
#include "pure/access/acl.h"

/*
 * Tells whether the matcher matches the message. local_time is the message's time plus the offset of the
 * node's time zone. Fails with ATL_E_INVALID if a rule is malformed, whatever the message.
 */
enum atl_code node_match(const Atoll__Notification__V1__Entry *matcher,
                         const Atoll__Notification__V1__Message *message, int64_t local_time,
                         bool *ret_matches, struct atl_error *err);

/* Describes the rules of a valid matcher that no message can fulfil, alone or together. */
struct atl_list node_find_matcher_flaws(const Atoll__Notification__V1__Entry *matcher,
                                        struct atl_arena *arena);

/*
 * Records an attempt to deliver; a NULL error means success. The pause before the next attempt grows from a
 * minute to an hour. After five days, the delivery is dropped.
 */
void node_record_attempt(Atoll__Notification__V1__Delivery *delivery, char *error, int64_t now);

/* True if the HTTP status says that the target works, but rejects the message for its size or content. */
bool node_is_rejection(long status);
/* Records whether the target has answered the last attempt with such a rejection. */
void node_record_rejection(Atoll__Notification__V1__Queued *queued, const char *target, bool is_rejected,
                           struct atl_arena *arena);
bool node_was_rejected(const Atoll__Notification__V1__Queued *queued,
                       const Atoll__Notification__V1__Delivery *delivery);
/* True if the next attempt is due. One that is more than an hour away is due too: the clock was set back. */
bool node_is_delivery_due(const Atoll__Notification__V1__Delivery *delivery, int64_t now);

#endif
