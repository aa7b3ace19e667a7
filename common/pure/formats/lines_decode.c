/* Turns the bytes of a text file into UTF-8 with LF line ends. */
#include <string.h>

#include "pure/base/buf.h"
#include "pure/formats/lines.h"
#include "pure/formats/utf8.h"

enum encoding { BYTES, UTF16_LITTLE, UTF16_BIG };

/* Windows-1252 differs from Latin-1 in the range 0x80 to 0x9f. */
static const uint16_t windows_1252[32] = {
    0x20ac, 0x0081, 0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021, 0x02c6, 0x2030, 0x0160,
    0x2039, 0x0152, 0x008d, 0x017d, 0x008f, 0x0090, 0x2018, 0x2019, 0x201c, 0x201d, 0x2022,
    0x2013, 0x2014, 0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0x009d, 0x017e, 0x0178,
};

/* Without a mark, the zero half of the first two characters shows UTF-16. */
static enum encoding encoding_of(const unsigned char *bytes, size_t size)
{
    if (size >= 2 && bytes[0] == 0xff && bytes[1] == 0xfe)
        return UTF16_LITTLE;
    if (size >= 2 && bytes[0] == 0xfe && bytes[1] == 0xff)
        return UTF16_BIG;
    if (size >= 4 && bytes[0] != 0 && bytes[1] == 0 && bytes[3] == 0)
        return UTF16_LITTLE;
    if (size >= 4 && bytes[0] == 0 && bytes[1] != 0 && bytes[2] == 0)
        return UTF16_BIG;
    return BYTES;
}

static void add_character(struct atl_buf *out, uint32_t code)
{
    static const unsigned char lead[] = {0, 0xc0, 0xe0, 0xf0};
    unsigned more = (unsigned)((code >= 0x80) + (code >= 0x800) + (code >= 0x10000));
    atl_buf_char(out, (char)(lead[more] | (code >> (6 * more))));
    for (; more > 0; more--)
        atl_buf_char(out, (char)(0x80 | ((code >> (6 * (more - 1))) & 0x3f)));
}

static uint32_t unit_at(const unsigned char *bytes, enum encoding encoding)
{
    return encoding == UTF16_BIG ? (uint32_t)bytes[0] << 8 | bytes[1] : (uint32_t)bytes[1] << 8 | bytes[0];
}

/* Both converters stop at the first fault and return false. */
static bool from_utf16(const unsigned char *bytes, size_t size, enum encoding encoding, struct atl_buf *out)
{
    for (size_t at = 0; at + 1 < size; at += 2) {
        uint32_t code = unit_at(bytes + at, encoding);
        uint32_t next = at + 3 < size ? unit_at(bytes + at + 2, encoding) : 0;
        if ((code & 0xfc00) == 0xd800 && (next & 0xfc00) == 0xdc00) {
            code = 0x10000 + ((code & 0x3ff) << 10) + (next & 0x3ff);
            at += 2;
        } else if (code == 0 || (code & 0xf800) == 0xd800) {
            return false;
        }
        add_character(out, code);
    }
    return size % 2 == 0;
}

static bool from_bytes(const unsigned char *bytes, size_t size, struct atl_buf *out)
{
    size_t copied = 0;
    size_t at = 0;
    while (at < size && bytes[at] != 0) {
        size_t step = bytes[at] < 0x80 ? 1 : atl_utf8_step((const char *)bytes + at, size - at);
        at += step;
        if (step > 0)
            continue;
        atl_buf_add(out, bytes + copied, at - copied);
        add_character(out, bytes[at] < 0xa0 ? windows_1252[bytes[at] & 0x1f] : bytes[at]);
        copied = ++at;
    }
    atl_buf_add(out, bytes + copied, at - copied);
    return at == size;
}

/* Joined files have a mark at the start of later lines too. A file converted twice has CR CR LF. */
static uint32_t unify_lines(char *text)
{
    uint32_t lines = 1;
    char *to = text;
    for (const char *at = text;; lines++) {
        while (strncmp(at, "\xef\xbb\xbf", 3) == 0)
            at += 3;
        const size_t length = strcspn(at, "\r\n");
        memmove(to, at, length);
        to += length;
        at += length;
        if (*at == '\0')
            break;
        if (strncmp(at, "\r\r\n", 3) == 0)
            at++;
        at += at[0] == '\r' && at[1] == '\n' ? 2 : 1;
        *to++ = '\n';
    }
    while (to > text && to[-1] == '\x1a') /* the end-of-file mark of DOS */
        to--;
    *to = '\0';
    return lines;
}

/* Most files are ASCII with LF line ends, and need no conversion. */
static bool is_plain_ascii(const char *bytes, size_t size)
{
    uint64_t bits = 0;
    memcpy(&bits, bytes, size % sizeof bits);
    for (size_t at = size % sizeof bits; at < size; at += sizeof bits) {
        uint64_t word = 0;
        memcpy(&word, bytes + at, sizeof word);
        bits |= word;
    }
    return (bits & UINT64_C(0x8080808080808080)) == 0 && bytes[size - 1] != '\x1a' &&
           memchr(bytes, '\0', size) == NULL && memchr(bytes, '\r', size) == NULL;
}

char *atl_text_decode(const void *bytes, size_t size, struct atl_arena *arena, struct atl_warnings *warnings)
{
    if (size == 0)
        return atl_arena_strdup(arena, "");
    if (is_plain_ascii(bytes, size))
        return atl_arena_strndup(arena, bytes, size);
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    (void)atl_buf_reserve(&out, size);
    enum encoding encoding = encoding_of(bytes, size);
    bool whole = encoding == BYTES ? from_bytes(bytes, size, &out) : from_utf16(bytes, size, encoding, &out);
    char *text = atl_arena_strndup(arena, out.data, out.length);
    uint32_t last = unify_lines(text);
    if (whole)
        return text;
    atl_warnings_add(warnings, last, NULL, "the file holds %s; save it as UTF-8 text",
                     encoding == BYTES ? "a NUL byte" : "a NUL or invalid UTF-16");
    return NULL;
}
