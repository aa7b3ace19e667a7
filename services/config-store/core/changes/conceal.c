/* Keeps secrets out of the record, also those in settings that are not marked as secret. */
#include <string.h>
#include <strings.h>

#include "atoll/changes/v1/changes.msg.h"
#include "core/changes/sheets.h"
#include "pure/text.h"
#include "pure/url.h"

enum { VALUE_BYTES_MAX = 32 << 10 };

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
    enum { ENDING_MAX = 16 };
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

static const char *conceal_text(const char *text, bool is_secret, struct atl_arena *arena)
{
    if (text == NULL)
        return NULL;
    return is_secret || strlen(text) > VALUE_BYTES_MAX || assigns_secret(text) ? ATL_SECRET_MASK
                                                                               : mask_urls(text, arena);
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
