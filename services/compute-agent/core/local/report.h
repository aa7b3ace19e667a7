/* The texts of `pct df` and `qm showcmd`. Pure. */
#ifndef COMPUTE_CORE_LOCAL_REPORT_H
#define COMPUTE_CORE_LOCAL_REPORT_H

#include "core/ct/config.h"

struct compute_space {
    uint64_t total_bytes;
    uint64_t used_bytes;
    uint64_t available_bytes;
};

/* Appends a table with one line for each mount. */
void compute_report_space(const struct compute_ct_mount *mounts, const struct compute_space *spaces,
                          size_t count, struct atl_buf *out);

/* Appends a shell command with one option on each line. Omits the variables before the program. */
void compute_report_command(const char *command, struct atl_buf *out);

#endif
