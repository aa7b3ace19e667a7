/* The texts of a host's settings and of its report. */
#include "core/etc.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "pure/base/buf.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/ip.h"
#include "pure/formats/lines.h"

#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

constexpr int MAC_BYTES = 6;
constexpr int MAC_LENGTH = 17;
constexpr int ADDRESSES_MAX = 4096;

/* How well a file resolves the node's name. */
enum reach { REACH_NONE, REACH_LOOPBACK, REACH_NETWORK };

static enum atl_code check_line(char *line, uint32_t number, const char *node, enum reach *reach,
                                struct atl_error *err)
{
    for (const char *at = line; *at != '\0'; at++)
        if (iscntrl((unsigned char)*at) && *at != '\t')
            return atl_fail(err, ATL_E_INVALID, "data", "line %u has a control character", number);

    line[strcspn(line, "#")] = '\0';
    char *rest = NULL;
    char *address = strtok_r(line, " \t", &rest); /* the resolver knows no other blanks */
    if (address == NULL)
        return ATL_OK;

    address[strcspn(address, "%")] = '\0';
    if (!atl_ip_is_valid(address))
        return atl_fail(err, ATL_E_INVALID, "data", "line %u: '%.60s' is not an IP address", number, address);

    enum reach own =
        atl_text_begins(address, "127.") || strcmp(address, "::1") == 0 ? REACH_LOOPBACK : REACH_NETWORK;
    size_t count = 0;
    for (const char *name; (name = strtok_r(NULL, " \t", &rest)) != NULL; count++) {
        if (name[strspn(name, NAME_LETTERS)] != '\0')
            return atl_fail(err, ATL_E_INVALID, "data", "line %u: '%.60s' is not a host name", number, name);
        if (strcasecmp(name, node) == 0 && own > *reach)
            *reach = own;
    }
    return count > 0 ? ATL_OK
                     : atl_fail(err, ATL_E_INVALID, "data", "line %u has an address but no name", number);
}

static enum reach find_reach(const char *text, const char *node, struct atl_arena *arena)
{
    struct atl_lines lines;
    enum reach reach = REACH_NONE;
    if (atl_lines_init(&lines, text, strlen(text), arena, NULL) != ATL_OK)
        return reach;
    for (char *line; (line = atl_lines_next(&lines)) != NULL;)
        (void)check_line(line, 0, node, &reach, NULL);
    return reach;
}

enum atl_code node_check_hosts(const char *text, const char *old_text, const char *node,
                               struct atl_arena *arena, char **ret_text, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct atl_lines lines;
    enum reach reach = REACH_NONE;
    if (atl_lines_init(&lines, text, strlen(text), arena, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, "data", "the value is not text");

    for (char *line; (line = atl_lines_next(&lines)) != NULL;) {
        atl_buf_printf(&out, "%s\n", line);
        ATL_TRY(check_line(line, lines.number, node, &reach, err));
    }
    if (reach < find_reach(old_text, node, arena))
        return atl_fail(err, ATL_E_INVALID, "data",
                        "the file must keep a line with the name '%s' and the node's address", node);
    *ret_text = atl_arena_strdup(arena, out.length > 0 ? out.data : "");
    return ATL_OK;
}

char *node_edit_resolver(const char *old_text, const char *search, const char *servers,
                         struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    atl_buf_printf(&out, "search %s\n", search);
    char *rest = atl_arena_strdup(arena, servers);
    for (const char *server; (server = atl_text_item(&rest, "")) != NULL;)
        atl_buf_printf(&out, "nameserver %s\n", server);

    struct atl_lines lines;
    if (atl_lines_init(&lines, old_text, strlen(old_text), arena, NULL) != ATL_OK)
        return atl_arena_strdup(arena, out.data);

    for (const char *line; (line = atl_lines_next(&lines)) != NULL;) {
        rest = atl_arena_strdup(arena, line);
        const char *key = atl_text_item(&rest, "");
        if (key != NULL && strcmp(key, "search") != 0 && strcmp(key, "domain") != 0 &&
            strcmp(key, "nameserver") != 0)
            atl_buf_printf(&out, "%s\n", line);
    }
    return atl_arena_strdup(arena, out.data);
}

static bool parse_mac(const char *text, uint8_t ret_bytes[MAC_BYTES])
{
    if (strlen(text) != MAC_LENGTH)
        return false;

    for (size_t i = 0; i < MAC_BYTES; i++) {
        int high = atl_hex_value(text[3 * i]);
        int low = atl_hex_value(text[3 * i + 1]);
        if (high < 0 || low < 0 || (i > 0 && text[3 * i - 1] != ':'))
            return false;
        ret_bytes[i] = (uint8_t)(high * 16 + low);
    }
    return true;
}

bool node_build_wake_packet(const char *mac, uint8_t ret_packet[NODE_WAKE_BYTES])
{
    uint8_t bytes[MAC_BYTES];
    if (!parse_mac(mac, bytes))
        return false;
    memset(ret_packet, 0xff, MAC_BYTES);
    for (size_t at = MAC_BYTES; at < NODE_WAKE_BYTES; at += MAC_BYTES)
        memcpy(ret_packet + at, bytes, MAC_BYTES);
    return true;
}

/* Returns the length of the part of the line that may be shown. */
static size_t measure_public_part(const char *line)
{
    static const char *const words[] = {
        "passw", "passphrase", "secret",      "token",      "key",         "psk",
        "args:", "env:",       "environment", "entrypoint", "description", "comment"};
    size_t length = strlen(line);
    for (size_t i = 0; i < ATL_COUNT(words); i++) {
        const char *found = strcasestr(line, words[i]);
        size_t end = found != NULL ? (size_t)(found - line) + strcspn(found, " \t:=") : length;
        length = end < length ? end : length;
    }

    const char *scheme = strstr(line, "://");
    if (scheme != NULL && strchr(scheme, '@') != NULL && (size_t)(scheme - line) < length)
        return (size_t)(scheme - line);
    return length;
}

char *node_remove_secrets(const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct atl_lines lines;
    if (atl_lines_init(&lines, text, strlen(text), arena, NULL) != ATL_OK)
        return atl_arena_strdup(arena, "");

    for (const char *line; (line = atl_lines_next(&lines)) != NULL;) {
        size_t length = measure_public_part(line);
        if (line[atl_text_blanks(line)] != '#')
            atl_buf_printf(&out, "%.*s%s\n", (int)length, line, line[length] != '\0' ? " [removed]" : "");
    }
    return atl_arena_strdup(arena, out.length > 0 ? out.data : "");
}

/* Returns the length of the address at the start of the text, or 0. A port or a full stop may follow it. */
static size_t measure_address(const char *text)
{
    char word[ATL_IP_TEXT_MAX];
    uint8_t mac[MAC_BYTES];
    for (size_t length = strnlen(text, sizeof word - 1); length > 2; length--) {
        if (isalnum((unsigned char)text[length]))
            continue;
        memcpy(word, text, length);
        word[length] = '\0';
        if (atl_ip_is_valid(word) || parse_mac(word, mac))
            return length;
    }
    return 0;
}

char *node_hide_addresses(const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const char **seen = atl_arena_array(arena, const char *, ADDRESSES_MAX);
    size_t count = 0;
    for (const char *at = text; *at != '\0';) {
        bool may_start = isxdigit((unsigned char)*at) && (at == text || !isalnum((unsigned char)at[-1]));
        size_t length = may_start ? measure_address(at) : 0;
        if (length == 0) {
            atl_buf_char(&out, *at++);
            continue;
        }
        const char *address = atl_text_lower(atl_arena_strndup(arena, at, length));
        size_t number = 0;
        while (number < count && strcmp(seen[number], address) != 0)
            number++;
        if (number == count && count < ADDRESSES_MAX)
            seen[count++] = address;
        atl_buf_printf(&out, "[address %zu]", number + 1);
        at += length;
    }
    return atl_arena_strdup(arena, out.length > 0 ? out.data : "");
}
