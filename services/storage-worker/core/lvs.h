/* Reads the report of `lvs` about a volume group, and judges a thin pool. */
#ifndef WORKER_CORE_LVS_H
#define WORKER_CORE_LVS_H

#include "atoll/storage/v1/worker.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

/* The report has these columns, divided by |, with sizes in bytes and times in seconds. */
#define WORKER_LVS_COLUMNS "lv_name,lv_attr,lv_size,pool_lv,data_percent,metadata_percent,lv_time,lv_tags"

enum worker_lv_health { WORKER_LV_WORKS, WORKER_LV_FAILED, WORKER_LV_READ_ONLY };

struct worker_lv {
    char *name;
    const char *pool; /* "": not a thin volume */
    const char *tags;
    uint64_t size_bytes;
    double data_share, metadata_share; /* 0 unless has_usage is set */
    enum worker_lv_health health;
    bool has_usage; /* lvs gives no percentage for an inactive or a failed volume */
    int64_t ctime;
    bool is_plain; /* neither thin, nor a pool, nor a snapshot */
    bool is_pool;
    bool is_active;
    bool is_writable;
    bool zeroes; /* a pool zeroes a block before a volume gets it */
};

struct worker_lvs {
    struct worker_lv *items;
    size_t count;
};

/* Changes the text. Skips a line that it cannot read. */
struct worker_lvs worker_lvs_read(char *text, struct atl_arena *arena);
/* Returns NULL if the name is missing. */
const struct worker_lv *worker_lvs_find(const struct worker_lvs *lvs, const char *name);

/* Checks an activated thin pool. Errors: ATL_E_IO it has failed, is read-only, or does not report its usage.
 */
enum atl_code worker_lvs_check_pool(const struct worker_lv *pool, struct atl_error *err);
/* Returns the usage of a thin pool and its warnings. */
Atoll__Storage__V1__WorkerStatus *worker_lvs_judge(const struct worker_lvs *lvs, const struct worker_lv *pool,
                                                   struct atl_arena *arena);

/* A thin pool keeps unpacked templates as read-only volumes with this prefix. */
#define WORKER_LVS_TEMPLATE "atoll-template_"
/* Returns the names of those that the pool must no longer keep; NULL-terminated. now_s: seconds since 1970.
 */
const char **worker_lvs_stale_templates(const struct worker_lvs *lvs, const struct worker_lv *pool,
                                        int64_t now_s, struct atl_arena *arena);
size_t worker_lvs_count_templates(const struct worker_lvs *lvs, const struct worker_lv *pool);
bool worker_lvs_has_room_for_templates(const struct worker_lv *pool);

#endif
