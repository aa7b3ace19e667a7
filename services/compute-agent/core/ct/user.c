/* Looks a user up in the files of a container; see user.h. */
#include "core/ct/user.h"

#include <stdlib.h>
#include <string.h>

constexpr int GROUPS_MAX = 64;

static bool is_number(const char *text)
{
    return text[0] != '\0' && strlen(text) < 10 && text[strspn(text, "0123456789")] == '\0';
}

/* The fields of a line of passwd or group. */
enum { NAME_FIELD, ID_FIELD = 2, GID_FIELD, MEMBERS_FIELD = GID_FIELD, HOME_FIELD = 5, ACCOUNT_FIELDS };

/* Splits the next line, and advances *lines. Missing fields are empty. Returns false after the last line. */
static bool next_account(char **lines, const char *ret_fields[ACCOUNT_FIELDS])
{
    char *rest = strsep(lines, "\n");
    if (rest == NULL)
        return false;
    for (size_t i = 0; i < ACCOUNT_FIELDS; i++)
        ret_fields[i] = rest != NULL ? strsep(&rest, ":") : "";
    return true;
}

/* Finds a name or an id in passwd or group. Without an entry, the fields stay as they are. */
static void find_account(const char *file, const char *name, const char *fields[ACCOUNT_FIELDS],
                         struct atl_arena *arena)
{
    const char *line[ACCOUNT_FIELDS];
    for (char *lines = atl_arena_strdup(arena, file); next_account(&lines, line);) {
        if (strcmp(line[is_number(name) ? ID_FIELD : NAME_FIELD], name) == 0) {
            memcpy(fields, line, sizeof line);
            return;
        }
    }
}

/* Returns "27,44": the groups that list the user. A container has no ids beyond 65535. */
static const char *list_groups(const char *group, const char *user_name, struct atl_arena *arena)
{
    const char *member = atl_arena_format(arena, ",%s,", user_name);
    const char *line[ACCOUNT_FIELDS];
    const char *list = "";
    size_t count = 0;
    for (char *lines = atl_arena_strdup(arena, group); count < GROUPS_MAX && next_account(&lines, line);)
        if (is_number(line[ID_FIELD]) && strtoul(line[ID_FIELD], NULL, 10) <= UINT16_MAX &&
            strstr(atl_arena_format(arena, ",%s,", line[MEMBERS_FIELD]), member) != NULL)
            list = atl_arena_format(arena, "%s%s%s", list, count++ > 0 ? "," : "", line[ID_FIELD]);
    return list;
}

bool compute_ct_user_resolve(const char *text, const char *passwd, const char *group,
                             struct compute_ct_user *ret_user, struct atl_arena *arena)
{
    char *group_name = atl_arena_strdup(arena, text);
    const char *user_name = strsep(&group_name, ":");
    const char *id = user_name[0] == '\0' || strcmp(user_name, "root") == 0 ? "0" : user_name;
    const char *account[ACCOUNT_FIELDS] = {[ID_FIELD] = id, [GID_FIELD] = "0", [HOME_FIELD] = ""};
    const char *named_group[ACCOUNT_FIELDS] = {[ID_FIELD] = group_name};
    find_account(passwd, id, account, arena); /* a number needs no entry */
    if (group_name != NULL)
        find_account(group, group_name, named_group, arena);

    const bool has_groups = group_name == NULL && account[NAME_FIELD] != NULL &&
                            account[NAME_FIELD][0] != '\0' && strcmp(account[ID_FIELD], "0") != 0;
    *ret_user =
        (struct compute_ct_user){.uid = account[ID_FIELD],
                                 .gid = named_group[ID_FIELD] ?: account[GID_FIELD],
                                 .groups = has_groups ? list_groups(group, account[NAME_FIELD], arena) : "",
                                 .home = account[HOME_FIELD][0] == '/' ? account[HOME_FIELD] : "/"};
    return is_number(ret_user->uid) && is_number(ret_user->gid);
}
