/* Reads the report of `lvs` about a volume group, and judges a thin pool. */
#include "core/lvs.h"

#include <string.h>

#include "atoll/storage/v1/worker.msg.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"
#include "pure/storage/storage_types.h"

enum { NAME, ATTRIBUTES, SIZE, POOL, DATA, METADATA, TIME, TAGS, COLUMNS };
/* The positions in lv_attr; see lvs(8). */
constexpr int TYPE_AT = 0;
constexpr int ACCESS_AT = 1;
constexpr int STATE_AT = 4;
constexpr int ZERO_AT = 7;
constexpr int HEALTH_AT = 8;
constexpr int ATTRIBUTE_BYTES = 8;
#define WARNING_SHARE 0.8

static bool is_percentage(const char *text, double *ret_value)
{
    return atl_double_from_text(text, ret_value) && *ret_value >= 0 && *ret_value <= 100;
}

static double share_of(const char *percent)
{
    double value = 0;
    return is_percentage(percent, &value) ? value / 100 : 0;
}

/* A pool without data space ('D') works: the removal of a volume lets it go on. */
static enum worker_lv_health health_of(const char *attributes)
{
    if (attributes[HEALTH_AT] == 'F')
        return WORKER_LV_FAILED;
    return attributes[HEALTH_AT] == 'M' ? WORKER_LV_READ_ONLY : WORKER_LV_WORKS;
}

static bool read_line(char *line, struct worker_lv *ret_lv)
{
    char *cells[COLUMNS];
    for (size_t i = 0; i < COLUMNS; i++)
        cells[i] = strsep(&line, "|");
    uint64_t size_bytes = 0;
    int64_t ctime = 0;
    if (cells[TAGS] == NULL || strlen(cells[ATTRIBUTES]) < ATTRIBUTE_BYTES ||
        !atl_uint_from_text(cells[SIZE], &size_bytes) || size_bytes > INT64_MAX)
        return false;
    const char *attributes = cells[ATTRIBUTES];
    *ret_lv = (struct worker_lv){.name = cells[NAME],
                                 .pool = attributes[TYPE_AT] == 'V' ? cells[POOL] : "",
                                 .tags = cells[TAGS],
                                 .size_bytes = size_bytes,
                                 .data_share = share_of(cells[DATA]),
                                 .metadata_share = share_of(cells[METADATA]),
                                 .health = health_of(attributes),
                                 .has_usage = is_percentage(cells[DATA], &(double){0}),
                                 .ctime = atl_int_from_text(cells[TIME], &ctime) ? ctime : 0,
                                 .is_plain = strchr("-oCmMrR", attributes[TYPE_AT]) != NULL,
                                 .is_pool = attributes[TYPE_AT] == 't',
                                 .is_active = attributes[STATE_AT] == 'a',
                                 .is_writable = attributes[ACCESS_AT] != 'r',
                                 .zeroes = attributes[ZERO_AT] == 'z'};
    return true;
}

struct worker_lvs worker_lvs_read(char *text, struct atl_arena *arena)
{
    struct worker_lvs lvs = {0};
    size_t capacity = 0;
    while (text != NULL) {
        lvs.items = atl_arena_grow(arena, lvs.items, lvs.count, &capacity, sizeof *lvs.items);
        lvs.count += read_line(atl_text_trim(strsep(&text, "\n")), &lvs.items[lvs.count]);
    }
    return lvs;
}

const struct worker_lv *worker_lvs_find(const struct worker_lvs *lvs, const char *name)
{
    return ATL_FIND(lvs->items, lvs->count, name, name);
}

/* Snapshots and base volumes cannot grow. */
static double promised_bytes(const struct worker_lvs *lvs, const struct worker_lv *pool)
{
    double sum = 0;
    for (size_t i = 0; i < lvs->count; i++)
        if (lvs->items[i].is_writable && strcmp(lvs->items[i].pool, pool->name) == 0)
            sum += (double)lvs->items[i].size_bytes;
    return sum;
}

enum atl_code worker_lvs_check_pool(const struct worker_lv *pool, struct atl_error *err)
{
    if (pool->health == WORKER_LV_FAILED)
        return atl_fail(err, ATL_E_IO, NULL,
                        "the thin pool '%s' has failed; the kernel's log may show errors of its disks",
                        pool->name);
    if (pool->health == WORKER_LV_READ_ONLY)
        return atl_fail(
            err, ATL_E_IO, NULL,
            "the thin pool '%s' takes no new writes, because its metadata is full or damaged; repair it "
            "with 'lvconvert --repair', and extend it with 'lvextend --poolmetadatasize'",
            pool->name);
    if (!pool->has_usage)
        return atl_fail(err, ATL_E_IO, NULL, "the thin pool '%s' does not report its usage", pool->name);
    return ATL_OK;
}

Atoll__Storage__V1__WorkerStatus *worker_lvs_judge(const struct worker_lvs *lvs, const struct worker_lv *pool,
                                                   struct atl_arena *arena)
{
    auto status = pb_storage_worker_status_new(arena);
    const double size = (double)pool->size_bytes;
    const double promised = promised_bytes(lvs, pool);
    const uint64_t used_bytes = pool->data_share < 1 ? (uint64_t)(size * pool->data_share) : pool->size_bytes;
    pb_storage_worker_status_set_total_bytes(status, pool->size_bytes);
    pb_storage_worker_status_set_used_bytes(status, used_bytes);
    pb_storage_worker_status_set_avail_bytes(status, pool->size_bytes - used_bytes);
    pb_storage_worker_status_set_zeroed(status, pool->zeroes);
    status->warnings = atl_arena_array(arena, char *, 3);
    if (pool->data_share > WARNING_SHARE)
        status->warnings[status->n_warnings++] = atl_arena_format(
            arena, "the thin pool is %.0f %% full; extend it with 'lvextend --size'", pool->data_share * 100);
    if (pool->metadata_share > WARNING_SHARE)
        status->warnings[status->n_warnings++] = atl_arena_format(
            arena,
            "the metadata of the thin pool is %.0f %% full; extend it with 'lvextend --poolmetadatasize'",
            pool->metadata_share * 100);
    if (promised > size && size > 0)
        status->warnings[status->n_warnings++] = atl_arena_format(
            arena, "the volumes can grow to %.0f %% of the thin pool; guests pause when it is full",
            promised / size * 100);
    return status;
}

bool worker_lvs_has_room_for_templates(const struct worker_lv *pool)
{
    const double share = ATL_KEPT_IMAGES_USED_PERCENT / 100.0;
    return pool->data_share <= share && pool->metadata_share <= share;
}

static bool is_template(const struct worker_lv *lv, const struct worker_lv *pool)
{
    return atl_text_begins(lv->name, WORKER_LVS_TEMPLATE) && !lv->is_writable &&
           strcmp(lv->pool, pool->name) == 0;
}

size_t worker_lvs_count_templates(const struct worker_lvs *lvs, const struct worker_lv *pool)
{
    size_t count = 0;
    for (size_t i = 0; i < lvs->count; i++)
        count += is_template(&lvs->items[i], pool);
    return count;
}

static size_t count_newer_templates(const struct worker_lvs *lvs, const struct worker_lv *pool,
                                    const struct worker_lv *own)
{
    size_t count = 0;
    for (const struct worker_lv *lv = lvs->items; lv < lvs->items + lvs->count; lv++)
        count += is_template(lv, pool) && (lv->ctime > own->ctime || (lv->ctime == own->ctime && lv > own));
    return count;
}

const char **worker_lvs_stale_templates(const struct worker_lvs *lvs, const struct worker_lv *pool,
                                        int64_t now_s, struct atl_arena *arena)
{
    const size_t kept = worker_lvs_has_room_for_templates(pool) ? ATL_KEPT_TEMPLATES_MAX : 0;
    const char **names = atl_arena_array(arena, const char *, lvs->count + 1);
    size_t count = 0;
    for (const struct worker_lv *lv = lvs->items; lv < lvs->items + lvs->count; lv++)
        if (is_template(lv, pool) &&
            (lv->ctime <= now_s - ATL_KEPT_TEMPLATE_LIFE_S || count_newer_templates(lvs, pool, lv) >= kept))
            names[count++] = lv->name;
    names[count] = NULL;
    return names;
}
