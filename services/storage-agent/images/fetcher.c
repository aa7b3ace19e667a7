/* Runs atoll-fetch and reads its events; see download.h. */
#include <errno.h>
#include <string.h>

#include "atoll/image/v1/work.atl.h"
#include "images/download.h"
#include "task/wait.h"
#include "tools/run.h"

constexpr int EVENT_MAX = 12 << 20;
constexpr int MIB = 1 << 20;
constexpr int LOG_STEP_PERCENT = 5;
constexpr atl_ns LOG_PERIOD_MIN = ATL_SECOND;
constexpr atl_ns LOG_PERIOD_MAX = 10 * ATL_SECOND;

struct reader {
    const struct storage_fetcher *fetcher;
    struct atl_arena *arena;
    struct atl_buf pending;
    Atoll__Image__V1__FetchEvent *result;
    atl_ns started_at;
    atl_ns logged_at;
    double logged_percent;
};

static void show_progress(struct reader *reader, uint64_t done_bytes, uint64_t total_bytes)
{
    struct atl_task *task = reader->fetcher->task;
    const atl_ns now = atl_clock_monotonic();
    const double share = total_bytes > 0 ? (double)done_bytes / (double)total_bytes : 0;
    const double done_mib = (double)done_bytes / MIB;
    const double speed = done_mib * ATL_SECOND / (double)(now - reader->started_at + 1);
    const bool has_advanced = 100 * share - reader->logged_percent >= LOG_STEP_PERCENT;
    atl_task_progress(task, share, "downloaded %.1f MiB", done_mib);
    if (done_bytes != total_bytes &&
        now - reader->logged_at < (has_advanced ? LOG_PERIOD_MIN : LOG_PERIOD_MAX))
        return;
    reader->logged_at = now;
    reader->logged_percent = 100 * share;
    if (total_bytes == 0)
        atl_task_log(task, "downloaded %.1f MiB at %.1f MiB/s", done_mib, speed);
    else
        atl_task_log(task, "downloaded %.1f MiB of %.1f MiB (%.0f%%) at %.1f MiB/s", done_mib,
                     (double)total_bytes / MIB, 100 * share, speed);
}

static enum atl_code handle_event(struct reader *reader, const void *bytes, size_t size,
                                  struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Image__V1__FetchEvent *event =
        (const void *)atl_unpack(&atl_msg_image_v1_FetchEvent, bytes, size, &arena);
    struct atl_error line;
    if (event == NULL || reader->result != NULL || event->code >= ATL_CODES)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "atoll-fetch sent an invalid event");
    if (event->has_code)
        reader->result = (void *)atl_unpack(&atl_msg_image_v1_FetchEvent, bytes, size, reader->arena);
    if (reader->fetcher->task == NULL)
        return ATL_OK;
    if (event->has_done_bytes)
        show_progress(reader, event->done_bytes, event->total_bytes);
    if (event->log == NULL)
        return ATL_OK;
    (void)atl_fail(&line, ATL_E_UNKNOWN, NULL, "%s",
                   event->log); /* removes the control characters of a server */
    atl_task_log(reader->fetcher->task, "%s", line.text);
    return ATL_OK;
}

static enum atl_code read_events(const uint8_t *bytes, size_t size, void *user, struct atl_error *err)
{
    struct reader *reader = user;
    struct atl_buf *pending = &reader->pending;
    enum atl_code code = ATL_OK;
    size_t used = 0;
    uint32_t length = 0;
    atl_buf_add(pending, bytes, size);
    while (code == ATL_OK && pending->length - used >= sizeof length) {
        memcpy(&length, pending->data + used, sizeof length);
        if (length > EVENT_MAX)
            return atl_fail(err, ATL_E_LIMIT, NULL, "the answer of the server is too large");
        if (pending->length - used - sizeof length < length)
            break;
        code = handle_event(reader, pending->data + used + sizeof length, length, err);
        used += sizeof length + length;
    }
    if (used > 0)
        memmove(pending->data, pending->data + used, pending->length - used + 1);
    pending->length -= used;
    return code;
}

enum atl_code storage_fetcher_run(const struct storage_fetcher *fetcher, struct atl_arena *arena,
                                  Atoll__Image__V1__FetchEvent **ret_result, struct atl_error *err)
{
    const atl_ns now = atl_clock_monotonic();
    struct reader reader = {.fetcher = fetcher, .arena = arena, .started_at = now, .logged_at = now};
    ATL_CLOSE_AT_EXIT int input = storage_run_input(&fetcher->job->base);
    if (input < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot start the download: %s", strerror(errno));
    const char *const argv[] = {atl_process_sibling("atoll-fetch", arena), NULL};
    const struct storage_filter filter = {.input = input, .consume = read_events, .user = &reader};
    const struct storage_run run = {.argv = argv,
                                    .fds = &fetcher->output,
                                    .fd_count = fetcher->output > 0,
                                    .timeout = fetcher->timeout,
                                    .cancel = fetcher->task != NULL ? atl_task_cancel(fetcher->task) : NULL,
                                    .filter = &filter,
                                    .keeps_capabilities = true}; /* it needs them to change its user */
    enum atl_code code = storage_run(&run, err);
    atl_buf_done(&reader.pending);
    if (code == ATL_E_DEADLINE)
        return atl_fail(err, ATL_E_IO, NULL, "the server did not answer within %d s",
                        (int)(fetcher->timeout / ATL_SECOND));
    if (code == ATL_E_CANCELLED)
        return atl_fail(err, code, NULL, "the download was stopped");
    if (code != ATL_OK)
        return code;
    const Atoll__Image__V1__FetchEvent *result = reader.result;
    if (result == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "atoll-fetch ended without a result");
    if (result->code != ATL_OK && fetcher->refused_address != NULL)
        *fetcher->refused_address = result->refused_address;
    if (result->code != ATL_OK)
        return atl_fail(err, (enum atl_code)result->code, result->field, "%s", result->error ?: "");
    if (ret_result != NULL)
        *ret_result = reader.result;
    return ATL_OK;
}
