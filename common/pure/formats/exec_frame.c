/* Writes and reads the frames of exec_frame.h. */
#include "pure/formats/exec_frame.h"

#include <string.h>

#include "pure/base/big_endian.h"

constexpr int EXEC_HEAD_BYTES = 4;

void atl_exec_frame_add(struct atl_buf *out, enum atl_exec_kind kind, const void *data, size_t size)
{
    size_t at = 0;
    do {
        const size_t piece = size - at < ATL_EXEC_DATA_MAX ? size - at : ATL_EXEC_DATA_MAX;
        const uint8_t head[EXEC_HEAD_BYTES] = {(uint8_t)kind, (uint8_t)(piece >> 16), (uint8_t)(piece >> 8),
                                               (uint8_t)piece};
        atl_buf_add(out, head, sizeof head);
        if (piece > 0)
            atl_buf_add(out, (const char *)data + at, piece);
        at += piece;
    } while (at < size);
}

void atl_exec_queue_drop(struct atl_buf *queue, size_t count)
{
    if (count == 0)
        return;
    queue->length -= count;
    memmove(queue->data, queue->data + count, queue->length + 1);
}

enum atl_exec_read atl_exec_frame_read(const struct atl_buf *input, size_t *at,
                                       struct atl_exec_frame *ret_frame)
{
    if (input->length - *at < EXEC_HEAD_BYTES)
        return ATL_EXEC_INCOMPLETE;
    const uint8_t *head = (const uint8_t *)input->data + *at;
    const size_t size = atl_big_endian_get(head + 1, EXEC_HEAD_BYTES - 1);
    if (head[0] >= ATL_EXEC_KINDS || size > ATL_EXEC_DATA_MAX)
        return ATL_EXEC_INVALID;
    if (input->length - *at - EXEC_HEAD_BYTES < size)
        return ATL_EXEC_INCOMPLETE;
    *ret_frame =
        (struct atl_exec_frame){.kind = head[0], .data = input->data + *at + EXEC_HEAD_BYTES, .size = size};
    *at += EXEC_HEAD_BYTES + size;
    return ATL_EXEC_COMPLETE;
}
