/* Reads cores, memory and disks from the file of a guest. */
#include "core/identity/guest_usage.h"

#include <stdlib.h>
#include <string.h>

#include "core/tree/path.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/codec/guest_file.h"
#include "pure/config/files.h"

constexpr int MEMORY_DEFAULT_MIB = 512;
constexpr int MIB = 1 << 20;
constexpr int COUNT_MAX = 1 << 20;
#define AMOUNT_MAX 1e12 /* sums of these cannot overflow */

struct part { /* one section of the file; 0: not set */
    int64_t cores, sockets, smp, cpulimit, memory_mib, disk_mib;
    int sizeless;
    bool has_disks;
    bool is_locked;
    bool is_snapshot;
};

/* Rounds up. */
static int64_t amount_of(double number, double max)
{
    if (!(number > 0))
        return 0;
    int64_t whole = (int64_t)(number < max ? number : max);
    return whole + ((double)whole < number && number < max);
}

static void add_disk(struct part *part, const struct atl_guest_volume *disk, bool is_container,
                     struct atl_list *volumes, struct atl_arena *arena)
{
    const char *volume = disk->volume;
    const char *size = disk->size;
    part->has_disks = true;
    const char *name = strchr(volume, ':');
    bool is_image = name != NULL && (atl_text_begins(name, ":iso/") || strstr(name, "cloudinit") != NULL);
    if (volume[0] == '/' || name == NULL || is_image ||
        (!part->is_snapshot && size != NULL && atl_list_has(volumes, volume)))
        return;
    uint64_t bytes = 0;
    double gibibytes = 0; /* of a volume that is not allocated yet */
    if (atl_double_from_text(name + 1, &gibibytes))
        bytes = (uint64_t)amount_of(gibibytes * 1024, AMOUNT_MAX) * MIB;
    else if (size == NULL || !atl_size_from_text(size, &bytes))
        bytes = 0;
    part->disk_mib += amount_of((double)bytes / MIB, AMOUNT_MAX);
    part->sizeless += is_container && bytes == 0;
    if (!part->is_snapshot)
        atl_list_add(volumes, volume, arena);
}

static void read_setting(struct part *part, const char *key, const char *value)
{
    const char *current = strstr(value, "current=");
    double number = strtod(current != NULL ? current + strlen("current=") : value, NULL);
    if (strcmp(key, "cores") == 0)
        part->cores = amount_of(number, COUNT_MAX);
    else if (strcmp(key, "sockets") == 0)
        part->sockets = amount_of(number, COUNT_MAX);
    else if (strcmp(key, "smp") == 0)
        part->smp = amount_of(number, COUNT_MAX);
    else if (strcmp(key, "cpulimit") == 0)
        part->cpulimit = amount_of(number, COUNT_MAX);
    else if (strcmp(key, "memory") == 0)
        part->memory_mib = amount_of(number, AMOUNT_MAX);
    else if (strcmp(key, "lock") == 0)
        part->is_locked = true;
}

/* A pending deletion brings back the default. atl_file_plain() leaves that line out. */
static void delete_settings(struct part *part, const void *bytes, size_t size, struct atl_arena *arena)
{
    const struct atl_list list =
        atl_list_from_text(atl_guest_file_value(bytes, size, "PENDING", "delete", arena) ?: "", arena);
    for (size_t i = 0; i < list.count; i++)
        read_setting(part, list.items[i] + (list.items[i][0] == '!'), "0");
}

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static void count_part(struct config_guest_usage *usage, const struct part *part, bool is_container)
{
    /* The file that reserves an id may have no settings yet. */
    bool has_defaults = !part->is_locked || part->has_disks;
    int64_t memory_mib = part->memory_mib == 0 && has_defaults ? MEMORY_DEFAULT_MIB : part->memory_mib;
    int64_t cores = larger(part->sockets != 0 ? part->sockets : part->smp, 1) * larger(part->cores, 1);
    if (is_container)
        cores = part->cores != 0 ? part->cores : part->cpulimit;
    usage->amounts[CONFIG_CORES] = larger(usage->amounts[CONFIG_CORES], cores);
    usage->amounts[CONFIG_MEMORY] = larger(usage->amounts[CONFIG_MEMORY], memory_mib);
    usage->amounts[CONFIG_DISK] = larger(usage->amounts[CONFIG_DISK], part->disk_mib);
    usage->unbounded[CONFIG_CORES] |= cores == 0 && has_defaults;
    usage->unbounded[CONFIG_DISK] = (int)larger(usage->unbounded[CONFIG_DISK], part->sizeless);
}

/* Reads the settings of one section, and moves *at to the next header. The state of the firmware is too small
 * to count. */
static void read_part(struct part *part, const struct atl_guest_file *file, size_t *at, bool is_container,
                      struct atl_list *volumes, struct atl_arena *arena)
{
    for (; *at < file->count && file->items[*at].key[0] != '\0'; ++*at) {
        const struct atl_guest_line *line = &file->items[*at];
        const enum atl_volume_role role = atl_volume_role_of(line->key);
        if (atl_volume_is_attached(role) && role != ATL_VOLUME_FIRMWARE) {
            const struct atl_guest_volume disk = atl_guest_volume_of(line, arena);
            add_disk(part, &disk, is_container, volumes, arena);
        } else {
            read_setting(part, line->key, line->value);
        }
    }
}

struct config_guest_usage config_guest_usage(const char *path, const void *bytes, size_t size,
                                             struct atl_arena *arena)
{
    struct config_guest_usage usage = {.amounts = {[CONFIG_GUESTS] = 1}};
    bool is_container = config_guest_path(path).type == CONFIG_LXC;
    char *plain ATL_FREE_AT_EXIT = atl_file_plain(path, size > 0 ? bytes : "", size);
    const struct atl_guest_file file = atl_guest_file_read(plain, strlen(plain), arena);
    struct part current = {0};
    size_t at = 0;
    read_part(&current, &file, &at, is_container, &usage.volumes, arena);
    struct part next = current;
    count_part(&usage, &current, is_container);
    delete_settings(&next, bytes, size, arena);
    while (at < file.count) {
        struct part snapshot = {.is_snapshot = true};
        const char *section = file.items[at++].section;
        read_part(strcmp(section, "PENDING") == 0 ? &next : &snapshot, &file, &at, is_container,
                  &usage.volumes, arena);
        if (atl_guest_section_is_snapshot(section))
            count_part(&usage, &snapshot, is_container);
    }
    count_part(&usage, &next, is_container);
    return usage;
}
