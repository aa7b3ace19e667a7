/* A guest as the agent's methods see it: its cached configuration file and its tasks. Workers use task.h. */
#ifndef COMPUTE_GUEST_GUEST_H
#define COMPUTE_GUEST_GUEST_H

#include "compute.h"
#include "core/guest/guest.h"

/* Returns the file, borrowed until the tree cache changes. NULL: this node has no such guest. */
const struct atl_file *compute_guest_file(const struct compute_agent *compute,
                                          const struct compute_guest_kind *kind, uint32_t vmid);
/* Like compute_guest_file(), but also sets *err to ATL_E_ABSENT when it returns NULL. */
const struct atl_file *compute_guest_require_file(const struct compute_agent *compute,
                                                  const struct compute_guest_kind *kind, uint32_t vmid,
                                                  struct atl_error *err);

/* Replaces the file unless it has changed, and answers the request with Nothing or the error. */
void compute_guest_write_and_reply(const struct compute_agent *compute, struct atl_request *request,
                                   const struct atl_file *file, const struct atl_buf *text);

/* Returns this agent's unfinished tasks of the guest except consoles, newest first, in the arena. */
const struct atl_task_info *compute_guest_active_tasks(const struct compute_agent *compute, uint32_t vmid,
                                                       struct atl_arena *arena, size_t *ret_count);
bool compute_guest_has_active_task(const struct compute_agent *compute, uint32_t vmid);

/* A service that deletes without a user deletes its own throwaway. */
bool compute_guest_skips_bin(const struct atl_request *request, bool is_for_good);
/* True if the caller may restore in place, which keeps nothing of the present data. Otherwise it warns. */
bool compute_guest_may_overwrite(const struct compute_agent *compute, struct atl_request *request,
                                 uint32_t vmid);

/* Releases a volume of a guest that has stopped, without waiting for the storage-agent. */
void compute_guest_release_volume(const struct compute_agent *compute, const char *volid);

/*
 * Checks that a user may remove the `lock` setting: it is stale only if the guest has no active task.
 * Clean-up and migration recovery are tasks too. Errors: ATL_E_STATE.
 */
enum atl_code compute_guest_check_lock_stale(const struct compute_agent *compute,
                                             const struct compute_guest_kind *kind, uint32_t vmid,
                                             struct atl_error *err);

#endif
