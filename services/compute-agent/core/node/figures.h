/* Parses the kernel's files with pressure figures and traffic counters. Pure. */
#ifndef COMPUTE_CORE_NODE_FIGURES_H
#define COMPUTE_CORE_NODE_FIGURES_H

#include "pure/base/base.h"

/* Percentages of the last ten seconds in which some or all tasks waited. All zero means unknown. */
struct compute_stalls {
    bool known;
    double cpu_some;
    double cpu_full;
    double io_some;
    double io_full;
    double memory_some;
    double memory_full;
};

/*
 * Finds the cgroup of a whole virtual machine in /proc/PID/cgroup of its QEMU: the path in the unified
 * hierarchy, without libvirt's subgroups. Returns false if the machine has no cgroup of its own there.
 */
bool compute_node_parse_vm_cgroup(const char *text, char *ret_path, size_t size);

struct compute_traffic {
    char name[16];
    uint64_t received_bytes;
    uint64_t sent_bytes;
};
/* Parses the next interface of /proc/net/dev and advances *text. Returns false after the last. */
bool compute_node_parse_traffic(const char **text, struct compute_traffic *ret_traffic);
/* Parses the name of a guest's interface on the host, such as "tap100i0" or "veth101i2". */
bool compute_node_parse_guest_interface(const char *name, uint32_t *ret_vmid, uint32_t *ret_index);

#endif
