/* The path analyses of clang and gcc include this first. They would otherwise assume that atl_fail() can
 * return ATL_OK. */
#include "pure/base/error.h"

#define ATL_KNOWN_FAILURE(function, err, code, ...)                                                          \
    __extension__({                                                                                          \
        const enum atl_code failure_ = (code);                                                               \
        (void)function(err, failure_, __VA_ARGS__);                                                          \
        failure_;                                                                                            \
    })

#define atl_fail(...)     ATL_KNOWN_FAILURE(atl_fail, __VA_ARGS__)
#define atl_fail_as(...)  ATL_KNOWN_FAILURE(atl_fail_as, __VA_ARGS__)
#define atl_fail_at(...)  ATL_KNOWN_FAILURE(atl_fail_at, __VA_ARGS__)
#define atl_fail_for(...) ((void)atl_fail_for(__VA_ARGS__), ATL_E_UNKNOWN)
