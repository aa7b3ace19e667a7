/* Typed arrays: add, find, seek and sort. The macros evaluate `items` and `count` more than once. */
#ifndef ATL_PURE_ARRAY_H
#define ATL_PURE_ARRAY_H

#include <string.h>

#include "pure/base/arena.h" /* IWYU pragma: export */

/* Adds a value to an array in an arena, which may move. `capacity` is a pointer, and starts at 0. */
#define ATL_APPEND(arena, items, count, capacity, ...)                                                       \
    ((void)((items) = atl_arena_grow(arena, items, count, capacity, sizeof *(items))),                       \
     (void)((items)[(count)++] = (__VA_ARGS__)))

/* The same for a pointer to a struct with the members items, count and capacity. */
#define ATL_PUSH(arena, list, ...)                                                                           \
    ATL_APPEND(arena, (list)->items, (list)->count, &(list)->capacity, __VA_ARGS__)

/* Returns a pointer to the first item with this text in a member, or NULL. */
#define ATL_FIND(items, count, member, text)                                                                 \
    __extension__({                                                                                          \
        size_t atl_at_ = 0;                                                                                  \
        while (atl_at_ < (count) && strcmp((items)[atl_at_].member, text) != 0)                              \
            atl_at_++;                                                                                       \
        atl_at_ < (count) ? &(items)[atl_at_] : NULL;                                                        \
    })

/* The same for an array of pointers, as in a message. Returns the item itself. */
#define ATL_FIND_POINTER(items, count, member, text)                                                         \
    __extension__({                                                                                          \
        size_t atl_at_ = 0;                                                                                  \
        while (atl_at_ < (count) && strcmp((items)[atl_at_]->member, text) != 0)                             \
            atl_at_++;                                                                                       \
        atl_at_ < (count) ? (items)[atl_at_] : NULL;                                                         \
    })

/*
 * A binary search in a sorted array. Returns the first index for which `is_before` is false, or count:
 *     ATL_SEEK(at, table->count, table->rows[at].vmid < vmid)
 */
#define ATL_SEEK(index, count, is_before)                                                                    \
    __extension__({                                                                                          \
        size_t atl_low_ = 0;                                                                                 \
        for (size_t atl_high_ = (count); atl_low_ < atl_high_;) {                                            \
            const size_t index = atl_low_ + (atl_high_ - atl_low_) / 2;                                      \
            if (is_before)                                                                                   \
                atl_low_ = index + 1;                                                                        \
            else                                                                                             \
                atl_high_ = index;                                                                           \
        }                                                                                                    \
        atl_low_;                                                                                            \
    })

/* Compares two numbers as qsort() expects. */
#define ATL_COMPARE(left, right) (((left) > (right)) - ((left) < (right)))

/* For qsort() and bsearch(). */
static inline int atl_compare_texts(const void *left, const void *right)
{
    return strcmp(*(const char *const *)left, *(const char *const *)right);
}

static inline int atl_compare_uint32(const void *left, const void *right)
{
    return ATL_COMPARE(*(const uint32_t *)left, *(const uint32_t *)right);
}

#endif
