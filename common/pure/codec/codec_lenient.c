/* Other spellings of keys and values that files may use. A valid value keeps its spelling. */
#include <string.h>
#include <strings.h>

#include "pure/base/number.h"
#include "pure/codec/codec_fields.h"
#include "pure/formats/format.h"
#include "pure/formats/lines.h"

static char *replace_char(const char *text, char from, char to, struct atl_arena *arena)
{
    char *copy = atl_arena_strdup(arena, text);
    for (char *at = copy; *at != '\0'; at++)
        if (*at == from)
            *at = to;
    return copy;
}

const char *atl_codec_lenient_key(const struct atl_message *table, const char *key, struct atl_arena *arena)
{
    struct atl_codec_target target;
    if (key[strspn(key, "abcdefghijklmnopqrstuvwxyz0123456789")] == '\0' ||
        atl_codec_find(table, NULL, key, &target))
        return key;
    const char *small = atl_text_lower(atl_text_trim(atl_arena_strdup(arena, key)));
    const char *const others[] = {replace_char(small, '-', '_', arena), replace_char(small, '_', '-', arena)};
    for (size_t i = 0; i < ATL_COUNT(others); i++)
        if (atl_codec_find(table, NULL, others[i], &target))
            return others[i];
    return small;
}

bool atl_codec_is_free_text(const struct atl_field *field)
{
    return field->kind == ATL_KIND_STRING && field->values == NULL && field->format == NULL &&
           field->pattern == NULL;
}

/* Removes the blanks next to separators and at the ends, and collapses other blanks to one space. */
static void squeeze_blanks(char *text)
{
    static const char separators[] = ",;:=";
    char *to = text;
    for (const char *at = text; *at != '\0';) {
        size_t blanks = atl_text_blanks(at);
        at += blanks;
        if (blanks == 0)
            *to++ = *at++;
        else if (to > text && strchr(separators, to[-1]) == NULL && strchr(separators, *at) == NULL)
            *to++ = ' ';
    }
    *to = '\0';
}

/* Returns NULL if no spelling is valid. */
static const char *find_valid_spelling(const struct atl_field *field, char *text, struct atl_arena *arena)
{
    uint64_t bytes = 0;
    char size[ATL_NUMBER_MAX];
    if (atl_codec_text_is_valid(field, text))
        return text;
    for (const char *const *known = field->values; known != NULL && *known != NULL; known++)
        if (strcasecmp(*known, text) == 0)
            return *known;
    if (field->format != NULL && strcmp(field->format, "disk-size") == 0 && atl_text_size(text, 1, &bytes))
        return atl_arena_strndup(arena, size, atl_size_to_text(bytes, size));
    squeeze_blanks(text);
    return atl_codec_text_is_valid(field, text) || atl_codec_text_is_valid(field, atl_text_lower(text))
               ? text
               : NULL;
}

const char *atl_codec_lenient_value(const struct atl_field *field, const char *text, struct atl_arena *arena)
{
    uint64_t count = 0;
    if (text[strspn(text, "0123456789")] == '\0' || atl_codec_is_free_text(field))
        return text;
    if (strchr(text, '\t') != NULL && atl_format_is_list(field->format))
        text = replace_char(text, '\t', ' ', arena);
    if (field->kind == ATL_KIND_STRING && atl_codec_text_is_valid(field, text))
        return text;
    char *bare = atl_text_trim(atl_text_unquote(atl_text_trim(atl_arena_strdup(arena, text))));
    if (field->kind == ATL_KIND_STRING) {
        const char *meant = find_valid_spelling(field, bare, arena);
        return meant ?: text;
    }
    if ((field->flags & ATL_F_MEBIBYTES) != 0 && atl_text_size(bare, 1 << 20, &count))
        return atl_arena_format(arena, "%" PRIu64, count);
    return bare;
}
