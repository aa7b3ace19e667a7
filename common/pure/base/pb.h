/* Helpers for the generated constructors and setters of messages (NAME.msg.h; see proto/README.md). */
#ifndef ATL_PURE_PB_H
#define ATL_PURE_PB_H

#include <string.h>

#include "pure/base/arena.h"

/* Removes const, which protobuf-c's structs lack. The caller must not write through the result. */
static inline void *atl_pb_borrow(const void *pointer)
{
    return (void *)(uintptr_t)pointer;
}

/* Returns an array that holds the `count` items and has space for one more. `*capacity` starts at 0, even if
 * the array has items already. With capacity NULL every call copies the array: use that for short lists only.
 */
static inline void *atl_pb_grow(struct atl_arena *arena, void *array, size_t count, size_t *capacity,
                                size_t item_size)
{
    if (capacity != NULL && array != NULL && count < *capacity)
        return array;
    size_t length = capacity != NULL ? 2 * count + 4 : count + 1;
    void *grown = atl_arena_alloc(arena, length * item_size);
    if (array != NULL)
        memcpy(grown, array, count * item_size);
    if (capacity != NULL)
        *capacity = length;
    return grown;
}

#endif
