/* The dot files of /etc/pve. Scripts read them with grep, so each entry has one line. Pure. */
#ifndef CONFIG_CORE_MOUNT_STATUS_FILES_H
#define CONFIG_CORE_MOUNT_STATUS_FILES_H

#include "core/tree/tree.h"
#include "core/view/status.h"
#include "pure/base/buf.h"

struct config_mount_member {
    const char *name;
    const char *address;
    uint32_t id;
    bool online;
};

struct config_mount_state {
    const struct config_tree *tree;
    const struct config_status *status;
    const char *node;
    const char *cluster; /* NULL: the node is standalone */
    uint64_t config_version;
    uint64_t members_version;
    bool quorate;
    const struct config_mount_member *members;
    size_t member_count;
    int64_t started_s;
    int64_t now_s;
};

/* Appends the file: ".clusterlog", ".members", ".rrd", ".version" or ".vmlist". */
void config_status_file_write(const struct config_mount_state *state, const char *name, struct atl_buf *out);

#endif
