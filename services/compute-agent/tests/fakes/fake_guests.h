/*
 * Simulated guests for the fake VM and container drivers.
 *
 * A guest is a one-line file in a folder, so task workers and the agent see the same state. Generated guests,
 * a range of possibly thousands of ids, run without a file until an action changes them. Equal files give
 * equal guests.
 *
 * The file `faults` in the folder injects faults, one per line: ACTION ID REASON, such as "start 10005 no
 * memory is left". "*" matches any id. Actions: start stop shutdown reset suspend resume change agent unpack.
 */
#ifndef COMPUTE_TESTS_FAKES_FAKE_GUESTS_H
#define COMPUTE_TESTS_FAKES_FAKE_GUESTS_H

#include "core/guest/guest_states.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

/* drivers/driver.c looks these up by name. */
extern const struct compute_driver compute_fake_driver;
extern const struct compute_ct_driver compute_ct_fake_driver;

struct compute_fakes {
    char *folder;
    uint32_t first; /* generated ids: first .. first + count - 1 */
    uint32_t count;
    int64_t begun; /* start time of the generated guests; wall clock, seconds */
};

struct compute_fake {
    uint32_t vmid;
    enum compute_state state;
    int64_t started;
    uint64_t memory; /* memory limit in bytes; 0: never set */
};

/* For the agent: defines the range of generated guests and saves it for the workers. Errors: ATL_E_IO. */
enum atl_code compute_fakes_create(const char *folder, uint32_t first, uint32_t count,
                                   struct compute_fakes *ret_fakes, struct atl_error *err);
/* For a worker: loads the range that the agent saved. Errors: ATL_E_IO. */
enum atl_code compute_fakes_open(const char *folder, struct compute_fakes *ret_fakes, struct atl_error *err);
void compute_fakes_done(struct compute_fakes *fakes);

/* An unknown guest has the state COMPUTE_STOPPED. */
struct compute_fake compute_fakes_get(const struct compute_fakes *fakes, uint32_t vmid);
enum atl_code compute_fakes_save(const struct compute_fakes *fakes, const struct compute_fake *fake,
                                 struct atl_error *err);
/* Returns ATL_E_STATE if a fault is injected for this action and guest. */
enum atl_code compute_fakes_fault(const struct compute_fakes *fakes, const char *action, uint32_t vmid,
                                  struct atl_error *err);
/* Lists the guests that are not stopped, sorted by id, in the arena. Errors: ATL_E_IO. */
enum atl_code compute_fakes_list(const struct compute_fakes *fakes, struct atl_arena *arena,
                                 struct compute_fake **ret_rows, size_t *ret_count, struct atl_error *err);

#endif
