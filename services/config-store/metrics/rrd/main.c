/*
 * atoll-rrd: writes and reads the history files for config-store. core/metrics/history.h describes the texts.
 *
 *   atoll-rrd write FOLDER STEP TIME                                stdin: a batch
 *   atoll-rrd read  FOLDER STEP TIME NAME TIMEFRAME FUNCTION        stdout: rows
 *   atoll-rrd graph FOLDER STEP TIME NAME TIMEFRAME FUNCTION DS...  stdout: a PNG image
 */
/* Security of rrd. User: atoll-config. Outside input: none. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/fs.h"
#include "metrics/rrd/helper.h"
#include "pure/base/number.h"

constexpr int BATCH_MAX_BYTES = 256 << 20;
constexpr int WRITER_NICE = 10;

static enum atl_code fail_usage(struct atl_error *err)
{
    return atl_fail(err, ATL_E_INVALID, NULL, "invalid arguments; only config-store runs this program");
}

static enum atl_code run_write(struct config_rrd_clock clock, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf batch = {0};
    if (!atl_fs_read_fd(STDIN_FILENO, BATCH_MAX_BYTES, &batch))
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the figures: %s", strerror(errno));
    /* A batch that was cut by the death of config-store must not remove the files of the missing objects. */
    static const char last_line[] = "\nend\n";
    size_t size = sizeof last_line - 1;
    if (batch.length < size || strcmp(batch.data + batch.length - size, last_line) != 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "the figures are incomplete");
    batch.data[batch.length - size] = '\0';
    return config_rrd_write(batch.data, clock, err);
}

static enum atl_code run_query(bool graph, struct config_rrd_clock clock, char *const *words,
                               struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *file = atl_format("%s.rrd", words[0]);
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct config_rrd_query query = {.clock = clock,
                                     .file = file,
                                     .timeframe = config_timeframe_find(words[1]),
                                     .function = words[2],
                                     .figures = words + 3};
    if (!config_history_kind(words[0], &query.kind) || query.timeframe == NULL)
        return fail_usage(err);
    if (graph)
        ATL_TRY(config_rrd_graph(&query, &out, err));
    else
        ATL_TRY(config_rrd_read(&query, &out, err));
    if (!atl_write_all(STDOUT_FILENO, out.data, out.length))
        return atl_fail(err, ATL_E_IO, NULL, "cannot write the result: %s", strerror(errno));
    return ATL_OK;
}

static enum atl_code run(int argc, char *const *argv, struct atl_error *err)
{
    struct config_rrd_clock clock = {0};
    if (argc < 5 || !atl_int_from_text(argv[3], &clock.step_s) ||
        !atl_int_from_text(argv[4], &clock.time_s) || clock.step_s < 1)
        return fail_usage(err);
    (void)umask(077);
    if ((mkdir(argv[2], 0700) != 0 && errno != EEXIST) || chdir(argv[2]) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open %s: %s", argv[2], strerror(errno));
    if (strcmp(argv[1], "write") == 0) {
        (void)setpriority(PRIO_PROCESS, 0, WRITER_NICE); /* config-store's high priority is inherited */
        return run_write(clock, err);
    }
    (void)setpriority(PRIO_PROCESS, 0, 0);
    bool graph = strcmp(argv[1], "graph") == 0;
    if (argc < 8 || (!graph && strcmp(argv[1], "read") != 0))
        return fail_usage(err);
    return run_query(graph, clock, argv + 5, err);
}

int main(int argc, char **argv)
{
    struct atl_error error;
    bool failed = run(argc, argv, &error) != ATL_OK;
    if (failed)
        (void)fprintf(stderr, "%s\n", error.text);
    _exit(failed ? 1 : 0); /* fontconfig never frees its caches, which a leak check at exit would report */
}
