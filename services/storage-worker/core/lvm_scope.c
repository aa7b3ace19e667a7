/* Decides which devices a command of lvm reads; see lvm_scope.h. */
#include "core/lvm_scope.h"

#include <string.h>

#include "core/disks/reports.h"
#include "pure/base/number.h"
#include "pure/base/text.h"

/*
 * A power cut can leak blocks of a thin pool. The thin_check of Debian 13 refuses such a pool unless it may
 * repair it. Both releases still refuse real damage.
 * The hints of one node do not show a disk that another node has added to a shared group.
 */
#define LVM_SETTINGS                                                                                         \
    "--config=report{time_format=\"%s\"} global{thin_check_options=[\"-q\",\"--auto-repair\"]} "             \
    "devices{hints=\"none\""
/*
 * A guest may give its own volume group the name of the node's. And ZFS cannot remove a zvol that LVM scans.
 * So LVM reads a zvol or an RBD image only if a link shows that it belongs to no guest.
 */
#define GUEST_RULES                                                                                          \
    "\"r!^/dev/(zvol|rbd)/.*/([a-z]+-)*(vm|base)-[0-9]+-!\",\"a!^/dev/(zvol|rbd)/!\","                       \
    "\"r!^/dev/(zd|rbd)[0-9]!\""

struct worker_members worker_members_read(char *report, const char *group, struct atl_arena *arena)
{
    enum { PV_NAME, VG_NAME, VG_UUID, PV_COUNT, PV_MISSING, PV_CELLS };
    struct worker_members members = {.uuid = "", .devices = ""};
    uint64_t expected = 0;
    uint64_t rows = 0;
    bool lacks_device = false;
    for (char *cells[PV_CELLS]; worker_next_row(&report, cells, PV_CELLS);) {
        if (strcmp(cells[VG_NAME], group) != 0)
            continue;
        uint64_t count = 0; /* 0 in the row of a copy */
        if (atl_uint_from_text(cells[PV_COUNT], &count) && count > 0 && expected == 0) {
            expected = count;
            members.uuid = cells[VG_UUID];
        }
        rows++;
        lacks_device = lacks_device || strcmp(cells[PV_MISSING], "0") != 0;
        if (cells[PV_NAME][0] == '/')
            members.devices = atl_arena_format(arena, "%s%s%s", members.devices,
                                               members.devices[0] != '\0' ? "," : "", cells[PV_NAME]);
    }
    members.is_complete = expected > 0 && rows >= expected && !lacks_device;
    members.is_unique = rows == expected;
    return members;
}

bool worker_members_match(const char *report, const struct worker_members *known, struct atl_arena *arena)
{
    size_t count = 1;
    for (const char *at = known->devices; *at != '\0'; at++)
        count += *at == ',';
    return strstr(report, atl_arena_format(arena, "|%s|%zu|0\n", known->uuid, count)) != NULL;
}

static bool has_setting(const char *text, const char *name)
{
    for (const char *at = text; *at != '\0';) {
        const char *rest = atl_text_after(at, name);
        if (rest != NULL && rest[strspn(rest, " \t\r\n")] == '=')
            return true;
        at += strcspn(at, *at == '#' ? "\n" : " \t\n{/#");
        at += *at != '\0' && *at != '#';
    }
    return false;
}

void worker_lvm_filters_read(const char *text, struct worker_lvm_filters *filters)
{
    filters->has_filter = filters->has_filter || has_setting(text, "filter");
    filters->has_global_filter = filters->has_global_filter || has_setting(text, "global_filter");
}

/* A device must pass both lists. In one list, a rule that accepts a link wins over one against the device. */
const char *worker_lvm_config(const struct worker_lvm_filters *own, const char *skipped,
                              struct atl_arena *arena)
{
    const char *rule = skipped[0] != '\0' ? atl_arena_format(arena, "\"r!^/dev/(%s)$!\"", skipped) : NULL;
    const char *global = "";
    if (rule != NULL && !own->has_global_filter) {
        global = atl_arena_format(arena, " global_filter=[%s]", rule);
        rule = NULL;
    }
    if (own->has_filter)
        return atl_arena_format(arena, "%s%s}", LVM_SETTINGS, global);
    return atl_arena_format(arena, "%s%s filter=[%s%s%s]}", LVM_SETTINGS, global, rule ?: "",
                            rule != NULL ? "," : "", GUEST_RULES);
}
