/* user.cfg as text: reading and writing. */
#include <stdlib.h>
#include <string.h>

#include "pure/access/acl.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"
#include "pure/formats/url.h"

constexpr int LINE_PARTS = 10;
constexpr int LINE_RULES_MAX = 100000;

/*
 * A faulty line is written back with this prefix. Otherwise a rule for a missing user would take effect when
 * a user of that name is created.
 */
#define IGNORED "ignored"

/* Lines are read in this order, so each kind can look up the kinds before it. */
enum kind { USER, TOKEN, GROUP, POOL, ROLE, RULE, KINDS };

struct line {
    const char *text;        /* as it was written */
    char *parts[LINE_PARTS]; /* the fields, from index 1; missing ones are "" */
    uint32_t number;
    enum kind kind;
    bool kept;
};

struct reader {
    struct atl_acl *acl;
    struct atl_warnings *warnings;
    struct line *line;
};

#define APPEND(kind, many)                                                                                   \
    __extension__({                                                                                          \
        acl->many = atl_arena_grow(acl->arena, acl->many, acl->kind##_count, &acl->kind##_capacity,          \
                                   sizeof acl->many[0]);                                                     \
        &acl->many[acl->kind##_count++];                                                                     \
    })

static void preserve_line(struct atl_acl *acl, const char *prefix, const char *text)
{
    *APPEND(unknown, unknown) = atl_arena_format(acl->arena, "%s%s", prefix, text);
}

/* Reports a word that is written back as it is. */
static void warn_about(struct reader *reader, const char *word, const char *why)
{
    atl_warnings_add(reader->warnings, reader->line->number, word, "%s", why);
}

/* Reports a word that would be lost in writing, and keeps a copy of its line. */
static void report_fault(struct reader *reader, const char *word, const char *why)
{
    warn_about(reader, word, why);
    if (!reader->line->kept)
        preserve_line(reader->acl, IGNORED ":", reader->line->text);
    reader->line->kept = true;
}

/* --- values --- */

static int to_lower(char c)
{
    return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

/* Compares the first `length` bytes of text with a word, apart from capitals. */
static bool equals_ignoring_case(const char *text, size_t length, const char *word)
{
    for (size_t i = 0; i < length; i++)
        if (to_lower(text[i]) != to_lower(word[i]))
            return false;
    return word[length] == '\0';
}

/* The three functions below correct capitals in place. Names that users choose stay case-sensitive. */
static void fix_realm_case(char *id)
{
    char *at = strrchr(id, '@');
    if (at == NULL || at == id)
        return;
    size_t length = strcspn(at, "!");
    if (equals_ignoring_case(at, length, "@pve") || equals_ignoring_case(at, length, "@pam"))
        for (size_t i = 0; i < length; i++)
            at[i] = (char)to_lower(at[i]);
}

static void fix_privilege_case(char *name)
{
    size_t length = strlen(name);
    for (size_t i = 0; i < atl_priv_count; i++)
        if (equals_ignoring_case(name, length, atl_priv_names[i]))
            (void)atl_copy(name, length + 1, atl_priv_names[i]);
}

static void fix_path_case(char *path)
{
    for (char *at = path + strspn(path, "/"); *at != '\0' && *at != '/'; at++)
        *at = (char)to_lower(*at);
}

/* Splits in place into a sorted list without duplicates. fix_case may be NULL. */
static struct atl_list split_list(char *text, void (*fix_case)(char *item), struct atl_arena *arena)
{
    struct atl_list list = {0};
    for (char *item = atl_text_item(&text, ",;"); item != NULL; item = atl_text_item(&text, ",;")) {
        if (fix_case != NULL)
            fix_case(item);
        atl_list_append(&list, item, arena);
    }
    atl_list_sort(&list);
    return list;
}

struct atl_list atl_list_from_text(const char *text, struct atl_arena *arena)
{
    return split_list(atl_arena_strdup(arena, text ?: ""), NULL, arena);
}

static int64_t read_expiry(struct reader *reader, char *part)
{
    const char *text = atl_text_trim(part);
    int64_t value = 0;
    if (text[0] == '\0' || equals_ignoring_case(text, strlen(text), "never"))
        return 0;
    if (atl_int_from_text(text, &value) && value >= 0) {
        if (value >= 20000101 && value <= 20991231)
            warn_about(reader, text, "counts as seconds since 1970; write a date as YYYY-MM-DD");
        return value;
    }
    if (atl_text_date(text, &value))
        return value > 0 ? value : 1;
    report_fault(reader, text, "expected seconds since 1970 or YYYY-MM-DD; the entry counts as expired");
    return 1;
}

static bool read_flag(struct reader *reader, char *part, bool safe)
{
    const char *text = atl_text_lower(atl_text_trim(part));
    bool value = safe;
    if (!atl_bool_from_text(text, &value))
        report_fault(reader, text, safe ? "expected 0 or 1; using 1" : "expected 0 or 1; using 0");
    return value;
}

static uint64_t read_stamp(struct reader *reader, char *part)
{
    const char *text = atl_text_trim(part);
    uint64_t stamp = 0;
    if (text[0] != '\0' && !atl_uint_from_text(text, &stamp))
        report_fault(reader, reader->line->parts[1], "too many fields; write a colon in a text as %3A");
    return stamp;
}

static bool id_valid(const char *id)
{
    return id[0] != '\0' &&
           id[strspn(id, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-")] == '\0';
}

static bool pool_id_valid(const char *id)
{
    return id[0] != '\0' && id[0] != '/' && strlen(id) <= 128 &&
           id[strspn(id, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-/")] == '\0';
}

static bool role_id_valid(const char *id)
{
    return id_valid(id) && atl_builtin_role(id) == NULL;
}

static bool user_exists(const struct atl_acl *acl, const char *id)
{
    return atl_acl_user(acl, id) != NULL || strcmp(id, "root@pam") == 0;
}

/* --- entries --- */

static void read_user(struct reader *reader, char **part)
{
    struct atl_acl *acl = reader->acl;
    struct atl_user user = {
        .id = part[1],
        .firstname = atl_url_unescape(part[4]),
        .lastname = atl_url_unescape(part[5]),
        .email = atl_url_unescape(part[6]),
        .comment = atl_url_unescape(part[7]),
        .keys = atl_text_trim(atl_url_unescape(part[8])),
    };
    user.enabled = read_flag(reader, part[2], false);
    user.expire = read_expiry(reader, part[3]);
    user.stamp = read_stamp(reader, part[9]);
    if (user.keys[0] != '\0' && strcmp(user.keys, "x") != 0 && !atl_text_begins(user.keys, "x!"))
        warn_about(reader, user.id, "field 9 is not empty, so the user needs a second factor to log in");
    *APPEND(user, users) = user;
}

static void read_token(struct reader *reader, char **part)
{
    struct atl_acl *acl = reader->acl;
    if (!user_exists(acl, atl_arena_strndup(acl->arena, part[1], strcspn(part[1], "!")))) {
        report_fault(reader, part[1], "no such user; the token is ignored");
        return;
    }
    struct atl_token token = {.id = part[1], .comment = atl_url_unescape(part[4])};
    token.expire = read_expiry(reader, part[2]);
    token.separate = read_flag(reader, part[3], true);
    token.stamp = read_stamp(reader, part[5]);
    *APPEND(token, tokens) = token;
}

static void read_group(struct reader *reader, char **part)
{
    struct atl_acl *acl = reader->acl;
    const struct atl_group group = {.id = part[1],
                                    .members = split_list(part[2], fix_realm_case, acl->arena),
                                    .comment = atl_url_unescape(part[3])};
    for (size_t i = 0; reader->warnings != NULL && i < group.members.count; i++)
        if (!user_exists(acl, group.members.items[i]))
            warn_about(reader, group.members.items[i], "no such user");
    *APPEND(group, groups) = group;
}

static void read_pool(struct reader *reader, char **part)
{
    struct atl_acl *acl = reader->acl;
    const struct atl_pool pool = {
        .id = part[1],
        .comment = atl_url_unescape(part[2]),
        .guests = split_list(part[3], NULL, acl->arena),
        .storages = split_list(part[4], NULL, acl->arena),
    };
    for (size_t i = 0; i < pool.guests.count; i++) {
        const char *id = pool.guests.items[i];
        if (id[0] == '0' || id[strspn(id, "0123456789")] != '\0')
            warn_about(reader, id, "expected a guest id");
    }
    *APPEND(pool, pools) = pool;
}

static void read_role(struct reader *reader, char **part)
{
    struct atl_acl *acl = reader->acl;
    const struct atl_role role = {.id = part[1],
                                  .privs = split_list(part[2], fix_privilege_case, acl->arena)};
    for (size_t i = 0; i < role.privs.count; i++)
        if (atl_priv_from_text(role.privs.items[i]) == 0)
            warn_about(reader, role.privs.items[i], "no such privilege");
    *APPEND(role, roles) = role;
}

/* A rule with an unknown role is kept: it grants no privileges, but still overrides inherited rules. */
static const char *find_role(struct reader *reader, const char *name)
{
    if (atl_builtin_role(name) != NULL || atl_acl_role(reader->acl, name) != NULL)
        return name;
    for (size_t i = 0; atl_builtin_role_at(i) != NULL; i++)
        if (equals_ignoring_case(name, strlen(name), atl_builtin_role_at(i)->name))
            return atl_builtin_role_at(i)->name;
    warn_about(reader, name, "no such role; it grants nothing");
    return name;
}

static bool find_subject(const struct atl_acl *acl, const char *name, struct atl_rule *rule)
{
    if (name[0] == '@') {
        rule->kind = ATL_SUBJECT_GROUP;
        rule->subject = name + 1;
        return atl_acl_group(acl, rule->subject) != NULL;
    }
    rule->kind = strchr(name, '!') != NULL ? ATL_SUBJECT_TOKEN : ATL_SUBJECT_USER;
    rule->subject = name;
    return rule->kind == ATL_SUBJECT_TOKEN ? atl_acl_token(acl, name) != NULL : user_exists(acl, name);
}

static void read_rule(struct reader *reader, char **part)
{
    struct atl_acl *acl = reader->acl;
    struct atl_arena scratch ATL_ARENA_AT_EXIT = {0};
    char *path = atl_text_trim(part[2]);
    fix_path_case(path);
    struct atl_rule rule = {.path = atl_acl_path(path, acl->arena)};
    if (rule.path == NULL) {
        report_fault(reader, path, "invalid path; the rule is ignored");
        return;
    }
    struct atl_list subjects = split_list(part[3], fix_realm_case, &scratch);
    struct atl_list roles = split_list(part[4], NULL, &scratch);
    if (subjects.count == 0 || roles.count == 0 || subjects.count * roles.count > LINE_RULES_MAX) {
        report_fault(reader, path, "expected subjects and roles, at most 100000 pairs; the rule is ignored");
        return;
    }
    bool denies = false;
    for (size_t i = 0; i < roles.count; i++) {
        roles.items[i] = find_role(reader, roles.items[i]);
        denies = denies || strcmp(roles.items[i], "NoAccess") == 0;
    }
    rule.propagate = read_flag(reader, part[1], denies);
    for (size_t i = 0; i < subjects.count; i++) {
        if (!find_subject(acl, subjects.items[i], &rule)) {
            report_fault(reader, subjects.items[i], "no such user, token or @group; its rule is ignored");
            continue;
        }
        for (size_t k = 0; k < roles.count; k++) {
            rule.role = roles.items[k];
            *APPEND(rule, rules) = rule;
        }
    }
}

/* --- lines --- */

static const struct {
    const char *word;
    size_t fields; /* with the word, without the stamp */
    size_t expiry; /* index of that field in the kinds that have an expiry and a stamp */
    bool (*id_valid)(const char *id);
    void (*read)(struct reader *reader, char **part);
} kinds[KINDS] = {
    [USER] = {"user", 9, 3, atl_userid_valid, read_user},
    [TOKEN] = {"token", 5, 2, atl_tokenid_valid, read_token},
    [GROUP] = {"group", 4, 0, id_valid, read_group},
    [POOL] = {"pool", 5, 0, pool_id_valid, read_pool},
    [ROLE] = {"role", 3, 0, role_id_valid, read_role},
    [RULE] = {"acl", 5, 0, NULL, read_rule},
};

/* Finds a comment after the fields. A '#' inside a field that ends with a colon is text. */
static char *find_comment(char *text, size_t fields)
{
    if (strchr(text, '#') == NULL)
        return NULL;
    const char *last = strrchr(text, ':');
    bool closed = last != NULL && last[1] == '\0';
    for (char *at = text; *at != '\0'; at++) {
        if (*at == ':' && fields > 0)
            fields--;
        if (*at != '#' || at == text)
            continue;
        bool after_blank = at[-1] == ' ' || at[-1] == '\t';
        bool last_field = last == NULL || at > last || (fields == 1 && !closed);
        if (fields == 0 || (after_blank && last_field))
            return at;
    }
    return NULL;
}

/* Returns the length of an expiry field, which holds colons if it is "2027-01-31 12:30:00". */
static size_t expiry_length(const char *text)
{
    size_t length = strcspn(text, ":");
    bool has_hour = length >= 13 && text[length - 6] == '-' && strchr(" T", text[length - 3]) != NULL;
    for (int i = 0; has_hour && i < 2 && text[length] == ':'; i++)
        if (strspn(text + length + 1, "0123456789") == 2)
            length += 1 + strcspn(text + length + 1, ":");
    return length;
}

/* Texts keep their blanks, unless the line has blanks around its first colon too. */
static void split_fields(struct reader *reader, char *rest, bool spaced)
{
    struct line *line = reader->line;
    size_t expiry = kinds[line->kind].expiry;
    for (size_t i = 1; i < kinds[line->kind].fields + (expiry != 0); i++) {
        char *part = rest;
        rest += i == expiry ? expiry_length(rest) : strcspn(rest, ":");
        if (*rest == ':')
            *rest++ = '\0';
        line->parts[i] = spaced || i == 1 ? atl_text_trim(part) : part;
    }
    atl_assert(line->parts[1] != NULL); /* every kind of line has an id */
    fix_realm_case(line->parts[1]);
    const char *more = atl_text_item(&rest, ":");
    if (more != NULL)
        report_fault(reader, expiry != 0 ? line->parts[1] : more,
                     "too many fields; write a colon in a text as %3A");
}

/* Returns false if the line is not an entry. */
static bool split_line(struct reader *reader)
{
    struct atl_acl *acl = reader->acl;
    struct line *line = reader->line;
    char *rest = atl_arena_strdup(acl->arena, line->text);
    const char *word = atl_text_trim(strsep(&rest, ":"));
    size_t length = strlen(word);
    while (line->kind < KINDS && !equals_ignoring_case(word, length, kinds[line->kind].word))
        line->kind++;
    if (line->kind == KINDS || rest == NULL) {
        if (strcmp(word, IGNORED) == 0)
            warn_about(reader, word,
                       "this line was faulty; correct it and remove this word, or delete the line");
        else if (word[0] != '#')
            warn_about(reader, word,
                       "expected user:, token:, group:, pool:, role: or acl:; the line is ignored");
        preserve_line(acl, "", line->text);
        return false;
    }
    bool spaced = line->text[length] != ':' || atl_text_blanks(rest) > 0;
    char *comment = find_comment(rest, kinds[line->kind].fields - 1);
    if (comment != NULL) {
        preserve_line(acl, "", comment);
        *comment = '\0';
        rest = atl_text_trim(rest);
    }
    split_fields(reader, rest, spaced);
    return true;
}

static int compare_entries(const struct line *a, const struct line *b)
{
    if (a->kind != b->kind)
        return (int)a->kind - (int)b->kind;
    return a->kind == RULE ? 0 : strcmp(a->parts[1], b->parts[1]);
}

static int compare_lines(const void *a, const void *b)
{
    const struct line *x = a;
    const struct line *y = b;
    int order = compare_entries(x, y);
    return order != 0 ? order : ATL_COMPARE(x->number, y->number);
}

/* The first line of an id counts. A later one can only disable a user. */
static void read_duplicate(struct reader *reader, char **part)
{
    report_fault(reader, part[1], "is defined twice; the first line counts");
    struct atl_user *user = reader->line->kind == USER ? atl_acl_user(reader->acl, part[1]) : NULL;
    if (user != NULL && !read_flag(reader, part[2], false))
        user->enabled = false;
}

static void read_entries(struct reader *reader, struct line *lines, size_t count)
{
    qsort(lines, count, sizeof lines[0], compare_lines);
    for (size_t i = 0; i < count; i++) {
        struct line *line = &lines[i];
        reader->line = line;
        if (line->kind != RULE && !kinds[line->kind].id_valid(line->parts[1]))
            report_fault(reader, line->parts[1], "invalid or reserved name; the line is ignored");
        else if (line->kind != RULE && i > 0 && compare_entries(line, line - 1) == 0)
            read_duplicate(reader, line->parts);
        else
            kinds[line->kind].read(reader, line->parts);
    }
}

static int compare_rules(const void *a, const void *b)
{
    const struct atl_rule *x = a;
    const struct atl_rule *y = b;
    int order = atl_rule_compare(x, y);
    if (order != 0)
        return order;
    order = (int)x->propagate - (int)y->propagate; /* of two equal rules, the one that grants less is first */
    return strcmp(x->role, "NoAccess") == 0 ? -order : order;
}

static void sort_rules(struct atl_acl *acl)
{
    if (acl->rule_count < 2)
        return;
    qsort(acl->rules, acl->rule_count, sizeof acl->rules[0], compare_rules);
    size_t kept = 1;
    for (size_t i = 1; i < acl->rule_count; i++)
        if (atl_rule_compare(&acl->rules[i], &acl->rules[kept - 1]) != 0)
            acl->rules[kept++] = acl->rules[i];
    acl->rule_count = kept;
}

/* A byte that is not text invalidates only its line, not the whole file. */
static char *decode_text(const char *text, size_t size, struct atl_arena *arena,
                         struct atl_warnings *warnings)
{
    char *decoded = atl_text_decode(text, size, arena, NULL);
    if (decoded != NULL)
        return decoded;
    char *copy = atl_arena_copy(arena, text, size);
    uint32_t number = 1;
    for (size_t at = 0; at < size; number++) {
        const char *end = memchr(copy + at, '\n', size - at);
        size_t length = end != NULL ? (size_t)(end - copy) - at : size - at;
        if (!atl_text_is_utf8(copy + at, length, NULL)) {
            atl_warnings_add(warnings, number, NULL, "the line is not UTF-8 text and is dropped");
            memset(copy + at, ' ', length);
        }
        at += length + 1;
    }
    return atl_text_decode(copy, size, arena, warnings);
}

struct atl_acl *atl_acl_parse(const char *text, size_t size, struct atl_arena *arena,
                              struct atl_warnings *warnings)
{
    struct atl_arena scratch ATL_ARENA_AT_EXIT = {0};
    struct atl_buf entries ATL_BUF_AT_EXIT = {0}; /* array of struct line */
    struct atl_acl *acl = atl_arena_new(arena, struct atl_acl);
    acl->arena = arena;
    struct line line;
    struct reader reader = {.acl = acl, .warnings = warnings, .line = &line};
    struct atl_lines lines = {.rest = decode_text(text, size, &scratch, warnings)};
    for (char *next = atl_lines_next(&lines); next != NULL; next = atl_lines_next(&lines)) {
        line = (struct line){.text = next + atl_text_blanks(next), .number = lines.number};
        if (line.text[0] != '\0' && split_line(&reader))
            atl_buf_add(&entries, &line, sizeof line);
    }
    if (entries.length > 0)
        read_entries(&reader, (void *)entries.data, entries.length / sizeof line);
    sort_rules(acl);
    atl_acl_build_index(acl);
    return acl;
}

void atl_acl_check_text(const char *text, size_t size, struct atl_warnings *warnings)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    (void)atl_acl_parse(text, size, &arena, warnings);
}

/* --- writing
 * ------------------------------------------------------------------------------------------------ */

static void write_escaped(struct atl_buf *out, const char *text)
{
    static const char digits[] = "0123456789ABCDEF";
    const char *plain = text; /* the characters from here on are not written yet */
    for (; *text != '\0'; text++) {
        unsigned char c = (unsigned char)*text;
        if (c >= 0x20 && c < 0x7f && c != '%' && c != ':')
            continue;
        const char escape[] = {'%', digits[c >> 4], digits[c & 15]};
        atl_buf_add(out, plain, (size_t)(text - plain));
        atl_buf_add(out, escape, sizeof escape);
        plain = text + 1;
    }
    atl_buf_add(out, plain, (size_t)(text - plain));
    atl_buf_char(out, ':');
}

static void write_list(struct atl_buf *out, const struct atl_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        if (i > 0)
            atl_buf_char(out, ',');
        atl_buf_text(out, list->items[i]);
    }
    atl_buf_char(out, ':');
}

char *atl_list_to_text(const struct atl_list *list, struct atl_arena *arena)
{
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    write_list(&text, list);
    return atl_arena_strndup(arena, text.data, text.length - 1);
}

static void write_stamp(struct atl_buf *out, uint64_t stamp)
{
    if (stamp == 0)
        return;
    atl_buf_uint(out, stamp);
    atl_buf_char(out, ':');
}

static void write_users_and_tokens(const struct atl_acl *acl, struct atl_buf *out)
{
    for (size_t i = 0; i < acl->user_count; i++) {
        const struct atl_user *user = &acl->users[i];
        atl_buf_printf(out, "user:%s:%d:%" PRId64 ":", user->id, user->enabled, user->expire);
        write_escaped(out, user->firstname);
        write_escaped(out, user->lastname);
        write_escaped(out, user->email);
        write_escaped(out, user->comment);
        write_escaped(out, user->keys);
        write_stamp(out, user->stamp);
        atl_buf_char(out, '\n');
    }
    for (size_t i = 0; i < acl->token_count; i++) {
        const struct atl_token *token = &acl->tokens[i];
        atl_buf_printf(out, "token:%s:%" PRId64 ":%d:", token->id, token->expire, token->separate);
        write_escaped(out, token->comment);
        write_stamp(out, token->stamp);
        atl_buf_char(out, '\n');
    }
}

static void write_sets(const struct atl_acl *acl, struct atl_buf *out)
{
    for (size_t i = 0; i < acl->group_count; i++) {
        atl_buf_printf(out, "group:%s:", acl->groups[i].id);
        write_list(out, &acl->groups[i].members);
        write_escaped(out, acl->groups[i].comment);
        atl_buf_char(out, '\n');
    }
    for (size_t i = 0; i < acl->pool_count; i++) {
        atl_buf_printf(out, "pool:%s:", acl->pools[i].id);
        write_escaped(out, acl->pools[i].comment);
        write_list(out, &acl->pools[i].guests);
        write_list(out, &acl->pools[i].storages);
        atl_buf_char(out, '\n');
    }
    for (size_t i = 0; i < acl->role_count; i++) {
        atl_buf_printf(out, "role:%s:", acl->roles[i].id);
        write_list(out, &acl->roles[i].privs);
        atl_buf_char(out, '\n');
    }
}

void atl_acl_write(const struct atl_acl *acl, struct atl_buf *out)
{
    write_users_and_tokens(acl, out);
    write_sets(acl, out);
    for (size_t i = 0; i < acl->rule_count; i++) {
        const struct atl_rule *rule = &acl->rules[i];
        atl_buf_printf(out, "acl:%d:%s:%s%s:%s:\n", rule->propagate, rule->path,
                       rule->kind == ATL_SUBJECT_GROUP ? "@" : "", rule->subject, rule->role);
    }
    for (size_t i = 0; i < acl->unknown_count; i++)
        atl_buf_printf(out, "%s\n", acl->unknown[i]);
}
