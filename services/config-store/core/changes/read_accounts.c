/*
 * Reads user.cfg and the files of secrets onto sheets. It reads single lines and not the whole file, as acl.h
 * would, because user.cfg may have 7 MiB.
 */
#include <string.h>

#include "core/changes/sheets.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"
#include "pure/formats/url.h"

constexpr int LINE_PARTS_MAX = 10;

/* The parts after the id. "*PREFIX" is a list with a key for each item, and "!NAME" is secret. */
static const struct account_line {
    const char *kind;
    const char *keys[LINE_PARTS_MAX - 2];
} account_lines[] = {
    {"user", {"enable", "expire", "firstname", "lastname", "email", "comment", "!keys"}},
    {"token", {"expire", "privsep", "comment"}},
    {"group", {"*user/", "comment"}},
    {"pool", {"comment", "*guest/", "*storage/"}},
    {"role", {"*"}},
};

static void write_part(struct config_sheet *sheet, enum config_side side, const char *key, char *text)
{
    if (key[0] != '*') {
        if (text[0] != '\0')
            config_sheet_put(sheet, side, key + (key[0] == '!'), atl_url_unescape(text))->is_secret =
                key[0] == '!' && strcmp(text, "x") != 0;
        return;
    }
    for (const char *item; (item = atl_text_item(&text, ",;")) != NULL;)
        (void)config_sheet_put(sheet, side, atl_arena_format(sheet->arena, "%s%s", key + 1, item),
                               key[1] != '\0' ? "member" : "granted");
}

/* "acl:PROPAGATE:PATHS:SUBJECTS:ROLES". Each path is an object, and each subject a key with its roles. */
static void write_permissions(struct config_sheets *sheets, enum config_side side, char **parts)
{
    constexpr int PAIRS_MAX = 100000;
    struct atl_arena *arena = sheets->arena;
    const struct atl_list paths = atl_list_from_text(parts[2], arena);
    const struct atl_list subjects = atl_list_from_text(parts[3], arena);
    const struct atl_list roles = atl_list_from_text(parts[4], arena);
    const char *value = strcmp(parts[1], "0") == 0 ? "granted " CONFIG_NOT_PROPAGATED : "granted";
    size_t left = PAIRS_MAX;
    for (size_t i = 0; i < paths.count; i++) {
        const char *path = paths.items[i] + (paths.items[i][0] == '/');
        struct config_sheet *sheet =
            config_sheet_of(sheets, atl_arena_format(arena, "permission/%.255s", path), NULL);
        for (size_t k = 0; k < subjects.count * roles.count && left > 0; k++, left--)
            (void)config_sheet_put(sheet, side,
                                   atl_arena_format(arena, "%.128s %.128s", subjects.items[k / roles.count],
                                                    roles.items[k % roles.count]),
                                   value);
    }
}

static void write_account(struct config_sheets *sheets, enum config_side side, char *line)
{
    char *parts[LINE_PARTS_MAX];
    const char *whole = atl_arena_strdup(sheets->arena, line);
    for (size_t i = 0; i < LINE_PARTS_MAX; i++)
        parts[i] = atl_text_trim(strsep(&line, ":") ?: atl_arena_strdup(sheets->arena, ""));
    const struct account_line *form =
        ATL_FIND(account_lines, ATL_COUNT(account_lines), kind, atl_text_lower(parts[0]));
    if (strcmp(parts[0], "acl") == 0) {
        write_permissions(sheets, side, parts);
        return;
    }
    if (form == NULL || parts[1][0] == '\0') {
        config_sheet_put(config_sheet_of(sheets, "file/user.cfg", NULL), side, CONFIG_OTHER_LINES, whole)
            ->is_secret = true;
        return;
    }

    struct config_sheet *sheet =
        config_sheet_of(sheets, atl_arena_format(sheets->arena, "%s/%.255s", form->kind, parts[1]), NULL);
    sheet->exists[side] = true;
    for (size_t i = 0; form->keys[i] != NULL; i++)
        write_part(sheet, side, form->keys[i], parts[i + 2]);
}

/* "NAME:HASH:" in priv/shadow.cfg, and "TOKEN HASH" in priv/token.cfg. A line without a name is skipped. */
static void write_password(struct config_sheets *sheets, enum config_side side, char *line)
{
    const size_t length = strcspn(line, ":");
    const char *user = atl_arena_format(sheets->arena, "user/%.*s@pve", (int)length, line);
    if (line[length] != '\0' && atl_userid_valid(user + strlen("user/")))
        config_sheet_put(config_sheet_of(sheets, user, NULL), side, "password", line)->is_secret = true;
}

static void write_token_secret(struct config_sheets *sheets, enum config_side side, char *line)
{
    const char *token = atl_arena_format(sheets->arena, "token/%.*s", (int)strcspn(line, " \t"), line);
    if (atl_tokenid_valid(token + strlen("token/")))
        config_sheet_put(config_sheet_of(sheets, token, NULL), side, "secret", line)->is_secret = true;
}

struct line_sides {
    bool is_on[CONFIG_SIDES];
};

static void mark_line(struct atl_map *lines, const char *line, enum config_side side, struct atl_arena *arena)
{
    struct line_sides *sides = atl_map_get(lines, line);
    if (sides == NULL) {
        sides = atl_arena_new(arena, struct line_sides);
        atl_map_put(lines, line, sides, arena);
    }
    sides->is_on[side] = true;
}

/* A second copy of a line changes nothing when it comes or goes. */
static void mark_repeated_lines(const struct atl_map *lines, const struct atl_text_list *equal)
{
    for (size_t i = 0; i < equal->count; i++) {
        struct line_sides *sides = atl_map_get(lines, equal->items[i]);
        if (sides != NULL)
            *sides = (struct line_sides){{true, true}};
    }
}

/*
 * Maps each line that only one text has, and some others, to its sides. The texts are read side by side, so
 * most equal lines never enter the map. A text that reaches a line of the map lags behind, and advances
 * alone.
 */
static struct atl_map map_unequal_lines(char *texts[CONFIG_SIDES], struct atl_arena *arena)
{
    struct atl_map lines = {0};
    struct atl_text_list equal = {0};
    const char *at[CONFIG_SIDES] = {strsep(&texts[CONFIG_BEFORE], "\n"), strsep(&texts[CONFIG_AFTER], "\n")};
    while (at[CONFIG_BEFORE] != NULL || at[CONFIG_AFTER] != NULL) {
        const bool is_equal = atl_text_is(at[CONFIG_BEFORE], at[CONFIG_AFTER]);
        const bool lags[CONFIG_SIDES] = {!is_equal && atl_map_get(&lines, at[CONFIG_BEFORE]) != NULL,
                                         !is_equal && atl_map_get(&lines, at[CONFIG_AFTER]) != NULL};
        if (is_equal)
            ATL_PUSH(arena, &equal, at[CONFIG_BEFORE]);
        for (enum config_side side = CONFIG_BEFORE; side < CONFIG_SIDES; side++) {
            if (at[side] == NULL || lags[side] < lags[CONFIG_AFTER - side])
                continue;
            if (!is_equal)
                mark_line(&lines, at[side], side, arena);
            at[side] = strsep(&texts[side], "\n");
        }
    }
    mark_repeated_lines(&lines, &equal);
    return lines;
}

bool config_read_accounts(struct config_sheets *sheets, const struct config_changed_file *file)
{
    static const struct line_file {
        const char *path;
        void (*write)(struct config_sheets *sheets, enum config_side side, char *line);
    } files[] = {{"user.cfg", write_account},
                 {"priv/shadow.cfg", write_password},
                 {"priv/token.cfg", write_token_secret}};
    const struct line_file *found = ATL_FIND(files, ATL_COUNT(files), path, file->path);
    char *texts[CONFIG_SIDES];
    if (found == NULL)
        return false;

    config_texts_of(file, texts, sheets->arena);
    const struct atl_map lines = map_unequal_lines(texts, sheets->arena);
    for (enum config_side side = CONFIG_BEFORE; side < CONFIG_SIDES; side++) {
        for (size_t i = 0; i < lines.count; i++) {
            const char *line = lines.items[i].key;
            const struct line_sides *sides = lines.items[i].value;
            if (line[0] != '\0' && !sides->is_on[CONFIG_AFTER - side])
                found->write(sheets, side, atl_arena_strdup(sheets->arena, line));
        }
    }
    return true;
}

bool config_read_secrets(struct config_sheets *sheets, const struct config_changed_file *file)
{
    static const struct {
        const char *prefix;
        const char *suffix;
        const char *kind;
        const char *key;
    } secrets[] = {
        {"priv/storage/", ".pw", "storage", "password"},
        {"priv/storage/", ".enc", "storage", "encryption-key"},
        {"priv/ceph/", ".keyring", "storage", "keyring"},
        {"priv/ceph/", ".secret", "storage", "keyring"},
        {"priv/realm/", ".pw", "realm", "password"},
        {"priv/metricserver/", ".pw", "metric-server", "token"},
        {"priv/ha/", ".pw", "fence-device", "password"},
        {"priv/sdn/ipam-", ".token", "ipam", "token"},
        {"priv/sdn/dns-", ".key", "dns", "key"},
    };
    for (size_t i = 0; i < ATL_COUNT(secrets); i++) {
        const char *name = atl_text_after(file->path, secrets[i].prefix);
        if (name == NULL || strchr(name, '/') != NULL || !atl_text_ends(name, secrets[i].suffix))
            continue;
        const char *object = atl_arena_format(sheets->arena, "%s/%.*s", secrets[i].kind,
                                              (int)(strlen(name) - strlen(secrets[i].suffix)), name);
        config_sheet_put_file(config_sheet_of(sheets, object, NULL), secrets[i].key, file);
        return true;
    }
    return false;
}
