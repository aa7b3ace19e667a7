/* The names of volumes on btrfs. */
#include "core/subvolume.h"

#include <stdlib.h>
#include <string.h>

static uint32_t find_owner(const char *volume)
{
    for (const char *dash = volume; (dash = strchr(dash, '-')) != NULL; dash++) {
        const size_t digits = strspn(dash + 1, "0123456789");
        if (digits > 0 && digits <= 9 && dash[1] != '0' && dash[1 + digits] == '-')
            return (uint32_t)strtoul(dash + 1, NULL, 10);
    }
    return 0;
}

struct worker_subvolume worker_subvolume_of(const char *volume, struct atl_arena *arena)
{
    const char *dot = strrchr(volume, '.');
    const bool is_raw = dot != NULL && strcmp(dot, ".raw") == 0;
    return (struct worker_subvolume){.name = is_raw ? atl_arena_strndup(arena, volume, (size_t)(dot - volume))
                                                    : volume,
                                     .vmid = find_owner(volume),
                                     .is_folder = dot != NULL && strcmp(dot, ".subvol") == 0};
}

const char *worker_subvolume_snapshot(const char *subvolume, const char *entry)
{
    const size_t length = strlen(subvolume);
    return strncmp(entry, subvolume, length) == 0 && entry[length] == '@' ? entry + length + 1 : NULL;
}
