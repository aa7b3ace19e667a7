/* Reads lists of public SSH keys. */
#include "pure/formats/ssh_keys.h"

#include <string.h>

#include "pure/base/buf.h"
#include "pure/base/number.h"
#include "pure/formats/url.h"

static bool is_key_type(const char *word)
{
    static const char *const starts[] = {"ssh-", "ecdsa-sha2-", "sk-ssh-", "sk-ecdsa-", "rsa-sha2-"};
    for (size_t i = 0; i < ATL_COUNT(starts); i++)
        if (strncmp(word, starts[i], strlen(starts[i])) == 0)
            return true;
    return false;
}

/* Appends `[options] type base64 [comment]`, with plain spaces. Returns false if the line has another form.
 */
static bool add_key(const char *line, struct atl_arena *arena, struct atl_buf *out)
{
    static const char base64[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=";
    char *copy = atl_arena_strdup(arena, line);
    char *rest = copy;
    const char *type = atl_text_item(&rest, "");
    for (const char *key; type != NULL && (key = atl_text_item(&rest, "")) != NULL; type = key) {
        if (!is_key_type(type) || key[strspn(key, base64)] != '\0')
            continue;
        const char *comment = atl_text_trim(rest);
        atl_buf_printf(out, "%.*s%s %s%s%s\n", (int)(type - copy), line, type, key,
                       *comment != '\0' ? " " : "", comment);
        return true;
    }
    return false;
}

static void warn_invalid_key(char *line, uint32_t number, struct atl_warnings *warnings)
{
    constexpr int SHOWN_MAX = 24; /* a longer word may be a part of a private key */
    if (strstr(line, "PRIVATE KEY") != NULL || strstr(line, "PuTTY-User-Key-File") != NULL) {
        atl_warnings_add(warnings, number, NULL, "this is a private key; give the public key (.pub)");
    } else if (strstr(line, "BEGIN SSH2 PUBLIC KEY") != NULL) {
        atl_warnings_add(warnings, number, NULL,
                         "this key is in SSH2 format; convert it with ssh-keygen -i -f");
    } else {
        const char *word = atl_text_item(&line, "");
        atl_warnings_add(warnings, number, word != NULL && strlen(word) <= SHOWN_MAX ? word : NULL,
                         "expected a public SSH key on one line, such as 'ssh-ed25519 AAAA... name'");
    }
}

const char *atl_ssh_keys_read(const void *bytes, size_t size, struct atl_warnings *warnings)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct atl_lines lines;
    if (atl_lines_init(&lines, bytes, size, warnings->arena, warnings) != ATL_OK)
        return NULL;
    for (char *line; (line = atl_lines_next(&lines)) != NULL;) {
        line = atl_text_trim(line);
        if (line[0] == '\0' || line[0] == '#' || add_key(line, warnings->arena, &out))
            continue;
        warn_invalid_key(line, lines.number, warnings);
        return NULL;
    }
    return atl_arena_strdup(warnings->arena, out.length > 0 ? out.data : "");
}

enum atl_code atl_ssh_keys_check(const char *name, const char *value, bool url_encoded, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_warnings warnings = {.arena = &arena};
    for (const char *at = value; at != NULL && *at != '\0';) {
        const int byte = url_encoded ? atl_url_read_escape(at, 3) : -1;
        atl_buf_char(&text, byte >= 0 ? (char)byte : *at);
        at += byte >= 0 ? 3 : 1;
    }
    if (atl_ssh_keys_read(text.data, text.length, &warnings) == NULL)
        return atl_fail(err, ATL_E_INVALID, name, "%s", warnings.items[0].text);
    return ATL_OK;
}
