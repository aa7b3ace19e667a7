/* Maps source storages to target storages for a migration. */
#include "pure/storage/storage_map.h"

#include <string.h>

#include "pure/base/array.h"

static const char separators[] = ",; ";

/* One entry of a map. */
struct word {
    const char *at;
    size_t length;
    size_t source; /* bytes before the colon; equal to length: it is a single word */
};

static bool next_word(const char **cursor, struct word *ret)
{
    const char *at = *cursor + strspn(*cursor, separators);
    size_t length = strcspn(at, separators);
    const char *colon = memchr(at, ':', length);
    *ret = (struct word){.at = at, .length = length, .source = colon != NULL ? (size_t)(colon - at) : length};
    *cursor = at + length;
    return length > 0;
}

static bool has_source(const struct word *word, const char *text)
{
    return strlen(text) == word->source && memcmp(word->at, text, word->source) == 0;
}

const char *atl_storage_map(const char *map, const char *storage, struct atl_arena *arena)
{
    const char *common = storage;
    const char *cursor = map ?: "";
    struct word word;
    while (next_word(&cursor, &word)) {
        bool single = word.source == word.length;
        if (!single && has_source(&word, storage))
            return atl_arena_strndup(arena, word.at + word.source + 1, word.length - word.source - 1);
        if (single && !has_source(&word, "1"))
            common = atl_arena_strndup(arena, word.at, word.length);
    }
    return common;
}

void atl_storage_map_check(const char *map, const char *field, struct atl_errors *errors)
{
    const char *cursor = map ?: "";
    struct word word;
    unsigned int singles = 0;
    while (next_word(&cursor, &word)) {
        const char *rest = cursor;
        struct word other;
        singles += word.source == word.length;
        while (word.source < word.length && next_word(&rest, &other))
            if (other.source == word.source && other.source < other.length &&
                memcmp(other.at, word.at, word.source) == 0)
                atl_errors_add(errors, field, "storage '%.*s' is mapped twice", (int)word.source, word.at);
    }
    if (singles > 1)
        atl_errors_add(errors, field, "only one storage may be given without a source");
}

const char **atl_storage_map_targets(const char *map, struct atl_arena *arena)
{
    const char *cursor = map ?: "";
    const char **targets = NULL;
    size_t count = 0;
    size_t capacity = 0;
    struct word word;
    while (next_word(&cursor, &word)) {
        size_t skip = word.source < word.length ? word.source + 1 : 0;
        if (skip == 0 && has_source(&word, "1"))
            continue;
        ATL_APPEND(arena, targets, count, &capacity,
                   atl_arena_strndup(arena, word.at + skip, word.length - skip));
    }
    targets = atl_arena_grow(arena, targets, count, &capacity, sizeof *targets);
    targets[count] = NULL;
    return targets;
}
