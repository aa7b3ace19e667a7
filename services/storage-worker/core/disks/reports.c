/* Reads the reports of LVM and ZFS about whole groups and pools. */
#include "core/disks/reports.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/buf.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

constexpr int CELLS = 7;
constexpr int DEPTH_MAX = 8;

bool worker_next_row(char **text, char **cells, size_t count)
{
    while (*text != NULL) {
        char *line = atl_text_trim(strsep(text, "\n"));
        for (size_t i = 0; i < count; i++)
            cells[i] = strsep(&line, "|\t");
        if (cells[count - 1] != NULL)
            return true;
    }
    return false;
}

static uint64_t number_of(const char *text)
{
    uint64_t value = 0;
    return text != NULL && atl_uint_from_text(text, &value) && value <= INT64_MAX ? value : 0;
}

static double share_of(const char *percent)
{
    double value = 0;
    return atl_double_from_text(percent, &value) && value >= 0 && value <= 100 ? value / 100 : 0;
}

static bool is_volume(const char *device)
{
    return strstr(device, "/dev/zd") == device || strstr(device, "/dev/rbd") == device ||
           strstr(device, "/dev/nbd") == device;
}

Atoll__Disk__V1__Groups *worker_groups_read(char *text, struct atl_arena *arena)
{
    auto groups = pb_disk_groups_new(arena);
    Atoll__Disk__V1__Group *group = NULL;
    for (char *cells[CELLS]; worker_next_row(&text, cells, CELLS);) {
        if (cells[3][0] == '\0' || is_volume(cells[0]))
            continue;
        if (group == NULL || strcmp(group->name, cells[3]) != 0) {
            group = pb_disk_group_new(arena);
            group->name = cells[3];
            pb_disk_group_set_size(group, number_of(cells[4]));
            pb_disk_group_set_free(group, number_of(cells[5]));
            pb_disk_group_set_leaf(group, false);
            pb_disk_groups_add_children(groups, arena, NULL, group);
        }
        auto disk = pb_disk_group_disk_new(arena);
        disk->name = cells[0];
        pb_disk_group_disk_set_size(disk, number_of(cells[1]));
        pb_disk_group_disk_set_free(disk, number_of(cells[2]));
        pb_disk_group_disk_set_leaf(disk, true);
        pb_disk_group_add_children(group, arena, NULL, disk);
        if (number_of(cells[6]) >= group->lvcount) /* two groups may have the same name */
            pb_disk_group_set_lvcount(group, number_of(cells[6]));
    }
    pb_disk_groups_set_leaf(groups, groups->n_children == 0);
    return groups;
}

void worker_thin_pools_read(char *text, struct atl_arena *arena, Atoll__Disk__V1__Report *report)
{
    for (char *cells[CELLS]; worker_next_row(&text, cells, CELLS);) {
        auto pool = pb_disk_thin_pool_new(arena);
        pool->lv = cells[0];
        pool->vg = cells[1];
        pb_disk_thin_pool_set_lv_size(pool, number_of(cells[2]));
        pb_disk_thin_pool_set_used(pool, (uint64_t)((double)pool->lv_size * share_of(cells[3])));
        pb_disk_thin_pool_set_metadata_size(pool, number_of(cells[4]));
        pb_disk_thin_pool_set_metadata_used(pool,
                                            (uint64_t)((double)pool->metadata_size * share_of(cells[5])));
        pb_disk_thin_pool_set_volumes(pool, number_of(cells[6]));
        pb_disk_report_add_thin_pools(report, arena, NULL, pool);
    }
}

void worker_pools_read(char *text, struct atl_arena *arena, Atoll__Disk__V1__Report *report)
{
    for (char *cells[CELLS]; worker_next_row(&text, cells, CELLS);) {
        auto pool = pb_disk_pool_new(arena);
        double ratio = 1;
        pool->name = cells[0];
        pool->health = cells[1];
        pb_disk_pool_set_size(pool, number_of(cells[2]));
        pb_disk_pool_set_alloc(pool, number_of(cells[3]));
        pb_disk_pool_set_free(pool, number_of(cells[4]));
        pb_disk_pool_set_frag(pool, number_of(cells[5]));
        pb_disk_pool_set_dedup(pool, atl_double_from_text(cells[6], &ratio) ? ratio : 1);
        pb_disk_report_add_pools(report, arena, NULL, pool);
    }
}

/* --- zpool status --- */

/* A line has a tab, two blanks for each level, and NAME [STATE [READ WRITE CKSUM] [REMARK]]. */
static void read_member(Atoll__Disk__V1__PoolStatus *pool, char *line, size_t *capacity,
                        struct atl_arena *arena)
{
    Atoll__Disk__V1__Member *last = pool->n_members > 0 ? pool->members[pool->n_members - 1] : NULL;
    auto member = pb_disk_member_new(arena);
    const size_t deepest = last == NULL ? 0 : last->depth + (last->depth < DEPTH_MAX);
    const size_t depth = strspn(line, " ") / 2;
    member->name = atl_text_item(&line, "");
    member->state = atl_text_item(&line, "");
    if (member->name == NULL || (member->state != NULL && strcmp(member->state, "STATE") == 0))
        return;
    if (line != NULL && strspn(line + atl_text_blanks(line), "0123456789") > 0) {
        pb_disk_member_set_read(member, number_of(atl_text_item(&line, "")));
        pb_disk_member_set_write(member, number_of(atl_text_item(&line, "")));
        pb_disk_member_set_cksum(member, number_of(atl_text_item(&line, "")));
    }
    pb_disk_member_set_msg(member, line != NULL ? atl_text_trim(line) : "");
    pb_disk_member_set_depth(member, (uint32_t)(depth < deepest ? depth : deepest));
    pb_disk_member_set_leaf(member, true);
    if (last != NULL)
        last->leaf = member->depth <= last->depth;
    pb_disk_pool_status_add_members(pool, arena, capacity, member);
}

/* Joins the lines that continue a value. */
static char *read_value(char *first, char **text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf value = {0};
    atl_buf_printf(&value, "%s", atl_text_trim(first));
    while (*text != NULL && **text == '\t')
        atl_buf_printf(&value, " %s", atl_text_trim(strsep(text, "\n")));
    return atl_arena_strdup(arena, value.length > 0 ? value.data : "");
}

static void read_progress(Atoll__Disk__V1__PoolStatus *pool, const char *text, struct atl_arena *arena)
{
    if (text == NULL || strstr(text, "in progress") == NULL)
        return;
    const char *end = strstr(text, "% done");
    const char *start = end;
    while (start != NULL && start > text && start[-1] != ' ')
        start--;
    pb_disk_pool_status_set_progress(
        pool, end != NULL ? share_of(atl_arena_strndup(arena, start, (size_t)(end - start))) : 0);
}

Atoll__Disk__V1__PoolStatus *worker_pool_status_read(char **text, struct atl_arena *arena)
{
    auto pool = pb_disk_pool_status_new(arena);
    const struct {
        const char *key;
        char **value;
    } keys[] = {{"pool", &pool->name},     {"state", &pool->state}, {"status", &pool->status},
                {"action", &pool->action}, {"scan", &pool->scan},   {"expand", &pool->expand},
                {"errors", &pool->errors}};
    size_t capacity = 0;
    bool in_config = false;
    while (*text != NULL && (pool->name == NULL || !atl_text_begins(*text, "  pool:"))) {
        char *line = strsep(text, "\n");
        if (line[0] == '\t' && in_config)
            read_member(pool, line + 1, &capacity, arena);
        if (line[0] == '\t' || strchr(line, ':') == NULL)
            continue;
        const char *key = atl_text_trim(strsep(&line, ":"));
        in_config = strcmp(key, "config") == 0;
        for (size_t i = 0; i < ATL_COUNT(keys); i++)
            if (strcmp(keys[i].key, key) == 0)
                *keys[i].value = read_value(line, text, arena);
    }
    read_progress(pool, pool->scan, arena);
    read_progress(pool, pool->expand, arena);
    pb_disk_pool_status_set_state(pool, pool->state ?: "UNKNOWN");
    pb_disk_pool_status_set_errors(pool, pool->errors ?: "");
    return pool->name != NULL ? pool : NULL;
}
