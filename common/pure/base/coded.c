/* A coding is "CODE LENGTH", and then "AT LENGTH" of the part before the sentence and of each value. */
#include "pure/base/coded.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "pure/base/arena.h"

constexpr int CODE_FENCE = 0x1f;
constexpr int CODED_FORMAT_MAX = 512;

static void write_coding(char coding[ATL_CODING_MAX], const struct atl_coded *coded, size_t text_length)
{
    int used = snprintf(coding, ATL_CODING_MAX, "%s %zu %zu %zu", coded->code, text_length, coded->before.at,
                        coded->before.length);
    for (size_t i = 0; i < coded->count && used < ATL_CODING_MAX; i++)
        used += snprintf(coding + used, (size_t)(ATL_CODING_MAX - used), " %zu %zu", coded->values[i].at,
                         coded->values[i].length);
    if (used >= ATL_CODING_MAX)
        coding[0] = '\0';
}

/* Returns the length of the text that the first `length` bytes of the format print. */
ATL_PRINTF(1, 0) static size_t measure_start(const char *format, size_t length, va_list args)
{
    char start[CODED_FORMAT_MAX];
    atl_assert(length < sizeof start);
    memcpy(start, format, length);
    start[length] = '\0';

    va_list copy;
    va_copy(copy, args);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral" /* the compiler has checked the whole format */
    const int printed = vsnprintf(NULL, 0, start, copy);
#pragma GCC diagnostic pop
    va_end(copy);
    return printed > 0 ? (size_t)printed : 0;
}

ATL_PRINTF(2, 0) static void find_values(struct atl_coded *coded, const char *format, va_list args)
{
    for (const char *at = strchr(format, '%'); at != NULL; at = strchr(at, '%')) {
        const size_t begin = (size_t)(at - format);
        at += 2 + strcspn(at + 1, "%cdfgisuxX");
        if (at[-1] == '%')
            continue;

        atl_assert(coded->count < ATL_CODED_VALUES_MAX);
        const size_t value_at = measure_start(format, begin, args);
        coded->values[coded->count++] = (struct atl_coded_span){
            .at = value_at, .length = measure_start(format, (size_t)(at - format), args) - value_at};
    }
}

void atl_coded_vformat(char *text, size_t size, char ret_coding[ATL_CODING_MAX], const char *format,
                       va_list args)
{
    struct atl_coded coded = {0};
    ret_coding[0] = '\0';
    if (format[0] == CODE_FENCE) {
        const size_t length = strcspn(format + 1, "\x1f");
        atl_assert(length < sizeof coded.code);
        memcpy(coded.code, format + 1, length);
        format += length + 2;
        find_values(&coded, format, args);
    }

    const int printed = vsnprintf(text, size, format, args);
    if (coded.code[0] != '\0' && printed >= 0 && (size_t)printed < size)
        write_coding(ret_coding, &coded, (size_t)printed);
}

/* Reads " NUMBER", which must not exceed max. */
static bool read_coding_number(const char **rest, size_t max, size_t *ret_number)
{
    const size_t digits = **rest == ' ' ? strspn(*rest + 1, "0123456789") : 0;
    if (digits == 0 || digits > 6)
        return false;
    *ret_number = strtoul(*rest + 1, NULL, 10);
    *rest += 1 + digits;
    return *ret_number <= max;
}

static bool read_coding_span(const char **rest, size_t text_length, struct atl_coded_span *ret_span)
{
    return read_coding_number(rest, text_length, &ret_span->at) &&
           read_coding_number(rest, text_length - ret_span->at, &ret_span->length);
}

bool atl_coding_read(const char *coding, const char *text, struct atl_coded *ret_coded)
{
    const size_t code_length = coding != NULL ? strspn(coding, "abcdefghijklmnopqrstuvwxyz0123456789-") : 0;
    if (code_length == 0 || code_length >= sizeof ret_coded->code || text == NULL)
        return false;
    *ret_coded = (struct atl_coded){0};
    memcpy(ret_coded->code, coding, code_length);

    const char *rest = coding + code_length;
    size_t length = 0;
    if (!read_coding_number(&rest, SIZE_MAX, &length) || length != strlen(text) ||
        !read_coding_span(&rest, length, &ret_coded->before))
        return false;
    while (*rest != '\0')
        if (ret_coded->count == ATL_CODED_VALUES_MAX ||
            !read_coding_span(&rest, length, &ret_coded->values[ret_coded->count++]))
            return false;
    return true;
}

void atl_coding_keep(char ret_coding[ATL_CODING_MAX], const char *text, size_t from, const char *inner_text,
                     const char *inner_coding)
{
    struct atl_coded coded;
    const bool is_coded = atl_coding_read(inner_coding, inner_text, &coded);
    const size_t length = strlen(text);
    ret_coding[0] = '\0';
    if (!is_coded || length < from + strlen(inner_text))
        return;
    const size_t shift = length - strlen(inner_text);
    if (strcmp(text + shift, inner_text) != 0)
        return;

    if (shift == from)
        coded.before.at += shift;
    else /* it includes what preceded the inner sentence */
        coded.before = (struct atl_coded_span){from, shift - from + coded.before.at + coded.before.length};
    for (size_t i = 0; i < coded.count; i++)
        coded.values[i].at += shift;
    write_coding(ret_coding, &coded, length);
}

struct atl_coded_text atl_coded_format(struct atl_arena *arena, const char *format, ...)
{
    char text[CODED_FORMAT_MAX];
    char coding[ATL_CODING_MAX];
    va_list args;
    va_start(args, format);
    atl_coded_vformat(text, sizeof text, coding, format, args);
    va_end(args);
    return (struct atl_coded_text){atl_arena_strdup(arena, text), atl_arena_strdup(arena, coding)};
}

void atl_coded_texts_add(struct atl_coded_texts *texts, const char *text, const char *coding,
                         struct atl_arena *arena)
{
    struct atl_coded coded;
    if (texts->count == ATL_CODED_TEXTS_MAX || !atl_coding_read(coding, text, &coded))
        return;
    for (size_t i = 0; i < texts->count; i++)
        if (strcmp(texts->items[i].text, text) == 0)
            return;

    if (texts->items == NULL)
        texts->items = atl_arena_array(arena, struct atl_coded_text, ATL_CODED_TEXTS_MAX);
    texts->items[texts->count++] = (struct atl_coded_text){.text = atl_arena_strdup(arena, text),
                                                           .coding = atl_arena_strdup(arena, coding)};
}
