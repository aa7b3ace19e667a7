/* The logs of guests in the agent: the answer of the method, and the removal of old logs. */
#ifndef COMPUTE_GUEST_LOGS_H
#define COMPUTE_GUEST_LOGS_H

#include "atoll/guest/v1/application.pb-c.h"
#include "guest/guest.h"

/* Returns NULL if this node has no such guest. */
char *compute_guest_log_folder(const struct compute_agent *compute, const struct compute_guest_kind *kind,
                               uint32_t vmid, struct atl_arena *arena);
enum atl_code compute_guest_reply_log(const struct compute_agent *compute,
                                      const struct compute_guest_kind *kind, struct atl_request *request,
                                      const Atoll__Guest__V1__LogRequest *in, struct atl_error *err);

extern const struct compute_module compute_logs_module;

#endif
