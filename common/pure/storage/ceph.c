/* The names of the actions of a job for Ceph. */
#include "pure/storage/ceph.h"

#include "pure/base/text.h"

static const char *const names[ATL_CEPH_ACTIONS] = {
    [ATL_CEPH_UNKNOWN_ACTION] = "",
    [ATL_CEPH_COMMANDS] = "commands",
    [ATL_CEPH_CRUSH] = "crush",
    [ATL_CEPH_LOG] = "log",
    [ATL_CEPH_FIND_IMAGE] = "find-image",
    [ATL_CEPH_CANDIDATE] = "candidate",
    [ATL_CEPH_NEW_KEY] = "new-key",
    [ATL_CEPH_DESCRIBE_OSD] = "describe-osd",
    [ATL_CEPH_INSPECT] = "inspect",
    [ATL_CEPH_SURVEY] = "survey",
    [ATL_CEPH_CHECK_OSD] = "check-osd",
    [ATL_CEPH_INSTALL] = "install",
    [ATL_CEPH_SYNC] = "sync",
    [ATL_CEPH_PURGE] = "purge",
    [ATL_CEPH_UNMOUNT] = "unmount",
    [ATL_CEPH_CREATE] = "create",
    [ATL_CEPH_REMOVE] = "remove",
    [ATL_CEPH_START] = "start",
    [ATL_CEPH_STOP] = "stop",
    [ATL_CEPH_RESTART] = "restart",
    [ATL_CEPH_CREATE_OSD] = "create-osd",
    [ATL_CEPH_DESTROY_OSD] = "destroy-osd",
};

const char *atl_ceph_action_to_text(enum atl_ceph_action action)
{
    return names[action];
}

enum atl_ceph_action atl_ceph_action_from_text(const char *text)
{
    for (enum atl_ceph_action action = 0; action < ATL_CEPH_ACTIONS; action++)
        if (atl_text_is(text, names[action]))
            return action;
    return ATL_CEPH_UNKNOWN_ACTION;
}

bool atl_ceph_action_writes_files(enum atl_ceph_action action)
{
    return action == ATL_CEPH_SYNC || action == ATL_CEPH_CREATE || action == ATL_CEPH_CREATE_OSD;
}
