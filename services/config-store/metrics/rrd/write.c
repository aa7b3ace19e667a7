/* Creates, updates and removes the history files. */
#include <dirent.h>
#include <rrd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "metrics/rrd/helper.h"
#include "pure/base/array.h"

constexpr int RESERVE_MIB = 256; /* no file is created on a disk with less free space */
constexpr int HEARTBEAT_S = 150; /* a longer pause between two updates is a gap */
constexpr int SPARE_ROWS =
    4; /* lets the finest archive cover its time frame, although the last row is open */
constexpr int DAY_S = 24 * 3600;
constexpr int ABSENT_KEEP_S = 30 * DAY_S;

static enum atl_code fail_rrd(const char *file, struct atl_error *err)
{
    enum atl_code code = atl_fail(err, ATL_E_IO, NULL, "%s: %s", file, rrd_get_error());
    rrd_clear_error();
    return code;
}

static enum atl_code create_file(const char *file, enum config_kind kind, struct config_rrd_clock clock,
                                 struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *words[CONFIG_FIGURES + 2 * CONFIG_TIMEFRAMES];
    int count = 0;
    struct statvfs disk;
    if (statvfs(".", &disk) == 0 && disk.f_bavail * disk.f_frsize < (uint64_t)RESERVE_MIB << 20)
        return atl_fail(err, ATL_E_LIMIT, NULL, "less than %d MiB are free, so new objects get no history",
                        RESERVE_MIB);
    for (size_t i = 0; i < config_kinds[kind].count; i++) {
        const struct config_metric *metric = &config_kinds[kind].metrics[i];
        if (metric->history != NULL)
            words[count++] =
                atl_arena_format(&arena, "DS:%s:%s:%d:0:U", metric->history,
                                 config_figure_is_counter(metric->figure) ? "DERIVE" : "GAUGE", HEARTBEAT_S);
    }
    for (size_t i = 0; i < 2 * (size_t)CONFIG_TIMEFRAMES; i++) {
        const struct config_timeframe *frame = &config_timeframes[i / 2];
        /* With 0.99, a row of a long time frame has a value even if the guest ran only for a part of it. */
        if (!frame->nodes_only || kind == CONFIG_KIND_NODE)
            words[count++] = atl_arena_format(&arena, "RRA:%s:0.99:%u:%u", i % 2 == 0 ? "AVERAGE" : "MAX",
                                              frame->steps, frame->rows + SPARE_ROWS);
    }
    if (rrd_create_r(file, (unsigned long)clock.step_s, clock.time_s - clock.step_s, count, words) != 0)
        return fail_rrd(file, err);
    return ATL_OK;
}

/* Replaces a file that is damaged, or that a wrong clock has moved far into the future. */
static enum atl_code repair_file(const char *file, enum config_kind kind, struct config_rrd_clock clock,
                                 struct atl_error *err)
{
    enum atl_code code = fail_rrd(file, err);
    time_t last_s = rrd_last_r(file);
    rrd_clear_error();
    if (last_s < 0 || last_s > clock.time_s + DAY_S)
        return create_file(file, kind, clock, err);
    return last_s >= clock.time_s ? ATL_OK : code; /* after a restart, the step may be stored already */
}

static enum atl_code update_file(const char *file, const struct config_history_line *line,
                                 struct config_rrd_clock clock, struct atl_error *err)
{
    if (access(file, F_OK) != 0) {
        if (!line->create)
            return ATL_OK;
        ATL_TRY(create_file(file, line->kind, clock, err));
    }
    ATL_FREE_AT_EXIT char *update = atl_format("%" PRId64 "%s", clock.time_s, line->values);
    const char *words[] = {update};
    return rrd_update_r(file, NULL, 1, words) == 0 ? ATL_OK : repair_file(file, line->kind, clock, err);
}

/* A batch lists all guests. Nodes and storages can be missing for a while, so their files are kept longer. */
static void remove_unlisted(const char **files, size_t count, int64_t time_s)
{
    DIR *folder = opendir(".");
    if (folder == NULL)
        return;
    qsort(files, count, sizeof files[0], atl_compare_texts);
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        const char *name = entry->d_name;
        enum config_kind kind = CONFIG_KIND_NODE;
        struct stat status;
        if (!config_history_kind(name, &kind) ||
            bsearch(&name, files, count, sizeof files[0], atl_compare_texts) != NULL)
            continue;
        if (kind == CONFIG_KIND_GUEST ||
            (stat(name, &status) == 0 && status.st_mtime < time_s - ABSENT_KEEP_S))
            (void)unlink(name); /* the next batch retries */
    }
    (void)closedir(folder);
}

enum atl_code config_rrd_write(char *batch, struct config_rrd_clock clock, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    enum atl_code result = ATL_OK;
    const char **files = NULL;
    size_t count = 0;
    size_t capacity = 0;
    while (batch != NULL) {
        struct config_history_line line;
        struct atl_error error;
        if (!config_history_parse_line(strsep(&batch, "\n"), &line))
            continue;
        const char *file = atl_arena_format(&arena, "%s.rrd", line.name);
        ATL_APPEND(&arena, files, count, &capacity, file);
        if (line.values != NULL && update_file(file, &line, clock, &error) != ATL_OK)
            result = atl_fail_as(err, error.code, NULL, error.text, error.coding);
    }
    if (count > 0)
        remove_unlisted(files, count, clock.time_s);
    return result;
}
