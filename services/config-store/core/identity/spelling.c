/* Turns the names of a directory or provider into the ids of users and groups. */
#include "core/identity/spelling.h"

#include <string.h>

#include "pure/base/buf.h"
#include "pure/formats/utf8.h"

constexpr int FINAL_SIGMA = 0x3c2;
constexpr int SIGMA = 0x3c3;
constexpr int MALFORMED = 0x110000;

/* Each capital has as many bytes in UTF-8 as its small letter. With step 2, both kinds alternate. */
static const struct {
    uint32_t first, last, step;
    int32_t distance;
} capitals[] = {
    {'A', 'Z', 1, 32},      {0xc0, 0xd6, 1, 32},   {0xd8, 0xde, 1, 32},   {0x100, 0x12e, 2, 1},
    {0x132, 0x136, 2, 1},   {0x139, 0x147, 2, 1},  {0x14a, 0x176, 2, 1},  {0x178, 0x178, 1, -121},
    {0x179, 0x17d, 2, 1},   {0x1a0, 0x1a4, 2, 1},  {0x1af, 0x1af, 1, 1},  {0x1cd, 0x1db, 2, 1},
    {0x1de, 0x1ee, 2, 1},   {0x1f8, 0x21e, 2, 1},  {0x386, 0x386, 1, 38}, {0x388, 0x38a, 1, 37},
    {0x38c, 0x38c, 1, 64},  {0x38e, 0x38f, 1, 63}, {0x391, 0x3a1, 1, 32}, {0x3a3, 0x3ab, 1, 32},
    {0x400, 0x40f, 1, 80},  {0x410, 0x42f, 1, 32}, {0x460, 0x480, 2, 1},  {0x48a, 0x4be, 2, 1},
    {0x4c1, 0x4cd, 2, 1},   {0x4d0, 0x4f8, 2, 1},  {0x531, 0x556, 1, 48}, {0x1e00, 0x1e94, 2, 1},
    {0x1ea0, 0x1ef8, 2, 1},
};

/* Returns the character at *at, and moves past it. A malformed byte gives MALFORMED or more. */
static uint32_t read_character(const char **at)
{
    const unsigned char *bytes = (const unsigned char *)*at;
    const size_t size = bytes[0] < 0x80 ? 1 : atl_utf8_step(*at, strnlen(*at, 4));
    *at += size > 0 ? size : 1;
    if (size <= 1)
        return size == 1 ? bytes[0] : (uint32_t)MALFORMED + bytes[0];

    uint32_t code = bytes[0] & (0x7fU >> size);
    for (size_t i = 1; i < size; i++)
        code = code << 6 | (bytes[i] & 0x3fU);
    return code;
}

static uint32_t lower_character(uint32_t code)
{
    for (size_t i = 0; i < ATL_COUNT(capitals) && capitals[i].first <= code; i++)
        if (code <= capitals[i].last && (code - capitals[i].first) % capitals[i].step == 0)
            return (uint32_t)((int32_t)code + capitals[i].distance);
    return code;
}

static uint32_t read_folded(const char **at)
{
    const uint32_t code = lower_character(read_character(at));
    return code == FINAL_SIGMA ? SIGMA : code;
}

int config_compare_without_case(const char *a, const char *b)
{
    for (;;) {
        const uint32_t left = read_folded(&a);
        const uint32_t right = read_folded(&b);
        if (left != right || left == 0)
            return (int)left - (int)right;
    }
}

static void lower_text(char *text)
{
    for (const char *next = text; *text != '\0'; text += next - text) {
        const uint32_t code = read_character(&next);
        uint32_t lower = lower_character(code);
        if (lower == code)
            continue;
        const size_t size = (size_t)(next - text);
        for (size_t i = size - 1; i > 0; i--, lower >>= 6)
            text[i] = (char)(0x80 | (lower & 0x3f));
        text[0] = (char)(size == 1 ? lower : (0xff00U >> size & 0xff) | lower);
    }
}

/* Active Directory allows no "+" in a sAMAccountName, so two accounts never get the same id. */
static char *replace_in_account(const Atoll__Access__V1__Realm *realm, const char *name, char from, char to,
                                struct atl_arena *arena)
{
    const char *attribute = realm->settings->server->user_attr;
    char *copy = atl_arena_strdup(arena, name);
    if (strcmp(realm->type, "ad") != 0 || strchr(name, '@') != NULL ||
        (attribute != NULL && config_compare_without_case(attribute, "sAMAccountName") != 0))
        return copy;
    for (char *at = strchr(copy, from); at != NULL; at = strchr(at, from))
        *at = to;
    return copy;
}

char *config_user_id_of(const Atoll__Access__V1__Realm *realm, const char *name, struct atl_arena *arena)
{
    char *spelled = replace_in_account(realm, name, ' ', '+', arena);
    if (config_realm_ignores_case(realm))
        lower_text(spelled);
    return atl_arena_format(arena, "%s@%s", spelled, realm->realm);
}

char *config_account_name_of(const Atoll__Access__V1__Realm *realm, const char *name, struct atl_arena *arena)
{
    return replace_in_account(realm, name, '+', ' ', arena);
}

char *config_spell_group(const char *name, struct atl_arena *arena)
{
    static const char kept[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-";
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    atl_buf_text(&out, "");
    for (name += name[0] == '/'; *name != '\0';) {
        const uint32_t code = read_character(&name);
        if (code >= MALFORMED)
            return atl_arena_strdup(arena, "");
        if (code == ' ' || code == '/')
            atl_buf_char(&out, code == ' ' ? '_' : '.');
        else if (code < 0x80 && strchr(kept, (int)code) != NULL)
            atl_buf_char(&out, (char)code);
        else
            atl_buf_printf(&out, "_%x_", (unsigned int)code);
    }
    return atl_arena_strdup(arena, out.data);
}
