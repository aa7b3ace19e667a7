/* Parses the files that options refer to. */
#include "core/text.h"

#include <string.h>
#include <strings.h>

#include "pure/base/buf.h"
#include "pure/base/nul_list.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"
#include "pure/formats/ssh_keys.h"
#include "pure/formats/url.h"

/* Empty input is an error, so that a failed command in a pipe does not clear a setting. */
static char *decode_input(const void *bytes, size_t size, struct atl_warnings *warnings)
{
    char *text = atl_text_decode(bytes, size, warnings->arena, warnings);
    if (text == NULL)
        return NULL;
    if (text[0] == '\0') {
        atl_warnings_add(warnings, 0, NULL, "there is nothing to read");
        return NULL;
    }
    return text;
}

const char *cli_text_value(const void *bytes, size_t size, struct atl_warnings *warnings)
{
    char *text = decode_input(bytes, size, warnings);
    char *line_end = text != NULL ? strchr(text, '\n') : NULL;
    if (line_end != NULL && line_end[1] == '\0')
        *line_end = '\0';
    return text;
}

const char *cli_text_password(const void *bytes, size_t size, struct atl_warnings *warnings)
{
    char *rest = decode_input(bytes, size, warnings);
    if (rest == NULL)
        return NULL;
    uint32_t number = 1 + (uint32_t)strspn(rest, "\n");
    rest += number - 1;
    const char *password = strsep(&rest, "\n");
    if (strcmp(atl_text_unquote(atl_text_trim(atl_arena_strdup(warnings->arena, password))), password) != 0)
        atl_warnings_add(warnings, number, NULL, "the blanks or quotes at the ends are part of the secret");
    if (rest != NULL && rest[atl_text_blanks(rest)] != '\0')
        atl_warnings_add(warnings, number, NULL, "this line is the secret; the lines after it are ignored");
    return password;
}

static char *without_labels(char *line)
{
    static const char *const labels[] = {"export", "ATOLL_TOKEN", "Authorization", "PVEAPIToken"};
    for (size_t i = 0; i < ATL_COUNT(labels); i++) {
        size_t length = strlen(labels[i]);
        line = atl_text_unquote(line);
        if (strncasecmp(line, labels[i], length) == 0 && strspn(line + length, " \t:=") > 0)
            line += length + strspn(line + length, " \t:=");
    }
    return atl_text_unquote(line);
}

static const char *token_of(char *line, struct atl_arena *arena)
{
    const char *user = without_labels(line);
    char *mark = strchr(user, '!');
    char *name = NULL;
    char *secret = NULL;
    if (mark == NULL)
        return NULL;
    *mark = '\0';
    (void)atl_text_pair(mark + 1, &name, &secret);
    const char *token = atl_arena_format(arena, "%s!%s=%s", user, name, atl_text_unquote(secret));
    return strchr(user, '@') != NULL && secret[0] != '\0' && strpbrk(token, " \t") == NULL ? token : NULL;
}

const char *cli_text_token(const void *bytes, size_t size, struct atl_warnings *warnings)
{
    struct atl_lines lines;
    const char *token = NULL;
    if (atl_lines_init(&lines, bytes, size, warnings->arena, warnings) != ATL_OK)
        return NULL;
    for (char *line; (line = atl_lines_next(&lines)) != NULL;) {
        (void)atl_text_cut_comment(line);
        line = atl_text_trim(line);
        if (line[0] == '\0')
            continue;
        if (token != NULL) {
            atl_warnings_add(warnings, lines.number, NULL,
                             "an earlier line holds the token; the rest is ignored");
            break;
        }
        token = token_of(line, warnings->arena);
        if (token == NULL)
            break;
    }
    if (token == NULL)
        atl_warnings_add(warnings, lines.number, NULL, "expected a token: USER@REALM!NAME=SECRET");
    return token;
}

/* Returns the value without its quotes, in place. NULL: they do not end the line. */
static char *read_quoted(char *text)
{
    const char quote = *text;
    char *to = text;
    char *at = text + 1;
    for (; *at != '\0' && *at != quote; at++) {
        at += quote == '"' && at[0] == '\\' && at[1] != '\0' && strchr("\"\\$", at[1]) != NULL;
        *to++ = *at;
    }
    if (*at == '\0')
        return NULL;
    at += 1 + atl_text_blanks(at + 1);
    *to = '\0';
    return *at == '\0' || *at == '#' ? text : NULL;
}

/* Returns the fault of the line, or NULL. A # directly after the = belongs to the value. */
static const char *add_variable(char *line, struct atl_buf *list)
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-";
    if (atl_text_begins(line, "export") && atl_text_blanks(line + strlen("export")) > 0)
        line = atl_text_trim(line + strlen("export"));
    const size_t length = strspn(line, letters);
    char *equals = line + length + atl_text_blanks(line + length);
    if (length == 0 || *equals != '=')
        return "expected NAME=VALUE";
    char *value = equals + 1 + atl_text_blanks(equals + 1);
    if (*value == '"' || *value == '\'') {
        value = read_quoted(value);
    } else {
        (void)atl_text_cut_comment(equals);
        value = atl_text_trim(equals + 1);
    }
    if (value == NULL)
        return "the quotes must enclose the whole value, and a value has only one line";
    if (value[atl_nul_list_entry_length(value)] != '\0')
        return "a value cannot have \\0 before NAME=";
    atl_buf_printf(list, "%s%.*s=%s", list->length > 0 ? "\\0" : "", (int)length, line, value);
    return NULL;
}

const char *cli_text_variables(const void *bytes, size_t size, struct atl_warnings *warnings)
{
    ATL_BUF_AT_EXIT struct atl_buf list = {0};
    struct atl_lines lines;
    if (atl_lines_init(&lines, bytes, size, warnings->arena, warnings) != ATL_OK)
        return NULL;
    for (char *line; (line = atl_lines_next(&lines)) != NULL;) {
        line = atl_text_trim(line);
        const char *fault = line[0] != '\0' && line[0] != '#' ? add_variable(line, &list) : NULL;
        if (fault != NULL) {
            atl_warnings_add(warnings, lines.number, NULL, "%s", fault);
            return NULL;
        }
    }
    return atl_arena_strdup(warnings->arena, list.data ?: "");
}

const char *cli_text_keys(const void *bytes, size_t size, bool url_encode, struct atl_warnings *warnings)
{
    const char *keys = atl_ssh_keys_read(bytes, size, warnings);
    if (keys != NULL && keys[0] == '\0') {
        atl_warnings_add(warnings, 0, NULL, "there is no public SSH key");
        return NULL;
    }
    if (keys == NULL || !url_encode)
        return keys;
    return atl_url_escape(keys, warnings->arena);
}
