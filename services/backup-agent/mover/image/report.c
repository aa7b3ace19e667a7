/* The helper's lines for compute-agent, its end, and its pace. */
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "image.h"
#include "io/wait.h"

static const atl_ns progress_period = 200 * ATL_MS;

void backup_image_log(const char *format, ...)
{
    char text[ATL_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    (void)dprintf(STDOUT_FILENO, "log %s\n", text);
}

void backup_image_progress(uint64_t done_bytes, uint64_t total_bytes)
{
    static _Atomic atl_ns printed_at;
    atl_ns now = atl_clock_monotonic();
    if (now - printed_at < progress_period)
        return;
    printed_at = now;
    (void)dprintf(STDOUT_FILENO, "progress %" PRIu64 " %" PRIu64 "\n", done_bytes, total_bytes);
}

void backup_image_count(uint64_t read_bytes)
{
    (void)dprintf(STDOUT_FILENO, "count %" PRIu64 "\n", read_bytes);
}

void backup_image_report_untouched(void)
{
    (void)dprintf(STDOUT_FILENO, "untouched\n");
}

void backup_image_exit(const struct atl_error *error)
{
    if (error != NULL)
        (void)dprintf(STDERR_FILENO, "%s\n", error->text);
    /* Exit handlers are skipped: LeakSanitizer cannot inspect a process that has changed its user. */
    _exit(error != NULL ? 1 : 0);
}

void backup_image_throttle(const struct backup_image_job *job, size_t size)
{
    static atl_ns due;
    if (job->spec->limit_kib_s == 0)
        return;
    atl_ns now = atl_clock_monotonic();
    if (due < now - ATL_SECOND) /* a pause earns no more than a short burst */
        due = now;
    due += (atl_ns)((double)size / 1024 / (double)job->spec->limit_kib_s * (double)ATL_SECOND);
    (void)atl_wait_sleep(due - now, NULL);
}
