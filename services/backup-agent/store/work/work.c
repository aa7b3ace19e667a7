/* The log, the progress and the threads of long operations; see work.h. */
#include "store/work/work.h"

#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>

#include "io/thread.h"
#include "task/task.h"
#include "task/undone.h"

constexpr int THREADS_MIN = 4;

static ATL_PRINTF(3, 0) void write_line(const struct backup_work *work, bool warns, const char *format,
                                        va_list arguments)
{
    char line[ATL_TASK_LINE_MAX];
    if (work->is_quiet)
        return;
    (void)vsnprintf(line, sizeof line, format, arguments);
    if (work->task == NULL)
        printf("%s%s\n", warns ? "WARN: " : "", line);
    else if (warns)
        atl_task_warn_undone(work->task, "%s", line);
    else
        atl_task_log(work->task, "%s", line);
}

void backup_work_log(const struct backup_work *work, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    write_line(work, false, format, arguments);
    va_end(arguments);
}

void backup_work_warn(const struct backup_work *work, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    write_line(work, true, format, arguments);
    va_end(arguments);
}

enum atl_code backup_work_progress(const struct backup_work *work, double done, const char *what,
                                   struct atl_error *err)
{
    if (work->task == NULL)
        return ATL_OK;
    atl_task_progress(work->task, done, "%s", what);
    return atl_task_stopped(work->task) ? atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped")
                                        : ATL_OK;
}

unsigned int backup_thread_count(void)
{
    size_t count = atl_core_count();
    if (count > BACKUP_THREADS_MAX)
        return BACKUP_THREADS_MAX;
    return count < THREADS_MIN ? THREADS_MIN : (unsigned int)count;
}

struct run {
    const struct backup_parallel *parallel;
    atomic_size_t next;
    atomic_bool failed;
    struct atl_error error; /* written by the thread that sets `failed` */
};

/* `work` is NULL on the additional threads. */
static void take_items(struct run *run, const struct backup_work *work)
{
    const struct backup_parallel *parallel = run->parallel;
    struct backup_checker checker = {0};
    struct atl_error error = {0};
    while (!atomic_load(&run->failed)) {
        size_t item = atomic_fetch_add(&run->next, 1);
        if (item >= parallel->count)
            break;
        double done =
            parallel->start + (parallel->end - parallel->start) * (double)item / (double)parallel->count;
        enum atl_code code = work != NULL ? backup_work_progress(work, done, parallel->what, &error) : ATL_OK;
        if (code == ATL_OK)
            code = parallel->fn(parallel->user, item, &checker, &error);
        if (code != ATL_OK && !atomic_exchange(&run->failed, true))
            run->error = error;
    }
    backup_checker_done(&checker);
}

static void *run_thread(void *user)
{
    take_items(user, NULL);
    return NULL;
}

enum atl_code backup_work_parallel(const struct backup_work *work, const struct backup_parallel *parallel,
                                   struct atl_error *err)
{
    struct run run = {.parallel = parallel};
    struct atl_threads helpers = {0};
    const size_t threads = work->threads ?: backup_thread_count();
    size_t count = parallel->count < threads ? parallel->count : threads;
    atl_threads_grow(&helpers, count > 0 ? count - 1 : 0, run_thread, &run);
    take_items(&run, work);
    (void)atl_threads_join(&helpers, 0);
    if (err != NULL && atomic_load(&run.failed))
        *err = run.error;
    return run.error.code;
}
