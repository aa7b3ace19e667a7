/* The file of a guest on its way into the bin and back; see text.h. */
#include "core/bin/text.h"

#include <stdlib.h>

#include "core/vm/config.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/guest_file.h"
#include "pure/storage/volid.h"

#define HEX_DIGITS "0123456789abcdefABCDEF"

constexpr int MAC_LENGTH = 17;
constexpr int MAC_PREFIX_LENGTH = 9;
constexpr int UUID_LENGTH = 36;
constexpr int UNUSED_MAX = 256;

/* It asks for the least that a guest can have, so that no limit of a pool refuses a deletion. */
char *compute_bin_placeholder(const Atoll__Bin__V1__Record *record, struct atl_arena *arena)
{
    const char *key = strcmp(record->type, "qemu") == 0 ? "name" : "hostname";
    return atl_arena_format(
        arena, ATL_BIN_PLACEHOLDER_MARK "%s" ATL_BIN_PLACEHOLDER_SETTINGS "%s", record->id,
        record->name != NULL ? atl_arena_format(arena, "%s: %s\n", key, record->name) : "");
}

char *compute_bin_entry_of(const char *text, struct atl_arena *arena)
{
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line)) {
        const char *id = atl_text_after(line, ATL_BIN_PLACEHOLDER_MARK);
        if (id != NULL &&
            atl_text_is(atl_guest_file_value(text, strlen(text), "", "lock", arena), COMPUTE_BIN_LOCK))
            return atl_arena_strndup(arena, id, strspn(id, HEX_DIGITS "-"));
    }
    return NULL;
}

/* --- volumes --- */

struct placing {
    const Atoll__Bin__V1__Record *record;
    uint32_t vmid;
    struct atl_list *lost;
    struct atl_arena *arena;
    bool keeps_stayed;
};

/* Returns NULL for a lost volume. */
static const char *place_word(const struct placing *placing, const char *word)
{
    const Atoll__Bin__V1__Record *record = placing->record;
    const uint32_t owner = atl_volid_owner(word);
    if (owner == 0)
        return word;
    for (size_t i = 0; i < record->n_volume; i++)
        if (atl_volid_same(word, record->volume[i]->volid))
            return record->volume[i]->place;
    for (size_t i = 0; placing->keeps_stayed && i < record->n_stayed; i++)
        if (atl_volid_same(word, record->stayed[i]))
            return word;
    const char *name = strchr(word, ':') + 1;
    const char *cloud_init = strstr(name, "-cloudinit");
    if (cloud_init != NULL && owner == record->vmid) /* each start writes it anew */
        return atl_arena_format(
            placing->arena, "%.*s%svm-%" PRIu32 "%s", (int)(name - word), word,
            strchr(name, '/') != NULL ? atl_arena_format(placing->arena, "%" PRIu32 "/", placing->vmid) : "",
            placing->vmid, cloud_init);
    atl_list_add(placing->lost, word, placing->arena);
    return NULL;
}

/* Returns false if the line names a lost volume. */
static bool place_line(const struct placing *placing, const char *line, struct atl_buf *out)
{
    const char *at = line + strcspn(line, ":= \t\n");
    atl_buf_add(out, line, (size_t)(at - line));
    for (const char *separators = ":= \t\"'"; *at != '\n' && *at != '\0'; separators = ",= \t\"'") {
        const size_t gap = strspn(at, separators);
        const size_t length = strcspn(at + gap, ",= \t\"'\n");
        const char *word = place_word(placing, atl_arena_strndup(placing->arena, at + gap, length));
        if (word == NULL)
            return false;
        atl_buf_add(out, at, gap);
        atl_buf_text(out, word);
        at += gap + length;
    }
    atl_buf_char(out, '\n');
    return true;
}

char *compute_bin_place_volumes(const char *text, const Atoll__Bin__V1__Record *record, uint32_t vmid,
                                struct atl_list *lost, struct atl_arena *arena)
{
    const struct placing placing = {record, vmid, lost, arena,
                                    record->transit != NULL && record->transit->is_dropped};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    ATL_BUF_AT_EXIT struct atl_buf placed = {0};
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line)) {
        atl_buf_reset(&placed);
        if (line[0] == '#' || atl_text_begins(line, "description"))
            atl_buf_add(&out, line, (size_t)(atl_text_next_line(line) - line));
        else if (place_line(&placing, line, &placed))
            atl_buf_text(&out, placed.data);
    }
    return atl_arena_strdup(arena, out.data ?: "");
}

char *compute_bin_disown_memory(const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line))
        if (!atl_text_begins(line + strspn(line, " \t"), "vmstate-digest"))
            atl_buf_add(&out, line, (size_t)(atl_text_next_line(line) - line));
    return out.length < strlen(text) ? atl_arena_strdup(arena, out.data ?: "") : NULL;
}

static const char *find_stayed(const char *line, size_t length, const Atoll__Bin__V1__Record *record)
{
    for (size_t i = 0; i < record->n_stayed; i++)
        if (atl_volid_named(line, length, record->stayed[i]))
            return record->stayed[i];
    return NULL;
}

size_t compute_bin_section_length(const char *text)
{
    const char *end = atl_text_next_line(text);
    while (*end != '\0' && *end != '[')
        end = atl_text_next_line(end);
    return (size_t)(end - text);
}

static bool is_snapshot_with_stayed(const char *header, const Atoll__Bin__V1__Record *record,
                                    struct atl_arena *arena)
{
    return atl_guest_section_is_snapshot(atl_arena_strndup(arena, header + 1, strcspn(header + 1, "]\n"))) &&
           find_stayed(header, compute_bin_section_length(header), record) != NULL;
}

char *compute_bin_leave_out_stayed(const char *text, const Atoll__Bin__V1__Record *record,
                                   struct atl_list *left_out, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {};
    bool lacks_volume = false; /* the snapshot of this line */
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line)) {
        const size_t length = (size_t)(atl_text_next_line(line) - line);
        if (line[0] == '[')
            lacks_volume = is_snapshot_with_stayed(line, record, arena);
        const char *stayed = lacks_volume && line[0] != '#' ? find_stayed(line, length, record) : NULL;
        if (stayed != NULL)
            atl_list_add(left_out, stayed, arena);
        else if (!lacks_volume || !atl_text_begins(line, "vmstate-digest"))
            atl_buf_add(&out, line, length);
    }
    return atl_arena_strdup(arena, out.data ?: "");
}

char *compute_bin_setting_of(const char *text, const char *volid, struct atl_arena *arena)
{
    for (const char *line = text; *line != '\0' && *line != '['; line = atl_text_next_line(line))
        if (atl_volid_named(line, strcspn(line, "\n"), volid))
            return atl_arena_strndup(arena, line, strcspn(line, ":= "));
    return NULL;
}

char *compute_bin_add_unused(const char *text, const char *volid, struct atl_arena *arena)
{
    bool is_used[UNUSED_MAX] = {false};
    const char *end = text;
    for (; *end != '\0' && *end != '['; end = atl_text_next_line(end)) {
        const char *number = atl_text_after(end, "unused");
        if (number != NULL)
            is_used[strtoul(number, NULL, 10) % UNUSED_MAX] = true;
    }
    while (end > text && end[-1] == '\n')
        end--;
    for (int i = 0; i < UNUSED_MAX; i++)
        if (!is_used[i])
            return atl_arena_format(arena, "%.*s\nunused%d: %s%s", (int)(end - text), text, i, volid,
                                    *end != '\0' ? end : "\n");
    return NULL;
}

static bool is_left_out_of_state(const char *line, struct atl_arena *arena)
{
    const char *key = atl_arena_strndup(arena, line, strcspn(line, ": \t\n"));
    return atl_text_begins(key, "unused") || atl_text_begins(key, "vmstate-") ||
           compute_list_has("parent,lock,journal,vmstate,runningmachine,runningcpu", key);
}

/* Returns the line with the copy in place of the volume that it names, or NULL if it names none of them. */
static const char *name_copy(const char *line, const struct compute_bin_copy *copies, size_t count,
                             struct atl_arena *arena)
{
    for (const char *at = line + strcspn(line, ":= \t\n"); line[0] != '#' && *at != '\n' && *at != '\0';) {
        at += strspn(at, ":,= \t\"'");
        const size_t length = strcspn(at, ",= \t\"'\r\n");
        const char *word = atl_arena_strndup(arena, at, length);
        for (size_t i = 0; atl_volid_owner(word) != 0 && i < count; i++)
            if (atl_volid_same(word, copies[i].volid))
                return atl_arena_format(arena, "%.*s%s%.*s\n", (int)(at - line), line, copies[i].copy,
                                        (int)strcspn(at + length, "\n"), at + length);
        at += length ?: *at == '\r';
    }
    return NULL;
}

char *compute_bin_describe_state(const char *text, const struct compute_bin_copy *copies, size_t count,
                                 struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (const char *line = text; *line != '\0' && *line != '['; line = atl_text_next_line(line)) {
        const char *changed = name_copy(line, copies, count, arena);
        if (changed != NULL)
            atl_buf_text(&out, changed);
        else if (!is_left_out_of_state(line, arena))
            atl_buf_add(&out, line, (size_t)(atl_text_next_line(line) - line));
    }
    char *state = atl_arena_strdup(arena, out.data ?: "");
    for (size_t i = 0; i < count; i++) /* only a snapshot may have named the volume */
        if (!atl_volid_named(state, strlen(state), copies[i].copy))
            state = compute_bin_add_unused(state, copies[i].copy, arena) ?: state;
    return state;
}

/* --- addresses --- */

/* Returns the address in a line of net0 or smbios1, or NULL. */
static const char *find_address(const char *line, size_t *ret_length)
{
    const bool is_net = atl_text_begins(line, "net");
    if (!is_net && !atl_text_begins(line, "smbios1"))
        return NULL;
    *ret_length = is_net ? MAC_LENGTH : UUID_LENGTH;
    for (const char *at = line; *(at += strcspn(at, "=\n")) == '=';) {
        at++;
        if (is_net
                ? strspn(at, HEX_DIGITS ":") == MAC_LENGTH && at[2] == ':' &&
                      strchr(", \t\r\n", at[MAC_LENGTH]) != NULL
                : strspn(at, HEX_DIGITS "-") == UUID_LENGTH && atl_text_begins(at - strlen("uuid="), "uuid="))
            return at;
    }
    return NULL;
}

struct compute_bin_address *compute_bin_list_addresses(const char *text, struct atl_arena *arena)
{
    struct compute_bin_address *addresses = NULL;
    struct atl_list seen = {0};
    size_t count = 0;
    size_t capacity = 0;
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line)) {
        size_t length = 0;
        const char *found = find_address(line, &length);
        const char *value = found != NULL ? atl_arena_strndup(arena, found, length) : NULL;
        if (value == NULL || atl_list_has(&seen, value))
            continue;
        atl_list_add(&seen, value, arena);
        ATL_APPEND(
            arena, addresses, count, &capacity,
            (struct compute_bin_address){atl_arena_strndup(arena, line, strcspn(line, ":= ")), value, false});
    }
    ATL_APPEND(arena, addresses, count, &capacity, (struct compute_bin_address){0});
    return addresses;
}

static bool is_same_address(const char *found, size_t length, const char *address)
{
    return found != NULL && strlen(address) == length && strncasecmp(found, address, length) == 0;
}

void compute_bin_mark_taken(struct compute_bin_address *addresses, const char *other)
{
    for (const char *line = other; *line != '\0'; line = atl_text_next_line(line)) {
        size_t length = 0;
        const char *found = find_address(line, &length);
        for (struct compute_bin_address *address = addresses; found != NULL && address->setting != NULL;
             address++)
            address->is_taken |= is_same_address(found, length, address->value);
    }
}

char *compute_bin_new_address(const char *old, const uint8_t random[COMPUTE_BIN_RANDOM_BYTES],
                              struct atl_arena *arena)
{
    if (strlen(old) == MAC_LENGTH)
        return atl_arena_format(arena, "%.*s%02X:%02X:%02X", MAC_PREFIX_LENGTH, old, random[0], random[1],
                                random[2]);
    char *uuid = atl_arena_alloc(arena, COMPUTE_UUID_SIZE);
    compute_uuid(random, uuid);
    return uuid;
}

char *compute_bin_replace_address(const char *text, const char *old, const char *new, struct atl_arena *arena)
{
    char *copy = atl_arena_strdup(arena, text);
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line)) {
        size_t length = 0;
        const char *found = find_address(line, &length);
        if (is_same_address(found, length, old))
            memcpy(copy + (found - text), new, length);
    }
    return copy;
}
