/* The path analyses of clang and gcc include this first. They would otherwise assume that atl_fail() can
 * return ATL_OK. */
#include "pure/error.h"

#define atl_fail(err, code, ...)                                                                             \
    __extension__({                                                                                          \
        const enum atl_code failure_ = (code);                                                               \
        (void)atl_fail(err, failure_, __VA_ARGS__);                                                          \
        failure_;                                                                                            \
    })

#define atl_fail_as(err, code, ...)                                                                          \
    __extension__({                                                                                          \
        const enum atl_code failure_ = (code);                                                               \
        (void)atl_fail_as(err, failure_, __VA_ARGS__);                                                       \
        failure_;                                                                                            \
    })

#define atl_fail_for(...) ((void)atl_fail_for(__VA_ARGS__), ATL_E_UNKNOWN)
