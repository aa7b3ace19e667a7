/* Patterns in words; see pattern_words.h. */
#include "pure/formats/pattern_words.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "pure/base/text.h"

/* The first match counts. A text that ends with "..." stands for all patterns that begin so. */
static const struct {
    const char *pattern;
    const char *phrase;
} pattern_phrases[] = {
    {"https?://...", "an address that begins with http:// or https://"},
    {"https://...", "an address that begins with https://"},
    {"http://...", "an address that begins with http://"},
    {"/dev/...", "a path below /dev"},
    {"(/dev/[^,]+|socket)", "a path below /dev, or the word socket"},
    {"[^\\x00-\\x1f\\x7f]*", "one line of text"},
    {"[^\\r\\n]*", "one line of text"},
    {"\\S+", "text without blanks"},
    {"[^\\s]+", "text without blanks"},
    {"[^\\s,=]+", "text without blanks, ',' and '='"},
    {"[^,]+", "text without ','"},
    {"[!-~]+", "ASCII text without blanks"},
    {"[ -~]+", "one line of ASCII text"},
    {"[ -~]*", "one line of ASCII text"},
    {"[!-~](?:[ -~]*[!-~])?", "one line of ASCII text without a blank at either end"},
    {"[A-Za-z0-9+\\/]+={0,2}", "text in base64"},
    {"([A-Fa-f0-9]{2}:){31}...", "a fingerprint of 32 hexadecimal pairs with ':' between them"},
    {"(?:[A-Fa-f0-9]{2}:){31}...", "a fingerprint of 32 hexadecimal pairs with ':' between them"},
    {"(?:[0-9A-Fa-f]{2}:){31}...", "a fingerprint of 32 hexadecimal pairs with ':' between them"},
    {"[0-9A-Fa-f]{4}:[0-9A-Fa-f]{4}", "a vendor and a device, such as 1d6b:0002"},
    {"(?:^0x[0-9a-fA-F]{4}$)", "a hexadecimal id, such as 0x1d6b"},
    {"[a-fA-F0-9]{8}(?:-[a-fA-F0-9]{4}){3}-[a-fA-F0-9]{12}", "a UUID"},
    {"\\d{4}-...", "a date, such as 2027-01-31"},
    {"\\d{1,2}:\\d{1,2}", "a time of day, such as 02:30"},
    {"\\+?\\d+(\\.\\d+)?[KMGT]?", "a size such as 32G, or a growth such as +4G"},
    {"\\d+[MG]?", "a size, such as 32G"},
    {"[1-9][0-9]{2,8}-\\d{1,9}", "a job id, such as 100-0"},
    {"[1-9][0-9]{2,8}(?:-[0-9a-z]{3,8})?", "a guest id, with or without its suffix"},
    {"(?:\\d+(?:-\\d+)?(?:;\\d+(?:-\\d+)?)*)", "numbers and ranges, such as 1;5-8"},
};

const char *atl_pattern_phrase(const char *pattern)
{
    for (size_t i = 0; i < ATL_COUNT(pattern_phrases); i++) {
        const char *known = pattern_phrases[i].pattern;
        if (atl_text_ends(known, "...") ? strncmp(pattern, known, strlen(known) - 3) == 0
                                        : strcmp(pattern, known) == 0)
            return pattern_phrases[i].phrase;
    }
    return NULL;
}

static bool is_ascii_alphanumeric(char c)
{
    return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z');
}

/* Reads one character or range of a class as a word. Returns its length in the pattern; 0 if it has no word.
 */
static size_t read_class_item(const char *at, char ret_word[16])
{
    if (at[0] == '\\' && (at[1] == 'w' || at[1] == 'd'))
        return atl_copy(ret_word, 16, at[1] == 'w' ? "A-Z a-z 0-9 _" : "0-9") ? 2 : 0;
    const bool is_escaped = at[0] == '\\';
    const bool is_range = !is_escaped && at[0] != '\0' && at[1] == '-' && at[2] != ']';
    if (at[is_escaped] <= ' ' || (is_escaped && is_ascii_alphanumeric(at[1])) ||
        (is_range && !is_ascii_alphanumeric(at[0])))
        return 0;
    (void)snprintf(ret_word, 16, "%.*s", is_range ? 3 : 1, at + is_escaped);
    return is_range ? 3 : 1 + is_escaped;
}

/* Returns the rest of the pattern after the class, or NULL. */
static const char *read_class(const char *at, char *ret_list, size_t size)
{
    size_t used = 0;
    if (at[0] != '[' || at[1] == '^')
        return NULL;
    for (at++; *at != ']';) {
        char word[16];
        const size_t length = read_class_item(at, word);
        if (length == 0 || used + strlen(word) + 2 > size)
            return NULL;
        used += (size_t)snprintf(ret_list + used, size - used, "%s%s", used > 0 ? " " : "", word);
        at += length;
    }
    return at + 1;
}

/* Returns the rest of the pattern after the quantifier, which may be missing. */
static const char *read_quantifier(const char *at, size_t *ret_min, size_t *ret_max)
{
    char *end = NULL;
    *ret_min = *at != '*';
    *ret_max = *at == '*' || *at == '+' ? SIZE_MAX : 1;
    if (*at != '{')
        return at + (*at == '*' || *at == '+');
    *ret_min = *ret_max = strtoul(at + 1, &end, 10);
    if (*end == ',')
        *ret_max = strtoul(end + 1, &end, 10) ?: SIZE_MAX;
    return end + (*end == '}');
}

bool atl_pattern_read_letters(const char *pattern, struct atl_pattern_letters *ret_letters)
{
    struct atl_pattern_letters letters = {0};
    size_t before_group = 0;
    bool is_single[3] = {false};
    for (const char *at = pattern; *at != '\0';) {
        size_t min = 0;
        size_t max = 0;
        if (atl_text_begins(at, "(?:")) {
            before_group = letters.min_length;
            at += strlen("(?:");
        } else if (strcmp(at, ")") == 0 || strcmp(at, ")?") == 0) {
            letters.min_length = at[1] == '?' ? before_group : letters.min_length;
            break;
        } else if (letters.count < ATL_COUNT(letters.lists) &&
                   (at = read_class(at, letters.lists[letters.count], sizeof letters.lists[0])) != NULL) {
            at = read_quantifier(at, &min, &max);
            is_single[letters.count++] = min == 1 && max == 1;
            letters.min_length += min;
            letters.max_length =
                max == SIZE_MAX || letters.max_length == SIZE_MAX ? SIZE_MAX : letters.max_length + max;
        } else {
            return false;
        }
    }
    if (letters.count == 0 || (letters.count > 1 && !is_single[0]) || (letters.count > 2 && !is_single[2]))
        return false;
    *ret_letters = letters;
    return true;
}
