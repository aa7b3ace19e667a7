/* Reads and keeps the switches of the firewall; see firewall_switches.h. */
#include "pure/config/firewall_switches.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "pure/base/text.h"
#include "pure/config/files.h"
#include "pure/formats/stored_format.h"

static struct atl_fw_entry *find_option(const struct atl_fw_file *file, const char *name)
{
    return atl_fw_entry_find(atl_fw_section_find(file, ATL_FW_OPTIONS, NULL), name);
}

bool atl_fw_has_switch(const struct atl_fw_file *file)
{
    return find_option(file, "enable") != NULL;
}

bool atl_fw_stands_alone(const struct atl_fw_file *own, uint32_t format)
{
    return format >= ATL_STORED_FORMAT_SEPARATION &&
           (own->scope == ATL_FW_GUEST || own->scope == ATL_FW_VNET) &&
           !atl_fw_is_on(own, ATL_FW_NEEDS_SWITCHES);
}

bool atl_fw_cluster_allows(const struct atl_fw_file *cluster, const struct atl_fw_file *own, uint32_t format)
{
    return atl_fw_is_on(cluster, "enable") ||
           (!atl_fw_has_switch(cluster) && atl_fw_stands_alone(own, format));
}

bool atl_fw_filters(const struct atl_fw_file *cluster, const struct atl_fw_file *own, uint32_t format)
{
    return atl_fw_is_on(own, "enable") && atl_fw_cluster_allows(cluster, own, format);
}

/* NULL removes the option. */
static void set_option(struct atl_fw_file *file, const char *name, const char *value, struct atl_arena *arena)
{
    struct atl_fw_section *section = atl_fw_section_add(file, ATL_FW_OPTIONS, NULL, arena);
    for (const struct atl_fw_entry *old; (old = atl_fw_entry_find(section, name)) != NULL;)
        atl_fw_entry_remove(section, (size_t)(old - section->entries), arena);
    if (value != NULL)
        (void)atl_fw_entry_insert(section, section->count,
                                  &(const struct atl_fw_entry){.name = name, .value = value}, arena);
}

static const char *file_to_text(const struct atl_fw_file *file, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_fw_file_write(file, &text);
    return atl_arena_strdup(arena, text.data);
}

/* Looks at the present and the pending settings, which come before the snapshots. */
static bool has_unset_interface(const struct atl_fw_arrival *arrival)
{
    ATL_FREE_AT_EXIT char *plain =
        atl_file_plain(arrival->guest_path, arrival->guest_bytes, arrival->guest_size);
    char *rest = plain;
    for (const char *line; (line = strsep(&rest, "\n")) != NULL;) {
        const char *number = atl_text_after(line, "net");
        if (line[0] == '[' && strcmp(line, "[PENDING]") != 0 && strchr(line, ':') == NULL)
            break;
        if (number != NULL && strspn(number, "0123456789") > 0 && strstr(line, "firewall=") == NULL)
            return true;
    }
    return false;
}

const char *atl_fw_keep_switches(const struct atl_fw_arrival *arrival, struct atl_arena *arena)
{
    struct atl_fw_file *own = arrival->own;
    if (own->is_unreadable || !atl_fw_is_on(own, "enable") || find_option(own, ATL_FW_NEEDS_SWITCHES) != NULL)
        return NULL;
    if (arrival->has_cluster_switch && (arrival->guest_path == NULL || !has_unset_interface(arrival)))
        return NULL;
    set_option(own, ATL_FW_NEEDS_SWITCHES, "1", arena);
    return file_to_text(own, arena);
}

const char *atl_fw_keep_on(struct atl_fw_file *restored, const struct atl_fw_file *present,
                           struct atl_arena *arena)
{
    const bool needs_switches = atl_fw_is_on(present, ATL_FW_NEEDS_SWITCHES);
    if (restored->is_unreadable || !atl_fw_is_on(present, "enable"))
        return NULL;
    if (atl_fw_is_on(restored, "enable") && atl_fw_is_on(restored, ATL_FW_NEEDS_SWITCHES) == needs_switches)
        return NULL;
    set_option(restored, "enable", "1", arena);
    set_option(restored, ATL_FW_NEEDS_SWITCHES, needs_switches ? "1" : NULL, arena);
    return file_to_text(restored, arena);
}

const char *atl_fw_empty_ip_filters(struct atl_fw_file *file, struct atl_arena *arena)
{
    static const char prefix[] = "ipfilter-net";
    bool is_changed = false;
    for (size_t i = 0; i < file->count && !file->is_unreadable; i++) {
        struct atl_fw_section *set = file->sections[i];
        if (set->part != ATL_FW_SET || strncasecmp(set->header.name ?: "", prefix, strlen(prefix)) != 0)
            continue;
        is_changed |= set->count > 0;
        set->count = 0;
    }
    return is_changed ? file_to_text(file, arena) : NULL;
}
