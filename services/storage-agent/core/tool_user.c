/* Chooses the user of a tool; see tool_user.h. */
#include "core/tool_user.h"

static bool opens_all(const struct storage_tool_file *files, size_t count, uint32_t uid, bool in_groups)
{
    for (size_t i = 0; i < count; i++) {
        const uint32_t wanted = files[i].is_written ? 06 : 04;
        const unsigned int shift = files[i].uid == uid ? 6 : in_groups ? 3 : 0;
        if ((files[i].mode >> shift & wanted) != wanted)
            return false;
    }
    return true;
}

enum storage_tool_access storage_tool_user(const struct storage_tool_file *files, size_t count,
                                           uint32_t agent_uid, uint32_t *ret_uid)
{
    *ret_uid = agent_uid;
    if (opens_all(files, count, agent_uid, false))
        return STORAGE_TOOL_AS_AGENT;
    if (opens_all(files, count, agent_uid, true))
        return STORAGE_TOOL_AS_USER;
    for (size_t i = 0; i < count; i++) {
        if (files[i].uid != 0 && opens_all(files, count, files[i].uid, true)) {
            *ret_uid = files[i].uid;
            return STORAGE_TOOL_AS_USER;
        }
    }
    return STORAGE_TOOL_CONFINED;
}
