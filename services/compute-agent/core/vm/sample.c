/* Converts the hypervisor's statistics of a running VM for the API. */
#include "core/vm/sample.h"

#include <string.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "core/vm/domxml.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/codec/json_write.h"
#include "pure/formats/json_read.h"

constexpr int KIB = 1024;
constexpr int BYTES_IN = 0;
constexpr int BYTES_OUT = 1;
constexpr int BALLOON_TOTAL = 0;

struct counter {
    const char *field; /* the end of libvirt's name */
    const char *key;   /* in the API */
    uint64_t factor;
};

/* libvirt counts traffic from the guest's point of view. */
static const struct counter net_counters[COMPUTE_COUNTERS] = {
    [BYTES_IN] = {"rx.bytes", "netin", 1},
    [BYTES_OUT] = {"tx.bytes", "netout", 1},
};

/* QEMU's query-blockstats has the names of the API. */
static const struct counter disk_counters[COMPUTE_COUNTERS] = {
    [BYTES_IN] = {.key = "rd_bytes"}, [BYTES_OUT] = {.key = "wr_bytes"}, {.key = "rd_operations"},
    {.key = "wr_operations"},         {.key = "flush_operations"},       {.key = "rd_total_time_ns"},
    {.key = "wr_total_time_ns"},      {.key = "flush_total_time_ns"},
};

static const struct counter balloon_counters[COMPUTE_COUNTERS] = {
    [BALLOON_TOTAL] = {"balloon.available", "total_mem", KIB},
    {"balloon.unused", "free_mem", KIB},
    {"balloon.swap_in", "mem_swapped_in", KIB},
    {"balloon.swap_out", "mem_swapped_out", KIB},
    {"balloon.major_fault", "major_page_faults", 1},
    {"balloon.minor_fault", "minor_page_faults", 1},
    {"balloon.last-update", "last_update", 1},
};

static void counter_set(const struct counter *table, const char *field, uint64_t number, uint64_t *values)
{
    for (size_t i = 0; i < COMPUTE_COUNTERS && table[i].field != NULL; i++)
        if (strcmp(field, table[i].field) == 0)
            values[i] = number * table[i].factor;
}

static void read_guest(const char *field, uint64_t number, struct compute_sample *sample)
{
    if (strcmp(field, "cpu.time") == 0)
        sample->cpu_ns = number;
    else if (strcmp(field, "vcpu.current") == 0)
        sample->vcpus = (uint32_t)number;
    else if (strcmp(field, "balloon.maximum") == 0)
        sample->maxmem = number * KIB;
    else if (strcmp(field, "balloon.current") == 0)
        sample->balloon = number * KIB;
    else if (strcmp(field, "balloon.rss") == 0)
        sample->memhost = number * KIB;
    else if (strcmp(field, "balloon.usable") == 0)
        sample->free_mem = number * KIB;
    else
        counter_set(balloon_counters, field, number, sample->balloon_report);
}

/* "rx.bytes" of "net.0.rx.bytes"; NULL when the field does not belong to a device. */
static const char *device_field(const char *field)
{
    if (!atl_text_begins(field, "net."))
        return NULL;
    const char *dot = strchr(field + strcspn(field, ".") + 1, '.');
    return dot != NULL ? dot + 1 : NULL;
}

static void sum_counters(struct compute_sample *sample)
{
    for (size_t i = 0; i < sample->device_count; i++) {
        const struct compute_device *device = &sample->devices[i];
        *(device->is_net ? &sample->netin : &sample->diskread) += device->counters[BYTES_IN];
        *(device->is_net ? &sample->netout : &sample->diskwrite) += device->counters[BYTES_OUT];
    }
    if (sample->free_mem > 0 && sample->free_mem < sample->balloon)
        sample->mem = sample->balloon - sample->free_mem;
}

static struct compute_device *add_device(struct compute_sample *sample, size_t *capacity, const char *name,
                                         struct atl_arena *arena)
{
    sample->devices =
        atl_arena_grow(arena, sample->devices, sample->device_count, capacity, sizeof *sample->devices);
    struct compute_device *device = &sample->devices[sample->device_count++];
    *device = (struct compute_device){0};
    (void)atl_copy(device->name, sizeof device->name, name);
    return device;
}

/* The device of a drive is "ua-scsi0", or "/machine/peripheral/ua-virtio0/virtio-backend". */
static void read_disks(const char *blockstats, size_t *capacity, struct atl_arena *arena,
                       struct compute_sample *sample)
{
    ATL_JSON_AT_EXIT json_object *answer = atl_json_parse(blockstats, strlen(blockstats));
    json_object *disk = NULL;
    for (size_t i = 0; (disk = atl_json_item(answer, "return", i)) != NULL; i++) {
        const char *alias = strstr(atl_json_text(disk, "qdev"), "ua-");
        if (alias == NULL)
            continue; /* the firmware */
        const char *name = atl_arena_strndup(arena, alias + 3, strcspn(alias + 3, "/"));
        struct compute_device *device = add_device(sample, capacity, name, arena);
        for (size_t k = 0; k < COMPUTE_COUNTERS; k++)
            device->counters[k] =
                (uint64_t)atl_json_number(atl_json_get(disk, "stats"), disk_counters[k].key);
    }
}

void compute_sample_read(const struct compute_statistic *list, size_t count, const char *blockstats,
                         struct atl_arena *arena, struct compute_sample *sample)
{
    struct compute_device *device = NULL;
    size_t capacity = 0;
    for (size_t i = 0; i < count; i++) {
        const char *field = device_field(list[i].field);
        if (field == NULL) {
            read_guest(list[i].field, list[i].number, sample);
        } else if (strcmp(field, "name") == 0 && list[i].text != NULL) {
            device = add_device(sample, &capacity, list[i].text, arena);
            device->is_net = true;
        } else if (device != NULL) {
            counter_set(net_counters, field, list[i].number, device->counters);
        }
    }
    if (blockstats != NULL)
        read_disks(blockstats, &capacity, arena, sample);
    sum_counters(sample);
}

uint64_t compute_sample_uptime_s(const struct compute_sample *sample, int64_t boot_clock_ms)
{
    int64_t started_ms = sample->process.started_ms;
    return started_ms != 0 && boot_clock_ms > started_ms ? (uint64_t)(boot_clock_ms - started_ms) / 1000 : 0;
}

/* The inverse of compute_disk_target(): "scsi0" for "sda". */
static const char *drive_name(const char *target, struct atl_arena *arena)
{
    static const uint32_t slots[COMPUTE_BUSES] = {
        [COMPUTE_IDE] = 4, [COMPUTE_SATA] = 6, [COMPUTE_SCSI] = 31, [COMPUTE_VIRTIO] = 16};
    char q35[] = "q35";
    auto machine = pb_qemu_machine();
    auto config = pb_qemu_config();
    machine.type = q35;
    config.machine = atl_text_begins(target, "hd") ? NULL : &machine; /* q35 has no "hd" disks */
    for (enum compute_bus bus = COMPUTE_IDE; bus < COMPUTE_BUSES; bus++) {
        for (uint32_t index = 0; index < slots[bus]; index++) {
            char candidate[8];
            compute_disk_target(&config, bus, index, candidate);
            if (strcmp(candidate, target) == 0)
                return atl_arena_format(arena, "%s%" PRIu32, compute_bus_to_text(bus), index);
        }
    }
    return target;
}

static const struct {
    const char *qmpstatus;
    const char *reason;
} pauses[] = {
    [COMPUTE_PAUSE_OTHER] = {"paused", "paused by QEMU"},
    [COMPUTE_PAUSE_USER] = {"paused", "on request"},
    [COMPUTE_PAUSE_NO_SPACE] = {"io-error", "no space for"},
    [COMPUTE_PAUSE_IO_ERROR] = {"io-error", "I/O error on"},
    [COMPUTE_PAUSE_WATCHDOG] = {"watchdog", "watchdog expired"},
    [COMPUTE_PAUSE_SLEEP] = {"suspended", "guest is asleep"},
};

const char *compute_sample_qmpstatus(const struct compute_sample *sample)
{
    if (sample->unresponsive)
        return "not-responding";
    return sample->state == COMPUTE_PAUSED ? pauses[sample->pause.cause].qmpstatus
                                           : compute_state_to_text(sample->state);
}

bool compute_pause_is_io(const struct compute_pause *pause)
{
    return pause->cause == COMPUTE_PAUSE_NO_SPACE || pause->cause == COMPUTE_PAUSE_IO_ERROR;
}

char *compute_pause_reason(const struct compute_pause *pause, struct atl_arena *arena)
{
    if (!compute_pause_is_io(pause))
        return atl_arena_strdup(arena, pauses[pause->cause].reason);
    return atl_arena_format(arena, "%s %s", pauses[pause->cause].reason,
                            pause->target[0] != '\0' ? drive_name(pause->target, arena) : "a disk");
}

static void counters_json(const struct counter *table, const uint64_t *values, struct atl_buf *out)
{
    for (size_t i = 0; i < COMPUTE_COUNTERS && table[i].key != NULL; i++)
        atl_json_add(out, "%s'%s':%" PRIu64, i > 0 ? "," : "", table[i].key, values[i]);
}

static char *devices_json(const struct compute_sample *sample, bool nets, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    atl_buf_char(&out, '{');
    for (size_t i = 0; i < sample->device_count; i++) {
        const struct compute_device *device = &sample->devices[i];
        if (device->is_net != nets)
            continue;
        if (out.length > 1)
            atl_buf_char(&out, ',');
        atl_json_string(&out, device->name, strlen(device->name));
        atl_buf_text(&out, ":{");
        counters_json(nets ? net_counters : disk_counters, device->counters, &out);
        atl_buf_char(&out, '}');
    }
    atl_buf_char(&out, '}');
    return atl_arena_strdup(arena, out.data);
}

char *compute_sample_nics(const struct compute_sample *sample, struct atl_arena *arena)
{
    return devices_json(sample, true, arena);
}

char *compute_sample_blockstat(const struct compute_sample *sample, struct atl_arena *arena)
{
    return devices_json(sample, false, arena);
}

bool compute_sample_has_balloon_driver(const struct compute_sample *sample)
{
    return sample->balloon_report[BALLOON_TOTAL] > 0;
}

char *compute_sample_ballooninfo(const struct compute_sample *sample, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    atl_json_add(&out, "{'actual':%" PRIu64 ",'max_mem':%" PRIu64, sample->balloon, sample->maxmem);
    if (compute_sample_has_balloon_driver(sample)) {
        atl_buf_char(&out, ',');
        counters_json(balloon_counters, sample->balloon_report, &out);
    }
    atl_buf_char(&out, '}');
    return atl_arena_strdup(arena, out.data);
}
