/* Lines and words of text that people write. */
#include "pure/formats/lines.h"

#include <string.h>
#include <strings.h>
#include <time.h>

#include "pure/base/number.h"
#include "pure/base/text.h"

static bool is_ascii_blank(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

/* Returns the length of the blank at the start of text, or 0. */
static size_t blank_at(const char *text)
{
    /* no-break, thin, zero-width, narrow no-break, ideographic, zero-width no-break */
    static const char *const wide[] = {"\xc2\xa0",     "\xe2\x80\x89", "\xe2\x80\x8b",
                                       "\xe2\x80\xaf", "\xe3\x80\x80", "\xef\xbb\xbf"};
    if ((unsigned char)text[0] < 0x80)
        return is_ascii_blank(text[0]);
    for (size_t i = 0; i < ATL_COUNT(wide); i++)
        if (strncmp(text, wide[i], strlen(wide[i])) == 0)
            return strlen(wide[i]);
    return 0;
}

enum atl_code atl_lines_init(struct atl_lines *lines, const void *bytes, size_t size, struct atl_arena *arena,
                             struct atl_warnings *warnings)
{
    *lines = (struct atl_lines){.rest = atl_text_decode(bytes, size, arena, warnings)};
    return lines->rest == NULL ? ATL_E_INVALID : ATL_OK;
}

char *atl_lines_next(struct atl_lines *lines)
{
    char *line = lines->rest;
    if (line == NULL || *line == '\0')
        return NULL;
    char *end = line + strcspn(line, "\n");
    lines->rest = *end == '\0' ? NULL : end + 1;
    lines->number++;
    while (end > line && is_ascii_blank(end[-1]))
        end--;
    *end = '\0';
    return line;
}

size_t atl_text_blanks(const char *text)
{
    size_t count = 0;
    for (size_t step = blank_at(text); step > 0; step = blank_at(text + count))
        count += step;
    return count;
}

char *atl_text_trim(char *text)
{
    text += atl_text_blanks(text);
    const size_t length = strlen(text);
    if (length == 0 || ((unsigned char)text[length - 1] < 0x80 && !is_ascii_blank(text[length - 1])))
        return text;
    char *end = text;
    for (char *at = text; *at != '\0'; at += atl_text_blanks(at))
        end = ++at;
    *end = '\0';
    return text;
}

char *atl_text_lower(char *text)
{
    for (char *at = text; *at != '\0'; at++)
        if (*at >= 'A' && *at <= 'Z')
            *at = (char)(*at - 'A' + 'a');
    return text;
}

char *atl_text_unquote(char *text)
{
    static const char *const pairs[][2] = {
        {"\"", "\""}, {"'", "'"}, {"\u201c", "\u201d"}, {"\u2018", "\u2019"}, {"\u201e", "\u201c"}};
    for (size_t i = 0; i < ATL_COUNT(pairs); i++) {
        size_t width = strlen(pairs[i][0]);
        char *end = strncmp(text, pairs[i][0], width) == 0 ? strstr(text + width, pairs[i][1]) : NULL;
        if (end != NULL && end[width] == '\0') {
            *end = '\0';
            return text + width;
        }
    }
    return text;
}

char *atl_text_cut_comment(char *text)
{
    for (char *at = text; *at != '\0';) {
        size_t blanks = atl_text_blanks(at);
        if (at[blanks] == '#' && (blanks > 0 || at == text)) {
            *at = '\0';
            return at + blanks + 1;
        }
        at += blanks > 0 ? blanks : 1;
    }
    return NULL;
}

static char *word_end(char *at, const char *separators)
{
    while (*at != '\0' && blank_at(at) == 0 && strchr(separators, *at) == NULL)
        at++;
    return at;
}

char atl_text_pair(char *line, char **ret_key, char **ret_value)
{
    char *key = line + atl_text_blanks(line);
    char *end = word_end(key, ":=");
    char *value = end + atl_text_blanks(end);
    char separator = *value == '\0' ? '\0' : ' ';
    bool address = value > end && atl_text_begins(value, "::"); /* `server ::1` */
    if (*value == '=' || (*value == ':' && !address))
        separator = *value++;
    *ret_value = atl_text_trim(value);
    *end = '\0';
    *ret_key = key;
    return separator;
}

char *atl_text_item(char **at, const char *separators)
{
    while (**at != '\0') {
        char *item = *at;
        char *end = word_end(item, separators);
        size_t blank = blank_at(end);
        *at = end + (blank > 0 ? blank : (size_t)(*end != '\0'));
        *end = '\0';
        if (end > item)
            return item;
    }
    return NULL;
}

bool atl_text_resembles(const char *word, const char *known)
{
    while (*word != '\0' && strncasecmp(word, known, 1) == 0) {
        word++;
        known++;
    }
    if (*word == '\0' || *known == '\0')
        return strlen(word) + strlen(known) <= 1;
    if (strcasecmp(word + 1, known + 1) == 0 || strcasecmp(word + 1, known) == 0 ||
        strcasecmp(word, known + 1) == 0)
        return true;
    return strncasecmp(word, known + 1, 1) == 0 && strncasecmp(word + 1, known, 1) == 0 &&
           strcasecmp(word + 2, known + 2) == 0;
}

/* Returns the bytes of "K", "MB", "GiB" and so on, or 0. */
static uint64_t unit_size(const char *unit)
{
    static const char letters[] = "kmgtp";
    for (unsigned i = 0; letters[i] != '\0'; i++)
        if (strncasecmp(unit, letters + i, 1) == 0 &&
            (unit[1] == '\0' || strcasecmp(unit + 1, "b") == 0 || strcasecmp(unit + 1, "ib") == 0))
            return (uint64_t)1 << (10 * (i + 1));
    return 0;
}

bool atl_text_size(const char *text, uint64_t unit_bytes, uint64_t *ret_count)
{
    char digits[ATL_NUMBER_MAX] = "";
    size_t length = strspn(text, "0123456789.");
    if (text[length] == '\0')
        return atl_uint_from_text(text, ret_count);
    uint64_t unit = unit_size(text + length + atl_text_blanks(text + length));
    if (unit == 0 || length >= sizeof digits)
        return false;
    memcpy(digits, text, length);
    const char *point = strchr(digits, '.');
    double number = 0;
    if ((point != NULL && strcmp(point, ".000") == 0) || !atl_double_from_text(digits, &number))
        return false; /* "2.000 M" may mean two thousand */
    double count = number * (double)unit / (double)unit_bytes;
    if (count > 0x1p53 || count > (double)(uint64_t)count)
        return false;
    *ret_count = (uint64_t)count;
    return true;
}

/* Reads the numbers of "YYYY-MM-DD hh:mm:ss". The text may end after the day or the minute. */
static bool date_parts(const char *text, int parts[6])
{
    static const char shape[] = "0000-00-00 00:00:00";
    size_t length = strlen(text);
    if (length > 11 && text[length - 1] == 'Z')
        length--;
    if (length != 10 && length != 16 && length != 19)
        return false;
    for (size_t i = 0, part = 0; i < length; i++) {
        if (shape[i] == '0' && text[i] >= '0' && text[i] <= '9')
            parts[part] = parts[part] * 10 + (text[i] - '0');
        else if (text[i] == shape[i] || (shape[i] == ' ' && text[i] == 'T'))
            part++;
        else
            return false;
    }
    return true;
}

bool atl_text_date(const char *text, int64_t *ret_seconds)
{
    enum { YEAR, MONTH, DAY, HOUR, MINUTE, SECOND };
    int at[6] = {0};
    if (!date_parts(text, at) || at[YEAR] < 1970 || at[MINUTE] > 59 || at[SECOND] > 59)
        return false;
    struct tm time = {.tm_year = at[YEAR] - 1900,
                      .tm_mon = at[MONTH] - 1,
                      .tm_mday = at[DAY],
                      .tm_hour = at[HOUR],
                      .tm_min = at[MINUTE],
                      .tm_sec = at[SECOND]};
    const time_t seconds = timegm(&time);
    if (time.tm_mon != at[MONTH] - 1 ||
        time.tm_mday != at[DAY]) /* timegm() has moved a day that does not exist */
        return false;
    *ret_seconds = seconds;
    return true;
}
