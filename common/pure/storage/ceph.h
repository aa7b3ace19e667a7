/* Paths and actions of the nodes' own Ceph cluster, for ceph-agent, storage-agent and storage-worker. */
#ifndef ATL_PURE_CEPH_H
#define ATL_PURE_CEPH_H

#include "pure/base/base.h"

/* Paths in the tree. */
#define ATL_CEPH_CONF    "ceph.conf"
#define ATL_CEPH_KEYRING "priv/ceph.client.admin.keyring"
#define ATL_CEPH_HOSTS   ".state/storage/ceph/" /* + node: Host in job.proto */

/* The action of a Job. The message carries its text, which all releases know. */
enum atl_ceph_action {
    ATL_CEPH_UNKNOWN_ACTION,
    ATL_CEPH_COMMANDS,
    ATL_CEPH_CRUSH,
    ATL_CEPH_LOG,
    ATL_CEPH_FIND_IMAGE,
    ATL_CEPH_CANDIDATE,
    ATL_CEPH_NEW_KEY,
    ATL_CEPH_DESCRIBE_OSD,
    ATL_CEPH_INSPECT,
    ATL_CEPH_SURVEY,
    ATL_CEPH_CHECK_OSD,
    ATL_CEPH_INSTALL,
    ATL_CEPH_SYNC,
    ATL_CEPH_PURGE,
    ATL_CEPH_UNMOUNT,
    ATL_CEPH_CREATE,
    ATL_CEPH_REMOVE,
    ATL_CEPH_START,
    ATL_CEPH_STOP,
    ATL_CEPH_RESTART,
    ATL_CEPH_CREATE_OSD,
    ATL_CEPH_DESTROY_OSD,
    ATL_CEPH_ACTIONS,
};

const char *atl_ceph_action_to_text(enum atl_ceph_action action);
/* text may be NULL. */
enum atl_ceph_action atl_ceph_action_from_text(const char *text);
/* True if the worker writes ceph.conf and the keyring to /etc/ceph before the action. */
bool atl_ceph_action_writes_files(enum atl_ceph_action action);

#endif
