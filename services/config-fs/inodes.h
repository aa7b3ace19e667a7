/* The inodes that the kernel knows. An inode stands for a path, and its address is its number for FUSE. */
#ifndef FS_INODES_H
#define FS_INODES_H

#include <sys/queue.h>
#include <sys/types.h>

#include "pure/base/base.h"

struct fs_inode {
    char *path;
    LIST_ENTRY(fs_inode) link;
    uint64_t lookups;
    mode_t mode; /* the last known attributes, for a file that is removed while it is open */
    off_t size;
    pid_t reader; /* the last one */
};

struct fs_inodes { /* all zero is empty */
    void *by_path;
    LIST_HEAD(, fs_inode) all;
};

void fs_inodes_done(struct fs_inodes *inodes);
/* Returns NULL if the kernel has no inode for the path. */
struct fs_inode *fs_inodes_find(const struct fs_inodes *inodes, const char *path);
/* Counts one lookup. Makes a new inode if the path has none of this type. */
struct fs_inode *fs_inodes_look_up(struct fs_inodes *inodes, const char *path, mode_t mode);
void fs_inodes_forget(struct fs_inodes *inodes, struct fs_inode *inode, uint64_t lookups);
/* The next lookup of the path gives a new inode. */
void fs_inodes_detach(struct fs_inodes *inodes, const char *path);
void fs_inodes_rename(struct fs_inodes *inodes, const char *from, const char *to);

#endif
