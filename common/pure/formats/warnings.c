/* A bounded list of warnings about one file. */
#include "pure/formats/warnings.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "pure/base/error.h"
#include "pure/formats/utf8.h"

constexpr int WORD_MAX = 64;
constexpr int REASON_MAX = 256;

char *atl_text_sanitize(char *text)
{
    size_t length = strlen(text);
    for (size_t at = 0; at < length;) {
        const unsigned char *c = (const unsigned char *)text + at;
        size_t step = atl_utf8_step(text + at, length - at);
        if (step == 0 || c[0] < 0x20 || c[0] == 0x7f || (c[0] == 0xc2 && c[1] < 0xa0))
            text[at++] = '?';
        else
            at += step;
    }
    return text;
}

static const char *format_location(const struct atl_warnings *warnings, uint32_t line)
{
    if (warnings->file == NULL)
        return line == 0 ? "" : atl_arena_format(warnings->arena, "line %u: ", line);
    if (line == 0)
        return atl_arena_format(warnings->arena, "%s: ", warnings->file);
    return atl_arena_format(warnings->arena, "%s:%u: ", warnings->file, line);
}

/* A reason without a code of its own is the value of a general one. */
static const char *code_whole_text(const char *text, const char *reason, const char *coding,
                                   struct atl_arena *arena)
{
    struct atl_error general;
    (void)atl_fail(&general, ATL_E_INVALID, NULL, ATL_CODED("file-fault", "%s"), reason);
    char whole[ATL_CODING_MAX];
    atl_coding_keep(whole, text, 0, reason, coding[0] != '\0' ? coding : general.coding);
    return atl_arena_strdup(arena, whole);
}

void atl_warnings_add(struct atl_warnings *warnings, uint32_t line, const char *word, const char *format, ...)
{
    if (warnings == NULL)
        return;
    if (warnings->count == ATL_FILE_WARNINGS_MAX) {
        warnings->dropped++;
        return;
    }
    char reason[REASON_MAX];
    char coding[ATL_CODING_MAX];
    va_list arguments;
    va_start(arguments, format);
    atl_coded_vformat(reason, sizeof reason, coding, format, arguments);
    va_end(arguments);
    struct atl_arena *arena = warnings->arena;
    const char *shown =
        word == NULL ? "" : atl_text_sanitize(atl_arena_strndup(arena, word, strnlen(word, WORD_MAX)));
    const char *quoted = shown[0] == '\0' ? "" : atl_arena_format(arena, "'%s': ", shown);
    if (warnings->sink != NULL) {
        warnings->sink(line, atl_text_sanitize(atl_arena_format(arena, "%s%s", quoted, reason)),
                       warnings->user);
        return;
    }
    const char *text =
        atl_text_sanitize(atl_arena_format(arena, "%s%s%s", format_location(warnings, line), quoted, reason));
    warnings->items[warnings->count++] = (struct atl_warning){
        .line = line, .word = shown, .text = text, .coding = code_whole_text(text, reason, coding, arena)};
}
