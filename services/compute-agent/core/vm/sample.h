/* Converts the hypervisor's statistics of a running VM for the API. */
#ifndef COMPUTE_CORE_VM_SAMPLE_H
#define COMPUTE_CORE_VM_SAMPLE_H

#include "core/guest/guest_states.h"
#include "core/node/figures.h"
#include "pure/base/arena.h"

enum compute_pause_cause {
    COMPUTE_PAUSE_OTHER,
    COMPUTE_PAUSE_USER,
    COMPUTE_PAUSE_NO_SPACE,
    COMPUTE_PAUSE_IO_ERROR,
    COMPUTE_PAUSE_WATCHDOG,
    COMPUTE_PAUSE_SLEEP,
};

struct compute_pause {
    enum compute_pause_cause cause;
    char target[8]; /* the disk that failed, as compute_disk_target() names it; empty: unknown */
};

constexpr int COMPUTE_COUNTERS = 8;

/* The counters of one disk or network card. */
struct compute_device {
    char name[16]; /* "scsi0", "tap100i0" */
    bool is_net;
    uint64_t counters[COMPUTE_COUNTERS];
};

/* The QEMU process of a guest. Zero and empty mean unknown. */
struct compute_process {
    int64_t pid;
    int64_t started_ms; /* on the boot clock, which cannot be set */
    char machine[40];   /* "pc-q35-7.2" */
    char version[16];   /* "7.2.22" */
};

struct compute_sample {
    uint32_t vmid;
    enum compute_state state;
    struct compute_pause pause; /* valid in COMPUTE_PAUSED */
    bool unresponsive;          /* QEMU has not answered for a while; set by the agent */
    struct compute_process process;
    struct compute_stalls stalls;
    uint32_t vcpus;
    uint64_t cpu_ns;                           /* used since the start */
    uint64_t maxmem;                           /* bytes */
    uint64_t mem;                              /* bytes the guest uses; 0: unknown */
    uint64_t memhost;                          /* resident bytes of the QEMU process */
    uint64_t free_mem;                         /* from the guest's balloon driver; 0: unknown */
    uint64_t balloon;                          /* bytes currently assigned to the guest */
    uint64_t balloon_report[COMPUTE_COUNTERS]; /* from the guest's balloon driver */
    uint64_t diskread, diskwrite;
    uint64_t netin, netout; /* received and sent by the guest */
    struct compute_device *devices;
    size_t device_count;
};

/* One field of libvirt's domain statistics, such as "net.0.rx.bytes". */
struct compute_statistic {
    const char *field;
    uint64_t number;
    const char *text; /* NULL for a number */
};

/*
 * Fills the counters of a zeroed sample. In the list, the name of an interface precedes its counters.
 * blockstats is QEMU's answer to query-blockstats, or NULL. The devices live in the arena.
 */
void compute_sample_read(const struct compute_statistic *list, size_t count, const char *blockstats,
                         struct atl_arena *arena, struct compute_sample *sample);

bool compute_sample_has_balloon_driver(const struct compute_sample *sample);
uint64_t compute_sample_uptime_s(const struct compute_sample *sample, int64_t boot_clock_ms);
/* The state as QEMU names it: "stopped", "running", "paused", "io-error", "watchdog", "suspended". It is
 * "not-responding" while QEMU hangs. */
const char *compute_sample_qmpstatus(const struct compute_sample *sample);

bool compute_pause_is_io(const struct compute_pause *pause);
/* A short reason for tables and messages, such as "no space for scsi0". */
char *compute_pause_reason(const struct compute_pause *pause, struct atl_arena *arena);

/* The JSON objects `nics`, `blockstat` and `ballooninfo` of a guest's status. */
char *compute_sample_nics(const struct compute_sample *sample, struct atl_arena *arena);
char *compute_sample_blockstat(const struct compute_sample *sample, struct atl_arena *arena);
char *compute_sample_ballooninfo(const struct compute_sample *sample, struct atl_arena *arena);

#endif
