/* Compiled patterns in a small open-addressed cache. */
#include "pure/formats/pattern.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <string.h>

constexpr int SLOTS = 1024; /* a power of two, twice the number of patterns in the contract */
constexpr int PROBES = 8;
constexpr int PATTERN_MAX = 4096;
constexpr int MATCH_LIMIT = 200000;
constexpr int DEPTH_LIMIT = 2000;
constexpr int HEAP_LIMIT_KIB = 4096;

static struct {
    struct {
        const char *pattern;
        pcre2_code *code; /* NULL: it does not compile */
    } slots[SLOTS];
    pcre2_match_data *match;
    pcre2_match_context *context;
} cache;

/* Perl writes (?^u: for "Unicode rules"; PCRE2 knows (?^: only, and our values need no more. */
static size_t to_pcre(const char *pattern, char *text)
{
    size_t length = 0;
    for (const char *at = pattern; *at != '\0' && length < PATTERN_MAX; at++) {
        text[length++] = *at;
        if (length >= 3 && memcmp(text + length - 3, "(?^", 3) == 0 && at[1] == 'u')
            at++;
    }
    return length;
}

static pcre2_code *compile_pattern(const char *pattern, size_t *ret_offset)
{
    char text[PATTERN_MAX];
    int code = 0;
    size_t offset = 0;
    size_t length = to_pcre(pattern, text);
    pcre2_code *compiled = NULL;
    if (length < PATTERN_MAX)
        compiled =
            pcre2_compile((PCRE2_SPTR)text, length, PCRE2_ANCHORED | PCRE2_ENDANCHORED | PCRE2_DOLLAR_ENDONLY,
                          &code, &offset, NULL);
    if (ret_offset != NULL)
        *ret_offset = offset;
    return compiled;
}

static void init_cache(void)
{
    if (cache.context != NULL)
        return;
    cache.match = pcre2_match_data_create(2, NULL);
    cache.context = pcre2_match_context_create(NULL);
    atl_assert(cache.match != NULL);
    atl_assert(cache.context != NULL);
    (void)pcre2_set_match_limit(cache.context, MATCH_LIMIT);
    (void)pcre2_set_depth_limit(cache.context, DEPTH_LIMIT);
    (void)pcre2_set_heap_limit(cache.context, HEAP_LIMIT_KIB);
}

static const pcre2_code *compiled_pattern(const char *pattern)
{
    size_t first_slot = (size_t)(((uintptr_t)pattern * UINT64_C(0x9e3779b97f4a7c15)) >> 40);
    size_t at = first_slot % SLOTS;
    for (size_t i = 0; i < PROBES; i++) {
        at = (first_slot + i) % SLOTS;
        if (cache.slots[at].pattern == pattern)
            return cache.slots[at].code;
        if (cache.slots[at].pattern == NULL)
            break;
    }
    pcre2_code_free(cache.slots[at].code); /* if all probed slots are in use, evict the last */
    cache.slots[at].pattern = pattern;
    cache.slots[at].code = compile_pattern(pattern, NULL);
    return cache.slots[at].code;
}

bool atl_pattern_matches(const char *pattern, const char *value, size_t length)
{
    init_cache();
    const pcre2_code *code = compiled_pattern(pattern);
    if (code == NULL)
        return false;
    return pcre2_match(code, (PCRE2_SPTR)value, length, 0, 0, cache.match, cache.context) >= 0;
}

char *atl_pattern_capture(const char *pattern, const char *value, struct atl_arena *arena)
{
    if (!atl_pattern_matches(pattern, value, strlen(value)))
        return NULL;
    const size_t *bounds = pcre2_get_ovector_pointer(cache.match);
    return bounds[2] != PCRE2_UNSET ? atl_arena_strndup(arena, value + bounds[2], bounds[3] - bounds[2])
                                    : NULL;
}

bool atl_pattern_check(const char *pattern, size_t *ret_offset)
{
    pcre2_code *code = compile_pattern(pattern, ret_offset);
    bool good = code != NULL;
    pcre2_code_free(code);
    return good;
}
