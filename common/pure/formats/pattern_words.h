/* Says in words what a pattern of the contract allows, for the error of a parameter. */
#ifndef ATL_PURE_PATTERN_WORDS_H
#define ATL_PURE_PATTERN_WORDS_H

#include "pure/base/base.h"

/* Returns a noun phrase such as "a date, such as 2027-01-31", or NULL for a pattern that has none. */
const char *atl_pattern_phrase(const char *pattern);

/* A pattern that only lists characters. Each list has the form "A-Z 0-9 _". */
struct atl_pattern_letters {
    /* One list is for all characters. With two, the first is for the first character. A third is for the
     * last. */
    char lists[3][64];
    size_t count;
    size_t min_length, max_length; /* the maximum is SIZE_MAX if there is none */
};
/* Returns false for any other pattern. */
bool atl_pattern_read_letters(const char *pattern, struct atl_pattern_letters *ret_letters);

#endif
