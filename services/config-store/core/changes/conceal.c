/* Keeps secrets out of the record, also those in settings that are not marked as secret. */
#include <string.h>
#include <strings.h>

#include "atoll/changes/v1/changes.msg.h"
#include "core/changes/sheets.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"
#include "pure/formats/url.h"

constexpr int VALUE_BYTES_MAX = 32 << 10;

static const char *const secret_words[] = {"passw", "passphrase", "secret", "token", "apikey", "api_key"};

bool config_is_secret_key(const char *key)
{
    for (size_t i = 0; i < ATL_COUNT(secret_words); i++)
        if (strcasestr(key, secret_words[i]) != NULL)
            return true;
    return strcmp(key, "args") == 0 || strcmp(key, "env") == 0 || atl_text_begins(key, "lxc.environment");
}

/* Finds "password=..." and "Token: ..." in options and notes. */
static bool assigns_secret(const char *text)
{
    constexpr int ENDING_MAX = 16;
    for (size_t i = 0; i < ATL_COUNT(secret_words); i++) {
        for (const char *at = text; (at = strcasestr(at, secret_words[i])) != NULL; at++) {
            const char *end = at + strlen(secret_words[i]);
            const char *last = end + strnlen(end, ENDING_MAX);
            while (end < last && (*end == '_' || ((*end | 0x20) >= 'a' && (*end | 0x20) <= 'z')))
                end++;
            end += strspn(end, " \"'");
            if (*end == '=' || *end == ':')
                return true;
        }
    }
    return strstr(text, "pass=") != NULL; /* an option of CIFS */
}

static const char *mask_urls(const char *text, struct atl_arena *arena)
{
    struct atl_buf out ATL_BUF_AT_EXIT = {0};
    if (strstr(text, "://") == NULL)
        return text;
    while (*text != '\0') {
        const size_t word = strcspn(text, " \t\n");
        const size_t blanks = strspn(text + word, " \t\n");
        atl_buf_text(&out, atl_url_mask_password(atl_arena_strndup(arena, text, word), arena));
        atl_buf_add(&out, text + word, blanks);
        text += word + blanks;
    }
    return atl_arena_strdup(arena, out.data);
}

/* After a line that ends in "password:", the secret may follow. So the mask reaches to the end of its
 * paragraph. */
static const char *mask_lines(const char *text, struct atl_arena *arena)
{
    enum { IN_CLEAR, BEFORE_SECRET, IN_SECRET } place = IN_CLEAR;
    struct atl_buf out ATL_BUF_AT_EXIT = {0};
    char *rest = atl_arena_strdup(arena, text);
    for (const char *line; (line = strsep(&rest, "\n")) != NULL;) {
        const char *words = atl_text_trim(atl_arena_strdup(arena, line));
        const bool assigns = assigns_secret(line);
        const bool is_masked = words[0] != '\0' && (assigns || place != IN_CLEAR);
        atl_buf_printf(&out, "%s%s", is_masked ? ATL_SECRET_MASK : line, rest != NULL ? "\n" : "");
        if (assigns && strchr(":=|>*`\"'\\", words[strlen(words) - 1]) != NULL)
            place = BEFORE_SECRET;
        else if (place != IN_CLEAR && words[0] != '\0')
            place = IN_SECRET;
        else if (place == IN_SECRET)
            place = IN_CLEAR;
    }
    return atl_arena_strdup(arena, out.data);
}

static const char *conceal_text(const char *text, bool is_secret, struct atl_arena *arena)
{
    if (text == NULL)
        return NULL;
    if (is_secret || strlen(text) > VALUE_BYTES_MAX)
        return ATL_SECRET_MASK;
    return mask_urls(assigns_secret(text) ? mask_lines(text, arena) : text, arena);
}

bool config_lacks_old_value(const Atoll__Changes__V1__Difference *difference)
{
    return difference->hidden && difference->before != NULL &&
           (strstr(difference->before, ATL_SECRET_MASK) != NULL ||
            strstr(difference->before, ATL_URL_MASK) != NULL);
}

void config_conceal(Atoll__Changes__V1__Difference *difference, bool is_secret, struct atl_arena *arena)
{
    const char *before = conceal_text(difference->before, is_secret, arena);
    const char *after = conceal_text(difference->after, is_secret, arena);
    if (is_secret || !atl_text_is(before, difference->before) || !atl_text_is(after, difference->after))
        pb_changes_difference_set_hidden(difference, true);
    pb_changes_difference_set_before(difference, before);
    pb_changes_difference_set_after(difference, after);
}
