/* Reads cores, memory and disks from the file of a guest. */
#include "core/identity/guest_usage.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "core/tree/path.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/config/files.h"
#include "pure/formats/lines.h"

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

/* Returns the value of a key in a property string, or NULL. */
static const char *property_of(const char *text, const char *key, struct atl_arena *arena)
{
    const char *found = strstr(atl_arena_format(arena, ",%s", text), atl_arena_format(arena, ",%s=", key));
    return found != NULL
               ? atl_arena_strndup(arena, found + strlen(key) + 2, strcspn(found + strlen(key) + 2, ","))
               : NULL;
}

static void add_disk(struct part *part, const char *value, bool is_container, struct atl_list *volumes,
                     struct atl_arena *arena)
{
    const char *volume = property_of(value, is_container ? "volume" : "file", arena);
    const char *size = property_of(value, "size", arena);
    if (volume == NULL)
        volume = atl_arena_strndup(arena, value, strcspn(value, ","));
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

static bool is_disk(const char *key)
{
    static const char *const patterns[] = {"ide[0-9]*",    "sata[0-9]*", "scsi[0-9]*",
                                           "virtio[0-9]*", "mp[0-9]*",   "rootfs"};
    for (size_t i = 0; i < ATL_COUNT(patterns); i++)
        if (fnmatch(patterns[i], key, 0) == 0)
            return true;
    return false;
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
static void delete_settings(struct part *part, const char *file, struct atl_arena *arena)
{
    static const char key[] = "\ndelete:";
    const char *line = strstr(file, key);
    const char *names = line != NULL ? line + strlen(key) : "";
    const struct atl_list list =
        atl_list_from_text(atl_arena_strndup(arena, names, strcspn(names, "\n")), arena);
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

/* Reads the settings up to the next header, and returns that. NULL: the file has ended. */
static const char *read_part(struct part *part, char **rest, bool is_container, struct atl_list *volumes,
                             struct atl_arena *arena)
{
    for (char *line = strsep(rest, "\n"); line != NULL; line = strsep(rest, "\n")) {
        char *key = NULL;
        char *value = NULL;
        if (line[0] == '[')
            return line;
        if (line[0] == '#' || atl_text_pair(line, &key, &value) != ':')
            continue;
        if (is_disk(key))
            add_disk(part, value, is_container, volumes, arena);
        else
            read_setting(part, key, value);
    }
    return NULL;
}

struct config_guest_usage config_guest_usage(const char *path, const void *bytes, size_t size,
                                             struct atl_arena *arena)
{
    struct config_guest_usage usage = {.amounts = {[CONFIG_GUESTS] = 1}};
    bool is_container = config_guest_path(path).type == CONFIG_LXC;
    const char *file = size > 0 ? atl_arena_strndup(arena, bytes, size) : "";
    char *plain ATL_FREE_AT_EXIT = atl_file_plain(path, file, strlen(file));
    char *rest = plain;
    struct part current = {0};
    const char *header = read_part(&current, &rest, is_container, &usage.volumes, arena);
    struct part next = current;
    count_part(&usage, &current, is_container);
    delete_settings(&next, file, arena);
    while (header != NULL) {
        struct part snapshot = {.is_snapshot = true};
        bool is_pending = strcmp(header, "[PENDING]") == 0 || strcmp(header, "[pve:pending]") == 0;
        bool is_snapshot = !is_pending && strchr(header, ':') == NULL;
        header = read_part(is_pending ? &next : &snapshot, &rest, is_container, &usage.volumes, arena);
        if (is_snapshot)
            count_part(&usage, &snapshot, is_container);
    }
    count_part(&usage, &next, is_container);
    return usage;
}
