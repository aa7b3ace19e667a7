/* Parses host information from kernel and system files. Pure. */
#ifndef COMPUTE_CORE_NODE_HOST_INFO_H
#define COMPUTE_CORE_NODE_HOST_INFO_H

#include "pure/base/arena.h"

struct compute_node_cpu {
    uint32_t cpus;
    uint32_t sockets;
    uint32_t cores; /* per socket */
    const char *model;
    const char *flags;
    const char *mhz;
    bool hvm;
};
/* /proc/cpuinfo. */
void compute_node_parse_cpuinfo(const char *text, struct atl_arena *arena, struct compute_node_cpu *ret_cpu);

struct compute_node_ticks { /* from the first line of /proc/stat, in clock ticks since boot */
    uint64_t busy;
    uint64_t wait;
    uint64_t total;
};
void compute_node_parse_ticks(const char *text, struct compute_node_ticks *ret_ticks);

/* Returns a value of /proc/meminfo in bytes, or 0 if the name is missing. */
uint64_t compute_node_parse_meminfo(const char *text, const char *name);
/*
 * Returns the bytes that guests can still get. The kernel counts the cache of ZFS as used, although ZFS gives
 * it back down to its minimum. arcstats: the text of /proc/spl/kstat/zfs/arcstats, or "".
 */
uint64_t compute_node_available_memory(const char *meminfo, const char *arcstats);
/*
 * Parses a file in /proc/pressure. Returns the share of the last minute in which some task waited (0..1), or
 * a negative number if it is unknown.
 */
double compute_node_parse_pressure(const char *text);

/* "0.12 0.34 0.56 1/234 567" -> three texts; missing ones are "0.00". */
void compute_node_parse_loadavg(const char *text, struct atl_arena *arena, char *ret_loads[3]);

/* "/usr/share/zoneinfo/Europe/Vienna" (the target of /etc/localtime) or the text of /etc/timezone -> the
 * zone. */
const char *compute_node_parse_zone(const char *link, const char *file, struct atl_arena *arena);

#endif
