/*
 * The FNV-1a hash, for tables and change detection. It is not cryptographic. Some values appear in folder
 * names, so the results must not change.
 *
 * Pass ATL_FNV32_INIT or ATL_FNV64_INIT as `hash` to start, or an earlier result to hash more data.
 */
#ifndef ATL_PURE_FNV_H
#define ATL_PURE_FNV_H

#include <string.h>

#include "pure/base/base.h"

#define ATL_FNV32_INIT UINT32_C(2166136261)
#define ATL_FNV64_INIT UINT64_C(14695981039346656037)

static inline uint32_t atl_fnv32(uint32_t hash, const void *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++)
        hash = (hash ^ ((const uint8_t *)bytes)[i]) * UINT32_C(16777619);
    return hash;
}

static inline uint64_t atl_fnv64(uint64_t hash, const void *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++)
        hash = (hash ^ ((const uint8_t *)bytes)[i]) * UINT64_C(1099511628211);
    return hash;
}

/* The text functions do not hash the final NUL, and treat NULL as an empty text. */
static inline uint32_t atl_fnv32_text(uint32_t hash, const char *text)
{
    return text != NULL ? atl_fnv32(hash, text, strlen(text)) : hash;
}

static inline uint64_t atl_fnv64_text(uint64_t hash, const char *text)
{
    return text != NULL ? atl_fnv64(hash, text, strlen(text)) : hash;
}

#endif
