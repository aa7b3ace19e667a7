/*
 * Chooses the user of a tool such as qemu-img. A tool reads images that users have supplied, so it gets no
 * capability. It opens its files again through /proc/self/fd, and the kernel then checks their modes.
 */
#ifndef STORAGE_CORE_TOOL_USER_H
#define STORAGE_CORE_TOOL_USER_H

#include "pure/base.h"

struct storage_tool_file {
    uint32_t uid;
    uint32_t gid;
    uint32_t mode;
    bool is_written;
};

enum storage_tool_access {
    STORAGE_TOOL_AS_AGENT, /* the agent's user can open all files */
    STORAGE_TOOL_AS_USER,  /* *ret_uid can, as a member of the files' groups */
    STORAGE_TOOL_CONFINED, /* only root can, so atoll-confine opens them for the tool */
};

/* *ret_uid is the agent's user or the owner of a file, but root only if the agent is. */
enum storage_tool_access storage_tool_user(const struct storage_tool_file *files, size_t count,
                                           uint32_t agent_uid, uint32_t *ret_uid);

#endif
