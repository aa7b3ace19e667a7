/* Reads checksum files and listings; see published.h. */
#include "core/images/published.h"

#include <string.h>

#include "core/images/url.h"
#include "pure/formats/lines.h"

constexpr int SHA256_DIGITS = 64;
constexpr int SHA512_DIGITS = 128;
constexpr int LINK_MAX_BYTES = 1024;

static const char hex_digits[] = "0123456789abcdefABCDEF";

struct entry {
    char *checksum; /* NULL: the line has none */
    const char *name;
};

static bool is_checksum(const char *text)
{
    const size_t length = strspn(text, hex_digits);
    return text[length] == '\0' && (length == SHA256_DIGITS || length == SHA512_DIGITS);
}

/* SHA3-256 and BLAKE2b have sums of the same lengths. */
static struct entry read_tagged_line(char *line)
{
    char *open = strchr(line, '(');
    char *close = strrchr(line, ')');
    char *equals = close != NULL ? strchr(close, '=') : NULL;
    if (open == NULL || equals == NULL || close < open)
        return (struct entry){0};
    *open = *close = '\0';
    const char *tag = atl_text_lower(atl_text_trim(line));
    if (strcmp(tag, "sha256") != 0 && strcmp(tag, "sha512") != 0 && strcmp(tag, "sha2-256") != 0 &&
        strcmp(tag, "sha2-512") != 0)
        return (struct entry){0};
    return (struct entry){.checksum = atl_text_trim(equals + 1), .name = open + 1};
}

static struct entry read_line(char *line)
{
    line = atl_text_trim(line);
    const size_t digits = strspn(line, hex_digits);
    const size_t blanks = atl_text_blanks(line + digits);
    if (digits < SHA256_DIGITS || (blanks == 0 && line[digits] != '\0'))
        return read_tagged_line(line);
    const char *name = line + digits + blanks;
    line[digits] = '\0';
    return (struct entry){.checksum = line, .name = name + (*name == '*')};
}

enum atl_code storage_checksum_find(const void *bytes, size_t size, const char *name, bool is_own,
                                    struct atl_arena *arena, const char **ret_checksum, struct atl_error *err)
{
    struct atl_lines lines;
    const char *found = NULL;
    const char *unnamed = NULL;
    size_t count = 0;
    if (atl_lines_init(&lines, bytes, size, arena, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file with the checksums is not text");
    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        const struct entry entry = read_line(line);
        if (entry.checksum == NULL || !is_checksum(entry.checksum))
            continue;
        const char *checksum = atl_text_lower(entry.checksum);
        const char *slash = strrchr(entry.name, '/');
        count++;
        if (is_own || entry.name[0] == '\0' || strcmp(entry.name, "-") == 0)
            unnamed = checksum;
        if (strcmp(slash != NULL ? slash + 1 : entry.name, name) != 0)
            continue;
        if (found != NULL && strlen(found) == strlen(checksum) && strcmp(found, checksum) != 0)
            return atl_fail(err, ATL_E_INVALID, NULL, "the publisher lists two checksums for '%s'", name);
        found = checksum;
    }
    if (found == NULL && (count != 1 || unnamed == NULL))
        return atl_fail(err, ATL_E_INVALID, NULL, "the publisher lists no SHA-256 or SHA-512 sum for '%s'",
                        name);
    *ret_checksum = found ?: unnamed;
    return ATL_OK;
}

static bool matches(const char *name, const char *pattern)
{
    const char *star = NULL;
    const char *resume = NULL;
    while (*name != '\0') {
        if (*pattern == '*') {
            star = pattern++;
            resume = name;
        } else if (*pattern == *name) {
            pattern++;
            name++;
        } else if (star != NULL) {
            pattern = star + 1;
            name = ++resume;
        } else {
            return false;
        }
    }
    return pattern[strspn(pattern, "*")] == '\0';
}

const char *storage_listing_newest(const char *html, const char *pattern, struct atl_arena *arena)
{
    static const char attribute[] = "href=";
    const char *newest = NULL;
    for (const char *at = html; *at != '\0'; at++) {
        if (strncasecmp(at, attribute, strlen(attribute)) != 0)
            continue;
        const char *link = at + strlen(attribute);
        link += *link == '"' || *link == '\'';
        const size_t length = strcspn(link, "\"'> \t\r\n");
        at = link + length - 1;
        if (length > LINK_MAX_BYTES)
            continue;
        const char *name = storage_url_name(atl_arena_format(arena, "/%.*s", (int)length, link), arena);
        if (strchr(name, '/') == NULL && matches(name, pattern) &&
            (newest == NULL || strverscmp(name, newest) > 0))
            newest = name;
    }
    return newest;
}
