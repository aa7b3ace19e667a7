/* Classifies characters with the tables of utf8proc; see letters.h. */
#include "pure/formats/letters.h"

#include <string.h>
#include <utf8proc.h>

#include "pure/formats/utf8.h"

/* Returns whether a formatting character is a normal part of words or emoji. */
static bool is_joiner(int32_t code)
{
    return code == 0x200c || code == 0x200d || (code >= 0xe0020 && code <= 0xe007f);
}

/* Returns whether the character shows nothing, and may stand between words. */
static bool is_blank(int32_t code)
{
    constexpr int32_t SOFT_HYPHEN = 0xad;
    constexpr int32_t HANGUL_FILLER = 0x3164;
    return utf8proc_category(code) == UTF8PROC_CATEGORY_ZS || code == SOFT_HYPHEN || code == HANGUL_FILLER ||
           code == 0x200b || code == 0x200e || code == 0x200f;
}

bool atl_letter_is_control(int32_t code)
{
    const utf8proc_category_t category = utf8proc_category(code);
    return category == UTF8PROC_CATEGORY_CC || category == UTF8PROC_CATEGORY_ZL ||
           category == UTF8PROC_CATEGORY_ZP || (code >= 0xfff9 && code <= 0xffff) ||
           (category == UTF8PROC_CATEGORY_CF && code >= 0x2000 && !is_joiner(code) && !is_blank(code));
}

size_t atl_letter_size(const char *text, size_t left)
{
    int32_t code = 0;
    const size_t size = atl_utf8_read(text, left, &code);
    return size > 1 && !atl_letter_is_control(code) && !is_blank(code) ? size : 0;
}

bool atl_letters_are_display_name(const char *text, size_t length)
{
    for (size_t at = 0, size = 0; at < length; at += size) {
        int32_t code = 0;
        size = atl_utf8_read(text + at, length - at, &code);
        if (atl_letter_is_control(code) || (is_blank(code) && (at == 0 || at + size == length)))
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
    int32_t code = 0;
    if (((uint8_t)text[0] & 0xc0) == 0x80)
        return 0;
    return atl_utf8_read(text, strnlen(text, 4), &code) > 1 ? (size_t)utf8proc_charwidth(code) : 1;
}

void atl_letters_fold(char *text)
{
    const size_t length = strlen(text);
    for (size_t at = 0, size = 0; at < length; at += size ?: 1) {
        int32_t code = 0;
        uint8_t small[4];
        size = atl_utf8_read(text + at, length - at, &code);
        if ((size_t)utf8proc_encode_char(utf8proc_tolower(code), small) == size)
            memcpy(text + at, small, size);
    }
}
