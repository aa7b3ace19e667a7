/* Sets the time zone of a guest. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "ct/helper/helper.h"
#include "io/fs.h"

constexpr int RULES_BYTES_MAX = 1 << 20;

#define ZONES "/usr/share/zoneinfo/"

static void read_host_zone(char *name, size_t size)
{
    char link[256] = "";
    const char *at = readlink("/etc/localtime", link, sizeof link - 1) > 0 ? strstr(link, "zoneinfo/") : NULL;
    (void)atl_copy(name, size, at != NULL ? at + strlen("zoneinfo/") : "UTC"); /* fits */
}

void compute_ct_zone_init(struct compute_ct_zone *zone, const Atoll__Lxc__V1__Setup *setup)
{
    *zone = (struct compute_ct_zone){0};
    if (setup == NULL || setup->timezone == NULL)
        return;
    if (strcmp(setup->timezone, "host") == 0)
        read_host_zone(zone->name, sizeof zone->name);
    else
        (void)atl_copy(zone->name, sizeof zone->name, setup->timezone); /* a truncated name is not found */
    ATL_FREE_AT_EXIT char *path = atl_format(ZONES "%s", zone->name);
    if (atl_fs_read(path, RULES_BYTES_MAX, NULL, &zone->rules, NULL) != ATL_OK)
        atl_buf_reset(&zone->rules); /* the guest may have the zone itself */
}

void compute_ct_zone_done(struct compute_ct_zone *zone)
{
    atl_buf_done(&zone->rules);
}

/* systemd reads the name of the zone from the link. A guest without zone files gets a copy of the rules. */
static bool set_localtime(const struct compute_ct_zone *zone)
{
    static const char temporary[] = "/etc/localtime.atoll-new";
    ATL_FREE_AT_EXIT char *path = atl_format(ZONES "%s", zone->name);
    const struct atl_fs_replace_options options = {.temporary = temporary, .mode = 0644};
    if (access(path, F_OK) != 0)
        return zone->rules.length > 0 && atl_fs_replace("/etc/localtime", zone->rules.data,
                                                        zone->rules.length, &options, NULL) == ATL_OK;
    (void)unlink(temporary); /* left by a crash */
    return symlink(path, temporary) == 0 && rename(temporary, "/etc/localtime") == 0;
}

void compute_ct_zone_apply(const struct compute_ct_zone *zone)
{
    if (zone->name[0] == '\0' || compute_ct_file_is_ignored("/etc/localtime"))
        return;
    ATL_FREE_AT_EXIT char *line = atl_format("%s\n", zone->name);
    const struct atl_fs_replace_options options = {.temporary = "/etc/timezone.atoll-new", .mode = 0644};
    if (!set_localtime(zone) ||
        (access("/etc/timezone", F_OK) == 0 && !compute_ct_file_is_ignored("/etc/timezone") &&
         atl_fs_replace("/etc/timezone", line, strlen(line), &options, NULL) != ATL_OK))
        (void)fprintf(stderr, "<4>cannot set the time zone '%s': %s\n", zone->name, strerror(errno));
}
