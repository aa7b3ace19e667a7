/*
 * The frames of a session that runs a program or copies files (docs/guides/exec.md). A frame is a byte for
 * its kind, its length in three bytes with the highest first, and its data.
 */
#ifndef ATL_PURE_EXEC_FRAME_H
#define ATL_PURE_EXEC_FRAME_H

#include "pure/base/buf.h"

constexpr int ATL_EXEC_DATA_MAX = 1 << 16;

enum atl_exec_kind {
    ATL_EXEC_STDIN, /* without data: the end of the input */
    ATL_EXEC_STDOUT,
    ATL_EXEC_STDERR,
    ATL_EXEC_EXIT,    /* the last frame: the exit code, in one byte */
    ATL_EXEC_FAILURE, /* the last frame of a session that has no exit code: the reason */
    ATL_EXEC_RESIZE,  /* the columns and rows of the terminal, in two bytes each */
    ATL_EXEC_PING,    /* keeps a quiet connection open */
    ATL_EXEC_KINDS,
};

struct atl_exec_frame {
    enum atl_exec_kind kind;
    const char *data; /* borrowed from the input */
    size_t size;
};

enum atl_exec_read { ATL_EXEC_INCOMPLETE, ATL_EXEC_COMPLETE, ATL_EXEC_INVALID };

/* Appends the data, in several frames if it is long. */
void atl_exec_frame_add(struct atl_buf *out, enum atl_exec_kind kind, const void *data, size_t size);
/* Removes the bytes that have been read or sent from the start of a queue. */
void atl_exec_queue_drop(struct atl_buf *queue, size_t count);
/* Reads the frame at *at, and advances *at if the frame is complete. */
enum atl_exec_read atl_exec_frame_read(const struct atl_buf *input, size_t *at,
                                       struct atl_exec_frame *ret_frame);

#endif
