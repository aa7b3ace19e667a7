/* Finds the QEMU process of each guest and its start time in /proc, because libvirt does not report them. */
#ifndef COMPUTE_DRIVERS_PROCFS_H
#define COMPUTE_DRIVERS_PROCFS_H

#include "drivers/driver.h"

struct compute_pid {
    uint32_t vmid;
    struct compute_process process;
    uint64_t start_ticks; /* detects a reused pid */
};

/* A cache of processes. A zeroed struct is empty. */
struct compute_pids {
    struct compute_pid *list;
    size_t count;
    size_t capacity;
};

void compute_pids_done(struct compute_pids *pids);
/* Fills in the process of each sample (sorted by vmid). Scans /proc only for a new guest. */
void compute_pids_fill(struct compute_pids *pids, struct compute_sample *samples, size_t count);
/* Caches the QEMU version for later samples, because /proc does not provide it. */
void compute_pids_keep_version(struct compute_pids *pids, const struct compute_sample *sample);

/* Kills the guest's process on this node. Returns true if it existed and has exited. */
bool compute_kill_guest(uint32_t vmid, int timeout_ms);

/* Returns the id of the guest's process on this node, or 0. */
int64_t compute_guest_pid(uint32_t vmid);
/* The bytes that the guest's process has read from and written to storage; 0 if they are unknown. */
uint64_t compute_guest_io_bytes(uint32_t vmid);

int64_t compute_now_ms(void);

#endif
