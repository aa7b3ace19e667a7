/* The connection to the kernel. It serves one request at a time. */
#ifndef FS_SESSION_H
#define FS_SESSION_H

#include <fuse_lowlevel.h>

#include "bus/bus.h"
#include "fs.h"
#include "inodes.h"

struct fs_session {
    struct fs fs;
    struct fs_inodes inodes;
    struct fs_inode *root;
    gid_t group;
    size_t listing_bytes; /* of all open folders */
    struct atl_loop *loop;
    struct fuse_session *fuse;
    struct fuse_buf buffer;
    struct atl_watch *watch;
    struct atl_timer *turn;
    bool is_due; /* the timer has no delay */
};

extern const struct fuse_lowlevel_ops fs_requests;

/* device: "/dev/fd/N", from atoll-config-mount. Errors: ATL_E_IO. */
enum atl_code fs_session_open(struct atl_bus *bus, const char *device, struct fs_session **ret_session,
                              struct atl_error *err);
void fs_session_close(struct fs_session **session);

atl_ns fs_wall_clock(void);

#endif
