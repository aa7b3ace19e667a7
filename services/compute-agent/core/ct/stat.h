/* Parses the kernel's status files of a running container. Pure. */
#ifndef COMPUTE_CORE_CT_STAT_H
#define COMPUTE_CORE_CT_STAT_H

#include "pure/base/arena.h"
#include "pure/base/error.h"

/* Returns the number after a name in "anon 12\ninactive_file 34\n", or 0 if the name is missing. */
uint64_t compute_ct_keyed(const char *text, const char *name);

/* Parses a single number. Returns UINT64_MAX for "max" and for invalid text. */
uint64_t compute_ct_number(const char *text);

/* Sums: v1 blkio.throttle.io_service_bytes ("8:0 Read 123"), v2 io.stat ("8:0 rbytes=1 wbytes=2 ..."). */
void compute_ct_io(const char *text, unsigned int cgroup_version, uint64_t *ret_read, uint64_t *ret_written);

/* Returns the avg10 percentage of a pressure file, or 0 if it is missing. kind is "some" or "full". */
double compute_ct_pressure(const char *text, const char *kind);

/*
 * Chooses the signal that powers off an init, from "SigBlk:" and "SigCgt:" in its /proc/PID/status:
 * SIGRTMIN+3 for systemd, SIGPWR for sysvinit and OpenRC, SIGUSR2 for busybox.
 */
int compute_ct_halt_signal(const char *status_text, int sigrtmin);

/* Parses a signal: "SIGPWR", "PWR", "SIGRTMIN+3" or "12". Returns 0 if it is invalid. */
int compute_ct_signal(const char *name, int sigrtmin);

/* Increments load[n] for each CPU in a list such as "0-2,5". Ignores numbers from `cpus` upwards. */
void compute_ct_cpu_list_count(const char *list, uint32_t *load, uint32_t cpus);

/* "init 12 345\nmonitor 11 344\n", the file `run` of a container. */
struct compute_ct_run {
    int init;
    int monitor;
    uint64_t init_start; /* clock ticks since boot; detects a reused pid */
    uint64_t monitor_start;
};
bool compute_ct_run_from_text(const char *text, struct compute_ct_run *ret_run);

#endif
