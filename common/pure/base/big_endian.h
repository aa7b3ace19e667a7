/* Big-endian numbers of up to 8 bytes. Pure. */
#ifndef ATL_PURE_BIG_ENDIAN_H
#define ATL_PURE_BIG_ENDIAN_H

#include "pure/base/base.h"

static inline uint64_t atl_big_endian_get(const uint8_t *bytes, size_t size)
{
    uint64_t number = 0;
    for (size_t i = 0; i < size; i++)
        number = number << 8 | bytes[i];
    return number;
}

static inline void atl_big_endian_put(uint8_t *bytes, size_t size, uint64_t number)
{
    for (; size > 0; number >>= 8)
        bytes[--size] = (uint8_t)number;
}

#endif
