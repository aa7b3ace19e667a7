/* Moving a guest to another cluster. proto/atoll/remote/v1/remote.proto describes the protocol. */
#ifndef COMPUTE_MIGRATION_REMOTE_H
#define COMPUTE_MIGRATION_REMOTE_H

#include "core/migration/remote.h"
#include "guest/task.h"
#include "stream/stream.h"

/* The target's task keeps its current offer in this note; `incoming` shows it to the source. */
#define COMPUTE_REMOTE_NOTE "offer"

/* Returns "INDEX PORT FINGERPRINT TOKEN", in the arena. */
const char *compute_remote_offer_to_text(size_t index, const struct atl_stream_offer *offer,
                                         struct atl_arena *arena);
/* Parses such a text into `offer`, except for its address. Returns false if the text is malformed. */
bool compute_remote_offer_from_text(const char *text, size_t *ret_index, struct atl_stream_offer *offer);

/* Waits for a job of the local storage-agent that copies one of the volumes. Cancels the job after a failure.
 */
enum atl_code compute_remote_wait_copy(struct compute_guest_task *task,
                                       const struct compute_remote_guest *guest, size_t index,
                                       const char *job, struct atl_error *err);

#endif
