/* Classifies characters by ranges; see letters.h. */
#include "pure/formats/letters.h"

#include <string.h>

#include "pure/formats/utf8.h"

struct range {
    uint32_t first, last;
};

/* With the marks that turn the direction of a text round, which could disguise a name. */
static const struct range controls[] = {{0x00, 0x1f},     {0x7f, 0x9f},     {0x2028, 0x202e},
                                        {0x2060, 0x206f}, {0xfeff, 0xfeff}, {0xfff9, 0xffff}};
static const struct range blanks[] = {{0x20, 0x20},     {0xa0, 0xa0},     {0xad, 0xad},     {0x1680, 0x1680},
                                      {0x2000, 0x200b}, {0x200e, 0x200f}, {0x202f, 0x202f}, {0x205f, 0x205f},
                                      {0x3000, 0x3000}, {0x3164, 0x3164}};
static const struct range combining[] = {
    {0x0300, 0x036f}, {0x1160, 0x11ff}, {0x200b, 0x200f}, {0x3099, 0x309a}, {0xfe00, 0xfe0f}};
static const struct range wide[] = {{0x1100, 0x115f}, {0x2e80, 0xa4cf},   {0xac00, 0xd7a3},
                                    {0xf900, 0xfaff}, {0xfe30, 0xfe6f},   {0xff00, 0xff60},
                                    {0xffe0, 0xffe6}, {0x1f300, 0x1faff}, {0x20000, 0x3fffd}};

#define IS_IN(ranges, code) is_in_ranges(ranges, ATL_COUNT(ranges), code)

static bool is_in_ranges(const struct range *ranges, size_t count, uint32_t code)
{
    for (size_t i = 0; i < count; i++)
        if (code >= ranges[i].first && code <= ranges[i].last)
            return true;
    return false;
}

/* `size` comes from atl_utf8_step(). A malformed character reads as NUL. */
static uint32_t read_code(const char *text, size_t size)
{
    static const uint8_t lead_masks[] = {0x00, 0x7f, 0x1f, 0x0f, 0x07};
    uint32_t code = size > 0 ? (uint8_t)text[0] & lead_masks[size] : 0;
    for (size_t i = 1; i < size; i++)
        code = code << 6 | ((uint8_t)text[i] & 0x3f);
    return code;
}

size_t atl_letter_size(const char *text, size_t left)
{
    const size_t size = atl_utf8_step(text, left);
    const uint32_t code = read_code(text, size);
    return size > 1 && !IS_IN(controls, code) && !IS_IN(blanks, code) ? size : 0;
}

bool atl_letters_are_display_name(const char *text, size_t length)
{
    for (size_t at = 0, size = 0; at < length; at += size) {
        size = atl_utf8_step(text + at, length - at);
        const uint32_t code = read_code(text + at, size);
        if (IS_IN(controls, code) || (IS_IN(blanks, code) && (at == 0 || at + size == length)))
            return false;
    }
    return true;
}

static bool is_part_of_path(const char *part, size_t length)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.@:+- ";
    if (length > 0 && (part[0] == ' ' || part[length - 1] == ' '))
        return false;
    for (size_t at = 0, size = 0; at < length; at += size) {
        size =
            memchr(plain, part[at], sizeof plain - 1) != NULL ? 1 : atl_letter_size(part + at, length - at);
        if (size == 0)
            return false;
    }
    return length != 2 || memcmp(part, "..", 2) != 0;
}

bool atl_letters_are_path(const char *text, size_t length)
{
    if (length == 0 || text[0] != '/')
        return false;
    for (size_t at = 1, size = 0; at < length; at += size + 1) {
        const char *slash = memchr(text + at, '/', length - at);
        size = slash != NULL ? (size_t)(slash - text) - at : length - at;
        if (!is_part_of_path(text + at, size))
            return false;
    }
    return true;
}

size_t atl_letter_columns(const char *text)
{
    const uint32_t code = read_code(text, atl_utf8_step(text, strnlen(text, 4)));
    if (((uint8_t)text[0] & 0xc0) == 0x80 || IS_IN(combining, code))
        return 0;
    return IS_IN(wide, code) ? 2 : 1;
}

static uint32_t to_small(uint32_t code)
{
    static const struct range by_32[] = {
        {'A', 'Z'}, {0xc0, 0xd6}, {0xd8, 0xde}, {0x391, 0x3ab}, {0x410, 0x42f}};
    static const struct range even_pairs[] = {{0x100, 0x12f}, {0x132, 0x137}, {0x14a, 0x177}};
    static const struct range odd_pairs[] = {{0x139, 0x148}, {0x179, 0x17e}};
    if (IS_IN(by_32, code))
        return code + 32;
    if (code >= 0x400 && code <= 0x40f)
        return code + 80;
    if (IS_IN(odd_pairs, code))
        return code + code % 2;
    return IS_IN(even_pairs, code) ? code | 1 : code;
}

void atl_letters_fold(char *text)
{
    const size_t length = strlen(text);
    for (size_t at = 0, size = 0; at < length; at += size ?: 1) {
        size = atl_utf8_step(text + at, length - at);
        const uint32_t code = to_small(read_code(text + at, size));
        if (size == 1)
            text[at] = (char)code;
        if (size == 2) {
            text[at] = (char)(0xc0 | code >> 6);
            text[at + 1] = (char)(0x80 | (code & 0x3f));
        }
    }
}
