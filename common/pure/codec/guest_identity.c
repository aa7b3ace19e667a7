/* The identity in a guest's file; see guest_identity.h. */
#include "pure/codec/guest_identity.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

#define MARK "#atoll-identity"

constexpr int DIGITS = 2 * ATL_GUEST_IDENTITY_BYTES;
constexpr int VMID_DIGITS_MAX = 9;

static const char hex_digits[] = "0123456789abcdef";

struct identity_line {
    uint32_t vmid;
    const char *value;
    size_t length;
};

bool atl_guest_identity_is_valid(const char *text)
{
    return text != NULL && strspn(text, hex_digits) == DIGITS && text[DIGITS] == '\0';
}

char *atl_guest_identity_from_bytes(const uint8_t random[ATL_GUEST_IDENTITY_BYTES], struct atl_arena *arena)
{
    char *text = atl_arena_alloc(arena, DIGITS + 1);
    for (size_t i = 0; i < ATL_GUEST_IDENTITY_BYTES; i++) {
        text[2 * i] = hex_digits[random[i] >> 4];
        text[2 * i + 1] = hex_digits[random[i] & 15];
    }
    text[DIGITS] = '\0';
    return text;
}

/* Proxmox VE escapes the colon when it rewrites the file. */
static bool parse_identity_line(const char *text, struct identity_line *ret_line)
{
    text += strspn(text, " \t");
    const char *id = atl_text_after(text, MARK ": ") ?: atl_text_after(text, MARK "%3A ");
    const size_t id_length = id != NULL ? strspn(id, "0123456789") : 0;
    if (id_length == 0 || id_length > VMID_DIGITS_MAX || id[id_length] != ' ')
        return false;

    const char *value = id + id_length + 1;
    const bool is_new = atl_text_begins(value, ATL_GUEST_IDENTITY_NEW);
    const size_t length = is_new ? strlen(ATL_GUEST_IDENTITY_NEW) : strspn(value, hex_digits);
    const char end = value[length + strspn(value + length, " \t\r")];
    if ((!is_new && length != DIGITS) || (end != '\n' && end != '\0'))
        return false;
    *ret_line = (struct identity_line){(uint32_t)strtoul(id, NULL, 10), value, length};
    return true;
}

bool atl_guest_identity_is_line(const char *text)
{
    struct identity_line line;
    return parse_identity_line(text, &line);
}

static char *read_claim(const char *text, uint32_t vmid, struct atl_arena *arena)
{
    struct identity_line line;
    for (; *text != '\0'; text = atl_text_next_line(text))
        if (parse_identity_line(text, &line) && (vmid == 0 || line.vmid == vmid))
            return atl_arena_strndup(arena, line.value, line.length);
    return NULL;
}

char *atl_guest_identity_read(const void *bytes, size_t size, uint32_t vmid, struct atl_arena *arena)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const char *claim = read_claim(atl_text_decode(bytes, size, &scratch, NULL) ?: "", vmid, &scratch);
    return atl_guest_identity_is_valid(claim) ? atl_arena_strdup(arena, claim) : NULL;
}

/* The line ends the first section, so the lines before it keep their numbers. */
char *atl_guest_identity_write(const char *text, const char *identity, uint32_t vmid, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf rest = {0};
    size_t place = 0;
    bool is_first_section = true;
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line)) {
        if (atl_guest_identity_is_line(line))
            continue;
        const char first = line[strspn(line, " \t\r")];
        is_first_section = is_first_section && first != '[';
        atl_buf_add(&rest, line, (size_t)(atl_text_next_line(line) - line));
        if (is_first_section && first != '\n' && first != '\0')
            place = rest.length;
    }

    char *others = atl_arena_strndup(arena, rest.data ?: "", rest.length);
    if (identity == NULL)
        return others;
    return atl_arena_format(arena, "%.*s%s" MARK ": %" PRIu32 " %s\n%s", (int)place, others,
                            place > 0 && others[place - 1] != '\n' ? "\n" : "", vmid, identity,
                            others + place);
}

char *atl_guest_identity_carry(const char *text, const void *bytes, size_t size, uint32_t vmid,
                               struct atl_arena *arena)
{
    return atl_guest_identity_write(text, atl_guest_identity_read(bytes, size, vmid, arena), vmid, arena);
}

const char *atl_guest_identity_choose(const struct atl_guest_identity_change *change, struct atl_arena *arena)
{
    const char *claim = read_claim(change->text, change->vmid, arena);
    if (change->present != NULL && (change->is_by_editor || claim == NULL))
        return change->present;
    if (atl_guest_identity_compare(claim, change->present) == ATL_GUEST_SAME)
        return claim;
    if (!atl_guest_identity_is_valid(claim) || change->is_taken(claim, change->user))
        return ATL_GUEST_IDENTITY_NEW;
    return claim;
}

const char *atl_guest_identity_of_return(const char *saved, bool has_other_id, bool is_unique)
{
    return has_other_id && is_unique ? ATL_GUEST_IDENTITY_NEW : saved;
}

enum atl_guest_match atl_guest_identity_compare(const char *one, const char *other)
{
    if (one == NULL || other == NULL)
        return ATL_GUEST_UNSURE;
    return strcmp(one, other) == 0 ? ATL_GUEST_SAME : ATL_GUEST_OTHER;
}
