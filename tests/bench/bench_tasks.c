/* The task history with 1,000, 10,000 and 100,000 tasks, which is its limit: lists and look-ups. */
#include <ftw.h>
#include <sys/stat.h>

#include "bench.h"
#include "task/history.h"

constexpr int ROUNDS = 15;
constexpr int PAGE = 50;
constexpr int GUESTS = 100;

static struct atl_task_info task_of(uint32_t number)
{
    struct atl_error err = {0};
    struct atl_task_info info = {
        .parts = {.node = "node1", .type = "qmstart", .user = "admin@pve!automation", .pid = number},
        .exit = "OK"};
    info.ended = info.parts.start = 1800000000 + number * 25;
    (void)snprintf(info.parts.id, sizeof info.parts.id, "%" PRIu32, 100 + number % GUESTS);
    bench_must(atl_upid_to_text(&info.parts, info.upid, &err), &err);
    return info;
}

/* The median in milliseconds. The list must count `expected` tasks. */
static double time_list(struct atl_task_reader *reader, struct atl_upid_filter filter, size_t expected,
                        size_t rounds)
{
    double samples[ROUNDS];
    filter.history = true;
    filter.limit = PAGE;
    for (size_t i = 0; i < rounds; i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct atl_task_info *infos = NULL;
        size_t count = 0;
        size_t total = 0;
        atl_ns start = atl_clock_monotonic();
        atl_task_list(reader, &filter, &arena, &infos, &count, &total);
        samples[i] = bench_since(start) / 1000;
        atl_assert(total == expected && count > 0);
    }
    return bench_median(samples, rounds);
}

static double time_status(struct atl_task_reader *reader)
{
    double samples[ROUNDS];
    const struct atl_task_info oldest = task_of(0);
    for (size_t i = 0; i < ROUNDS; i++) {
        struct atl_task_info info;
        struct atl_error err = {0};
        atl_ns start = atl_clock_monotonic();
        bench_must(atl_task_status(reader, oldest.upid, &info, &err), &err);
        samples[i] = bench_since(start) / 1000;
    }
    return bench_median(samples, ROUNDS);
}

static void measure(const char *state, uint32_t size)
{
    struct atl_task_reader *reader = atl_task_reader_new(state);
    (void)printf("%" PRIu32 " tasks\n", size);
    bench_print_guarded("  first list after a start", time_list(reader, (struct atl_upid_filter){0}, size, 1),
                        "ms");
    bench_print_guarded("  the newest 50", time_list(reader, (struct atl_upid_filter){0}, size, ROUNDS),
                        "ms");
    bench_print_guarded("  the newest 50 of one guest",
                        time_list(reader, (struct atl_upid_filter){.id = "100"}, size / GUESTS, ROUNDS),
                        "ms");
    bench_print_guarded("  the oldest 50",
                        time_list(reader, (struct atl_upid_filter){.start = size - PAGE}, size, ROUNDS),
                        "ms");
    bench_print_guarded("  status of the oldest", time_status(reader), "ms");
    atl_task_reader_free(reader);
}

static int remove_one(const char *path, const struct stat *, int, struct FTW *)
{
    return remove(path);
}

int main(void)
{
    char state[] = "/tmp/atl-bench-tasks-XXXXXX";
    bool has_folder = mkdtemp(state) != NULL;
    ATL_FREE_AT_EXIT char *tasks = atl_format("%s/tasks", state);
    ATL_FREE_AT_EXIT char *spool = atl_format("%s/agent", tasks);
    has_folder = has_folder && mkdir(tasks, 0700) == 0 && mkdir(spool, 0700) == 0;
    struct atl_history *history = atl_history_new(spool);
    for (uint32_t count = 0, size = 1000; has_folder && size <= ATL_HISTORY_MAX; size *= 10) {
        for (; has_folder && count < size; count++) {
            const struct atl_task_info info = task_of(count);
            has_folder = atl_history_add(history, state, &info); /* without a log: lists read none */
        }
        if (has_folder)
            measure(state, size);
    }
    if (!has_folder)
        perror(state);
    atl_history_free(history);
    (void)nftw(state, remove_one, 8, FTW_DEPTH | FTW_PHYS);
    return has_folder ? EXIT_SUCCESS : EXIT_FAILURE;
}
