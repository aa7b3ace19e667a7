/* Turns pushes into figures, and rows of the status view into samples. */
#include "core/metrics/sample.h"

#include <string.h>

#define FIELD(message, name) ((message)->has_##name ? (double)(message)->name : CONFIG_UNKNOWN)

static void set_fraction(struct config_figures *figures, enum config_figure figure, double value)
{
    figures->now[figure] = (float)(config_value_known(value) ? value : CONFIG_UNKNOWN);
}

static void reset_fractions(struct config_figures *figures, const Atoll__Store__V1__Stalls *stalls)
{
    for (size_t i = 0; i < CONFIG_FRACTIONS; i++)
        figures->now[i] = (float)CONFIG_UNKNOWN;
    if (stalls == NULL)
        return;
    set_fraction(figures, CONFIG_CPU_SOME, FIELD(stalls, cpu_some));
    set_fraction(figures, CONFIG_CPU_FULL, FIELD(stalls, cpu_full));
    set_fraction(figures, CONFIG_IO_SOME, FIELD(stalls, io_some));
    set_fraction(figures, CONFIG_IO_FULL, FIELD(stalls, io_full));
    set_fraction(figures, CONFIG_MEMORY_SOME, FIELD(stalls, memory_some));
    set_fraction(figures, CONFIG_MEMORY_FULL, FIELD(stalls, memory_full));
}

void config_figures_set_guest(struct config_figures *figures, const Atoll__Store__V1__GuestStatus *from)
{
    reset_fractions(figures, from->stalls);
    figures->started_s = from->started;
}

void config_figures_set_node(struct config_node_figures *node, const Atoll__Store__V1__NodeStatus *from)
{
    static const enum config_figure loads[] = {CONFIG_LOAD1, CONFIG_LOAD5, CONFIG_LOAD15};
    reset_fractions(&node->figures, from->stalls);
    node->figures.started_s = from->started;
    set_fraction(&node->figures, CONFIG_IOWAIT, FIELD(from, iowait));
    for (size_t i = 0; i < from->n_loadavg && i < ATL_COUNT(loads); i++)
        set_fraction(&node->figures, loads[i], from->loadavg[i]);
    node->swap = FIELD(from, swap);
    node->maxswap = FIELD(from, maxswap);
    node->netin = FIELD(from, netin);
    node->netout = FIELD(from, netout);
}

static void read_row(struct config_sample *sample)
{
    const Atoll__Cluster__V1__ResourcesRow *row = sample->row;
    double *value = sample->value;
    for (size_t i = 0; i < CONFIG_FIGURES; i++)
        value[i] = CONFIG_UNKNOWN;
    if (!sample->known)
        return;
    for (size_t i = 0; sample->figures != NULL && i < CONFIG_FRACTIONS; i++)
        value[i] = sample->figures->now[i];
    value[CONFIG_CPU] = FIELD(row, cpu);
    value[CONFIG_MAXCPU] = FIELD(row, maxcpu);
    value[CONFIG_MEM] = FIELD(row, mem);
    value[CONFIG_MAXMEM] = FIELD(row, maxmem);
    value[CONFIG_MEMHOST] =
        row->memhost > 0 ? (double)row->memhost : CONFIG_UNKNOWN; /* REST has 0 for unknown */
    value[CONFIG_DISK] = FIELD(row, disk);
    value[CONFIG_MAXDISK] = FIELD(row, maxdisk);
    value[CONFIG_UPTIME] = FIELD(row, uptime);
    value[CONFIG_NETIN] = FIELD(row, netin);
    value[CONFIG_NETOUT] = FIELD(row, netout);
    value[CONFIG_DISKREAD] = FIELD(row, diskread);
    value[CONFIG_DISKWRITE] = FIELD(row, diskwrite);
}

static bool has_status(const Atoll__Cluster__V1__ResourcesRow *row, const char *status)
{
    return row->status != NULL && strcmp(row->status, status) == 0;
}

static void read_node(struct config_node_row *node, struct config_sample *sample)
{
    *sample = (struct config_sample){.kind = CONFIG_KIND_NODE,
                                     .row = &node->row,
                                     .acl_path = node->acl_path,
                                     .figures = &node->metrics.figures,
                                     .known = node->row.has_cpu,
                                     .up = has_status(&node->row, "online")};
    read_row(sample);
    if (!sample->known)
        return;
    sample->value[CONFIG_SWAP] = node->metrics.swap;
    sample->value[CONFIG_MAXSWAP] = node->metrics.maxswap;
    sample->value[CONFIG_NETIN] = node->metrics.netin;
    sample->value[CONFIG_NETOUT] = node->metrics.netout;
    if (node->row.has_mem && node->row.has_maxmem)
        sample->value[CONFIG_MEMAVAILABLE] = sample->value[CONFIG_MAXMEM] - sample->value[CONFIG_MEM];
}

static void read_guest(struct config_guest_row *guest, struct config_sample *sample)
{
    *sample = (struct config_sample){.kind = CONFIG_KIND_GUEST,
                                     .row = &guest->row,
                                     .acl_path = guest->acl_path,
                                     .figures = &guest->metrics,
                                     .known = guest->row.has_cpu,
                                     .up = has_status(&guest->row, "running")};
    read_row(sample);
}

static void read_storage(const struct config_storage_row *storage, struct config_sample *sample)
{
    *sample = (struct config_sample){.kind = CONFIG_KIND_STORAGE,
                                     .row = &storage->row,
                                     .acl_path = storage->acl_path,
                                     .known = storage->row.has_maxdisk,
                                     .up = has_status(&storage->row, "available")};
    read_row(sample);
}

static bool is_wanted(const struct config_samples *samples, const Atoll__Cluster__V1__ResourcesRow *row)
{
    return row->node != NULL && (samples->node == NULL || strcmp(row->node, samples->node) == 0);
}

bool config_samples_next(struct config_samples *samples, struct config_sample *ret_sample)
{
    size_t node_count = 0;
    size_t guest_count = 0;
    size_t storage_count = 0;
    struct config_node_row *const *nodes = config_status_nodes(samples->status, &node_count);
    struct config_guest_row *const *guests = config_status_guests(samples->status, &guest_count);
    struct config_storage_row *const *storages = config_status_storages(samples->status, &storage_count);
    while (samples->position < node_count) {
        struct config_node_row *node = nodes[samples->position++];
        if (is_wanted(samples, &node->row)) {
            read_node(node, ret_sample);
            return true;
        }
    }
    while (samples->position < node_count + guest_count) {
        struct config_guest_row *guest = guests[samples->position++ - node_count];
        if (is_wanted(samples, &guest->row)) {
            read_guest(guest, ret_sample);
            return true;
        }
    }
    while (samples->position < node_count + guest_count + storage_count) {
        const struct config_storage_row *storage = storages[samples->position++ - node_count - guest_count];
        if (is_wanted(samples, &storage->row)) {
            read_storage(storage, ret_sample);
            return true;
        }
    }
    return false;
}

void config_samples_accumulate(const struct config_status *status)
{
    struct config_samples samples = {.status = status};
    struct config_sample sample;
    while (config_samples_next(&samples, &sample)) {
        for (size_t i = 0; sample.figures != NULL && i < CONFIG_FRACTIONS; i++) {
            if (!config_value_known(sample.value[i]) || sample.figures->count[i] == UINT8_MAX)
                continue;
            sample.figures->sum[i] += (float)sample.value[i];
            sample.figures->count[i]++;
        }
    }
}

void config_sample_take_average(struct config_sample *sample)
{
    struct config_figures *figures = sample->figures;
    for (size_t i = 0; figures != NULL && i < CONFIG_FRACTIONS; i++) {
        if (figures->count[i] > 0 && i != CONFIG_MAXCPU) /* clients expect a whole number of processors */
            sample->value[i] = (double)figures->sum[i] / figures->count[i];
        figures->sum[i] = 0;
        figures->count[i] = 0;
    }
}
