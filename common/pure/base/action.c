/* Reads and writes the tags of actions; see action.h. */
#include "pure/base/action.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr int ID_LENGTH = ATL_ACTION_ID_SIZE - 1;

void atl_action_make_id(int64_t now, uint32_t random, char ret_id[ATL_ACTION_ID_SIZE])
{
    (void)snprintf(ret_id, ATL_ACTION_ID_SIZE, "%08" PRIx32 "%08" PRIx32, (uint32_t)now, random);
}

int64_t atl_action_time(const char *id)
{
    return (int64_t)(strtoull(id, NULL, 16) >> 32);
}

static bool read_action_id(const char *text, char ret_id[ATL_ACTION_ID_SIZE])
{
    if (strspn(text, "0123456789abcdef") != ID_LENGTH)
        return false;
    memcpy(ret_id, text, ID_LENGTH);
    return true;
}

bool atl_action_from_tag(const char *tag, struct atl_action *ret_action)
{
    *ret_action = (struct atl_action){};
    if (tag == NULL || !read_action_id(tag, ret_action->id))
        return false;

    const char *rest = tag + ID_LENGTH;
    ret_action->is_redo = rest[0] == '+';
    return rest[0] == '\0' || ((rest[0] == '/' || rest[0] == '+') &&
                               read_action_id(rest + 1, ret_action->undone) && rest[1 + ID_LENGTH] == '\0');
}

void atl_action_to_tag(const struct atl_action *action, char ret_tag[ATL_ACTION_TAG_SIZE])
{
    const char *separator = action->undone[0] == '\0' ? "" : action->is_redo ? "+" : "/";
    (void)snprintf(ret_tag, ATL_ACTION_TAG_SIZE, "%s%s%s", action->id, separator, action->undone);
}
