/* Compares two flat JSON objects member by member. */
#include "core/events/difference.h"

#include <string.h>

constexpr int MEMBERS_MAX = 128;

struct member {
    const char *text;   /* "key":value */
    size_t key_length;  /* with the quotes */
    size_t full_length; /* with the value */
};

struct members {
    struct member items[MEMBERS_MAX];
    size_t count;
};

static const char *skip_string(const char *at)
{
    for (at++; *at != '"'; at++)
        if (*at == '\\')
            at++;
    return at + 1;
}

static void split_object(const char *json, struct members *members)
{
    members->count = 0;
    for (const char *at = json + 1; *at == '"';) {
        atl_assert(members->count < MEMBERS_MAX);
        const char *value = skip_string(at) + 1;
        const char *end = *value == '"' ? skip_string(value) : value + strcspn(value, ",}");
        members->items[members->count++] = (struct member){
            .text = at, .key_length = (size_t)(value - 1 - at), .full_length = (size_t)(end - at)};
        at = end + 1;
    }
}

static const struct member *find_member(const struct members *members, const char *key, size_t key_length)
{
    for (size_t i = 0; i < members->count; i++)
        if (members->items[i].key_length == key_length &&
            memcmp(members->items[i].text, key, key_length) == 0)
            return &members->items[i];
    return NULL;
}

static bool is_listed(const char *keys, const struct member *member)
{
    return memmem(keys, strlen(keys), member->text, member->key_length) != NULL;
}

static bool is_in_set(const struct member *member, enum config_key_set set)
{
    static const char figures[] = "\"cpu\" \"mem\" \"memhost\" \"disk\" \"diskread\" \"diskwrite\" \"netin\" "
                                  "\"netout\" \"uptime\" \"pressure\"";
    static const char public_keys[] = "\"type\" \"node\" \"status\" \"level\"";
    if (set == CONFIG_KEYS_STATE)
        return !is_listed(figures, member);
    return set == CONFIG_KEYS_ALL || is_listed(public_keys, member);
}

static void write_member(const struct member *member, bool removed, struct atl_buf *out)
{
    if (out == NULL)
        return;
    atl_buf_char(out, ',');
    atl_buf_add(out, member->text, removed ? member->key_length : member->full_length);
    if (removed)
        atl_buf_text(out, ":null");
}

bool config_difference_write(const char *before, const char *after, enum config_key_set set,
                             struct atl_buf *out)
{
    struct members old;
    struct members now;
    split_object(before, &old);
    split_object(after, &now);
    const struct member *id = find_member(&now, "\"id\"", strlen("\"id\""));
    atl_assert(id != NULL);
    if (out != NULL) {
        atl_buf_char(out, '{');
        atl_buf_add(out, id->text, id->full_length);
    }
    bool differs = false;
    for (size_t i = 0; i < now.count; i++) {
        const struct member *member = &now.items[i];
        const struct member *former = find_member(&old, member->text, member->key_length);
        bool same = former != NULL && former->full_length == member->full_length &&
                    memcmp(former->text, member->text, member->full_length) == 0;
        if (!same && member != id && is_in_set(member, set)) {
            differs = true;
            write_member(member, false, out);
        }
    }
    for (size_t i = 0; i < old.count; i++) {
        const struct member *member = &old.items[i];
        if (find_member(&now, member->text, member->key_length) == NULL && is_in_set(member, set)) {
            differs = true;
            write_member(member, true, out);
        }
    }
    if (out != NULL)
        atl_buf_char(out, '}');
    return differs;
}
