/* Reads, changes and writes the keys of the ZeroMQ publisher. */
#include "core/events/keys.h"

#include <string.h>

#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/formats/lines.h"

constexpr int Z85_GROUP = 5;
constexpr int WORDS_MAX = 5;

bool config_event_key_valid(const char *text)
{
    static const char digits[] =
        "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#";
    if (strlen(text) != CONFIG_EVENT_KEY_LENGTH)
        return false;
    uint64_t group = 0;
    for (size_t i = 0; i < CONFIG_EVENT_KEY_LENGTH; i++) {
        const char *digit = strchr(digits, text[i]);
        if (digit == NULL)
            return false;
        group = (i % Z85_GROUP == 0 ? 0 : group * (sizeof digits - 1)) + (uint64_t)(digit - digits);
        if (group > UINT32_MAX)
            return false;
    }
    return true;
}

static void read_line(struct config_event_keys *keys, char *line)
{
    const char *words[WORDS_MAX] = {"", "", "", "", ""};
    size_t count = 0;
    while (count < WORDS_MAX && (words[count] = atl_text_item(&line, "")) != NULL)
        count++;
    if (count == 2 && strcmp(words[0], "server") == 0 && config_event_key_valid(words[1]))
        keys->server_secret = words[1];
    if (count != WORDS_MAX || strcmp(words[0], "key") != 0)
        return;
    struct config_event_key key = {.name = words[1], .public_key = words[2], .user = words[4]};
    if (atl_int_from_text(words[3], &key.created) && config_event_keys_add(keys, &key, NULL) != ATL_OK)
        return; /* an invalid or repeated key grants nothing */
}

struct config_event_keys *config_event_keys_read(const char *text, size_t size, struct atl_arena *arena)
{
    struct config_event_keys *keys = atl_arena_new(arena, struct config_event_keys);
    struct atl_lines lines;
    if (atl_lines_init(&lines, text, size, arena, NULL) != ATL_OK)
        return keys;
    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines))
        read_line(keys, line);
    return keys;
}

void config_event_keys_write(const struct config_event_keys *keys, struct atl_buf *out)
{
    atl_buf_text(out, "# Change this file with 'atoll events authorize' and 'atoll events revoke'.\n");
    if (keys->server_secret != NULL)
        atl_buf_printf(out, "server %s\n", keys->server_secret);
    for (size_t i = 0; i < keys->count; i++) {
        const struct config_event_key *key = &keys->items[i];
        atl_buf_printf(out, "key %s %s %" PRId64 " %s\n", key->name, key->public_key, key->created,
                       key->user);
    }
}

const struct config_event_key *config_event_keys_find(const struct config_event_keys *keys,
                                                      const char *public_key)
{
    return ATL_FIND(keys->items, keys->count, public_key, public_key);
}

/* Returns keys->count if there is no such name. */
static size_t find_name(const struct config_event_keys *keys, const char *name)
{
    size_t at = 0;
    while (at < keys->count && strcmp(keys->items[at].name, name) != 0)
        at++;
    return at;
}

enum atl_code config_event_keys_add(struct config_event_keys *keys, const struct config_event_key *key,
                                    struct atl_error *err)
{
    if (!config_event_key_valid(key->public_key))
        return atl_fail(err, ATL_E_INVALID, "public-key", "expected a CURVE key of 40 characters in Z85");
    if (find_name(keys, key->name) < keys->count)
        return atl_fail(err, ATL_E_EXISTS, "name", "key '%s' already exists", key->name);
    const struct config_event_key *same = config_event_keys_find(keys, key->public_key);
    if (same != NULL)
        return atl_fail(err, ATL_E_EXISTS, "public-key", "this public key is already authorized as '%s'",
                        same->name);
    if (keys->count == CONFIG_EVENT_KEYS_MAX)
        return atl_fail(err, ATL_E_LIMIT, "name", "%d keys are authorized already; revoke one first",
                        CONFIG_EVENT_KEYS_MAX);
    keys->items[keys->count++] = *key;
    return ATL_OK;
}

enum atl_code config_event_keys_remove(struct config_event_keys *keys, const char *name,
                                       struct atl_error *err)
{
    size_t at = find_name(keys, name);
    if (at == keys->count)
        return atl_fail(err, ATL_E_ABSENT, "name", "key '%s' does not exist", name);
    for (keys->count--; at < keys->count; at++)
        keys->items[at] = keys->items[at + 1];
    if (keys->count == 0)
        keys->server_secret = NULL;
    return ATL_OK;
}

bool config_event_keys_cover(const struct config_event_keys *keys, const struct config_event_keys *before)
{
    if (keys->server_secret == NULL || before->server_secret == NULL ||
        strcmp(keys->server_secret, before->server_secret) != 0)
        return false;
    for (size_t i = 0; i < before->count; i++)
        if (config_event_keys_find(keys, before->items[i].public_key) == NULL)
            return false;
    return true;
}
