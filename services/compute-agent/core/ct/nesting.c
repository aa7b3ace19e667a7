/* Compares the version of lxc with the first one that runc accepts; see nesting.h. */
#include "core/ct/nesting.h"

#include <string.h>

#include "pure/base/text.h"

/* Earlier profiles deny writes below /sys, and AppArmor takes the detached /proc/sys of runc for that. */
#define FIRST_GOOD_LXC "6.0.4-4+deb13u4"

/* Returns the version without its epoch, or NULL. */
static const char *find_lxc_version(const char *dpkg_status, struct atl_arena *arena)
{
    const char *line = strstr(dpkg_status, "Package: liblxc-common\n");
    for (; line != NULL && *line != '\0' && *line != '\n'; line = atl_text_next_line(line)) {
        const char *version = atl_text_after(line, "Version: ");
        if (version == NULL)
            continue;
        version = atl_text_after(version, "1:") ?: version;
        return atl_arena_strndup(arena, version, strcspn(version, "\n"));
    }
    return NULL;
}

char *compute_ct_nesting_warning(const char *dpkg_status, struct atl_arena *arena)
{
    const char *version = find_lxc_version(dpkg_status, arena);
    if (version != NULL && strverscmp(version, FIRST_GOOD_LXC) >= 0)
        return NULL;
    return atl_arena_format(arena,
                            "features: Docker with runc 1.3.3 or later needs lxc " FIRST_GOOD_LXC
                            " or later for nesting, but this node has %s",
                            version ?: "an unknown version");
}
