/* Parses host information from kernel and system files. */
#include "core/node/host_info.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "pure/base/text.h"

constexpr int SOCKETS_MAX = 64;

/* The value of `name<blanks>: value` in this line, or NULL. */
static const char *value_of(const char *line, const char *name)
{
    size_t length = strlen(name);
    if (strncmp(line, name, length) != 0)
        return NULL;
    const char *at = line + length + strspn(line + length, " \t");
    if (*at != ':')
        return NULL;
    return at + 1 + strspn(at + 1, " \t");
}

static void copy_first_value(const char *line, const char *name, struct atl_arena *arena, const char **ret)
{
    const char *value = value_of(line, name);
    if (value != NULL && *ret == NULL)
        *ret = atl_arena_strndup(arena, value, strcspn(value, "\n"));
}

void compute_node_parse_cpuinfo(const char *text, struct atl_arena *arena, struct compute_node_cpu *ret_cpu)
{
    struct compute_node_cpu cpu = {0};
    unsigned long seen[SOCKETS_MAX];
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line)) {
        const char *socket = value_of(line, "physical id");
        const char *cores = value_of(line, "cpu cores");
        cpu.cpus += value_of(line, "processor") != NULL;
        copy_first_value(line, "model name", arena, &cpu.model);
        copy_first_value(line, "cpu MHz", arena, &cpu.mhz);
        copy_first_value(line, "flags", arena, &cpu.flags);
        if (cores != NULL)
            cpu.cores = (uint32_t)strtoul(cores, NULL, 10);
        if (socket == NULL)
            continue;
        unsigned long id = strtoul(socket, NULL, 10);
        bool known = false;
        for (uint32_t i = 0; i < cpu.sockets; i++)
            known = known || seen[i] == id;
        if (!known && cpu.sockets < SOCKETS_MAX)
            seen[cpu.sockets++] = id;
    }
    cpu.cpus = cpu.cpus > 0 ? cpu.cpus : 1;
    cpu.sockets = cpu.sockets > 0 ? cpu.sockets : 1;
    cpu.cores = cpu.cores > 0 ? cpu.cores : cpu.cpus / cpu.sockets;
    cpu.model = cpu.model ?: "unknown";
    cpu.mhz = cpu.mhz ?: "0";
    cpu.flags = cpu.flags ?: "";
    const char *padded = atl_arena_format(arena, " %s ", cpu.flags);
    cpu.hvm = strstr(padded, " vmx ") != NULL || strstr(padded, " svm ") != NULL;
    *ret_cpu = cpu;
}

void compute_node_parse_ticks(const char *text, struct compute_node_ticks *ret_ticks)
{
    struct compute_node_ticks ticks = {0};
    unsigned long long part[8] = {0}; /* user nice system idle iowait irq softirq steal */
    int got = sscanf(text, "cpu %llu %llu %llu %llu %llu %llu %llu %llu", &part[0], &part[1], &part[2],
                     &part[3], &part[4], &part[5], &part[6], &part[7]);
    for (int i = 0; i < got; i++) {
        ticks.total += part[i];
        ticks.busy += i == 3 || i == 4 ? 0 : part[i];
    }
    ticks.wait = part[4];
    *ret_ticks = ticks;
}

double compute_node_parse_pressure(const char *text)
{
    static const char some[] = "some ";
    static const char key[] = " avg60=";
    const char *at = text != NULL && atl_text_begins(text, some) ? strstr(text, key) : NULL;
    if (at == NULL || at > text + strcspn(text, "\n"))
        return -1;
    char *end = NULL;
    double percent = strtod(at + sizeof key - 1, &end);
    return *end == ' ' && percent >= 0 && percent <= 100 ? percent / 100 : -1;
}

uint64_t compute_node_parse_meminfo(const char *text, const char *name)
{
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line)) {
        const char *value = value_of(line, name);
        if (value != NULL)
            return strtoull(value, NULL, 10) * 1024;
    }
    return 0;
}

/* A line has a name, a type and a value. */
static uint64_t read_arc_value(const char *arcstats, const char *start)
{
    const char *line = strstr(arcstats, start);
    char *rest = NULL;
    return line != NULL && strtoull(line + strlen(start), &rest, 10) != 0 ? strtoull(rest, NULL, 10) : 0;
}

uint64_t compute_node_available_memory(const char *meminfo, const char *arcstats)
{
    const uint64_t total = compute_node_parse_meminfo(meminfo, "MemTotal");
    const uint64_t size = read_arc_value(arcstats, "\nsize ");
    const uint64_t least = read_arc_value(arcstats, "\nc_min ");
    const uint64_t available =
        compute_node_parse_meminfo(meminfo, "MemAvailable") + (size > least ? size - least : 0);
    return available < total ? available : total;
}

void compute_node_parse_loadavg(const char *text, struct atl_arena *arena, char *ret_loads[3])
{
    for (int i = 0; i < 3; i++) {
        size_t length = strspn(text, "0123456789.");
        ret_loads[i] = length > 0 ? atl_arena_strndup(arena, text, length) : atl_arena_strdup(arena, "0.00");
        text += length;
        text += *text == ' ' ? 1 : 0;
    }
}

const char *compute_node_parse_zone(const char *link, const char *file, struct atl_arena *arena)
{
    const char *zone_folder = strstr(link, "zoneinfo/");
    if (zone_folder != NULL && zone_folder[9] != '\0')
        return atl_arena_strdup(arena, zone_folder + 9);
    size_t length = strcspn(file, " \t\r\n");
    return length > 0 ? atl_arena_strndup(arena, file, length) : "UTC";
}
