/* Changes the settings of ifupdown2; see ifupdown2.h. */
#include "core/host/ifupdown2.h"

#include <string.h>

static size_t count_aware_bridges(const struct sdn_file *file)
{
    size_t count = 0;
    for (size_t i = 0; i < file->count; i++) {
        const char *value = sdn_iface_get(&file->ifaces[i], "bridge-vlan-aware");
        count += value != NULL && sdn_word_is_yes(value);
    }
    return count;
}

const char *sdn_ifupdown2_settings(const char *settings, const struct sdn_file *file, struct atl_arena *arena)
{
    static const char key[] = "\n" SDN_IFUPDOWN2_OPTION;
    if (count_aware_bridges(file) < 2)
        return NULL;
    const char *text = atl_arena_format(arena, "\n%s", settings);
    const char *line = strstr(text, key);
    if (line == NULL)
        return atl_arena_format(arena, "%s%s=1\n", settings, key);

    const char *value = line + strlen(key) + strspn(line + strlen(key), " \t=:");
    if (*value != '0')
        return NULL;
    return atl_arena_format(arena, "%.*s1%s", (int)(value - text - 1), text + 1, value + 1);
}
