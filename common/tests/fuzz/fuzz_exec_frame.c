/* Reads any bytes as the frames of a session. The frames that it finds are written back to the same bytes. */
#include <string.h>

#include "pure/formats/exec_frame.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    ATL_BUF_AT_EXIT struct atl_buf output = {0};
    struct atl_exec_frame frame;
    size_t at = 0;
    atl_buf_add(&input, data, size);
    while (atl_exec_frame_read(&input, &at, &frame) == ATL_EXEC_COMPLETE)
        atl_exec_frame_add(&output, frame.kind, frame.data, frame.size);
    atl_assert(output.length == at && (at == 0 || memcmp(output.data, data, at) == 0));
    atl_exec_queue_drop(&input, at);
    return 0;
}
