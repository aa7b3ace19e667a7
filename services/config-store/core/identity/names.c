/* Names of new entries in user.cfg. */
#include "core/identity/names.h"

#include <string.h>

#include "pure/access/acl.h"
#include "pure/formats/lines.h"

constexpr int NAME_BYTES_MAX = 128;

bool config_name_has_dots(const char *name)
{
    for (const char *part = name; *part != '\0'; part += strspn(part, "/")) {
        size_t length = strcspn(part, "/");
        if ((length == 1 || length == 2) && strspn(part, ".") == length)
            return true;
        part += length;
    }
    return false;
}

enum atl_code config_name_check(const char *field, const char *name, struct atl_error *err)
{
    if (strlen(name) > NAME_BYTES_MAX)
        return atl_fail(err, ATL_E_INVALID, field,
                        ATL_CODED("name-too-long", "a name may have at most %d characters"), NAME_BYTES_MAX);
    if (config_name_has_dots(name))
        return atl_fail(err, ATL_E_INVALID, field,
                        ATL_CODED("name-dots", "'.' and '..' cannot be used as names"));
    return ATL_OK;
}

/* The reader of user.cfg removes invisible characters. A name that has one would turn into another user's. */
static bool reads_back(const char *id, struct atl_arena *arena)
{
    const char *decoded = atl_text_decode(id, strlen(id), arena, NULL);
    struct atl_list words = atl_list_from_text(decoded ?: "", arena);
    return words.count == 1 && strcmp(words.items[0], id) == 0;
}

enum atl_code config_name_check_user(const char *id, struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const char *realm = strrchr(id, '@');
    if (realm == NULL || !atl_userid_valid(id) || id[0] == '@' || !reads_back(id, &arena))
        return atl_fail(err, ATL_E_INVALID, "userid",
                        ATL_CODED("user-id-form", "a user id has at most %d bytes, does not begin with @, "
                                                  "and has no blanks and none of : / , ; ! %%"),
                        ATL_USERID_MAX);
    return config_name_check("userid", atl_arena_strndup(&arena, id, (size_t)(realm - id)), err);
}
