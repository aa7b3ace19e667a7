/* Follows the download task of storage-agent; see task_launch.h. */
#include "guest/task_launch.h"

#include <string.h>

#include "atoll/image/v1/catalogue.msg.h"
#include "atoll/task/v1/common.pb-c.h"
#include "task/wait.h"

constexpr atl_ns POLL_PERIOD = 100 * ATL_MS;

/* Returns the number of lines that have been read. */
static size_t copy_log(struct atl_task *task, struct atl_task_reader *reader, const char *upid, size_t start)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_task_log_part part = {.start = start};
    if (atl_task_read_log(reader, upid, &arena, &part, NULL) != ATL_OK)
        return start;
    for (size_t i = 0; i < part.count; i++)
        if (atl_log_line_read(part.lines[i], NULL) != ATL_LINE_RESULT)
            atl_task_log(task, "%s", part.lines[i]);
    return start + part.count;
}

static enum atl_code follow_download(struct atl_task *task, struct atl_task_reader *reader, const char *upid,
                                     struct atl_error *err)
{
    for (size_t lines = 0; !atl_task_stopped(task); atl_task_pause(task, POLL_PERIOD)) {
        struct atl_task_info info;
        ATL_TRY(atl_task_status(reader, upid, &info, err));
        lines = copy_log(task, reader, upid, lines);
        if (info.state == ATL_TASK_STOPPED)
            return atl_outcome_is_success(info.outcome)
                       ? ATL_OK
                       : atl_fail(err, ATL_E_IO, NULL, "cannot download the image: %s", info.exit);
        if (info.progress >= 0)
            atl_task_progress(task, info.progress, "%s", info.progress_text);
    }
    struct atl_error cause = {0};
    if (atl_task_stop(reader, upid, &cause) != ATL_OK)
        atl_task_warn(task, "cannot stop the download: %s", cause.text);
    return atl_fail(err, ATL_E_CANCELLED, NULL, "interrupted by signal");
}

enum atl_code compute_guest_download_image(struct atl_task *task, const Atoll__Image__V1__Launch *launch,
                                           struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto request = pb_image_begin_request();
    const ProtobufCMessage *output = NULL;
    if (launch == NULL || launch->download == NULL)
        return ATL_OK;
    request.download = launch->download;
    request.user = launch->user;
    ATL_TRY(atl_task_call(task, &atl_rpc_image_v1_Catalogue_Begin, &request.base, 0, &arena, &output, err));
    struct atl_task_reader *reader = atl_task_reader_new(atl_task_state_dir(task));
    enum atl_code code = follow_download(task, reader, ((const Atoll__Task__V1__TaskRef *)output)->upid, err);
    atl_task_reader_free(reader);
    return code;
}
